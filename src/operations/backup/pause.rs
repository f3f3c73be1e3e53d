//! Pauses a job's compose project while the last changes to its files are read.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use engine::backup::guard::QuiesceHook;
use engine::base::error_kind::chain;
use engine::base::monitor::Interrupt;
use engine::text::format;
use machine::container::pause::WriterContainers;
use machine::container::record::ProjectRecord;
use machine::freeze::{FreezeError, FreezeGuard, FreezeSpec, freeze};

use crate::backup::spec::BackupSpec;

pub(super) struct ProjectPause {
    record: ProjectRecord,
    timeout: Duration,
    could_stay_paused: bool,
    script: PathBuf,
    interrupt: Interrupt,
    /// `Err` with the reason if the containers could not be paused.
    paused: Option<Result<(WriterContainers, FreezeGuard), String>>,
}

impl ProjectPause {
    /// The pause that `backup_spec` requires, if any.
    pub(crate) fn for_backup(backup_spec: &BackupSpec, interrupt: &Interrupt) -> Option<Self> {
        let (spec, record) =
            (backup_spec.project.as_ref()?, backup_spec.project_record.as_ref()?.record.clone());
        let (script, interrupt) = (spec.script.clone(), interrupt.clone());
        Some(Self {
            record,
            timeout: spec.pause?,
            could_stay_paused: spec.could_stay_paused,
            script,
            interrupt,
            paused: None,
        })
    }

    /// The containers are listed again, because the backup may have begun hours ago.
    pub(crate) fn prepare(&self) -> Result<(WriterContainers, FreezeSpec), String> {
        let writers = WriterContainers::of(&self.record)?;
        if self.could_stay_paused && !writers.containers.is_empty() {
            return Err(
                "it would stay paused if Lifeboat's own container were killed; run this job on the host"
                    .into(),
            );
        }
        let spec = writers.prepare(&self.script, self.timeout).map_err(|error| chain(&error))?;
        Ok((writers, spec))
    }
}

impl QuiesceHook for ProjectPause {
    /// Files that may be inconsistent are better than none, so a failure to pause only makes the backup partial.
    fn quiesce(&mut self) -> Result<(), String> {
        self.paused =
            Some(match self.prepare().map(|(writers, spec)| (writers, freeze(&spec, &self.interrupt))) {
                Ok((writers, Ok(frozen))) => Ok((writers, frozen)),
                Ok((_, Err(error @ FreezeError::Thaw { .. }))) => return Err(error.to_string()),
                Ok((_, Err(error))) => Err(error.to_string()),
                Err(why) => Err(why),
            });
        Ok(())
    }

    fn resume(&mut self) -> Result<Option<String>, String> {
        let (name, consequence) = (&self.record.name, "its files may not be from the same moment");
        match self.paused.take() {
            Some(Ok((_, frozen))) => {
                let is_late = !frozen.thaw().map_err(|error| error.to_string())?.in_time;
                let timeout = format::duration(self.timeout);
                Ok(is_late.then(|| {
                    format!("{name} was resumed after {timeout}, so {consequence}; raise `pause_limit`")
                }))
            }
            Some(Err(why)) => Ok(Some(format!("{name} could not be paused, so {consequence}: {why}"))),
            None => Ok(None),
        }
    }

    fn mapped_inodes(&self) -> HashSet<u64> {
        self.paused.iter().flatten().flat_map(|(writers, _)| writers.mapped_inodes()).collect()
    }
}
