//! The files for a record in a store: the credentials, which are as secret as the key of this server,
//! and the authorities that sign the certificates of stores. Only the executor can read them.

mod present;

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use store::{Authorities, Client, Credentials, Place};

pub use self::present::PresentStore;
use super::tls_files::read_file;
use crate::account::Account;
use crate::clock;
use crate::config::{self, Attach, Config, StoreConfig};
use crate::hooks::{access, startable, trust};
use crate::ipc::store::StoreFiles;
use crate::state::settings_copy;
use crate::tls::TlsError;

/// Reads what the elector needs for a store. An observer that is not a member needs nothing: it may have
/// the same configuration as the members, but not their credentials.
pub(super) fn for_elector(config: &Config) -> Result<StoreFiles, String> {
    if config.node.attach == Attach::Follows {
        return Ok(StoreFiles::default());
    }
    read_for(config.store.as_ref(), config::store_of(config))
}

/// The same, but files that no store can use are an error: those in use may be what keeps a boss acting.
/// Credentials of another kind are needed to move the record.
pub(super) fn for_reload(
    config: &Config,
    in_use: Option<&StoreFiles>,
) -> Result<StoreFiles, String> {
    let files = for_elector(config)?;
    PresentStore::default().check_authorities(config)?;
    let Some(text) = &files.credentials else { return Ok(files) };
    let in_use = in_use.and_then(|in_use| in_use.credentials.as_deref());
    if let Some(found) = Credentials::of_any_kind(text) {
        // Credentials in use that have expired must not hold up other changes.
        if in_use != Some(text) {
            expiry_warning(config, Some(&found))?;
        }
        return Ok(files);
    }
    if let Some(place) = config::store_of(config).and_then(|address| Place::parse(address).ok()) {
        return credentials(config, &files, &place).map(|_| files);
    }
    // An operator may have added a store since the start. If that is a program, it reads its own.
    if in_use.and_then(Credentials::of_any_kind).is_none() {
        return Ok(files);
    }
    Err(format!(
        "{}: no kind of store can use these credentials; see \"Addresses and credentials\" in \
         boss-witness(7)",
        credentials_file(config).display()
    ))
}

fn credentials_file(config: &Config) -> &Path {
    let file = config.store.as_ref().and_then(|section| section.credentials.as_deref());
    file.unwrap_or(Path::new("[store] credentials"))
}

/// Returns a warning if the credentials expire soon, and an error if they have expired. A start does not
/// judge so, because the clock may not be set yet.
pub fn expiry_warning(
    config: &Config,
    credentials: Option<&Credentials>,
) -> Result<Option<String>, String> {
    let (expiry, now_s) = (credentials.and_then(Credentials::expiry), clock::wall_s());
    let Some(warning) = expiry.and_then(|expiry| expiry.warning(now_s)) else { return Ok(None) };
    let text = format!("{}: {warning}: replace it", credentials_file(config).display());
    if expiry.is_some_and(|expiry| expiry.is_over(now_s)) { Err(text) } else { Ok(Some(text)) }
}

/// Returns what would keep this server from using the store of its cluster.toml, as far as its own files
/// tell. The daemon does not judge so, because the cluster may have another store by now. The result is a
/// warning.
pub fn check(config: &Config) -> Result<Option<String>, String> {
    let files = for_elector(config)?;
    let address = config::store_of(config).filter(|_| config.node.attach != Attach::Follows);
    let Some(place) = address.and_then(|address| Place::parse(address).ok()) else {
        return Ok(None);
    };
    match check_place(config, &files, &place) {
        Err(why) if !settings_copy::kind(config).votes() => {
            Ok(Some(format!("{why}. This server needs that only before it gets a vote")))
        }
        result => result,
    }
}

fn check_place(
    config: &Config,
    files: &StoreFiles,
    place: &Place,
) -> Result<Option<String>, String> {
    let credentials = credentials(config, files, place)?;
    let warning = expiry_warning(config, credentials.as_ref())?;
    check_client(place, credentials, files)?;
    let user = config.store.as_ref().and_then(|section| section.user.as_ref());
    if let Some(path) = place.program().and_then(|argv| argv.first()) {
        check_user(Path::new(path), user)?;
    }
    Ok(warning)
}

/// Returns why this user could not run the program of a store. Without one it has the rights of bossd, so
/// no other user may be able to change it.
fn check_user(program: &Path, user: Option<&Account>) -> Result<(), String> {
    let trusted = || {
        trust::check(program).map_err(|why| format!("the program of the store cannot run: {why}"))
    };
    let Some(user) = user else { return trusted() };
    let wrong =
        |why: String| format!("the program of the store cannot run: {why}; see [store] user");
    let ids = user.find().map_err(|why| wrong(why.to_string()))?;
    if ids.uid.is_root() {
        return trusted();
    }
    access::check_program(program, user, ids).map_err(|why| wrong(why.to_string()))
}

/// Returns why no request could be made to this store. This connects to nothing.
pub fn check_client(
    place: &Place,
    credentials: Option<Credentials>,
    files: &StoreFiles,
) -> Result<(), String> {
    match place.program().and_then(|argv| argv.first()) {
        Some(path) => check_program(path),
        None => Client::new(place.clone(), credentials, &files.authorities).map(drop),
    }
}

/// Returns why the kernel would not start the program of a store.
pub fn check_program(path: &str) -> Result<(), String> {
    let wrong = |why: String| format!("{path}, the program of the store: {why}");
    let found = fs::metadata(path)
        .map_err(|error| wrong(format!("{error}; install it, or correct the address")))?;
    if found.mode() & 0o111 == 0 {
        return Err(wrong(format!("it is not executable; run `chmod +x {path}`")));
    }
    startable::check(Path::new(path)).map_err(|why| why.to_string())
}

/// Parses the credentials for the store at `place`. A program reads its own.
pub fn credentials(
    config: &Config,
    files: &StoreFiles,
    place: &Place,
) -> Result<Option<Credentials>, String> {
    let text = files.credentials.as_deref().filter(|_| place.program().is_none());
    let parsed = text.map(|text| Credentials::parse(text, place.kind())).transpose();
    parsed.map_err(|why| format!("{}: {why}", credentials_file(config).display()))
}

/// Reads what is needed for a store, or returns what is wrong, with the remedy.
///
/// `address` is that of the member that is a store, if the file has one. Without it, an operator can add
/// one later, if there is a section `[store]`.
pub fn read_for(
    section: Option<&StoreConfig>,
    address: Option<&str>,
) -> Result<StoreFiles, String> {
    if section.is_none() && address.is_none() {
        return Ok(StoreFiles::default());
    }
    let credentials = section.and_then(|section| section.credentials.as_deref());
    let credentials = credentials.map(read_secret).transpose()?;
    let own = section.and_then(|section| section.ca.as_deref());
    let ca_pem = if let Some(path) = own {
        read_file(path, LONGEST_BUNDLE).map_err(unreadable(path, "ca"))?
    } else if address.is_some_and(|address| !address.contains(":https://")) {
        // This store needs none, but an operator can move the record to one that does.
        authorities_of_the_system().ok().flatten().unwrap_or_default()
    } else {
        let found = authorities_of_the_system()?;
        if found.is_none() && address.is_some() {
            return Err(format!(
                "the certificate of the store cannot be verified, because none of these files exists: \
                 {}. Install the package ca-certificates, or set [store] ca (or --ca of a check)",
                BUNDLES.join(", ")
            ));
        }
        found.unwrap_or_default()
    };
    Ok(StoreFiles { credentials, authorities: Authorities::from_pem(&ca_pem) })
}

fn read_secret(path: &Path) -> Result<String, String> {
    let bytes = read_file(path, LONGEST_SECRET).map_err(unreadable(path, "credentials"))?;
    if fs::metadata(path).is_ok_and(|file| file.mode() & 0o007 != 0) {
        return Err(TlsError::OpenKey { path: path.to_owned() }.to_string());
    }
    // The error of the conversion would contain the text.
    let not_text = |_| format!("{}: it is not a text file in UTF-8", path.display());
    String::from_utf8(bytes).map_err(not_text)
}

/// Returns the first list of authorities that exists.
fn authorities_of_the_system() -> Result<Option<Vec<u8>>, String> {
    for path in BUNDLES.map(Path::new) {
        match read_file(path, LONGEST_BUNDLE) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            found => return found.map(Some).map_err(unreadable(path, "ca")),
        }
    }
    Ok(None)
}

fn unreadable(path: &Path, key: &str) -> impl FnOnce(io::Error) -> String {
    move |error| format!("{}: {error}; see [store] {key} (or --{key} of a check)", path.display())
}

/// Where Debian, Fedora and SUSE have the authorities that programs trust.
const BUNDLES: [&str; 4] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/ca-bundle.pem",
];
/// Twice as much as the usual list. One frame to the elector has room for it.
const LONGEST_BUNDLE: u64 = 512 * 1024;
const LONGEST_SECRET: u64 = 64 * 1024;

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::config::{Source, Sources};

    #[test]
    fn credentials_that_others_can_read_are_refused_and_never_shown() {
        let directory = tempfile::tempdir().expect("a directory");
        let (key, ca) = (directory.path().join("store.key"), directory.path().join("ca.pem"));
        let section =
            StoreConfig { credentials: Some(key.clone()), ca: Some(ca.clone()), user: None };
        let address = Some("s3:https://127.0.0.1:9/bucket/web");
        let missing = read_for(Some(&section), address).expect_err("there is no such file");
        assert!(missing.contains("store.key") && missing.contains("[store] cred"), "{missing}");

        fs::write(&key, "secret = geheim").expect("ours");
        let pem = crate::tls::authority::Authority::new().issue("web", "alpha").ca.pem;
        fs::write(&ca, &pem).expect("ours");
        let set_mode = |mode| fs::set_permissions(&key, fs::Permissions::from_mode(mode));
        set_mode(0o644).expect("ours");
        let open = read_for(Some(&section), address).expect_err("every user can read it");
        assert!(open.contains("chmod 600") && !open.contains("geheim"), "{open}");

        set_mode(0o600).expect("ours");
        let files = read_for(Some(&section), address).expect("both are there");
        assert_eq!(files.credentials.as_deref(), Some("secret = geheim"));
        assert_eq!(files.authorities, Authorities::from_pem(&pem));
    }

    #[test]
    fn an_observer_that_is_not_a_member_needs_no_credentials() {
        let text = "[cluster]\nname = \"web\"\n\
                    [[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n\
                    [[member]]\nname = \"beta\"\naddress = \"10.0.0.2:26770\"\n\
                    [[member]]\nname = \"tie\"\nkind = \"witness\"\n\
                    address = \"s3:https://s3.example.com/ha/web\"\n\
                    [node]\nattach = true\n\
                    [store]\ncredentials = \"/nowhere/store.key\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
        let directory = "/etc/boss".into();
        let sources = Sources { cluster, node: None, directory, own_address: None };
        let files = |host: &str| for_elector(&config::parse(&sources, host).expect("valid"));
        assert!(files("alpha").is_err_and(|why| why.contains("/nowhere/store.key")));
        assert_eq!(files("web-7"), Ok(StoreFiles::default()));
    }

    #[test]
    fn credentials_that_cannot_be_parsed_and_a_missing_program_are_found_without_the_store() {
        let directory = tempfile::tempdir().expect("a directory");
        let key = directory.path().join("store.key");
        fs::write(&key, "usr = boss\n").expect("ours");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("ours");
        let config = |address: &str, more: &str| {
            let text = format!(
                "[cluster]\nname = \"web\"\n\
                 [[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26770\"\n\
                 [[member]]\nname = \"beta\"\naddress = \"127.0.0.1:26771\"\n\
                 [[member]]\nname = \"tie\"\nkind = \"witness\"\naddress = \"{address}\"\n{more}"
            );
            let cluster = Source { path: "cluster.toml".into(), text };
            let directory = directory.path().into();
            let sources = Sources { cluster, node: None, directory, own_address: None };
            config::parse(&sources, "alpha").expect("valid")
        };
        let etcd = config("etcd:http://127.0.0.1:9/web", "[store]\ncredentials = \"store.key\"");
        assert!(for_elector(&etcd).is_ok(), "the cluster may have another store");
        let why = check(&etcd).expect_err("it is misspelt");
        assert!(why.contains("store.key: line 1: "), "{why}");
        let with_key_as_ca = config("etcd:https://127.0.0.1:9/web", "[store]\nca = \"store.key\"");
        fs::write(&key, "user = boss\npassword = geheim\n").expect("ours");
        assert!(check(&with_key_as_ca).is_err_and(|why| why.contains("no certificate")));
        let again = PresentStore::default().check(&with_key_as_ca);
        for refused in [for_reload(&with_key_as_ca, None).err(), again.err()] {
            assert!(refused.is_some_and(|why| why.contains("store.key: there is no certificate")));
        }
        let why = check(&config("run:/nowhere/store web", "")).expect_err("it is missing");
        assert!(why.starts_with("/nowhere/store, the program of the store: "), "{why}");
        assert_eq!(check(&config("run:/bin/sh web", "")), Ok(None));
        let as_user = |program: &str, user: &str| {
            check(&config(&format!("run:{program} web"), &format!("[store]\nuser = \"{user}\"")))
        };
        assert_eq!(as_user("/bin/sh", "nobody"), Ok(None));
        assert!(as_user("/bin/sh", "ghost").is_err_and(|why| why.contains("ghost")));
        let private = directory.path().join("tie");
        fs::write(&private, "#!/bin/sh\n").expect("ours");
        fs::set_permissions(&private, fs::Permissions::from_mode(0o700)).expect("ours");
        let why = as_user(&private.display().to_string(), "nobody").expect_err("it is closed");
        assert!(why.contains("chmod") && why.contains("[store] user"), "{why}");
        let as_bossd = || check(&config(&format!("run:{} web", private.display()), ""));
        assert_eq!(as_bossd(), Ok(None));
        fs::set_permissions(&private, fs::Permissions::from_mode(0o777)).expect("ours");
        assert!(as_bossd().is_err_and(|why| why.contains("cannot run") && why.contains("chmod")));
    }

    /// Its file calls it an observer for ever, so only the copy of the cluster's settings tells its kind.
    #[test]
    fn a_server_that_has_joined_needs_the_program_of_the_store_as_soon_as_it_is_a_voter() {
        let directory = tempfile::tempdir().expect("a directory");
        let members = |kind: &str| {
            format!(
                "[cluster]\nname = \"web\"\n\
                 [[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26770\"\n\
                 [[member]]\nname = \"beta\"\naddress = \"127.0.0.1:26771\"\nkind = \"{kind}\"\n\
                 [[member]]\nname = \"tie\"\nkind = \"witness\"\naddress = \"run:/nowhere/store web\"\n"
            )
        };
        let own = "[store]\nuser = \"nobody\"\n[tls]\ncertificate = \"node.crt\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: members("observer") + own };
        let copy = directory.path().join("node.cluster");
        let directory = directory.path().into();
        let sources = Sources { cluster, node: None, directory, own_address: None };
        let config = config::parse(&sources, "beta").expect("valid");
        let mut present = PresentStore::default();

        let warning = check(&config).expect("an observer can start").expect("a warning");
        assert!(warning.contains("/nowhere/store") && warning.contains("a vote"), "{warning}");
        assert_eq!(present.check(&config), Ok(()));

        fs::write(&copy, format!("# cluster 7\n{}", members("witness"))).expect("ours");
        assert!(check(&config).is_err());
        fs::write(&copy, format!("# cluster 7\n{}", members("voter"))).expect("ours");
        for why in [check(&config).err(), present.check(&config).err()] {
            assert!(why.is_some_and(|why| why.starts_with("/nowhere/store")));
        }
    }

    #[test]
    fn a_reload_keeps_the_credentials_of_a_store_that_is_not_in_the_file_from_being_broken() {
        let directory = tempfile::tempdir().expect("a directory");
        let key = directory.path().join("store.key");
        let text = "[cluster]\nname = \"web\"\n\
                    [[member]]\nname = \"alpha\"\naddress = \"127.0.0.1:26770\"\n\
                    [store]\ncredentials = \"store.key\"\n";
        let cluster = Source { path: "cluster.toml".into(), text: text.to_owned() };
        let directory = directory.path().into();
        let sources = Sources { cluster, node: None, directory, own_address: None };
        let config = config::parse(&sources, "alpha").expect("valid");
        fs::write(&key, "user = boss\npassword = geheim\n").expect("ours");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("ours");
        let in_use = for_reload(&config, None).expect("they are for etcd");
        fs::write(&key, "usr = boss\n").expect("ours");
        let why = for_reload(&config, Some(&in_use)).expect_err("it is misspelt");
        assert!(why.contains("store.key: no kind of store"), "{why}");
        let of_a_program = for_elector(&config).expect("readable");
        assert!(for_reload(&config, Some(&of_a_program)).is_ok());

        fs::write(&key, "sas = se=2020-01-01&sig=x\n").expect("ours");
        let why = for_reload(&config, Some(&in_use)).expect_err("it has expired");
        assert!(why.contains("store.key: the shared access signature expired at 2020-"), "{why}");
        let expired_in_use = for_elector(&config).expect("a start accepts it");
        assert!(for_reload(&config, Some(&expired_in_use)).is_ok());
    }

    #[test]
    fn a_store_without_encryption_can_move_to_one_with_it() {
        assert_eq!(read_for(None, None), Ok(StoreFiles::default()));
        let wanted = read_for(None, Some("s3:https://127.0.0.1:9/bucket/web"));
        let has_some = wanted.as_ref().is_ok_and(|it| it.authorities != Authorities::default());
        assert!(has_some, "install ca-certificates");
        for address in ["run:/usr/bin/store web", "etcd:http://127.0.0.1:9/web"] {
            assert_eq!(read_for(None, Some(address)), wanted, "{address}");
        }
    }
}
