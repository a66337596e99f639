// Keeps the page up to date. Only the server renders it: after each change this script fetches it again and
// replaces what differs. It also shows times in the zone of the reader, and says when the server does not answer.

const QUIET_MS = 3000; // Then it asks again, without being told of a change.
const OLD_MS = 8000; // Then the page says that it is out of date.

const OLD_ICON = "data:image/svg+xml,%3Csvg xmlns='http://www.w3.org/2000/svg' viewBox='0 0 16 16'%3E"
  + "%3Cpath d='M0 6h16v4H0z' fill='gray'/%3E%3C/svg%3E";

let updated = Date.now(), updatedTick = performance.now(), fetching = false, again = false, events;

// The first clock can be set back, and the second one may stop while the machine sleeps.
const quiet = () => Math.max(Date.now() - updated, performance.now() - updatedTick);

// Changes `old` into `next`. What is the same stays, with its focus, its selection and its open details.
function change(old, next) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.data !== next.data) old.data = next.data;
    return;
  }
  for (const { name } of [...old.attributes]) if (name !== 'open' && !next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  const ids = new Set([...next.children].map((child) => child.id));
  for (const child of [...old.children]) if (child.id && !ids.has(child.id)) child.remove();
  let at = old.firstChild;
  const drop = () => { const gone = at; at = at.nextSibling; gone.remove(); };
  for (const child of [...next.childNodes]) {
    let same = at;
    if (child.id) {
      same = document.getElementById(child.id);
      if (same?.parentNode !== old) same = null;
      while (same && at && at !== same && !at.id) drop();
    }
    if (same && same.nodeName === child.nodeName && same.id === child.id) {
      if (same !== at) old.insertBefore(same, at);
      change(same, child);
      at = same.nextSibling;
    } else {
      old.insertBefore(child, at);
    }
  }
  while (at) drop();
}

function age(ms) {
  const min = Math.floor(ms / 60000), h = Math.floor(min / 60), d = Math.floor(h / 24);
  if (d) return `${d} d ${h % 24} h`;
  return h ? `${h} h ${min % 60} min` : min ? `${min} min` : `${Math.floor(ms / 1000)} s`;
}

// Completes a page as it comes from the server.
function complete(page) {
  page.getElementById('reload').remove();
  const seen = page.querySelector('#seen time'), now = new Date(seen.dateTime);
  for (const time of page.querySelectorAll('time')) {
    const at = new Date(time.dateTime), isToday = at.toDateString() === now.toDateString();
    const timeStyle = time === seen ? 'long' : time.className === 'exact' ? 'medium' : 'short';
    time.title = time.dateTime;
    time.textContent = at.toLocaleString('en-GB', { dateStyle: isToday ? undefined : 'medium', timeStyle });
    if (timeStyle === 'short' && at <= now) time.textContent += ` (${age(now - at)})`;
  }
}

async function refresh() {
  again = fetching;
  if (fetching) return;
  fetching = true;
  try {
    const answer = await fetch('./', { cache: 'no-store', signal: AbortSignal.timeout(4000) });
    if (!answer.ok) throw new Error(answer.statusText);
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html');
    complete(page);
    document.title = page.title;
    change(document.getElementById('icon'), page.getElementById('icon'));
    change(document.body, page.body);
    [updated, updatedTick] = [Date.now(), performance.now()];
  } catch { markIfOld(); }
  fetching = false;
  if (again) refresh();
}

// Listens for changes while the page can be seen.
function listen() {
  events?.close();
  if (document.hidden) return;
  refresh();
  events = new EventSource('events');
  events.addEventListener('status', refresh);
  // The browser itself connects again, unless the server has refused: it serves a limited number of listeners.
  events.onerror = ({ target }) => { if (target.readyState === EventSource.CLOSED) setTimeout(listen, 10000); };
}

// The next update undoes this.
function markIfOld() {
  const note = document.getElementById('old');
  if (quiet() <= OLD_MS || !note.hidden) return;
  note.textContent = `Not updated since ${new Date(updated).toLocaleTimeString('en-GB')}: trying again`;
  note.hidden = false;
  document.body.className = 'old';
  document.title = `NO ANSWER, was: ${document.title}`;
  document.getElementById('icon').href = OLD_ICON;
}

function watch() {
  // A browser wakes a hidden tab seldom, so there only a failed request counts.
  if (!document.hidden) markIfOld();
  if (quiet() > QUIET_MS) refresh();
}

complete(document);
document.addEventListener('visibilitychange', listen);
setInterval(watch, 1000);
listen();
