//! Files become the statements that keepalived makes of them, and no input is too much.

mod generator;
mod table;

use std::path::Path;

use keepalived_conf::files::Files as _;
use keepalived_conf::finding::Kind;
use keepalived_conf::read::read;
use keepalived_conf::tree::{Statement, Tree};

use table::{Table, samples};

/// Shows statements on one line, with their blocks in braces.
fn shown(statements: &[Statement]) -> String {
    let show = |statement: &Statement| match &statement.block {
        Some(block) if block.is_empty() => format!("{} {{}}", statement.text),
        Some(block) => format!("{} {{ {} }}", statement.text, shown(block)),
        None => statement.text.clone(),
    };
    statements.iter().map(show).collect::<Vec<_>>().join("; ")
}

/// Returns the text of the main file.
fn text_of(table: &Table) -> String {
    let path = Path::new("/etc/keepalived/keepalived.conf");
    String::from_utf8(table.read(path, u64::MAX).expect("it is there")).expect("UTF-8")
}

fn texts(tree: &Tree) -> Vec<&str> {
    tree.findings.iter().map(|finding| &*finding.text).collect()
}

#[test]
fn each_rule_for_lines_gives_the_statements_of_keepalived() {
    for (text, statements) in [
        // Comments and quotes.
        ("a b # c\n! d\n  e!f", "a b; e"),
        ("script \"a { # }\" b # c", "script \"a { # }\" b"),
        // Braces.
        ("x{y}", "x { y }"),
        ("x\n{\ny\n}\nz", "x { y }; z"),
        ("x { y { z } } w", "x { y { z } }; w"),
        ("x ${Y} {{ z }} {% if a %}", "x ${Y} {{ z }} {% if a %}"),
        (r#"x { y "-w \"%{z}\" a" }"#, r#"x { y "-w \"%{z}\" a" }"#),
        // Conditions.
        ("@alpha a\n@beta b\n@^alpha c\n@^beta d\n@alpha", "a; d"),
        ("x { @beta y }\nz", "x {}; z"),
        ("x { @alpha y }\nz", "x { y }; z"),
        ("$IF=@alpha\n$IF a\n$IF=@beta\n$IF b", "a"),
        // Variables.
        ("$A=1\nb $A\nb ${A}2 ${C}", "b 1; b 12 ${C}"),
        ("$B=${A}0 # later\n$A=1\nc $B\n$A=2\nc $B", "c 10; c 20"),
        ("$A =1", "$A =1"),
        ("$A=1 # 2\nb $A", "b 1"),
        ("$A=b # c\n${A}", "b"),
        ("a ${_INSTANCE} \"${_HASH}${_BANG}\" ${_PWD}/b", "a alpha \"#!\" /etc/keepalived/b"),
        ("$A=x { \\\n y \\\n}\n$A\nz", "x { y }; z"),
        ("$A= \\\n a$v \\\n b$v\n~SEQ(v, 1, 2) $A", "a1; b1; a2; b2"),
        // Sequences.
        ("~SEQ(v, 1, 3) a$v", "a1; a2; a3"),
        ("$N=2\n~SEQ(v, $N) a$v", "a1; a2"),
        ("~SEQ(v, 1, 2) ~LST(w, a, b) ${w}${v}", "a1; b1; a2; b2"),
        ("~LST({v, w}, {1, 2}, {3, 4}) 10.0.$v.$w", "10.0.1.2; 10.0.3.4"),
        ("x { ~SEQ(v, 1, 2) 10.0.0.$v }", "x { 10.0.0.1; 10.0.0.2 }"),
        ("~SEQ(v, 1, 2) @alpha a${v}\n~SEQ(v, 1, 2) @beta b${v}", "a1; a2"),
        ("~SEQ(v, 3, 1, 1) a", ""),
    ] {
        assert_eq!(shown(&Table::new(text).tree(Some("alpha")).statements), statements, "{text}");
    }
}

#[test]
fn words_are_cut_at_white_space_and_quotes() {
    let tree = Table::new("script \"/x.sh  up\"\t2").tree(None);
    assert_eq!(tree.statements[0].words, ["script", "/x.sh  up", "2"]);
}

#[test]
fn names_of_servers_are_collected_where_they_count() {
    let text = "@alpha a\n@^beta b\n@gamma include c.conf\n# @delta d\nauth_pass @eta e\n\
                include d.conf";
    let table = Table::new(text).with("c.conf", "@zeta z").with("d.conf", "@iota i");
    let names = |id| table.tree(id).names.into_iter().collect::<Vec<_>>().join(" ");
    assert_eq!(names(None), "alpha beta gamma iota");
    assert_eq!(names(Some("gamma")), "alpha beta gamma iota zeta");
}

#[test]
fn lines_know_where_they_are_written() {
    let text = "a\n~SEQ(v, 1, 2) include conf.d/*.conf\n\nb {\n  c\n}";
    let table = Table::new(text).with("conf.d/y.conf", "\ny").with("conf.d/x.conf", "x");
    let tree = table.tree(None);
    let places: Vec<_> = (tree.statements.iter())
        .map(|line| line.at.to_string().replace("/etc/keepalived/", ""))
        .collect();
    let included = ["conf.d/x.conf:1", "conf.d/y.conf:2"];
    assert_eq!(places[1..5], [included, included].concat());
    assert_eq!((&*places[0], &*places[5]), ("keepalived.conf:1", "keepalived.conf:4"));
    assert_eq!(tree.statements[5].block.as_ref().expect("a block")[0].at.line, 5);
}

#[test]
fn includes_are_searched_where_the_file_is() {
    let table = |text| {
        Table::new(text)
            .with("a.conf", "a")
            .with("b/b.conf", "b\ninclude c.conf")
            .with("b/c.conf", "c")
            .with("b/.d.conf", "d")
    };
    for (text, statements) in [
        ("include a.conf\nz", "a; z"),
        ("includer /etc/keepalived/a.conf", "a"),
        ("include b/b.conf", "b; c"),
        ("include b/*", "b; c; c"),
        ("include {a,b/c}.conf", "a; c"),
        ("x {\ninclude a.conf\n}", "x { a }"),
        ("x { include a.conf }", "x { a }"),
    ] {
        let tree = table(text).tree(None);
        assert_eq!(shown(&tree.statements), statements, "{text}");
        assert_eq!(texts(&tree), [""; 0], "{text}");
    }
}

#[test]
fn what_is_not_included_is_said() {
    for (text, kind, part) in [
        ("include no.conf", Kind::Lost, "finds no file `no.conf` in `/etc/keepalived`"),
        ("include no/*.conf", Kind::Lost, "finds no file `no/*.conf`"),
        ("include b/*.txt", Kind::Note, "finds no file in its directory"),
        ("include keepalived.conf", Kind::Repaired, "includes itself"),
    ] {
        let tree = Table::new(format!("a\n{text}\nz")).with("b/c.conf", "c").tree(None);
        assert_eq!(shown(&tree.statements), "a; z", "{text}");
        let [finding] = &tree.findings[..] else { panic!("{text}: {:?}", tree.findings) };
        assert!(finding.kind == kind && finding.text.contains(part), "{finding:?}");
        assert_eq!(finding.at[0].line, 2);
    }
}

#[test]
fn missing_and_surplus_braces_are_repaired_with_both_places() {
    for (text, statements, part) in [
        (
            "vrrp_instance A {\n state MASTER\nvrrp_script b {\n rise 2\n}",
            "vrrp_instance A { state MASTER }; vrrp_script b { rise 2 }",
            "The `}` of `vrrp_instance A` is missing",
        ),
        (
            "vrrp_instance A {\n authentication {\n auth_type PASS\n track_script {\n a\n }\n}",
            "vrrp_instance A { authentication { auth_type PASS }; track_script { a } }",
            "The `}` of `authentication` is missing",
        ),
        (
            "vrrp_instance A {\n virtual_ipaddress {\n 10.0.0.1\n priority 100\n}",
            "vrrp_instance A { virtual_ipaddress { 10.0.0.1 }; priority 100 }",
            "The `}` of `virtual_ipaddress` is missing",
        ),
        (
            "vrrp_instance A {\n state MASTER",
            "vrrp_instance A { state MASTER }",
            "It was added at the end of the file",
        ),
        (
            "vrrp_instance A {\n track_script {\n a\n }\n }\n priority 100\n}",
            "vrrp_instance A { track_script { a }; priority 100 }",
            "A `}` is too many",
        ),
        ("vrrp_script a {\n rise 2\n}\n}", "vrrp_script a { rise 2 }", "A `}` is too many"),
        (
            "vrrp_script a\n rise 2\n}",
            "vrrp_script a { rise 2 }",
            "The `{` after `vrrp_script a` is missing",
        ),
        (
            "vrrp_instance A {\n virtual_ipaddress\n 10.0.0.1\n }\n}",
            "vrrp_instance A { virtual_ipaddress { 10.0.0.1 } }",
            "The `{` after `virtual_ipaddress` is missing",
        ),
        (
            "vrrp_script a {\n{\n rise 2\n}\n}",
            "vrrp_script a { rise 2 }",
            "A `{` follows nothing that has a block",
        ),
        ("script \"/x.sh\nrise 2", "script \"/x.sh\"; rise 2", "A quote has no end"),
    ] {
        let tree = Table::new(text).tree(None);
        assert_eq!(shown(&tree.statements), statements, "{text}");
        let [finding] = &tree.findings[..] else { panic!("{text}: {:?}", tree.findings) };
        assert!(finding.kind == Kind::Repaired && finding.text.contains(part), "{finding:?}");
    }
    let tree = Table::new("vrrp_instance A {\n state MASTER\nvrrp_script b {\n}").tree(None);
    let lines: Vec<_> = tree.findings[0].at.iter().map(|place| place.line).collect();
    assert_eq!(lines, [1, 2]);
}

#[test]
fn any_encoding_is_read_and_named() {
    let utf16: Vec<u8> = "\u{feff}a\nb".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for (bytes, part) in [
        (&b"\xef\xbb\xbfa\nb"[..], "byte order mark"),
        (&*utf16, "UTF-16"),
        (b"a\rb\r", "carriage returns"),
    ] {
        let tree = Table::new(bytes).tree(None);
        assert_eq!(shown(&tree.statements), "a; b");
        assert!(texts(&tree)[0].contains(part), "{:?}", tree.findings);
    }
    assert_eq!(shown(&Table::new(b"\xe4 \0b\0").tree(None).statements), "ä  b");
}

#[test]
fn no_password_is_stored() {
    let spellings = [
        "auth_pass SeKret",
        "auth_pass\tSeKret and SeKret",
        "auth_pass \"SeKret 9\"",
        "auth_pass 'Se SeKret'",
        "auth_pass SeKret;",
        "auth_pass=SeKret",
        "auth_pass : SeKret",
        "auth_pas SeKret",
        "authpass SeKret",
        "AUTH_PASS SeKret",
        "auth-password SeKret",
        "\"auth_pass\" SeKret",
        "auth_passSeKret",
        "auth_pass 1#SeKret",
        "auth_pass 1!SeKret",
        "auth_pass 1{SeKret",
        "auth_pass SeKret}",
        "auth_pass\n  SeKret",
        "$WORD=SeKret\nauth_pass $WORD",
        "auth_type PASS auth_pass SeKret",
        "password SeKret",
        "pass SeKret",
    ];
    for line in spellings {
        for text in [
            format!("vrrp_instance A {{\n authentication {{\n {line}\n }}\n}}"),
            format!("vrrp_instance A {{\n authentication\n {line}\n }}\n}}"),
            format!("vrrp_instance A {{\n {line}\n}}"),
            format!("SSL {{ {line} }}"),
            line.to_owned(),
        ] {
            let tree = format!("{:?}", Table::new(&text).tree(None));
            assert!(!tree.contains("SeKret"), "{text}: {tree}");
        }
    }
    // These are passwords only in a block that has some.
    for line in ["key 1 hex:SeKret", "SeKret", "secret word SeKret", "SeKret {\n SeKret\n}"] {
        for block in ["authentication", "authentification", "auth_hmac", "auth"] {
            let text = format!("vrrp_instance A {{\n {block} {{\n {line}\n }}\n}}");
            let tree = format!("{:?}", Table::new(&text).tree(None));
            assert!(!tree.contains("SeKret"), "{text}: {tree}");
        }
    }
}

/// The same file as others would have written it.
fn rewritten(text: &str) -> Vec<(&'static str, String)> {
    let text = text.replace("\r\n", "\n");
    let text = text.trim_start_matches('\u{feff}');
    let comment = " # { \"x\n\n! }\n";
    let commented = text.lines().collect::<Vec<_>>().join(comment) + comment;
    vec![
        ("carriage returns", text.replace('\n', "\r\n")),
        ("tabs", text.replace(' ', "\t")),
        ("comments", commented),
        ("a mark", format!("\u{feff}{text}")),
        ("braces on lines of their own", text.replace("{\n", "\n{\n")),
        ("braces without blanks", text.replace(" {\n", "{\n")),
        ("lines after braces", text.replace("{\n", "{")),
        ("no newline at the end", text.trim_end().to_owned()),
    ]
}

#[test]
fn the_way_of_writing_makes_no_difference() {
    let generated = (0..500).map(|seed| ("generated", Table::new(generator::file(seed))));
    for (name, table) in samples().into_iter().chain(generated) {
        let text = text_of(&table);
        let statements = shown(&table.tree(Some("alpha")).statements);
        assert!(!statements.is_empty(), "{name}: {text}");
        for (how, text) in rewritten(&text) {
            let tree = table.clone().with("keepalived.conf", &text).tree(Some("alpha"));
            assert_eq!(shown(&tree.statements), statements, "{name} with {how}: {text}");
        }
    }
}

/// keepalived takes what follows a `!` for a comment.
fn passwords(text: &str) -> Vec<&str> {
    let secrets = text.lines().filter_map(|line| line.split_once("auth_pass "));
    secrets.filter_map(|(_, secret)| secret.trim().split('!').next()).collect()
}

#[test]
fn damaged_files_are_read_and_tell_no_password() {
    for (name, table) in samples() {
        let text = text_of(&table);
        let passwords = passwords(&text);
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        let bytes = text.as_bytes();
        let beginnings = (0..bytes.len()).step_by(5).map(|end| bytes[..end].to_vec());
        let deleted =
            (0..bytes.len()).step_by(3).map(|at| [&bytes[..at], &bytes[at + 1..]].concat());
        let doubled =
            (0..lines.len()).map(|at| [&lines[..=at], &lines[at..]].concat().concat().into_bytes());
        for damaged in beginnings.chain(deleted).chain(doubled) {
            let tree = format!("{:?}", table.clone().with("keepalived.conf", &damaged).tree(None));
            for password in &passwords {
                let text = String::from_utf8_lossy(&damaged);
                assert!(!tree.contains(password), "{name}: {password} is in {tree} of {text}");
            }
        }
    }
}

fn count(statements: &[Statement]) -> usize {
    statements.iter().map(|line| 1 + line.block.as_ref().map_or(0, |block| count(block))).sum()
}

fn depth(statements: &[Statement]) -> usize {
    statements.iter().filter_map(|line| Some(1 + depth(line.block.as_ref()?))).max().unwrap_or(0)
}

#[test]
fn every_limit_is_named_and_keeps_what_was_read() {
    let lines = |count: usize| "a b\n".repeat(count);
    let many = "~SEQ(a, 1, 99999999) ~SEQ(b, 1, 99999999)";
    for (text, part) in [
        (lines(300_000), "larger than 768 KiB"),
        (lines(100_000), "more than 2.5 MiB of statements"),
        ("a {}\n".repeat(10_000), "more than 20,000 statements and braces"),
        ("a\n~SEQ(a, 1, 9999) $V${a}=x".to_owned(), "more than 2000 variables"),
        ("a b c d e f g h i j\n".repeat(20_000), "more than 2.5 MiB of statements"),
        ("{".repeat(300_000), "follows nothing"),
        ("x {\n".repeat(1000), "more than 64 blocks"),
        (format!("a\n{many} x$b"), "more than 2.5 MiB of statements"),
        (format!("a\n{many}"), "more than 1 MiB of text"),
        ("a\n$A=$A x\n$A".to_owned(), "has the variable itself"),
        ("a\n$A=$A$A$A$A x\n${A}".to_owned(), "too long"),
        (format!("a\n{}", "b ".repeat(100_000)), "line is too long"),
        (format!("a\n{}x", "~SEQ(a, 1) ".repeat(40)), "inside of each other"),
    ] {
        let tree = Table::new(&text).tree(None);
        let beginning: String = text.chars().take(40).collect();
        assert!(
            texts(&tree).iter().any(|text| text.contains(part)),
            "{beginning}: {:?}",
            texts(&tree)
        );
        assert!(count(&tree.statements) <= 20_000, "{beginning}");
        assert!(depth(&tree.statements) <= 64, "{beginning}");
        assert!(text.starts_with('{') || !tree.statements.is_empty(), "{beginning}");
    }
}

#[test]
fn files_that_include_each_other_have_an_end() {
    let mut table = Table::new("include 0.conf\nz");
    for number in 0..40 {
        table = table.with(&format!("{number}.conf"), format!("a\ninclude {}.conf", number + 1));
    }
    let tree = table.tree(None);
    assert_eq!(tree.files.len(), 16);
    assert!(texts(&tree)[0].contains("More than 16 files"), "{:?}", texts(&tree));
    let mut table = Table::new("include *.d");
    for number in 0..300 {
        table = table.with(&format!("{number}.d"), "a");
    }
    let tree = table.tree(None);
    assert_eq!(tree.files.len(), 256);
    assert!(texts(&tree)[0].contains("more than 256 files"), "{:?}", texts(&tree));
}

#[test]
fn only_the_given_file_can_be_an_error() {
    let path = Path::new("/etc/keepalived/other.conf");
    let error = read(&Table::new("a"), path, None).expect_err("no file");
    assert_eq!(error.kind(), std::io::ErrorKind::NotFound);
}

#[test]
fn a_variable_in_a_condition_names_no_server() {
    let tree = Table::new("$HOME=alpha\n@${HOME} a\n@^$HOME b").tree(Some("alpha"));
    assert_eq!(shown(&tree.statements), "b");
    assert!(tree.names.is_empty(), "{:?}", tree.names);
    assert!(texts(&tree)[0].contains("replaces no variable"), "{:?}", texts(&tree));
}

#[test]
fn a_password_is_hidden_where_else_it_stands() {
    for (marked, line, hidden) in [
        ("auth_pass 1111", "script \"/x 1111 --key=1111\"", "script \"/x *** --key=***\""),
        ("auth_pass 1111", "notify /x 1111", "notify /x ***"),
        ("auth_pass\n1111", "misc_path \"/x '1111'\"", "misc_path \"/x '***'\""),
        ("@beta auth_pass plum", "scirpt \"/x ops:plum\"", "scirpt \"/x ops:***\""),
        ("auth_pass \"a b\"", "script \"/x 'a b' a\"", "script \"/x '***' a\""),
        ("auth_pass plum!7", "script \"/x plum!7 a\"", "script \"/x *** a\""),
        ("auth_pass kiwi77", "script \"/x -kkiwi77\"", "script \"/x -k***\""),
        ("auth_pass kiwi77", "path /health?k=kiwi77", "path /health?k=***"),
        ("$DB_PASSWORD=plum", "script \"/x plum a\"", "script \"/x *** a\""),
        ("notify \"/y --password plum\"", "script \"/x plum\"", "script \"/x ***\""),
    ] {
        let tree = Table::new(format!("{line}\n{marked}")).tree(None);
        assert_eq!(tree.statements[0].text, hidden, "{marked}");
    }
}

#[test]
fn what_only_looks_like_the_password_stays() {
    for (password, line) in [
        ("1111", "script \"/x/1111 11112 http://192.0.2.1:1111/ 2001:db8::1111 /run/1111.pid\""),
        ("1111", "connect_port 1111"),
        ("51", "virtual_router_id 51"),
        ("keepalived", "notify \"/etc/keepalived/x /run/keepalived\""),
        ("haproxy", "script \"/usr/bin/killall -0 haproxy\""),
        ("ens192", "interface ens192"),
    ] {
        let tree = Table::new(format!("{line}\nauth_pass {password}")).tree(None);
        assert_eq!(tree.statements[0].text, line);
    }
}
