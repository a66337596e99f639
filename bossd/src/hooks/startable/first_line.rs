//! Interprets the first bytes of a file as the kernel does (execve(2), "Interpreter scripts").

/// How many bytes the kernel reads.
pub(crate) const SEEN: usize = 256;

/// The kind of a file, by its first bytes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Start<'a> {
    /// The file is empty.
    Empty,
    /// An ELF program.
    Program,
    /// A script, with the content of its first line.
    Script {
        /// The path of the interpreter.
        interpreter: &'a [u8],
        /// The rest of the line, as one argument.
        argument: Option<&'a [u8]>,
    },
    /// A script after a byte-order mark, which some editors write and the kernel does not support.
    ByteOrderMark,
    /// A script whose first line ends with a carriage return.
    CarriageReturn,
    /// Any other content.
    Other,
}

/// Interprets the first [`SEEN`] bytes of a file, or all of a shorter one.
pub(crate) fn read(start: &[u8]) -> Start<'_> {
    if start.is_empty() {
        return Start::Empty;
    }
    if start.starts_with(ELF) {
        return Start::Program;
    }
    if start.strip_prefix(BYTE_ORDER_MARK).is_some_and(|rest| rest.starts_with(SCRIPT)) {
        return Start::ByteOrderMark;
    }
    let Some(rest) = start.strip_prefix(SCRIPT) else { return Start::Other };
    let end = rest.iter().position(|byte| *byte == b'\n');
    let line = &rest[..end.unwrap_or(rest.len())];
    let line = trimmed_start(line);
    let name_end = line.iter().position(|byte| is_blank(*byte) || *byte == 0);
    let (interpreter, after) = line.split_at(name_end.unwrap_or(line.len()));
    // Perl ignores it after an option.
    let is_ignored = interpreter.ends_with(b"/perl") && trimmed(after).starts_with(b"-");
    if trimmed(line).ends_with(b"\r") && !is_ignored {
        return Start::CarriageReturn;
    }
    // The name may continue after the bytes that the kernel reads.
    let is_cut = end.is_none() && name_end.is_none() && start.len() >= SEEN;
    if interpreter.is_empty() || is_cut {
        return Start::Other;
    }
    let argument = after.split(|byte| *byte == 0).next().map(trimmed);
    Start::Script { interpreter, argument: argument.filter(|argument| !argument.is_empty()) }
}

fn trimmed_start(mut line: &[u8]) -> &[u8] {
    while let [first, rest @ ..] = line
        && is_blank(*first)
    {
        line = rest;
    }
    line
}

fn trimmed(line: &[u8]) -> &[u8] {
    let mut line = trimmed_start(line);
    while let [rest @ .., last] = line
        && is_blank(*last)
    {
        line = rest;
    }
    line
}

fn is_blank(byte: u8) -> bool {
    byte == b' ' || byte == b'\t'
}

const ELF: &[u8] = b"\x7fELF";
const SCRIPT: &[u8] = b"#!";
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
