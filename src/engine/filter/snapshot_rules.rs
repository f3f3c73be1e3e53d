//! A backup's exclude rules, stored in its snapshot so that `restore --delete` spares excluded files and
//! `diff` does not report them.
//!
//! Patterns are stored as they were compiled, with links in their paths already resolved.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::filter::options::FilterOptions;
use crate::filter::pattern::{FilterRule, PatternOrigin};
use crate::filter::reason::FilterError;
use crate::filter::{DirFilter, Filter, markers};

/// The rules by which a backup left files out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExcludeRules {
    /// The patterns; the last match wins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    patterns: Vec<StoredPattern>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    exclude_caches: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    exclude_if_present: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    larger_than: Option<u64>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    nodump: bool,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    xattrs: Vec<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    one_file_system: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct StoredPattern {
    text: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    ignore_case: bool,
}

impl ExcludeRules {
    pub(super) fn of(options: &FilterOptions, rules: &[FilterRule]) -> Self {
        let pattern = |rule: &FilterRule| StoredPattern {
            text: rule.spelling.to_string(),
            ignore_case: rule.ignore_case,
        };
        Self {
            patterns: rules.iter().map(pattern).collect(),
            exclude_caches: options.exclude_caches,
            exclude_if_present: options.exclude_if_present.clone(),
            larger_than: options.larger_than,
            nodump: options.nodump,
            xattrs: options.xattr_names.clone(),
            one_file_system: options.one_file_system,
        }
    }

    pub fn is_one_file_system(&self) -> bool {
        self.one_file_system
    }

    /// True if a pattern excludes the directory `path` of the source `source`, or all its contents.
    pub fn excludes_directory(&self, path: &Path, source: &Path) -> bool {
        let Ok(rules) = self.compile().map(|filter| filter.for_snapshot()) else { return false };
        let evaluate = |path: &Path| rules.evaluate_path(path.as_os_str().as_bytes(), None);
        path.ancestors().take_while(|above| *above != source).any(|above| evaluate(above).is_some())
            || evaluate(&path.join("any")).is_some_and(|reason| reason.covers_siblings())
    }

    /// Compiles the rules for a restore, without `one_file_system`: a restore never deletes on other file systems
    /// anyway.
    pub(crate) fn compile(&self) -> Result<Filter, FilterError> {
        Self { one_file_system: false, ..self.clone() }.for_walk()
    }

    /// The rules for walking the sources as the backup did.
    pub(crate) fn for_walk(&self) -> Result<Filter, FilterError> {
        let origin_name: std::sync::Arc<str> = "the snapshot's rules".into();
        let parse = |pattern: &StoredPattern| {
            let origin = PatternOrigin { source: origin_name.clone(), line: None };
            FilterRule::parse(&pattern.text, origin, pattern.ignore_case).map_err(|problem| {
                FilterError::Pattern {
                    pattern: pattern.text.clone(),
                    origin: origin_name.to_string(),
                    problem,
                }
            })
        };
        let options = FilterOptions {
            exclude_caches: self.exclude_caches,
            exclude_if_present: self.exclude_if_present.clone(),
            larger_than: self.larger_than,
            nodump: self.nodump,
            xattr_names: self.xattrs.clone(),
            one_file_system: self.one_file_system,
            ..FilterOptions::default()
        };
        let rules = self.patterns.iter().map(parse).collect::<Result<_, _>>()?;
        Filter::compile(options, rules)
    }
}

impl Filter {
    /// The rules to store in a snapshot; `None` if there are none.
    pub fn snapshot_rules(&self) -> Option<ExcludeRules> {
        Some(self.snapshot_rules.clone()).filter(|rules| *rules != ExcludeRules::default())
    }
}

impl DirFilter {
    /// Adds the rules from `contents`, the ignore file of the directory `path`.
    pub(crate) fn with_ignore_file(self, path: &[u8], contents: &[u8], warnings: &mut Vec<String>) -> Self {
        match markers::parse_ignore_file(contents, &markers::ignore_file_path(path), warnings) {
            Some(rules) => self.with_layer(path, rules, warnings),
            None => self,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::dir::DirHandle;
    use crate::sys::stat::FileKind;

    #[test]
    fn rules_leave_out_the_same_after_they_were_kept() {
        let options = FilterOptions {
            exclude: vec!["*.tmp".into(), "!/srv/kept.tmp".into(), "/var/*/cache/".into()],
            iexclude: vec!["*.ISO".into()],
            exclude_files: vec![("list".into(), "# a comment\n\\#odd \n".into())],
            exclude_if_present: vec![".nobackup:x".into()],
            ..FilterOptions::default()
        };
        let text = serde_json::to_string(&Filter::new(options).unwrap().snapshot_rules().unwrap()).unwrap();
        let filter = serde_json::from_str::<ExcludeRules>(&text).unwrap().compile().unwrap();
        assert_eq!(serde_json::to_string(&filter.snapshot_rules()).unwrap(), text);
        let rules = filter.for_source(b"/", &DirHandle::open_root("/".as_ref()).unwrap().stat().unwrap());
        for (path, kind, is_out) in [
            ("/a/x.tmp", FileKind::File, true),
            ("/srv/kept.tmp", FileKind::File, false),
            ("/var/x/cache", FileKind::Dir, true),
            ("/var/x/cache", FileKind::File, false),
            ("/a/b.iso", FileKind::File, true),
            ("/a/#odd", FileKind::File, true),
        ] {
            assert_eq!(rules.evaluate_path(path.as_bytes(), Some(kind)).is_some(), is_out, "{path}");
        }
        assert!(Filter::new(FilterOptions::default()).unwrap().snapshot_rules().is_none());
    }
}
