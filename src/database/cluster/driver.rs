//! PostgreSQL's base backups as an engine.

use crate::database::client::Source;
use crate::database::driver::{Daemon, Driver, Facts, Query};
use crate::database::postgres::daemon::Postmaster;
use crate::database::postgres::driver::Postgres;
use crate::database::restore::{Restore, RestoreError};
use crate::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use crate::system::action::{Action, CommandLine};

pub struct Cluster;

impl Driver for Cluster {
    fn dump(
        &self,
        source: &Source,
        into: &mut Attachment,
        sink: &mut dyn Sink,
    ) -> Result<(), ContributeError> {
        source.dump_cluster(into, sink)
    }

    fn load(&self, restore: &Restore<'_>) -> Result<Vec<Action>, RestoreError> {
        restore.base()
    }

    fn facts(&self) -> Facts {
        Facts { abilities: &[], common: &[], greeting: None, ..Postgres.facts() }
    }

    fn daemon(&self) -> Option<&dyn Daemon> {
        Some(&Postmaster::BaseBackup)
    }

    fn ask(&self, query: &Query<'_>) -> Option<CommandLine> {
        Postgres.ask(query)
    }
}
