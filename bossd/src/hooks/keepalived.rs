//! The scripts of `[keepalived]`. As in keepalived, the scripts for the new state are called with
//! their own arguments. Then come the general scripts, with their own arguments followed by
//! `INSTANCE` or `GROUP`, the name, the state and the priority. Before all of them, the named pipes
//! get a line with the same words. The scripts run like hooks, with the same timeouts and kills, and
//! as their own users. Unlike in keepalived, their exit status counts.

use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

use control::hooks::HookFile;

use super::access;
use super::behind::{behind, is_executed, read_by};
use super::directory::{Hook, HookKind, RefusedHook};
use super::plan::HookState;
use super::run_as;
use super::startable::{self, Unstartable};
use super::trust::{self, Distrust};
use crate::account::Account;
use crate::config::{KeepalivedConfig, KeepalivedSection, Script};
use crate::own_program::own_path;

/// Returns what to call when this node enters a state, in order.
#[must_use]
pub fn calls(config: &KeepalivedConfig, state: HookState, priority: u8) -> Vec<Hook> {
    let sections = || config.sections.iter();
    let lines = sections().filter_map(|section| line(section, state.as_str(), priority));
    let own = sections().filter_map(|section| of_state(section, state).map(plain));
    let general = sections().filter_map(|section| {
        let (script, subject) = (section.notify.as_ref()?, &section.subject);
        let priority = subject.priority(priority).to_string();
        let words = [subject.kind(), &subject.name, state.as_str(), &priority];
        let own = script.arguments.iter().cloned();
        Some(hook(script, own.chain(words.map(str::to_owned)).collect()))
    });
    lines.chain(own).chain(general).collect()
}

/// Returns what to call when this node is still boss, but something may be missing. keepalived does
/// it when a weaker server has announced itself as master.
#[must_use]
pub fn calls_to_reassert(config: &KeepalivedConfig, priority: u8) -> Vec<Hook> {
    let instances = config.sections.iter().filter(|section| !section.subject.is_group);
    let lines = instances.filter_map(|section| line(section, "MASTER_RX_LOWER_PRI", priority));
    let scripts = config.sections.iter().filter_map(|section| section.reassert.as_ref());
    lines.chain(scripts.map(plain)).collect()
}

fn of_state(section: &KeepalivedSection, state: HookState) -> Option<&Script> {
    let script = match state {
        HookState::Master => &section.master,
        HookState::Backup => &section.backup,
        HookState::Fault => &section.fault,
        HookState::Stop => &section.stop,
    };
    script.as_ref()
}

/// Returns the call for the pipe of a section.
fn line(section: &KeepalivedSection, what: &str, priority: u8) -> Option<Hook> {
    let (pipe, subject) = (section.pipe.as_ref()?, &section.subject);
    let (kind, name, priority) = (subject.kind(), &subject.name, subject.priority(priority));
    let line = format!("{kind} \"{name}\" {what} {priority}");
    let reader = section.reader.as_ref().and_then(|reader| reader.user.as_ref());
    let owner = reader.or(section.user.as_ref()).cloned();
    Some(Hook { kind: HookKind::Pipe { line, owner }, ..Hook::new(name_of_pipe(section), pipe) })
}

pub(super) fn name_of_pipe(section: &KeepalivedSection) -> String {
    format!("notify-fifo{}", section.suffix)
}

/// Returns the call of a script with its own arguments only.
fn plain(script: &Script) -> Hook {
    hook(script, script.arguments.clone())
}

fn hook(script: &Script, arguments: Vec<String>) -> Hook {
    if let Some(account) = other_user(script) {
        return run_as::hook(&script.name, account, &script.path, arguments);
    }
    let behind = behind(&script.path, &script.arguments);
    let kind = HookKind::Script { arguments, behind };
    Hook { kind, ..Hook::new(&script.name, &script.path) }
}

/// Returns the user of a script that bossd does not run itself.
fn other_user(script: &Script) -> Option<&Account> {
    script.user.as_ref().filter(|account| !account.is_root())
}

/// Returns the scripts that a demote calls and that can be copied for it. Compiled programs are not
/// among them: an update may have replaced them together with their libraries.
pub(crate) fn to_keep(config: &KeepalivedConfig) -> Vec<Hook> {
    let is_script = |hook: &Hook| match &hook.kind {
        HookKind::Script { arguments, behind: Some(_) } if !hook.has_starter() => {
            // Python also runs a directory.
            read_by(&hook.path, arguments).is_some_and(|script| !script.is_dir())
        }
        HookKind::Pipe { .. } => false,
        _ => startable::is_script(hook.script()),
    };
    calls(config, HookState::Backup, 0).into_iter().filter(is_script).collect()
}

/// Returns the scripts that must not run, with the reason. Each keeps the node from becoming boss.
#[must_use]
pub fn refused(config: &KeepalivedConfig) -> Vec<RefusedHook> {
    let scripts = config.scripts().map(|script| (&script.path, judge(script)));
    let pipes = config.sections.iter().filter_map(|section| section.pipe.as_ref());
    let pipes = pipes.map(|pipe| (pipe, judge_pipe(pipe)));
    let refused = scripts.chain(pipes).filter_map(|(path, verdict)| {
        Some(RefusedHook { path: path.clone(), reason: verdict.err()? })
    });
    refused.collect()
}

/// Returns every configured script and pipe, with the reason if it cannot be used.
pub(crate) fn files(config: &KeepalivedConfig) -> Vec<HookFile> {
    let file = |hook: String, path: &Path, verdict: Result<(), Distrust>| HookFile {
        hook,
        path: path.display().to_string(),
        runs: verdict.is_ok(),
        why_not: verdict.err().map(|why| why.to_string()),
    };
    let pipes = config.sections.iter().filter_map(|section| {
        let pipe = section.pipe.as_ref()?;
        Some(file(name_of_pipe(section), pipe, judge_pipe(pipe)))
    });
    let scripts = config.scripts();
    pipes.chain(scripts.map(|it| file(it.name.clone(), &it.path, judge(it)))).collect()
}

/// Returns whether this is the name of a configured script or pipe.
pub(crate) fn is_of(config: &KeepalivedConfig, name: &str) -> bool {
    let mut pipes = config.sections.iter().filter(|section| section.pipe.is_some());
    config.scripts().any(|script| script.name == name)
        || pipes.any(|section| name_of_pipe(section) == name)
}

/// Returns why the program that reads a pipe cannot run. That does not keep the node from becoming
/// boss.
pub(super) fn useless_readers(config: &KeepalivedConfig) -> impl Iterator<Item = Distrust> {
    let readers = config.sections.iter().filter_map(|section| section.reader.as_ref());
    readers.filter_map(|reader| judge(reader).err())
}

/// A pipe that does not exist is created.
fn judge_pipe(path: &Path) -> Result<(), Distrust> {
    match path.symlink_metadata() {
        Ok(meta) if !meta.file_type().is_fifo() => Err(Distrust::NoPipe { path: path.to_owned() }),
        _ => Ok(()),
    }
}

fn judge(script: &Script) -> Result<(), Distrust> {
    let (path, account) = (&script.path, script.user.as_ref());
    let ids = account.map(Account::to_change).transpose();
    let ids = ids.map_err(|why| Distrust::NoAccount { path: path.clone(), why })?.flatten();
    if other_user(script).is_some() {
        // This is bossd, which becomes that user.
        trust::check(own_path())?;
    }
    if let (Some(account), Some(ids)) = (account, ids.filter(|ids| !ids.has_own_rights())) {
        access::check_program(path, account, ids)?;
        startable::check(path)?;
        let read = read_by(path, &script.arguments);
        return read.map_or(Ok(()), |read| access::check_file(&read, account, ids));
    }
    judge_program(path)?;
    match behind(path, &script.arguments) {
        Some(behind) if is_executed(path, &script.arguments) => match judge_program(&behind) {
            // Programs such as nice(1) give such a file to a shell.
            Err(Distrust::Unstartable(Unstartable::NoInterpreter { .. })) => Ok(()),
            judged => judged,
        },
        Some(behind) => trust::check(&behind),
        None => Ok(()),
    }
}

/// Checks a file that is executed with the rights of bossd.
fn judge_program(path: &Path) -> Result<(), Distrust> {
    trust::check(path)?;
    let runs = path.metadata().is_ok_and(|meta| meta.is_file() && meta.mode() & 0o111 != 0);
    if !runs {
        return Err(Distrust::NotExecutable { path: path.to_owned() });
    }
    Ok(startable::check(path)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::InstanceOrGroup;

    fn script(name: &str, arguments: &[&str]) -> Script {
        let (name, path) = (name.to_owned(), format!("/etc/keepalived/{name}").into());
        let arguments = arguments.iter().map(|&it| it.to_owned()).collect();
        Script { name, path, arguments, user: None }
    }

    fn subject(name: &str, is_group: bool) -> InstanceOrGroup {
        InstanceOrGroup { is_group, name: name.to_owned() }
    }

    fn words(hooks: Vec<Hook>) -> Vec<String> {
        let line = |hook: Hook| match hook.kind {
            HookKind::Script { arguments, .. } => format!("{} {}", hook.name, arguments.join(" ")),
            HookKind::Pipe { line, .. } => format!("{}: {line}", hook.name),
            other => panic!("{other:?}"),
        };
        hooks.into_iter().map(line).collect()
    }

    #[test]
    fn the_script_of_the_state_comes_first_and_the_general_one_gets_its_four_words() {
        let section = KeepalivedSection {
            subject: subject("VI_1", false),
            notify: Some(script("notify", &["--loud"])),
            master: Some(script("notify-master", &["master"])),
            backup: Some(script("notify-backup", &["backup", "quietly"])),
            stop: Some(script("notify-stop", &[])),
            ..KeepalivedSection::default()
        };
        let config = KeepalivedConfig { sections: vec![section] };
        let words = |state| words(calls(&config, state, 150));
        let wanted = ["notify-master master", "notify --loud INSTANCE VI_1 MASTER 150"];
        assert_eq!(words(HookState::Master), wanted);
        let wanted = ["notify-backup backup quietly", "notify --loud INSTANCE VI_1 BACKUP 150"];
        assert_eq!(words(HookState::Backup), wanted);
        assert_eq!(words(HookState::Fault), ["notify --loud INSTANCE VI_1 FAULT 150"]);
        let wanted = ["notify-stop ", "notify --loud INSTANCE VI_1 STOP 150"];
        assert_eq!(words(HookState::Stop), wanted);
        assert!(calls(&KeepalivedConfig::default(), HookState::Master, 1).is_empty());
    }

    #[test]
    fn pipes_come_before_special_scripts_and_those_before_general_ones_in_all_sections() {
        let section = |name, is_group, suffix: &str| KeepalivedSection {
            subject: subject(name, is_group),
            suffix: suffix.to_owned(),
            notify: Some(script(&format!("notify{suffix}"), &[])),
            master: Some(script(&format!("notify-master{suffix}"), &["up"])),
            reassert: Some(script(&format!("again{suffix}"), &[])),
            pipe: Some("/run/keepalived/notify".into()),
            ..KeepalivedSection::default()
        };
        let sections = vec![section("VI 1", false, ""), section("EDGE", true, "@group-EDGE")];
        let config = KeepalivedConfig { sections };
        let wanted = [
            "notify-fifo: INSTANCE \"VI 1\" MASTER 150",
            "notify-fifo@group-EDGE: GROUP \"EDGE\" MASTER 0",
            "notify-master up",
            "notify-master@group-EDGE up",
            "notify INSTANCE VI 1 MASTER 150",
            "notify@group-EDGE GROUP EDGE MASTER 0",
        ];
        assert_eq!(words(calls(&config, HookState::Master, 150)), wanted);
        let wanted = [
            "notify-fifo: INSTANCE \"VI 1\" MASTER_RX_LOWER_PRI 150",
            "again ",
            "again@group-EDGE ",
        ];
        assert_eq!(words(calls_to_reassert(&config, 150)), wanted);
        assert!(to_keep(&config).is_empty(), "no disk is asked for a pipe");
    }

    #[test]
    fn a_script_of_another_user_is_run_by_bossd_and_need_not_be_trusted() {
        let with = |user: &str| {
            let user = Some(Account::of(user));
            let script = Some(Script { user, ..script("notify-backup", &["a b"]) });
            let section = KeepalivedSection { backup: script, ..KeepalivedSection::default() };
            KeepalivedConfig { sections: vec![section] }
        };
        let hook = calls(&with("mysql:adm"), HookState::Backup, 1).remove(0);
        assert_eq!((hook.name.as_str(), hook.path.as_path()), ("notify-backup", own_path()));
        let words = ["--run-as", "mysql:adm", "/etc/keepalived/notify-backup", "a b"];
        let arguments = words.map(str::to_owned).to_vec();
        assert_eq!(hook.kind, HookKind::Script { arguments, behind: None });
        // For root nothing changes, so there is a copy for the demote too.
        let hook = calls(&with("root"), HookState::Backup, 1).remove(0);
        assert_eq!(hook.path, Path::new("/etc/keepalived/notify-backup"));
        let why = refused(&with("nobody-has-this-name"))[0].reason.to_string();
        assert!(why.contains("there is no user nobody-has-this-name"), "{why}");
    }

    #[test]
    fn something_else_in_the_place_of_a_pipe_is_refused() {
        let home = tempfile::tempdir().expect("a directory");
        let pipe = home.path().join("notify");
        let section =
            KeepalivedSection { pipe: Some(pipe.clone()), ..KeepalivedSection::default() };
        let config = KeepalivedConfig { sections: vec![section] };
        assert_eq!(refused(&config), []);
        std::fs::write(&pipe, "").expect("ours");
        assert_eq!(refused(&config)[0].reason, Distrust::NoPipe { path: pipe });
        assert!(!files(&config)[0].runs);
    }

    #[test]
    fn a_script_that_is_not_there_or_not_executable_is_refused_with_the_remedy() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("notify.sh");
        let notify = Some(Script { path: path.clone(), ..script("notify", &[]) });
        let section = KeepalivedSection { notify, ..KeepalivedSection::default() };
        let config = KeepalivedConfig { sections: vec![section] };
        let why = || refused(&config).first().map(|refused| refused.reason.to_string());
        assert!(why().expect("not there").contains("cannot be checked"));
        std::fs::write(&path, "#!/bin/sh\n").expect("writable");
        let mode = |mode| {
            use std::os::unix::fs::PermissionsExt;
            std::fs::set_permissions(&path, std::fs::Permissions::from_mode(mode)).expect("ours");
        };
        mode(0o644);
        assert!(why().expect("not executable").contains("chmod +x"));
        mode(0o777);
        assert!(why().expect("open").contains("chmod go-w"));
        mode(0o755);
        assert_eq!(why(), None);
    }

    #[test]
    fn the_script_behind_an_interpreter_is_looked_at_like_any_other() {
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("notify.sh");
        std::fs::write(&file, "exit 0\n").expect("ours");
        let mode = |mode| {
            use std::os::unix::fs::PermissionsExt;
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).expect("ours");
        };
        let master = Some(script("notify-master", &[&file.display().to_string(), "up"]));
        let master = master.map(|script| Script { path: "/bin/sh".into(), ..script });
        let section = KeepalivedSection { master, ..KeepalivedSection::default() };
        let config = KeepalivedConfig { sections: vec![section] };
        mode(0o644);
        assert_eq!(refused(&config), []);
        mode(0o666);
        let refused = refused(&config);
        assert!(refused[0].reason.to_string().contains("notify.sh"), "{refused:?}");
        assert_eq!(refused[0].path, Path::new("/bin/sh"));
        let HookKind::Script { behind, .. } = &calls(&config, HookState::Master, 1)[0].kind else {
            panic!("it is a script");
        };
        assert_eq!(behind.as_ref(), Some(&file));
    }

    #[test]
    fn a_directory_that_an_interpreter_runs_is_not_copied() {
        let kept = |path: &str| {
            let backup = script("notify-backup", &[path]);
            let backup = Some(Script { path: "/usr/bin/python3".into(), ..backup });
            let section = KeepalivedSection { backup, ..KeepalivedSection::default() };
            to_keep(&KeepalivedConfig { sections: vec![section] }).len()
        };
        assert_eq!((kept("/etc"), kept("/etc/passwd")), (0, 1));
    }

    #[test]
    fn a_script_that_nice_starts_is_checked_and_kept_like_any_other() {
        use std::os::unix::fs::PermissionsExt;
        let home = tempfile::tempdir().expect("a directory");
        let file = home.path().join("notify.sh");
        let backup = script("notify-backup", &["-n", "5", &file.display().to_string(), "down"]);
        let backup = Some(Script { path: "/usr/bin/nice".into(), ..backup });
        let section = KeepalivedSection { backup, ..KeepalivedSection::default() };
        let config = KeepalivedConfig { sections: vec![section] };
        let why = |text: &str, mode| {
            std::fs::write(&file, text).expect("ours");
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).expect("ours");
            refused(&config).first().map_or_default(|it| it.reason.to_string())
        };
        assert!(why("#!/bin/sh\r\n", 0o755).contains("carriage return"));
        assert!(why("#!/bin/sh\n", 0o644).contains("chmod"));
        assert_eq!(why("true\n", 0o755), "");
        assert_eq!(why("#!/bin/sh -e\n", 0o755), "");
        let kept = crate::hooks::kept::keep(home.path(), &to_keep(&config)).expect("copied");
        let kept = kept[0].kept.as_ref().expect("it is kept");
        assert!(kept.copy.is_some());
        assert_eq!(kept.interpreter, ["/bin/sh", "-e"]);
    }
}
