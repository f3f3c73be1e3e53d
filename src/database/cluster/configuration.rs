//! A server's configuration files: finds all that they include, and gathers them for a copy of the cluster.
//!
//! The server reports only the files that contain a setting, but does not start without the others. So this module
//! follows the includes itself.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::manifest::layout::{ConfigurationPaths, join_normalized};

/// The server's own limit on nested includes.
const DEPTH_MAX: usize = 10;
/// Debian keeps these beside `postgresql.conf`.
const DEBIAN_FILES: [&str; 3] = ["start.conf", "pg_ctl.conf", "environment"];
/// Settings that name a path which the server writes to, or takes its identity from.
const PATH_SETTINGS: [&str; 5] =
    ["data_directory", "config_file", "hba_file", "ident_file", "external_pid_file"];
/// Settings that count as such paths only if they point outside the data directory.
const DIRECTORY_SETTINGS: [&str; 2] = ["log_directory", "stats_temp_directory"];

/// Where files are read from. Both methods give `None` for a missing or unreadable path.
pub(crate) trait ConfigReader {
    fn read(&mut self, path: &Path) -> Option<Vec<u8>>;
    fn list(&mut self, directory: &Path) -> Option<Vec<String>>;
}

#[derive(Clone, Debug)]
pub(crate) struct ClusterConfig {
    pub paths: ConfigurationPaths,
    pub files: BTreeMap<PathBuf, Vec<u8>>,
}

/// The name, in lower case, and the value of the setting or directive in `line`.
pub(crate) fn parse_setting(line: &[u8]) -> Option<(String, String)> {
    let line = String::from_utf8_lossy(line);
    let line = line.trim_start();
    let (name, rest) = line.split_at(line.find(|c: char| !c.is_alphanumeric() && !"_.".contains(c))?);
    let rest = rest.trim_start().trim_start_matches('=').trim_start();
    let mut chars = rest.chars().peekable();
    let quote = chars.next_if(|first| matches!(first, '\'' | '"'));
    let mut value = String::new();
    while let Some(ch) = chars.next() {
        match (ch, quote) {
            ('\\', Some('\'')) => value.extend(chars.next()),
            (_, Some(quote)) if ch == quote && chars.next_if_eq(&quote).is_none() => break,
            (_, None) if ch.is_whitespace() || ch == '#' => break,
            _ => value.push(ch),
        }
    }
    (!name.is_empty()).then(|| (name.to_lowercase(), value))
}

/// Formats a configuration line that sets `name` to `value`.
pub fn format_setting(name: &str, value: &str) -> String {
    format!("{name} = '{}'\n", value.replace('\\', "\\\\").replace('\'', "''").replace('\n', "\\n"))
}

pub(crate) fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|byte| *byte == b'\n')
}

/// True if a copy of the cluster must not have this setting of the original.
pub(crate) fn is_original_path_setting(name: &str, value: &str) -> bool {
    PATH_SETTINGS.contains(&name) || DIRECTORY_SETTINGS.contains(&name) && may_escape(value)
}

fn may_escape(path: &str) -> bool {
    path.starts_with('/') || path.split('/').any(|name| name == "..")
}

/// Comments out the settings in `text` that match `is_unwanted`.
pub(crate) fn comment_out(text: &[u8], is_unwanted: impl Fn(&str, &str) -> bool) -> Vec<u8> {
    let mut output = Vec::new();
    for line in lines(text) {
        let is_unwanted = parse_setting(line).is_some_and(|(name, value)| is_unwanted(&name, &value));
        push_line(&mut output, if is_unwanted { "# of the original: " } else { "" }, line);
    }
    output
}

fn push_line(text: &mut Vec<u8>, prefix: &str, line: &[u8]) {
    text.extend([prefix.as_bytes(), line.strip_suffix(b"\n").unwrap_or(line), b"\n"].concat());
}

/// The lists of names that `file` refers to as `@NAME`, as `pg_hba.conf` may.
fn referenced_lists(file: &Path, text: &[u8]) -> Vec<(String, PathBuf)> {
    let text = String::from_utf8_lossy(text);
    let rules = text.lines().filter_map(|line| line.split('#').next());
    let names = rules.flat_map(|rule| rule.split([' ', '\t', ','])).filter_map(|word| word.strip_prefix('@'));
    names.map(|name| (name.to_owned(), sibling_path(file, name))).collect()
}

/// Renames the list `old` to `new` in `line`.
fn rename_list(line: &[u8], old: &str, new: &str) -> Vec<u8> {
    let is_separator = |byte: &u8| b" \t,#\r\n".contains(byte);
    let word = |word: &[u8]| match word.strip_prefix(format!("@{old}").as_bytes()) {
        Some(end) if end.iter().all(is_separator) => [b"@", new.as_bytes(), end].concat(),
        _ => word.to_vec(),
    };
    line.split_inclusive(is_separator).flat_map(word).collect()
}

/// A name in the data directory for the file at `path`.
fn flat_file_name(path: &Path) -> String {
    let letter = |letter: char| if letter.is_alphanumeric() || letter == '.' { letter } else { '-' };
    format!("list{}", path.to_string_lossy().chars().map(letter).collect::<String>())
}

fn sibling_path(file: &Path, name: &str) -> PathBuf {
    join_normalized(file.parent().unwrap_or(file), name)
}

fn is_included(name: &str) -> bool {
    name.ends_with(".conf") && !name.starts_with('.')
}

impl ClusterConfig {
    /// Reads the files at `paths`, everything they include, and the extra files `extra_files`.
    pub(crate) fn read(
        paths: ConfigurationPaths,
        extra_files: Vec<PathBuf>,
        reader: &mut dyn ConfigReader,
    ) -> Self {
        let companions = DEBIAN_FILES.map(|name| sibling_path(&paths.main, name));
        let mut pending: Vec<PathBuf> = paths.by_setting().map(|(_, path)| path.to_owned()).into();
        let mut config = Self { paths, files: BTreeMap::new() };
        while let Some(file) = pending.pop() {
            let is_new = !config.files.contains_key(&file);
            let Some(text) = is_new.then(|| reader.read(&file)).flatten() else { continue };
            for (name, value) in lines(&text).filter_map(parse_setting) {
                let path = sibling_path(&file, &value);
                match name.as_str() {
                    "include" | "include_if_exists" => pending.push(path),
                    "include_dir" => {
                        let names = reader.list(&path).unwrap_or_default();
                        pending.extend(
                            names.iter().filter(|name| is_included(name)).map(|name| path.join(name)),
                        );
                        config.paths.directories.push(path);
                    }
                    _ => {}
                }
            }
            pending.extend(referenced_lists(&file, &text).into_iter().map(|(_, path)| path));
            config.files.insert(file, text);
        }
        config.files.extend(
            companions
                .into_iter()
                .chain(extra_files)
                .filter_map(|file| Some((file.clone(), reader.read(&file)?))),
        );
        config
    }

    /// The files that let a copy of the data directory `data_dir` start on its own, keyed by their path in it. They refer to
    /// no path of the original. Included files from outside the data directory are inlined.
    pub(crate) fn self_contained_files(&self, data_dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
        let mut gathered = BTreeMap::new();
        let default_paths = ConfigurationPaths::default_in(data_dir);
        for ((_, file), (_, destination)) in
            self.paths.by_setting().into_iter().zip(default_paths.by_setting())
        {
            self.gather(file, destination, data_dir, 0, &mut gathered);
        }
        gathered
    }

    fn gather(
        &self,
        file: &Path,
        destination: &Path,
        data_dir: &Path,
        depth: usize,
        gathered: &mut BTreeMap<PathBuf, Vec<u8>>,
    ) {
        let (true, Ok(name)) = (self.files.contains_key(file), destination.strip_prefix(data_dir)) else {
            return;
        };
        let text = self.expand_includes(file, destination, data_dir, depth, gathered);
        gathered.insert(name.to_owned(), comment_out(&text, is_original_path_setting));
    }

    /// The text of `file` for its new location `destination`. Includes are inlined unless both they and the file keep their paths.
    fn expand_includes(
        &self,
        file: &Path,
        destination: &Path,
        data_dir: &Path,
        depth: usize,
        gathered: &mut BTreeMap<PathBuf, Vec<u8>>,
    ) -> Vec<u8> {
        let mut text = Vec::new();
        for line in lines(self.files.get(file).map_or(&[], Vec::as_slice)) {
            let (name, value) = parse_setting(line).unwrap_or_default();
            let path = sibling_path(file, &value);
            let is_include_target = |other: &&PathBuf| match name.as_str() {
                "include_dir" => {
                    other.parent() == Some(&path)
                        && is_included(&other.file_name().unwrap_or_default().to_string_lossy())
                }
                _ => **other == path,
            };
            if !["include", "include_if_exists", "include_dir"].contains(&name.as_str()) {
                let mut line = line.to_vec();
                for (list, path) in referenced_lists(file, &line).into_iter().filter(|_| depth < DEPTH_MAX) {
                    let keeps_path = file == destination && !may_escape(&list);
                    let name = if keeps_path { list.clone() } else { flat_file_name(&path) };
                    self.gather(&path, &sibling_path(destination, &name), data_dir, depth + 1, gathered);
                    if self.files.contains_key(&path) {
                        line = rename_list(&line, &list, &name);
                    }
                }
                push_line(&mut text, "", &line);
                continue;
            }
            let keeps_include = file == destination && !may_escape(&value);
            push_line(&mut text, if keeps_include { "" } else { "# follows here: " }, line);
            for included in self.files.keys().filter(is_include_target).filter(|_| depth < DEPTH_MAX) {
                if keeps_include {
                    self.gather(included, included, data_dir, depth + 1, gathered);
                } else {
                    text.extend(self.expand_includes(included, destination, data_dir, depth + 1, gathered));
                }
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl ConfigReader for BTreeMap<&str, &str> {
        fn read(&mut self, path: &Path) -> Option<Vec<u8>> {
            self.get(path.to_str()?).map(|text| text.as_bytes().to_vec())
        }

        fn list(&mut self, directory: &Path) -> Option<Vec<String>> {
            let names = self.keys().filter_map(|path| Path::new(path).strip_prefix(directory).ok());
            Some(names.map(|name| name.display().to_string()).collect())
        }
    }

    /// The lines of each gathered file that are no comments.
    fn gathered(directory: &str, files: &[(&'static str, &'static str)]) -> BTreeMap<String, String> {
        let paths = ConfigurationPaths::default_in(Path::new(directory));
        let found =
            ClusterConfig::read(paths, Vec::new(), &mut files.iter().copied().collect::<BTreeMap<_, _>>());
        let active = |text: Vec<u8>| {
            let text = String::from_utf8(text).unwrap();
            text.lines().filter(|line| !line.starts_with('#')).collect::<Vec<_>>().join("; ")
        };
        found
            .self_contained_files(Path::new("/data"))
            .into_iter()
            .map(|(name, text)| (name.display().to_string(), active(text)))
            .collect()
    }

    #[test]
    fn settings_are_read_as_the_server_reads_them() {
        for (text, value) in [("A = 'x''y\\\\' # z", "x'y\\"), ("a=1#2", "1"), (" a\t\"b c\"", "b c")] {
            assert_eq!(parse_setting(text.as_bytes()), Some(("a".into(), value.into())), "{text}");
            assert_eq!(
                parse_setting(format_setting("a", value).as_bytes()),
                Some(("a".into(), value.into()))
            );
        }
        assert_eq!(parse_setting(b"# a = 1"), None);
    }

    #[test]
    fn a_copy_gets_every_included_setting_in_order_and_no_place_of_the_original() {
        let found = gathered(
            "/etc/pg",
            &[
                ("/etc/pg/postgresql.conf", "data_directory = '/data'\na = 1\ninclude_dir 'conf.d'\nd = 4"),
                ("/etc/pg/conf.d/2.conf", "c = 3\nlog_directory = '/var/log'"),
                ("/etc/pg/conf.d/1.conf", "include '../../b'\ninclude_if_exists 'none'"),
                ("/etc/pg/conf.d/1.conf.old", "never = 1"),
                ("/etc/b", "b = 2"),
                ("/etc/pg/pg_hba.conf", "local all @admins peer\ninclude hba/more"),
                ("/etc/pg/hba/more", "local all @../admins,@none trust"),
                ("/etc/pg/admins", "ann, @/etc/guests"),
                ("/etc/guests", "bob"),
            ],
        );
        assert_eq!(found["postgresql.conf"], "a = 1; b = 2; c = 3; d = 4");
        let rules = "local all @list-etc-pg-admins peer; local all @list-etc-pg-admins,@none trust";
        assert_eq!(found["pg_hba.conf"], rules);
        assert_eq!(
            (&*found["list-etc-pg-admins"], &*found["list-etc-guests"]),
            ("ann, @list-etc-guests", "bob")
        );
    }

    #[test]
    fn includes_inside_the_data_directory_stay() {
        let main = "include 'own.conf'\ninclude '/data/other.conf'\nlog_directory = log";
        let files = [
            ("/data/postgresql.conf", main),
            ("/data/own.conf", "hba_file = '/x'\na = 1"),
            ("/data/other.conf", "b = 2"),
        ];
        let found = gathered("/data", &files);
        assert_eq!(found["postgresql.conf"], "include 'own.conf'; b = 2; log_directory = log");
        assert_eq!(found["own.conf"], "a = 1");
    }
}
