//! Describes a model in short lines, so that a test can say which ones must be there.

use keepalived_conf::model::{
    Address, Command, Group, Instance, Other, Scripts, Server, Tracker, Watched,
};

pub(crate) fn facts(server: &Server) -> Vec<String> {
    let mut facts = Vec::new();
    facts.extend(server.refused.iter().map(|why| format!("refused: {}", why.value)));
    facts.extend(server.name.iter().map(|name| format!("name {}", name.value)));
    facts.extend(server.recipients.iter().map(|mail| format!("recipient {}", mail.value)));
    for fifo in &server.fifos {
        let reader = fifo.reader.as_ref().map_or_default(command);
        facts.push(format!("fifo {} {reader}", fifo.path).trim_end().to_owned());
    }
    facts.extend(server.balancing.iter().map(|block| format!("balancing {}", block.text)));
    for Other { keyword, of, .. } in &server.others {
        let of = of.as_ref().map_or_default(|of| format!(" of {of}"));
        facts.push(format!("other {}{of}", keyword.name));
    }
    for instance in &server.instances {
        let own = of_instance(instance).into_iter();
        facts.extend(own.map(|fact| format!("{} {fact}", instance.name)));
    }
    for group in &server.groups {
        let own = of_group(group).into_iter();
        facts.extend(own.map(|fact| format!("{} {fact}", group.name)));
    }
    facts
}

fn of_instance(it: &Instance) -> Vec<String> {
    let mut facts = vec![format!("priority {}", it.priority), format!("advert {:?}", it.advert)];
    facts.extend(it.interface.iter().map(|given| format!("interface {}", given.value)));
    facts.extend(it.router.iter().map(|given| format!("router {}", given.value)));
    facts.extend(it.own_address.iter().map(|given| format!("from {}", given.value)));
    facts.extend(it.peers.iter().map(|given| format!("peer {}", given.value)));
    facts.extend(it.unknown_peers.iter().map(|given| format!("unknown peer {}", given.value)));
    facts.extend(it.preempt.delay.iter().map(|given| format!("delay {:?}", given.value)));
    facts.extend(it.addresses.iter().map(address));
    facts.extend(it.routes.iter().map(|route| format!("route {}", route.text)));
    facts.extend(it.rules.iter().map(|rule| format!("rule {}", rule.text)));
    facts.extend(it.trackers.iter().map(tracker));
    facts.extend(scripts(&it.scripts));
    let flags = [
        ("master", it.master.is_some()),
        ("nopreempt", it.preempt.never.is_some()),
        ("preempt is ignored", it.preempt.is_ignored),
        ("interface is not watched", !it.watches_interface),
        ("mail", it.mail.is_some()),
        ("closed", it.closed.is_some()),
        ("own mac", it.own_mac.is_some()),
    ];
    facts.extend(flags.into_iter().filter(|(_, is_so)| *is_so).map(|(what, _)| what.to_owned()));
    facts
}

fn of_group(it: &Group) -> Vec<String> {
    let mut facts: Vec<_> = it.instances.iter().map(|it| format!("of {}", it.value)).collect();
    facts.extend(it.trackers.iter().map(tracker));
    facts.extend(scripts(&it.scripts));
    facts.extend(it.mail.iter().map(|_| "mail".to_owned()));
    facts.extend(it.has_weights.then(|| "has weights".to_owned()));
    facts
}

fn address(it: &Address) -> String {
    let mut words = vec![format!("address {}/{}", it.ip, it.prefix)];
    words.push(it.interface.clone().unwrap_or_else(|| "?".to_owned()));
    words.extend(it.label.iter().map(|label| format!("label {label}")));
    words.extend(it.broadcast.iter().map(|broadcast| format!("brd {broadcast}")));
    words.extend(it.preferred.iter().map(|preferred| format!("{preferred:?}")));
    words.extend(it.is_untracked.then(|| "untracked".to_owned()));
    words.extend(it.others.iter().cloned());
    words.join(" ")
}

fn tracker(it: &Tracker) -> String {
    let watched = match &it.watched {
        Watched::Script { command: argv, interval, timeout, rise, fall, fails_first } => {
            let first = if *fails_first { ", fails first" } else { "" };
            let argv = command(argv);
            format!("{argv}, every {interval:?} within {timeout:?}, {rise} up, {fall} down{first}")
        }
        Watched::Process { program, arguments, matching, least, most, gone_for, back_for } => {
            let number = format!("{least} to {most:?}");
            let words = format!("{program} {arguments:?} {matching:?}");
            format!("process {words}, {number}, gone {gone_for:?}, back {back_for:?}")
        }
        Watched::File { path, begins_with, is_overwritten } => {
            format!("file {path}, begins with {begins_with:?} {is_overwritten}")
        }
        Watched::Interface { down_for, up_for } => {
            format!("interface, down {down_for:?}, up {up_for:?}")
        }
    };
    let never = it.never.map_or_default(|never| format!(", never: {never:?}"));
    format!("tracks {}: {watched}, {:?}{never}", it.name, it.weight)
}

fn scripts(it: &Scripts) -> Vec<String> {
    let Scripts { any, master, backup, fault, stop, reassert } = it;
    let all = [
        ("any", any),
        ("master", master),
        ("backup", backup),
        ("fault", fault),
        ("stop", stop),
        ("reassert", reassert),
    ];
    let written = all.into_iter().filter_map(|(event, script)| Some((event, script.as_ref()?)));
    written.map(|(event, script)| format!("at {event}: {}", command(script))).collect()
}

/// Words are divided by `|`, because they can have blanks.
fn command(it: &Command) -> String {
    let user = it.user.as_ref().map(|user| {
        let group = user.group.as_ref().map_or_default(|group| format!(":{group}"));
        format!(" as {}{group}", user.name)
    });
    format!("{}{}", it.argv.join("|"), user.unwrap_or_default())
}
