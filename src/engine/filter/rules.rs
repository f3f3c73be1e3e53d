//! Sets of patterns, and finding the pattern that applies to a path.
//!
//! All patterns from one origin form a set, which is matched in one pass. Sets are stacked in layers, one per
//! `.lifeboatignore` on the way down, and the deepest layer with a match wins.

use std::sync::Arc;

use globset::{Candidate, GlobSet};

use crate::filter::pattern::FilterRule;

/// Patterns that apply together; the last match decides.
#[derive(Debug, Default)]
pub(super) struct RuleSet {
    glob_set: GlobSet,
    pub rules: Vec<FilterRule>,
}

impl RuleSet {
    /// Compiles `rules`; the error contains the offending rule, or `None` if there are too many.
    pub(crate) fn compile(rules: Vec<FilterRule>) -> Result<Self, (Option<Box<FilterRule>>, String)> {
        let set = GlobSet::new(rules.iter().map(|rule| &rule.glob)).map_err(|error| {
            let culprit = rules.iter().find(|rule| GlobSet::new([&rule.glob]).is_err());
            (culprit.cloned().map(Box::new), error.kind().to_string())
        })?;
        Ok(Self { glob_set: set, rules })
    }

    /// The last rule that matches `path`, which is relative to these patterns' base directory.
    pub(crate) fn deciding_rule(&self, path: &[u8], is_dir: bool) -> Option<&FilterRule> {
        self.last_match(path, is_dir).map(|index| &self.rules[index])
    }

    /// The index of the last rule that matches `path`.
    pub(crate) fn last_match(&self, path: &[u8], is_dir: bool) -> Option<usize> {
        if self.rules.is_empty() {
            return None;
        }
        let matches = self.matching_indexes(path, is_dir);
        matches.iter().for_each(|index| self.rules[*index].record_match());
        matches.last().copied()
    }

    /// The indexes of all rules that match `path`, in order. They do not count as having matched.
    pub(crate) fn matching_indexes(&self, path: &[u8], is_dir: bool) -> Vec<usize> {
        // Allocates only if something matches.
        let mut matches = Vec::new();
        self.glob_set.matches_candidate_into(&Candidate::from_bytes(path), &mut matches);
        matches.retain(|index| is_dir || !self.rules[*index].dirs_only);
        let matches_suffix = |exact: &Vec<u8>| {
            path.strip_suffix(&exact[..]).is_some_and(|above| above.is_empty() || above.ends_with(b"/"))
        };
        matches.retain(|index| self.rules[*index].exact_suffix.as_ref().is_none_or(matches_suffix));
        matches
    }

    /// The `is_wanted` rules that have matched nothing so far, as the user wrote them.
    pub(crate) fn unmatched(&self, is_wanted: impl Fn(&FilterRule) -> bool) -> Vec<String> {
        let unmatched = self.rules.iter().filter(|rule| !rule.has_matched() && is_wanted(rule));
        let mut texts: Vec<String> = unmatched.map(|rule| rule.text.to_string()).collect();
        texts.dedup();
        texts
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.rules.is_empty()
    }
}

/// Rules that apply at and below one directory, overriding those of its ancestors.
#[derive(Debug)]
pub(super) struct RuleLayer {
    rules: Arc<RuleSet>,
    /// Leading bytes of a path that the rules ignore: the directory's path and a slash.
    strip_bytes: usize,
    parent: Option<Arc<RuleLayer>>,
    /// Number of layers, including this one.
    pub depth: usize,
}

impl RuleLayer {
    /// Adds `rules` for everything below the directory `dir`.
    pub(crate) fn new(rules: Arc<RuleSet>, dir: &[u8], parent: Option<Arc<RuleLayer>>) -> Arc<Self> {
        let slash = usize::from(!dir.is_empty() && !dir.ends_with(b"/"));
        let depth = parent.as_ref().map_or(0, |above| above.depth) + 1;
        Arc::new(Self { rules, strip_bytes: dir.len() + slash, parent, depth })
    }

    /// The deciding rule of the deepest layer that has a match for `path`.
    pub(crate) fn deciding_rule(&self, path: &[u8], is_dir: bool) -> Option<&FilterRule> {
        let mut layer = self;
        loop {
            let relative = path.get(layer.strip_bytes..).unwrap_or_default();
            if let Some(rule) = layer.rules.deciding_rule(relative, is_dir) {
                return Some(rule);
            }
            layer = layer.parent.as_deref()?;
        }
    }
}
