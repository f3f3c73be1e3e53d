//! The action that restores a base backup of PostgreSQL, and replays WAL on it if requested.

use engine::repo::wal::base::has_window;
use engine::repo::wal::locate::Stop;
use machine::action::recovery::{Occupant, Purpose, Recovery, Replay};
use machine::action::{Action, Operation};

use crate::cluster::{PLACE, TAR};
use crate::restore::{Restore, RestoreError, wrong};

impl Restore<'_> {
    pub fn base(&self) -> Result<Vec<Action>, RestoreError> {
        let (target, request) = (self.target, &self.target.cluster);
        let is_tar = self.files(TAR).next().is_some();
        let role = if is_tar { TAR } else { PLACE };
        self.file(role)?;
        let Some(dir) = target.path.as_deref() else {
            return wrong("a base backup is restored to a data directory: say which with --to");
        };
        if request.is_delta && is_tar {
            return wrong("--delta needs a base backup of files, and this one is a tar of pg_basebackup");
        }
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_.".contains(c))
        };
        if let Some(name) = request.settings.keys().find(|name| !is_name(name)) {
            return wrong(format!("{name:?} is not the name of a setting"));
        }
        let purpose = match () {
            () if target.is_ours => Purpose::Throwaway,
            () if request.is_standby => Purpose::Standby,
            // Without a replay the cluster stays on its timeline, so its segment names would collide with the
            // original's.
            () if request.succeeds_original && (request.stop.is_some() || !has_window(self.attachment)) => {
                Purpose::Successor
            }
            () => Purpose::Copy,
        };
        let occupant = match () {
            () if target.replace && request.is_delta => Occupant::Overwrite,
            () if target.replace => Occupant::SetAside,
            () if request.stop.is_some() || request.is_standby => Occupant::SetAsideUnused,
            () => Occupant::Refuse,
        };
        let recovery = Recovery {
            dump: self.attachment.name.clone(),
            entries: self.files(role).map(|file| format!("{}/{}", self.attachment.path, file.path)).collect(),
            snapshot: request.snapshot.clone(),
            directory: dir.to_owned(),
            map: request.map.clone(),
            settings: request
                .settings
                .iter()
                .map(|(name, value)| (name.to_lowercase(), value.clone()))
                .collect(),
            replay: request
                .stop
                .as_ref()
                .map(|stop| Replay { stretch: stop.stretch.clone(), record: stop.record }),
            purpose,
            occupant,
            account: target.run_as.clone(),
            programs: target.bin_dir.clone(),
        };
        let reaches = request.stop.as_ref().map(Stop::describe);
        let title = match &reaches {
            _ if request.is_standby => format!("build a standby in {dir}"),
            Some(reaches) => format!("recover the cluster in {dir} to {reaches}"),
            None => format!("restore the cluster in {dir}"),
        };
        let operation = Operation::Recover(Box::new(recovery));
        Ok(vec![Action { repeatable: true, reaches, operation, ..self.place(dir, title, Vec::new()) }])
    }
}
