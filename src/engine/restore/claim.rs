//! A claim on a directory that holds a disposable copy. Any other restore into that directory revokes it, so that the
//! holder knows not to remove the files.
//!
//! The other restore may have another user and state directory, and may find every file in place. So a claim is a small
//! file in a directory that the whole machine shares, and revoking empties it. Everybody may do that, since it only
//! keeps files from being removed.

use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::base::hex;
use crate::crypto::derive::random_bytes;
use crate::restore::plan::RestorePlan;
use crate::restore::summary::at_target;
use crate::sys::exact_path::{bytes_of, path_of};
use crate::sys::file::absolute;
use crate::sys::process;

/// Unlike /run and /dev/shm, it survives a reboot.
const SHARED_DIR: &str = "/var/tmp";
const PREFIX: &str = "lifeboat-claim-";
const CLAIM_MAX_BYTES: u64 = 8192;

/// Its file holds the holder's pid, a space, and the directory.
#[derive(Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TargetClaim {
    file: PathBuf,
}

impl TargetClaim {
    /// Claims `dir` for this process and its descendants. `None` if the shared directory is not writable.
    pub fn create(dir: &Path) -> Option<Self> {
        let name = format!("{PREFIX}{}", hex::encode(&random_bytes::<8>()));
        let claim = Self { file: Path::new(SHARED_DIR).join(name) };
        let file = File::create_new(&claim.file).ok()?;
        // An empty file is a revoked claim, which is the safe result of a failure.
        let _ = write(&file, dir).and_then(|()| file.set_permissions(Permissions::from_mode(0o666)));
        Some(claim)
    }

    /// Makes this process the holder, as after a restart. A revoked claim stays so.
    pub fn renew(&self) {
        if let Some((file, _, dir)) = open(&self.file) {
            let _ = (&file).rewind().and_then(|()| write(&file, &dir));
        }
    }

    pub fn is_revoked(&self) -> bool {
        self.file.symlink_metadata().is_ok_and(|found| found.len() == 0)
    }

    pub fn release(&self) {
        // A claim that stays behind harms nobody.
        let _ = fs::remove_file(&self.file);
    }
}

/// The pid has a fixed width, so that a renewal never shortens the file.
fn write(mut file: &File, dir: &Path) -> io::Result<()> {
    file.write_all(&[format!("{:010} ", process::id()).as_bytes(), bytes_of(dir)].concat())
}

/// The file, holder and directory of a claim that stands. Anybody may have put anything at `path`.
fn open(path: &Path) -> Option<(File, u32, PathBuf)> {
    let mut options = OpenOptions::new();
    let file =
        options.read(true).write(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path).ok()?;
    file.metadata().ok().filter(fs::Metadata::is_file)?;
    let mut bytes = Vec::new();
    (&file).take(CLAIM_MAX_BYTES).read_to_end(&mut bytes).ok()?;
    let (holder, dir) = bytes.split_at_checked(10)?;
    Some((file, std::str::from_utf8(holder).ok()?.parse().ok()?, path_of(dir.strip_prefix(b" ")?)))
}

/// Revokes the claims of other processes on the directories that `plan` restores into.
pub(super) fn revoke_claims(plan: &RestorePlan) {
    let entries = fs::read_dir(SHARED_DIR).into_iter().flatten().flatten();
    let claims = entries.filter(|entry| entry.file_name().as_encoded_bytes().starts_with(PREFIX.as_bytes()));
    for (file, holder, dir) in claims.filter_map(|entry| open(&entry.path())) {
        if restores_into(plan, &dir) && !process::descends_from(holder) {
            // The holder also spares the files that have changed.
            let _ = file.set_len(0);
        }
    }
}

fn restores_into(plan: &RestorePlan, dir: &Path) -> bool {
    let Ok(real_dir) = dir.canonicalize() else { return false };
    let is_in_dir = |path: &Path| {
        path.ancestors()
            .find_map(|part| part.canonicalize().ok())
            .is_some_and(|real| real.starts_with(&real_dir))
    };
    let names = [dir, &real_dir].map(|path| path.file_name().unwrap_or_default().as_encoded_bytes());
    let mut namesakes = (0..plan.items.len()).filter(|item| names.contains(&plan.items.name(*item)));
    let target = absolute(&plan.target);
    is_in_dir(&target)
        || namesakes.any(|item| is_in_dir(&path_of(at_target(&target, &plan.items.path(item)))))
}
