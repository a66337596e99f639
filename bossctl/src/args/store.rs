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
    /// Configuration with the store [default: /etc/boss/cluster.toml]
    pub file: Option<PathBuf>,
    /// Try out the store with this address instead, such as s3:https://HOST/BUCKET/KEY
    #[arg(long, value_name = "ADDRESS")]
    pub address: Option<String>,
    /// Try out the credentials in FILE
    #[arg(long, value_name = "FILE")]
    pub credentials: Option<PathBuf>,
    /// Trust the authorities in FILE
    #[arg(long, value_name = "FILE")]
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
    fn each_option_of_a_check_can_stand_alone() {
        let line = |line: &str| read(line.split(' ').map(OsString::from));
        assert_eq!(line("bossctl store").expect_err("no verb").exit(), Exit::Usage);
        for right in [
            "bossctl store check",
            "bossctl store check --credentials key",
            "bossctl store check --ca ca.crt",
            "bossctl -i db store check --address s3:x",
            "bossctl store check --address s3:x --credentials key --json",
        ] {
            assert!(line(right).is_ok(), "{right}");
        }
    }
}
