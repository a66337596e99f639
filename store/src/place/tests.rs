use super::{Kind, Place};

fn parse(text: &str) -> Place {
    Place::parse(text).unwrap()
}

#[test]
fn each_kind_of_store_has_an_address() {
    for (text, kind, host, path) in [
        (
            "s3:https://s3.eu-central-1.amazonaws.com/ha-witness/web",
            Kind::S3,
            "s3.eu-central-1.amazonaws.com:443",
            "/ha-witness/web",
        ),
        ("s3:http://127.0.0.1:9000/bucket/a/b", Kind::S3, "127.0.0.1:9000", "/bucket/a/b"),
        ("s3:http://[::1]/bucket/key", Kind::S3, "[::1]:80", "/bucket/key"),
        (
            "azure:https://boss.blob.core.windows.net/ha/web",
            Kind::Azure,
            "boss.blob.core.windows.net:443",
            "/ha/web",
        ),
        (
            "gcs:https://storage.googleapis.com/ha/web",
            Kind::Google,
            "storage.googleapis.com:443",
            "/ha/web",
        ),
        ("etcd:https://Etcd.example/boss/web", Kind::Etcd, "etcd.example:2379", "/boss/web"),
    ] {
        let place = parse(text);
        assert_eq!((place.kind(), place.host(), place.path()), (kind, host, path), "{text}");
        assert_eq!(place.program(), None);
    }
}

#[test]
fn a_program_is_called_with_the_name_of_the_record() {
    let place = parse("run:/etc/boss/store-postgresql  web");
    assert_eq!(place.program().unwrap(), ["/etc/boss/store-postgresql", "web"]);
    assert_eq!(place.beside(".check-a").program().unwrap()[1], "web.check-a");
    assert!(
        Place::parse("run:/etc/boss/store-postgresql")
            .unwrap_err()
            .contains("must name the record")
    );
    assert!(Place::parse("run:store web").unwrap_err().contains("absolute path"));
}

#[test]
fn the_arguments_of_a_program_have_no_password() {
    let with = |argument| Place::parse(&format!("run:/bin/store {argument} web"));
    for wrong in ["postgres://boss:secret@db/boss", "redis://:secret@db", "PGPASSWORD=secret"] {
        let why = with(wrong).unwrap_err();
        assert!(why.contains("read it from a file") && !why.contains("secret"), "{why}");
    }
    for fine in ["postgres://boss@db:5432/boss", "http://db:80/a@b", "--password-file=/etc/key"] {
        assert_eq!(with(fine).unwrap().program().unwrap()[1], fine);
    }
}

#[test]
fn what_cannot_be_an_address_is_refused_with_the_reason() {
    for (text, reason) in [
        ("10.0.0.1:7400", "not the address of a store"),
        ("nfs:https://host/bucket/key", "not the address of a store"),
        ("s3:host/bucket/key", "https:// is missing"),
        ("s3://bucket/key", "the host of the store are missing"),
        ("s3:https://bucket.s3.example.com/key", "belongs in the path"),
        ("s3:https://host", "bucket or the key is missing"),
        ("s3:https://host/bucket", "bucket or the key is missing"),
        ("s3:https://host/bucket//key", "two slashes in a row"),
        ("s3:https://host/bucket/", "bucket or the key is missing"),
        ("s3:https://host/bucket/../key", "have only the letters"),
        ("s3:https://host/bucket/a key", "have only the letters"),
        ("s3:https:///bucket/key", "name of the host"),
        ("s3:https://host:0/bucket/key", "name of the host"),
        ("s3:https://host:99999/bucket/key", "name of the host"),
        ("s3:https://[fe80::1]/bucket/key", "link-local"),
        ("s3:https://[::1/bucket/key", "name of the host"),
        ("s3:http://store.example/bucket/key", "only with a loopback or private IP address"),
        ("s3:http://8.8.8.8/bucket/key", "only with a loopback or private IP address"),
        ("azure:http://127.0.0.1:10000/account/container", "bucket or the key is missing"),
    ] {
        let error = Place::parse(text).unwrap_err();
        assert!(error.contains(reason), "{text}: {error}");
    }
}

#[test]
fn an_address_with_a_password_is_refused_without_showing_it() {
    for text in ["s3:https://me:hunter2@host/b/k", "azure:https://a.blob.example/c/k?sig=hunter2"] {
        let error = Place::parse(text).unwrap_err();
        assert!(error.contains("[store] credentials") && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn the_check_has_an_object_beside_the_record() {
    let place = parse("s3:https://host/bucket/web");
    assert_eq!(place.beside(".check-alpha").path(), "/bucket/web.check-alpha");
    assert_eq!(place.beside("/ä?").path(), "/bucket/web---");
    assert_eq!(place.path(), "/bucket/web");
}

#[test]
fn the_header_host_has_no_port_that_goes_without_saying() {
    assert_eq!(parse("s3:https://host/b/k").authority(), "host");
    assert_eq!(parse("s3:https://host:80/b/k").authority(), "host:80");
    assert_eq!(parse("etcd:https://host/k").authority(), "host:2379");
    assert_eq!(parse("s3:http://[::1]:9000/b/k").name(), "::1");
}

#[test]
fn the_account_is_in_the_name_or_in_the_path() {
    assert_eq!(parse("azure:https://boss.blob.core.windows.net/ha/web").account(), "boss");
    assert_eq!(
        parse("azure:http://127.0.0.1:10000/devstoreaccount1/ha/web").account(),
        "devstoreaccount1"
    );
}
