//! The file that `host add` writes and `setup --join` reads: all that a host needs to back up.

use std::fmt::Write as _;
use std::path::Path;

use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;
use engine::repo::config::fingerprint;
use engine::repo::keys::certificate::is_host_name;
use engine::sys::file::read_text;
use engine::text::escape;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::RepositoryChoice;
use crate::exit::Failure;

const SCHEMA: &str = "lifeboat.join/1";
const FILE_MAX_BYTES: u64 = 1 << 20;

#[derive(Clone, Serialize, Deserialize)]
pub struct JoinFile {
    schema: String,
    pub host: String,
    pub fingerprint: String,
    pub url: String,
    /// All stores, if there are several; the first is the one at `url`.
    #[serde(default)]
    replicas: Vec<JoinReplica>,
    #[serde(default)]
    write_quorum: Option<usize>,
    /// The writer's age identity; `None` if the host generated its own key.
    #[serde(default)]
    identity: Option<String>,
}

#[derive(Clone, Serialize, Deserialize)]
struct JoinReplica {
    name: String,
    url: String,
    zone: Option<String>,
    role: String,
}

impl JoinFile {
    /// `address` gives each store's URL as the host has to write it.
    pub fn new(
        host: &str,
        (choice, fingerprint): (&RepositoryChoice, String),
        identity: Option<&Identity>,
        address: impl Fn(&str) -> String,
    ) -> Self {
        let replicas = choice.replicas.iter().map(|one| JoinReplica {
            name: one.name.clone(),
            url: address(&one.url),
            zone: one.zone.clone(),
            role: one.role.as_str().into(),
        });
        Self {
            schema: SCHEMA.into(),
            host: host.into(),
            fingerprint,
            url: address(&choice.url),
            replicas: replicas.collect(),
            write_quorum: choice.replica_options.write_quorum,
            identity: identity.map(|identity| identity.to_secret_text().expose().to_owned()),
        }
    }

    pub fn read(path: &Path) -> Result<Self, Failure> {
        let text = Zeroizing::new(read_text(path, FILE_MAX_BYTES)?);
        let is_valid = |one: &Self| {
            one.schema == SCHEMA
                && is_host_name(&one.host)
                && fingerprint::digits(&one.fingerprint).is_some()
                && one.identity.is_some() == one.identity().is_some()
        };
        // The parser's message is left out: it could quote the key.
        serde_json::from_str(&text).ok().filter(is_valid).ok_or_else(|| {
            Failure::usage(format!("{} is not a join file, or is damaged", escape::path(path))).hint(
                "to create one, run `lifeboat host add NAME` on the machine that maintains the repository",
            )
        })
    }

    pub fn text(&self) -> Zeroizing<String> {
        // These types can always be serialised.
        Zeroizing::new(serde_json::to_string_pretty(self).unwrap_or_default() + "\n")
    }

    pub fn identity(&self) -> Option<Identity> {
        Identity::parse(&SecretText::new(self.identity.clone()?)).ok()
    }

    /// The lines of `[repository.main]` that follow its URL and its key.
    pub fn settings_toml(&self) -> String {
        let line = |key: &str, value: &str| format!("{key} = {}\n", serde_json::Value::from(value));
        let mut text = line("fingerprint", &self.fingerprint);
        if let Some(quorum) = self.write_quorum {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "write_quorum = {quorum}");
        }
        for (number, replica) in self.replicas.iter().enumerate() {
            let prefix = if number == 0 { "replica_" } else { "" };
            if number > 0 {
                text += &format!("\n[[repository.main.replica]]\n{}", line("url", &replica.url));
            }
            let keys = [
                ("name", Some(&replica.name)),
                ("role", Some(&replica.role)),
                ("zone", replica.zone.as_ref()),
            ];
            text.extend(
                keys.into_iter().filter_map(|(key, value)| Some(line(&format!("{prefix}{key}"), value?))),
            );
        }
        text
    }
}
