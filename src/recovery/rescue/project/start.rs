//! Decides what a rescue may do to a project, based on its state on this machine.
//!
//! Old files beside a newer database, or the reverse, are worse than either. So a project that has data here is either
//! replaced whole, on request, or left alone. A marker file in the state directory distinguishes a rescue's own writes
//! from such data.

use std::path::{Path, PathBuf};

use engine::base::ids::SnapshotId;
use engine::sys::file::read_text;
use machine::container::record::Record;
use machine::model::containers::Container;

use crate::rescue::project::steps::words;

const MARK_MAX_BYTES: u64 = 1 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// It has no data here, or only what an unfinished rescue has written.
    Fill,
    /// Its containers are removed, and its data become those of the snapshot.
    Replace,
    /// An earlier rescue has started it from this snapshot, so it may have newer data. It is only kept running.
    Leave,
    /// It has other data here.
    Refuse,
}

/// The file that says how far a rescue of one snapshot has got with its project.
pub struct Mark {
    file: PathBuf,
    snapshot: SnapshotId,
}

impl Mark {
    pub fn of(state_dir: &Path, project: &str, snapshot: SnapshotId) -> Self {
        Self {
            file: state_dir.join("projects").join(&blake3::hash(project.as_bytes()).to_hex()[..32]),
            snapshot,
        }
    }

    /// The path of another file of the project, with the name's `ending`.
    pub fn beside(&self, ending: &str) -> PathBuf {
        self.file.with_extension(ending)
    }

    fn text(&self, next: Start) -> String {
        let word = match next {
            Start::Fill => "filling",
            Start::Replace => "replacing",
            Start::Leave | Start::Refuse => "started",
        };
        format!("{} {word}", self.snapshot)
    }

    /// The call that writes the marker, so that a repeated rescue continues in mode `next`.
    pub fn call(&self, next: Start) -> Vec<String> {
        words(["mark", &self.file.to_string_lossy(), &self.text(next)])
    }

    fn read(&self) -> Option<Start> {
        let text = read_text(&self.file, MARK_MAX_BYTES).ok()?;
        [Start::Fill, Start::Replace, Start::Leave].into_iter().find(|next| self.text(*next) == text.trim())
    }
}

impl Start {
    /// `present` are the project's containers on this machine.
    pub fn decide(
        mark: &Mark,
        record: &Record,
        present: &[Container],
        has_data: bool,
        replaces: bool,
    ) -> Self {
        // A rescue starts the servers by itself, to load their dumps.
        let is_server = |one: &Container| record.dumped.iter().any(|(name, _)| *name == one.name);
        let serves = present.iter().any(|one| one.is_running && !is_server(one));
        let is_here = has_data || present.iter().any(|one| one.is_running);
        // After `compose down --volumes`, its directory may still hold newer files that are not its own.
        let is_guest = record.directory.as_ref().is_some_and(|path| record.is_common(&record.real(path)));
        let has_neighbours = (replaces || is_guest) && record.compose_files.iter().any(|file| file.exists());
        // What an earlier rescue has started may be gone again.
        let marked = mark.read().filter(|marked| *marked != Start::Leave || is_here);
        Self::of(marked, is_here || has_neighbours, serves, replaces)
    }

    fn of(marked: Option<Self>, is_here: bool, serves: bool, replaces: bool) -> Self {
        match marked {
            _ if !is_here => Start::Fill,
            _ if replaces => Start::Replace,
            // Somebody has started it since the rescue was interrupted.
            Some(Start::Fill) if serves => Start::Leave,
            Some(Start::Replace) if serves => Start::Refuse,
            marked => marked.unwrap_or(Start::Refuse),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Start::{self, Fill, Leave, Refuse, Replace};

    #[test]
    fn data_that_a_service_may_have_written_are_only_replaced_on_request() {
        for marked in [None, Some(Fill), Some(Replace), Some(Leave)] {
            assert_eq!(Start::of(marked, false, false, false), Fill);
            assert_eq!(Start::of(marked, true, true, true), Replace);
            assert!([Leave, Refuse].contains(&Start::of(marked, true, true, false)), "{marked:?}");
        }
        let unused = [None, Some(Fill), Some(Replace), Some(Leave)]
            .map(|marked| Start::of(marked, true, false, false));
        assert_eq!(unused, [Refuse, Fill, Replace, Leave]);
    }
}
