//! This machine's record of a repository: its fingerprint, its newest keys, and the slot that opened it.
//!
//! The record is keyed by location, not by repository id, because an attacker who replaces a whole repository
//! also replaces its id. Symbolic links in the location are not resolved, because an attacker could put a
//! link there as well. A pin expresses trust and is only changed by `lifeboat key trust`. The slot is merely
//! a hint that avoids trying every slot, and is ignored if it is wrong.

use std::path::{Path, PathBuf};

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::repo::config::{ConfigError, Fingerprint, RepositoryId};
use crate::repo::keys::slots::name::SlotName;
use crate::sys::error::SysError;
use crate::sys::file::{
    atomic_write, create_private_dir, read_bounded, read_json, remove_if_present, write_json,
};
use crate::sys::home::is_url;

const FILE_MAX_BYTES: u64 = 4096;

/// The repository does not match its pin, or the pin cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum PinError {
    /// A different repository has replaced the pinned one.
    #[error(
        "the repository at {location} has fingerprint {found}, but this machine has pinned {pinned}; \
         somebody may have replaced it with another repository; nothing was read or written"
    )]
    FingerprintMismatch { location: String, found: Fingerprint, pinned: String },
    #[error(
        "this machine has seen generation {highest_seen} of the keys at {location}, and the store now shows {found}: somebody \
         restored an older state; if that was you, run `lifeboat key trust` with the repository's fingerprint, and rotate \
         the keys again"
    )]
    OlderKeys { location: String, highest_seen: u32, found: u32 },
    #[error("{} should contain the fingerprint of the repository at {location}, but does not", .path.display())]
    Damaged { location: String, path: PathBuf },
    #[error("this machine cannot save or verify the fingerprint of the repository at {location}")]
    LocalState { location: String, source: SysError },
}

impl PinError {
    pub fn kind(&self) -> ErrorKind {
        match self {
            PinError::FingerprintMismatch { .. } | PinError::Damaged { .. } => ErrorKind::Key,
            PinError::OlderKeys { .. } => ErrorKind::Damage,
            PinError::LocalState { source, .. } => source.kind(),
        }
    }
}

/// The record of the repository at one location.
#[derive(Clone, Debug)]
pub struct LocationPin {
    location: String,
    directory: PathBuf,
    location_hash: String,
}

impl LocationPin {
    /// Uses the record in the state directory `state` for the repository at `location`.
    pub fn of(state: &Path, location: &str) -> Self {
        // Make paths absolute, so that the pin does not depend on the working directory.
        let is_path = !is_url(location);
        let absolute = is_path.then(|| std::path::absolute(location).ok()).flatten();
        let absolute = absolute.as_deref().unwrap_or(Path::new(location));
        let location_hash = blake3::hash(absolute.as_os_str().as_encoded_bytes()).to_hex()[..32].to_owned();
        Self { location: location.to_owned(), directory: state.join("known"), location_hash }
    }

    /// A short hash of the location, for use in directory names.
    pub(crate) fn short_hash(&self) -> &str {
        &self.location_hash[..8]
    }

    /// The pinned fingerprint, as written; `None` before the first use.
    pub fn pinned(&self) -> Result<Option<String>, PinError> {
        match read_bounded(&self.path(), FILE_MAX_BYTES) {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).trim().to_owned())),
            Err(error) if error.is_not_found() => Ok(None),
            Err(source) => Err(PinError::LocalState { location: self.location.clone(), source }),
        }
    }

    /// Fails if the fingerprint is not the pinned one; returns false if there is no pin.
    pub(crate) fn check(&self, found: &Fingerprint) -> Result<bool, PinError> {
        let Some(pinned) = self.pinned()? else { return Ok(false) };
        match found.check_pinned(&pinned, "the state directory") {
            Ok(()) => Ok(true),
            Err(ConfigError::FingerprintMismatch { expected, .. }) => Err(PinError::FingerprintMismatch {
                location: self.location.clone(),
                found: *found,
                pinned: expected,
            }),
            Err(_) => Err(PinError::Damaged { location: self.location.clone(), path: self.path() }),
        }
    }

    pub fn pin(&self, fingerprint: &Fingerprint) -> Result<(), PinError> {
        create_private_dir(&self.directory)
            .and_then(|()| remove_if_present(&self.file("generation")))
            .and_then(|()| atomic_write(&self.path(), format!("{}\n", fingerprint.to_hex()).as_bytes()))
            .map_err(|source| PinError::LocalState { location: self.location.clone(), source })
    }

    /// Fails if `current` is below the highest generation of keys that the repository `id` has shown here; otherwise
    /// records it.
    pub(crate) fn check_generation(&self, id: RepositoryId, current: u32) -> Result<(), PinError> {
        let recorded: Option<(RepositoryId, u32)> = read_json(&self.file("generation"), FILE_MAX_BYTES);
        let highest_seen = recorded.filter(|noted| noted.0 == id).map_or(1, |noted| noted.1);
        if current < highest_seen {
            return Err(PinError::OlderKeys {
                location: self.location.clone(),
                highest_seen,
                found: current,
            });
        }
        if current > highest_seen {
            // Backups work without a state directory, and report that they have none.
            let _ = write_json(&self.file("generation"), &(id, current));
        }
        Ok(())
    }

    /// The path of another local state file for this location.
    pub fn file(&self, topic: &str) -> PathBuf {
        self.directory.join(format!("{}.{topic}", self.location_hash))
    }

    fn last_used_slot(&self, role: Role) -> Option<String> {
        let bytes = read_bounded(&self.slot_path(role), FILE_MAX_BYTES).ok()?;
        let name = String::from_utf8(bytes).ok()?.trim().to_owned();
        // An invalid name would only fail later, with a worse message.
        SlotName::parse(&name).map(|_| name)
    }

    /// The slot to try first for `role`: its own, or the one last used as a writer, if its role is sufficient.
    pub(crate) fn likely_slot(&self, role: Role) -> Option<String> {
        let suffices = |name: &String| SlotName::parse(name).is_some_and(|name| name.role >= role);
        self.last_used_slot(role).or_else(|| self.last_used_slot(Role::Writer).filter(suffices))
    }

    /// Makes `name` the slot that is tried first for `role`.
    pub fn remember_slot(&self, role: Role, name: &str) {
        if SlotName::parse(name).is_none() || self.last_used_slot(role).as_deref() == Some(name) {
            return;
        }
        // Without the hint, the next run only takes longer.
        let _ = create_private_dir(&self.directory)
            .and_then(|()| atomic_write(&self.slot_path(role), format!("{name}\n").as_bytes()));
    }

    fn path(&self) -> PathBuf {
        self.directory.join(&self.location_hash)
    }

    fn slot_path(&self, role: Role) -> PathBuf {
        self.file(role.as_str())
    }
}

/// True if this machine has pinned `fingerprint`, whatever the location. Works without the repository.
pub fn is_pinned(state: &Path, fingerprint: &Fingerprint) -> bool {
    let pins = std::fs::read_dir(state.join("known")).into_iter().flatten().flatten();
    let has_fingerprint = |path: PathBuf| {
        let pinned = read_bounded(&path, FILE_MAX_BYTES).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        pinned.is_some_and(|pinned| pinned.trim() == fingerprint.to_hex())
    };
    pins.map(|entry| entry.path()).any(has_fingerprint)
}

#[cfg(test)]
mod tests {
    use super::{LocationPin, PinError};
    use crate::base::error_kind::ErrorKind;
    use crate::base::role::Role;
    use crate::repo::config::Fingerprint;

    #[test]
    fn the_first_fingerprint_is_unknown_and_any_other_than_the_pinned_is_refused() {
        let state = tempfile::tempdir().unwrap();
        let known = LocationPin::of(state.path(), "/backup/repo");
        let (ours, theirs) = (Fingerprint([1; 32]), Fingerprint([2; 32]));
        assert!(!known.check(&ours).unwrap());
        known.pin(&ours).unwrap();
        assert!(known.check(&ours).unwrap());
        let error = known.check(&theirs).unwrap_err();
        assert!(matches!(error, PinError::FingerprintMismatch { .. }), "{error}");
        assert_eq!(error.kind(), ErrorKind::Key);
        assert!(error.to_string().contains(&ours.to_string()), "{error}");
        known.pin(&theirs).unwrap();
        assert!(known.check(&theirs).unwrap());
        let elsewhere = LocationPin::of(state.path(), "/backup/other");
        assert!(!elsewhere.check(&ours).unwrap());
    }

    #[test]
    fn a_pin_that_was_damaged_opens_nothing() {
        let state = tempfile::tempdir().unwrap();
        let known = LocationPin::of(state.path(), "/backup/repo");
        known.pin(&Fingerprint([1; 32])).unwrap();
        for text in ["", "0101", "not a fingerprint"] {
            std::fs::write(known.path(), text).unwrap();
            let error = known.check(&Fingerprint([1; 32])).unwrap_err();
            assert!(matches!(error, PinError::Damaged { .. }), "{error}");
            assert_eq!(error.kind(), ErrorKind::Key);
        }
    }

    #[test]
    fn a_relative_place_is_the_same_as_its_absolute_one() {
        let state = tempfile::tempdir().unwrap();
        LocationPin::of(state.path(), "repo").pin(&Fingerprint([1; 32])).unwrap();
        let absolute = std::path::absolute("repo").unwrap();
        assert!(LocationPin::of(state.path(), absolute.to_str().unwrap()).pinned().unwrap().is_some());
    }

    #[test]
    fn a_slot_is_remembered_for_its_role_and_anything_else_is_passed_over() {
        let state = tempfile::tempdir().unwrap();
        let known = LocationPin::of(state.path(), "s3://bucket/prefix");
        assert_eq!(known.last_used_slot(Role::Writer), None);
        known.remember_slot(Role::Writer, "writer-web1-00000000");
        known.remember_slot(Role::Restorer, "the exported key");
        assert_eq!(known.last_used_slot(Role::Writer).as_deref(), Some("writer-web1-00000000"));
        assert_eq!(known.likely_slot(Role::Restorer), None);
        known.remember_slot(Role::Writer, "restorer-web1-00000000");
        assert_eq!(known.likely_slot(Role::Restorer).as_deref(), Some("restorer-web1-00000000"));
        assert_eq!(known.last_used_slot(Role::Restorer), None);
        std::fs::write(known.slot_path(Role::Writer), "../../etc/passwd").unwrap();
        assert_eq!(known.last_used_slot(Role::Writer), None);
    }
}
