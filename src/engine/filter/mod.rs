//! Decides what a backup excludes, and why.
//!
//! All patterns form one list, in which the last match decides: first those of the job, then the
//! case-insensitive ones, then those of exclude files, then each `.lifeboatignore` from the source
//! downwards. As in git, nothing inside an excluded directory can be included again, because the walk does
//! not enter it; exclude `dir/*` instead of `dir` to keep that possible. The rules apply to the contents of a
//! source, never to the source itself, and to each source as if it were the only one.
//!
//! Without rules, a decision costs one branch. If an attribute or marker file cannot be read, the file is included.
//! Invalid options are errors; invalid ignore files found during the walk are warnings.
//!
//! Walking is done elsewhere.

mod builtin;
mod class;
mod links;
mod lints;
mod markers;
mod negations;
mod options;
mod pattern;
mod reason;
mod relative;
mod rules;
mod snapshot_rules;
mod spellings;
mod stored;

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use rustix::fs::StatxAttributes;

use self::builtin::{BuiltinExcludes, KernelFiles};
pub use self::lints::{PatternLint, lint_pattern};
use self::markers::MarkerFile;
pub(crate) use self::markers::{IGNORE_FILE, IGNORE_FILE_MAX_BYTES};
pub use self::options::{FilterOptions, JobExcludes, check_pattern, read_exclude_file};
use self::pattern::FilterRule;
pub use self::reason::{ExcludeReason, FilterError};
pub use self::relative::typed_pattern;
use self::rules::{RuleLayer, RuleSet};
pub use self::snapshot_rules::ExcludeRules;
pub use self::spellings::expand_home;
pub(crate) use self::spellings::{printed_names, unicode_variants};
pub use self::stored::EntryPatterns;
use crate::sys::dir::{DirHandle, DirListing, StatEntry};
use crate::sys::error::show_path;
use crate::sys::meta::xattrs;
use crate::sys::stat::{FileKind, Stat};

/// Maximum nesting of rule layers, because each layer is matched against every entry below it.
const LAYERS_MAX: usize = 64;

/// The compiled rules of one backup.
#[derive(Debug)]
pub struct Filter {
    criteria: Arc<ExcludeCriteria>,
    rules: Arc<RuleSet>,
    own_dirs: Vec<PathBuf>,
    /// Read for the first source.
    kernel: OnceLock<KernelFiles>,
    snapshot_rules: ExcludeRules,
}

/// Rules other than patterns.
#[derive(Debug)]
struct ExcludeCriteria {
    caches: bool,
    markers: Vec<MarkerFile>,
    larger_than: Option<u64>,
    nodump: bool,
    xattrs: Vec<XattrRule>,
    one_file_system: bool,
    ignore_files: bool,
}

#[derive(Debug)]
struct XattrRule {
    text: String,
    name: Vec<u8>,
    value: Option<Vec<u8>>,
}

/// The rules in force inside one directory. Clones share them.
#[derive(Clone, Debug)]
pub struct DirFilter {
    criteria: Arc<ExcludeCriteria>,
    /// The source's metadata; set only with `one_file_system`.
    source: Option<Arc<Stat>>,
    builtin: Arc<BuiltinExcludes>,
    layers: Option<Arc<RuleLayer>>,
    /// True if any entry could be left out here.
    can_exclude: bool,
}

/// Result of entering a directory.
#[derive(Clone, Debug)]
pub(crate) struct EnteredDir {
    pub filter: DirFilter,
    /// If set, only the directory itself and the entry `ExcludeReason::tag` are kept.
    pub contents_excluded: Option<ExcludeReason>,
    /// Human-readable warnings about rules and markers that could not be applied.
    pub warnings: Vec<String>,
}

impl Filter {
    /// Compiles `options`; the error names the first invalid one.
    pub fn new(options: FilterOptions) -> Result<Self, FilterError> {
        let rules = options::parse_rules(&options)?;
        Self::compile(options, rules)
    }

    fn compile(options: FilterOptions, rules: Vec<FilterRule>) -> Result<Self, FilterError> {
        let snapshot_rules = ExcludeRules::of(&options, &rules);
        let criteria = ExcludeCriteria {
            caches: options.exclude_caches,
            markers: options
                .exclude_if_present
                .iter()
                .map(|text| MarkerFile::parse(text))
                .collect::<Result<_, _>>()?,
            larger_than: options.larger_than,
            nodump: options.nodump,
            xattrs: options.xattr_names.into_iter().map(XattrRule::parse).collect::<Result<_, _>>()?,
            one_file_system: options.one_file_system,
            ignore_files: options.ignore_files,
        };
        Ok(Self {
            criteria: Arc::new(criteria),
            rules: options::compile(rules)?,
            own_dirs: options.own_dirs,
            kernel: OnceLock::new(),
            snapshot_rules,
        })
    }

    /// Excludes the directories `own_dirs`, regardless of other rules.
    pub(crate) fn excluding_own(mut self, own_dirs: impl IntoIterator<Item = PathBuf>) -> Self {
        self.own_dirs.extend(own_dirs);
        self
    }

    /// The rules for a source with this absolute path.
    pub(crate) fn for_source(&self, source_path: &[u8], source_stat: &Stat) -> DirFilter {
        let relative_path = source_path.strip_prefix(b"/").unwrap_or(source_path);
        let rules = if self.rules.rules.iter().any(|rule| rule.excludes_subtree(relative_path)) {
            // Drop rules such as `/mnt/**` for a source below /mnt, because the user named it explicitly.
            let others = self.rules.rules.iter().filter(|rule| !rule.excludes_subtree(relative_path));
            // This should not fail: it is a subset of rules that have already compiled together.
            RuleSet::compile(others.cloned().collect()).map_or_else(|_| self.rules.clone(), Arc::new)
        } else {
            self.rules.clone()
        };
        let layers = (!rules.is_empty()).then(|| RuleLayer::new(rules, b"/", None));
        let source = self.criteria.one_file_system.then(|| Arc::new(source_stat.clone()));
        let builtin = BuiltinExcludes::new(
            &self.own_dirs,
            self.kernel.get_or_init(KernelFiles::of_system),
            source_stat,
        );
        DirFilter::new(self.criteria.clone(), source, Arc::new(builtin), layers)
    }

    /// A filter for matching the patterns against entries already in a snapshot.
    pub fn for_snapshot(&self) -> DirFilter {
        let layers = (!self.rules.is_empty()).then(|| RuleLayer::new(self.rules.clone(), b"/", None));
        DirFilter::new(self.criteria.clone(), None, Arc::default(), layers)
    }

    /// Patterns of the job that have matched nothing so far, as the user wrote them.
    pub(crate) fn unmatched(&self) -> Vec<String> {
        self.rules.unmatched(|_| true)
    }

    /// Lints for lines with surrounding whitespace, and for patterns that have not matched and are unlikely to in
    /// `sources`. Patterns that may be intentional are reported only if the job `is_new`.
    pub fn lints(&self, sources: &[PathBuf], is_new: bool) -> Vec<PatternLint> {
        lints::lint_rules(&self.rules, sources, is_new)
    }
}

impl DirFilter {
    fn new(
        criteria: Arc<ExcludeCriteria>,
        source: Option<Arc<Stat>>,
        builtin: Arc<BuiltinExcludes>,
        layers: Option<Arc<RuleLayer>>,
    ) -> Self {
        let checks_metadata =
            criteria.larger_than.is_some() || criteria.nodump || !criteria.xattrs.is_empty();
        let can_exclude = checks_metadata || source.is_some() || layers.is_some() || builtin.has_entries();
        Self { criteria, source, builtin, layers, can_exclude }
    }

    /// Whether `one_file_system` is set and the directory `stat` is on a different file system from the
    /// source. Only directories are checked, so a mounted file, such as a container's `/etc/resolv.conf`, is
    /// kept. A bind mount of the same disk, as used by hardened services, counts as the same file system, and
    /// so does a btrfs subvolume that is not mounted separately.
    fn is_other_file_system(&self, stat: &Stat) -> bool {
        let Some(source) = self.source.as_deref() else { return false };
        !stat.is_same_mount(source) && stat.dev != source.dev
    }

    /// True if other file systems are left out.
    pub(crate) fn is_one_file_system(&self) -> bool {
        self.source.is_some()
    }

    /// Like `evaluate`, for an entry of which only the path, and perhaps the kind, is known.
    pub fn evaluate_path(&self, path: &[u8], kind: Option<FileKind>) -> Option<ExcludeReason> {
        let is_dir = kind.is_none_or(|kind| kind == FileKind::Dir);
        let rule = self.layers.as_ref()?.deciding_rule(path, is_dir).filter(|rule| !rule.re_includes)?;
        Some(ExcludeReason::of_rule(rule))
    }

    /// The reason, if any, to keep the directory `listed` without opening it: it is the mount point of
    /// another file system, which may be slow, endless or gone. `enter` would reach the same verdict, but
    /// only after opening it.
    pub(crate) fn evaluate_before_open(&self, listed: &StatEntry) -> Option<ExcludeReason> {
        // Opening an automount point would mount something.
        let is_automount = listed.stat.attributes & StatxAttributes::AUTOMOUNT.bits() != 0;
        let is_other_fs = self.is_other_file_system(&listed.stat) || self.source.is_some() && is_automount;
        let is_pseudo_fs =
            || self.builtin.is_on_pseudo_fs(&listed.stat).then_some(ExcludeReason::PseudoFileSystem);
        is_other_fs.then_some(ExcludeReason::OtherFileSystem).or_else(is_pseudo_fs)
    }

    /// The rules inside a directory that has just been opened and listed, and whether its contents are
    /// wanted at all. `path` is its full path, starting with the source's.
    pub(crate) fn enter(&self, dir: &DirHandle, path: &[u8], listing: &DirListing) -> EnteredDir {
        let mut entered = EnteredDir { filter: self.clone(), contents_excluded: None, warnings: Vec::new() };
        entered.contents_excluded = self.evaluate_contents(dir, listing, &mut entered.warnings);
        if entered.contents_excluded.is_some() || !self.criteria.ignore_files {
            return entered;
        }
        let Some(rules) = markers::ignore_rules(dir, path, listing, &mut entered.warnings) else {
            return entered;
        };
        entered.warnings.extend(lints::lint_rules(&rules, &[], false).iter().map(PatternLint::to_string));
        entered.filter = self.clone().with_layer(path, rules, &mut entered.warnings);
        entered
    }

    /// Adds the rules of an ignore file in the directory `path`.
    fn with_layer(self, path: &[u8], rules: RuleSet, warnings: &mut Vec<String>) -> Self {
        if self.layers.as_ref().is_some_and(|layers| layers.depth >= LAYERS_MAX) {
            warnings.push(format!(
                "the rules in {} are ignored: the limit of {LAYERS_MAX} nested rule sets is reached",
                show_path(path)
            ));
            return self;
        }
        let layers = RuleLayer::new(Arc::new(rules), path, self.layers);
        Self::new(self.criteria, self.source, self.builtin, Some(layers))
    }

    /// True if a file in a directory can exclude all its contents.
    pub(crate) fn has_markers(&self) -> bool {
        self.criteria.caches || !self.criteria.markers.is_empty()
    }

    /// The reason, if all the contents of `dir` are excluded.
    fn evaluate_contents(
        &self,
        dir: &DirHandle,
        listing: &DirListing,
        warnings: &mut Vec<String>,
    ) -> Option<ExcludeReason> {
        // A failed `stat` is ignored: the directory was on the right mount when it was listed.
        if self.source.is_some() && dir.stat().is_ok_and(|stat| self.is_other_file_system(&stat)) {
            return Some(ExcludeReason::OtherFileSystem);
        }
        self.evaluate_markers(dir, listing, warnings)
    }

    /// The reason, if a file in `dir` excludes all its contents.
    pub(crate) fn evaluate_markers(
        &self,
        dir: &DirHandle,
        listing: &DirListing,
        warnings: &mut Vec<String>,
    ) -> Option<ExcludeReason> {
        if self.criteria.caches && markers::is_cache(dir, listing, warnings) {
            return Some(ExcludeReason::CacheDir);
        }
        let marker = self.criteria.markers.iter().find(|mark| mark.is_in(dir, listing, warnings))?;
        Some(ExcludeReason::MarkerFile(marker.name.clone()))
    }

    /// Why the entry `listed` of `dir` is left out; `None` if it is included. `path` is its full path.
    #[inline]
    pub(crate) fn evaluate(&self, dir: &DirHandle, path: &[u8], listed: &StatEntry) -> Option<ExcludeReason> {
        if !self.can_exclude {
            return None;
        }
        self.evaluate_rules(dir, path, listed)
    }

    fn evaluate_rules(&self, dir: &DirHandle, path: &[u8], listed: &StatEntry) -> Option<ExcludeReason> {
        let (criteria, stat) = (&*self.criteria, &listed.stat);
        let is_dir = stat.kind == FileKind::Dir;
        if let Some(reason) = self.builtin.evaluate(stat) {
            return Some(reason);
        }
        if criteria.nodump && stat.attributes & StatxAttributes::NODUMP.bits() != 0 {
            return Some(ExcludeReason::NoDump);
        }
        if let Some(limit) = criteria.larger_than
            && stat.kind == FileKind::File
            && stat.size > limit
        {
            return Some(ExcludeReason::LargerThan(limit));
        }
        if let Some(rule) = self.layers.as_ref().and_then(|layers| layers.deciding_rule(path, is_dir))
            && !rule.re_includes
        {
            return Some(ExcludeReason::of_rule(rule));
        }
        let xattr = criteria.xattrs.iter().find(|xattr| xattr.matches(dir, &listed.name))?;
        Some(ExcludeReason::Xattr(xattr.text.clone()))
    }
}

impl XattrRule {
    fn parse(text: String) -> Result<Self, FilterError> {
        let (name, value) = match text.split_once('=') {
            Some((name, value)) => (name, Some(value.as_bytes().to_vec())),
            None => (text.as_str(), None),
        };
        // Linux allows at most 255 bytes (XATTR_NAME_MAX), with a namespace before the first dot.
        if name.len() > 255 || name.contains('\0') || !name.trim_matches('.').contains('.') {
            return Err(FilterError::Xattr { name: text });
        }
        Ok(Self { name: name.as_bytes().to_vec(), value, text })
    }

    fn matches(&self, dir: &DirHandle, name: &[u8]) -> bool {
        match xattrs::get_child(dir, name, &self.name) {
            Ok(Some(found)) => self.value.as_ref().is_none_or(|criteria| *criteria == found),
            Ok(None) | Err(_) => false,
        }
    }
}

#[cfg(test)]
mod tests;
