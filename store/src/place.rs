//! The address of an object: `s3:https://HOST/BUCKET/KEY` and the forms of the other stores.

use std::net::{IpAddr, Ipv6Addr};

#[cfg(test)]
mod tests;

/// The form of each kind of address, for errors.
const FORMS: &str = "write s3:https://HOST/BUCKET/KEY, \
                     azure:https://ACCOUNT.blob.core.windows.net/CONTAINER/KEY, \
                     gcs:https://storage.googleapis.com/BUCKET/KEY, etcd:https://HOST:2379/KEY \
                     or run:/PROGRAM KEY";

/// The kinds of stores.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    S3,
    Azure,
    Google,
    Etcd,
    /// A program of the operator, which this crate does not run.
    Program,
}

/// The address of an object, checked.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Place {
    kind: Kind,
    tls: bool,
    /// `HOST:PORT`, an IPv6 address in brackets. Empty for a program.
    host: String,
    /// Begins with a slash, and needs no encoding in a URL. Empty for a program.
    path: String,
    program: Vec<String>,
}

impl Place {
    /// Errors never repeat the text, because it may have a password in it by mistake.
    pub fn parse(text: &str) -> Result<Self, String> {
        let Some((kind, rest)) = text.split_once(':') else {
            return Err(format!("this is not the address of a store: {FORMS}"));
        };
        let (kind, port) = match kind {
            "s3" => (Kind::S3, None),
            "azure" => (Kind::Azure, None),
            "gcs" => (Kind::Google, None),
            "etcd" => (Kind::Etcd, Some(2379)),
            "run" => return Self::parse_program(rest),
            _ => return Err(format!("this is not the address of a store: {FORMS}")),
        };
        let (tls, rest) = match (rest.strip_prefix("https://"), rest.strip_prefix("http://")) {
            (Some(rest), _) => (true, rest),
            (_, Some(rest)) => (false, rest),
            _ if rest.starts_with("//") => {
                return Err(format!("https:// and the host of the store are missing: {FORMS}"));
            }
            _ => return Err(format!("https:// is missing: {FORMS}")),
        };
        if rest.contains(['@', '?', '#']) {
            return Err("the address of a store has no user, query or fragment: \
                        the credentials belong in the file that [store] credentials names"
                .to_owned());
        }
        let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
        let (name, port) = host_and_port(host, port.unwrap_or(if tls { 443 } else { 80 }))?;
        if !tls && !is_private(&name) {
            return Err("http:// is possible only with a loopback or private IP address, \
                        because anybody on the way could change the record: use https://"
                .to_owned());
        }
        let host =
            if name.contains(':') { format!("[{name}]:{port}") } else { format!("{name}:{port}") };
        let place = Self { kind, tls, host, path: path.to_owned(), program: Vec::new() };
        place.check_path()?;
        Ok(place)
    }

    pub fn kind(&self) -> Kind {
        self.kind
    }

    /// Returns `HOST:PORT`, or an empty text for a program.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the program and its arguments, the last of which names the record.
    pub fn program(&self) -> Option<&[String]> {
        (self.kind == Kind::Program).then_some(self.program.as_slice())
    }

    /// Returns the address of another object in the same store, whose key has this text at its end.
    #[must_use]
    pub fn beside(&self, suffix: &str) -> Self {
        let suffix: String = suffix.chars().map(|it| if is_plain(it) { it } else { '-' }).collect();
        let mut beside = self.clone();
        beside.program.last_mut().unwrap_or(&mut beside.path).push_str(&suffix);
        beside
    }

    pub fn has_tls(&self) -> bool {
        self.tls
    }

    /// The name or IP address alone, as a certificate has it.
    pub(crate) fn name(&self) -> &str {
        let name = self.host.rsplit_once(':').map_or("", |(name, _)| name);
        name.trim_start_matches('[').trim_end_matches(']')
    }

    /// The value of the header `Host`: without the port if that is the scheme's own.
    pub(crate) fn authority(&self) -> &str {
        let own = if self.tls { ":443" } else { ":80" };
        self.host.strip_suffix(own).unwrap_or(&self.host)
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    /// The storage account of an Azure address: the first label of the name, or the first part of
    /// the path if the server does not have a name for each account.
    pub(crate) fn account(&self) -> &str {
        let text = if self.has_account_in_name() { self.name() } else { &self.path[1..] };
        text.split(['.', '/']).next().unwrap_or_default()
    }

    fn has_account_in_name(&self) -> bool {
        self.name().contains(".blob.")
    }

    fn check_path(&self) -> Result<(), String> {
        let least = match self.kind {
            Kind::Azure if !self.has_account_in_name() => 3,
            Kind::S3 | Kind::Google | Kind::Azure => 2,
            Kind::Etcd | Kind::Program => 1,
        };
        let parts: Vec<&str> = self.path.split('/').skip(1).collect();
        if parts.iter().filter(|part| !part.is_empty()).count() < least {
            if self.kind == Kind::S3 && self.name().contains(".s3.") {
                return Err(format!("the bucket belongs in the path, not in the host: {FORMS}"));
            }
            return Err(format!("the bucket or the key is missing: {FORMS}"));
        }
        if parts.contains(&"") {
            return Err(
                "the path has two slashes in a row, or one at its end: remove it".to_owned()
            );
        }
        if parts.iter().any(|part| matches!(*part, "." | "..") || !part.chars().all(is_plain)) {
            return Err("a bucket and a key have only the letters a to z and A to Z, digits, \
                        -, ., _ and ~ here, and slashes between their parts"
                .to_owned());
        }
        Ok(())
    }

    fn parse_program(text: &str) -> Result<Self, String> {
        let program: Vec<String> = text.split_whitespace().map(str::to_owned).collect();
        if !text.starts_with('/') {
            return Err("run: needs the absolute path of a program: run:/PROGRAM KEY".to_owned());
        }
        if program.len() < 2 {
            // Without it, the check of the store would write into the record itself.
            return Err("the last argument of the program must name the record: run:/PROGRAM KEY"
                .to_owned());
        }
        if program.iter().any(|word| has_password(word)) {
            return Err(
                "an argument of the program has a password, but the status and the HTTP page \
                 show the address: let the program read it from a file"
                    .to_owned(),
            );
        }
        Ok(Self {
            kind: Kind::Program,
            tls: false,
            host: String::new(),
            path: String::new(),
            program,
        })
    }
}

/// Returns whether an argument has one of the usual forms: `KIND://USER:PASSWORD@HOST` or `password=TEXT`.
fn has_password(word: &str) -> bool {
    let user =
        word.split_once("://").and_then(|(_, rest)| rest.split('/').next()?.rsplit_once('@'));
    user.is_some_and(|(user, _)| user.contains(':')) || word.to_lowercase().contains("password=")
}

/// Characters that are the same in a URL, in a signature and in a key.
fn is_plain(it: char) -> bool {
    it.is_ascii_alphanumeric() || matches!(it, '-' | '.' | '_' | '~')
}

fn host_and_port(text: &str, default: u16) -> Result<(String, u16), String> {
    let wrong = || "the name of the host or its port is not valid".to_owned();
    let (name, port) = if let Some(rest) = text.strip_prefix('[') {
        let (name, port) = rest.split_once(']').ok_or_else(wrong)?;
        if name.parse::<Ipv6Addr>().map_err(|_| wrong())?.is_unicast_link_local() {
            return Err("a link-local address does not say which interface leads to the store: use another \
                        of its addresses".to_owned());
        }
        (name, port)
    } else {
        let (name, port) = text.split_at(text.find(':').unwrap_or(text.len()));
        let is_label = |label: &str| {
            !label.is_empty() && label.chars().all(|it| it.is_ascii_alphanumeric() || it == '-')
        };
        if !name.split('.').all(is_label) {
            return Err(wrong());
        }
        (name, port)
    };
    let port = match port.strip_prefix(':') {
        Some(port) => port.parse::<u16>().ok().filter(|port| *port != 0).ok_or_else(wrong)?,
        None if port.is_empty() => default,
        None => return Err(wrong()),
    };
    Ok((name.to_ascii_lowercase(), port))
}

fn is_private(name: &str) -> bool {
    match name.parse() {
        Ok(IpAddr::V4(address)) => address.is_loopback() || address.is_private(),
        Ok(IpAddr::V6(address)) => address.is_loopback() || address.is_unique_local(),
        Err(_) => name == "localhost",
    }
}
