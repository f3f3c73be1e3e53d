//! Parses `s3://BUCKET/PREFIX?NAME=VALUE&…`: the location of a bucket and how to access it.
//!
//! The `[repository.NAME.s3]` table accepts the same options. Credentials do not belong in a URL, which ends
//! up in shell histories, process lists and messages; they come from the standard AWS sources. Server-side
//! encryption is configured on the bucket, and proxies in the environment.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::time::Duration;

use crate::base::duration;
use crate::base::hex::percent_decode;
use crate::base::limits::META_PACK_DIGIT;
use crate::store::key::Key;
use crate::store::vault::{LockMode, LockPolicy};

/// Every option with its purpose.
pub const OPTIONS: [(&str, &str); 10] = [
    ("endpoint", "the server's URL, if it is not AWS"),
    ("region", "the bucket's region"),
    ("path-style", "true or false: the bucket is in the path, not in the host name"),
    ("profile", "the profile of ~/.aws/config that credentials come from"),
    ("ca-bundle", "a file of certificates (PEM) to trust (default: AWS_CA_BUNDLE)"),
    ("storage-class", "the storage class of packs of file contents; GLACIER and DEEP_ARCHIVE too"),
    ("checksum", "on, or off for servers that refuse the checksums that go with uploads"),
    ("timeout", "how long the server may be silent (default: 30s)"),
    ("lock", "governance or compliance: lock what a restore needs (Object Lock)"),
    ("lock-for", "how long a lock lasts after writing and after each renewal (default: 30d)"),
];

/// Longest prefix, in bytes; the rest of the length that S3 allows is for keys.
const PREFIX_MAX_BYTES: usize = 512;
/// How long a server may be silent, by default.
const TIMEOUT_DEFAULT: Duration = Duration::from_secs(30);
const TIMEOUT_MAX: Duration = Duration::from_secs(3600);
/// How long objects are locked by default.
const LOCK_DEFAULT: Duration = Duration::from_secs(30 * 86_400);

/// The location of a bucket, and how to access it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct S3Options {
    pub bucket: String,
    /// The beginning of every key: empty, or ending in `/`.
    pub prefix: String,
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// Whether the bucket's name is in the path, not in the host; true by default with an endpoint.
    pub path_style: bool,
    pub profile: Option<String>,
    pub ca_bundle: Option<PathBuf>,
    pub storage_class: Option<String>,
    pub has_checksum: bool,
    /// How long the server may be silent: before a connection, a response, or the next piece of a body.
    pub timeout: Duration,
    pub lock: Option<LockPolicy>,
    /// Whether to use the proxy set in the environment. Not a URL option.
    pub uses_proxy: bool,
}

impl S3Options {
    /// Parses `rest`, the part after `s3://`; the error says what is wrong with it.
    pub fn parse(rest: &str) -> Result<Self, String> {
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        if bucket.contains('@') {
            return Err(no_credentials("the URL"));
        }
        let mut options = Self {
            bucket: checked_bucket(bucket)?,
            prefix: checked_prefix(prefix)?,
            endpoint: None,
            region: None,
            path_style: false,
            profile: None,
            ca_bundle: None,
            storage_class: None,
            has_checksum: true,
            timeout: TIMEOUT_DEFAULT,
            lock: None,
            uses_proxy: false,
        };
        let mut seen: Vec<&str> = Vec::new();
        let (mut path_style, mut lock, mut lock_for) = (None, None, None);
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let value = decode(value).ok_or_else(|| format!("the value of `{name}` is not understood"))?;
            if value.is_empty() {
                return Err(format!("the option `{name}` has no value"));
            }
            if seen.contains(&name) {
                return Err(format!("the option `{name}` is given twice"));
            }
            seen.push(name);
            match name {
                "endpoint" => options.endpoint = Some(checked_url(name, value)?),
                "region" => options.region = Some(word(name, value)?),
                "path-style" => path_style = Some(choice(name, &value, ["true", "false"])?),
                "profile" => options.profile = Some(value),
                "ca-bundle" => options.ca_bundle = Some(value.into()),
                "storage-class" => options.storage_class = Some(word(name, value)?),
                "checksum" => options.has_checksum = choice(name, &value, ["on", "off"])?,
                "timeout" => options.timeout = time(name, &value, TIMEOUT_MAX)?,
                "lock" => {
                    lock = Some(LockMode::parse(&value).ok_or("`lock` is governance or compliance")?);
                }
                "lock-for" => lock_for = Some(time(name, &value, Duration::MAX)?),
                _ => return Err(unknown(name)),
            }
        }
        options.path_style = path_style.unwrap_or(options.endpoint.is_some());
        options.lock = match lock {
            Some(mode) => Some(LockPolicy::new(mode, lock_for.unwrap_or(LOCK_DEFAULT))?),
            None if lock_for.is_some() => {
                return Err("`lock-for` requires lock=governance or lock=compliance".into());
            }
            None => None,
        };
        Ok(options)
    }

    /// The URL without any option except the endpoint. Used in messages and to identify the repository.
    pub fn location(&self) -> String {
        let mut text = format!("s3://{}", self.bucket);
        if !self.prefix.is_empty() {
            // Writing to a string cannot fail.
            let _ = write!(text, "/{}", self.prefix.trim_end_matches('/'));
        }
        if let Some(endpoint) = &self.endpoint {
            // As above.
            let _ = write!(text, "?endpoint={endpoint}");
        }
        text
    }

    /// The storage class for `key`, if not the default. Only data packs get one; the rest must stay readable.
    pub fn class_of(&self, key: &Key) -> Option<&str> {
        let is_content =
            key.as_str().strip_prefix("packs/").is_some_and(|name| !name.starts_with(META_PACK_DIGIT));
        self.storage_class.as_deref().filter(|_| is_content)
    }
}

/// Adds an option to `url`.
pub fn with_option(url: &str, name: &str, value: &str) -> String {
    let mut text = format!("{url}{}{name}=", if url.contains('?') { '&' } else { '?' });
    for byte in value.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'.' | b'_' | b'/' | b':' => {
                text.push(byte.into());
            }
            // Writing to a string cannot fail.
            _ => drop(write!(text, "%{byte:02X}")),
        }
    }
    text
}

fn no_credentials(place: &str) -> String {
    format!(
        "credentials do not belong in {place}: give them as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, \
        or as a profile in ~/.aws"
    )
}

fn unknown(name: &str) -> String {
    let secret = ["key-id", "access-key", "secret", "token", "password", "user"];
    if secret.iter().any(|word| name.to_ascii_lowercase().replace('_', "-").contains(word)) {
        return no_credentials("a URL");
    }
    let shown: String = name.chars().take(40).flat_map(char::escape_default).collect();
    let near = OPTIONS
        .iter()
        .map(|(known, _)| (strsim::jaro_winkler(name, known), *known))
        .max_by(|left, right| left.0.total_cmp(&right.0));
    match near {
        Some((likeness, known)) if likeness > 0.8 => {
            format!("there is no option `{shown}`; did you mean `{known}`?")
        }
        _ => {
            let names: Vec<&str> = OPTIONS.iter().map(|(name, _)| *name).collect();
            format!("there is no option `{shown}`; there are {}", names.join(", "))
        }
    }
}

fn checked_bucket(bucket: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    let edges = |c: char| c.is_ascii_alphanumeric();
    match bucket.len() {
        0 => Err("an S3 URL has the form s3://BUCKET/PREFIX".into()),
        3..=63 if bucket.bytes().all(allowed) && bucket.starts_with(edges) && bucket.ends_with(edges) => {
            Ok(bucket.to_owned())
        }
        _ => Err("a bucket's name has 3 to 63 letters, digits, dots and dashes".into()),
    }
}

fn checked_prefix(prefix: &str) -> Result<String, String> {
    let prefix = prefix.trim_end_matches('/');
    if prefix.is_empty() {
        return Ok(String::new());
    }
    // Validate below a dummy folder, because `tmp` is a valid prefix but not a valid key.
    let fault = Key::new(format!("p/{prefix}")).err();
    match fault {
        Some(_) => Err("a prefix has letters, digits and . _ @ : + - between single slashes".into()),
        None if prefix.len() > PREFIX_MAX_BYTES => {
            Err(format!("a prefix has no more than {PREFIX_MAX_BYTES} bytes"))
        }
        None => Ok(format!("{prefix}/")),
    }
}

fn checked_url(name: &str, value: String) -> Result<String, String> {
    let rest = value.strip_prefix("http://").or_else(|| value.strip_prefix("https://"));
    let host = rest.map(|rest| rest.trim_end_matches('/')).unwrap_or_default();
    if host.contains('@') {
        return Err(no_credentials(&format!("the value of `{name}`")));
    }
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]%".contains(&byte);
    if host.is_empty() || !host.bytes().all(allowed) {
        return Err(format!("`{name}` has the form http://HOST:PORT or https://HOST:PORT"));
    }
    Ok(value.trim_end_matches('/').to_owned())
}

fn word(name: &str, value: String) -> Result<String, String> {
    if value.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte)) {
        return Ok(value);
    }
    Err(format!("`{name}` has letters, digits and dashes only"))
}

/// True for the first of the two words, false for the second.
fn choice(name: &str, value: &str, words: [&str; 2]) -> Result<bool, String> {
    match words.iter().position(|word| *word == value) {
        Some(at) => Ok(at == 0),
        None => Err(format!("`{name}` is {} or {}", words[0], words[1])),
    }
}

fn time(name: &str, value: &str, most: Duration) -> Result<Duration, String> {
    let time = duration::parse(value).map_err(|why| format!("`{name}`: {why}"))?;
    if time.is_zero() || time > most {
        return Err(format!("`{name}` must be more than 0 and at most {}", duration::spell(most)));
    }
    Ok(time)
}

pub fn decode(text: &str) -> Option<String> {
    String::from_utf8(percent_decode(text)?).ok().filter(|text| !text.contains('\0'))
}
