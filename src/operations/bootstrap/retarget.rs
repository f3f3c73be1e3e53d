//! Points a lost machine's configuration at the repository's new location, and at a kit's passphrase file.

use std::ops::Range;
use std::path::Path;

use config::environment::ProcessEnvironment;
use config::model::Settings;
use context::rotation;
use engine::store::directory_of;
use engine::sys::file::absolute;
use toml::de::DeTable;

/// Edits `text`, the configuration to be written to `path`, to open the repository at `url` with the
/// passphrase in `file`, if given. Does nothing if it is unclear which configured repository `url` refers to.
/// Returns the repository's old address if it has moved.
pub(crate) fn point_at_repository(
    text: &mut String,
    (url, file): (&str, Option<&Path>),
    path: &Path,
    environment: &ProcessEnvironment,
) -> Option<String> {
    let url = absolute_address(url);
    let file = file.map(absolute);
    let read = |text: &str| config::parse(text, path, environment).ok();
    let old_settings = read(text)?;
    let (name, url_matches) = repository_at(&url, &old_settings)?;
    // Without a kit, the repository that was opened may be any of several.
    if file.is_none() && old_settings.repository.len() > 1 {
        return None;
    }
    let new_url = (!url_matches).then_some(url.as_str());
    let old = &old_settings.repository[&name];
    // A mirror's disk that is mounted elsewhere may be behind, and must not take the place of the first store.
    let label = directory_of(&url).and_then(|dir| rotation::read_label(&dir));
    let owner = label.as_ref().and_then(|label| Some(label.name.rsplit_once('-')?.0));
    let replica = old.replica.iter().position(|one| Some(one.name.as_str()) == owner);
    // A TOML key is either on its own line or in an inline table, so try both separators.
    for separator in ["\n", ", "] {
        let changed = edit_repository(text, (&name, replica), new_url, file.as_deref(), separator)?;
        let is_valid = read(&changed).is_some_and(|settings| {
            let has_passphrase_file =
                |it: &config::repository::RepositorySettings| file.is_none() || it.passphrase_file == file;
            settings.repository.get(&name).is_some_and(has_passphrase_file)
                && repository_at(&url, &settings) == Some((name.clone(), true))
        });
        if is_valid {
            *text = changed;
            return new_url.map(|_| replica.map_or(&old.url, |at| &old.replica[at].url).clone());
        }
    }
    None
}

/// The name of the repository that has a store at `url`.
pub(super) fn name_of(url: &str, settings: &Settings) -> Option<String> {
    repository_at(&absolute_address(url), settings).and_then(|(name, is_match)| is_match.then_some(name))
}

fn absolute_address(url: &str) -> String {
    directory_of(url).map_or(url.to_owned(), |path| absolute(&path).to_string_lossy().into_owned())
}

/// The name of the repository at `url`, and whether the URL matched. Without a match, the default or only
/// repository is assumed to have moved.
fn repository_at(url: &str, settings: &Settings) -> Option<(String, bool)> {
    let repositories = &settings.repository;
    // A URL without its query options still names the same location.
    let matches_url = |own: &str| own == url || own.split('?').next().map(Path::new) == Some(Path::new(url));
    let matching = repositories.iter().find(|(_, one)| {
        // A kit adds the endpoint of an AWS profile to a bucket's address.
        let is_resolved = |own: &str| url.strip_prefix(own).is_some_and(|rest| rest.starts_with(['?', '&']));
        matches_url(&one.url)
            || one.replica.iter().any(|replica| matches_url(&replica.url) || is_resolved(&replica.url))
    });
    if let Some((name, _)) = matching {
        return Some((name.clone(), true));
    }
    let sole_repository = || repositories.keys().next().filter(|_| repositories.len() == 1);
    Some((settings.defaults.repository.as_ref().or_else(sole_repository)?.clone(), false))
}

/// Returns `text` with the repository `name` changed: `passphrase_file` to `file`, and its `url`, or that of its
/// `replica`, to `new_url`.
fn edit_repository(
    text: &str,
    (name, replica): (&str, Option<usize>),
    new_url: Option<&str>,
    passphrase_file: Option<&Path>,
    separator: &str,
) -> Option<String> {
    // A JSON string is also a valid TOML string.
    let quoted = |value: &str| serde_json::to_string(value).ok();
    let document = DeTable::parse(text).ok()?;
    let table =
        document.get_ref().get("repository")?.get_ref().as_table()?.get(name)?.get_ref().as_table()?;
    let (url_key, url) = table.get_key_value("url")?;
    let mut changes: Vec<(Range<usize>, String)> = Vec::new();
    if let Some(file) = passphrase_file {
        let line = format!("passphrase_file = {}", quoted(&file.to_string_lossy())?);
        let existing_key =
            ["passphrase_file", "passphrase_command"].iter().find_map(|key| table.get_key_value(*key));
        changes.push(match existing_key {
            Some((key, value)) => (key.span().start..value.span().end, line),
            None => (url_key.span().start..url_key.span().start, line + separator),
        });
    }
    if let Some(new_url) = new_url {
        let url = match replica {
            Some(at) => {
                table.get("replica")?.get_ref().as_array()?.get(at)?.get_ref().as_table()?.get("url")?
            }
            None => url,
        };
        changes.push((url.span(), quoted(new_url)?));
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
        let environment = ProcessEnvironment::new(std::iter::empty());
        point_at_repository(
            &mut text,
            (url, Some(Path::new("/kit/passphrase"))),
            Path::new("/etc/lifeboat.toml"),
            &environment,
        );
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
    fn an_address_without_its_options_has_not_moved() {
        let text = "[repository.a]\nurl = 's3://bucket/a?region=eu-west-1'\n";
        assert!(named(text, "s3://bucket/a/").ends_with("url = 's3://bucket/a?region=eu-west-1'\n"));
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
