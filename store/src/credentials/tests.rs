use super::{Credentials, Secret};
use crate::place::Kind;

fn secret_in(text: &str, kind: Kind) -> Secret {
    Credentials::parse(text, kind).unwrap().secret.unwrap()
}

fn error(text: &str, kind: Kind) -> String {
    Credentials::parse(text, kind).err().unwrap()
}

#[test]
fn the_file_of_the_aws_tools_is_read() {
    let text = "# mine\n[default]\naws_access_key_id = AKID\naws_secret_access_key=a/b+c=\n\n";
    let Secret::Keys(keys) = secret_in(text, Kind::S3) else { panic!() };
    assert_eq!((&*keys.id, &*keys.secret), ("AKID", "a/b+c="));
    assert_eq!((keys.token, keys.region), (None, None));
}

#[test]
fn a_file_of_windows_is_read() {
    let text = "\u{feff}user = boss\r\npassword = geheim\r\n";
    let secret = secret_in(text, Kind::Etcd);
    assert!(
        matches!(secret, Secret::User { name, password } if name == "boss" && password == "geheim")
    );
}

#[test]
fn quotes_around_a_value_are_no_part_of_it() {
    for (written, meant) in
        [("\"a b\"", "a b"), ("'\"a\"'", "\"a\""), ("\"a'", "\"a'"), ("\"", "\"")]
    {
        let text = format!("user = boss\npassword = {written}\n");
        let secret = secret_in(&text, Kind::Etcd);
        assert!(matches!(secret, Secret::User { password, .. } if password == meant), "{written}");
    }
}

#[test]
fn each_store_has_its_own_names() {
    let Secret::AccountKey(key) = secret_in("account-key = aGk=", Kind::Azure) else { panic!() };
    assert_eq!(key, b"hi");
    let Secret::AccessSignature(query) = secret_in("sas = ?sv=1&sig=x%3D", Kind::Azure) else {
        panic!()
    };
    assert_eq!(query, "sv=1&sig=x%3D");
    let text = "user = boss\npassword = with blanks # and more";
    let Secret::User { name, password } = secret_in(text, Kind::Etcd) else { panic!() };
    assert_eq!((&*name, &*password), ("boss", "with blanks # and more"));
    assert!(Credentials::parse("access-key = GOOG1\nsecret = s", Kind::Google).is_ok());
}

#[test]
fn an_error_names_the_line_and_the_remedy() {
    assert_eq!(
        error("\naws_acess_key_id = AKID", Kind::S3),
        "line 2: aws_acess_key_id is unknown: did you mean aws_access_key_id? Known are \
         aws_access_key_id, aws_secret_access_key, aws_session_token, region"
    );
    assert!(error("", Kind::S3).starts_with("aws_access_key_id is missing"));
    assert!(
        error("user = a\nuser = b", Kind::Etcd)
            .starts_with("line 2: user is there for the second time")
    );
    assert!(error("user =", Kind::Etcd).contains("user has no value"));
    assert!(error("account-name = a", Kind::Azure).contains("the address names the account"));
    assert!(error("{\n  \"type\": \"service_account\"\n}", Kind::Google).contains("HMAC key"));
    assert!(error("[work]", Kind::S3).contains("only the profile [default]"));
    assert!(
        error("account-key = aGk=\nsas = x", Kind::Azure).contains("either account-key or sas")
    );
    assert!(error("", Kind::Program).contains("reads its own credentials"));
}

#[test]
fn no_error_shows_a_secret() {
    for (text, kind) in [
        ("hunter2", Kind::S3),
        ("hunter2==", Kind::Azure),
        ("account-key = hunter2", Kind::Azure),
        ("sas = hunter2==", Kind::Azure),
        ("user = hun\u{1}ter2", Kind::Etcd),
        ("[hunter2]", Kind::S3),
    ] {
        let error = error(text, kind);
        assert!(!error.contains("hunter2") && !error.contains("ter2"), "{error}");
    }
}

#[test]
fn values_are_read_as_other_tools_offer_them() {
    let text = "export AWS_ACCESS_KEY_ID=AKID\nAWS_SECRET_ACCESS_KEY=s";
    assert!(matches!(secret_in(text, Kind::S3), Secret::Keys(keys) if keys.id == "AKID"));
    for text in [
        "https://a.example/b?sv=1&sig=x",
        "sv=1&amp;sig=x",
        "SharedAccessSignature=sv=1&sig=x;BlobEndpoint=https://a.example/",
        "BlobEndpoint=https://a.example/;SharedAccessSignature=?sv=1&sig=x",
    ] {
        let found = secret_in(&format!("sas = {text}"), Kind::Azure);
        assert!(matches!(found, Secret::AccessSignature(query) if query == "sv=1&sig=x"), "{text}");
    }
}

/// Returns a certificate and its key.
fn client_certificate() -> (String, String) {
    let made = rcgen::generate_simple_self_signed(["alpha".to_owned()]).unwrap();
    (made.cert.pem(), made.signing_key.serialize_pem())
}

#[test]
fn a_client_certificate_stands_alone_or_beside_the_values() {
    let (certificate, key) = client_certificate();
    for (text, has_secret) in [
        (format!("{certificate}{key}"), false),
        (format!("\u{feff}{key}\n{certificate}").replace('\n', "\r\n"), false),
        (format!("user = boss\n{certificate}password = geheim\n{key}"), true),
    ] {
        let found = Credentials::parse(&text, Kind::Etcd).unwrap();
        assert_eq!((found.certificate.is_some(), found.secret.is_some()), (true, has_secret));
    }
    assert!(error(&format!("{certificate}{key}"), Kind::Azure).contains("account-key"));
}

#[test]
fn credentials_end_with_their_certificate_or_their_signature() {
    let (mut params, key) =
        (rcgen::CertificateParams::default(), rcgen::KeyPair::generate().unwrap());
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let pem = params.self_signed(&key).unwrap().pem() + &key.serialize_pem();
    for (text, end) in [
        (format!("sas = se=2030-01-01&sig=x\n{pem}"), Some(1_577_836_800)),
        (format!("sas = se=2019-12-31&sig=x\n{pem}"), Some(1_577_750_400)),
        ("account-key = AAAA".to_owned(), None),
    ] {
        let expiry = Credentials::parse(&text, Kind::Azure).unwrap().expiry();
        assert_eq!(expiry.map(|it| it.until_s()), end, "{text}");
    }
}

#[test]
fn a_client_certificate_that_cannot_be_used_gets_the_remedy_and_its_key_is_not_shown() {
    let ((certificate, key), (other, _)) = (client_certificate(), client_certificate());
    let secret = key.lines().nth(1).unwrap();
    for (text, why) in [
        (certificate.clone(), "has no key"),
        (format!("{certificate}{key}").repeat(2), "two keys"),
        (key.replace(secret, &format!("Proc-Type: 4,ENCRYPTED\n{secret}")), "passphrase"),
        (key.clone(), "has no client certificate"),
        (format!("{certificate}{}", key.replace("PRIVATE", "ENCRYPTED PRIVATE")), "passphrase"),
        (format!("{other}{certificate}{key}"), "not that of the first certificate"),
        (format!("\n{}", &key[..key.len() / 2]), "line 2: this block has no line -----END"),
        (format!("{certificate}{}", key.replace(secret, &format!("{secret}!"))), "damaged"),
    ] {
        let error = error(&text, Kind::Etcd);
        assert!(error.contains(why) && !error.contains(secret), "{why}: {error}");
    }
}

#[test]
fn the_region_can_be_a_variable_of_a_shell() {
    for name in ["AWS_REGION", "AWS_DEFAULT_REGION", "AWS_REGION=fsn1\nAWS_DEFAULT_REGION"] {
        let text = format!("AWS_ACCESS_KEY_ID=a\nAWS_SECRET_ACCESS_KEY=b\nexport {name}=fsn1\n");
        let Secret::Keys(keys) = secret_in(&text, Kind::S3) else { panic!() };
        assert_eq!(keys.region.as_deref(), Some("fsn1"));
    }
}

#[test]
fn joined_files_can_have_byte_order_marks_but_need_line_breaks() {
    assert!(Credentials::parse("user = a\n\u{feff}password = b\n", Kind::Etcd).is_ok());
    let certificate = "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----";
    for first in ["user = a\npassword = b", certificate] {
        let text = format!("{first}{certificate}\n");
        assert_eq!(error(&text, Kind::Etcd), "line 2: add a line break before -----BEGIN");
    }
}

#[test]
fn lines_can_end_with_a_carriage_return_and_a_comment_behind_a_value_is_named() {
    let text = "# web\naws_access_key_id = AKID\naws_secret_access_key = s\n";
    assert!(Credentials::parse(&text.replace('\n', "\r"), Kind::S3).is_ok());
    let told = error(&text.replace("AKID", "AKID # old"), Kind::S3);
    assert!(told.starts_with("line 2: ") && told.ends_with("a line of its own"), "{told}");
}
