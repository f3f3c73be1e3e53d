//! Selects the databases of a dump that a request refers to.

use engine::repo::snapshot::attachment::AttachedFile;

use crate::restore::{LoadPlanner, LoadRequestError, invalid_request};

impl LoadPlanner<'_> {
    /// The dumps to load, for engines with one file per database. Exactly one for `rename` and `tables`.
    pub(crate) fn chosen_dumps(&self) -> Result<Vec<&AttachedFile>, LoadRequestError> {
        let (what, only) = (&self.attachment.name, &self.target.databases);
        let there: Vec<&str> = self.files("dump").map(|file| file.subject.as_str()).collect();
        if let Some(name) = only.iter().find(|name| !there.contains(&name.as_str())) {
            return invalid_request(format!("{what} has no database {name:?}; it has {}", there.join(", ")));
        }
        if there.is_empty() {
            return invalid_request(format!("{what} has no database"));
        }
        let wanted = self.files("dump").filter(|file| only.is_empty() || only.contains(&file.subject));
        let mut wanted: Vec<_> = wanted.filter(|file| !self.target.without.contains(&file.subject)).collect();
        if self.target.rename.is_none() && self.target.tables.is_empty() {
            return Ok(wanted);
        }
        if only.is_empty() && wanted.len() > 1 {
            wanted.retain(|file| !self.default_databases.contains(&file.subject.as_str()));
        }
        if wanted.len() != 1 {
            return invalid_request(format!(
                "--as and --table are for one database: choose it with --only, or with `databases` in a plan; \
                 {what} has {}",
                there.join(", ")
            ));
        }
        Ok(wanted)
    }
}
