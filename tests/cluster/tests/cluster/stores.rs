//! Stores of other projects that can hold the record of two servers. They run on 127.0.0.1, as
//! `tests/stores` gets them. This file has what their tests share, and the stores of clouds.

mod etcd;
mod postgresql;

use std::fs::{self, File, Permissions};
use std::net::{SocketAddr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use bossctl::playground::ports::reserve;
use harness::store::TIE;
use harness::{Bed, Seen, bossctl, bossd, http, programs, until};
use store::probe::{ProbeResult, Tries, probe};
use store::{Authorities, Client, Credentials, Failure, Kind, Object, Place, Store, Swap};
use tempfile::TempDir;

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
