//! A connection to PostgreSQL that is kept open, through `psql`.

use engine::repo::snapshot::attachment::ContributeError;
use engine::sys::dialogue::Dialogue;
use serde::de::DeserializeOwned;

use crate::client::fault;

const MARK: &str = "--lifeboat-end-of-answer--";

pub struct Session {
    pub(super) dialogue: Dialogue,
    database: String,
}

/// Quotes `text` as an SQL literal that works with any `standard_conforming_strings`.
pub fn literal(text: &str) -> String {
    format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"))
}

impl Session {
    pub fn new(dialogue: Dialogue, database: &str) -> Self {
        Self { dialogue, database: database.to_owned() }
    }

    /// The result of `query`, line by line. An error ends the session.
    pub fn ask(&mut self, query: &str) -> Result<String, ContributeError> {
        let failed = fault(format!("database {:?}", self.database));
        self.dialogue.say(&format!("{query};\n\\echo {MARK}\n")).map_err(&failed)?;
        let mut answer = Vec::new();
        loop {
            match self.dialogue.line().map_err(&failed)? {
                line if line == MARK => return Ok(answer.join("\n")),
                line => answer.push(line),
            }
        }
    }

    /// Like `ask`, but `None` if the server refuses the one statement `query`.
    pub fn attempt(&mut self, query: &str) -> Result<Option<String>, ContributeError> {
        let end = if query.ends_with("\\gexec") { "" } else { ";" };
        let answer = self
            .ask(&format!("\\set ON_ERROR_STOP 0\n{query}{end}\n\\echo :ERROR\n\\set ON_ERROR_STOP 1\n"))?;
        let (result, has_failed) = answer.rsplit_once('\n').unwrap_or(("", &answer));
        Ok((has_failed != "true").then(|| result.to_owned()))
    }

    /// The result of `query`, which is one value of JSON.
    pub fn json<T: DeserializeOwned>(&mut self, query: &str) -> Result<T, ContributeError> {
        serde_json::from_str(&self.ask(query)?)
            .map_err(|error| ContributeError(format!("unexpected answer from psql: {error}")))
    }

    pub fn close(self) -> Result<(), ContributeError> {
        let failed = fault(format!("database {:?}", self.database));
        self.dialogue.finish().map_err(failed)
    }
}
