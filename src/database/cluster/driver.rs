//! PostgreSQL's base backups as an engine.

use engine::repo::snapshot::attachment::{Attachment, ContributeError, Sink};
use machine::action::{Action, CommandLine};

use crate::client::Source;
use crate::driver::{Daemon, Driver, Facts, Query};
use crate::postgres::daemon::Postmaster;
use crate::postgres::driver::Postgres;
use crate::restore::{Restore, RestoreError};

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
