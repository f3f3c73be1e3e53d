//! Parses the location of a repository.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::{Path, PathBuf};

use crate::base::hex::percent_decode;
use crate::base::password;
use crate::base::secret::SecretText;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::options::StoreOptions;
use crate::store::rclone::address::{self as rclone, RcloneAddress};
use crate::store::s3::S3Store;
use crate::store::s3::options::{S3Options, with_option};
use crate::store::scheme::{S3_SCHEME, Scheme};
use crate::store::ssh::address::SshAddress;
use crate::store::url_hints;

pub enum StoreLocation {
    Directory(PathBuf),
    S3(Box<S3Options>),
    Ssh(Box<SshAddress>),
    Rclone(RcloneAddress),
}

/// The accepted address forms, for prompts.
pub const ADDRESS_FORMS: &str =
    "a directory on another disk, sftp://USER@HOST/PATH, s3://BUCKET/PREFIX, or rclone:REMOTE:PATH";

/// What another process or machine needs to open a bucket.
pub struct AccessKey {
    pub location: String,
    /// The heading of its section in a file of credentials.
    pub profile: String,
    /// The lines of that section; `None` if this process has only temporary credentials.
    pub credentials_text: Option<SecretText>,
}

impl StoreLocation {
    /// The location that the opened store will report.
    pub fn location(&self) -> String {
        match self {
            StoreLocation::Directory(path) => {
                std::path::absolute(path).as_ref().unwrap_or(path).to_string_lossy().into_owned()
            }
            StoreLocation::S3(options) => options.location(),
            StoreLocation::Ssh(address) => address.location(),
            StoreLocation::Rclone(address) => address.location(),
        }
    }

    /// The access key that this process uses for the location, if it needs one. The lookup runs on the runtime of
    /// `client`.
    pub fn access_key(
        self,
        store_options: &StoreOptions,
        client: &Client,
    ) -> Result<Option<AccessKey>, StoreError> {
        let options = match self {
            StoreLocation::S3(options) => store_options.apply_to(*options),
            StoreLocation::Directory(_) | StoreLocation::Ssh(_) | StoreLocation::Rclone(_) => {
                return Ok(None);
            }
        };
        let (location, profile) =
            (options.location(), format!("[{}]\n", options.profile.as_deref().unwrap_or("default")));
        Ok(Some(AccessKey {
            location,
            profile,
            credentials_text: client.block_on(S3Store::new(options, false).long_term_key())?,
        }))
    }
}

/// `url` as another machine needs it: with an absolute path, or with the server that this machine's AWS settings name. The
/// lookup runs on the runtime of `client`.
pub fn resolve(url: &str, store_options: &StoreOptions, client: &Client) -> Result<String, StoreError> {
    match parse(url)? {
        StoreLocation::S3(options) => {
            let implied =
                client.block_on(S3Store::new(store_options.apply_to(*options), false).implied_options())?;
            Ok(implied.iter().fold(url.to_owned(), |url, (name, value)| with_option(&url, name, value)))
        }
        directory @ StoreLocation::Directory(_) => Ok(directory.location()),
        StoreLocation::Ssh(_) | StoreLocation::Rclone(_) => Ok(url.to_owned()),
    }
}

/// `None` if `url` is not an S3 URL; the error says what is wrong with it.
pub fn bucket(url: &str) -> Option<Result<S3Options, String>> {
    url.strip_prefix(S3_SCHEME).map(S3Options::parse)
}

/// The options in a bucket's address, with names and values as they are written.
pub fn bucket_options(url: &str) -> impl Iterator<Item = (&str, &str)> {
    let options = url.strip_prefix(S3_SCHEME).and_then(|rest| rest.split_once('?')).unwrap_or_default().1;
    options.split('&').filter_map(|option| option.split_once('='))
}

/// Parses `url`; `Unsupported` if it is not a valid location.
pub fn parse(url: &str) -> Result<StoreLocation, StoreError> {
    if let Some(address) = RcloneAddress::parse(url) {
        let location = rclone::redact(url).unwrap_or_else(|| password::redact(url));
        return address.map(StoreLocation::Rclone).map_err(|why| StoreError::Unsupported { location, why });
    }
    let parsed = match url.split_once("://") {
        _ if url.is_empty() => Err("the repository address is empty".into()),
        Some(("file", rest)) => file_url_path(rest)
            .map(StoreLocation::Directory)
            .ok_or_else(|| "a file URL must refer to this machine, in the form file:///absolute/path".into()),
        Some(("s3", rest)) => S3Options::parse(rest).map(|options| StoreLocation::S3(Box::new(options))),
        _ => match SshAddress::parse(url) {
            Some(address) => address.map(|address| StoreLocation::Ssh(Box::new(address))),
            None => url_hints::explain(url).map_or(Ok(StoreLocation::Directory(PathBuf::from(url))), Err),
        },
    };
    let location = password::redact(url);
    match parsed {
        // The reason may quote any part of the address.
        Err(_) if location != url => parse(&location).and(Err(StoreError::Unsupported {
            location,
            why: "the address must not contain a password".into(),
        })),
        parsed => parsed.map_err(|why| StoreError::Unsupported { location, why }),
    }
}

/// `url` as messages show it: a server's address loses its options.
pub fn without_options(url: &str) -> &str {
    url.split_once('?').filter(|_| Scheme::of(url) != Scheme::Directory).map_or(url, |(address, _)| address)
}

/// Whether two addresses evidently name the same store.
pub fn is_same(left: &str, right: &str) -> bool {
    let canonical = |path: PathBuf| path.canonicalize().unwrap_or(path);
    match (parse(left), parse(right)) {
        (Ok(StoreLocation::Directory(one)), Ok(StoreLocation::Directory(other))) => {
            canonical(one) == canonical(other)
        }
        (Ok(StoreLocation::S3(one)), Ok(StoreLocation::S3(other))) => {
            (one.endpoint, one.bucket, one.prefix) == (other.endpoint, other.bucket, other.prefix)
        }
        (Ok(StoreLocation::Ssh(one)), Ok(StoreLocation::Ssh(other))) => one.is_same(&other),
        (Ok(StoreLocation::Rclone(one)), Ok(StoreLocation::Rclone(other))) => one == other,
        _ => false,
    }
}

/// Whether the store at `inner` lies in a folder of the one at `outer`. `None` if the addresses cannot tell, because they
/// name different hosts, services or remotes, which may be second names of one.
pub fn is_inside(inner: &str, outer: &str) -> Option<bool> {
    let is_below = |inner: &str, outer: &str| {
        let (inner, outer) = (Path::new(inner.trim_matches('/')), Path::new(outer.trim_matches('/')));
        inner != outer && (inner.starts_with(outer) || outer == Path::new("."))
    };
    let canonical = |path: PathBuf| path.canonicalize().unwrap_or(path).to_string_lossy().into_owned();
    match (parse(inner), parse(outer)) {
        (Ok(StoreLocation::Directory(inner)), Ok(StoreLocation::Directory(outer))) => {
            Some(is_below(&canonical(inner), &canonical(outer)))
        }
        (Ok(StoreLocation::S3(inner)), Ok(StoreLocation::S3(outer))) => (inner.endpoint == outer.endpoint)
            .then(|| inner.bucket == outer.bucket && is_below(&inner.prefix, &outer.prefix)),
        (Ok(StoreLocation::Ssh(inner)), Ok(StoreLocation::Ssh(outer))) => (inner.host == outer.host
            && inner.path.starts_with('/') == outer.path.starts_with('/'))
        .then(|| is_below(&inner.path, &outer.path)),
        (Ok(StoreLocation::Rclone(inner)), Ok(StoreLocation::Rclone(outer))) => {
            (inner.remote == outer.remote).then(|| is_below(&inner.path, &outer.path))
        }
        _ => None,
    }
}

/// The path of `file://` + `rest` (RFC 8089): no host or `localhost`, absolute, percent-encoded.
fn file_url_path(rest: &str) -> Option<PathBuf> {
    let encoded = rest.strip_prefix("localhost").filter(|path| path.starts_with('/')).unwrap_or(rest);
    if !encoded.starts_with('/') {
        return None;
    }
    let path = percent_decode(encoded)?;
    (!path.contains(&0)).then(|| OsString::from_vec(path).into())
}

#[cfg(test)]
mod tests {
    use super::is_inside;

    #[test]
    fn only_a_folder_below_a_store_is_inside_it() {
        for (inner, outer, expected) in [
            ("/no/repo/new", "/no/repo", Some(true)),
            ("/no/repo2", "/no/repo", Some(false)),
            ("/no/repo", "/no/repo", Some(false)),
            ("s3://bucket/new", "s3://bucket", Some(true)),
            ("s3://bucket/new?endpoint=https://example.com", "s3://bucket", None),
            ("sftp://nas/srv/repo/new", "ssh://nas/srv/repo", Some(true)),
            ("rclone:dav:/web1/new/", "rclone:dav:web1", Some(true)),
            ("rclone:dav:web1", "rclone:dav:", Some(true)),
            ("rclone:dav:web1", "rclone:dav:web1/new", Some(false)),
            ("rclone:drive:web1/new", "rclone:dav:web1", None),
            ("/mnt/nas/repo/new", "sftp://nas/srv/repo", None),
        ] {
            assert_eq!(is_inside(inner, outer), expected, "{inner} in {outer}");
        }
    }
}
