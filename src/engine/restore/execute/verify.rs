//! Reads back and hashes every chunk of every restored file. Existing files that matched were already read
//! during the comparison.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::repo::tree::EntryKind;
use crate::restore::execute::content::segments;
use crate::restore::execute::dirs::DirCache;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::items::{EntryAction, Hole, Placement};
use crate::restore::source::RestoreSource;
use crate::sys::error::SysResult;
use crate::sys::parallel;

/// Chunks that a worker takes at once.
const STEP: usize = 32;

struct ReadBackState<'a> {
    dirs: DirCache<'a>,
    open: Option<(u32, File)>,
    buffer: Vec<u8>,
}

impl RestoreRun<'_> {
    /// Reads back all written files; returns how many are correct, including existing ones.
    pub(crate) fn verify(&self) -> u64 {
        let items = &self.plan.items;
        let is_right = |number: u32| self.matching[number as usize].load(Ordering::Relaxed);
        let is_written = |number: u32| {
            let item = items.get(number);
            let is_link = items.extra(number).is_some_and(|extra| extra.link_to.is_some());
            item.kind == EntryKind::File
                && matches!(item.action, EntryAction::Create | EntryAction::Update)
                && !is_link
                && !is_right(number)
                && !self.has_failed(number)
        };
        let wrong: Vec<AtomicBool> = (0..items.len()).map(|_| AtomicBool::new(false)).collect();
        let start = || ReadBackState { dirs: self.dirs(), open: None, buffer: Vec::new() };
        let placements = items.placements();
        parallel::for_each(self.workers, placements.len(), STEP, start, |checker, at| {
            let placement = &placements[at];
            match is_written(placement.item).then(|| self.reads_back(checker, placement)) {
                Some(Ok(false)) => wrong[placement.item as usize].store(true, Ordering::Relaxed),
                Some(Err(error)) => {
                    self.fail_text(placement.item, format!("it cannot be read back: {}", error.source), false)
                }
                _ => {}
            }
            !self.stopped()
        });
        let start = || self.dirs();
        parallel::for_each(self.workers, items.len() as usize, STEP, start, |dirs, number| {
            let number = number as u32;
            if is_written(number) {
                let stat =
                    dirs.get(items.get(number).parent).and_then(|dir| dir.stat_if_exists(items.name(number)));
                if !matches!(stat, Ok(Some(stat)) if stat.size == items.get(number).size) {
                    wrong[number as usize].store(true, Ordering::Relaxed);
                }
            }
            !self.stopped()
        });
        let mut right = (0..items.len()).filter(|number| is_right(*number)).count() as u64;
        for number in (0..items.len()).filter(|number| is_written(*number)) {
            if wrong[number as usize].load(Ordering::Relaxed) {
                let why = "the data read back differs from what was written: the target disk is faulty, \
                           or another program is changing the file";
                self.fail_text(number, why.to_owned(), false);
            } else {
                right += 1;
            }
        }
        right
    }

    fn reads_back(&self, checker: &mut ReadBackState<'_>, placement: &Placement) -> SysResult<bool> {
        let items = &self.plan.items;
        if checker.open.as_ref().is_none_or(|(number, _)| *number != placement.item) {
            let dir = checker.dirs.get(items.get(placement.item).parent)?;
            let file = dir.open_own_file(items.name(placement.item))?;
            checker.open = Some((placement.item, file));
        }
        let Some((_, file)) = &checker.open else { return Ok(false) };
        let holes = items.holes(placement.item);
        Ok(has_chunk(self.source, file, placement, holes, &mut checker.buffer))
    }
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
    for (offset, len) in segments(holes, placement.content_at, u64::from(placement.len)) {
        if file.read_exact_at(&mut buffer[start..start + len as usize], offset).is_err() {
            return false;
        }
        start += len as usize;
    }
    source.chunk_id(buffer) == placement.id
}
