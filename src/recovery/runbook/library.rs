//! Finds runbooks: local files next to the configuration, and published ones in the repository.
//!
//! A runbook makes this machine run commands. A world-writable runbook is therefore rejected, just like a
//! world-writable configuration, and a runbook from a repository must be signed by a restorer.
//!
//! Hosts also publish other files, such as their configuration, as `FILE@HOST`, which is never a valid
//! runbook name.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use engine::base::role::Role;
use engine::base::text_decode;
use engine::base::time::Timestamp;
use engine::repo::keys::keyring::Keyring;
use engine::repo::objects::evidence::{self, EvidenceAudience, EvidenceError, NewEvidence, RUNBOOKS_PREFIX};
use engine::repo::objects::seen_published;
use engine::repo::open::Repository;
use engine::store::client::Client;
use engine::store::key::ObjectKey;
use engine::sys::file::read_bounded;
use serde::{Deserialize, Serialize};

use crate::runbook::error::RunbookError;
use crate::runbook::evidence::parse_sequence_number;
use crate::runbook::read::{self, FILE_MAX_BYTES};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PublishedFile {
    pub name: String,
    /// The version number, counted from 1.
    pub version: u64,
    pub text: String,
}

/// A published runbook with its signer.
#[derive(Clone, Debug)]
pub struct SignedRunbook {
    pub published: PublishedFile,
    /// The label of the signing key slot.
    pub signer: String,
    pub time: Timestamp,
}

/// The name of a runbook or a file, and the result of copying it.
pub type PublishResult = (String, Result<(), EvidenceError>);

/// Whether `name` is a valid runbook name. Names are used in file names and object keys.
pub fn is_runbook_name(name: &str) -> bool {
    name.len() <= 64
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b"_-".contains(&byte))
}

/// Names and files of the runbooks in a directory, sorted by name; empty if there is no directory.
pub fn files(dir: &Path) -> Vec<(String, PathBuf)> {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let with_name = |path: PathBuf| {
        let name = path.file_name()?.to_str()?.strip_suffix(".toml")?.to_owned();
        is_runbook_name(&name).then_some((name, path))
    };
    let mut files: Vec<(String, PathBuf)> = entries.filter_map(with_name).collect();
    files.sort();
    files
}

/// Reads a runbook file, rejecting it if it is world-writable.
pub fn load(path: &Path) -> Result<String, RunbookError> {
    let refuse = |why: &str| RunbookError::File { path: path.to_owned(), why: why.to_owned() };
    let bytes = read_bounded(path, FILE_MAX_BYTES)?;
    let is_world_writable =
        std::fs::metadata(path).is_ok_and(|found| found.is_file() && found.mode() & 0o002 != 0);
    if is_world_writable {
        return Err(refuse("is world-writable, so it is not used (fix it with chmod o-w)"));
    }
    text_decode::text(&bytes).map_err(|why| refuse(&format!("cannot be read: {why}")))
}

/// The source of every readable runbook in a directory.
pub fn load_all(dir: &Path) -> BTreeMap<String, String> {
    files(dir).into_iter().filter_map(|(name, path)| Some((name, load(&path).ok()?))).collect()
}

/// The source of the runbook `name` and of every runbook nested in it.
pub fn load_with_nested(name: &str, dir: &Path) -> Result<BTreeMap<String, String>, RunbookError> {
    let available = load_all(dir);
    let mut sources = BTreeMap::new();
    let mut pending = vec![name.to_owned()];
    while let Some(name) = pending.pop() {
        if sources.contains_key(&name) {
            continue;
        }
        let path = dir.join(format!("{name}.toml"));
        let text = match available.get(&name) {
            Some(text) => text.clone(),
            None if path.exists() => load(&path)?,
            None => return Err(RunbookError::NoRunbook { name, dir: dir.to_owned() }),
        };
        let (runbook, _) = read::read(&name, &text);
        pending.extend(runbook.nested_runbooks().into_iter().map(|nested| nested.name.clone()));
        sources.insert(name, text);
    }
    Ok(sources)
}

/// Versions of the runbook `name` in a repository, oldest first.
fn versions(client: &Client, name: &str) -> Result<Vec<u64>, EvidenceError> {
    let keys = evidence::list(client, &format!("{RUNBOOKS_PREFIX}{name}/"))?;
    Ok(keys.iter().filter_map(|key| parse_sequence_number(key.split().1)).collect())
}

pub fn published_names(client: &Client) -> Result<Vec<String>, EvidenceError> {
    Ok(evidence::names(client, RUNBOOKS_PREFIX)?.into_iter().filter(|name| is_runbook_name(name)).collect())
}

/// The files that hosts have published to a repository, as `(file, host)` pairs.
pub fn published_files(client: &Client) -> Result<Vec<(String, String)>, EvidenceError> {
    let split = |name: String| name.split_once('@').map(|(file, host)| (file.to_owned(), host.to_owned()));
    Ok(evidence::names(client, RUNBOOKS_PREFIX)?.into_iter().filter_map(split).collect())
}

/// Publishes a runbook as a new version, unless its text is unchanged. Returns the version and whether it is
/// new. This machine remembers the version, so that `check` notices if it is deleted.
pub fn publish(
    repository: &Repository,
    host: &str,
    name: &str,
    text: &str,
    time: Timestamp,
) -> Result<(u64, bool), EvidenceError> {
    let published = store(repository.client(), repository.keyring(), host, name, text, time)?;
    // Best effort: without this record, `check` detects a deletion only after it has seen the object.
    let _ = seen_published::remember(&repository.history_dir(), [key_of(name, published.0)?.to_string()]);
    Ok(published)
}

/// Copies the newest version of each runbook from `source` to `target`, and of each host file whose host `is_wanted`
/// accepts. A version that was published later in `target` is kept. Returns the names that were copied, or would be in
/// a dry run.
pub fn copy(
    (source, target): (&Repository, &Repository),
    is_wanted: impl Fn(&str) -> bool,
    is_dry_run: bool,
) -> Result<Vec<PublishResult>, EvidenceError> {
    let names = evidence::names(source.client(), RUNBOOKS_PREFIX)?.into_iter();
    let copy = |name: &str| {
        let source_file = fetch(source.client(), source.keyring(), name, None)?;
        let target_file = fetch(target.client(), target.keyring(), name, None).ok();
        if target_file.is_some_and(|ours| {
            ours.published.text == source_file.published.text || ours.time > source_file.time
        }) {
            return Ok(false);
        }
        if !is_dry_run {
            let host = target.keyring().host_or(name.split_once('@').map_or("copy", |(_, host)| host));
            publish(target, &host, name, &source_file.published.text, source_file.time)?;
        }
        Ok(true)
    };
    let wanted = names.filter(|name| name.split_once('@').is_none_or(|(_, host)| is_wanted(host)));
    let results = wanted.map(|name| (copy(&name), name)).filter(|(result, _)| !matches!(result, Ok(false)));
    Ok(results.map(|(result, name)| (name, result.map(drop))).collect())
}

fn store(
    client: &Client,
    keyring: &Keyring,
    host: &str,
    name: &str,
    text: &str,
    time: Timestamp,
) -> Result<(u64, bool), EvidenceError> {
    keyring.require_role(Role::Restorer, "publishing a runbook or a configuration")?;
    let latest = fetch(client, keyring, name, None);
    let next = match &latest {
        Ok(fetched) if fetched.published.text == text => return Ok((fetched.published.version, false)),
        _ => versions(client, name)?.last().map_or(1, |last| last + 1),
    };
    let published = PublishedFile { name: name.to_owned(), version: next, text: text.to_owned() };
    let new_evidence =
        NewEvidence { key: &key_of(name, next)?, audience: EvidenceAudience::Maintainers, host, time };
    evidence::put(client, keyring, &new_evidence, &published)?;
    Ok((next, true))
}

fn key_of(name: &str, version: u64) -> Result<ObjectKey, EvidenceError> {
    evidence::key(RUNBOOKS_PREFIX, &[name, &format!("{version:08}")])
}

/// The first untrusted runbook in `texts`: it matches neither a file in `dir` nor a published version.
pub fn first_untrusted<'a>(
    texts: &'a BTreeMap<String, String>,
    dir: Option<&Path>,
    client: &Client,
    keyring: &Keyring,
) -> Result<Option<&'a str>, EvidenceError> {
    for (name, text) in texts {
        let file = dir.filter(|_| is_runbook_name(name)).map(|dir| dir.join(format!("{name}.toml")));
        let matches_local_file = file.is_some_and(|file| {
            load(&file).is_ok_and(|own| text_decode::is_same_text(own.as_bytes(), text.as_bytes()))
        });
        if !matches_local_file && !is_published(client, keyring, name, text)? {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

fn is_published(client: &Client, keyring: &Keyring, name: &str, text: &str) -> Result<bool, EvidenceError> {
    if !is_runbook_name(name) {
        return Ok(false);
    }
    for version in versions(client, name)?.into_iter().rev() {
        match fetch(client, keyring, name, Some(version)) {
            Ok(found) if found.published.text == text => return Ok(true),
            // An invalid object must not hide the others.
            Ok(_) | Err(EvidenceError::Damaged { .. } | EvidenceError::Signer { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}

/// A runbook from the repository: the newest version, or the requested one.
pub fn fetch(
    client: &Client,
    keyring: &Keyring,
    name: &str,
    version: Option<u64>,
) -> Result<SignedRunbook, EvidenceError> {
    let available = versions(client, name)?;
    let selected_version = version.or_else(|| available.last().copied()).unwrap_or(1);
    let key = key_of(name, selected_version)?;
    let evidence = evidence::get_trusted::<PublishedFile>(client, keyring, &key, Role::Restorer)?;
    let published = evidence.record.body;
    if published.name != name || published.version != selected_version {
        return Err(EvidenceError::Damaged {
            key: key.to_string(),
            what: "it contains a different runbook".into(),
        });
    }
    Ok(SignedRunbook { published, signer: evidence.signer.label, time: evidence.record.time })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::{first_untrusted, store};
    use crate::runbook::fixture::{Site, TIME};

    #[test]
    fn a_text_is_known_that_is_here_or_was_ever_published_and_no_other() {
        let Site { client, owner, .. } = Site::new();
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("here.toml"), "mine").unwrap();
        for text in ["first", "second"] {
            store(&client, &owner, "any", "there", text, TIME).unwrap();
        }
        for (name, text, is_known) in [
            ("here", "mine", true),
            ("here", "theirs", false),
            ("there", "first", true),
            ("there", "second", true),
            ("there", "third", false),
            ("nowhere", "mine", false),
            ("../here", "mine", false),
        ] {
            let texts = BTreeMap::from([(name.to_owned(), text.to_owned())]);
            let found = first_untrusted(&texts, Some(dir.path()), &client, &owner).unwrap();
            assert_eq!(found.is_none(), is_known, "{name} {text}");
        }
        let texts = BTreeMap::from([("here".to_owned(), "mine".to_owned())]);
        assert_eq!(first_untrusted(&texts, None, &client, &owner).unwrap(), Some("here"));
    }
}
