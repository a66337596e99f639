//! Tests of `[keepalived]` with several sections, and of the users of programs.

use super::*;

/// Returns what each section is about, with its scripts and their users.
fn sections(config: &Config) -> Vec<String> {
    let section = |section: &config::KeepalivedSection| {
        let scripts = [&section.notify, &section.master].into_iter().flatten().map(|script| {
            let user = script.user.as_ref().map_or_default(|user| format!(" as {user}"));
            format!(", {} {}{user}", script.name, script.path.display())
        });
        let (kind, name) = (section.subject.kind(), &section.subject.name);
        format!("{kind} {name}{}", scripts.collect::<Vec<_>>().concat())
    };
    config.keepalived.sections.iter().map(section).collect()
}

#[test]
fn several_sections_are_merged_by_their_instance_or_group_and_one_whatever_its_name_is() {
    let one = with("[keepalived]\ninstance = \"VI_1\"\nnotify = \"/a\"\n");
    let node = "[keepalived]\ninstance = \"VI_9\"\nnotify-master = \"/b\"\n";
    let merged = ["INSTANCE VI_9, notify /a, notify-master /b"];
    assert_eq!(sections(&valid(&one, Some(node))), merged);
    let two = with(
        "[[keepalived]]\ninstance = \"VI_1\"\nuser = \"mysql\"\nnotify = \"/a\"\n\
         [[keepalived]]\ngroup = \"EDGE\"\nnotify = \"/c\"\n",
    );
    let node = "[[keepalived]]\ngroup = \"EDGE\"\nuser = \"adm:daemon\"\n\
                notify-master = { run = \"/d\", user = \"root\" }\n\
                [[keepalived]]\nnotify = \"/e\"\n";
    let merged = [
        "INSTANCE VI_1, notify /a as mysql",
        "GROUP EDGE, notify@group-EDGE /c as adm:daemon, notify-master@group-EDGE /d as root",
        "INSTANCE web, notify@web /e",
    ];
    assert_eq!(sections(&valid(&two, Some(node))), merged);
    let single = "[keepalived]\ninstance = \"VI_1\"\nnotify-master = \"/b\"\n";
    let merged = sections(&valid(&two, Some(single)));
    assert_eq!(merged[0], "INSTANCE VI_1, notify /a as mysql, notify-master /b as mysql");
    assert_eq!(merged.len(), 2);
}

#[test]
fn sections_that_contradict_each_other_are_refused_with_a_remedy() {
    let first = "[[keepalived]]\ninstance = \"VI_1\"\nnotify-fifo = \"/f\"\n\
                 notify-fifo-script = \"/r\"\n";
    let same_pipe = "[[keepalived]]\ninstance = \"VI_2\"\nnotify-fifo = \"/f\"\n";
    let many = (0..33).map(|n| format!("[[keepalived]]\ninstance = \"{n}\"\n"));
    let many = many.collect::<Vec<_>>().concat();
    for (more, message, help) in [
        (format!("{first}{first}"), "already a section [[keepalived]] for `VI_1`", "merge"),
        (format!("{first}group = \"EDGE\"\n"), "an instance or a group, not about both", "another"),
        (format!("{first}{same_pipe}notify-fifo-script = \"/s\"\n"), "two readers", "the same"),
        (many, "more than 32 sections", "from one script"),
        (
            "[keepalived]\nnotify = \"/a\"\n[keepalived]\n".to_owned(),
            "duplicate key",
            "write [[keepalived]]",
        ),
    ] {
        let error = parse(&with(&more), None).expect_err(message);
        let problem = &error.problems()[0];
        assert!(problem.message.contains(message) && problem.help.contains(help), "{error}");
    }
}

#[test]
fn a_pipe_has_one_reader_which_is_a_task_even_if_several_sections_have_it() {
    let section = |name: &str| {
        format!(
            "[[keepalived]]\ninstance = \"{name}\"\nuser = \"monitor\"\nnotify-fifo = \"run/f\"\n\
             notify-fifo-script = \"/r 'a b'\"\n"
        )
    };
    let config = valid(&with(&(section("VI_1") + &section("VI_2"))), None);
    let [reader] = config.tasks.as_slice() else { panic!("{:?}", config.tasks) };
    assert_eq!(reader.name, "notify-fifo-script@VI_1");
    assert_eq!(reader.argv, ["/r", "a b", "/etc/boss/run/f"]);
    assert_eq!(reader.user.as_ref().map(ToString::to_string).as_deref(), Some("monitor"));
    assert!(config.in_shadow().tasks.is_empty());
}

#[test]
fn the_user_of_a_check_or_a_task_can_have_a_group() {
    let user = "user = \"monitor:adm\"\n";
    let config = valid(
        &with(&format!(
            "[[check]]\nname = \"web\"\nrun = [\"/x\"]\n{user}\
             [[task]]\nname = \"sync\"\nrun = [\"/x\"]\nonce = true\n{user}"
        )),
        None,
    );
    for account in [&config.checks[0].user, &config.tasks[0].user] {
        let account = account.as_ref().expect("it is given");
        assert_eq!((account.user.as_str(), account.group.as_deref()), ("monitor", Some("adm")));
    }
}
