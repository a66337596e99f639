//! The top of the page: which server is boss, whether all is well and what to do, why the boss has
//! moved, and what would happen next.

use control::history::Entry;
use control::model::{Boss, Level, Paused, Phase, Quorum, Status};

use super::causes::{cause, without_boss};
use super::text::Html;
use crate::elector::http::View;
use crate::elector::view::posture::STALE_AFTER;

/// The number of reasons that are shown at once. The worst come first.
const REASONS: usize = 8;
/// How long the latest message stays at the top.
const MESSAGE_S: u64 = 60 * 60;

pub(super) fn add(page: &mut Html, view: &View<'_>) {
    let (class, word) = match level(view) {
        Level::Safe => ("safe", "SAFE"),
        Level::Degraded => ("degraded", "DEGRADED"),
        Level::Unsafe => ("unsafe", "UNSAFE"),
    };
    page.raw("<section id=\"verdict\" class=\"").raw(class).raw("\" aria-labelledby=\"boss\">\n");
    page.raw("<div aria-live=\"polite\" aria-atomic=\"true\">\n");
    page.raw("<p class=\"level\">").raw(word).raw("</p>\n");
    page.raw("<h1 id=\"boss\">").text(&headline(view)).raw("</h1>\n");
    // The script says here that the page is out of date.
    page.raw("<p id=\"old\" hidden></p>\n</div>\n");
    reign(page, view);
    reasons(page, view);
    facts(page, view);
    page.raw("</section>\n");
}

/// Returns the level of the posture. It cannot be SAFE while the boss may not act.
pub(super) fn level(view: &View<'_>) -> Level {
    let level = view.status.posture.level;
    if is_over(view) { level.max(Level::Degraded) } else { level }
}

/// Returns which server is boss, as far as this node can say that.
pub(super) fn headline(view: &View<'_>) -> String {
    let status = view.status;
    let node = &status.node;
    if view.boss.is_none() && status.member(node).is_none() {
        return format!("{node} is not a member of {}", status.cluster);
    }
    if is_old(view) {
        return format!("{node} does not know which server is boss");
    }
    if let Some(reported) = &status.reported_boss {
        return format!("{} is boss, as {} reports", reported.node, reported.by);
    }
    match boss(view) {
        Some((boss, Phase::Boss)) => format!("{boss} is boss"),
        Some((boss, Phase::Idle | Phase::Waiting | Phase::Promoting)) => {
            format!("{boss} becomes boss")
        }
        Some((boss, Phase::Demoting | Phase::Fencing)) => format!("{boss} stops being boss"),
        None if status.moving => "The boss is changing".to_owned(),
        None if is_cut_off(view) => format!("{node} sees no boss"),
        None => "No server is boss".to_owned(),
    }
}

/// Returns the boss and its phase. Whether this node itself may act is only known from its
/// permission, which ends even if the election's thread stands still.
pub(super) fn boss<'s>(view: &View<'s>) -> Option<(&'s str, Phase)> {
    let status = view.status;
    if view.boss.is_some() {
        return Some((status.node.as_str(), Phase::Boss));
    }
    let Boss { node, phase, .. } = status.boss.as_ref()?;
    Some((node.as_str(), if is_over(view) { Phase::Fencing } else { *phase }))
}

/// Returns whether this node was boss when its status was made, and may not act any more. A shadow
/// never has a permission.
fn is_over(view: &View<'_>) -> bool {
    let status = view.status;
    let was_boss = |boss: &Boss| boss.node == status.node && boss.phase == Phase::Boss;
    view.boss.is_none() && !status.shadow && status.boss.as_ref().is_some_and(was_boss)
}

/// Returns whether the status is too old to name the boss.
fn is_old(view: &View<'_>) -> bool {
    view.boss.is_none() && view.status.age_ms > STALE_AFTER.as_millis()
}

/// Returns whether this node reaches so few others that they may have a boss without it.
fn is_cut_off(view: &View<'_>) -> bool {
    let Status { quorum, members, .. } = view.status;
    // A record in a store answers both sides of a cut, and votes for the one that leads.
    let is_shared = members.iter().any(|it| it.store.is_some() && it.votes_now())
        && !members.iter().any(|it| it.leader);
    quorum.connected < quorum.needed || (is_shared && quorum.connected == quorum.needed)
}

/// Adds what is wrong, with the remedies, and then remarks.
fn reasons(page: &mut Html, view: &View<'_>) {
    let status = view.status;
    let node = &status.node;
    let over = is_over(view).then(|| {
        format!("{node} may not act as boss any more: `journalctl -u bossd` there shows why")
    });
    let all: Vec<_> = over.iter().chain(&status.posture.reasons).chain(&status.notes).collect();
    let (shown, more) = all.split_at(all.len().min(REASONS));
    list(page, shown);
    if !more.is_empty() {
        let count = format!("{} more", more.len());
        page.raw("<details id=\"reasons\"><summary>").text(&count).raw("</summary>\n");
        list(page, more);
        page.raw("</details>\n");
    }
}

fn list(page: &mut Html, texts: &[&String]) {
    if texts.is_empty() {
        return;
    }
    page.raw("<ul>\n");
    for text in texts {
        page.raw("<li>").prose(text).raw("</li>\n");
    }
    page.raw("</ul>\n");
}

fn facts(page: &mut Html, view: &View<'_>) {
    let (status, now_s) = (view.status, view.now_s);
    page.raw("<dl>\n");
    if !view.if_lost.is_empty() {
        // A sentence that begins in lower case.
        page.raw("<div class=\"next\"><dt>What would happen next</dt><dd>");
        page.text(view.if_lost).raw(END);
    }
    if boss(view).is_none() && is_cut_off(view) {
        fact(page, "Elsewhere").text("Servers that ").text(&status.node);
        page.raw(" does not reach may have a boss: open their pages").raw(END);
    }
    if let Some(Paused { reason, until_s }) = &status.paused {
        fact(page, "Paused");
        match until_s {
            Some(until_s) => page.raw("until ").time(*until_s, now_s),
            None => page.prose("until `bossctl resume`"),
        };
        if let Some(reason) = reason {
            page.raw(": <bdi>").text(reason).raw("</bdi>");
        }
        page.raw(END);
    }
    let Quorum { voters, needed, connected } = status.quorum;
    let text = format!("{connected} of {voters} connected, {needed} needed");
    fact(page, "Voters").text(&text).raw(END);
    if let Some((_, entry)) = acting(view) {
        fact(page, "Epoch").text(&entry.epoch.to_string()).raw(END);
    }
    let latest = status.messages.first();
    if let Some(message) = latest.filter(|it| now_s.saturating_sub(it.at_s) < MESSAGE_S) {
        fact(page, "Message").raw("<bdi>").text(&message.text).raw("</bdi> <small>from ");
        page.text(&message.from).raw(", ").time(message.at_s, now_s).raw("</small>").raw(END);
    }
    page.raw("</dl>\n");
}

/// Adds since when the boss acts and why it is boss, or which one was the last.
fn reign(page: &mut Html, view: &View<'_>) {
    let (history, now_s) = (view.history, view.now_s);
    if let Some((index, entry)) = acting(view) {
        page.raw("<p class=\"since\">");
        if let Some(seen_s) = entry.seen_s {
            let begin = if entry.from_start { "since " } else { "at least since " };
            page.raw(begin).time(seen_s, now_s).raw(": ");
        }
        page.text(&cause(history, index));
        if let Some(without) = without_boss(entry) {
            page.raw("; ").text(&without);
        }
        page.raw("</p>\n");
        return;
    }
    let last = history.entries.iter().find_map(|entry| {
        let ended_s = entry.seen_s?.saturating_add(entry.acted_ms? / 1_000);
        Some((entry, ended_s))
    });
    if let Some((entry, ended_s)) = last {
        page.raw("<p class=\"since\">the last boss seen here was ").text(&entry.node);
        page.raw(", until ").time(ended_s, now_s).raw("</p>\n");
    }
}

/// Returns the entry of the boss that acts, with its index.
fn acting<'s>(view: &View<'s>) -> Option<(usize, &'s Entry)> {
    let mut entries = view.history.entries.iter().enumerate();
    entries.find(|(_, entry)| entry.acts && !is_old(view))
}

/// Begins a fact. [`END`] ends it.
fn fact<'p>(page: &'p mut Html, name: &'static str) -> &'p mut Html {
    page.raw("<div><dt>").raw(name).raw("</dt><dd>")
}

const END: &str = "</dd></div>\n";
