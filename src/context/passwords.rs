//! The passwords with which the jobs of this machine reach their databases.

use std::sync::OnceLock;

use config::database::DatabaseSettings;
use config::environment;
use database::engines;
use engine::base::secret::SecretText;
use engine::repo::snapshot::attachment::Attachment;
use recovery::plan::command_env::PasswordLookup;

use crate::exit::Failure;
use crate::secrets::{self, PassphraseSource};

pub fn password(settings: &DatabaseSettings) -> Result<Option<SecretText>, Failure> {
    let description = format!("the password of the database {}", settings.name);
    if let Some(name) = &settings.password_env {
        return secrets::read_variable(name).map(Some).map_err(|failure| failure.context(description));
    }
    let file = settings.password_file.clone().map(PassphraseSource::File);
    let source = file.or_else(|| settings.password_command.clone().map(PassphraseSource::Command));
    source
        .map(|source| {
            source.read_as("password", &description).map_err(|failure| failure.context(description))
        })
        .transpose()
}

/// The jobs' database passwords. Each is read when it is first needed, and only once.
#[derive(Debug)]
pub(crate) struct JobPasswords(Vec<(DatabaseSettings, OnceLock<Option<SecretText>>)>);

impl JobPasswords {
    pub(crate) fn new<'a>(databases: impl Iterator<Item = &'a DatabaseSettings>) -> Self {
        Self(databases.map(|one| (one.clone(), OnceLock::new())).collect())
    }
}

impl PasswordLookup for JobPasswords {
    /// Returns a job's password only if the dump has the job's address, so that a snapshot cannot send it to another
    /// server.
    fn password_for(&self, dump: &Attachment) -> Option<SecretText> {
        let variable =
            engines::properties(dump.engine().filter(|engine| engine.has_server())?).password_variable?;
        if environment::named(variable).is_some() {
            return secrets::read_variable(variable).ok();
        }
        let (settings, cached_password) = self.0.iter().find(|(one, _)| {
            let address = [
                ("host", one.host.clone()),
                ("socket", one.socket.as_ref().map(|path| path.to_string_lossy().into_owned())),
                ("port", one.port.map(|port| port.to_string())),
                ("user", one.user.clone()),
                ("container", one.container.clone()),
            ];
            one.name == dump.name
                && address.iter().all(|(name, value)| dump.details.get(*name) == value.as_ref())
        })?;
        cached_password.get_or_init(|| password(settings).ok()?).clone()
    }
}
