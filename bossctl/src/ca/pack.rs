//! `bossctl ca issue --bundle`: writes all files of a node into one bundle, and checks a bundle
//! before it is installed.

use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use control::identity::{Identity, NameOf, check_name};
use rcgen::KeyPair;
use x509_parser::pem::Pem;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

use super::several::below;
use super::{
    Authority, CA_CERTIFICATE, CaError, Issue, NODE_YEARS, authority_in, now, refuse_to_overwrite,
    say,
};
use crate::bundle::{Archive, Bundle, is_hook, is_no_member, refuse_wrong};
use crate::cluster_files::{ClusterFiles, hook_remarks, read_clusters};

/// What a bundle is to contain besides the certificates.
#[derive(Clone, Copy, Debug, Default)]
pub struct Content<'a> {
    /// A cluster.toml, or a directory with the files of the clusters.
    pub config: Option<&'a Path>,
    /// The name of the only cluster that is wanted, if the server has several.
    pub instance: Option<&'a str>,
}

/// A cluster for a bundle.
struct ClusterToPack {
    /// `None` if the server has only one.
    name: Option<String>,
    /// Its files, with the path of its cluster.toml for messages.
    files: Option<(ClusterFiles, PathBuf)>,
}

/// Issues the certificates of a node and writes them into a bundle, with the configuration if one is
/// given. bossd checks the configuration first. Clusters that do not have the node are left out.
pub fn issue_bundle(
    request: &Issue<'_>,
    file: &Path,
    content: &Content<'_>,
    out: &mut dyn Write,
) -> Result<(), CaError> {
    let clusters = clusters(request.dir, content)?;
    refuse_to_overwrite(&[file])?;
    let several = clusters.len() > 1;
    let (mut archive, mut issued, mut left_out) = (Archive::default(), Vec::new(), Vec::new());
    let mut remarks = Vec::new();
    for cluster in clusters {
        match pack(request, &cluster) {
            Ok((identity, bundle)) => {
                issued.push(identity.to_string());
                let with_hooks = cluster.files.filter(|_| content.config.is_some_and(Path::is_dir));
                remarks.extend(with_hooks.iter().flat_map(|(_, config)| hook_remarks(config)));
                archive.clusters.insert(cluster.name, bundle);
            }
            Err(error) if several && is_no_member(&error) => {
                left_out.push((cluster.name.unwrap_or_default(), error));
            }
            Err(error) => return Err(error),
        }
    }
    if issued.is_empty()
        && let Some((_, error)) = left_out.pop()
    {
        return Err(error);
    }
    archive.write(file).map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => CaError::Exists { path: file.to_path_buf() },
        _ => CaError::Write { path: file.to_path_buf(), source },
    })?;
    let left_out = left_out.into_iter().map(|(name, _)| {
        format!("The cluster {name} is left out, because {} is no member of it.\n", request.node)
    });
    let (name, node) = (file.file_name().unwrap_or_default().display(), request.node);
    say(
        out,
        &format!(
            "Issued a certificate for {}, valid for {NODE_YEARS} years, in {}.\n{}\
             Next: copy it to {node}. There, as root, run\n  \
               bossctl install-bundle {name}\n\
             Then remove all copies, because they contain the private key of {node}.\n",
            issued.join(" and "),
            file.display(),
            left_out.chain(remarks).collect::<String>(),
        ),
    )
}

/// Returns the clusters that the bundle is to contain, at least one.
fn clusters(authorities: &Path, content: &Content<'_>) -> Result<Vec<ClusterToPack>, CaError> {
    let instance = content.instance.map(str::to_owned);
    let Some(path) = content.config else {
        let names = below(authorities);
        let is_one = instance.is_some() || authorities.join(CA_CERTIFICATE).exists();
        let names: Vec<_> = if is_one || names.is_empty() {
            vec![instance]
        } else {
            names.into_iter().map(Some).collect()
        };
        return Ok(names.into_iter().map(|name| ClusterToPack { name, files: None }).collect());
    };
    let unusable = |source| CaError::Config { source };
    let mut found = read_clusters(path).map_err(unusable)?;
    if instance.is_some() {
        let wanted = found.remove(&instance).map(|files| (instance.clone(), files));
        // Files without a name can be those of any instance.
        let wanted = wanted.or_else(|| Some((None, found.remove(&None::<String>)?)));
        let Some((name, files)) = wanted else {
            let what = format!("{}: it has no cluster with this name", path.display());
            return Err(unusable(io::Error::new(ErrorKind::NotFound, what)));
        };
        let files = (files, config_of(path, name.as_deref()));
        return Ok(vec![ClusterToPack { name: instance, files: Some(files) }]);
    }
    let clusters = found.into_iter().map(|(name, files)| {
        let config = config_of(path, name.as_deref());
        ClusterToPack { name, files: Some((files, config)) }
    });
    Ok(clusters.collect())
}

/// Returns the cluster.toml at or below a path.
fn config_of(path: &Path, cluster: Option<&str>) -> PathBuf {
    match cluster {
        _ if !path.is_dir() => path.to_owned(),
        Some(cluster) => path.join(cluster).join("cluster.toml"),
        None => path.join("cluster.toml"),
    }
}

/// Issues a certificate of one cluster, and checks its files for this node.
fn pack(request: &Issue<'_>, cluster: &ClusterToPack) -> Result<(Identity, Bundle), CaError> {
    let Issue { node, dir, addresses, .. } = *request;
    if let Some(name) = &cluster.name {
        check_name(NameOf::Cluster, name)?;
    }
    let authority = Authority::open(&authority_in(dir, cluster.name.as_deref())?)?;
    let identity = Identity::new(&authority.cluster, node)?;
    let (made, key) = authority.issue(&identity, addresses)?;
    let mut bundle = Bundle {
        ca: authority.pem,
        certificate: made.pem(),
        key: key.serialize_pem(),
        ..Bundle::default()
    };
    let Some((files, config)) = &cluster.files else { return Ok((identity, bundle)) };
    if let Some(name) = files.hooks.keys().find(|name| !is_hook(name)) {
        let what = format!("{}: the name of the hook {name} is too long", config.display());
        return Err(CaError::Config { source: io::Error::other(what) });
    }
    bundle.config = Some(files.config.clone());
    bundle.node = files.nodes.get(node).cloned();
    bundle.hooks.clone_from(&files.hooks);
    refuse_wrong(&bundle, node, config)?;
    Ok((identity, bundle))
}

/// Returns the node of a bundle, or the reason why the bundle cannot be used.
pub fn check_bundle(bundle: &Bundle) -> Result<Identity, String> {
    let authority = certificate_in(&bundle.ca).ok_or("its ca.crt contains no certificate")?;
    let node = certificate_in(&bundle.certificate).ok_or("its node.crt contains no certificate")?;
    let parse = |der| X509Certificate::from_der(der).map(|(_, parsed)| parsed);
    let unreadable = |_| "a certificate in it cannot be read".to_owned();
    let authority = parse(&authority.contents).map_err(unreadable)?;
    let node = parse(&node.contents).map_err(unreadable)?;
    let key =
        KeyPair::from_pem(&bundle.key).map_err(|_| "its node.key contains no readable key")?;
    if *node.public_key().subject_public_key.data != *key.public_key_raw() {
        return Err("its node.key does not match its node.crt".to_owned());
    }
    if node.issuer() != authority.subject() {
        return Err("its node.crt was not issued by the authority in its ca.crt".to_owned());
    }
    if node.validity().not_after.timestamp() < now() {
        return Err("its certificate has expired".to_owned());
    }
    identity_in(&node).ok_or_else(|| "its node.crt does not name a node".to_owned())
}

/// Returns the node of the first certificate in a text, or `None` if it has no certificate.
pub fn node_of(text: &str) -> Option<Identity> {
    let pem = certificate_in(text)?;
    identity_in(&X509Certificate::from_der(&pem.contents).ok()?.1)
}

/// Returns whether the first certificate in a text is for this key.
pub fn is_for_key(text: &str, key: &KeyPair) -> bool {
    let Some(pem) = certificate_in(text) else { return false };
    let parsed = X509Certificate::from_der(&pem.contents);
    parsed.is_ok_and(|(_, it)| *it.public_key().subject_public_key.data == *key.public_key_raw())
}

fn identity_in(certificate: &X509Certificate<'_>) -> Option<Identity> {
    let names = certificate.subject_alternative_name().ok().flatten()?;
    names.value.general_names.iter().find_map(|name| match name {
        GeneralName::URI(uri) => Identity::parse_uri(uri).ok(),
        _ => None,
    })
}

fn certificate_in(text: &str) -> Option<Pem> {
    let mut found = Pem::iter_from_buffer(text.as_bytes()).filter_map(Result::ok);
    found.find(|pem| pem.label == "CERTIFICATE")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ca::{init, init_all};
    use crate::cluster_files::HookFile;

    #[test]
    fn a_bundle_is_for_its_node_and_a_mixed_one_is_refused() {
        let home = tempfile::tempdir().expect("a directory");
        let mut out = Vec::new();
        let issued = |authority: &str, node: &str, out: &mut Vec<u8>| {
            let dir = home.path().join(authority);
            drop(init(&dir, authority, out));
            let file = home.path().join(format!("{authority}-{node}.bundle"));
            let request = Issue { node, dir: &dir, to: None, addresses: &[] };
            let alone = Content::default();
            issue_bundle(&request, &file, &alone, out).expect("issued");
            assert!(matches!(
                issue_bundle(&request, &file, &alone, out),
                Err(CaError::Exists { .. })
            ));
            let archive = Archive::read(&file).expect("a bundle");
            archive.clusters.into_values().next().expect("it has one cluster")
        };
        let alpha = issued("web", "alpha", &mut out);
        let beta = issued("web", "beta", &mut out);
        let other = issued("db", "alpha", &mut out);
        let told = String::from_utf8(out).expect("text");
        assert!(told.contains("bossctl install-bundle web-alpha.bundle"), "{told}");
        let identity = check_bundle(&alpha).expect("sound");
        assert_eq!((identity.cluster(), identity.node()), ("web", "alpha"));
        let mixed = Bundle { key: beta.key, ..alpha.clone() };
        assert!(check_bundle(&mixed).expect_err("mixed").contains("does not match"));
        let mixed = Bundle { ca: other.ca, ..alpha.clone() };
        assert!(check_bundle(&mixed).expect_err("mixed").contains("not issued by the authority"));
        let empty = Bundle { certificate: String::new(), ..alpha };
        assert!(check_bundle(&empty).expect_err("empty").contains("no certificate"));
    }

    #[test]
    fn a_bundle_has_the_files_of_its_node_in_each_cluster() {
        let home = tempfile::tempdir().expect("a directory");
        let (dir, config) = (home.path().join("boss-ca"), home.path().join("boss-import"));
        let names = ["db", "web"].map(str::to_owned);
        init_all(&dir, &names, &mut io::sink()).expect("made");
        for name in &names {
            let member = "[[member]]\nname = \"alpha\"\naddress = \"10.0.0.1:26770\"\n";
            let files = ClusterFiles {
                config: format!("[cluster]\nname = \"{name}\"\n{member}"),
                nodes: ["alpha", "beta"]
                    .map(|node| (node.to_owned(), format!("[node]\nname = \"{node}\"\n")))
                    .into(),
                hooks: [("50-job".to_owned(), HookFile::program("#!/bin/sh\n".to_owned()))].into(),
            };
            files.write(&config.join(name)).expect("written");
        }
        let request = Issue { node: "alpha", dir: &dir, to: None, addresses: &[] };
        let packed = |file: &str, content: Content<'_>| {
            let file = home.path().join(file);
            issue_bundle(&request, &file, &content, &mut io::sink())?;
            Ok::<_, CaError>(Archive::read(&file).expect("a bundle").clusters)
        };
        let all = Content { config: Some(&config), instance: None };
        let clusters = packed("all", all).expect("issued");
        assert!(clusters.keys().flatten().eq(&names), "{clusters:?}");
        for (name, bundle) in &clusters {
            assert_eq!(
                check_bundle(bundle).expect("sound").cluster(),
                name.as_deref().expect("one")
            );
            assert_eq!(bundle.node.as_deref(), Some("[node]\nname = \"alpha\"\n"));
            assert_eq!(bundle.hooks.len(), 1);
        }
        let web = packed("web", Content { instance: Some("web"), ..all }).expect("issued");
        assert!(web.keys().flatten().eq(["web"]), "{web:?}");
        let alone = config.join("db/cluster.toml");
        let one = Content { config: Some(&alone), instance: None };
        assert!(matches!(packed("one", one), Err(CaError::SeveralAuthorities { .. })));
        let one = packed("one", Content { instance: Some("db"), ..one }).expect("issued");
        assert!(one.values().all(|bundle| bundle.node.is_none() && bundle.config.is_some()));
        let other = packed("other", Content { instance: Some("mail"), ..all });
        assert!(matches!(other, Err(CaError::Config { .. })));
        assert_eq!(packed("bare", Content::default()).expect("issued").len(), 2);
    }
}
