//! The exclude options, and the parsing of their patterns.

use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::sync::Arc;

use crate::filter::links::through_links;
use crate::filter::pattern::{self, Origin, Rule};
use crate::filter::reason::FilterError;
use crate::filter::rules::RuleSet;
use crate::sys::error::show_path;

/// Everything that the user wants left out.
#[derive(Clone, Debug)]
pub struct FilterOptions {
    /// Patterns; a leading slash is the file system's root.
    pub exclude: Vec<String>,
    /// Patterns that ignore case.
    pub iexclude: Vec<String>,
    /// The path and contents of each exclude file (one pattern per line).
    pub exclude_files: Vec<(PathBuf, String)>,
    /// Skip the contents of directories with a valid `CACHEDIR.TAG`.
    pub exclude_caches: bool,
    /// Skip the contents of directories with a file `NAME`. `NAME:HEADER` also checks its first bytes.
    pub exclude_if_present: Vec<String>,
    /// Skip regular files longer than this many bytes, including holes.
    pub larger_than: Option<u64>,
    pub nodump: bool,
    /// Skip files with one of these extended attributes; `NAME=VALUE` also compares the value.
    pub xattr_names: Vec<String>,
    /// Stay on the source's file system; other mount points are kept as empty directories.
    pub one_file_system: bool,
    /// Apply `.lifeboatignore` files.
    pub ignore_files: bool,
    /// Lifeboat's own directories (repository, cache and state), which are never backed up.
    pub own: Vec<PathBuf>,
}

impl Default for FilterOptions {
    fn default() -> Self {
        Self {
            exclude: Vec::new(),
            iexclude: Vec::new(),
            exclude_files: Vec::new(),
            exclude_caches: false,
            exclude_if_present: Vec::new(),
            larger_than: None,
            nodump: false,
            xattr_names: Vec::new(),
            one_file_system: false,
            ignore_files: true,
            own: Vec::new(),
        }
    }
}

/// Parses the patterns of all options, in order of increasing precedence.
pub(super) fn parse_rules(options: &FilterOptions) -> Result<Vec<Rule>, FilterError> {
    let mut rules = Vec::new();
    for (place, texts, ignore_case) in
        [("exclude", &options.exclude, false), ("iexclude", &options.iexclude, true)]
    {
        let place: Arc<str> = place.into();
        for text in texts {
            push_rule(&mut rules, text, Origin { place: place.clone(), line: None }, ignore_case)?;
        }
    }
    for (path, contents) in &options.exclude_files {
        let place: Arc<str> = show_path(path.as_os_str().as_bytes()).into();
        for (line, text) in pattern::lines(contents.as_bytes()) {
            // Nothing is lost here: splitting valid UTF-8 at ASCII bytes yields valid UTF-8.
            let text = String::from_utf8_lossy(text);
            push_rule(&mut rules, &text, Origin { place: place.clone(), line: Some(line) }, false)?;
        }
    }
    Ok(rules)
}

/// Adds the rule `text`, plus a copy for the resolved path if it passes through symlinks.
fn push_rule(
    rules: &mut Vec<Rule>,
    text: &str,
    origin: Origin,
    ignore_case: bool,
) -> Result<(), FilterError> {
    let place = origin.to_string();
    let failed = |problem| FilterError::Pattern { pattern: text.to_owned(), origin: place.clone(), problem };
    let rule = Rule::parse(text, origin, ignore_case).map_err(failed)?;
    let elsewhere = through_links(text).map(|other| rule.also_as(&other, ignore_case)).transpose();
    rules.push(rule);
    rules.extend(elsewhere.map_err(failed)?);
    Ok(())
}

/// Compiles `rules`; the error names the offending pattern if there is a single one.
pub(super) fn compile(rules: Vec<Rule>) -> Result<Arc<RuleSet>, FilterError> {
    match RuleSet::compile(rules) {
        Ok(rules) => Ok(Arc::new(rules)),
        Err((Some(rule), problem)) => {
            let (pattern, origin) = (rule.text.to_string(), rule.origin.to_string());
            Err(FilterError::Pattern { pattern, origin, problem })
        }
        Err((None, problem)) => Err(FilterError::TooMany { problem }),
    }
}
