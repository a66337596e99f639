//! Tells a clean-up which kinds of tasks may run. It searches for them only then. Its saved configuration
//! does not say enough: that of the promote stays until the demote, and the next one can be saved while a
//! task is left. So each start records its kinds, and so does a reload before it is applied.

use std::io;

use super::Record;
use crate::config::Config;
use crate::executor::runner::tree::orphans::TasksOf;

/// Records the kinds that only one of the two configurations has. This can wait for a disk.
pub(in crate::executor) fn record_reload(before: &Config, after: &Config) -> io::Result<()> {
    add(before, |whose| whose.are_in(before) != whose.are_in(after))
}

/// Returns whether the last run may have left such tasks.
pub(in crate::executor) fn may_be_left(config: &Config, whose: TasksOf) -> bool {
    whose.are_in(config) || record(config).read().iter().any(|it| it == line(whose))
}

/// Records the kinds of a start. The earlier ones stay, unless it has found `nothing_left` of the last run.
pub(in crate::executor) fn record_start(config: &Config, nothing_left: bool) {
    // After an error, the saved configuration has these kinds, and the earlier ones cause only a search.
    if nothing_left {
        let _ = record(config).forget();
    }
    let _ = add(config, |whose| whose.are_in(config));
}

fn add(config: &Config, which: impl Fn(&TasksOf) -> bool) -> io::Result<()> {
    let kinds = [TasksOf::Boss, TasksOf::Role].into_iter().filter(which);
    let lines: Vec<_> = kinds.map(|whose| line(whose).to_owned()).collect();
    if lines.is_empty() { Ok(()) } else { record(config).add(&lines) }
}

fn record(config: &Config) -> Record {
    Record { path: config.node.record_directory().join("tasks"), is_name: |_| true }
}

fn line(whose: TasksOf) -> &'static str {
    match whose {
        TasksOf::Boss => "boss",
        TasksOf::Role => "role",
    }
}

#[cfg(test)]
mod tests {
    use std::fmt::Write;
    use std::fs;
    use std::path::Path;

    use super::*;
    use crate::config::{Source, Sources, parse};

    fn with_tasks(run_directory: &Path, times: &[&str]) -> Config {
        let mut text = format!(
            "[cluster]\nname = \"web\"\n[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
             [[role]]\nname = \"green\"\ncount = 1\n[node]\nrun-directory = \"{}\"\n",
            run_directory.display()
        );
        for (number, when) in times.iter().enumerate() {
            let run = "every = \"1s\"\nrun = [\"/bin/true\"]";
            let _ = writeln!(text, "[[task]]\nname = \"t{number}\"\nwhen = \"{when}\"\n{run}");
        }
        let cluster = Source { path: "cluster.toml".into(), text };
        let sources = Sources { cluster, node: None, directory: "/etc".into(), own_address: None };
        parse(&sources, "alpha").expect("valid")
    }

    #[test]
    fn a_kind_counts_until_a_start_without_it_finds_nothing_left() {
        let run = tempfile::tempdir().expect("a directory");
        let [none, of_boss, of_role] =
            ["always", "boss", "role:green"].map(|when| with_tasks(run.path(), &[when]));
        let left = |config| [TasksOf::Boss, TasksOf::Role].map(|whose| may_be_left(config, whose));
        assert_eq!((left(&none), left(&of_role)), ([false, false], [false, true]));
        record_reload(&none, &of_boss).expect("writable");
        assert_eq!(left(&none), [true, false]);
        record_reload(&of_role, &none).expect("writable");
        assert_eq!(left(&none), [true, true]);
        record_start(&of_boss, false);
        assert_eq!(left(&none), [true, true]);
        record_start(&of_boss, true);
        assert_eq!(left(&none), [true, false]);
    }

    #[test]
    fn only_a_reload_that_changes_the_kinds_needs_the_run_directory() {
        let run = tempfile::tempdir().expect("a directory");
        let [none, one, two] =
            [&[][..], &["boss"], &["boss", "boss"]].map(|times| with_tasks(run.path(), times));
        fs::remove_dir(run.path()).expect("it is empty");
        record_reload(&one, &two).expect("nothing is written");
        let error = record_reload(&none, &one).expect_err("it cannot be written").to_string();
        assert!(error.contains("/tasks: "), "{error}");
    }
}
