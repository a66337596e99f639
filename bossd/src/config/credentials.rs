//! Certificates and key as credentials of the unit (`LoadCredential=`, systemd.exec(5)). A file in
//! `$CREDENTIALS_DIRECTORY` replaces the file of the same name at the default path. A path that the
//! configuration sets to anything else is used as it is.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use super::places::{file_of_instance, instance_of};

/// The service manager sets this variable for this process only.
const DIRECTORY: &str = "CREDENTIALS_DIRECTORY";

/// Takes the place of that variable in a check.
static OF_UNIT: OnceLock<PathBuf> = OnceLock::new();

/// Lets this process, which checks the configuration in `file`, read the credentials of the running unit
/// with that configuration.
pub fn use_credentials_of_unit(file: &Path) {
    if let Some(directory) = directory_of_unit(file) {
        let _ = OF_UNIT.set(directory);
    }
}

fn directory_of_unit(file: &Path) -> Option<PathBuf> {
    let file = std::path::absolute(file).ok()?;
    let unit = match instance_of(&file) {
        Some(name) => format!("bossd@{name}.service"),
        None => (Ok(file) == file_of_instance("")).then(|| "bossd.service".to_owned())?,
    };
    Some(Path::new("/run/credentials").join(unit))
}

/// Returns the file to read for the configured path `given`.
pub(super) fn or_file(given: PathBuf, usual: &str) -> PathBuf {
    let directory =
        std::env::var_os(DIRECTORY).map(PathBuf::from).or_else(|| OF_UNIT.get().cloned());
    let credential = directory.and_then(|directory| in_place_of(&given, usual, &directory));
    credential.filter(|path| path.exists()).unwrap_or(given)
}

fn in_place_of(given: &Path, usual: &str, directory: &Path) -> Option<PathBuf> {
    let usual = Path::new(usual);
    (given == usual).then(|| directory.join(usual.file_name().unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_configuration_of_a_unit_is_checked_with_its_credentials() {
        for (file, directory) in [
            ("/etc/boss/cluster.toml", Some("/run/credentials/bossd.service")),
            ("/etc/boss@db/cluster.toml", Some("/run/credentials/bossd@db.service")),
            ("/root/cluster.toml", None),
        ] {
            assert_eq!(directory_of_unit(Path::new(file)).as_deref(), directory.map(Path::new));
        }
    }

    #[test]
    fn a_credential_takes_the_place_of_the_usual_file_and_of_no_other() {
        let (usual, directory) = ("/etc/boss/tls/node.key", Path::new("/run/credentials/bossd"));
        let instead = in_place_of(Path::new(usual), usual, directory);
        assert_eq!(instead.as_deref(), Some(Path::new("/run/credentials/bossd/node.key")));
        assert_eq!(in_place_of(Path::new("/srv/node.key"), usual, directory), None);
    }
}
