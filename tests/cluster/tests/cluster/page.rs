//! The page in a real browser, through a failover. With `BOSS_SCREENSHOTS=DIRECTORY` the test also
//! takes pictures of it.

use std::env;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};

use control::interface::Switchover;
use control::message::Say;
use harness::{Bed, http, until};
use serde_json::{Value, json};

use crate::steps::{quick, whole};

/// Lines after those of `[election]`: a check that succeeds until that file exists, and roles.
const SETTINGS: &str = "hold-off = \"1s\"\n\
                        [[check]]\nname = \"web\"\nfile = \"health/ill\"\n\
                        [[role]]\nname = \"green\"\nshare = \"1/3\"\n\
                        [[role]]\nname = \"red\"\nshare = \"rest\"\n";
/// Phones of today, the smallest ones, and a desk.
const SCREENS: [(&str, u32, u32); 3] =
    [("phone", 390, 844), ("small", 320, 568), ("desktop", 1280, 900)];
const SCHEMES: [&str; 2] = ["light", "dark"];
/// The Tab key in WebDriver.
const TAB: &str = "\u{e004}";
/// Begins a script about one element.
const FIND: &str = "const it = document.querySelector(arguments[0]);";

/// Returns each text with too little contrast, and the page itself if it is wider than the screen.
const UNREADABLE: &str = r"
    const light = (colour) => {
        const linear = (part) => part <= .04045 ? part / 12.92 : ((part + .055) / 1.055) ** 2.4;
        const [r, g, b] = colour.match(/[\d.]+/g).map((part) => linear(part / 255));
        return .2126 * r + .7152 * g + .0722 * b + .05;
    };
    const behind = (element) => {
        const { backgroundColor } = getComputedStyle(element);
        const isClear = backgroundColor === 'rgba(0, 0, 0, 0)';
        return isClear ? behind(element.parentElement) : backgroundColor;
    };
    const isBad = (element) => {
        const [a, b] = [getComputedStyle(element).color, behind(element)].map(light);
        return Math.max(a, b) / Math.min(a, b) < 4.5;
    };
    const isText = (node) => node.nodeName === '#text' && node.data.trim();
    const hasText = (element) => [...element.childNodes].some(isText);
    const texts = [...document.body.querySelectorAll('*')].filter(hasText);
    const { scrollWidth, clientWidth } = document.documentElement;
    const wide = scrollWidth > clientWidth ? [`${scrollWidth} px instead of ${clientWidth}`] : [];
    return [...wide, ...texts.filter(isBad).map((it) => it.outerHTML)];";

#[test]
fn the_page_follows_a_failover_without_a_reload() {
    const NAME: &str = "the_page_follows_a_failover_without_a_reload";
    let Some(mut browser) = Browser::start(NAME) else { return };
    let (mut bed, servers) = start();
    let first = whole(&mut bed);
    let (reader, next) = ((first.index + 1) % 3, (first.index + 2) % 3);
    let reader_name = bed.node(reader).name.clone();
    browser.open(servers[reader]);
    browser.shows("h1", &format!("{} is boss", first.name));
    browser.shows(".level", "SAFE");
    for index in 0..3 {
        browser.shows(&format!("#checks-{}", bed.node(index).name), "1 succeeds");
    }
    browser.can_be_used_with_the_keyboard();
    browser.can_be_heard(&format!("{} is boss", first.name));
    // The reader opens details, and stays there with the keyboard. A reload would forget both.
    let details = format!("#checks-{reader_name}");
    browser.run(&format!("{FIND} it.open = true; it.firstChild.focus()"), &details);

    let to = bed.node(next).name.clone();
    bed.client(first.index).switchover(&Switchover { to }).expect("all are well");
    let second = bed.boss_after(&first);
    browser.shows("h1", &format!("{} is boss", second.name));
    browser.shows(".since", &format!("handover from {}", first.name));
    for text in ["<b>Backup</b> & \"more\"", "Backup starts in five minutes"] {
        bed.client(second.index).say(&Say { text: text.to_owned() }).expect("sent");
        browser.shows("dl bdi", text);
        browser.shows("ol bdi", text);
    }
    browser.shows(".level", "SAFE");
    browser.is_readable("safe");

    bed.host_dies(second.index);
    let third = bed.boss_after(&second);
    browser.shows("h1", &format!("{} is boss", third.name));
    browser.shows(".since", &format!("elected, because {} was lost", second.name));
    browser.shows(".level", "DEGRADED");
    browser.is_readable("degraded");
    let kept = format!("{FIND} return it.open && it.firstChild === document.activeElement");
    assert_eq!(browser.run(&kept, &details), Value::Bool(true), "the details have closed");
    browser.has_asked_only(servers[reader]);
    bed.judge(Some(&third));

    // The server of the reader loses the last of the others, and then stands still.
    bed.host_dies(first.index);
    browser.shows("h1", &format!("{reader_name} sees no boss"));
    browser.shows(".level", "UNSAFE");
    browser.is_readable("unsafe");
    bed.node_mut(reader).set_frozen(true);
    // The clock of the browser is set back meanwhile.
    browser.run("const now = Date.now; Date.now = () => now() - 3600000", "");
    browser.shows("#old", "Not updated since ");
    let title = browser.run("return document.title", "");
    assert!(title.as_str().is_some_and(|it| it.starts_with("NO ANSWER")), "{title}");
    browser.is_readable("old");
    bed.node_mut(reader).set_frozen(false);
    until("a page that is up to date again", || {
        let hidden = browser.run(&format!("{FIND} return it.hidden"), "#old");
        (hidden == Value::Bool(true)).then_some(())
    });
    let title = browser.run("return document.title", "");
    assert!(title.as_str().is_some_and(|it| it.starts_with("UNSAFE")), "{title}");
}

#[test]
fn the_page_is_complete_without_a_script() {
    let (mut bed, servers) = start();
    let boss = whole(&mut bed);
    let headline = format!("<h1 id=\"boss\">{} is boss</h1>", boss.name);
    for server in servers {
        until("a page with the boss and a link to load it again", || {
            let page = http::ask(server, "GET", "/").ok()?.body;
            let parts = [headline.as_str(), "would take over", "<a id=\"reload\"", "</html>"];
            parts.into_iter().all(|part| page.contains(part)).then_some(())
        });
    }
}

/// Starts three nodes, each with a page.
fn start() -> (Bed, Vec<SocketAddr>) {
    let mut plan = quick(&["alpha", "beta", "gamma"]);
    SETTINGS.clone_into(&mut plan.election);
    let mut bed = Bed::prepare(&plan);
    let servers = http::serve(&bed);
    for index in 0..bed.size() {
        fs::create_dir(bed.node(index).dir.join("health")).expect("our own directory");
    }
    bed.start_all().expect("started");
    (bed, servers)
}

/// Chromium, driven by `client/browser.py`.
struct Browser {
    child: Child,
    answers: BufReader<ChildStdout>,
    /// Where to put pictures.
    pictures: Option<PathBuf>,
}

impl Browser {
    /// Returns `None` and prints a message if a program is missing.
    fn start(name: &str) -> Option<Self> {
        for program in ["python3", "chromium", "chromedriver"] {
            if Command::new(program).arg("--version").output().is_err() {
                println!("SKIPPED {name}: {program} is not there");
                return None;
            }
        }
        let pictures = env::var_os("BOSS_SCREENSHOTS").map(PathBuf::from);
        if let Some(directory) = &pictures {
            fs::create_dir_all(directory).expect("a directory for pictures");
        }
        let mut child = Command::new("python3")
            .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("client/browser.py"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("it is there");
        let answers = BufReader::new(child.stdout.take().expect("piped"));
        Some(Self { child, answers, pictures })
    }

    fn ask(&mut self, command: &Value) -> Value {
        let stdin = self.child.stdin.as_mut().expect("piped");
        writeln!(stdin, "{command}").expect("the browser runs");
        let mut answer = String::new();
        self.answers.read_line(&mut answer).expect("UTF-8");
        serde_json::from_str(&answer).unwrap_or_else(|_| panic!("no answer to {command}"))
    }

    /// Runs the body of a function in the page.
    fn run(&mut self, script: &str, argument: &str) -> Value {
        self.ask(&json!(["run", script, argument]))
    }

    fn open(&mut self, server: SocketAddr) {
        self.ask(&json!(["open", format!("http://{server}/")]));
    }

    /// Waits until an element has this text.
    fn shows(&mut self, selector: &str, text: &str) {
        until(&format!("{text:?} in {selector}"), || {
            let shown = self.run(&format!("{FIND} return it?.textContent"), selector);
            shown.as_str()?.contains(text).then_some(())
        });
    }

    /// Checks that the Tab key reaches everything that can be used, in the order of the page, and
    /// that the reader sees where it is.
    fn can_be_used_with_the_keyboard(&mut self) {
        let all = "window.all = [...document.querySelectorAll('summary, a')]; return all.length";
        let count = self.run(all, "").as_u64().expect("a number");
        assert!(count > 3, "the checks of three members, and links");
        for index in 0..count {
            self.ask(&json!(["press", TAB]));
            let focused = "const it = document.activeElement; \
                           return [all.indexOf(it), getComputedStyle(it).outlineStyle]";
            assert_eq!(self.run(focused, ""), json!([index, "solid"]));
        }
    }

    /// Checks that a screen reader can tell where it is: landmarks, headings, and a table whose
    /// cells have titles.
    fn can_be_heard(&mut self, headline: &str) {
        let (_, width, height) = SCREENS[2];
        self.ask(&json!(["look", width, height, "light"]));
        let told = self.ask(&json!(["tell"]));
        let told: Vec<(String, String)> = serde_json::from_value(told).expect("pairs");
        for (role, name) in [
            ("banner", ""),
            ("main", ""),
            ("contentinfo", ""),
            ("heading", headline),
            ("region", "Members"),
            ("region", "What happened"),
            ("columnheader", "Link"),
            ("rowheader", "alpha"),
        ] {
            let found = told.iter().any(|(is, called)| is == role && called.starts_with(name));
            assert!(found, "there is no {role} {name:?}: {told:?}");
        }
    }

    /// Checks the page in each size and each colour scheme, and takes pictures of it if wanted.
    fn is_readable(&mut self, state: &str) {
        for (screen, width, height) in SCREENS {
            for scheme in SCHEMES {
                let name = format!("{screen}-{scheme}");
                self.ask(&json!(["look", width, height, scheme]));
                assert_eq!(self.run(UNREADABLE, ""), json!([]), "{state}-{name}");
                if state == "safe" {
                    self.photograph(&format!("page-{name}"));
                }
                let whole = self.run("return document.documentElement.scrollHeight", "");
                self.ask(&json!(["look", width, whole, scheme]));
                self.photograph(&format!("{state}-{name}"));
            }
        }
    }

    fn photograph(&mut self, name: &str) {
        let Some(directory) = &self.pictures else { return };
        let path = directory.join(format!("{name}.png"));
        self.ask(&json!(["photograph", path]));
    }

    /// Checks that the page has used nothing of another server, and that its policy has refused
    /// nothing.
    fn has_asked_only(&mut self, server: SocketAddr) {
        let all = "return performance.getEntriesByType('resource').map((it) => it.name)";
        let all = self.run(all, "");
        let own = format!("http://{server}/");
        let is_own = |url: &Value| {
            url.as_str().is_some_and(|url| url.starts_with(&own) || url.starts_with("data:"))
        };
        assert!(all.as_array().is_some_and(|all| all.iter().all(is_own)), "{all}");
        assert_eq!(self.ask(&json!(["console"])), json!([]));
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // It ends with its input.
        drop(self.child.stdin.take());
        let _ = self.child.wait();
    }
}
