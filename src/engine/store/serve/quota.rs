//! Limits what one host keeps in a served directory.
//!
//! A pack's name does not say whose it is, so each host has a ledger in `tmp/`, which no key can address: a total, then
//! a line for each object that it added. Once the total would pass the quota, the lines of objects that are gone are
//! dropped. The ledger stays locked during a write, so that all connections of a host take turns.

use std::fs::{DirBuilder, File};
use std::io::{self, BufRead as _, BufReader, Seek as _};
use std::os::unix::fs::{DirBuilderExt as _, FileExt as _};
use std::path::Path;

use crate::base::size;
use crate::store::BlockingStore;
use crate::store::error::StoreError;
use crate::store::key::{ObjectKey, RESERVED_SEGMENT};
use crate::store::kind::ObjectKind;
use crate::store::ssh::error::RemoteError;
use crate::sys::lock;

/// Objects are charged in whole blocks, so that empty ones cannot use up the disk's inodes.
const BLOCK_BYTES: u64 = 4096;
/// Room beyond the quota for host reports, so that a host can still report that its backups fail.
const HOST_REPORT_BYTES: u64 = 1 << 20;
/// The first line has twenty digits.
const LEDGER_HEADER_BYTES: u64 = 21;

#[derive(Clone, Debug)]
pub struct HostQuota {
    /// A name that is valid in a key.
    pub host: String,
    pub limit_bytes: u64,
}

impl HostQuota {
    /// Runs `write`, which adds `bytes` under `key`, if the host has room for them.
    pub(crate) fn charge(
        &self,
        (directory, store): (&Path, &dyn BlockingStore),
        (key, bytes): (&ObjectKey, u64),
        write: impl FnOnce() -> Result<(), RemoteError>,
    ) -> Result<(), RemoteError> {
        let ledger_error = |error: io::Error| match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => RemoteError::Full,
            _ => RemoteError::failed(format!("cannot update the quota ledger: {error}")),
        };
        let ledger = self.open_ledger(directory).map_err(ledger_error)?;
        if store.blocking_stat(key).is_ok() {
            // A repeated create adds nothing, and its client must get `AlreadyExists`.
            return write();
        }
        let charge = bytes.max(1).next_multiple_of(BLOCK_BYTES);
        let limit = self.limit_bytes.saturating_add(if key.kind() == ObjectKind::HostNote {
            HOST_REPORT_BYTES
        } else {
            0
        });
        let mut used_bytes = match read_total(&ledger) {
            Some(used) if used.saturating_add(charge) <= limit => used,
            _ => recount(&ledger, store).map_err(ledger_error)?,
        };
        if used_bytes.saturating_add(charge) > limit {
            let (host, quota) = (&self.host, size::format_size(self.limit_bytes));
            let shortfall = size::format_size(used_bytes.saturating_add(charge) - self.limit_bytes);
            return Err(RemoteError::OverQuota {
                why: format!(
                    "{host} is over its quota of {quota}, and needs at least {shortfall} more; forget and prune its \
                     snapshots, or raise --quota in authorized_keys"
                ),
            });
        }
        used_bytes += charge;
        set_total(&ledger, used_bytes).map_err(ledger_error)?;
        let end = ledger.metadata().map_err(ledger_error)?.len();
        ledger.write_all_at(format!("{charge} {key}\n").as_bytes(), end).map_err(ledger_error)?;
        write()
    }

    /// The host's ledger, locked until it is dropped.
    fn open_ledger(&self, directory: &Path) -> io::Result<File> {
        let tmp = directory.join(RESERVED_SEGMENT);
        DirBuilder::new().recursive(true).mode(0o700).create(&tmp)?;
        if tmp.symlink_metadata()?.is_symlink() {
            return Err(io::Error::other("tmp is a symbolic link"));
        }
        let ledger = lock::open(&tmp.join(format!("quota-{}", self.host)))?;
        ledger.lock()?;
        Ok(ledger)
    }
}

fn read_total(ledger: &File) -> Option<u64> {
    let mut head = [0; LEDGER_HEADER_BYTES as usize];
    ledger.read_exact_at(&mut head, 0).ok()?;
    str::from_utf8(&head).ok()?.trim_end().parse().ok()
}

fn set_total(ledger: &File, used_bytes: u64) -> io::Result<()> {
    ledger.write_all_at(format!("{used_bytes:020}\n").as_bytes(), 0)
}

/// Drops the lines of objects that are gone, and returns the new total. Lines only move towards the
/// beginning, so an interruption can count one twice, but lose none.
fn recount(mut ledger: &File, store: &dyn BlockingStore) -> io::Result<u64> {
    ledger.seek(io::SeekFrom::Start(LEDGER_HEADER_BYTES))?;
    let (mut used_bytes, mut end) = (0u64, LEDGER_HEADER_BYTES);
    for line in BufReader::new(ledger).split(b'\n') {
        let mut line = line?;
        let fields = str::from_utf8(&line).ok().and_then(|text| text.split_once(' '));
        let entry =
            fields.and_then(|(charge, key)| Some((charge.parse::<u64>().ok()?, ObjectKey::new(key).ok()?)));
        let Some((charge, key)) = entry else { continue };
        if !matches!(store.blocking_stat(&key), Err(StoreError::NotFound { .. })) {
            line.push(b'\n');
            ledger.write_all_at(&line, end)?;
            (used_bytes, end) = (used_bytes.saturating_add(charge), end + line.len() as u64);
        }
    }
    ledger.set_len(end)?;
    set_total(ledger, used_bytes).map(|()| used_bytes)
}
