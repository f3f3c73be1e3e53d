//! The exclude options, and the parsing of their patterns.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::base::error_kind::chain;
use crate::filter::Filter;
use crate::filter::links::resolve_symlinks;
use crate::filter::pattern::{self, FilterRule, PatternOrigin};
use crate::filter::reason::FilterError;
use crate::filter::relative::{anchor, is_relative, source_directories, without_dots};
use crate::filter::rules::RuleSet;
use crate::filter::spellings::{expand_home, printed_names, unicode_variants};
use crate::sys::error::{SysResult, show_path};
use crate::sys::file::read_text;
use crate::sys::home::HomeDir;

const FILE_MAX_BYTES: u64 = 16 << 20;
/// Maximum number of patterns in one backup; each takes a few KiB of memory.
const PATTERNS_MAX: usize = 250_000;
/// Limits for patterns that need a regular expression, which takes far more memory.
const WILDCARDS_MAX: usize = 10_000;
const WILDCARDS_MAX_BYTES: usize = 512 << 10;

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
    pub own_dirs: Vec<PathBuf>,
    /// What `~/` and `$HOME/` at the start of a pattern stand for.
    pub home: HomeDir,
    /// What `./` at the start of a pattern stands for. A backup fills it in.
    pub sources: Vec<PathBuf>,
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
            own_dirs: Vec::new(),
            home: HomeDir::default(),
            sources: Vec::new(),
        }
    }
}

/// What a job leaves out. Its exclude files are read only on demand, because they may be lost, or on a dead file server.
#[derive(Clone, Debug)]
pub struct JobExcludes {
    pub options: FilterOptions,
    pub files: Vec<PathBuf>,
}

impl JobExcludes {
    /// The options, with the contents of the exclude files.
    pub fn read(self) -> SysResult<FilterOptions> {
        let exclude_files =
            self.files.iter().map(|path| read_exclude_file(path)).collect::<SysResult<_>>()?;
        Ok(FilterOptions { exclude_files, ..self.options })
    }

    pub fn compile(self) -> Result<Filter, String> {
        Filter::new(self.read().map_err(|error| chain(&error))?).map_err(|error| error.to_string())
    }
}

/// An exclude file, as `FilterOptions` takes it.
pub fn read_exclude_file(path: &Path) -> SysResult<(PathBuf, String)> {
    Ok((path.to_owned(), read_text(path, FILE_MAX_BYTES)?))
}

/// Checks the syntax of one pattern.
pub fn check_pattern(text: &str) -> Result<(), FilterError> {
    let origin = PatternOrigin { source: "exclude".into(), line: None };
    parse_interpretations(text, &origin, false)
        .map(drop)
        .map_err(|problem| pattern_error(text, &origin, problem))
}

fn pattern_error(text: &str, origin: &PatternOrigin, problem: String) -> FilterError {
    FilterError::Pattern { pattern: text.chars().take(200).collect(), origin: origin.to_string(), problem }
}

/// A pattern, where it was written, and whether it ignores case.
type RawPattern = (String, PatternOrigin, bool);

/// Parses the patterns of all options, in order of increasing precedence.
pub(super) fn parse_rules(options: &FilterOptions) -> Result<Vec<FilterRule>, FilterError> {
    let mut raw_patterns: Vec<RawPattern> = Vec::new();
    for (place, texts, ignore_case) in
        [("exclude", &options.exclude, false), ("iexclude", &options.iexclude, true)]
    {
        let origin = PatternOrigin { source: place.into(), line: None };
        raw_patterns.extend(texts.iter().map(|text| (text.clone(), origin.clone(), ignore_case)));
    }
    for (path, contents) in &options.exclude_files {
        let display_path: Arc<str> = show_path(path.as_os_str().as_bytes()).into();
        let remaining_capacity = (PATTERNS_MAX + 1).saturating_sub(raw_patterns.len());
        for (line, text) in pattern::lines(contents.as_bytes()).take(remaining_capacity) {
            // Lossless: the input is valid UTF-8 and is split at character boundaries.
            let text = String::from_utf8_lossy(text).into_owned();
            raw_patterns.push((
                text,
                PatternOrigin { source: display_path.clone(), line: Some(line) },
                false,
            ));
        }
    }
    check_limits(&raw_patterns)?;
    let needs_sources = raw_patterns.iter().any(|(text, ..)| is_relative(pattern::trim(text)));
    let sources = if needs_sources { source_directories(&options.sources) } else { Vec::new() };
    let mut rules = Vec::with_capacity(raw_patterns.len());
    for (text, origin, ignore_case) in raw_patterns {
        let variants = parse_with_variants(&text, origin.clone(), ignore_case, &options.home, &sources);
        rules.extend(variants.map_err(|problem| pattern_error(&text, &origin, problem))?);
    }
    Ok(rules)
}

fn check_limits(raw_patterns: &[RawPattern]) -> Result<(), FilterError> {
    let costly =
        raw_patterns.iter().filter(|(text, _, ignore_case)| *ignore_case || text.contains(['*', '?', '[']));
    let (count, bytes) = costly.fold((0, 0), |(count, bytes), (text, ..)| (count + 1, bytes + text.len()));
    if raw_patterns.len() <= PATTERNS_MAX && count <= WILDCARDS_MAX && bytes <= WILDCARDS_MAX_BYTES {
        return Ok(());
    }
    let problem = format!(
        "the limit is {PATTERNS_MAX} patterns, of which {WILDCARDS_MAX} ({} KiB in total) may have wildcards",
        WILDCARDS_MAX_BYTES >> 10
    );
    Err(FilterError::TooMany { problem })
}

/// The rules for `text` as a glob, and as a name that Lifeboat has printed, such as `scan [2].pdf`. There is at least one.
fn parse_interpretations(
    text: &str,
    origin: &PatternOrigin,
    ignore_case: bool,
) -> Result<Vec<FilterRule>, String> {
    // Any other glob matches its own text.
    let is_ambiguous = text.contains(['[', '\\'])
        || text.strip_prefix('!').is_some_and(|rest| !rest.is_empty() && !rest.starts_with('/'));
    let names = if is_ambiguous { printed_names(text) } else { Vec::new() };
    let mut literals =
        names.iter().filter_map(|name| FilterRule::literal(name, text, origin.clone(), ignore_case).ok());
    let first = match FilterRule::parse(text, origin.clone(), ignore_case) {
        Ok(glob) => glob,
        // A wildcard shows that a glob was meant.
        Err(problem) if text.contains(['*', '?']) => return Err(problem),
        Err(problem) => {
            let mut name = literals.next().ok_or_else(|| problem.clone())?;
            name.syntax_error = Some(problem.into());
            name
        }
    };
    let others: Vec<FilterRule> = literals.map(|literal| literal.into_variant_of(&first)).collect();
    Ok([first].into_iter().chain(others).collect())
}

/// The rules for `text`, and a copy for each other spelling: trimmed, with `~` expanded, below each of `sources`, without
/// dots, with symlinks resolved, and in the other Unicode normal form.
fn parse_with_variants(
    text: &str,
    origin: PatternOrigin,
    ignore_case: bool,
    home: &HomeDir,
    sources: &[PathBuf],
) -> Result<Vec<FilterRule>, String> {
    let mut rules = parse_interpretations(text, &origin, ignore_case)?;
    if rules[0].is_literal && !is_relative(text) {
        return Ok(rules);
    }
    let rule = rules[0].clone();
    let mut spellings: Vec<String> = Vec::new();
    let relative_names = rules[1..].iter().map(|name| &*name.spelling).filter(|name| is_relative(name));
    for text in [&*rule.spelling].into_iter().chain(rule.trimmed()).chain(relative_names) {
        let expanded = expand_home(text, home);
        let mut paths = Vec::from_iter(without_dots(expanded.as_deref().unwrap_or(text)).or(expanded));
        paths.extend(sources.iter().filter(|_| is_relative(text)).filter_map(|source| anchor(text, source)));
        spellings.push(text.to_owned());
        if paths.is_empty() {
            spellings.extend(resolve_symlinks(text));
        }
        for path in paths {
            let resolved = resolve_symlinks(&path);
            spellings.extend([path].into_iter().chain(resolved));
        }
    }
    let variants: Vec<String> = spellings.iter().map(String::as_str).flat_map(unicode_variants).collect();
    for other in spellings.iter().skip(1).chain(&variants) {
        rules.push(rule.variant(other, ignore_case)?);
    }
    Ok(rules)
}

/// Compiles `rules`; the error names the offending pattern if there is a single one.
pub(super) fn compile(rules: Vec<FilterRule>) -> Result<Arc<RuleSet>, FilterError> {
    match RuleSet::compile(rules) {
        Ok(rules) => Ok(Arc::new(rules)),
        Err((Some(rule), problem)) => {
            let (pattern, origin) = (rule.text.to_string(), rule.origin.to_string());
            Err(FilterError::Pattern { pattern, origin, problem })
        }
        Err((None, problem)) => Err(FilterError::TooMany { problem }),
    }
}
