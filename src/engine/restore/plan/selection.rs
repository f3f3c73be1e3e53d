//! Selects entries of a snapshot by the patterns of a restore.

use crate::filter::{self, FilterError};
use crate::restore::options::RestoreSelection;

/// The compiled patterns. Paths start with `/`, the root of what is restored.
#[derive(Debug)]
pub(crate) struct SelectionPatterns {
    include: filter::EntryPatterns,
    exclude: filter::EntryPatterns,
    /// The include patterns as they were written.
    include_texts: Vec<String>,
    /// The path in the snapshot that becomes the target.
    prefix: Vec<u8>,
}

/// The result for an entry whose parent is not excluded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SelectionMatch {
    /// The entry is selected with everything below it that is not excluded.
    Selected,
    /// Something below the entry may be selected.
    Maybe,
    /// Neither the entry nor anything below it is selected.
    Skipped,
}

impl SelectionPatterns {
    pub(crate) fn new(selection: &RestoreSelection) -> Result<Self, FilterError> {
        let (include, exclude) = (&selection.include, &selection.exclude);
        let (include, exclude) = (filter::EntryPatterns::new(include)?, filter::EntryPatterns::new(exclude)?);
        Ok(Self { include, exclude, include_texts: selection.include.clone(), prefix: Vec::new() })
    }

    /// Sets the path in the snapshot that becomes the target.
    pub(crate) fn set_prefix(&mut self, prefix: &[u8]) {
        self.prefix = prefix.to_vec();
    }

    /// True if there is no include pattern that could leave something out.
    pub(crate) fn selects_all(&self) -> bool {
        self.include.is_empty()
    }

    fn matches(&self, patterns: &filter::EntryPatterns, path: &[u8], is_dir: bool) -> bool {
        let match_from = |path: &[u8]| patterns.matches(path, self.prefix.len(), is_dir);
        match (patterns.is_empty(), self.prefix.is_empty()) {
            (true, _) => false,
            (false, true) => match_from(path),
            (false, false) => match_from(&[&self.prefix, path].concat()),
        }
    }

    pub(crate) fn excludes(&self, path: &[u8], is_dir: bool) -> bool {
        self.matches(&self.exclude, path, is_dir)
    }

    /// False if no include pattern can match below the directory `path`, because each names another place.
    pub(crate) fn may_select_below(&self, path: &[u8]) -> bool {
        let leads_into = |text: &str, path: &[u8]| {
            let literal = text.split('/').take_while(|name| !name.contains(['*', '?', '[', '{', '\\']));
            let names = literal.filter(|name| !name.is_empty()).map(str::as_bytes);
            names.zip(path.split(|byte| *byte == b'/').skip(1)).all(|(wanted, name)| wanted == name)
        };
        let full_path = [&self.prefix, path].concat();
        let may_match =
            |text: &String| !text.starts_with('/') || leads_into(text, path) || leads_into(text, &full_path);
        self.include_texts.iter().any(may_match)
    }

    /// Include patterns that match nothing in the snapshot.
    pub(crate) fn unmatched_includes(&self) -> Vec<String> {
        self.include.unmatched()
    }

    /// Exclude patterns that match nothing, in the snapshot or at the target.
    pub(crate) fn unmatched_excludes(&self) -> Vec<String> {
        self.exclude.unmatched()
    }

    /// Matches `path` against the patterns; `parent_selected` means its whole directory is selected.
    pub(crate) fn verdict(&self, path: &[u8], is_dir: bool, parent_selected: bool) -> SelectionMatch {
        // Always evaluated, because patterns without a match are reported.
        let is_included = self.matches(&self.include, path, is_dir);
        if self.excludes(path, is_dir) {
            return SelectionMatch::Skipped;
        }
        if parent_selected || self.selects_all() || is_included {
            return SelectionMatch::Selected;
        }
        if is_dir { SelectionMatch::Maybe } else { SelectionMatch::Skipped }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn patterns(include: &[&str], exclude: &[&str]) -> SelectionPatterns {
        let own = |list: &[&str]| list.iter().map(|text| (*text).to_owned()).collect();
        let selection =
            RestoreSelection { include: own(include), exclude: own(exclude), ..RestoreSelection::default() };
        SelectionPatterns::new(&selection).unwrap()
    }

    #[test]
    fn a_pattern_for_another_place_selects_nothing_below_a_directory() {
        for (text, may) in
            [("*.conf", true), ("/boot/grub/*", true), ("/*/grub", true), ("/usr/share", false)]
        {
            assert_eq!(patterns(&[text], &[]).may_select_below(b"/boot"), may, "{text}");
        }
    }

    #[test]
    fn without_includes_everything_but_the_excluded_is_meant() {
        let patterns = patterns(&[], &["*.tmp", "/cache/"]);
        assert_eq!(patterns.verdict(b"/a/b.txt", false, true), SelectionMatch::Selected);
        assert_eq!(patterns.verdict(b"/a/b.tmp", false, true), SelectionMatch::Skipped);
        assert_eq!(patterns.verdict(b"/cache", true, true), SelectionMatch::Skipped);
        assert_eq!(patterns.verdict(b"/a/cache", true, true), SelectionMatch::Selected);
        assert_eq!(patterns.verdict(b"/cache", false, true), SelectionMatch::Selected);
    }

    #[test]
    fn with_includes_only_what_matches_and_what_lies_below_is_meant() {
        let patterns = patterns(&["*.conf", "/srv/www"], &["secret.conf"]);
        assert_eq!(patterns.verdict(b"/etc", true, false), SelectionMatch::Maybe);
        assert_eq!(patterns.verdict(b"/etc/a.conf", false, false), SelectionMatch::Selected);
        assert_eq!(patterns.verdict(b"/etc/secret.conf", false, false), SelectionMatch::Skipped);
        assert_eq!(patterns.verdict(b"/etc/passwd", false, false), SelectionMatch::Skipped);
        assert_eq!(patterns.verdict(b"/srv/www", true, false), SelectionMatch::Selected);
        assert_eq!(patterns.verdict(b"/srv/www/index", false, true), SelectionMatch::Selected);
    }

    #[test]
    fn a_pattern_that_matches_nothing_is_known_also_where_another_one_hides_it() {
        let patterns = patterns(&["/srv/a.conf", "*.conf", "/typo", "!b.conf"], &[]);
        patterns.verdict(b"/srv/a.conf", false, true);
        assert_eq!(patterns.unmatched_includes(), ["/typo"]);
    }

    #[test]
    fn names_that_are_no_text_can_be_matched() {
        assert_eq!(patterns(&[], &["*.o"]).verdict(b"/\xff\xfe.o", false, true), SelectionMatch::Skipped);
    }
}
