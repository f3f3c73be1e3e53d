//! Patterns that name a path relative to a directory, such as `./private`.
//!
//! The walk reports absolute paths without `.` and `..`, so such a pattern alone would match nothing. `./` stands for
//! the top of each source. On a command line it stands for the working directory, as it does for the sources beside it.

use std::path::{Path, PathBuf};

use crate::filter::links::escape;
use crate::sys::file::absolute;

/// The `!` of `pattern`, and the rest.
fn split_negation(pattern: &str) -> (&str, &str) {
    pattern.split_at(usize::from(pattern.starts_with('!')))
}

/// True if `pattern` begins with `./`.
pub(super) fn is_relative(pattern: &str) -> bool {
    split_negation(pattern).1.starts_with("./")
}

/// `pattern` without its `.` components and without the names that a `..` undoes; `None` if it has neither, or if it
/// begins with one.
pub(super) fn without_dots(pattern: &str) -> Option<String> {
    let (negation, path) = split_negation(pattern);
    let mut names: Vec<&str> = Vec::new();
    for name in path.split('/') {
        match name {
            "." | ".." if names.is_empty() => return None,
            "." => {}
            ".." => drop(names.pop_if(|last| !["", "**"].contains(last))?),
            name => names.push(name),
        }
    }
    let plain = names.join("/");
    (plain != path && !plain.trim_matches('/').is_empty()).then(|| format!("{negation}{plain}"))
}

/// `pattern`, which begins with `.` or `..`, as seen from the absolute path `dir`.
pub(super) fn anchor(pattern: &str, dir: &Path) -> Option<String> {
    let (negation, path) = split_negation(pattern);
    without_dots(&format!("{negation}{}/{path}", escape(dir.to_str()?)))
}

/// The directories among `sources`, as the walk names them.
pub(super) fn source_directories(sources: &[PathBuf]) -> Vec<PathBuf> {
    let directories = sources.iter().filter(|source| !source.is_file());
    directories.map(|source| source.canonicalize().unwrap_or_else(|_| absolute(source))).collect()
}

/// The path that `pattern` names before its first wildcard.
pub(super) fn literal_prefix(pattern: &str) -> PathBuf {
    let names = Path::new(split_negation(pattern).1).iter();
    names.take_while(|name| !name.as_encoded_bytes().iter().any(|byte| b"*?[\\".contains(byte))).collect()
}

/// What `pattern` means when it is typed in `working_dir`. If it begins with `./` and would lead out of all `sources`,
/// it is left for the top of each.
pub fn typed_pattern(pattern: &str, working_dir: &Path, sources: &[PathBuf]) -> String {
    let first_name = split_negation(pattern).1.split('/').next().unwrap_or_default();
    let Some(anchored) = [".", ".."].contains(&first_name).then(|| anchor(pattern, working_dir)).flatten()
    else {
        return pattern.to_owned();
    };
    let path = working_dir.join(literal_prefix(pattern));
    let reaches = |source: &PathBuf| {
        [&path, &path.canonicalize().unwrap_or_else(|_| path.clone())]
            .iter()
            .any(|one| one.starts_with(source))
            || source.starts_with(&path)
    };
    let is_for_sources =
        is_relative(pattern) && !sources.is_empty() && !source_directories(sources).iter().any(reaches);
    if is_for_sources { pattern.to_owned() } else { anchored }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_typed_path_begins_at_the_working_directory_unless_no_source_is_there() {
        for (pattern, source, expected) in [
            ("./private", "/nowhere", "/nowhere/a\\[1]/private"),
            ("!./private/", "/nowhere/a[1]", "!/nowhere/a\\[1]/private/"),
            ("./src/*.key", "/nowhere/a[1]/src", "/nowhere/a\\[1]/src/*.key"),
            ("../b/./c/../d", "/srv", "/nowhere/b/d"),
            (".", "/nowhere", "/nowhere/a\\[1]"),
            ("./private", "/nowhere/a[1]/src", "./private"),
            (".cache", "/nowhere", ".cache"),
            ("private", "/nowhere", "private"),
        ] {
            assert_eq!(typed_pattern(pattern, "/nowhere/a[1]".as_ref(), &[source.into()]), expected);
        }
    }

    #[test]
    fn dots_inside_a_pattern_are_resolved_as_far_as_they_are_certain() {
        let cases = [
            ("/a/./b/", Some("/a/b/")),
            ("a/b/../c", Some("a/c")),
            ("a/**/../c", None),
            ("/a/..", None),
            ("./a", None),
        ];
        for (pattern, expected) in cases {
            assert_eq!(without_dots(pattern).as_deref(), expected, "{pattern}");
        }
    }
}
