//! The arguments of `bossctl member`.

use clap::Subcommand;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use control::model::Kind;

use super::texts;

#[derive(Debug, Subcommand)]
pub enum Member {
    /// List the members with their addresses, versions and certificates
    List(MemberList),
    /// Add a member; it is an observer until it has caught up
    Add(MemberAdd),
    /// Remove a member
    Remove(MemberRemove),
    /// Make a member a voter, a witness or an observer
    SetKind(MemberSetKind),
    /// Set the address at which the others reach a member
    SetAddress(MemberSetAddress),
}

#[derive(Debug, clap::Args)]
pub struct MemberList {
    /// List only the members and observers with these names; `*` stands for any text
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,
    /// List only those of this kind
    #[arg(long, value_name = "KIND", value_parser = kinds())]
    pub kind: Option<Kind>,
    /// List only those with a problem, such as a lost connection
    #[arg(long)]
    pub trouble: bool,
    /// Print the members as JSON
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, clap::Args)]
pub struct MemberAdd {
    /// Name of the new member, as in its certificate
    #[arg(value_parser = texts::node)]
    pub name: String,
    /// Where the others reach it: an address or a host name, and a port
    pub address: String,
    /// What it becomes when it has caught up
    #[arg(long, value_name = "KIND", default_value = "voter", value_parser = kinds())]
    pub kind: Kind,
    /// From 1 to 254; the voter with the highest priority is preferred as boss [default: 100]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=254))]
    pub priority: Option<u8>,
}

#[derive(Debug, clap::Args)]
pub struct MemberRemove {
    /// Name of the member
    #[arg(value_parser = texts::node)]
    pub node: String,
}

#[derive(Debug, clap::Args)]
pub struct MemberSetKind {
    /// Name of the member
    #[arg(value_parser = texts::node)]
    pub node: String,
    /// What it becomes
    #[arg(value_parser = kinds())]
    pub kind: Kind,
}

#[derive(Debug, clap::Args)]
pub struct MemberSetAddress {
    /// Name of the member
    #[arg(value_parser = texts::node)]
    pub node: String,
    /// An address or a host name, and a port
    pub address: String,
}

/// Parses the kind of a member, and lists the kinds for help and completions.
pub(super) fn kinds() -> impl TypedValueParser<Value = Kind> {
    PossibleValuesParser::new(["voter", "witness", "observer"]).map(|word| match word.as_str() {
        "witness" => Kind::Witness,
        "observer" => Kind::Observer,
        _ => Kind::Voter,
    })
}
