//! A record in etcd.

use std::io;

use bossctl::ca;

use super::*;

/// Returns a running etcd and the address of a record in it.
fn start_etcd(options: &[&str]) -> Option<(Running, String)> {
    start_etcd_with("http", options)
}

fn start_etcd_with(scheme: &str, options: &[&str]) -> Option<(Running, String)> {
    let etcd = program("etcd")?;
    let (directory, [client, peer, health]) = (directory(), free());
    let mut command = Command::new(etcd);
    command.arg("--data-dir").arg(directory.path().join("data")).args(["--name", "store"]);
    for (option, scheme, address) in [
        ("--listen-client-urls", scheme, client),
        ("--advertise-client-urls", scheme, client),
        ("--listen-peer-urls", "http", peer),
        ("--initial-advertise-peer-urls", "http", peer),
        ("--listen-metrics-urls", "http", health),
    ] {
        command.arg(option).arg(format!("{scheme}://{address}"));
    }
    command.arg("--initial-cluster").arg(format!("store=http://{peer}")).args(options);
    let etcd = Running::start(&mut command, directory);
    // 503 while it has no leader.
    answers(health, "GET", "/health", 200);
    Some((etcd, format!("etcd:{scheme}://{client}/boss/web")))
}

#[test]
fn a_record_can_be_in_etcd() {
    let Some((etcd, address)) = start_etcd(&[]) else { return };
    keeps_its_word(etcd.path(), &address, None);
    serves_a_failover(&address, None);
}

#[test]
fn a_record_can_be_in_an_etcd_that_asks_for_a_client_certificate() {
    let home = directory();
    let (dir, addresses) = (home.path().join("ca"), ["127.0.0.1".to_owned()]);
    ca::init(&dir, "stores", &mut io::sink()).expect("made");
    for node in ["etcd", "client"] {
        let request = ca::Issue { node, dir: &dir, to: None, addresses: &addresses };
        ca::issue(&request, &mut io::sink()).expect("issued");
    }
    let path = |file: &str| dir.join(file).display().to_string();
    let [authority, certificate, key] = ["ca.crt", "etcd/node.crt", "etcd/node.key"].map(path);
    let options = [
        "--client-cert-auth",
        "--trusted-ca-file",
        &authority,
        "--cert-file",
        &certificate,
        "--key-file",
        &key,
    ];
    let Some((_etcd, address)) = start_etcd_with("https", &options) else { return };
    let mut bed = prepare(&address);
    for index in 0..bed.size() {
        let file = bed.node(index).dir.join("node.toml");
        let text = fs::read_to_string(&file).expect("its file");
        fs::write(file, format!("{text}\n[store]\nca = \"{authority}\"\n")).expect("written");
    }
    let mut command = Command::new(bossd());
    let output = command.arg("--check-store").arg(bed.node(0).config()).output().expect("it runs");
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(!output.status.success() && said.contains("asks for a client certificate"), "{said}");
    let own = ["client/node.crt", "client/node.key"]
        .map(|file| fs::read_to_string(path(file)).expect("issued"));
    with_credentials(&bed, &own.concat());
    fails_over(&mut bed);
}

#[test]
fn an_etcd_with_users_names_what_the_credentials_lack() {
    let Some((_etcd, address)) = start_etcd(&["--bcrypt-cost=4"]) else { return };
    let place = Place::parse(&address).expect("an address");
    for (path, body) in [
        ("user/add", r#"{"name": "root", "password": "secret"}"#),
        ("user/add", r#"{"name": "guest", "password": "secret"}"#),
        ("role/add", r#"{"name": "root"}"#),
        ("user/grant", r#"{"user": "root", "role": "root"}"#),
        ("user/add", r#"{"name": "checker", "password": "secret"}"#),
        ("role/add", r#"{"name": "checker"}"#),
        // It may write boss/web.check-a, and read from a to z.
        (
            "role/grant",
            r#"{"name": "checker", "perm": {"permType": "WRITE", "key": "Ym9zcy93ZWIuY2hlY2stYQ=="}}"#,
        ),
        (
            "role/grant",
            r#"{"name": "checker", "perm": {"permType": "READ", "key": "YQ==", "range_end": "eg=="}}"#,
        ),
        ("user/grant", r#"{"user": "checker", "role": "checker"}"#),
        ("enable", "{}"),
    ] {
        let answer = http::post(
            place.host().parse().expect("an IP address"),
            &format!("/v3/auth/{path}"),
            body,
        );
        assert_eq!(answer.expect("it answers").status, 200, "{path}");
    }
    let write = |text: Option<&str>| {
        let credentials = text.map(|text| Credentials::parse(text, Kind::Etcd).expect("valid"));
        let client =
            Client::new(place.clone(), credentials, &Authorities::default()).expect("a client");
        run(async {
            client.read().await?;
            client.swap(None, b"text").await
        })
    };
    for (text, wanted) in [
        (None, "asks for credentials"),
        (Some("user = root\npassword = guess"), "the user or the password"),
        (Some("user = guest\npassword = secret"), "grant-permission --prefix"),
    ] {
        let result = write(text);
        assert!(
            matches!(&result, Err(Failure::Refused(why)) if why.contains(wanted)),
            "{result:?}"
        );
    }
    assert!(matches!(write(Some("user = root\npassword = secret")), Ok(Swap::Done(_))));
    assert_eq!(probed(&place, "user = root\npassword = secret"), ProbeResult::Passed);
    let result = probed(&place, "user = checker\npassword = secret");
    assert!(matches!(result, ProbeResult::Forbidden(_)), "{result:?}");
}

#[test]
fn a_user_works_while_etcd_switches_authentication_on_and_off() {
    let Some((etcd, address)) = start_etcd(&["--bcrypt-cost=4"]) else { return };
    let said = keeps_its_word(etcd.path(), &address, Some("user = root\npassword = guess"));
    assert!(said.contains("they were not tested"), "{said}");
    let place = Place::parse(&address).expect("an address");
    let server = place.host().parse().expect("an IP address");
    let order = |path: &str, headers: &str, body: &str| {
        let answer = http::post_with(server, &format!("/v3/auth/{path}"), headers, body)
            .expect("it answers");
        assert_eq!(answer.status, 200, "{path}");
        answer.body
    };
    let root = r#"{"name": "root", "password": "secret"}"#;
    order("user/add", "", root);
    order("role/add", "", r#"{"name": "root"}"#);
    order("user/grant", "", r#"{"user": "root", "role": "root"}"#);
    let user = Credentials::parse("user = root\npassword = secret", Kind::Etcd).expect("valid");
    let client = Client::new(place, Some(user), &Authorities::default()).expect("a client");
    // One request may fail, but not with a refusal, which would raise an alarm.
    let read = async || match client.read().await {
        Err(Failure::Unknown(_)) => client.read().await,
        result => result,
    };
    run(async {
        assert_eq!(client.read().await, Ok(None));
        order("enable", "", "{}");
        assert_eq!(read().await, Ok(None));
        assert!(!client.ignores_credentials());
        let login = order("authenticate", "", root);
        let token = login.split('"').skip_while(|it| *it != "token").nth(2).expect("a token");
        order("disable", &format!("Authorization: {token}\r\n"), "{}");
        assert_eq!(read().await, Ok(None));
    });
}

#[test]
fn an_etcd_that_is_full_is_named_with_the_remedy() {
    let Some((_etcd, address)) = start_etcd(&["--quota-backend-bytes=1"]) else { return };
    let client =
        Client::new(Place::parse(&address).expect("an address"), None, &Authorities::default());
    let result = run(client.expect("a client").swap(None, b"text"));
    let Err(Failure::Unknown(why)) = &result else { panic!("{result:?}") };
    assert!(why.contains("etcd is full") && why.contains("--auto-compaction-retention"), "{why}");
}
