//! The arguments of `bossctl store`.

use std::path::PathBuf;

use clap::Subcommand;

#[derive(Debug, Subcommand)]
pub enum Store {
    /// Try out a store with bossd before it has the third vote; no running daemon is needed
    Check(StoreCheck),
}

#[derive(Debug, clap::Args)]
pub struct StoreCheck {
    #[arg(from_global)]
    pub instance: Option<String>,
    /// Configuration with the store [default: /etc/boss/cluster.toml]
    pub file: Option<PathBuf>,
    /// Try out the store with this address instead, such as s3:https://HOST/BUCKET/KEY
    #[arg(long, value_name = "ADDRESS")]
    pub address: Option<String>,
    /// With --address: read the credentials from FILE, and no configuration
    #[arg(long, value_name = "FILE", requires = "address", conflicts_with = "file")]
    pub credentials: Option<PathBuf>,
    /// With --address: trust the authorities in FILE, and read no configuration
    #[arg(long, value_name = "FILE", requires = "address", conflicts_with = "file")]
    pub ca: Option<PathBuf>,
    /// Print the result and its text as JSON
    #[arg(long)]
    pub json: bool,
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::super::read;
    use crate::exit::Exit;

    #[test]
    fn credentials_are_for_an_address_and_then_no_file_is_read() {
        let line = |line: &str| read(line.split(' ').map(OsString::from));
        for wrong in [
            "bossctl store",
            "bossctl store check --credentials key",
            "bossctl store check --ca ca.crt",
            "bossctl store check --address s3:x --credentials key cluster.toml",
        ] {
            assert_eq!(line(wrong).expect_err(wrong).exit(), Exit::Usage, "{wrong}");
        }
        for right in [
            "bossctl store check",
            "bossctl -i db store check --address s3:x",
            "bossctl store check --address s3:x --credentials key --json",
        ] {
            assert!(line(right).is_ok(), "{right}");
        }
    }
}
