use super::{Credentials, Secret};
use crate::place::Kind;

fn error(text: &str, kind: Kind) -> String {
    Credentials::parse(text, kind).err().unwrap()
}

#[test]
fn the_file_of_the_aws_tools_is_read() {
    let text = "# mine\n[default]\naws_access_key_id = AKID\naws_secret_access_key=a/b+c=\n\n";
    let Secret::Keys(keys) = Credentials::parse(text, Kind::S3).unwrap().0 else { panic!() };
    assert_eq!((&*keys.id, &*keys.secret), ("AKID", "a/b+c="));
    assert_eq!((keys.token, keys.region), (None, None));
}

#[test]
fn a_file_of_windows_is_read() {
    let text = "\u{feff}user = boss\r\npassword = geheim\r\n";
    let secret = Credentials::parse(text, Kind::Etcd).unwrap().0;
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
        let secret = Credentials::parse(&text, Kind::Etcd).unwrap().0;
        assert!(matches!(secret, Secret::User { password, .. } if password == meant), "{written}");
    }
}

#[test]
fn each_store_has_its_own_names() {
    let Secret::AccountKey(key) = Credentials::parse("account-key = aGk=", Kind::Azure).unwrap().0
    else {
        panic!()
    };
    assert_eq!(key, b"hi");
    let Secret::AccessSignature(query) =
        Credentials::parse("sas = ?sv=1&sig=x%3D", Kind::Azure).unwrap().0
    else {
        panic!()
    };
    assert_eq!(query, "sv=1&sig=x%3D");
    let text = "user = boss\npassword = with blanks # and more";
    let Secret::User { name, password } = Credentials::parse(text, Kind::Etcd).unwrap().0 else {
        panic!()
    };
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
        ("user = hun\u{1}ter2", Kind::Etcd),
        ("[hunter2]", Kind::S3),
    ] {
        let error = error(text, kind);
        assert!(!error.contains("hunter2") && !error.contains("ter2"), "{error}");
    }
}
