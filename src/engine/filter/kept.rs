//! A backup's exclude rules, stored in its snapshot so that `restore --delete` spares excluded files and
//! `diff` does not report them.
//!
//! Patterns are stored as they were compiled, with links in their paths already resolved.

use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::filter::options::FilterOptions;
use crate::filter::pattern::{Origin, Rule};
use crate::filter::reason::FilterError;
use crate::filter::{DirFilter, Filter, marks};

/// The rules by which a backup left files out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rules {
    /// The patterns; the last match wins.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    patterns: Vec<Pattern>,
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
struct Pattern {
    text: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    ignore_case: bool,
}

impl Rules {
    pub(super) fn of(options: &FilterOptions, rules: &[Rule]) -> Self {
        let pattern =
            |rule: &Rule| Pattern { text: rule.spelling.to_string(), ignore_case: rule.ignore_case };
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

    pub fn stay_on_one(&self) -> bool {
        self.one_file_system
    }

    /// True if a pattern leaves out the directory `path` of the source `source`, or all that it holds.
    pub fn name(&self, path: &Path, source: &Path) -> bool {
        let Ok(rules) = self.compile().map(|filter| filter.of_stored()) else { return false };
        let judge = |path: &Path| rules.judge_unseen(path.as_os_str().as_bytes(), None);
        path.ancestors().take_while(|above| *above != source).any(|above| judge(above).is_some())
            || judge(&path.join("any")).is_some_and(|reason| reason.is_about_all())
    }

    /// Compiles the rules for a restore, without `one_file_system`: a restore never deletes on other file systems
    /// anyway.
    pub fn compile(&self) -> Result<Filter, FilterError> {
        Self { one_file_system: false, ..self.clone() }.for_walk()
    }

    /// The rules for walking the sources as the backup did.
    pub fn for_walk(&self) -> Result<Filter, FilterError> {
        let place: std::sync::Arc<str> = "the snapshot's rules".into();
        let parse =
            |pattern: &Pattern| {
                let origin = Origin { place: place.clone(), line: None };
                Rule::parse(&pattern.text, origin, pattern.ignore_case).map_err(|problem| {
                    FilterError::Pattern { pattern: pattern.text.clone(), origin: place.to_string(), problem }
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
    pub fn kept(&self) -> Option<Rules> {
        Some(self.kept.clone()).filter(|kept| *kept != Rules::default())
    }
}

impl DirFilter {
    /// Adds the rules from `contents`, the ignore file of the directory `path`.
    pub fn with_ignore_file(self, path: &[u8], contents: &[u8], warnings: &mut Vec<String>) -> Self {
        match marks::parse_ignore_file(contents, &marks::ignore_file_in(path), warnings) {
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
        let text = serde_json::to_string(&Filter::new(options).unwrap().kept().unwrap()).unwrap();
        let filter = serde_json::from_str::<Rules>(&text).unwrap().compile().unwrap();
        assert_eq!(serde_json::to_string(&filter.kept()).unwrap(), text);
        let rules = filter.root(b"/", &DirHandle::open_root("/".as_ref()).unwrap().stat().unwrap());
        for (path, kind, is_out) in [
            ("/a/x.tmp", FileKind::File, true),
            ("/srv/kept.tmp", FileKind::File, false),
            ("/var/x/cache", FileKind::Dir, true),
            ("/var/x/cache", FileKind::File, false),
            ("/a/b.iso", FileKind::File, true),
            ("/a/#odd", FileKind::File, true),
        ] {
            assert_eq!(rules.judge_unseen(path.as_bytes(), Some(kind)).is_some(), is_out, "{path}");
        }
        assert!(Filter::new(FilterOptions::default()).unwrap().kept().is_none());
    }
}
