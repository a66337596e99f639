//! The timeline: which server became boss, what happened to the members, and what operators have
//! said, the newest first.

use std::cmp::Reverse;

use control::history::{Entry, MemberEvent};
use control::message::Message;

use super::causes::{cause, without_boss};
use super::text::Html;
use super::times::duration;
use crate::elector::http::View;

/// The number of events that are shown at once.
const RECENT: usize = 10;
/// `bossctl history` has all of them.
const MOST: usize = 40;

#[derive(Clone, Copy)]
struct Event<'s> {
    /// In seconds since 1970, for the order.
    at_s: u64,
    /// Its number among the events of that second, from the oldest on. So an entry keeps its id
    /// when newer ones are added.
    number: u32,
    what: What<'s>,
}

#[derive(Clone, Copy)]
enum What<'s> {
    /// With its index in the history.
    Boss(usize, &'s Entry),
    Member(&'s MemberEvent),
    Message(&'s Message),
}

pub(super) fn add(page: &mut Html, view: &View<'_>) {
    page.raw("<section aria-labelledby=\"timeline\">\n<h2 id=\"timeline\">What happened</h2>\n");
    let all = events(view);
    let (shown, earlier) = all.split_at(all.len().min(RECENT));
    if shown.is_empty() {
        page.raw("<p>Nothing yet</p>\n");
    } else {
        list(page, view, shown);
    }
    if !earlier.is_empty() {
        page.raw("<details id=\"earlier\"><summary>Earlier</summary>\n");
        list(page, view, earlier);
        page.raw("</details>\n");
    }
    page.raw("</section>\n");
}

fn events<'s>(view: &View<'s>) -> Vec<Event<'s>> {
    let history = view.history;
    // A boss that this node has not seen comes right after its successor.
    let mut after = u64::MAX;
    let bosses = history.entries.iter().enumerate().map(|(index, entry)| {
        after = entry.seen_s.unwrap_or(after).min(after);
        event(after, What::Boss(index, entry))
    });
    let mut all: Vec<_> = bosses.collect();
    let members = history.members.iter();
    all.extend(members.map(|it| event(it.at_s, What::Member(it))));
    let messages = view.status.messages.iter();
    all.extend(messages.map(|it| event(it.at_s, What::Message(it))));
    // Each list has its newest entry first, and the sort keeps the order of equal times.
    all.sort_by_key(|event| Reverse(event.at_s));
    let mut older = (0, 0);
    for event in all.iter_mut().rev() {
        event.number = if event.at_s == older.0 { older.1 + 1 } else { 0 };
        older = (event.at_s, event.number);
    }
    all.truncate(MOST);
    all
}

fn event(at_s: u64, what: What<'_>) -> Event<'_> {
    Event { at_s, number: 0, what }
}

fn list(page: &mut Html, view: &View<'_>, events: &[Event<'_>]) {
    let now_s = view.now_s;
    page.raw("<ol>\n");
    for event in events {
        match event.what {
            What::Boss(index, entry) => boss(page, view, index, entry),
            What::Member(change) => {
                begin(page, "member", event).exact_time(change.at_s, now_s);
                page.raw("</p><p>").text(&change.text);
            }
            What::Message(message) => {
                begin(page, "message", event).exact_time(message.at_s, now_s);
                page.raw("</p><p>").text(&message.from);
                page.raw(" says: <bdi>").text(&message.text).raw("</bdi>");
            }
        }
        page.raw("</p></li>\n");
    }
    page.raw("</ol>\n");
}

fn begin<'p>(page: &'p mut Html, class: &'static str, event: &Event<'_>) -> &'p mut Html {
    let id = format!("at-{}-{}", event.at_s, event.number);
    page.raw("<li id=\"").text(&id).raw("\" class=\"").raw(class).raw("\"><p>")
}

fn boss(page: &mut Html, view: &View<'_>, index: usize, entry: &Entry) {
    page.raw("<li id=\"epoch-").text(&entry.epoch.to_string()).raw("\" class=\"boss\"><p>");
    match entry.seen_s {
        Some(seen_s) if entry.from_start => page.exact_time(seen_s, view.now_s),
        Some(seen_s) => page.raw("before ").exact_time(seen_s, view.now_s),
        None => page.raw("not seen"),
    };
    // Its promote may not have ended.
    let how = if entry.seen_s.is_some() { "became boss" } else { "was elected" };
    page.raw("</p><p><b>").text(&entry.node).raw("</b> ").raw(how).raw("</p><p>");
    let mut parts = vec![cause(view.history, index)];
    parts.extend(without_boss(entry));
    if let Some(acted_ms) = entry.acted_ms.filter(|_| !entry.acts) {
        let least = if entry.from_start { "" } else { "at least " };
        parts.push(format!("boss for {least}{}", duration(acted_ms)));
    }
    page.text(&parts.join("; "));
}
