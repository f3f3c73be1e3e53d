//! Replaces a damaged or moved block: from another copy of its pack, or from other packs that hold the same chunks.

use std::collections::{HashMap, HashSet};

use crate::base::error_kind::ErrorKind;
use crate::compress::Decompressor;
use crate::restore::execute::run::RestoreRun;
use crate::restore::plan::schedule::{BlockJob, FetchSchedule};
use crate::restore::source::SourceError;

impl RestoreRun<'_> {
    /// True if every needed chunk of a block matches its id.
    pub(crate) fn is_block_valid(&self, schedule: &FetchSchedule, job: &BlockJob, block: &[u8]) -> bool {
        let placements = self.plan.items.placements();
        let mut computed_ids = HashMap::new();
        schedule.order[job.order_range.clone()].iter().all(|number| {
            let placement = &placements[*number as usize];
            let start = placement.offset as usize;
            let id = computed_ids.entry((placement.offset, placement.len)).or_insert_with(|| {
                block.get(start..start + placement.len as usize).map(|chunk| self.source.chunk_id(chunk))
            });
            *id == Some(placement.id)
        })
    }

    /// Finds a better copy of the block, with as many of the needed chunks as possible.
    pub(crate) fn recover_block(&self, schedule: &FetchSchedule, job: &BlockJob) -> Option<Vec<u8>> {
        let block = &self.plan.blocks[job.block as usize];
        let decode = |frame: &[u8]| {
            let mut plain = Vec::new();
            let mut decompressor = Decompressor::new().ok()?;
            decompressor.decompress_into(frame, block.raw_len as usize, &mut plain).ok()?;
            self.is_block_valid(schedule, job, &plain).then_some(plain)
        };
        let plain = u64::from(block.offset)..block.end();
        let pack = &self.plan.packs[block.pack as usize];
        let other_copy = self.source.read_other_copy(pack, plain, &|frame| decode(frame).is_some());
        other_copy.and_then(|frame| decode(&frame)).or_else(|| self.assemble_block(schedule, job).ok()?)
    }

    /// The block with those of its needed chunks that any pack has, and zeros elsewhere; `None` if there are none.
    pub(crate) fn assemble_block(
        &self,
        schedule: &FetchSchedule,
        job: &BlockJob,
    ) -> Result<Option<Vec<u8>>, SourceError> {
        let placements = self.plan.items.placements();
        let mut block = vec![0; self.plan.blocks[job.block as usize].raw_len as usize];
        let mut filled = HashSet::new();
        for number in &schedule.order[job.order_range.clone()] {
            let placement = &placements[*number as usize];
            if filled.contains(&placement.offset) {
                continue;
            }
            let chunk = match self.source.chunk(&placement.id) {
                // It stays zeroed, and is reported when its file is written.
                Err(error) if error.kind == ErrorKind::Damage => continue,
                chunk => chunk?,
            };
            let start = placement.offset as usize;
            let Some(room) = block.get_mut(start..start + chunk.len()) else { return Ok(None) };
            room.copy_from_slice(&chunk);
            filled.insert(placement.offset);
        }
        Ok((!filled.is_empty()).then_some(block))
    }
}
