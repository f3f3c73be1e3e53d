//! A connection to PostgreSQL that is kept open, through `psql`.

use engine::repo::snapshot::attachment::ContributeError;
use engine::sys::child_session::ChildSession;
use serde::de::DeserializeOwned;

use crate::client::io_context;

const END_MARKER: &str = "--lifeboat-end-of-answer--";

pub(crate) struct PsqlSession {
    pub(super) child: ChildSession,
    database: String,
}

/// Quotes `text` as an SQL literal that works with any `standard_conforming_strings`.
pub(crate) fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

impl PsqlSession {
    pub(crate) fn new(child: ChildSession, database: &str) -> Self {
        Self { child, database: database.to_owned() }
    }

    /// The result of `query`, line by line. An error ends the session.
    pub(crate) fn query(&mut self, query: &str) -> Result<String, ContributeError> {
        let database_error = io_context(format!("database {:?}", self.database));
        self.child.send(&format!("{query};\n\\echo {END_MARKER}\n")).map_err(&database_error)?;
        let mut output = Vec::new();
        loop {
            match self.child.next_line().map_err(&database_error)? {
                line if line == END_MARKER => return Ok(output.join("\n")),
                line => output.push(line),
            }
        }
    }

    /// Like `query`, but `None` if the server refuses the one statement `query`.
    pub(crate) fn try_query(&mut self, query: &str) -> Result<Option<String>, ContributeError> {
        let terminator = if query.ends_with("\\gexec") { "" } else { ";" };
        let output = self.query(&format!(
            "\\set ON_ERROR_STOP 0\n{query}{terminator}\n\\echo :ERROR\n\\set ON_ERROR_STOP 1\n"
        ))?;
        let (result, has_failed) = output.rsplit_once('\n').unwrap_or(("", &output));
        Ok((has_failed != "true").then(|| result.to_owned()))
    }

    /// The result of `query`, which is one value of JSON.
    pub(crate) fn query_json<T: DeserializeOwned>(&mut self, query: &str) -> Result<T, ContributeError> {
        serde_json::from_str(&self.query(query)?)
            .map_err(|error| ContributeError(format!("unexpected output from psql: {error}")))
    }

    pub(crate) fn close(self) -> Result<(), ContributeError> {
        let database_error = io_context(format!("database {:?}", self.database));
        self.child.finish().map_err(database_error)
    }
}
