//! `bossctl install-bundle`: installs the files of a new server from a bundle, and prints the next
//! steps.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use control::identity::Identity;

use crate::args::InstallBundle;
use crate::bundle::{self, Archive, Bundle, BundleError};
use crate::ca;
use crate::exit::{Exit, Failure, answer};
use crate::instances::{Daemon, Server, host_name};

/// A cluster in the bundle.
struct ClusterToInstall {
    identity: Identity,
    bundle: Bundle,
    /// The server can have others.
    is_instance: bool,
    /// Its directory on this server.
    to: PathBuf,
    /// There was a certificate before, so bossd may be running.
    had_certificate: bool,
    /// The node of that certificate, if it is another one.
    replaces: Option<Identity>,
}

pub fn install(args: &InstallBundle) -> Result<Exit, Failure> {
    let server = Server::this();
    let clusters = read(args, &server)?;
    let bundles: Vec<_> = clusters.iter().map(|it| (&it.bundle, it.to.as_path())).collect();
    let installed = bundle::install_all(&bundles, args.force)?;
    let mut told = String::new();
    for ClusterToInstall { identity, to, .. } in &clusters {
        let _ = writeln!(told, "Installed {identity}:");
        for file in installed.files.iter().filter(|file| file.starts_with(to)) {
            let _ = writeln!(told, "  {}", file.display());
        }
    }
    told.extend(clusters.iter().filter_map(left_behind));
    told.push_str(&another_name(&clusters, &server));
    let _ = writeln!(
        told,
        "Next: remove {}, which contains the private key, and run",
        args.file.display()
    );
    told.push_str(&next_steps(&clusters, &server));
    answer(&told)?;
    Ok(Exit::Done)
}

/// Reads the bundle. With `-i`, other clusters in it are left out.
fn read(args: &InstallBundle, server: &Server) -> Result<Vec<ClusterToInstall>, BundleError> {
    let no_bundle = |why| BundleError::NoBundle { path: args.file.clone(), why };
    let mut clusters = Vec::new();
    for (name, bundle) in Archive::read(&args.file)?.clusters {
        if name.is_some() && args.instance.is_some() && name != args.instance {
            continue;
        }
        let identity = ca::check_bundle(&bundle).map_err(|why| {
            no_bundle(match &name {
                Some(name) => format!("in the cluster {name}, {why}"),
                None => why,
            })
        })?;
        let is_instance = name.is_some();
        let to = match (&args.to, name) {
            (Some(to), Some(name)) => {
                let first = to.file_name().unwrap_or_default().display();
                to.with_file_name(format!("{first}@{name}"))
            }
            (Some(to), None) => to.clone(),
            (None, name) => {
                let name = name.as_ref().or(args.instance.as_ref());
                server.new_files(name.map(String::as_str))
            }
        };
        let had_certificate = to.join("tls/node.crt").exists();
        let replaces = bundle::installed_node(&to).filter(|before| *before != identity);
        clusters.push(ClusterToInstall {
            identity,
            bundle,
            is_instance,
            to,
            had_certificate,
            replaces,
        });
    }
    match &args.instance {
        Some(name) if clusters.is_empty() => Err(no_bundle(format!("it has no cluster {name}"))),
        _ => Ok(clusters),
    }
}

/// Returns a warning if the certificate of another node or cluster was replaced.
fn left_behind(cluster: &ClusterToInstall) -> Option<String> {
    let (before, now) = (cluster.replaces.as_ref()?, &cluster.identity);
    let mut text = format!("That has replaced the key and the certificate of {before}.\n");
    let mut files = bundle::not_replaced(&cluster.bundle, &cluster.to);
    if before.cluster() == now.cluster() {
        // All other files are the same on each server.
        files.retain(|file| file.ends_with("node.toml"));
    } else {
        let _ = writeln!(
            text,
            "A hook of {0} that runs for {1} gives the job of {0} a second boss.",
            before.cluster(),
            now.cluster()
        );
    }
    if !files.is_empty() {
        text.push_str("These files are still from that time. Correct or remove them first:\n");
        for file in files {
            let _ = writeln!(text, "  {}", file.display());
        }
    }
    Some(text)
}

/// Returns a remark if bossd would derive another node name from the host name.
fn another_name(clusters: &[ClusterToInstall], server: &Server) -> String {
    let host = host_name();
    let Some(node) = clusters.iter().map(|it| it.identity.node()).find(|node| *node != host) else {
        return String::new();
    };
    let mut text = format!(
        "The host name of this server is {host}. If this is the wrong bundle, install the one for \
         {host} with --force."
    );
    let first = server.new_files(None);
    let unnamed = clusters.iter().filter(|it| it.bundle.node.is_none()).map(|it| {
        // Instances of the earlier layout share the node.toml of the first cluster.
        let is_shared = it.to.parent() == Some(first.as_path());
        let directory = if is_shared { &first } else { &it.to };
        directory.join("node.toml").display().to_string()
    });
    let unnamed: Vec<_> = unnamed.collect();
    if !unnamed.is_empty() && unnamed.iter().all(|file| names_node(file, node)) {
        // As at each renewal.
        return String::new();
    }
    if !unnamed.is_empty() {
        let _ = write!(
            text,
            " If this server is to be node {node}, add this to {}:\n  [node]\n  name = \"{node}\"",
            unnamed.join(" and ")
        );
    }
    text + "\n"
}

/// Returns whether a node.toml has the line that gives it this name.
fn names_node(file: &str, node: &str) -> bool {
    let (text, line) =
        (std::fs::read_to_string(file).unwrap_or_default(), format!("name=\"{node}\""));
    text.lines().any(|it| it.replace([' ', '\t'], "").starts_with(&line))
}

/// Returns the commands that check the files and use them.
fn next_steps(clusters: &[ClusterToInstall], server: &Server) -> String {
    let instances = clusters.iter().filter_map(|it| match server.with_files(&it.to) {
        Some(daemon @ Daemon::Instance(_)) => Some((daemon, it)),
        _ => None,
    });
    let instances: Vec<_> = instances.collect();
    if !instances.is_empty() {
        return start_instances(&instances, server);
    }
    let [ClusterToInstall { is_instance: false, bundle, to, had_certificate, .. }] = clusters
    else {
        let check = |it: &ClusterToInstall| {
            format!("  bossd --check {}\n", it.to.join("cluster.toml").display())
        };
        return clusters.iter().map(check).collect::<Vec<_>>().concat();
    };
    if let Some(name) = bundle::witness_of(to) {
        return start_witness(&name, *had_certificate, to);
    }
    let earlier = to.strip_prefix("/etc/boss").ok().filter(|name| name.iter().count() == 1);
    match earlier {
        None => start(*had_certificate, &to.join("cluster.toml")),
        Some(name) => {
            let name = name.display().to_string();
            start_of_earlier_layout(&name, *had_certificate, bundle.config.is_some())
        }
    }
}

/// Returns the next steps for a server with a single cluster.
fn start(had_certificate: bool, config: &Path) -> String {
    let missing = "Copy cluster.toml from another server first: the bundle does not contain it.\n";
    let missing = if config.exists() { "" } else { missing };
    let next = reload_or_start(had_certificate, "bossctl reload --wait", "bossd");
    let is_usual = config == Path::new("/etc/boss/cluster.toml");
    let file = if is_usual { String::new() } else { format!(" {}", config.display()) };
    format!("  bossd --check{file}\n{next}{missing}")
}

/// Returns the next steps for a machine that is the witness of many clusters.
fn start_witness(name: &str, had_certificate: bool, to: &Path) -> String {
    let unit = format!("bossd-witness@{name}");
    let next = reload_or_start(had_certificate, &format!("systemctl reload {unit}"), &unit);
    let missing = "Create its node.toml first: see \"Many clusters\" in boss-witness(7).\n";
    let missing = if to.join("node.toml").exists() { "" } else { missing };
    format!("  bossd --check {}\n{next}{missing}", to.join("cluster.toml").display())
}

/// A server that had a certificate before usually runs bossd, which uses the new one after a
/// reload.
fn reload_or_start(had_certificate: bool, reload: &str, unit: &str) -> String {
    let start = format!("systemctl enable --now {unit}\n");
    if had_certificate {
        format!("  {reload}\nor, if bossd is not running:\n  {start}")
    } else {
        format!("  {start}")
    }
}

/// Returns the next steps for several clusters on a server (bossd(8), SEVERAL CLUSTERS ON ONE
/// SERVER).
fn start_instances(instances: &[(Daemon, &ClusterToInstall)], server: &Server) -> String {
    let (mut checks, mut reloads, mut remarks) = (String::new(), String::new(), String::new());
    let (mut old, mut new) = (Vec::new(), Vec::new());
    for (daemon, cluster) in instances {
        let name = daemon.name().unwrap_or_default();
        let _ = writeln!(checks, "  bossd --instance {name} --check");
        if cluster.had_certificate {
            let _ = writeln!(reloads, "  bossctl -i {name} reload --wait");
            old.push(daemon.unit());
        } else {
            new.push(daemon.unit());
        }
        let config = cluster.to.join("cluster.toml");
        if !config.exists() {
            let config = config.display();
            let _ =
                writeln!(remarks, "Copy {config} from another server first: it is missing here.");
        }
        remarks.push_str(&overlooked(server, daemon));
    }
    let start = |units: Vec<String>| match units.join(" ") {
        units if units.is_empty() => String::new(),
        units => format!("  systemctl enable --now {units}\n"),
    };
    let or = if old.is_empty() { "" } else { "or, if bossd is not running:\n" };
    format!("{checks}{}{reloads}{or}{}{remarks}", start(new), start(old))
}

/// Returns a remark if bossd reads the configuration of an earlier version instead of the new files.
pub(super) fn overlooked(server: &Server, daemon: &Daemon) -> String {
    let earlier = server.earlier_config(daemon);
    let remark = |earlier: PathBuf| {
        format!("{} still reads {}: move that file away first.\n", daemon.unit(), earlier.display())
    };
    earlier.map_or_default(remark)
}

/// Returns the next steps for an instance whose directories are set in its configuration.
fn start_of_earlier_layout(name: &str, had_certificate: bool, has_config: bool) -> String {
    let config = if has_config {
        format!("  mv /etc/boss/{name}/cluster.toml /etc/boss/{name}.toml\n")
    } else {
        String::new()
    };
    let unit = format!("bossd@{name}");
    let next = reload_or_start(had_certificate, &format!("systemctl reload {unit}"), &unit);
    format!(
        "{config}  bossd --check /etc/boss/{name}.toml\n{next}\
         {name}.toml must set the directories and the [tls] files of this instance. With --to \
         /etc/boss@{name} instead, bossd finds them by itself.\n"
    )
}
