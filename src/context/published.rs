//! The files that must survive the loss of the site: the configuration, and the runbooks and plans beside it.
//!
//! They are stored in the repository in the same way as published runbooks. They contain no secrets, only
//! references to secrets.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use config::check::check;
use engine::base::time::Clock as _;
use engine::repo::keys::certificate::ANY_HOST;
use engine::repo::open::Repository;
use engine::sys::clock::SystemClock;
use engine::sys::file::{atomic_write, read_bounded};
use recovery::runbook::{library, lint};
use serde::Serialize;

use crate::Context;
use crate::exit::Failure;
use crate::selection::own_host;

/// The published name of a host's configuration, whatever the file is called.
pub const CONFIG_NAME: &str = "lifeboat.toml";
pub const RUNBOOKS_DIR: &str = "runbooks";
/// Identifies plan files without parsing them, because even an invalid plan is worth publishing.
const PLAN_SCHEMA: &str = "lifeboat.plan-file/";
/// Maximum size of the local record of the last publication.
const RECORD_MAX_BYTES: u64 = 4096;

pub struct SiteFiles {
    pub host: String,
    /// File contents by published name. Runbooks are shared by all hosts; other files are per host.
    pub texts: BTreeMap<String, String>,
    /// Files that cannot be used, with the reason.
    pub skipped: Vec<String>,
}

#[derive(Serialize)]
pub struct PublishedRow {
    pub name: String,
    pub version: u64,
    pub is_new: bool,
}

impl PublishedRow {
    pub fn describe(&self) -> String {
        let status = if self.is_new { "published as" } else { "is unchanged:" };
        format!("{} {status} version {}", self.name, self.version)
    }
}

impl SiteFiles {
    /// Reads the configuration at `path`, and the files beside it.
    pub fn read(path: &Path, context: &Context) -> Result<Self, Failure> {
        let host = own_host(context)?;
        let dir = path.parent().unwrap_or(Path::new(""));
        let mut texts = BTreeMap::from([(format!("{CONFIG_NAME}@{host}"), library::load(path)?)]);
        let (mut runbooks, mut skipped) = (BTreeMap::new(), Vec::new());
        let sibling_files = library::files(dir).into_iter().filter(|(_, file)| file != path);
        for (name, file) in sibling_files {
            match library::load(&file) {
                Ok(text) if text.contains(PLAN_SCHEMA) => {
                    texts.insert(format!("{name}.toml@{host}"), text);
                }
                Ok(_) => {}
                Err(error) => skipped.push(error.to_string()),
            }
        }
        for (name, file) in library::files(&dir.join(RUNBOOKS_DIR)) {
            match library::load(&file) {
                Ok(text) => drop(runbooks.insert(name, text)),
                Err(error) => skipped.push(error.to_string()),
            }
        }
        let lint_context = lint::LintContext { runbooks: runbooks.clone(), ..lint::LintContext::default() };
        for (name, text) in runbooks {
            if lint::has_errors(&lint::lint(&name, &text, &lint_context).1) {
                skipped.push(format!("runbook {name} has errors; `lifeboat runbook lint {name}` lists them"));
            } else {
                texts.insert(name, text);
            }
        }
        Ok(Self { host, texts, skipped })
    }

    /// Publishes the files that are missing from `repository` or have changed.
    pub fn publish(&self, repository: &Repository) -> Result<Vec<PublishedRow>, Failure> {
        let keyring = repository.keyring();
        let signer = if keyring.host() == ANY_HOST { &self.host } else { keyring.host() };
        let mut rows = Vec::new();
        for (name, text) in &self.texts {
            let (version, is_new) = library::publish(repository, signer, name, text, SystemClock.now())?;
            rows.push(PublishedRow { name: name.clone(), version, is_new });
        }
        Ok(rows)
    }

    /// True if exactly these files were the last ones published to the repository `title`.
    pub fn are_published(&self, title: &str, context: &Context) -> Result<bool, Failure> {
        let recorded = read_bounded(&record_path(context)?, RECORD_MAX_BYTES).unwrap_or_default();
        Ok(recorded == self.digest(title).as_bytes())
    }

    /// Records that these files are published, so that the next check need not query the repository.
    pub fn record_published(&self, title: &str, context: &Context) -> Result<(), Failure> {
        Ok(atomic_write(&record_path(context)?, self.digest(title).as_bytes())?)
    }

    /// A hash of the files and the repository.
    pub fn digest(&self, title: &str) -> String {
        // The debug format separates names and texts unambiguously, and is only compared with itself.
        blake3::hash(format!("{title:?} {:?}", self.texts).as_bytes()).to_hex().to_string()
    }
}

/// The recovery point objective of a job in the configuration that `host` has published, if it can be read.
pub fn rpo(repository: &Repository, host: &str, job: &str) -> Option<Duration> {
    let name = format!("{CONFIG_NAME}@{host}");
    let fetched = library::fetch(repository.client(), repository.keyring(), &name, None).ok()?;
    let settings = check(&fetched.published.text).ok()?;
    settings.job.get(job)?.objectives.or(&settings.objectives).rpo
}

fn record_path(context: &Context) -> Result<PathBuf, Failure> {
    Ok(context.state_dir()?.join("published"))
}
