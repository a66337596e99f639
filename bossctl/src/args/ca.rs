//! The arguments of `bossctl ca` and `bossctl install-bundle`.

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub enum Ca {
    /// Create the certificate authority of a new cluster
    Init {
        /// Name of the cluster, as in cluster.toml; several get an authority each
        #[arg(value_name = "CLUSTER", required = true)]
        clusters: Vec<String>,
        /// Directory for the authority's certificate and key; keep it away from the servers
        #[arg(long, value_name = "DIR", default_value = "boss-ca")]
        dir: PathBuf,
    },
    /// Create the key and the certificate of a node
    Issue {
        #[arg(from_global)]
        instance: Option<String>,
        /// Name of the node, as in cluster.toml
        node: String,
        /// Directory of the authority
        #[arg(long, value_name = "DIR", default_value = "boss-ca")]
        dir: PathBuf,
        /// Directory for the node's files [default: DIR/NODE]
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Write a single file instead, for `bossctl install-bundle` on the node
        #[arg(long, value_name = "FILE", conflicts_with = "out")]
        bundle: Option<PathBuf>,
        /// cluster.toml to include in the bundle, or a directory with the files of all clusters
        #[arg(long, value_name = "PATH", requires = "bundle")]
        config: Option<PathBuf>,
        /// Additional address or host name for the certificate, without a port; may be repeated
        #[arg(long = "address", value_name = "ADDRESS")]
        addresses: Vec<String>,
    },
    /// Replace the certificate of a node with a new one
    Renew {
        #[arg(from_global)]
        instance: Option<String>,
        /// Name of the node, as in cluster.toml
        node: String,
        /// Directory of the authority
        #[arg(long, value_name = "DIR", default_value = "boss-ca")]
        dir: PathBuf,
        /// Directory with the node's files [default: DIR/NODE]
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Create a new key as well
        #[arg(long)]
        new_key: bool,
        /// Additional address or host name for the certificate, without a port; may be repeated
        #[arg(long = "address", value_name = "ADDRESS")]
        addresses: Vec<String>,
    },
    /// Replace the certificate authority of a running cluster, on the member that has it
    Replace {
        #[arg(from_global)]
        instance: Option<String>,
        /// Directory of the authority, as in [tls] authority [default: /etc/boss/ca]
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
        /// Do it although a store has no vote, or observers are attached and will be locked out
        #[arg(long)]
        force: bool,
    },
    /// Show a certificate, or the certificates in a directory
    Show {
        #[arg(from_global)]
        instance: Option<String>,
        /// Certificate file or directory [default: /etc/boss/tls]
        path: Option<PathBuf>,
    },
}

#[derive(Debug, clap::Args)]
pub struct InstallBundle {
    #[arg(from_global)]
    pub instance: Option<String>,
    /// Bundle to install
    pub file: PathBuf,
    /// Replace existing files that differ
    #[arg(long)]
    pub force: bool,
    /// Directory to install into; those of several clusters get their names after an @ [default:
    /// /etc/boss]
    #[arg(long, value_name = "DIR")]
    pub to: Option<PathBuf>,
}
