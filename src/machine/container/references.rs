//! Finds the files that compose files refer to: `env_file`, `include`, `extends`, and those of secrets and configs.
//!
//! Inspecting the containers does not reveal them, and the project does not start without them.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use engine::sys::file::read_text;
use yaml_rust2::{Yaml, YamlLoader};

use crate::parse::text::assignments;

const FILE_MAX_BYTES: u64 = 4 << 20;
/// Keys of free-form maps, whose own keys have no meaning to compose.
const FREE_FORM_KEYS: [&str; 5] = ["environment", "labels", "args", "options", "driver_opts"];

#[derive(Debug, Default)]
pub(crate) struct ComposeReferences {
    pub files: BTreeSet<PathBuf>,
    /// Compose files that cannot be read, and names with a variable that no `.env` sets.
    pub unresolved: BTreeSet<String>,
    pub services: BTreeSet<String>,
    /// Whether a compose file is included that is not on this machine, as one from a registry.
    pub has_missing_include: bool,
    /// The variables of services whose values may come from the shell that runs compose.
    pub shell_variables: BTreeSet<String>,
}

impl ComposeReferences {
    /// Adds the references in the compose file `file`, whose paths are relative to `directory`.
    pub(crate) fn add(&mut self, file: &Path, directory: &Path) {
        let text = read_text(file, FILE_MAX_BYTES).ok();
        let Some(documents) = text.and_then(|text| YamlLoader::load_from_str(&text).ok()) else {
            self.unresolved.insert(file.display().to_string());
            return;
        };
        let mut file_names = Vec::new();
        documents.iter().for_each(|document| collect_file_names(document, "", &mut file_names));
        let services = documents.iter().filter_map(|document| document["services"].as_hash()).flatten();
        self.services.extend(services.filter_map(|(name, _)| name.as_str().map(str::to_owned)));
        self.shell_variables.extend(documents.iter().flat_map(shell_variables));
        let variables = read_text(&directory.join(".env"), FILE_MAX_BYTES)
            .map(|text| assignments(&text))
            .unwrap_or_default();
        for (name, is_compose) in [(".env", false)].into_iter().chain(file_names) {
            let Some(name) = interpolate(name, &variables) else {
                self.unresolved.insert(name.to_owned());
                continue;
            };
            let Some(path) = directory.join(name).canonicalize().ok().filter(|path| path.is_file()) else {
                self.has_missing_include |= is_compose;
                continue;
            };
            if self.files.insert(path.clone()) && is_compose {
                self.add(&path, path.parent().unwrap_or(directory));
            }
        }
    }
}

/// Collects the file names in `value`, the value of `key`, each with a flag for compose files.
fn collect_file_names<'y>(value: &'y Yaml, key: &str, file_names: &mut Vec<(&'y str, bool)>) {
    match value {
        Yaml::String(name) if ["include", "env_file", "label_file", "file"].contains(&key) => {
            file_names.push((name, key == "include"))
        }
        Yaml::Array(items) => items.iter().for_each(|item| collect_file_names(item, key, file_names)),
        Yaml::Hash(table) if !FREE_FORM_KEYS.contains(&key) => {
            for (inner, value) in table {
                let inner = match (key, inner.as_str().unwrap_or_default()) {
                    ("extends", "file") => "include",
                    (_, "path") => key,
                    (_, inner) => inner,
                };
                collect_file_names(value, inner, file_names);
            }
        }
        _ => {}
    }
}

/// The variables in `environment` of each service that have no value, or one with `$`.
fn shell_variables(document: &Yaml) -> Vec<String> {
    fn entries(value: &Yaml) -> Vec<(&str, bool)> {
        match value {
            Yaml::String(line) => {
                vec![line.split_once('=').map_or((line, true), |(name, value)| (name, value.contains('$')))]
            }
            Yaml::Array(items) => items.iter().flat_map(entries).collect(),
            Yaml::Hash(table) => table
                .iter()
                .flat_map(|(name, value)| match name.as_str().unwrap_or_default() {
                    "<<" => entries(value),
                    name => {
                        vec![(name, value.is_null() || value.as_str().is_some_and(|text| text.contains('$')))]
                    }
                })
                .collect(),
            _ => Vec::new(),
        }
    }
    let services = document["services"].as_hash().into_iter().flat_map(|table| table.values());
    let all = services
        .flat_map(|service| [&service["environment"], &service["<<"]["environment"]])
        .flat_map(entries);
    all.filter(|(_, is_open)| *is_open).map(|(name, _)| name.to_owned()).collect()
}

/// Expands `${NAME}` and `${NAME:-default}` in `name`; `None` if a variable has no value.
fn interpolate(name: &str, variables: &[(String, String)]) -> Option<String> {
    let Some((before, rest)) = name.split_once("${") else {
        return (!name.contains('$')).then(|| name.to_owned());
    };
    let (variable, after) = rest.split_once('}')?;
    let (variable, default) =
        variable.split_once('-').map_or((variable, None), |(name, default)| (name, Some(default)));
    let value = variables
        .iter()
        .rfind(|(name, _)| name == variable.trim_end_matches(':'))
        .map(|(_, value)| value.as_str());
    Some(format!("{before}{}{}", value.or(default)?, interpolate(after, variables)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_outside_the_project_are_found_through_includes_and_variables() {
        let area = tempfile::tempdir().unwrap();
        let top = area.path().canonicalize().unwrap();
        let main = "include: [{path: ../b/more.yml}]\nsecrets: {key: {file: '${KEYS}/key'}}\nservices:\n  web:\n    \
            env_file: [{path: '../${STAGE:-live}.env'}, $UNSET/x]\n    environment: {file: ../other, A: $X, <<: {B: }}\n    working_dir: ../other";
        let more =
            "include: [../a/compose.yml]\nservices: {db: {env_file: db.env, environment: [C, D=1, E=$X]}}";
        let files = [
            ("a/compose.yml", main),
            ("a/.env", "KEYS=../k"),
            ("b/db.env", ""),
            ("b/more.yml", more),
            ("k/key", ""),
            ("live.env", ""),
        ];
        for (name, text) in files.iter().chain(&[("other", "")]) {
            std::fs::create_dir_all(top.join(name).parent().unwrap()).unwrap();
            std::fs::write(top.join(name), text).unwrap();
        }
        let mut named = ComposeReferences::default();
        named.add(&top.join("a/compose.yml"), &top.join("a"));
        assert_eq!(named.files, files.map(|(name, _)| top.join(name)).into());
        assert_eq!(Vec::from_iter(named.shell_variables), ["A", "B", "C", "E"]);
        assert_eq!(named.unresolved, ["$UNSET/x".to_owned()].into());
    }
}
