//! Warns of database servers whose files were copied while they ran, and that no job dumps.

use crate::backup::report::BackupReport;
use crate::cli::context::Context;
use crate::cli::settings::model::JobSettings;
use crate::repo::tree::live_servers::{Dump, undumped};
use crate::sys::error::show_path;

pub fn warn(context: &Context, job: Option<&JobSettings>, report: &mut BackupReport) {
    // A snapshot of the file system is of one moment, from which a server recovers as from a loss of power.
    if job.is_some_and(|job| job.snapshot.is_some()) {
        return;
    }
    let jobs = context.settings().into_iter().flat_map(|settings| settings.job.values());
    let dumps =
        jobs.flat_map(|job| &job.database).map(|one| Dump { engine: &one.engine, host: one.host.as_deref() });
    for server in undumped(&report.live_servers, &dumps.collect::<Vec<_>>()) {
        let text = format!(
            "{}: these files were copied while {} was running, so the database may not start from them; dump it \
             (`lifeboat man databases`), or exclude the directory",
            show_path(&server.path),
            server.family
        );
        context.output.warning(&text);
        report.warning_count += 1;
        report.warnings.push(text);
    }
}
