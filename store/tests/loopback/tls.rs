//! Encrypted connections, with a certificate that is known or not.

use std::io::{self, Write};
use std::net::TcpListener;
use std::sync::Arc;
use std::thread;

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig, SupportedProtocolVersion};
use rustls_pki_types::PrivateKeyDer;
use store::{Authorities, Client, Credentials, Failure, Kind, Place, Store};

use crate::server::{CREDENTIALS, Fault, Server, answer};

/// Returns a server for the name `store.example`, and its certificate.
fn start() -> (Server, String) {
    start_with(&rustls::version::TLS13, IsCa::NoCa)
}

fn start_with(version: &'static SupportedProtocolVersion, is_ca: IsCa) -> (Server, String) {
    let mut params = CertificateParams::new(["store.example".to_owned()]).unwrap();
    params.is_ca = is_ca;
    start_for(version, &params, RootCertStore::empty())
}

/// If there are `clients`, the server asks for the certificate of one of them.
fn start_for(
    version: &'static SupportedProtocolVersion,
    params: &CertificateParams,
    clients: RootCertStore,
) -> (Server, String) {
    let signing_key = KeyPair::generate().unwrap();
    let cert = params.self_signed(&signing_key).unwrap();
    #[expect(deprecated, reason = "ring is the only crypto provider")]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let verifier = WebPkiClientVerifier::builder_with_provider(clients.into(), provider.clone());
    let verifier = verifier.build().unwrap_or_else(|_| WebPkiClientVerifier::no_client_auth());
    let config = ServerConfig::builder_with_provider(provider)
        .with_protocol_versions(&[version])
        .unwrap()
        .with_client_cert_verifier(verifier)
        .with_single_cert(
            vec![cert.der().clone()],
            PrivateKeyDer::Pkcs8(signing_key.serialize_der().into()),
        )
        .unwrap();
    (Server::start(Some(Arc::new(config))), cert.pem())
}

fn client(server: &Server, ca: &str) -> Result<Client, String> {
    client_with(server, ca, CREDENTIALS)
}

fn client_with(server: &Server, ca: &str, credentials: &str) -> Result<Client, String> {
    let place = Place::parse("s3:https://store.example/bucket/web")?;
    let client = Client::new(
        place,
        Some(Credentials::parse(credentials, Kind::S3)?),
        &Authorities::from_pem(ca.as_bytes()),
    )?;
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
async fn a_server_that_asks_for_a_client_certificate_gets_that_of_the_credentials() {
    let [known, unknown] =
        [(); 2].map(|()| rcgen::generate_simple_self_signed(["alpha".to_owned()]).unwrap());
    let mut clients = RootCertStore::empty();
    clients.add(known.cert.der().clone()).unwrap();
    let [known, unknown] =
        [known, unknown].map(|it| it.cert.pem() + &it.signing_key.serialize_pem());
    let params = CertificateParams::new(["store.example".to_owned()]).unwrap();
    for version in [&rustls::version::TLS13, &rustls::version::TLS12] {
        let (server, certificate) = start_for(version, &params, clients.clone());
        let read = async |own: &str| {
            let client = client_with(&server, &certificate, &format!("{CREDENTIALS}{own}"));
            client.unwrap().read().await.map_err(|why| why.to_string())
        };
        assert!(read("").await.unwrap_err().contains("asks for a client certificate"));
        assert!(read(&unknown).await.is_err());
        assert!(server.state().requests.is_empty());
        assert_eq!(read(&known).await, Ok(None));
    }
}

#[tokio::test]
async fn a_certificate_that_has_expired_is_not_blamed_on_its_authority() {
    let mut params = CertificateParams::new(["store.example".to_owned()]).unwrap();
    params.not_after = rcgen::date_time_ymd(2020, 1, 1);
    let (server, certificate) = start_for(&rustls::version::TLS13, &params, RootCertStore::empty());
    let why = client(&server, &certificate).unwrap().read().await.unwrap_err().to_string();
    assert!(why.contains("has expired: renew it"), "{why}");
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
    let client =
        Client::new(place, Some(credentials), &Authorities::from_pem(certificate.as_bytes()))
            .unwrap();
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
        let client =
            Client::new(place, Some(credentials), &Authorities::from_pem(certificate.as_bytes()))
                .unwrap();
        let Err(Failure::Unknown(why)) = client.read().await else { panic!("it cannot be read") };
        assert!(why.contains(&format!("the address needs {hint}")), "{why}");
    }
}

#[tokio::test]
async fn a_forgotten_connection_and_a_handshake_that_stalls_do_not_fail_a_request() {
    let (server, certificate) = start();
    let client = client(&server, &certificate).unwrap();
    client.swap(None, b"text").await.unwrap();
    server.state().faults.push_back(Fault::Drops);
    server.state().stalls = 1;
    assert_eq!(client.read().await.unwrap().unwrap().bytes, b"text");
}
