//! Looks for what a script of keepalived does wrong: it stops keepalived instead of failing, starts a
//! daemon, or sleeps for longer than it may run. Also for scripts that other users can change.

use std::time::Duration;

use super::host::HostFile;
use super::shell::Line;

/// Something that is wrong with a script.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Remark {
    /// Counted from 1; `None` if it is about the whole file.
    pub line: Option<usize>,
    /// What it does, and what to write instead.
    pub text: String,
}

/// Returns all remarks about a script. `timeout` is the time that a check may take; `None` for a
/// script that is called at a change of state.
pub fn look(script: &HostFile, timeout: Option<Duration>) -> Vec<Remark> {
    let mut remarks = rights(script);
    let lines = Line::all(&script.text);
    remarks.extend(starts_keepalived(&lines));
    if let Some(timeout) = timeout {
        let stops = stops_keepalived(&lines);
        // Both have the same remedy.
        let endless = if stops.is_empty() { never_fails(&lines) } else { None };
        remarks.extend(stops);
        remarks.extend(sleeps(&lines, timeout));
        remarks.extend(endless);
        remarks.extend(starts_daemon(&lines));
    }
    remarks
}

/// Returns the remark about a script that the kernel cannot start by itself.
pub fn first_line(script: &HostFile) -> Option<Remark> {
    let is_text = !script.text.contains(['\0', char::REPLACEMENT_CHARACTER]);
    let text = if script.text.starts_with("\u{feff}#!") {
        "It begins with a byte-order mark, so it cannot be started. Save it without one."
    } else {
        "It does not begin with `#!`, so it cannot be started. Add the line `#!/bin/sh`."
    };
    (is_text && !script.text.starts_with("#!"))
        .then(|| Remark { line: Some(1), text: text.to_owned() })
}

/// Returns the remarks about a command line that stands in keepalived.conf itself.
pub fn look_at_command(argv: &[String], is_check: bool) -> Vec<Remark> {
    let text = argv.join(" ");
    let lines = Line::all(&text);
    let mut remarks = starts_keepalived(&lines);
    if is_check {
        remarks.extend(stops_keepalived(&lines));
    }
    remarks
}

/// `bossd` refuses to run such a script, with the same remedies.
fn rights(script: &HostFile) -> Vec<Remark> {
    let (path, mode, owner) = (script.path.display(), script.mode, script.owner);
    let mut texts = Vec::new();
    if mode & WRITABLE_BY_OTHERS != 0 {
        texts.push(format!(
            "It can be changed by its group or by everyone (mode {mode:04o}). Take that away: `chmod \
             go-w {path}`."
        ));
    }
    if owner != 0 {
        texts.push(format!(
            "It belongs to user {owner}, who could change what runs here. Unless it runs as that \
             user, make root the owner: `chown root {path}`."
        ));
    }
    texts.into_iter().map(|text| Remark { line: None, text }).collect()
}

/// Finds commands that start keepalived. Beside boss, it would take the addresses on any server.
fn starts_keepalived(lines: &[Line<'_>]) -> Vec<Remark> {
    let text = "It starts keepalived, which would take the addresses beside boss. Remove this \
                command; in a check, write `exit 1` in its place.";
    let starts = lines.iter().filter(|line| line.tells_keepalived(&STARTS));
    starts.map(|line| remark(line, text)).collect()
}

/// Finds commands that stop keepalived, unless the script fails after them.
fn stops_keepalived(lines: &[Line<'_>]) -> Vec<Remark> {
    let text = "It stops keepalived instead of failing. boss only looks at the exit status, so this \
                check would always succeed. Write `exit 1` in place of this command.";
    let last_failure = lines.iter().rposition(Line::fails);
    let after = last_failure.map_or(0, |index| index + 1);
    let stops = lines[after..].iter();
    let stops = stops.filter(|line| line.tells_keepalived(&STOPS) || line.kills_keepalived());
    stops.map(|line| remark(line, text)).collect()
}

/// Finds a command that starts a daemon without the service manager.
fn starts_daemon(lines: &[Line<'_>]) -> Option<Remark> {
    let text = "It seems to start a daemon. boss ends all that a check leaves running, so that would \
                run only for a moment. Use `systemctl start`, or give its unit `Restart=always`.";
    lines.iter().find(|line| line.starts_daemon()).map(|line| remark(line, text))
}

/// Finds the longest `sleep` if it takes all the time that the check has.
fn sleeps(lines: &[Line<'_>], timeout: Duration) -> Option<Remark> {
    let (line, longest) = lines.iter().map(|line| (line, line.sleeps())).max_by_key(|it| it.1)?;
    if longest.is_zero() || longest < timeout {
        return None;
    }
    // Twice, and a second for the rest.
    let better = longest.as_secs().saturating_mul(2).saturating_add(1);
    let (longest, timeout) = (longest.as_secs_f64(), timeout.as_secs_f64());
    let text = format!(
        "It sleeps for {longest} s, but is ended after {timeout} s, before it can succeed. Give this \
         check `timeout = \"{better}s\"`."
    );
    Some(remark(line, &text))
}

/// Finds a script that ends with a command which always succeeds, such as `echo`.
fn never_fails(lines: &[Line<'_>]) -> Option<Remark> {
    let last = lines.iter().rfind(|line| line.last().is_some())?;
    let command = match last.last()? {
        // Another status can fail.
        "exit" => "exit 0",
        name if ALWAYS_SUCCEED.contains(&name) => name,
        _ => return None,
    };
    let text = format!(
        "It ends with `{command}`, which always succeeds, so this check never fails. Write `exit 1` \
         where the service does not work."
    );
    (!lines.iter().any(Line::can_fail)).then(|| remark(last, &text))
}

fn remark(line: &Line<'_>, text: &str) -> Remark {
    Remark { line: Some(line.number), text: text.to_owned() }
}

const WRITABLE_BY_OTHERS: u32 = 0o022;
const STARTS: [&str; 4] = ["start", "restart", "try-restart", "reload-or-restart"];
const STOPS: [&str; 4] = ["stop", "kill", "disable", "mask"];
const ALWAYS_SUCCEED: [&str; 4] = ["echo", "printf", "logger", "true"];

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the remarks as `LINE: TEXT` for a check that has 2 seconds.
    fn said(text: &str) -> Vec<String> {
        let script = HostFile {
            path: "/etc/keepalived/check.sh".into(),
            text: text.to_owned(),
            mode: 0o755,
            owner: 0,
        };
        let remarks = look(&script, Some(Duration::from_secs(2)));
        let shown = |it: Remark| format!("{}: {}", it.line.unwrap_or_default(), it.text);
        remarks.into_iter().map(shown).collect()
    }

    #[test]
    fn a_check_that_stops_keepalived_is_told_to_fail() {
        for stop in [
            "systemctl stop keepalived",
            "/usr/bin/systemctl --no-block stop keepalived.service",
            "service keepalived stop >/dev/null 2>&1",
            "/etc/init.d/keepalived stop",
            "sudo killall keepalived",
            "pkill -9 keepalived",
            "kill $(cat /var/run/keepalived.pid)",
            "ps aux | grep keepalived | awk '{print $2}' | xargs kill -9",
            "pidof haproxy || systemctl stop keepalived",
        ] {
            let script = format!("#!/bin/bash\nif ! pidof haproxy; then\n  {stop}\nfi\n");
            let said = said(&script);
            assert_eq!(said.len(), 1, "{stop}: {said:?}");
            assert!(said[0].starts_with("3: It stops keepalived"), "{said:?}");
        }
    }

    #[test]
    fn a_check_that_fails_or_only_asks_is_fine() {
        for fine in [
            "systemctl stop keepalived; exit 1",
            "systemctl stop keepalived\nexit 2",
            "# systemctl stop keepalived",
            "pidof haproxy # else: systemctl stop keepalived",
            "killall -0 keepalived",
            "kill -0 $(cat /run/keepalived.pid)",
            "killall -HUP keepalived",
            "systemctl is-active keepalived",
            "systemctl stop haproxy",
            "curl -fs http://127.0.0.1/ >/dev/null",
            "sleep 1; pidof haproxy",
            "pidof haproxy || exit 1\necho fine",
            "set -e\npidof haproxy\necho fine",
        ] {
            assert_eq!(said(&format!("#!/bin/sh\n{fine}\n")), Vec::<String>::new(), "{fine}");
        }
    }

    #[test]
    fn a_second_keepalived_a_long_sleep_and_a_check_without_an_end_are_named() {
        let restart = said("#!/bin/sh\npidof haproxy || service keepalived restart\n");
        assert!(restart[0].starts_with("2: It starts keepalived"), "{restart:?}");
        let sleep = said("systemctl start haproxy\nsleep 2\npidof haproxy\n");
        assert!(sleep[0].starts_with("2: It sleeps for 2 s"), "{sleep:?}");
        assert!(sleep[0].contains("timeout = \"5s\""), "{sleep:?}");
        let echo = said("#!/bin/sh\nif pidof haproxy; then\n  echo yes\nelse\n  echo no\nfi\n");
        assert!(echo.len() == 1 && echo[0].starts_with("5: It ends with `echo`"), "{echo:?}");
        let exit = said("#!/bin/sh\npidof haproxy || systemctl start haproxy\nexit 0\n");
        assert!(exit.len() == 1 && exit[0].starts_with("3: It ends with `exit 0`"), "{exit:?}");
    }

    #[test]
    fn a_check_that_starts_a_daemon_itself_is_told_to_use_systemd() {
        let is_told = |line: &str| {
            let said = said(&format!("#!/bin/sh\n{line}\npidof nginx\n"));
            said.iter().any(|it| it.starts_with("2: It seems to start a daemon"))
        };
        for line in [
            "pidof nginx || /usr/local/nginx/sbin/nginx",
            "haproxy -f /etc/haproxy/haproxy.cfg",
            "nohup /opt/app/run >/dev/null 2>&1 &",
            "setsid /opt/app/run",
            "/opt/app/run & # again",
        ] {
            assert!(is_told(line), "{line}");
        }
        for line in [
            "systemctl start nginx",
            "nginx -t",
            "haproxy -c -f /etc/haproxy/haproxy.cfg",
            "curl -fs http://127.0.0.1/ 2>&1 &&",
            "ps ax | grep -E 'apache|nginx'",
        ] {
            assert!(!is_told(line), "{line}");
        }
    }

    #[test]
    fn a_script_needs_a_first_line_and_a_program_does_not() {
        let told = |text: &str| {
            let script = HostFile { path: "/x".into(), text: text.into(), mode: 0o755, owner: 0 };
            first_line(&script).map(|remark| remark.text)
        };
        assert!(told("\u{feff}#!/bin/sh\n").is_some_and(|it| it.contains("byte-order mark")));
        let is_told = |text: &str| told(text).is_some();
        assert!(is_told("pidof haproxy\n") && is_told("\n#!/bin/sh\n"));
        assert!(!is_told("#!/bin/sh\n") && !is_told("\u{7f}ELF\0\0"));
    }

    #[test]
    fn a_script_that_others_can_change_is_named_with_the_remedy() {
        let script = HostFile {
            path: "/opt/notify.sh".into(),
            text: "#!/bin/sh\nsystemctl stop keepalived\nsleep 60\n".to_owned(),
            mode: 0o775,
            owner: 1000,
        };
        let remarks = look(&script, None);
        let [mode, owner] = &remarks[..] else { panic!("two: {remarks:?}") };
        assert!(mode.text.contains("(mode 0775)"), "{mode:?}");
        assert!(mode.text.contains("`chmod go-w /opt/notify.sh`"), "{mode:?}");
        assert!(owner.text.contains("`chown root /opt/notify.sh`"), "{owner:?}");
    }
}
