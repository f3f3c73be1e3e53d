//! The format of the files of cases. Their scripts run in bash, in the scene, with the functions of `scene.sh`.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::world::this_machine;

pub const FILES: [&str; 4] = ["files", "outputs", "snapshots", "databases"];

/// The edit after which nothing is at stake, so that a refusal would be a false alarm.
const HARMLESS_EDIT: &str = "deleted";

pub fn directory() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/only_copy")
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct CaseFile {
    /// A script that makes the scene, once.
    pub setup: String,
    /// A script that runs before each case.
    pub prepare: String,
    /// A script that prints what files do not show: a line `TABLE ROW` for each row, and `login NAME` for each login.
    pub observe: String,
    /// Scripts that change the file `$1`, by name.
    pub edits: BTreeMap<String, String>,
    #[serde(rename = "case")]
    pub cases: Vec<Case>,
}

impl CaseFile {
    pub fn read(name: &str) -> Self {
        toml::from_str(&fs::read_to_string(directory().join(format!("{name}.toml"))).unwrap()).unwrap()
    }
}

/// In `run`, `step` and `plan`, `{root}` is the scene's directory and `{host}` this machine's name.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// The arguments of `lifeboat`.
    run: String,
    /// The keys of the only step of the runbook `it`.
    pub step: Option<String>,
    /// The tables of the plan file `plan.toml`.
    pub plan: Option<String>,
    /// A script that runs once those files are written.
    #[serde(default)]
    pub prepare: String,
    /// The case runs once for each of the edits, made to this file or to a file below this directory.
    pub edited: Option<String>,
    /// Only one in so many edits is tried, except in a soak test.
    #[serde(default = "one")]
    pub every: usize,
    /// Parts of the names of what the command line explicitly asks to destroy.
    #[serde(default)]
    pub gives_up: Vec<String>,
    /// The exit statuses that show that the command was understood: by default 0, and 3 or 13 unless nothing is at stake.
    exits: Option<Vec<i32>>,
}

fn one() -> usize {
    1
}

pub fn expand(text: &str, root: &Path) -> String {
    text.replace("{root}", root.to_str().unwrap()).replace("{host}", &this_machine())
}

impl Case {
    pub fn name(&self) -> String {
        let parts = [Some(&self.run), self.step.as_ref(), self.plan.as_ref()];
        Vec::from_iter(parts.into_iter().flatten().map(|part| part.trim().replace('\n', "; "))).join(" | ")
    }

    pub fn words(&self, root: &Path) -> Vec<String> {
        shlex::split(&self.run).unwrap().iter().map(|word| expand(word, root)).collect()
    }

    pub fn may_exit_with(&self, status: i32, edit: Option<&str>) -> bool {
        match &self.exits {
            Some(statuses) => statuses.contains(&status),
            None => status == 0 || ([3, 13].contains(&status) && edit != Some(HARMLESS_EDIT)),
        }
    }
}
