//! Which databases of a dump a request means, and whether their engine can do what it asks.

use crate::database::postgres::load;
use crate::database::restore::{ClusterRequest, Restore, RestoreError, wrong};
use crate::database::spec::is_unfinished;
use crate::repo::snapshot::attachment::AttachedFile;
use crate::repo::snapshot::engine::Engine;

/// The longest name of a database that every server keeps whole.
const NAME_MAX_BYTES: usize = 63;

/// The options that only some engines have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ability {
    Rename,
    Tables,
    Accept,
    Jobs,
}

fn abilities(engine: Engine) -> &'static [Ability] {
    match engine {
        Engine::Postgres => &[Ability::Rename, Ability::Tables, Ability::Accept, Ability::Jobs],
        Engine::Mysql | Engine::Mariadb | Engine::Sqlite => {
            &[Ability::Rename, Ability::Tables, Ability::Accept]
        }
        Engine::Redis | Engine::PostgresBase | Engine::Command => &[],
    }
}

impl Restore<'_> {
    /// Refuses an option that the engine would otherwise ignore.
    pub fn admit_request(&self) -> Result<(), RestoreError> {
        let (target, engine) = (self.target, self.engine.name());
        for (is_asked, ability, what) in [
            (target.rename.is_some(), Ability::Rename, "under another name (--as); --to names another place"),
            (!target.tables.is_empty(), Ability::Tables, "table by table (--table)"),
            (target.accept, Ability::Accept, "with errors (--accept)"),
            (target.jobs.is_some(), Ability::Jobs, "over several connections (--jobs)"),
        ] {
            if is_asked && !abilities(self.engine).contains(&ability) {
                return wrong(format!("a dump of engine {engine} cannot be loaded {what}"));
            }
        }
        if self.engine != Engine::PostgresBase && target.cluster != ClusterRequest::default() {
            return wrong(format!(
                "--delta, --standby, --map and --set are for base backups, not for a dump of {engine}"
            ));
        }
        if target.tables.iter().any(String::is_empty) {
            return wrong("the name of a table is empty");
        }
        match target.rename.as_deref() {
            Some(name)
                if name.is_empty() || name.len() > NAME_MAX_BYTES || name.contains(char::is_control) =>
            {
                wrong(format!("{name:?} cannot name a database: use 1 to {NAME_MAX_BYTES} bytes of text"))
            }
            Some(name) if is_unfinished(name) => {
                wrong(format!("{name:?} is the name of an unfinished load, which backups leave out"))
            }
            _ => Ok(()),
        }
    }

    /// The dumps to load, for engines with one file per database. Exactly one for `rename` and `tables`.
    pub fn chosen(&self) -> Result<Vec<&AttachedFile>, RestoreError> {
        let (what, only) = (&self.attachment.name, &self.target.databases);
        let there: Vec<&str> = self.files("dump").map(|file| file.subject.as_str()).collect();
        if let Some(name) = only.iter().find(|name| !there.contains(&name.as_str())) {
            return wrong(format!("{what} has no database {name:?}; it has {}", there.join(", ")));
        }
        if there.is_empty() {
            return wrong(format!("{what} has no database"));
        }
        let wanted = self.files("dump").filter(|file| only.is_empty() || only.contains(&file.subject));
        let mut wanted: Vec<_> = wanted.filter(|file| !self.target.without.contains(&file.subject)).collect();
        if self.target.rename.is_none() && self.target.tables.is_empty() {
            return Ok(wanted);
        }
        if self.engine == Engine::Postgres && only.is_empty() && wanted.len() > 1 {
            wanted.retain(|file| !load::is_common(&file.subject));
        }
        if wanted.len() != 1 {
            return wrong(format!(
                "--as and --table are for one database: choose it with --only, or with `databases` in a plan; \
                 {what} has {}",
                there.join(", ")
            ));
        }
        Ok(wanted)
    }
}
