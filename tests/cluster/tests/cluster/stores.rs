//! Stores of other projects that can hold the record of two servers. They run on 127.0.0.1, as
//! `tests/stores` gets them.

use std::fs::{self, File, Permissions};
use std::io::{self, Write};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bossctl::ca;
use bossctl::playground::ports::reserve;
use harness::store::TIE;
use harness::{Bed, Seen, bossctl, bossd, http, programs, until};
use store::probe::{ProbeResult, Tries, probe};
use store::{Authorities, Client, Credentials, Failure, Kind, Object, Place, Store, Swap};
use tempfile::TempDir;

use crate::keepalived::write_script;
use crate::pair::{prepare, ready, with_credentials};
use crate::steps::renewals;

/// A running store with its data. Dropping this ends it.
struct Running {
    process: Child,
    directory: TempDir,
}

impl Running {
    fn start(command: &mut Command, directory: TempDir) -> Self {
        let log = File::create(directory.path().join("log")).expect("our own directory");
        let errors = log.try_clone().expect("a descriptor");
        command.stdin(Stdio::null()).stdout(log).stderr(errors);
        Self { process: command.spawn().expect("it can be run"), directory }
    }

    fn path(&self) -> &Path {
        self.directory.path()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = fs::read_to_string(self.path().join("log")).unwrap_or_default();
            eprintln!("--- what the store wrote:\n{log}");
        }
        // It may have ended already.
        drop(self.process.kill());
        drop(self.process.wait());
    }
}

/// Returns a program. If it is not there, the calling test counts as skipped.
fn program(name: &str) -> Option<PathBuf> {
    let test = std::thread::current().name().unwrap_or("test").to_owned();
    programs::find_store(name).map_err(|why| println!("SKIPPED {test}: {why}")).ok()
}

fn directory() -> TempDir {
    tempfile::tempdir().expect("a directory")
}

/// Returns addresses that no program uses.
fn free<const N: usize>() -> [SocketAddr; N] {
    // All at once, so that no two are the same.
    let bound = [(); N].map(|()| reserve(TcpListener::bind).expect("a port"));
    bound.map(|port| port.local_addr().expect("bound"))
}

/// Waits until a store answers such a request with this status.
fn answers(address: SocketAddr, method: &str, path: &str, status: u16) {
    until("a store that answers", || {
        http::ask(address, method, path).ok().filter(|answer| answer.status == status)
    });
}

/// Lets `bossctl store check` try out a store, which must keep its word. Returns the output.
fn keeps_its_word(directory: &Path, address: &str, credentials: Option<&str>) -> String {
    let mut command = Command::new(bossctl());
    command.args(["store", "check", "--address", address]).env("BOSSD", bossd());
    if let Some(text) = credentials {
        let file = directory.join("store.key");
        fs::write(&file, text).expect("our own directory");
        fs::set_permissions(&file, Permissions::from_mode(0o600)).expect("our own file");
        command.arg("--credentials").arg(file);
    } else {
        // There is no cluster yet.
        command.arg(directory.join("cluster.toml"));
    }
    let output = command.output().expect("it can be run");
    let said = [output.stdout, output.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    assert!(output.status.success() && said.contains("can be a witness"), "{said}");
    said.into_owned()
}

/// Lets the boss of two servers die. The other one must take over and stay boss by the store.
fn serves_a_failover(address: &str, credentials: Option<&str>) {
    let mut bed = prepare(address);
    if let Some(text) = credentials {
        with_credentials(&bed, text);
    }
    fails_over(&mut bed);
}

fn fails_over(bed: &mut Bed) {
    bed.start_all().expect("started");
    // Each check has 700 requests, and Azurite needs much processor time for them.
    bed.until_worked("both servers have checked the store", |seen| {
        let checked = |seen: &Seen| seen.status()?.member(TIE)?.store.as_ref()?.checked_s;
        seen.iter().all(|seen| checked(seen).is_some()).then_some(())
    });
    let first = ready(bed);
    bed.host_dies(first.index);
    let second = bed.boss_after(&first);
    renewals(bed, &second, 20);
    bed.judge(Some(&second));
}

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

fn run<T>(work: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(work)
}

/// Probes a record that exists. That must not change it.
fn probed(place: &Place, credentials: &str) -> ProbeResult {
    let [beside, record] = [place.beside(".check-a"), place.clone()].map(|place| {
        let credentials = Credentials::parse(credentials, place.kind()).expect("valid");
        Client::new(place, Some(credentials), &Authorities::default()).expect("a client")
    });
    run(async {
        beside.swap(None, b"text").await.expect("it exists now");
        let before = record.read().await.expect("an answer").expect("a record");
        let result = probe(&beside, Some(&record), Tries::Several).await;
        assert_eq!(record.read().await, Ok(Some(before)));
        result
    })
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

#[test]
fn a_record_can_be_in_azure() {
    const KEY: &str = "aGVyZSBpcyBhIGtleSB0aGF0IG9ubHkgdGhpcyB0ZXN0IHVzZXM=";
    let Some(azurite) = program("azurite-blob") else { return };
    let (directory, [address]) = (directory(), free());
    let mut command = Command::new(azurite);
    command.args(["--silent", "--skipApiVersionCheck", "--blobHost", "127.0.0.1", "--blobPort"]);
    command.arg(address.port().to_string()).current_dir(directory.path());
    // With its data on a disk, Azurite can stop answering for good after an overload.
    command.arg("--inMemoryPersistence");
    command.env("AZURITE_ACCOUNTS", format!("boss:{KEY}"));
    let azurite = Running::start(&mut command, directory);
    until("a store that answers", || http::ask(address, "GET", "/").ok());
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("client/azure_container.py");
    let host = address.to_string();
    let created =
        Command::new("python3").arg(script).args([host.as_str(), "boss", KEY, "witness"]).status();
    assert!(created.expect("Python").success(), "there is no container");
    let address = format!("azure:http://{address}/boss/witness/web");
    let credentials = format!("account-key = {KEY}\n");
    keeps_its_word(azurite.path(), &address, Some(&credentials));
    serves_a_failover(&address, Some(&credentials));
    assert_eq!(probed(&Place::parse(&address).expect("valid"), &credentials), ProbeResult::Passed);
}

/// A running PostgreSQL, and the program for it that is an example of the manual.
struct Postgres {
    running: Running,
    psql: PathBuf,
    database: String,
    example: PathBuf,
}

impl Postgres {
    /// Runs some SQL, and returns the rows if it succeeds.
    fn ask(&self, sql: &str) -> Option<String> {
        let mut command = Command::new(&self.psql);
        command.args(["-XqAt", "-v", "ON_ERROR_STOP=1", "-c", sql, &self.database]);
        let output = command.output().expect("it can be run");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }

    /// Lets the example read the record, and returns its exit status.
    fn read(&self) -> Option<i32> {
        let mut command = Command::new(&self.example);
        let mut process =
            command.args(["web", "read"]).stdout(Stdio::null()).spawn().expect("it can be run");
        until("the end of the example", || process.try_wait().expect("our own child")).code()
    }

    /// Lets the example replace the record, and returns its exit status.
    fn swap(&self, version: &str, content: &str) -> Option<i32> {
        let input = self.running.path().join("input");
        fs::write(&input, content).expect("our own directory");
        let mut command = Command::new(&self.example);
        command.args(["web", "swap", version]).stdin(File::open(input).expect("our own file"));
        let mut process = command.stdout(Stdio::null()).spawn().expect("it can be run");
        until("the end of the example", || process.try_wait().expect("our own child")).code()
    }
}

fn start_postgres() -> Option<Postgres> {
    let (initdb, postgres, psql) = (program("initdb")?, program("postgres")?, program("psql")?);
    let (directory, [address]) = (directory(), free());
    let data = directory.path().join("data");
    let mut command = Command::new(initdb);
    command.args(["--username=boss", "--auth=trust", "--no-locale", "--encoding=UTF8", "-D"]);
    let made = command.arg(&data).output().expect("it can be run");
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let mut command = Command::new(postgres);
    command.args(["-h", "127.0.0.1", "-c", "unix_socket_directories=", "-p"]);
    command.arg(address.port().to_string()).arg("-D").arg(data);
    let running = Running::start(&mut command, directory);
    let database = format!("host=127.0.0.1 port={} dbname=postgres user=boss", address.port());
    let postgres = Postgres { example: running.path().join("example"), running, psql, database };

    let example = crosscheck::text("etc/examples/store-postgresql");
    // The commands in its opening comment.
    let comment = example.lines().skip_while(|line| !line.contains("CREATE SEQUENCE"));
    let tables: Vec<_> = comment.map_while(|line| line.strip_prefix("#     ")).collect();
    until("a database with the tables", || postgres.ask(&tables.join("\n")));

    let usual = "host=db.example.net dbname=boss user=boss connect_timeout=3";
    let mut script = example.clone();
    let psql = format!(" {} -", postgres.psql.display());
    for (from, to) in [(usual, &postgres.database), (" psql -", &psql)] {
        assert!(script.contains(from), "{from} is not in {script}");
        script = script.replace(from, to);
    }
    write_script(&postgres.example, &script);
    Some(postgres)
}

#[test]
fn a_record_can_be_in_postgresql() {
    let Some(postgres) = start_postgres() else { return };
    let address = format!("run:{} web", postgres.example.display());
    keeps_its_word(postgres.running.path(), &address, None);
}

#[test]
fn postgresql_gets_only_durable_writes_with_a_content() {
    let Some(postgres) = start_postgres() else { return };
    let careless = "ALTER ROLE boss SET synchronous_commit = off;
        ALTER TABLE boss_record ADD CHECK (current_setting('synchronous_commit') = 'on')";
    postgres.ask(careless).expect("valid SQL");
    assert_eq!(postgres.swap("", "text"), Some(0));
    assert_eq!(postgres.swap("1", ""), Some(2));
    assert_eq!(postgres.swap("1", "other"), Some(0));
}

/// After an upgrade of the C library, PostgreSQL warns each client of its collation.
#[test]
fn a_warning_of_postgresql_does_not_turn_an_answer_into_an_error() {
    let Some(postgres) = start_postgres() else { return };
    postgres.ask("ALTER ROLE boss SET client_min_messages = debug5").expect("valid SQL");
    let read = || {
        let output = Command::new(&postgres.example).args(["web", "read"]).output();
        let output = output.expect("it can be run");
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    assert_eq!(read(), (Some(1), String::new()));
    postgres.ask("DROP TABLE boss_record").expect("valid SQL");
    let (code, said) = read();
    assert!(code == Some(2) && said.contains("\"boss_record\" does not exist"), "{said}");
}

/// A standby is such a database.
#[test]
fn a_postgresql_that_cannot_write_is_not_read() {
    let Some(postgres) = start_postgres() else { return };
    assert_eq!((postgres.swap("", "text"), postgres.read()), (Some(0), Some(0)));
    postgres.ask("ALTER ROLE boss SET default_transaction_read_only = on").expect("valid SQL");
    assert_eq!(postgres.read(), Some(2));
}

/// bossd kills a program that waits, but its session in the database would go on waiting.
#[test]
fn a_request_to_postgresql_does_not_wait_for_ever_behind_a_lock() {
    let Some(postgres) = start_postgres() else { return };
    assert_eq!(postgres.swap("", "text"), Some(0));
    let mut command = Command::new(&postgres.psql);
    command.args(["-Xq", &postgres.database]).stdin(Stdio::piped()).stdout(Stdio::null());
    let mut holder = command.spawn().expect("it can be run");
    let mut sql = holder.stdin.take().expect("a pipe");
    writeln!(sql, "BEGIN; SELECT FROM boss_record FOR UPDATE;").expect("it reads");
    until("a locked row", || {
        postgres.ask("SELECT FROM boss_record FOR UPDATE NOWAIT").is_none().then_some(())
    });
    assert_eq!(postgres.swap("1", "other"), Some(2));
    writeln!(sql, "LOCK boss_record;").expect("it reads");
    until("a read that gives up", || (postgres.read() == Some(2)).then_some(()));
    drop(sql);
    holder.wait().expect("our own child");
    assert_eq!(postgres.swap("1", "other"), Some(0));
}

/// With one request at a time: moto accepts two writers that race.
#[test]
fn the_client_speaks_s3_with_moto() {
    let Some(moto) = program("moto_server") else { return };
    let [address] = free();
    let mut command = Command::new(moto);
    command.args(["-H", "127.0.0.1", "-p"]).arg(address.port().to_string());
    let _moto = Running::start(&mut command, directory());
    // Creates the bucket.
    answers(address, "PUT", "/witness", 200);

    let place = Place::parse(&format!("s3:http://{address}/witness/web")).expect("an address");
    let keys = "aws_access_key_id = boss\naws_secret_access_key = secret\n";
    let parsed = Credentials::parse(keys, Kind::S3).expect("credentials");
    let client =
        Client::new(place.clone(), Some(parsed), &Authorities::default()).expect("a client");
    run(async {
        let tag = |swap: Result<Swap, Failure>| match swap {
            Ok(Swap::Done(tag)) => tag,
            other => panic!("the write was not carried out: {other:?}"),
        };
        assert_eq!(client.read().await, Ok(None));
        let first = tag(client.swap(None, b"one").await);
        assert_eq!(client.swap(None, b"two").await, Ok(Swap::Changed));
        let second = tag(client.swap(Some(&first), b"three").await);
        assert_eq!(client.swap(Some(&first), b"four").await, Ok(Swap::Changed));
        let object = Object { tag: second, bytes: b"three".to_vec() };
        assert_eq!(client.read().await, Ok(Some(object)));
    });
    assert_eq!(probed(&place, keys), ProbeResult::Passed);
}
