//! The result of each database of a compose project in a drill.
//!
//! SQLite files are checked as they were restored, before a service can replace a damaged one, and whether or not the
//! copy starts. A server reads its own files in a step of the plan, which waits for no other service to succeed. The
//! data of every other service are listed as not checked, so unknown engines are reported too.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{fs, io};

use database::sqlite::integrity;
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::monitor::Interrupt;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{Attachment, dumps_covered_by_files};
use engine::repo::tree::live_servers::ServerFamily;
use engine::sys::exact_path::bytes_of;
use engine::text::escape;
use machine::action::task::FailureCause;
use machine::container::record::{ProjectRecord, outermost};
use machine::model::containers::Container;

use crate::plan::apply::record::{PlanStepState, RunRecord};
use crate::plan::files::path_under_root;
use crate::rescue::record::JobRecovery;

/// The name of the component in which the server of `container` reads its files.
pub(crate) fn component_of(container: &Container) -> String {
    format!("read-{}", container.service())
}

/// What a service keeps in its directories, as far as that is known. Later variants take precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ServiceDataKind {
    Unknown,
    /// SQLite files, which have results of their own.
    SqliteFiles,
    /// The files of a server for which there is no integrity check.
    OtherServer,
    /// The files of PostgreSQL, MariaDB or MySQL.
    SqlServer,
    /// A rescue loads a dump instead of using the files, which has a result of its own.
    Dumped,
}

/// A service that writes to files of the snapshot. Paths are those of the original.
struct StatefulService {
    subject: String,
    component: String,
    directories: Vec<PathBuf>,
    contents: ServiceDataKind,
    /// False if it did not run at the backup, so that a recovery does not start it.
    was_running: bool,
}

pub(crate) struct ProjectDatabases {
    /// The sandbox.
    root: String,
    directories: Vec<PathBuf>,
    /// The files that a rescue replaces by their dumps.
    replaced: BTreeSet<PathBuf>,
    services: Vec<StatefulService>,
}

impl ProjectDatabases {
    /// `record` has one container for each service.
    pub(crate) fn of(record: &ProjectRecord, snapshot: &Snapshot, root: &str) -> Self {
        let point_in_time_dumps = dumps_covered_by_files(&snapshot.attachments).unwrap_or_default();
        let loaded_dumps =
            || snapshot.attachments.iter().filter(|dump| !point_in_time_dumps.contains(&dump.name.as_str()));
        let file_of = |dump: &Attachment| {
            dump.engine()?.is_file().then(|| dump.details.get("path").map(PathBuf::from))?
        };
        let service = |container: &Container| {
            let dumps = loaded_dumps().filter(|dump| dump.details.get("container") == Some(&container.name));
            let contents = dumps.filter_map(Attachment::engine).map(|engine| match () {
                () if engine.is_base_backup() => ServiceDataKind::SqlServer,
                () if engine.is_file() => ServiceDataKind::SqliteFiles,
                () => ServiceDataKind::Dumped,
            });
            StatefulService {
                subject: format!("the data of {} ({})", container.service(), container.image),
                component: component_of(container),
                directories: record.writable_by(container).collect(),
                contents: contents.max().unwrap_or(ServiceDataKind::Unknown),
                was_running: record.containers_to_start().any(|one| one.name == container.name),
            }
        };
        Self {
            root: root.to_owned(),
            directories: outermost(
                record.mounted_paths().filter(|path| record.saves(path) && !record.is_shared_directory(path)),
            ),
            replaced: loaded_dumps().filter_map(file_of).collect(),
            services: record
                .containers
                .iter()
                .map(service)
                .filter(|one| !one.directories.is_empty())
                .collect(),
        }
    }

    /// Checks every SQLite file among the restored data, and finds the files of servers.
    pub(crate) fn check_files(&mut self, interrupt: &Interrupt, recovery: &mut JobRecovery) {
        let Ok(root) = Path::new(&self.root).canonicalize() else { return };
        let mut pending = self.directories.clone();
        // A link in the snapshot could lead to this machine's own files.
        pending.retain(|path| {
            path_under_root(&self.root, path).canonicalize().is_ok_and(|real| real.starts_with(&root))
        });
        while let Some(path) = pending.pop().filter(|_| !interrupt.is_set()) {
            let result = match self.visit(&path, &mut pending, interrupt) {
                Ok(None) => continue,
                // SQLite removes a journal once it has applied it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => CheckResult::not_checked(error.to_string()),
                Ok(Some(CheckResult::Failed { why })) => {
                    let name = escape::path(path.file_name().unwrap_or_default());
                    CheckResult::failed(format!("{name} is damaged: {why}"))
                }
                Ok(Some(result)) => result,
            };
            record_result(escape::path(&path), result, recovery);
        }
    }

    /// The result for `path`, if it is a SQLite file. The entries of a directory are added to `pending`.
    fn visit(
        &mut self,
        path: &Path,
        pending: &mut Vec<PathBuf>,
        interrupt: &Interrupt,
    ) -> io::Result<Option<CheckResult>> {
        let restored = path_under_root(&self.root, path);
        let metadata = fs::symlink_metadata(&restored)?;
        if metadata.is_dir() {
            let names: BTreeSet<PathBuf> = fs::read_dir(&restored)?
                .map(|entry| Ok(entry?.file_name().into()))
                .collect::<io::Result<_>>()?;
            match ServerFamily::stored_in(|mark| names.iter().any(|name| bytes_of(name) == mark)) {
                Some(ServerFamily::Postgres | ServerFamily::Mysql) => {
                    self.assign_to_services(path, ServiceDataKind::SqlServer)
                }
                Some(_) => self.assign_to_services(path, ServiceDataKind::OtherServer),
                None => {}
            }
            pending.extend(names.iter().rev().map(|name| path.join(name)));
        }
        let is_used = metadata.is_file() && !self.replaced.contains(path);
        let result = is_used.then(|| integrity::check(&restored, metadata.len(), interrupt)).flatten();
        if result.is_some() {
            self.assign_to_services(path, ServiceDataKind::SqliteFiles);
        }
        Ok(result)
    }

    /// Records `contents` at `path` for the services that mount the nearest directory above it.
    fn assign_to_services(&mut self, path: &Path, contents: ServiceDataKind) {
        let mount_depth = |service: &StatefulService| {
            service.directories.iter().filter(|own| path.starts_with(own)).map(|own| own.iter().count()).max()
        };
        let max_depth = self.services.iter().filter_map(mount_depth).max();
        for service in
            self.services.iter_mut().filter(|one| max_depth.is_some() && mount_depth(one) == max_depth)
        {
            service.contents = service.contents.max(contents);
        }
    }

    /// The components of the services that have turned out to have no server's files.
    pub(crate) fn unneeded_components(&self) -> impl Iterator<Item = &String> {
        self.services
            .iter()
            .filter(|one| one.contents != ServiceDataKind::SqlServer)
            .map(|one| &one.component)
    }

    /// Adds the result of each service, after the plan's `run`.
    pub(crate) fn evaluate(&self, run: Option<&RunRecord>, recovery: &mut JobRecovery) {
        for service in &self.services {
            let step = run.and_then(|run| run.steps.iter().find(|step| step.component == service.component));
            let why = step.and_then(|step| step.why.clone()).unwrap_or_default();
            let result = match (service.contents, step.map(|step| (step.state, step.cause))) {
                (ServiceDataKind::SqliteFiles | ServiceDataKind::Dumped, _) => continue,
                (ServiceDataKind::Unknown | ServiceDataKind::OtherServer, Some(_)) => {
                    CheckResult::not_checked(if service.was_running {
                        "the drill only tests that the service starts"
                    } else {
                        "the service was not started"
                    })
                }
                (_, Some((PlanStepState::Done, _))) => CheckResult::Passed,
                (_, Some((PlanStepState::Failed, Some(FailureCause::NotChecked)))) => {
                    CheckResult::not_checked(why)
                }
                (_, Some((PlanStepState::Failed, _))) => CheckResult::failed(why),
                _ => CheckResult::not_checked("the service was not started"),
            };
            record_result(service.subject.clone(), result, recovery);
        }
    }
}

/// Records an optional check: a failure to start the copy is already a separate finding.
fn record_result(subject: String, result: CheckResult, recovery: &mut JobRecovery) {
    recovery.intact.extend((result == CheckResult::Passed).then(|| subject.clone()));
    recovery.record_check(CheckRecord::optional(subject, result));
}
