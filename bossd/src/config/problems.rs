//! Collects the problems of both files, each with its place, so that all are reported at once.

use std::ops::Range;
use std::path::PathBuf;

use super::error::{ConfigError, Place, Problem};
use super::values::Mistake;
use super::{Source, Sources};

/// One of the two files.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum ConfigFile {
    Cluster,
    Node,
}

/// A place in one of the two files.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Location {
    pub(super) file: ConfigFile,
    pub(super) span: Range<usize>,
}

/// A value and its place.
#[derive(Clone, Debug)]
pub(super) struct Located<T> {
    pub(super) value: T,
    pub(super) at: Location,
}

/// The problems found so far.
pub(super) struct Problems<'s> {
    sources: &'s Sources,
    found: Vec<(ConfigFile, Option<Range<usize>>, Mistake)>,
    syntax_failed: bool,
    /// A daemon has run with these files, perhaps one of the first release, which accepted more.
    pub(super) has_run: bool,
}

impl<'s> Problems<'s> {
    pub(super) fn new(sources: &'s Sources) -> Self {
        Self { sources, found: Vec::new(), syntax_failed: false, has_run: false }
    }

    /// Returns whether no problem has been found.
    pub(super) fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// Records a syntax error. Nothing else is checked then.
    pub(super) fn syntax(&mut self, at: &Location, wrong: Mistake) {
        self.syntax_failed = true;
        self.add(at, wrong);
    }

    /// Returns whether a file has a syntax error.
    pub(super) fn syntax_failed(&self) -> bool {
        self.syntax_failed
    }

    /// The number of problems, to see whether a step found one.
    pub(super) fn count(&self) -> usize {
        self.found.len()
    }

    /// Records a problem at a place.
    pub(super) fn add(&mut self, at: &Location, wrong: Mistake) {
        self.found.push((at.file, Some(at.span.clone()), wrong));
    }

    /// Records a problem at a place, or for cluster.toml as a whole.
    pub(super) fn add_near(&mut self, at: Option<&Location>, wrong: Mistake) {
        match at {
            Some(at) => self.add(at, wrong),
            None => self.found.push((ConfigFile::Cluster, None, wrong)),
        }
    }

    /// Returns the value, or records the error.
    pub(super) fn accept<T>(
        &mut self,
        parsed: Result<T, Mistake>,
        at: Location,
    ) -> Option<Located<T>> {
        match parsed {
            Ok(value) => Some(Located { value, at }),
            Err(wrong) => {
                self.add(&at, wrong);
                None
            }
        }
    }

    /// For messages that refer to a second place: "line 7".
    pub(super) fn line(&self, at: &Location) -> String {
        format!("line {}", Place::of(self.source(at.file), at.span.clone()).line)
    }

    /// The same for a message about the place `from`, which can be in the other file.
    pub(super) fn line_from(&self, from: &Location, at: &Location) -> String {
        let file = self.source(at.file).path.file_name().filter(|_| at.file != from.file);
        self.line(at) + &file.map_or_default(|file| format!(" of {}", file.display()))
    }

    /// Returns the file, the line and the column of a place.
    pub(super) fn place(&self, at: &Location) -> (PathBuf, Place) {
        let source = self.source(at.file);
        (source.path.clone(), Place::of(source, at.span.clone()))
    }

    /// All problems, in the order of the files.
    pub(super) fn into_error(mut self) -> ConfigError {
        self.found.sort_by_key(|(file, span, _)| (*file, span.as_ref().map(|s| s.start)));
        let found = std::mem::take(&mut self.found);
        let problems = found.into_iter().map(|(file, span, wrong)| {
            let source = self.source(file);
            let place = span.map(|span| Place::of(source, span));
            Problem { file: source.path.clone(), place, message: wrong.message, help: wrong.help }
        });
        ConfigError::new(problems.collect())
    }

    fn source(&self, file: ConfigFile) -> &'s Source {
        match (file, &self.sources.node) {
            (ConfigFile::Node, Some(node)) => node,
            (ConfigFile::Node, None) | (ConfigFile::Cluster, _) => &self.sources.cluster,
        }
    }
}
