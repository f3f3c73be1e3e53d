//! Parses the location of a repository.

use std::ffi::OsString;
use std::os::unix::ffi::OsStringExt as _;
use std::path::PathBuf;

use crate::base::hex::percent_decode;
use crate::base::password;
use crate::store::error::StoreError;
use crate::store::foreign;
use crate::store::s3::options::S3Options;
use crate::store::ssh::address::SshAddress;

pub enum Place {
    Directory(PathBuf),
    S3(Box<S3Options>),
    Ssh(Box<SshAddress>),
}

/// The place that `url` names; `Unsupported` if it names none.
pub fn parse(url: &str) -> Result<Place, StoreError> {
    let place = match url.split_once("://") {
        _ if url.is_empty() => Err("the address of the repository is empty".into()),
        Some(("file", rest)) => file_url_path(rest)
            .map(Place::Directory)
            .ok_or_else(|| "a file URL has the form file:///absolute/path, on this machine".into()),
        Some(("s3", rest)) => S3Options::parse(rest).map(|options| Place::S3(Box::new(options))),
        _ => match SshAddress::parse(url) {
            Some(address) => address.map(|address| Place::Ssh(Box::new(address))),
            None => foreign::explain(url).map_or(Ok(Place::Directory(PathBuf::from(url))), Err),
        },
    };
    let location = password::hidden(url);
    match place {
        // The reason may quote any part of the address.
        Err(_) if location != url => {
            parse(&location).and(Err(StoreError::Unsupported { location, why: "it holds a password".into() }))
        }
        place => place.map_err(|why| StoreError::Unsupported { location, why }),
    }
}

/// Whether two addresses evidently name the same store.
pub fn is_same(one: &str, other: &str) -> bool {
    let real = |path: PathBuf| path.canonicalize().unwrap_or(path);
    match (parse(one), parse(other)) {
        (Ok(Place::Directory(one)), Ok(Place::Directory(other))) => real(one) == real(other),
        (Ok(Place::S3(one)), Ok(Place::S3(other))) => {
            (one.endpoint, one.bucket, one.prefix) == (other.endpoint, other.bucket, other.prefix)
        }
        (Ok(Place::Ssh(one)), Ok(Place::Ssh(other))) => one.is_same(&other),
        _ => false,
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
