//! Restores index entries for packs that no segment describes any more.
//!
//! Other hosts will rely on the new segment, so each pack is first read and verified completely: anyone with
//! write access could have stored a pack with a false directory.

use std::collections::HashMap;

use crate::base::ids::PackName;
use crate::base::limits;
use crate::index::rows::PackRow;
use crate::index::segment::SegmentRows;
use crate::maintain::check::CheckContext;
use crate::maintain::check::error::CheckError;
use crate::pack::reader::pack_key;
use crate::repo::objects::copies::verified_directory;
use crate::repo::snapshot::session::{SessionError, WriteSession};
use crate::store::key::ObjectKey;
use crate::sys::process;

/// Verifies and re-indexes `packs`, skipping damaged and cold ones. Returns the number re-indexed, or 0 if
/// publishing fails, as it does in a read-only repository.
pub(crate) fn reindex(context: &CheckContext<'_>, packs: &[PackName]) -> Result<usize, CheckError> {
    let rows_by_name: HashMap<PackName, PackRow> =
        context.repository.index().packs().into_iter().map(|pack| (pack.name, pack)).collect();
    let mut rows = SegmentRows::default();
    let mut count = 0;
    for pack in packs.iter().filter_map(|name| rows_by_name.get(name)) {
        context.check_interrupt()?;
        if !add_if_intact(context, pack, &mut rows)? {
            continue;
        }
        count += 1;
        if rows.chunks.len() >= limits::SEGMENT_TARGET_CHUNKS && publish(context, &mut rows).is_err() {
            return Ok(0);
        }
    }
    let is_published = rows.packs.is_empty() || publish(context, &mut rows).is_ok();
    Ok(if is_published { count } else { 0 })
}

/// Adds the contents of `pack` to `rows` if all its chunks are intact.
fn add_if_intact(
    context: &CheckContext<'_>,
    pack: &PackRow,
    rows: &mut SegmentRows,
) -> Result<bool, CheckError> {
    let repository = context.repository.repository();
    let key = ObjectKey::new(pack_key(&pack.name))?;
    let Ok(body) = repository.client().get_bounded(&key, limits::PACK_MAX_BYTES) else {
        return Ok(false);
    };
    let verified = verified_directory(repository.keyring(), pack, &key, &body);
    Ok(verified.is_ok_and(|directory| directory.map(|directory| rows.add_pack(*pack, &directory)).is_some()))
}

pub(super) fn publish(context: &CheckContext<'_>, rows: &mut SegmentRows) -> Result<(), SessionError> {
    let repository = context.repository.repository();
    let (client, keyring) = (repository.client(), repository.keyring());
    let session = WriteSession::begin(client, keyring, &keyring.host_or(&process::host_name()), context.now)?;
    let published = session.publish(keyring, rows);
    session.abandon();
    *rows = SegmentRows::default();
    published.map(drop)
}
