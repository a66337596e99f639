//! `bossctl ca renew`: replaces the certificate of a node, for its existing key or for a new one.
//! The old file stays until the new one is completely on disk. If the files of the node are only on
//! its server, because it was set up with a bundle, a new bundle replaces them.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::Path;

use control::identity::Identity;
use rcgen::{KeyPair, PublicKeyData, SubjectPublicKeyInfo};
use x509_parser::prelude::{GeneralName, X509Certificate};

use super::pack::node_of;
use super::replacement::Replacement;
use super::show::{address, date};
use super::{
    Authority, CA_CERTIFICATE, CaError, Issue, NODE_FILES, NODE_YEARS, PUBLIC, SECRET, installed,
    parse, read, read_certificates, say,
};
use crate::bundle::{Archive, Bundle};
use crate::render::subject;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RenewKey {
    /// Keep the existing key.
    Keep,
    /// Create a new key and replace the old one.
    Another,
}

/// Renews the certificate of a node in the directory where it was issued, or writes a new bundle if
/// there is no certificate. Without additional addresses, the new certificate keeps those of the
/// old one.
pub fn renew(request: &Issue<'_>, key: RenewKey, out: &mut dyn Write) -> Result<(), CaError> {
    let Issue { node, dir, .. } = *request;
    let authority = Authority::open(dir)?;
    let identity = Identity::new(&authority.cluster, node)?;
    let to = request.to.map_or_else(|| dir.join(node), Path::to_path_buf);
    let [ca, certificate, key_file] = NODE_FILES.map(|file| to.join(file));
    if request.to.is_none() && is_missing(&certificate) {
        return renew_bundle(&authority, &identity, request, out);
    }
    must_trust(&ca, &dir.join(CA_CERTIFICATE))?;
    let old = read_certificates(&certificate)?.swap_remove(0);
    let old = parse(&certificate, &old)?;
    must_be_of(&certificate, &old, &identity)?;
    let addresses = match request.addresses {
        [] => further_addresses(&old, &identity),
        given => given.to_vec(),
    };
    let was_valid_until = old.validity().not_after.timestamp();
    let new_key = match key {
        RenewKey::Keep => None,
        RenewKey::Another => Some(authority::new_key()?),
    };
    let made = match &new_key {
        None => authority.certify(&identity, &addresses, &existing_key(&key_file, &old)?)?,
        Some(pair) => authority.certify(&identity, &addresses, pair)?,
    };
    let certificate = Replacement::write(&certificate, made.pem().as_bytes(), PUBLIC)?;
    if let Some(pair) = &new_key {
        let pem = pair.serialize_pem();
        // After a crash between the two renames, the key does not match the certificate. Running
        // the command again fixes this.
        Replacement::write(&key_file, pem.as_bytes(), SECRET)?.put_in_place()?;
    }
    certificate.put_in_place()?;
    let (what, files) = match key {
        RenewKey::Keep => ("for its existing key", "node.crt"),
        RenewKey::Another => ("with a new key", "node.crt, and node.key with mode 0600,"),
    };
    say(
        out,
        &format!(
            "Renewed the certificate of {identity}, {what}: valid for {NODE_YEARS} years from now \
             (the old one until {}), in {}.\n\
             Next: copy {files} to {}/ on {node}. There, as root, run\n  \
               bossctl reload --wait\n",
            date(was_valid_until),
            to.display(),
            installed().display(),
        ),
    )
}

/// Writes a bundle with a new certificate and a new key to the directory of the authority. The key
/// in use is only on the server. The bundle has no configuration, so that the one on the server
/// stays.
fn renew_bundle(
    authority: &Authority,
    identity: &Identity,
    request: &Issue<'_>,
    out: &mut dyn Write,
) -> Result<(), CaError> {
    let Issue { node, dir, addresses, .. } = *request;
    let name = format!("{node}.bundle");
    let file = dir.join(&name);
    if !is_missing(&file) && !is_renewal(&file, identity) {
        return Err(CaError::Exists { path: file });
    }
    let (made, key) = authority.issue(identity, addresses)?;
    let bundle = Bundle {
        ca: authority.pem.clone(),
        certificate: made.pem(),
        key: key.serialize_pem(),
        ..Bundle::default()
    };
    let instance = subject().name().map(str::to_owned);
    let archive = Archive { clusters: BTreeMap::from([(instance, bundle)]) };
    Replacement::write(&file, &archive.bytes(), SECRET)?.put_in_place()?;
    say(
        out,
        &format!(
            "Issued a new certificate for {identity}, with a new key, valid for {NODE_YEARS} years, \
             in {}.\n\
             Next: copy it to {node}. There, as root, run\n  \
               bossctl install-bundle --force {name}\n  \
               bossctl reload --wait\n\
             Then remove all copies, because they contain the private key of {node}.\n",
            file.display(),
        ),
    )
}

/// Returns whether the file is a bundle of an earlier renewal for this node. Nothing is lost if a
/// newer one replaces it.
fn is_renewal(file: &Path, identity: &Identity) -> bool {
    let Ok(Archive { clusters }) = Archive::read(file) else { return false };
    clusters.values().all(|bundle| {
        bundle.config.is_none() && node_of(&bundle.certificate).is_some_and(|it| it == *identity)
    })
}

fn is_missing(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// Returns an error if the node does not trust the authority. In that case other nodes may not
/// trust it either, and the new certificate would be refused.
fn must_trust(nodes: &Path, authority: &Path) -> Result<(), CaError> {
    let known = read_certificates(nodes)?;
    let ours = read_certificates(authority)?.swap_remove(0);
    if known.contains(&ours) {
        return Ok(());
    }
    Err(CaError::NotRenewed {
        path: nodes.to_path_buf(),
        why: format!(
            "does not contain the certificate in {}; to change the authority, first put both the \
             old and the new certificate into ca.crt on every node, and reload all nodes",
            authority.display()
        ),
    })
}

fn must_be_of(
    path: &Path,
    certificate: &X509Certificate<'_>,
    identity: &Identity,
) -> Result<(), CaError> {
    let names = names(certificate);
    let is_ours =
        |name: &GeneralName<'_>| matches!(name, GeneralName::URI(uri) if *uri == identity.uri());
    if names.iter().any(is_ours) {
        return Ok(());
    }
    let why = format!("is not a certificate of {identity}; issue one with `bossctl ca issue`");
    Err(CaError::NotRenewed { path: path.to_path_buf(), why })
}

/// Returns the additional addresses of a certificate, without the names that every certificate has.
fn further_addresses(certificate: &X509Certificate<'_>, identity: &Identity) -> Vec<String> {
    let own = identity.dns_name();
    let further = names(certificate).into_iter().filter_map(|name| match name {
        GeneralName::DNSName(dns) if *dns != own => Some(dns.to_owned()),
        GeneralName::IPAddress(bytes) => Some(address(bytes)),
        _ => None,
    });
    further.collect()
}

fn names<'a>(certificate: &'a X509Certificate<'_>) -> Vec<GeneralName<'a>> {
    let names = certificate.subject_alternative_name().ok().flatten();
    names.map_or_default(|names| names.value.general_names.clone())
}

/// Returns the public key of the node. If the copy of its private key was removed here, as `ca issue`
/// advises, the old certificate has the public key.
fn existing_key(
    path: &Path,
    certificate: &X509Certificate<'_>,
) -> Result<SubjectPublicKeyInfo, CaError> {
    if is_missing(path) {
        return Ok(SubjectPublicKeyInfo::from_der(certificate.public_key().raw)?);
    }
    Ok(SubjectPublicKeyInfo::from_der(&key_at(path)?.subject_public_key_info())?)
}

fn key_at(path: &Path) -> Result<KeyPair, CaError> {
    KeyPair::from_pem(&read(path)?).map_err(|_| CaError::NotRenewed {
        path: path.to_path_buf(),
        why: "contains no readable key; create a new one with --new-key".to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{PermissionsExt, symlink};
    use std::path::PathBuf;

    use super::super::{init, issue, now};
    use super::*;

    struct IssuedFiles {
        home: tempfile::TempDir,
    }

    impl IssuedFiles {
        /// An authority and the node beta, which has two additional addresses.
        fn new() -> Self {
            let issued = Self { home: tempfile::tempdir().expect("a directory") };
            init(&issued.ca(), "web", &mut io::sink()).expect("made");
            let addresses = ["10.0.0.2".to_owned(), "beta.example.org".to_owned()];
            let request =
                Issue { node: "beta", dir: &issued.ca(), to: None, addresses: &addresses };
            issue(&request, &mut io::sink()).expect("issued");
            issued
        }

        fn ca(&self) -> PathBuf {
            self.home.path().join("boss-ca")
        }

        fn file(&self, name: &str) -> PathBuf {
            self.ca().join("beta").join(name)
        }

        fn renew(&self, key: RenewKey) -> Result<String, CaError> {
            self.renew_from(&self.ca(), "beta", key)
        }

        fn renew_from(&self, dir: &Path, node: &str, key: RenewKey) -> Result<String, CaError> {
            let mut out = Vec::new();
            let to = self.ca().join("beta");
            let request = Issue { node, dir, to: Some(&to), addresses: &[] };
            renew(&request, key, &mut out)?;
            Ok(String::from_utf8(out).expect("text"))
        }

        /// Returns the serial number, the names and the public key.
        fn certificate(&self) -> (Vec<u8>, String, Vec<u8>) {
            let path = self.file("node.crt");
            let der = read_certificates(&path).expect("there").swap_remove(0);
            let parsed = parse(&path, &der).expect("sound");
            assert!(parsed.validity().not_after.timestamp() > now());
            let key = parsed.public_key().subject_public_key.data.to_vec();
            (parsed.raw_serial().to_vec(), super::super::show::names_of(&parsed), key)
        }

        fn mode(&self, name: &str) -> u32 {
            fs::metadata(self.file(name)).expect("there").permissions().mode() & 0o777
        }
    }

    #[test]
    fn a_renewed_certificate_has_the_key_and_the_names_of_the_old_one() {
        let issued = IssuedFiles::new();
        let (before, key) =
            (issued.certificate(), fs::read(issued.file("node.key")).expect("there"));
        let said = issued.renew(RenewKey::Keep).expect("renewed");
        assert!(said.contains("for its existing key") && said.contains("bossctl reload"), "{said}");
        let after = issued.certificate();
        assert_ne!(before.0, after.0, "another certificate");
        assert_eq!((&before.1, &before.2), (&after.1, &after.2));
        assert!(after.1.contains("10.0.0.2") && after.1.contains("beta.example.org"), "{after:?}");
        assert_eq!(fs::read(issued.file("node.key")).expect("there"), key);
        assert!(!issued.file("node.crt.new").exists());
        assert_eq!((issued.mode("node.crt"), issued.mode("node.key")), (0o644, 0o600));
    }

    #[test]
    fn a_certificate_is_renewed_after_the_copy_of_the_key_was_removed() {
        let issued = IssuedFiles::new();
        let before = issued.certificate();
        fs::remove_file(issued.file("node.key")).expect("there");
        issued.renew(RenewKey::Keep).expect("renewed");
        let after = issued.certificate();
        assert_ne!(before.0, after.0, "another certificate");
        assert_eq!(before.2, after.2, "for the key on the server");
    }

    #[test]
    fn a_node_without_files_here_gets_a_new_bundle_which_a_second_run_replaces() {
        let issued = IssuedFiles::new();
        let renew_alpha = || {
            let mut out = Vec::new();
            let request = Issue { node: "alpha", dir: &issued.ca(), to: None, addresses: &[] };
            renew(&request, RenewKey::Keep, &mut out)?;
            Ok::<_, CaError>(String::from_utf8(out).expect("text"))
        };
        let file = issued.ca().join("alpha.bundle");
        // A killed run leaves this file.
        fs::write(issued.ca().join("alpha.bundle.new"), "half").expect("ours");
        let said = renew_alpha().expect("a bundle");
        assert!(said.contains("bossctl install-bundle --force alpha.bundle"), "{said}");
        assert!(said.contains("bossctl reload --wait"), "{said}");
        let read = || {
            let archive = Archive::read(&file).expect("a bundle");
            archive.clusters.into_values().next().expect("it has one cluster")
        };
        let first = read();
        let identity = super::super::check_bundle(&first).expect("sound");
        assert_eq!((identity.node(), first.config), ("alpha", None));
        assert_eq!(fs::metadata(&file).expect("there").permissions().mode() & 0o777, 0o600);
        renew_alpha().expect("another bundle");
        let second = read();
        assert_ne!(second.key, first.key);
        assert!(!issued.ca().join("alpha.bundle.new").exists());

        // Everything else under this name stays.
        let with_config = Bundle { config: Some("[cluster]\n".to_owned()), ..second };
        for other in [Archive::from(with_config).bytes(), b"notes".to_vec()] {
            fs::write(&file, &other).expect("ours");
            assert!(matches!(renew_alpha(), Err(CaError::Exists { .. })));
            assert_eq!(fs::read(&file).expect("there"), other);
        }
    }

    #[test]
    fn with_another_key_both_files_change_and_belong_together() {
        let issued = IssuedFiles::new();
        let before = issued.certificate();
        issued.renew(RenewKey::Another).expect("renewed");
        let after = issued.certificate();
        assert_ne!(before.2, after.2);
        let key = key_at(&issued.file("node.key")).expect("a key");
        assert_eq!(key.public_key_raw(), after.2);
        assert_eq!(issued.mode("node.key"), 0o600);
    }

    #[test]
    fn a_renewal_ignores_leftovers_of_a_crash_and_keeps_a_symlink() {
        let issued = IssuedFiles::new();
        fs::write(issued.file("node.crt.new"), "half").expect("ours");
        let elsewhere = issued.home.path().join("elsewhere.crt");
        fs::rename(issued.file("node.crt"), &elsewhere).expect("ours");
        symlink(&elsewhere, issued.file("node.crt")).expect("ours");
        let before = issued.certificate();
        issued.renew(RenewKey::Keep).expect("renewed");
        assert!(issued.file("node.crt").is_symlink());
        assert_ne!(issued.certificate().0, before.0);
    }

    #[test]
    fn a_renewal_of_unexpected_files_is_refused_and_overwrites_nothing() {
        let issued = IssuedFiles::new();
        let before = fs::read(issued.file("node.crt")).expect("there");
        let refused = |outcome: Result<String, CaError>, words: &str| {
            let text = outcome.expect_err(words).to_string();
            assert!(text.contains(words), "{text}");
            assert_eq!(fs::read(issued.file("node.crt")).expect("there"), before, "{words}");
        };
        refused(
            issued.renew_from(&issued.ca(), "gamma", RenewKey::Keep),
            "not a certificate of node gamma",
        );
        let other = issued.home.path().join("other-ca");
        init(&other, "web", &mut io::sink()).expect("made");
        refused(
            issued.renew_from(&other, "beta", RenewKey::Keep),
            "does not contain the certificate",
        );
        fs::write(issued.file("node.key"), "no key").expect("ours");
        refused(issued.renew(RenewKey::Keep), "--new-key");
        fs::remove_file(issued.file("node.crt")).expect("ours");
        let text = issued.renew(RenewKey::Keep).expect_err("none there").to_string();
        assert!(text.contains("cannot read"), "{text}");
    }

    #[test]
    fn a_new_authority_can_renew_while_ca_crt_contains_both() {
        let issued = IssuedFiles::new();
        let other = issued.home.path().join("other-ca");
        init(&other, "web", &mut io::sink()).expect("made");
        let both =
            [issued.ca(), other.clone()].map(|dir| read(&dir.join("ca.crt")).expect("there"));
        fs::write(issued.file("ca.crt"), both.concat()).expect("ours");
        issued.renew_from(&other, "beta", RenewKey::Keep).expect("renewed by the new one");
        let new = read_certificates(&other.join("ca.crt")).expect("there").swap_remove(0);
        let leaf = read_certificates(&issued.file("node.crt")).expect("there").swap_remove(0);
        let (new, leaf) =
            (parse(&other, &new).expect("sound"), parse(&other, &leaf).expect("sound"));
        let signed = ring::signature::UnparsedPublicKey::new(
            &ring::signature::ECDSA_P256_SHA256_ASN1,
            &*new.public_key().subject_public_key.data,
        );
        signed.verify(leaf.tbs_certificate.as_ref(), &leaf.signature_value.data).expect("signed");
    }
}
