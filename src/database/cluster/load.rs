//! The action that restores a base backup of PostgreSQL, and replays WAL on it if requested.

use engine::repo::wal::base::has_window;
use engine::repo::wal::locate::StopPoint;
use machine::action::recovery::{ClusterRecovery, ClusterRole, ExistingClusterPolicy, WalReplay};
use machine::action::{ActionOperation, PlanAction};

use crate::cluster::{DIRECTORY_ROLE, TAR_ROLE};
use crate::restore::{LoadPlanner, LoadRequestError, invalid_request};

impl LoadPlanner<'_> {
    pub(crate) fn base_backup_actions(&self) -> Result<Vec<PlanAction>, LoadRequestError> {
        let (target, request) = (self.target, &self.target.cluster);
        let is_tar = self.files(TAR_ROLE).next().is_some();
        let role = if is_tar { TAR_ROLE } else { DIRECTORY_ROLE };
        self.file(role)?;
        let Some(dir) = target.path.as_deref() else {
            return invalid_request("a base backup is restored to a data directory: specify it with --to");
        };
        if request.is_delta && is_tar {
            return invalid_request(
                "--delta needs a file-level base backup, but this backup is a pg_basebackup tar archive",
            );
        }
        let is_valid_name = |name: &str| {
            !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "_.".contains(c))
        };
        if let Some(name) = request.settings.keys().find(|name| !is_valid_name(name)) {
            return invalid_request(format!("{name:?} is not a valid setting name"));
        }
        let purpose = match () {
            () if target.is_temporary_server => ClusterRole::Throwaway,
            () if request.is_standby => ClusterRole::Standby,
            // Without a replay the cluster stays on its timeline, so its segment names would collide with the
            // original's.
            () if request.succeeds_original && (request.stop.is_some() || !has_window(self.attachment)) => {
                ClusterRole::Successor
            }
            () => ClusterRole::Copy,
        };
        let existing_policy = match () {
            () if target.replace && request.is_delta => ExistingClusterPolicy::Overwrite,
            () if target.replace => ExistingClusterPolicy::SetAside,
            () if request.stop.is_some() || request.is_standby => ExistingClusterPolicy::SetAsideUnused,
            () => ExistingClusterPolicy::Refuse,
        };
        let recovery = ClusterRecovery {
            dump: self.attachment.name.clone(),
            entries: self.files(role).map(|file| format!("{}/{}", self.attachment.path, file.path)).collect(),
            snapshot: request.snapshot.clone(),
            directory: dir.to_owned(),
            map: request.directory_map.clone(),
            settings: request
                .settings
                .iter()
                .map(|(name, value)| (name.to_lowercase(), value.clone()))
                .collect(),
            replay: request
                .stop
                .as_ref()
                .map(|stop| WalReplay { stretch: stop.range.clone(), record: stop.record }),
            purpose,
            occupant: existing_policy,
            account: target.run_as.clone(),
            programs: target.bin_dir.clone(),
        };
        let reaches = request.stop.as_ref().map(StopPoint::describe);
        let title = match &reaches {
            _ if request.is_standby => format!("build a standby in {dir}"),
            Some(reaches) => format!("recover the cluster in {dir} to {reaches}"),
            None => format!("restore the cluster in {dir}"),
        };
        let operation = ActionOperation::Recover(Box::new(recovery));
        Ok(vec![PlanAction {
            repeatable: true,
            reaches,
            operation,
            ..self.write_file_action(dir, title, Vec::new())
        }])
    }
}
