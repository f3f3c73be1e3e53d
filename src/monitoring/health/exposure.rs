//! What an attacker who controls this machine could do to a repository.
//!
//! The role of the key that is kept here decides what can be read. Deleting takes no key at all, so only the store can
//! prevent it. `status` works without the repository, so backups record both in the state directory.

use std::path::Path;
use std::time::Duration;

use engine::base::duration::format_duration;
use engine::base::role::Role;
use engine::sys::error::SysError;
use engine::sys::file::{read_json, write_json};
use serde::{Deserialize, Serialize};

const FILE: &str = "exposure";
const FILE_MAX_BYTES: u64 = 1 << 20;

/// What the store does when this machine tries to delete backups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DeleteProtection {
    /// The store deletes them, as a local directory does.
    Nothing,
    /// It depends on a bucket policy that `setup` has not tested.
    Unknown,
    /// It refuses, but lets objects be replaced, and keeps no versions.
    Overwrites,
    /// It locks objects, but lets this machine's access key delete them all the same.
    Bypassed,
    /// It keeps what is deleted or replaced as versions, which this machine cannot delete.
    Versions,
    /// It refuses.
    Refusal,
    /// It keeps every object locked for this many seconds.
    Locks(u64),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exposure {
    pub repository: String,
    pub role: Role,
    pub guard: DeleteProtection,
    /// One sentence for people.
    pub text: String,
}

impl Exposure {
    pub fn new(repository: &str, role: Role, protection: DeleteProtection) -> Self {
        let all_backups = format!("the backups of all hosts in {repository}");
        let read_clause = match role {
            Role::Writer => format!("could not read any backups in {repository}"),
            Role::Maintainer => format!("could see the file names in {all_backups}"),
            Role::Restorer => format!("could read {all_backups}"),
        };
        let is_writer = role == Role::Writer;
        let (yet, nor) = if is_writer { (", but could", ", nor") } else { (", and", ", but not") };
        let delete_clause = match protection {
            DeleteProtection::Nothing => format!("{yet} delete them"),
            DeleteProtection::Unknown => format!("{yet} delete them unless the bucket's policy forbids it"),
            DeleteProtection::Overwrites => format!("{yet} destroy them by overwriting"),
            DeleteProtection::Bypassed => {
                format!("{yet} delete them, because this access key can bypass the locks")
            }
            DeleteProtection::Versions => {
                format!("{nor} destroy them: the bucket keeps versions for `lifeboat recover`")
            }
            DeleteProtection::Refusal => format!("{nor} delete them"),
            DeleteProtection::Locks(seconds) => {
                format!(
                    "{nor} destroy them while they are locked ({})",
                    format_duration(Duration::from_secs(seconds))
                )
            }
        };
        let remedy = match (
            is_writer,
            matches!(
                protection,
                DeleteProtection::Refusal | DeleteProtection::Versions | DeleteProtection::Locks(_)
            ),
        ) {
            _ if protection == DeleteProtection::Overwrites => {
                "; enable versioning on the bucket: lifeboat man stores"
            }
            _ if protection == DeleteProtection::Bypassed => {
                "; compliance mode, or a key with fewer permissions, prevents that: lifeboat man stores"
            }
            (true, true) => "",
            (true, false) => "; a store that refuses deletes prevents that: lifeboat man fleet",
            (false, true) => "; a writer's key prevents reading: lifeboat man fleet",
            (false, false) => {
                "; a writer's key and a store that refuses deletes prevent that: lifeboat man fleet"
            }
        };
        let text = format!("An attacker on this machine {read_clause}{delete_clause}{remedy}");
        Self { repository: repository.to_owned(), role, guard: protection, text }
    }

    /// Adds what a store cannot do that is reached through rclone.
    pub fn with_rclone_limits(self) -> Self {
        let limits = "Through rclone there are no locks, no write-only hosts and no conditional writes, so only one \
                      host at a time may prune: lifeboat man rclone";
        let risk = self.text.split(';').next().unwrap_or_default();
        Self { text: format!("{risk}. {limits}"), ..self }
    }

    /// The recorded exposure of each repository.
    pub fn list(state_dir: &Path) -> Vec<Self> {
        read_json(&state_dir.join(FILE), FILE_MAX_BYTES).unwrap_or_default()
    }

    pub fn save(self, state_dir: &Path) -> Result<(), SysError> {
        let mut exposures = Self::list(state_dir);
        if exposures.contains(&self) {
            return Ok(());
        }
        exposures.retain(|one| one.repository != self.repository);
        exposures.push(self);
        write_json(&state_dir.join(FILE), &exposures)
    }
}
