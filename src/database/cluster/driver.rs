//! The database driver for PostgreSQL base backups.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink, ContributeError};
use machine::action::{CommandLine, PlanAction};

use crate::client::DumpSource;
use crate::driver::{DatabaseDriver, EngineProperties, ServerControl, SqlQuery};
use crate::postgres::daemon::Postmaster;
use crate::postgres::driver::PostgresDriver;
use crate::restore::{LoadPlanner, LoadRequestError};

pub(crate) struct BaseBackupDriver;

impl DatabaseDriver for BaseBackupDriver {
    fn dump(
        &self,
        source: &DumpSource,
        attachment: &mut Attachment,
        sink: &mut dyn AttachmentSink,
    ) -> Result<(), ContributeError> {
        source.dump_cluster(attachment, sink)
    }

    fn load(&self, planner: &LoadPlanner<'_>) -> Result<Vec<PlanAction>, LoadRequestError> {
        planner.base_backup_actions()
    }

    fn properties(&self) -> EngineProperties {
        EngineProperties {
            capabilities: &[],
            default_databases: &[],
            probe: None,
            ..PostgresDriver.properties()
        }
    }

    fn server_control(&self) -> Option<&dyn ServerControl> {
        Some(&Postmaster::BaseBackup)
    }

    fn query_command(&self, query: &SqlQuery<'_>) -> Option<CommandLine> {
        PostgresDriver.query_command(query)
    }
}
