//! Points a lost machine's configuration at a passphrase file on this machine.

use std::ops::Range;
use std::path::Path;

use toml::de::DeTable;

use crate::cli::environment::Environment;
use crate::cli::settings;
use crate::cli::settings::model::Settings;
use crate::store::directory_of;
use crate::sys::file::absolute;

/// Edits `text`, the configuration to be written to `path`, to open the repository at `url` with the
/// passphrase in `file`. Does nothing if it is unclear which configured repository `url` refers to.
pub fn name(text: &mut String, (url, file): (&str, &Path), path: &Path, environment: &Environment) {
    let url = directory_of(url).map_or(url.to_owned(), |path| absolute(&path).to_string_lossy().into_owned());
    let file = absolute(file);
    let read = |text: &str| settings::parse(text, path, environment).ok();
    let Some((name, is_there)) = read(text).and_then(|settings| repository_at(&url, &settings)) else {
        return;
    };
    let moved = (!is_there).then_some(url.as_str());
    // A TOML key is either on its own line or in an inline table, so try both separators.
    for separator in ["\n", ", "] {
        let Some(changed) = change(text, &name, moved, &file.to_string_lossy(), separator) else { return };
        let opens = read(&changed).is_some_and(|settings| {
            let is_named =
                |it: &settings::repository::RepositorySettings| it.passphrase_file == Some(file.clone());
            settings.repository.get(&name).is_some_and(is_named)
                && repository_at(&url, &settings) == Some((name.clone(), true))
        });
        if opens {
            *text = changed;
            return;
        }
    }
}

/// The name of the repository at `url`, and whether the URL matched. Without a match, the default or only
/// repository is assumed to have moved.
fn repository_at(url: &str, settings: &Settings) -> Option<(String, bool)> {
    let all = &settings.repository;
    let there =
        all.iter().find(|(_, one)| one.url == url || one.replica.iter().any(|replica| replica.url == url));
    if let Some((name, _)) = there {
        return Some((name.clone(), true));
    }
    let only = || all.keys().next().filter(|_| all.len() == 1);
    Some((settings.defaults.repository.as_ref().or_else(only)?.clone(), false))
}

/// Returns `text` with `passphrase_file` (and `url`, if `moved`) set for the repository `name`.
fn change(text: &str, name: &str, moved: Option<&str>, file: &str, separator: &str) -> Option<String> {
    // A JSON string is also a valid TOML string.
    let quoted = |value: &str| serde_json::to_string(value).ok();
    let document = DeTable::parse(text).ok()?;
    let table =
        document.get_ref().get("repository")?.get_ref().as_table()?.get(name)?.get_ref().as_table()?;
    let (url_key, url) = table.get_key_value("url")?;
    let line = format!("passphrase_file = {}", quoted(file)?);
    let before = ["passphrase_file", "passphrase_command"].iter().find_map(|key| table.get_key_value(*key));
    let mut changes: Vec<(Range<usize>, String)> = vec![match before {
        Some((key, value)) => (key.span().start..value.span().end, line),
        None => (url_key.span().start..url_key.span().start, line + separator),
    }];
    if let Some(moved) = moved {
        changes.push((url.span(), quoted(moved)?));
    }
    // Apply the edits back to front, so that the remaining offsets stay valid.
    changes.sort_by_key(|(place, _)| std::cmp::Reverse(place.start));
    let mut changed = text.to_owned();
    changes.into_iter().for_each(|(place, new)| changed.replace_range(place, &new));
    Some(changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn named(text: &str, url: &str) -> String {
        let mut text = text.to_owned();
        let environment = Environment::new(std::iter::empty());
        name(&mut text, (url, Path::new("/kit/passphrase")), Path::new("/etc/lifeboat.toml"), &environment);
        text
    }

    #[test]
    fn the_repository_that_was_opened_gets_the_key_and_nothing_else_changes() {
        let text =
            "# mine\n[repository.b]\nurl = '/b'\n[repository.a]\nurl = '/a' # there\nidentity_file = 'k'\n";
        let line = "passphrase_file = \"/kit/passphrase\"\n";
        assert_eq!(named(text, "/a"), text.replace("url = '/a'", &format!("{line}url = '/a'")));
        assert_eq!(named(text, "/elsewhere"), text, "it may be either");
    }

    #[test]
    fn an_old_passphrase_is_replaced_and_a_moved_repository_found() {
        let text = "[repository]\na = { url = '/a', passphrase_command = 'pass' }\n";
        let expected = "[repository]\na = { url = \"/mnt/a\", passphrase_file = \"/kit/passphrase\" }\n";
        assert_eq!(named(text, "/mnt/a"), expected);
        let text = "repository = { a = { url = '/a' } }\n";
        let expected = "repository = { a = { passphrase_file = \"/kit/passphrase\", url = '/a' } }\n";
        assert_eq!(named(text, "/a"), expected);
    }
}
