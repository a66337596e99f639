//! What an import begins with, and what it results in.

use keepalived_conf::finding::Finding;
use keepalived_conf::model::Server;
use keepalived_conf::place::Place;

use crate::cluster_files::ClusterFiles;

/// The configuration of one server of keepalived.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Source {
    /// The name that the command line gives this server, or an `@NAME` in a file for several
    /// servers.
    pub name: Option<String>,
    /// This machine is this server, so its name, addresses and scripts are those of this machine.
    pub is_here: bool,
    pub server: Server,
}

/// The result for all servers.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Import {
    /// More than one if keepalived can have its instances on different servers. Each then becomes
    /// an instance of boss with its name.
    pub clusters: Vec<ImportedCluster>,
    /// A keepalived.conf that has only the load balancer, for `keepalived --check` beside boss.
    pub balancing: Option<String>,
    /// What is lost, new and repaired.
    pub findings: Vec<Finding>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedCluster {
    pub name: String,
    /// The instances of keepalived that it takes over.
    pub instances: Vec<String>,
    /// One for each known server. If there are two, a third vote is missing.
    pub members: Vec<ImportedMember>,
    pub files: ClusterFiles,
}

/// A server of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ImportedMember {
    pub name: String,
    /// `None`: no file says it, so an operator must.
    pub address: Option<String>,
    /// `None`: no file says it, so it is the default.
    pub priority: Option<u8>,
    /// The line that names this server.
    pub at: Option<Place>,
}
