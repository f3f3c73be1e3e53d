//! Reads back and hashes every chunk of every restored file. Existing files that matched were already read
//! during the comparison.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::base::limits;
use crate::repo::tree::{EntryKind, TreeEntry};
use crate::restore::execute::content::segments;
use crate::restore::execute::dirs::DirCache;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, Hole, Placement};
use crate::restore::source::RestoreSource;
use crate::sys::error::SysResult;
use crate::sys::meta::sparse;
use crate::sys::parallel;
use crate::sys::stat::Stat;

/// Chunks that a worker takes at once.
const WORKER_BATCH_SIZE: usize = 32;

struct ReadBackState<'a> {
    dirs: DirCache<'a>,
    open_file: Option<(u32, File)>,
    buffer: Vec<u8>,
}

impl RestoreRun<'_> {
    /// Reads back all written files; returns how many are correct, including existing ones.
    pub(crate) fn verify(&self) -> u64 {
        let items = &self.plan.items;
        let is_matching = |number: u32| self.already_matching[number as usize].load(Ordering::Relaxed);
        let is_written = |number: u32| {
            let item = items.get(number);
            let is_link = items.extra(number).is_some_and(|extra| extra.hard_link_target.is_some());
            item.kind == EntryKind::File
                && matches!(item.action, EntryAction::Create | EntryAction::Update)
                && !is_link
                && !is_matching(number)
                && !self.has_failed(number)
        };
        let mismatched: Vec<AtomicBool> = (0..items.len()).map(|_| AtomicBool::new(false)).collect();
        let init_worker = || ReadBackState { dirs: self.dirs(), open_file: None, buffer: Vec::new() };
        let placements = items.placements();
        parallel::for_each(self.workers, placements.len(), WORKER_BATCH_SIZE, init_worker, |checker, at| {
            let placement = &placements[at];
            match is_written(placement.item).then(|| self.verify_placement(checker, placement)) {
                Some(Ok(false)) => mismatched[placement.item as usize].store(true, Ordering::Relaxed),
                Some(Err(error)) => self.fail_with_reason(
                    placement.item,
                    format!("it cannot be read back: {}", error.source),
                    false,
                ),
                _ => {}
            }
            !self.is_stopped()
        });
        let init_worker = || self.dirs();
        parallel::for_each(
            self.workers,
            items.len() as usize,
            WORKER_BATCH_SIZE,
            init_worker,
            |dirs, number| {
                let number = number as u32;
                if is_written(number) {
                    let stat = dirs
                        .get(items.get(number).parent)
                        .and_then(|dir| dir.stat_if_exists(items.name(number)));
                    if !matches!(stat, Ok(Some(stat)) if stat.size == items.get(number).size) {
                        mismatched[number as usize].store(true, Ordering::Relaxed);
                    }
                }
                !self.is_stopped()
            },
        );
        let mut verified_count = (0..items.len()).filter(|number| is_matching(*number)).count() as u64;
        for number in (0..items.len()).filter(|number| is_written(*number)) {
            if mismatched[number as usize].load(Ordering::Relaxed) {
                let reason = "the data read back differs from what was written: the target disk is faulty, \
                           or another program is changing the file";
                self.fail_with_reason(number, reason.to_owned(), false);
            } else {
                verified_count += 1;
            }
        }
        verified_count
    }

    fn verify_placement(&self, state: &mut ReadBackState<'_>, placement: &Placement) -> SysResult<bool> {
        let items = &self.plan.items;
        if state.open_file.as_ref().is_none_or(|(number, _)| *number != placement.item) {
            let dir = state.dirs.get(items.get(placement.item).parent)?;
            let file = dir.open_own_file(items.name(placement.item))?;
            state.open_file = Some((placement.item, file));
        }
        let Some((_, file)) = &state.open_file else { return Ok(false) };
        let holes = items.holes(placement.item);
        Ok(has_chunk(self.source, file, placement, holes, &mut state.buffer))
    }
}

/// Whether `file` has the contents of `entry`; `None` if the chunks of `entry` are unknown.
pub(crate) fn has_contents(
    source: &dyn RestoreSource,
    (file, stat): (&File, &Stat),
    entry: &TreeEntry,
) -> Option<bool> {
    let holes = Hole::list_of(entry);
    if entry.kind != EntryKind::File || entry.size != stat.size || !has_holes(file, stat, &holes) {
        return Some(false);
    }
    let (mut content_offset, mut buffer) = (0, Vec::new());
    for id in source.resolve(&entry.chunks).ok()? {
        let len = source.locate(&id).ok()?.len.min(limits::CHUNK_MAX_BYTES as u32);
        let placement = Placement { id, block: 0, offset: 0, len, item: 0, content_offset };
        if !has_chunk(source, file, &placement, &holes, &mut buffer) {
            return Some(false);
        }
        content_offset += u64::from(len);
    }
    Some(content_offset == entry.content_bytes())
}

/// Whether `expected` is empty or matches the holes in `file`, which proves that those ranges are zeros.
pub(crate) fn has_holes(file: &File, stat: &Stat, expected: &[Hole]) -> bool {
    if expected.is_empty() {
        return true;
    }
    let actual = sparse::holes(file, stat.size, limits::HOLE_MIN_BYTES, limits::HOLES_MAX);
    actual.is_ok_and(|found| found.into_iter().eq(expected.iter().map(|hole| (hole.offset, hole.len))))
}

/// True if `file` has the chunk of `placement` at its position; `buffer` contains what was read.
pub(crate) fn has_chunk(
    source: &dyn RestoreSource,
    file: &File,
    placement: &Placement,
    holes: &[Hole],
    buffer: &mut Vec<u8>,
) -> bool {
    buffer.resize(placement.len as usize, 0);
    let mut start = 0;
    for (offset, len) in segments(holes, placement.content_offset, u64::from(placement.len)) {
        if file.read_exact_at(&mut buffer[start..start + len as usize], offset).is_err() {
            return false;
        }
        start += len as usize;
    }
    source.chunk_id(buffer) == placement.id
}
