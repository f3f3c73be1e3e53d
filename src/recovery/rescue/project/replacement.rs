//! Finds out what `--replace` would leave alone, and whether a project can be replaced at all.

use std::path::PathBuf;

use database::engines;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::Attachment;
use machine::container::compose::files_in_label;
use machine::container::processes::supervisor;
use machine::model::containers::Container;

use crate::rescue::context::RescueContext;
use crate::rescue::project::mode::ProjectMode;
use crate::rescue::project::{ProjectRescue, kind_in};
use crate::rescue::record::JobRecovery;

impl ProjectRescue {
    /// For `--replace`, finds shared paths and anything added since the snapshot, and reports them in `job`. Fails if
    /// the project cannot be replaced completely.
    pub(super) fn prepare_replacement(
        &mut self,
        context: &RescueContext<'_>,
        snapshot: &Snapshot,
        job: &mut JobRecovery,
    ) -> Result<(), String> {
        if self.mode != ProjectMode::Replace {
            return Ok(());
        }
        if let Some(unit) = supervisor(&self.record) {
            return Err(format!(
                "{unit} would restart it while its files are restored; run `systemctl stop {unit}`, rerun this command, and \
                 start that unit again"
            ));
        }
        self.refuse_unsaved_rows(snapshot)?;
        let runtime = self.runtime.filter(|_| !self.is_runtime_pending);
        let all_containers = runtime.map_or(Ok(None), |runtime| runtime.containers(&[]))?.unwrap_or_default();
        let preserved = self.layout.resolve_sharing(context, &self.record, snapshot, &all_containers)?;
        let describe = |path: &PathBuf| format!("{}, which is shared and is left unchanged", path.display());
        job.not_compared.extend(preserved.iter().map(describe));
        job.not_compared.extend(self.borrowed_volumes(&all_containers).iter().map(describe));
        let mounts = self.existing_containers.iter().flat_map(|one| &one.mounts);
        let added = mounts.filter(|mount| mount.kind == "volume" && self.record.path_of(mount).is_none());
        let added = added.filter(|mount| mount.source.starts_with(&self.record.name));
        job.not_compared.extend(added.map(|mount| {
            format!("the volume {}, which is not in the snapshot and is left unchanged", mount.source)
        }));
        let is_new = |file: &PathBuf| {
            file.file_stem().is_some_and(|stem| stem.as_encoded_bytes().ends_with(b"compose.override"))
                && kind_in(context, snapshot, &file.canonicalize().unwrap_or_else(|_| file.clone())).is_none()
        };
        self.overrides = self
            .existing_containers
            .iter()
            .flat_map(|one| files_in_label(one, "config_files"))
            .filter(is_new)
            .collect();
        let describe = |file: &PathBuf| {
            format!("{0}, which is not in the snapshot; it is renamed to {0}.replaced", file.display())
        };
        job.not_compared.extend(self.overrides.iter().map(describe));
        Ok(())
    }

    /// Fails if a server's data directory would be emptied, although its dump lacks what the job leaves out.
    fn refuse_unsaved_rows(&self, snapshot: &Snapshot) -> Result<(), String> {
        for (container, top) in
            self.record.dumped.iter().filter(|(_, top)| !self.layout.has_server(&top.path))
        {
            let data = self.layout.destination_of(&self.record, &top.path);
            let is_partial = |dump: &&Attachment| {
                dump.details.get("container") == Some(container)
                    && dump.engine().is_some_and(|engine| engines::driver(engine).leaves_out_data(dump))
            };
            let has_data = data.read_dir().is_ok_and(|mut entries| entries.next().is_some());
            if let Some(dump) = snapshot.attachments.iter().find(is_partial).filter(|_| has_data) {
                return Err(format!(
                    "the job leaves tables or rows out of the dump {}, and they would be lost with {}; `lifeboat database \
                     restore` keeps them when it replaces a database; or move that directory's contents away, and rerun this command",
                    dump.name,
                    data.display()
                ));
            }
        }
        Ok(())
    }

    /// The directories into which an earlier rescue has moved anonymous volumes that the project only borrows from one of
    /// `containers`. The snapshot knows them by other names.
    fn borrowed_volumes(&self, containers: &[Container]) -> Vec<PathBuf> {
        let is_lender = |one: &&Container| {
            !self.record.has(one) && self.record.peers.values().any(|peer| *peer == one.name)
        };
        let lent = containers.iter().filter(is_lender).flat_map(|one| &one.mounts);
        let volumes =
            self.record.volumes.iter().filter_map(|saved| self.marker.read_receipt(&saved.volume.name));
        volumes.filter(|path| lent.clone().any(|mount| mount.path_outside.as_ref() == Some(path))).collect()
    }
}
