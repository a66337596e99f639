//! Fuzzes the reader of keepalived.conf: files that can include each other, and what they mean.

use std::io::{self, ErrorKind};
use std::path::Path;

use keepalived_conf::files::Files;
use keepalived_conf::meaning;
use keepalived_conf::model::{Tracker, Watched};
use keepalived_conf::read::read;
use keepalived_conf::tree::Statement;

/// Any bytes: a zero byte ends a file. The first file is read, on the server `a`.
pub fn run(bytes: &[u8]) {
    let files = Table(bytes.split(|byte| *byte == 0).take(NAMES.len()).collect());
    let main = Path::new(HOME).join(NAMES[0]);
    let tree = read(&files, &main, Some("a")).expect("the first file is there");
    assert!(count(&tree.statements) <= 20_000, "there is a largest number of statements");
    assert!(depth(&tree.statements) <= 64, "there is a largest number of blocks in each other");
    let server = meaning::of(&tree);
    assert!(server.findings.len() <= 501, "the number of findings is limited");
    assert!(
        server.findings.iter().all(|finding| !finding.text.is_empty()),
        "each one says something"
    );
    for instance in &server.instances {
        assert!(instance.priority > 0, "0 is no priority");
        assert!(!instance.advert.is_zero(), "a pause has a length");
        let longest = |is_ipv4| if is_ipv4 { 32 } else { 128 };
        let mut addresses = instance.addresses.iter();
        assert!(addresses.all(|it| it.prefix <= longest(it.ip.is_ipv4())), "a prefix fits");
        assert!(instance.trackers.iter().all(has_command), "a command has a program");
    }
}

fn has_command(tracker: &Tracker) -> bool {
    !matches!(&tracker.watched, Watched::Script { command, .. } if command.argv.is_empty())
}

fn count(statements: &[Statement]) -> usize {
    let inside = |it: &Statement| it.block.as_deref().map_or(0, count);
    statements.iter().map(|it| 1 + inside(it)).sum()
}

fn depth(statements: &[Statement]) -> usize {
    let inside = |it: &Statement| it.block.as_deref().map(|block| 1 + depth(block));
    statements.iter().filter_map(inside).max().unwrap_or_default()
}

/// Files in one directory.
struct Table<'b>(Vec<&'b [u8]>);

impl Files for Table<'_> {
    fn read(&self, path: &Path, most: u64) -> io::Result<Vec<u8>> {
        let name = path.strip_prefix(HOME).ok().and_then(Path::to_str);
        let index = NAMES.iter().position(|known| Some(*known) == name);
        let bytes = index.and_then(|index| self.0.get(index)).ok_or(ErrorKind::NotFound)?;
        let most = usize::try_from(most).map_or(bytes.len(), |most| most.min(bytes.len()));
        Ok(bytes[..most].to_vec())
    }

    fn names(&self, directory: &Path) -> io::Result<Vec<String>> {
        if directory != Path::new(HOME) {
            return Err(ErrorKind::NotFound.into());
        }
        Ok(NAMES[..self.0.len()].iter().map(|name| (*name).to_owned()).collect())
    }
}

const HOME: &str = "/etc/keepalived";
const NAMES: [&str; 6] = ["a", "b", "c", "d", "e", "f"];
