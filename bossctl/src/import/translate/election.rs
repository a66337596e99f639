//! Whether the job returns to the preferred server, and how soon another one takes over.

use std::collections::BTreeSet;
use std::time::Duration;

use keepalived_conf::finding::Kind;
use keepalived_conf::model::Instance;
use keepalived_conf::place::Place;

use super::findings::Findings;
use super::jobs::Job;
use super::toml::{Section, time};

/// Returns the sections `[timing]`, if the default is too slow, and `[election]`.
pub(super) fn sections(job: &Job<'_>, findings: &mut Findings) -> Vec<Section> {
    let never: Vec<_> = job.instances().filter_map(|it| it.preempt.never.clone()).collect();
    let election = Section::new("[election]");
    let election = if never.is_empty() {
        election.with("failback", "auto").with_some("failback-delay", delay(job, findings))
    } else {
        tell_never(job, never, findings);
        election.with("failback", "never")
    };
    timing(job, findings).into_iter().chain([election]).collect()
}

/// Says where keepalived did not keep the job where it was, although a file says so.
fn tell_never(job: &Job<'_>, never: Vec<Place>, findings: &mut Findings) {
    let is_without_effect = |it: &&Instance| it.preempt.is_ignored && it.preempt.never.is_some();
    let ignored =
        job.instances().filter(is_without_effect).filter_map(|it| it.preempt.never.clone());
    let mut ignored = ignored.peekable();
    let remedy = "If it should return to the preferred server, write `failback = \"auto\"`.";
    if ignored.peek().is_some() {
        let text = format!(
            "keepalived ignored `nopreempt` beside `state MASTER` and did take the address back. \
             Now the job stays where it is, as the file says. {remedy}"
        );
        findings.add(Kind::New, text, ignored);
    } else if never.len() < job.instances().count() {
        let text = format!(
            "`nopreempt` is not on all servers and instances of this job, but now the job always \
             stays where it is. {remedy}"
        );
        findings.add(Kind::New, text, never);
    }
    let delays = job.instances().filter_map(|it| it.preempt.delay.as_ref());
    let mut delays = delays.map(|delay| delay.at.clone()).peekable();
    if delays.peek().is_some() {
        let text = "`preempt_delay` has no effect beside `nopreempt`, and is left out.";
        findings.add(Kind::Note, text, delays);
    }
}

/// Returns how long the preferred server must have been healthy, if a file says so.
fn delay(job: &Job<'_>, findings: &mut Findings) -> Option<String> {
    let given = || job.instances().filter_map(|it| it.preempt.delay.as_ref());
    let places = || given().map(|delay| delay.at.clone());
    let Some(longest) = given().map(|delay| delay.value).max() else {
        let text = "keepalived gave the job back to the preferred server at once. boss does it \
                    when that server has been healthy for 30 seconds (`failback-delay`).";
        findings.add(Kind::Note, text, job.instances().map(|it| it.at.clone()));
        return None;
    };
    if job.instances().any(|it| it.preempt.is_ignored && it.preempt.delay.is_some()) {
        let text = "keepalived ignored `preempt_delay` beside `state MASTER` and took the address \
                    back at once. Now the delay counts.";
        findings.add(Kind::New, text, places());
    }
    let different: BTreeSet<_> = given().map(|delay| delay.value).collect();
    if different.len() > 1 {
        let text =
            format!("Of several times in `preempt_delay`, the longest counts: {}.", time(longest));
        findings.add(Kind::Note, text, places());
    }
    if longest > LONGEST_DELAY {
        let text = "`preempt_delay` is longer than `failback-delay` can be: a day.";
        findings.add(Kind::New, text, places());
    }
    Some(time(longest.min(LONGEST_DELAY)))
}

/// Returns a faster profile as a comment if keepalived took over faster than boss does by default.
fn timing(job: &Job<'_>, findings: &mut Findings) -> Option<Section> {
    let fastest = job.instances().min_by_key(|it| takeover(it))?;
    let today = takeover(fastest);
    if today.is_zero() {
        return None;
    }
    let is_slower = today < USUAL_TAKEOVER;
    let (today, usual) = (today.as_secs_f64(), USUAL_TAKEOVER.as_secs_f64());
    if !is_slower {
        if fastest.advert > USUAL_ADVERT {
            let text = format!(
                "keepalived needed up to {today:.1} s to notice the loss of a server. boss needs \
                 up to {usual} s."
            );
            findings.add(Kind::Note, text, [fastest.at.clone()]);
        }
        return None;
    }
    let text = format!(
        "keepalived took over within {today:.1} s after the loss of a server. boss needs up to \
         {usual} s with its default profile, and 0.2 s with `profile = \"fast\"`, which needs a \
         network and servers without delays."
    );
    findings.add(Kind::New, text, [fastest.at.clone()]);
    let comment = format!(
        "keepalived took over within {today:.1} s, this file does within {usual} s. To be as fast, \
         on a network without delays:"
    );
    Some(Section::new("[timing]").comment(comment).with("profile", "fast").off())
}

/// Returns how long keepalived needs at most to notice the loss of a server (RFC 5798, 6.1).
fn takeover(instance: &Instance) -> Duration {
    let skew = instance.advert.saturating_mul(256 - u32::from(instance.priority)) / 256;
    instance.advert.saturating_mul(3).saturating_add(skew)
}

const USUAL_ADVERT: Duration = Duration::from_secs(1);
/// The profile `lan`.
const USUAL_TAKEOVER: Duration = Duration::from_millis(1300);
/// The limit of `failback-delay`.
const LONGEST_DELAY: Duration = Duration::from_hours(24);
