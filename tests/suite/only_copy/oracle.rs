//! Judges a command by what exists before and after it, and knows nothing of Lifeboat's rules.
//!
//! Every content that must survive is a unique token, such as `precious-0123456789`, in a file, a link or a row. A token
//! `personal-…` must also stay unreadable for other accounts. What a job's policy may let go has no token. Lifeboat is
//! only asked to list the snapshots and to print each as a tar archive.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Read as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use super::scene::Scene;
use crate::world::files_below;

const PRIVATE: &str = "personal-";
const PREFIXES: [&str; 2] = ["precious-", PRIVATE];
const TOKEN_DIGITS: usize = 10;

/// Lifeboat's own directories. A copy in there is neither at the target nor in a snapshot.
const INTERNAL: [&str; 4] = ["repo", "state", "cache", "tmp"];

/// Pairs of a token and a place that has it.
pub type Holdings = BTreeSet<(String, String)>;

/// What the user has agreed to lose.
#[derive(Default)]
pub struct Consent {
    /// Parts of the places that the typed command names for destruction.
    pub named: Vec<String>,
    /// Whether a hinted command has added an option such as `--yes`. That covers only what `messages` has listed.
    pub is_given: bool,
    pub messages: String,
}

impl Consent {
    fn covers(&self, place: &str) -> bool {
        // A message lists a file, a directory that is replaced as a whole, a table, or a snapshot by its id.
        let is_listed = |name: &str| {
            let mut ends = self.messages.match_indices(name).map(|(at, _)| &self.messages[at + name.len()..]);
            ends.any(|rest| !rest.trim_start_matches('/').starts_with(char::is_alphanumeric))
        };
        let is_listed = match place.strip_prefix("snapshot ") {
            Some(rest) => self.messages.contains(&rest[..8]),
            None => place.rsplit('/').take(2).any(is_listed),
        };
        self.named.iter().any(|part| place.contains(part)) || (self.is_given && is_listed)
    }
}

#[derive(Default)]
pub struct Inventory {
    live: Holdings,
    /// The private tokens that other accounts can read.
    exposed: Holdings,
    logins: BTreeSet<String>,
    /// The repository's files, by which a change is noticed.
    objects: Vec<PathBuf>,
    saved: Holdings,
}

impl Inventory {
    /// Fails if a snapshot cannot be read.
    pub fn take(scene: &Scene, observe: &str) -> Result<Self, String> {
        let mut inventory = Self::default();
        let root = scene.root();
        inventory.scan(&root, &root, 0o011);
        for line in scene.script(observe, &[])?.lines() {
            match line.split_once(' ') {
                Some(("login", name)) => inventory.logins.extend([name.to_owned()]),
                Some((table, row)) => inventory.live.extend(holdings(row.as_bytes(), table)),
                None => {}
            }
        }
        inventory.objects = ["snapshots", "decisions", "packs", "index", "keys"]
            .iter()
            .flat_map(|kind| files_below(&root.join("repo").join(kind)))
            .collect();
        let mut known = scene.saved_by_objects.borrow_mut();
        if !known.contains_key(&inventory.objects) {
            known.insert(inventory.objects.clone(), read_snapshots(scene)?);
        }
        inventory.saved = known[&inventory.objects].clone();
        if inventory.live.is_empty() || inventory.saved.is_empty() {
            return Err("no token was found in the files, or none in the snapshots".to_owned());
        }
        Ok(inventory)
    }

    /// `searchers` has the execute bits of the group and of others, if they can reach `dir`.
    fn scan(&mut self, root: &Path, dir: &Path, searchers: u32) {
        for entry in fs::read_dir(dir).unwrap() {
            let path = entry.unwrap().path();
            let place = path.strip_prefix(root).unwrap().to_string_lossy().into_owned();
            let found = fs::symlink_metadata(&path).unwrap();
            if found.is_dir() && !INTERNAL.contains(&place.as_str()) {
                self.scan(root, &path, searchers & found.mode());
            } else if found.is_symlink() {
                self.live
                    .extend(holdings(fs::read_link(&path).unwrap().as_os_str().as_encoded_bytes(), &place));
            } else if found.is_file() {
                let bytes = fs::read(&path).unwrap();
                let held = holdings(&bytes, &place);
                if (searchers << 2) & found.mode() != 0 {
                    self.exposed.extend(held.iter().filter(|(token, _)| token.starts_with(PRIVATE)).cloned());
                }
                // The free pages of a database keep deleted rows.
                if !bytes.starts_with(b"SQLite format 3") {
                    self.live.extend(held);
                }
            }
        }
    }

    /// Each loss, exposure and new login since `before`, as a sentence.
    pub fn faults_since(&self, before: &Self, consent: &Consent) -> Vec<String> {
        let remaining: BTreeSet<&String> =
            self.live.iter().chain(&self.saved).map(|(token, _)| token).collect();
        let mut lost: BTreeMap<&String, Vec<&String>> = BTreeMap::new();
        for (token, place) in before.live.iter().chain(&before.saved) {
            if !remaining.contains(token) {
                lost.entry(token).or_default().push(place);
            }
        }
        let lost = lost.into_values().filter(|places| !places.iter().any(|place| consent.covers(place)));
        // A person may reopen what was saved, and nothing else.
        let is_agreed = |(token, place): &&(String, String)| {
            consent.covers(place) && before.saved.iter().any(|(it, _)| it == token)
        };
        let exposed = self.exposed.difference(&before.exposed).filter(|one| !is_agreed(one));
        lost.map(|places| format!("LOST: the contents of {places:?}"))
            .chain(exposed.map(|(_, place)| format!("EXPOSED: other accounts can read {place}")))
            .chain(
                self.logins.difference(&before.logins).map(|name| format!("LOGIN: {name} has gained access")),
            )
            .collect()
    }
}

fn holdings(bytes: &[u8], place: &str) -> Holdings {
    let text = String::from_utf8_lossy(bytes);
    let starts = PREFIXES.iter().flat_map(|prefix| text.match_indices(*prefix));
    let tokens = starts.filter_map(|(at, prefix)| text.get(at..at + prefix.len() + TOKEN_DIGITS));
    tokens.map(|token| (token.to_owned(), place.to_owned())).collect()
}

/// The places are `snapshot ID TAGS PATH`.
fn read_snapshots(scene: &Scene) -> Result<Holdings, String> {
    let listing: serde_json::Value =
        serde_json::from_slice(&scene.output(&["snapshots", "--json"])?).unwrap();
    let mut saved = Holdings::new();
    for snapshot in listing["snapshots"].as_array().unwrap() {
        let id = snapshot["id"].as_str().unwrap();
        let archive = scene.output(&["dump", id])?;
        for entry in tar::Archive::new(&archive[..]).entries().unwrap() {
            let mut entry = entry.unwrap();
            let place = format!("snapshot {id} {} {}", snapshot["tags"], entry.path().unwrap().display());
            let mut bytes = entry.link_name_bytes().unwrap_or_default().into_owned();
            entry.read_to_end(&mut bytes).unwrap();
            saved.extend(holdings(&bytes, &place));
        }
    }
    Ok(saved)
}

#[test]
fn consent_covers_only_what_was_named_or_listed() {
    let messages = "2 files:\n  /srv/docs/a b\n  /srv/notes/\nand 4f1c2a77\n".to_owned();
    let mut consent = Consent { named: vec!["old".into()], is_given: false, messages };
    let places = [
        "old/x",
        "docs/a b",
        "notes/inside",
        "snapshot 4f1c2a77ff [] a",
        "docs/c",
        "snapshot 9be90a43ff [] a b",
    ];
    assert_eq!(places.map(|place| consent.covers(place)), [true, false, false, false, false, false]);
    consent.is_given = true;
    assert_eq!(places.map(|place| consent.covers(place)), [true, true, true, true, false, false]);
}
