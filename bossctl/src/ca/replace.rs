//! `bossctl ca replace`: creates a new authority beside the old one. bossd, on the member that signs
//! with this directory, then replaces the old one on all members. This only writes files.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use authority::{
    CA_CERTIFICATE, CA_KEY, NEXT_CERTIFICATE, NEXT_KEY, PREVIOUS_CERTIFICATE, RETIRED_CERTIFICATE,
};

use super::{Authority, CaError, init, read_certificates, say};

/// The new authority is created in this subdirectory. No node has such a name.
const TEMPORARY: &str = ".next";

/// Creates the new authority in `dir`.
pub fn replace(dir: &Path, out: &mut dyn Write) -> Result<(), CaError> {
    let old = Authority::open(dir)?;
    refuse_outdated(dir)?;
    let stages = [NEXT_CERTIFICATE, PREVIOUS_CERTIFICATE, RETIRED_CERTIFICATE];
    if let Some(path) = stages.iter().map(|file| dir.join(file)).find(|path| path.exists()) {
        let why = "is there: this authority is already being replaced; `bossctl status` shows which \
                   members it waits for";
        return Err(CaError::NotRenewed { path, why: why.to_owned() });
    }
    let temporary = dir.join(TEMPORARY);
    let failed = |source| CaError::Write { path: dir.to_path_buf(), source };
    match fs::remove_dir_all(&temporary) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(failed(error)),
        _ => {}
    }
    init(&temporary, &old.cluster, &mut io::sink())?;
    // bossd begins when the certificate is there.
    fs::rename(temporary.join(CA_KEY), dir.join(NEXT_KEY))
        .and_then(|()| fs::rename(temporary.join(CA_CERTIFICATE), dir.join(NEXT_CERTIFICATE)))
        .and_then(|()| fs::remove_dir(&temporary))
        .and_then(|()| File::open(dir)?.sync_all())
        .map_err(failed)?;
    say(
        out,
        &format!(
            "Created a new authority of cluster {cluster} beside the old one, in {dir}.\n\
             If bossd on this server signs with this directory ([tls] authority), it now replaces \
             the old\n\
             one on every member, without a failover. This takes less than a minute if all members \
             are\n\
             connected; the log reports each step. Then keep a copy of {dir} in a safe place.\n\
             If no server signs with it, replace the authority by hand: see bossctl(8), AUTHORITY.\n",
            cluster = old.cluster,
            dir = dir.display(),
        ),
    )
}

/// Refuses the directory `ca` of a server that does not trust its authority. Nothing would happen now,
/// and the new files would start a replacement when the present authority is copied there.
fn refuse_outdated(dir: &Path) -> Result<(), CaError> {
    let (own, trust) = (dir.join(CA_CERTIFICATE), dir.with_file_name("tls").join(CA_CERTIFICATE));
    let Some(trusted) = read_certificates(&trust).ok().filter(|_| dir.ends_with("ca")) else {
        return Ok(());
    };
    if read_certificates(&own)?.iter().any(|certificate| trusted.contains(certificate)) {
        return Ok(());
    }
    let why = format!(
        "is not in {}, so this authority is outdated: copy the directory of the present one here, or \
         run this command on the member that has it",
        trust.display()
    );
    Err(CaError::NotRenewed { path: own, why })
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::ca::read;

    #[test]
    fn an_authority_that_its_server_does_not_trust_is_not_replaced() {
        let home = tempfile::tempdir().expect("a directory");
        let (dir, tls) = (home.path().join("ca"), home.path().join("tls"));
        init(&dir, "web", &mut io::sink()).expect("made");
        init(&tls, "web", &mut io::sink()).expect("made");
        let refused = replace(&dir, &mut io::sink()).expect_err("outdated").to_string();
        assert!(refused.contains("is outdated") && !dir.join(NEXT_KEY).exists(), "{refused}");
        fs::copy(dir.join(CA_CERTIFICATE), tls.join(CA_CERTIFICATE)).expect("ours");
        replace(&dir, &mut io::sink()).expect("made");
    }

    #[test]
    fn the_new_authority_is_created_once_and_the_old_one_stays() {
        let home = tempfile::tempdir().expect("a directory");
        let dir = home.path().join("ca");
        let refused = replace(&dir, &mut io::sink()).expect_err("no authority").to_string();
        assert!(refused.contains("cannot read"), "{refused}");
        init(&dir, "web", &mut io::sink()).expect("made");
        let old = read(&dir.join(CA_CERTIFICATE)).expect("there");
        // A killed run leaves this directory.
        fs::create_dir(dir.join(TEMPORARY)).expect("ours");
        fs::write(dir.join(TEMPORARY).join(CA_KEY), "half").expect("ours");
        let mut out = Vec::new();
        replace(&dir, &mut out).expect("made");
        let said = String::from_utf8(out).expect("text");
        assert!(said.contains("of cluster web beside the old one"), "{said}");
        assert_eq!(read(&dir.join(CA_CERTIFICATE)).expect("there"), old);
        let new = read_certificates(&dir.join(NEXT_CERTIFICATE)).expect("there");
        assert_ne!(new, read_certificates(&dir.join(CA_CERTIFICATE)).expect("there"));
        let key = fs::metadata(dir.join(NEXT_KEY)).expect("there");
        assert_eq!(key.permissions().mode() & 0o777, 0o600);
        assert!(!dir.join(TEMPORARY).exists());

        let again = replace(&dir, &mut io::sink()).expect_err("under way").to_string();
        assert!(again.contains("ca.next.crt is there") && again.contains("already"), "{again}");
    }
}
