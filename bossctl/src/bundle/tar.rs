//! The subset of the tar format that a bundle needs: regular files of root in blocks of 512 bytes,
//! each after a header with name, mode, size and checksum (POSIX.1-1988, "ustar").

use std::collections::BTreeMap;

/// Creates an archive from the name, mode and content of each file.
pub(super) fn archive(files: &[(&str, u32, &[u8])]) -> Vec<u8> {
    let mut out = Vec::new();
    for (name, mode, content) in files {
        out.extend(header(name, *mode, content.len()));
        out.extend_from_slice(content);
        out.resize(out.len().next_multiple_of(BLOCK), 0);
    }
    // Two empty blocks mark the end.
    out.resize(out.len() + 2 * BLOCK, 0);
    out
}

/// The mode and the content of each file, by name.
pub(super) type Files = BTreeMap<String, (u32, Vec<u8>)>;

/// Returns the files. Links, directories and duplicate names are errors,
/// because a bundle never contains them.
pub(super) fn files(bytes: &[u8]) -> Result<Files, String> {
    let mut files = BTreeMap::new();
    let mut rest = bytes;
    loop {
        let (header, after) = rest.split_at_checked(BLOCK).ok_or("it is truncated")?;
        if header.iter().all(|byte| *byte == 0) {
            return Ok(files);
        }
        if &header[257..262] != b"ustar" || number(&header[148..156]) != Some(checksum(header)) {
            return Err("it is not a tar archive, or it is damaged".to_owned());
        }
        let (directory, name) = (text(&header[345..500]), text(&header[..LONGEST_NAME]));
        let name = if directory.is_empty() { name } else { format!("{directory}/{name}") };
        if !matches!(header[156], b'0' | 0) {
            return Err(format!("{name} is not a regular file"));
        }
        let size = number(&header[124..136]).and_then(|size| usize::try_from(size).ok());
        let size = size.filter(|size| *size <= after.len()).ok_or("it is truncated")?;
        let mode = number(&header[100..108]).and_then(|mode| u32::try_from(mode).ok());
        let mode = mode.ok_or("it is damaged")?;
        if files.insert(name.clone(), (mode, after[..size].to_vec())).is_some() {
            return Err(format!("it contains {name} twice"));
        }
        rest = after.get(size.next_multiple_of(BLOCK)..).ok_or("it is truncated")?;
    }
}

fn header(name: &str, mode: u32, size: usize) -> [u8; BLOCK] {
    let mut header = [0; BLOCK];
    let mut put =
        |at: usize, text: &str| header[at..at + text.len()].copy_from_slice(text.as_bytes());
    // A long path is in two parts.
    let parts = if name.len() > LONGEST_NAME { name.rsplit_once('/') } else { None };
    let (directory, name) = parts.unwrap_or(("", name));
    put(0, name);
    put(345, directory);
    put(100, &format!("{mode:07o}"));
    // The files belong to root, independent of the user who creates the archive.
    put(108, "0000000");
    put(116, "0000000");
    put(124, &format!("{size:011o}"));
    // The modification time is not recorded.
    put(136, "00000000000");
    put(148, "        ");
    put(156, "0");
    put(257, "ustar");
    put(263, "00");
    put(265, "root");
    put(297, "root");
    let sum = checksum(&header);
    header[148..155].copy_from_slice(format!("{sum:06o}\0").as_bytes());
    header
}

/// Returns the sum of all bytes. The checksum field itself counts as spaces.
fn checksum(header: &[u8]) -> u64 {
    let own = 148..156;
    let byte = |(at, byte): (usize, &u8)| u64::from(if own.contains(&at) { b' ' } else { *byte });
    header.iter().enumerate().map(byte).sum()
}

fn number(octal: &[u8]) -> Option<u64> {
    u64::from_str_radix(text(octal).trim(), 8).ok()
}

/// Returns the text up to the first zero byte.
fn text(field: &[u8]) -> String {
    let end = field.iter().position(|byte| *byte == 0).unwrap_or(field.len());
    String::from_utf8_lossy(&field[..end]).into_owned()
}

const BLOCK: usize = 512;
/// The maximum length of a file name. That of its directory can be 155.
pub(super) const LONGEST_NAME: usize = 100;
