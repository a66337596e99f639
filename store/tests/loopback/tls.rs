//! Encrypted connections, with a certificate that is known or not.

use std::io::{self, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::thread;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::{ServerConfig, SupportedProtocolVersion};
use rustls_pki_types::PrivateKeyDer;
use store::{Client, Credentials, Failure, Kind, Place, Store};

use crate::server::{CREDENTIALS, Server, answer};

/// Returns a server for the name `store.example`, and its certificate.
fn start() -> (Server, String) {
    start_with(&rustls::version::TLS13, IsCa::NoCa)
}

fn start_with(version: &'static SupportedProtocolVersion, is_ca: IsCa) -> (Server, String) {
    let mut params = CertificateParams::new(["store.example".to_owned()]).unwrap();
    params.is_ca = is_ca;
    let signing_key = KeyPair::generate().unwrap();
    let cert = params.self_signed(&signing_key).unwrap();
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(
            vec![cert.der().clone()],
            PrivateKeyDer::Pkcs8(signing_key.serialize_der().into()),
        )
        .unwrap();
    (Server::start(Some(Arc::new(config))), cert.pem())
}

fn client(server: &Server, ca: &str) -> Result<Client, String> {
    let place = Place::parse("s3:https://store.example/bucket/web")?;
    let client =
        Client::new(place, Some(Credentials::parse(CREDENTIALS, Kind::S3)?), ca.as_bytes())?;
    // The name is never looked up.
    client.set_addresses(vec![server.address]);
    Ok(client)
}

#[tokio::test]
async fn a_server_with_a_known_certificate_is_asked() {
    for version in [&rustls::version::TLS13, &rustls::version::TLS12] {
        let (server, certificate) = start_with(version, IsCa::NoCa);
        let client = client(&server, &certificate).unwrap();
        assert_eq!(client.read().await, Ok(None));
        assert!(client.swap(None, b"text").await.is_ok());
        assert_eq!(client.read().await.unwrap().unwrap().bytes, b"text");
    }
}

#[tokio::test]
async fn addresses_that_say_nothing_do_not_hide_one_that_answers() {
    let (server, certificate) = start();
    let client = client(&server, &certificate).unwrap();
    let silent = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
    let silent = silent.iter().map(|listener| listener.local_addr().unwrap());
    client.set_addresses(silent.chain([server.address]).collect());
    assert_eq!(client.read().await, Ok(None));
}

#[tokio::test]
async fn a_server_with_an_unknown_certificate_gets_no_request() {
    let (server, _) = start();
    let (_, another) = start();
    let Err(Failure::Refused(why)) = client(&server, &another).unwrap().read().await else {
        panic!("the certificate is not known")
    };
    assert!(why.contains("[store] ca"), "{why}");
    assert!(server.state().requests.is_empty());
}

#[tokio::test]
async fn a_certificate_for_another_name_is_not_blamed_on_its_authority() {
    let (server, certificate) = start();
    let place = Place::parse(&format!("s3:https://{}/bucket/web", server.address)).unwrap();
    let credentials = Credentials::parse(CREDENTIALS, Kind::S3).unwrap();
    let client = Client::new(place, Some(credentials), certificate.as_bytes()).unwrap();
    let Err(Failure::Refused(why)) = client.read().await else { panic!("it is refused") };
    assert!(why.contains("another name") && !why.contains("[store] ca"), "{why}");
}

#[tokio::test]
async fn a_server_that_shows_the_certificate_of_an_authority_gets_the_remedy() {
    // `openssl req -x509` makes such a one.
    let (server, certificate) =
        start_with(&rustls::version::TLS13, IsCa::Ca(BasicConstraints::Unconstrained));
    let answer = client(&server, &certificate).unwrap().read().await;
    assert!(
        matches!(&answer, Err(Failure::Refused(why)) if why.contains("CA:FALSE")),
        "{answer:?}"
    );
}

#[tokio::test]
async fn the_file_of_the_authority_can_come_from_windows() {
    let (server, certificate) = start();
    let file = format!("\u{feff}{}", certificate.replace('\n', "\r\n"));
    assert_eq!(client(&server, &file).unwrap().read().await, Ok(None));
}

#[test]
fn https_needs_the_certificate_of_an_authority() {
    let (server, _) = start();
    let error = client(&server, "").err().unwrap();
    assert!(error.contains("install ca-certificates"), "{error}");
}

#[tokio::test]
async fn an_address_with_the_wrong_scheme_names_the_other_one() {
    let (encrypted, certificate) = start();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let plain = listener.local_addr().unwrap();
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            stream.write_all(answer(400, "", "").as_bytes()).unwrap();
            // The client closes the connection.
            drop(io::copy(&mut stream, &mut io::sink()));
        }
    });
    let wrong = [(encrypted.address, "http", "https://"), (plain, "https", "http://")];
    for (address, scheme, hint) in wrong {
        let place = Place::parse(&format!("s3:{scheme}://{address}/bucket/web")).unwrap();
        let credentials = Credentials::parse(CREDENTIALS, Kind::S3).unwrap();
        let client = Client::new(place, Some(credentials), certificate.as_bytes()).unwrap();
        let Err(Failure::Unknown(why)) = client.read().await else { panic!("it cannot be read") };
        assert!(why.ends_with(&format!("the address needs {hint}")), "{why}");
    }
}
