//! The file with the credentials: lines `name = value`, and a client certificate with its key in PEM form.
//! No error and no `Debug` shows a value.

use std::collections::BTreeMap;

use data_encoding::BASE64;

use crate::Expiry;
use crate::place::Kind;
use crate::tls::ClientCertificate;

#[cfg(test)]
mod tests;

/// The proof of this client's identity for a store. It cannot be printed.
#[derive(Clone, Default)]
pub struct Credentials {
    pub(crate) secret: Option<Secret>,
    pub(crate) certificate: Option<ClientCertificate>,
}

#[derive(Clone)]
pub(crate) enum Secret {
    Keys(Keys),
    AccountKey(Vec<u8>),
    /// A shared access signature: a query without its question mark.
    AccessSignature(String),
    User {
        name: String,
        password: String,
    },
}

/// The keys of Amazon S3, and those of Google that are like them.
#[derive(Clone)]
pub(crate) struct Keys {
    pub(crate) id: String,
    pub(crate) secret: String,
    pub(crate) token: Option<String>,
    pub(crate) region: Option<String>,
}

impl Credentials {
    /// Returns the credentials if any kind of store can use them.
    pub fn of_any_kind(text: &str) -> Option<Self> {
        let kinds = [Kind::S3, Kind::Azure, Kind::Google, Kind::Etcd];
        kinds.into_iter().find_map(|kind| Self::parse(text, kind).ok())
    }

    pub fn parse(text: &str, kind: Kind) -> Result<Self, String> {
        let (names, secret): (&[&str], fn(Values) -> _) = match kind {
            Kind::S3 => {
                (&["aws_access_key_id", "aws_secret_access_key", "aws_session_token", "region"], s3)
            }
            Kind::Azure => (&["account-key", "sas"], azure),
            Kind::Google => (&["access-key", "secret"], google),
            Kind::Etcd => (&["user", "password"], etcd),
            Kind::Program => {
                return Err(
                    "a program (run:) reads its own credentials: remove [store] credentials"
                        .to_owned(),
                );
            }
        };
        let (values, pem) = Values::parse(text, names)?;
        let certificate = (!pem.is_empty()).then(|| ClientCertificate::parse(&pem));
        let certificate = certificate.transpose()?;
        // Azure and Google never accept a certificate alone.
        let is_enough = certificate.is_some() && matches!(kind, Kind::Etcd | Kind::S3);
        let secret = (!is_enough || !values.0.is_empty()).then(|| secret(values)).transpose()?;
        Ok(Self { secret, certificate })
    }

    /// Returns the first end that they state.
    pub fn expiry(&self) -> Option<Expiry> {
        let of_signature = match &self.secret {
            Some(Secret::AccessSignature(query)) => Expiry::of_signature(query),
            _ => None,
        };
        let of_certificate = self.certificate.as_ref().and_then(|certificate| certificate.expiry);
        of_signature.into_iter().chain(of_certificate).min_by_key(Expiry::until_s)
    }
}

fn s3(mut values: Values) -> Result<Secret, String> {
    Ok(Secret::Keys(Keys {
        id: values.need("aws_access_key_id")?,
        secret: values.need("aws_secret_access_key")?,
        token: values.take("aws_session_token"),
        region: values.take("region"),
    }))
}

fn google(mut values: Values) -> Result<Secret, String> {
    let (id, secret) = (values.need("access-key")?, values.need("secret")?);
    Ok(Secret::Keys(Keys { id, secret, token: None, region: None }))
}

fn etcd(mut values: Values) -> Result<Secret, String> {
    Ok(Secret::User { name: values.need("user")?, password: values.need("password")? })
}

fn azure(mut values: Values) -> Result<Secret, String> {
    match (values.take("account-key"), values.take("sas")) {
        (Some(key), None) => BASE64.decode(key.as_bytes()).map(Secret::AccountKey).map_err(|_| {
            "account-key is not in base64: copy it from the access keys of the account".to_owned()
        }),
        (None, Some(text)) => signature(&text).map(Secret::AccessSignature),
        _ => Err("needs either account-key or sas".to_owned()),
    }
}

/// Returns the query. Azure also offers it as the end of a URL, and as a part of a connection string.
fn signature(text: &str) -> Result<String, String> {
    // So it is in the text of a web page.
    let text = text.replace("&amp;", "&");
    let part = text.split(';').find_map(|part| part.strip_prefix("SharedAccessSignature="));
    let part = part.unwrap_or(&text);
    let query = part.split_once('?').map_or(part, |(_, query)| query);
    if !query.split('&').any(|pair| pair.starts_with("sig=")) {
        return Err(
            "sas has no part sig=: copy the whole signature, or write a key of the account \
             as account-key"
                .to_owned(),
        );
    }
    Ok(query.to_owned())
}

struct Values(BTreeMap<&'static str, String>);

impl Values {
    /// Also returns the blocks in PEM form.
    fn parse(text: &str, names: &'static [&'static str]) -> Result<(Self, String), String> {
        let (mut values, mut pem, mut block) = (BTreeMap::new(), String::new(), None);
        for (number, line) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
            // Some editors begin a file with a byte order mark, and this one may be made of several.
            let line = line.trim_start_matches('\u{feff}').trim();
            let is_joined = line.rfind("-----BEGIN ").is_some_and(|at| at > 0);
            if is_joined && line.ends_with("-----") && !line.starts_with(['#', ';']) {
                return Err(format!("line {number}: add a line break before -----BEGIN"));
            }
            if block.is_some() || line.starts_with("-----BEGIN ") {
                pem.extend([line, "\n"]);
                block = block.or(Some(number)).filter(|_| !line.starts_with("-----END "));
                continue;
            }
            if line.is_empty() || line.starts_with(['#', ';']) || line == "[default]" {
                continue;
            }
            let (name, value) =
                entry(line, names).map_err(|why| format!("line {number}: {why}"))?;
            // A file for a shell often sets both variables for the region.
            if values
                .insert(name, value.to_owned())
                .is_some_and(|it| name != "region" || it != value)
            {
                return Err(format!("line {number}: {name} is there for the second time"));
            }
        }
        if let Some(number) = block {
            return Err(format!("line {number}: this block has no line -----END: copy it again"));
        }
        Ok((Self(values), pem))
    }

    fn take(&mut self, name: &str) -> Option<String> {
        self.0.remove(name)
    }

    fn need(&mut self, name: &str) -> Result<String, String> {
        self.take(name).ok_or_else(|| format!("{name} is missing: add a line `{name} = ...`"))
    }
}

fn entry<'a>(
    line: &'a str,
    names: &'static [&'static str],
) -> Result<(&'static str, &'a str), String> {
    if line.starts_with('[') {
        return Err("only the profile [default] can be in this file".to_owned());
    }
    if line.starts_with('{') {
        return Err(
            "this is JSON, but the file needs lines `name = value`. For Google, create an \
             HMAC key of the service account, and write it as access-key and secret"
                .to_owned(),
        );
    }
    let Some((name, value)) = line.split_once('=').map(|(name, value)| (name.trim(), value.trim()))
    else {
        return Err("this is not `name = value`: correct it, or remove it if it is text around a \
                    certificate"
            .to_owned());
    };
    // As in a file for a shell.
    let name = name.strip_prefix("export ").map_or(name, str::trim_start);
    if name == "account-name" {
        return Err("remove account-name: the address names the account".to_owned());
    }
    // The other variables of the AWS tools have the same names in capitals.
    let meant = if matches!(name, "AWS_REGION" | "AWS_DEFAULT_REGION") { "region" } else { name };
    let Some(known) = names.iter().find(|known| known.eq_ignore_ascii_case(meant)) else {
        let nearest = names.iter().min_by_key(|known| distance(known, name)).unwrap_or(&"");
        // Anything else may be a key that stands alone and ends with `=`. It must not get into a
        // log.
        let is_similar = distance(nearest, name) <= nearest.len() / 2;
        let question = if is_similar {
            format!("{name} is unknown: did you mean {nearest}?")
        } else {
            "the name before = is unknown.".to_owned()
        };
        return Err(format!("{question} Known are {}", names.join(", ")));
    };
    // As in TOML and in a shell.
    let within = |quote| value.strip_prefix(quote)?.strip_suffix(quote);
    let value = within('"').or_else(|| within('\'')).unwrap_or(value);
    if value.is_empty() {
        return Err(format!("{name} has no value"));
    }
    // Most values become part of a request's head.
    if *known != "password" && !value.bytes().all(|it| it.is_ascii_graphic()) {
        let has_comment = value.split_whitespace().skip(1).any(|it| it.starts_with(['#', ';']));
        let remedy = if has_comment { ": a comment needs a line of its own" } else { "" };
        return Err(format!("the value of {name} has a character that cannot be in it{remedy}"));
    }
    Ok((*known, value))
}

/// The number of letters to insert, remove or replace between two names.
fn distance(one: &str, other: &str) -> usize {
    let mut row: Vec<usize> = (0..=other.len()).collect();
    for (i, a) in one.bytes().enumerate() {
        let mut before = row[0];
        row[0] = i + 1;
        for (j, b) in other.bytes().enumerate() {
            let replaced = before + usize::from(a != b);
            before = row[j + 1];
            row[j + 1] = replaced.min(before + 1).min(row[j] + 1);
        }
    }
    row[other.len()]
}
