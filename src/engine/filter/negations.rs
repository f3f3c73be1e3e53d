//! Finds negated patterns (exceptions, with `!`) that fail to re-include what they name.
//!
//! The walk never enters an excluded directory, so an exception cannot reach into one. So the rules are evaluated for
//! each ancestor of the path that it names. An exclusion that follows the exception overrides it on purpose.

use std::path::{Path, PathBuf};

use crate::filter::pattern::FilterRule;
use crate::filter::rules::RuleSet;
use crate::sys::error::show_path;
use crate::sys::exact_path::bytes_of;

/// Stands for a directory that no pattern names.
const ANY_DIRECTORY: &str = "lifeboat-any";

/// A verdict and its reason, if the rule at `index` of `set`, with these `spellings`, is an ineffective exception in
/// `sources`. Cases that may be intentional are reported only if the job `is_new`.
pub(super) fn why_ineffective(
    set: &RuleSet,
    index: usize,
    spellings: &[&FilterRule],
    sources: &[PathBuf],
    is_new: bool,
) -> Option<(&'static str, String)> {
    let exception = spellings.first().filter(|rule| rule.re_includes)?;
    let (earlier, later) = set.rules.split_at(index);
    let is_exclusion = |rule: &&FilterRule| !rule.text.starts_with('!');
    if !earlier.iter().any(|rule| is_exclusion(&rule)) {
        let why = "the last match wins, so put it after the pattern that it overrides";
        return later.iter().find(is_exclusion).map(|_| ("has no effect", why.to_owned()));
    }
    let exclusion_for = |directory: &Path, source: &Path| {
        let last = *set.matching_indexes(relative_to_root(directory), true).last()?;
        let rule = earlier.get(last).filter(|rule| !rule.re_includes)?;
        // The walk drops such a rule for a source that it covers.
        (!rule.excludes_subtree(relative_to_root(source))).then(|| show_path(rule.text.as_bytes()))
    };
    let blocking_exclusion = |(rule, source): (&&FilterRule, &PathBuf)| {
        let directory = source.join(literal_prefix(rule));
        let ancestors =
            directory.ancestors().take_while(|above| above.starts_with(source) && above != source);
        ancestors.filter_map(|above| Some((exclusion_for(above, source)?, show_path(bytes_of(above))))).last()
    };
    let mut candidates = spellings.iter().flat_map(|rule| sources.iter().map(move |source| (rule, source)));
    if let Some((exclusion, directory)) =
        candidates.find_map(blocking_exclusion).filter(|_| !exception.has_matched())
    {
        let why = format!(
            "`{exclusion}` excludes the directory {directory} and all its contents; exclude `DIRECTORY/*` instead, and \
             add an exception for each parent directory"
        );
        return Some(("cannot match", why));
    }
    let exclusion_of_contents = |source: &PathBuf| {
        let directory = source.join(named_directory(set, exception)?);
        let is_kept = directory.starts_with(source) && (exception.dirs_only || directory.is_dir());
        exclusion_for(&directory.join(ANY_DIRECTORY), source).filter(|_| is_kept)
    };
    if let Some(exclusion) = sources.iter().find_map(exclusion_of_contents) {
        let why = format!(
            "`{exclusion}` also excludes the directory's contents; add the same exception with `/**` appended"
        );
        return Some(("keeps only an empty directory", why));
    }
    if exception.spelling.starts_with("!/") || exception.has_matched() && !is_new {
        return None;
    }
    // A user who re-includes some directories evidently knows that this is necessary.
    let may_be_directory =
        |rule: &FilterRule| rule.dirs_only || !rule.spelling.contains('*') || rule.spelling.ends_with('*');
    let keeps_directories = set.rules.iter().any(|rule| rule.re_includes && may_be_directory(rule));
    let catch_all_exclusion =
        sources.iter().find_map(|source| exclusion_for(&source.join(ANY_DIRECTORY), source));
    if let Some(exclusion) = catch_all_exclusion.filter(|_| !keeps_directories) {
        let why = format!(
            "`{exclusion}` excludes every directory and all its contents; add `!*/` to descend into directories"
        );
        return Some(("cannot match in any directory", why));
    }
    // Matches are only known after a walk. An exclude file may be shared with jobs that have such files.
    let is_after_walk = earlier.iter().filter(is_exclusion).any(FilterRule::has_matched);
    let is_unused = is_new && is_after_walk && !exception.has_matched() && exception.origin.line.is_none();
    let why = "there is no such file, or it is in an excluded directory, where exceptions do not apply";
    is_unused.then(|| ("has matched nothing", why.to_owned()))
}

/// The path that `exception` names, if it has no wildcard, and no other exception of `set` may keep something below it.
fn named_directory<'r>(set: &RuleSet, exception: &'r FilterRule) -> Option<&'r str> {
    let path = exception.spelling.trim_start_matches('!').trim_end_matches('/');
    let mut others = set.rules.iter().filter(|rule| rule.re_includes && rule.text != exception.text);
    let may_keep = |rule: &FilterRule| {
        let other = rule.spelling.trim_start_matches('!');
        !other.starts_with('/') || other.contains("**") || other.starts_with(&format!("{path}/"))
    };
    (!path.contains(['*', '?', '[', '\\']) && !others.any(may_keep)).then_some(path)
}

/// The directories that `exception` names before its last name and before any wildcard.
fn literal_prefix(exception: &FilterRule) -> PathBuf {
    let path = Path::new(exception.spelling.trim_start_matches('!'));
    let is_literal =
        |name: &&std::ffi::OsStr| !name.as_encoded_bytes().iter().any(|byte| b"*?[\\".contains(byte));
    path.parent().into_iter().flatten().take_while(is_literal).collect()
}

fn relative_to_root(path: &Path) -> &[u8] {
    bytes_of(path.strip_prefix("/").unwrap_or(path))
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use crate::filter::{Filter, FilterOptions};

    /// The warnings about `patterns` for a new job of /data, after a walk that has met `files`.
    fn warnings(patterns: &[&str], files: &[&str]) -> Vec<String> {
        let exclude = patterns.iter().map(|pattern| (*pattern).to_owned()).collect();
        let filter = Filter::new(FilterOptions { exclude, ..FilterOptions::default() }).unwrap();
        for file in files {
            filter.rules.deciding_rule(file.as_bytes(), false);
        }
        filter.lints(&[PathBuf::from("/data")], true).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_exception_that_the_walk_cannot_reach_is_named_with_the_pattern_in_its_way() {
        let cases: [(&[&str], &[&str], &str); 8] = [
            (
                &["/data/web/", "!/data/web/Default/Bookmarks"],
                &[],
                "`/data/web/` excludes the directory /data/web ",
            ),
            (&["cache", "!cache/keep/*.txt"], &[], "`cache` excludes the directory /data/cache "),
            (&["/data/*", "!/data/a/b"], &[], "the directory /data/a "),
            (&["*", "!*.jpg"], &[], "add `!*/`"),
            (&["*", "!*.jpg"], &["data/top.jpg"], "add `!*/`"),
            (&["/data/docker/**", "!/data/docker/volumes/"], &[], "keeps only an empty directory"),
            (&["!*.jpg", "*"], &[], "put it after"),
            (&["web", "!Bookmarks"], &["data/web"], "has matched nothing"),
        ];
        for (patterns, files, expected) in cases {
            let found = warnings(patterns, files);
            assert!(found.len() == 1 && found[0].contains(expected), "{patterns:?}: {found:?}");
        }
    }

    #[test]
    fn exceptions_that_work_or_are_overridden_on_purpose_are_not_questioned() {
        let cases: [&[&str]; 9] = [
            &["/data/docker/*", "!/data/docker/volumes/"],
            &["/data/docker/**", "!/data/docker/volumes/", "!/data/docker/volumes/**"],
            &["*", "!*/", "!*.jpg"],
            &["/data/web/*", "!/data/web/Default/", "/data/web/Default/*", "!/data/web/Default/Bookmarks"],
            &["*.log", "!important.log"],
            &["/data/*", "!/data/photos"],
            &["/data", "!/data/photos"],
            &["/data/docker/*", "!/data/docker/volumes", "/data/docker"],
            &["!*.jpg"],
        ];
        for patterns in cases {
            assert_eq!(warnings(patterns, &[]), [""; 0], "{patterns:?}");
        }
    }
}
