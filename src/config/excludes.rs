//! The options of `lifeboat backup` that exclude files.

use std::ffi::OsString;
use std::path::PathBuf;

use engine::filter::typed_pattern;
use engine::sys::file::absolute;

use crate::values::parse_size;

/// Options that exclude files.
#[derive(Clone, Debug, Default, clap::Args)]
#[command(next_help_heading = "Exclude options")]
pub struct ExcludeArgs {
    /// Exclude files and directories that match this pattern; may be given several times
    ///
    /// A pattern is a name, or names joined by slashes, and matches at any depth; a leading slash anchors it at
    /// the root. `*` and `?` match anything but a slash, `**` any number of directories; a trailing slash
    /// matches directories only.
    ///
    /// `*.tmp` matches /a/x.tmp; `.cache` matches /home/anna/.cache and everything in it; `build/out` matches
    /// /src/build/out; `/var/tmp` matches only that path, and not /srv/var/tmp; `/home/*/.cache/` matches the
    /// .cache directory in each home directory; `/var/tmp/*` keeps the directory itself, but empty.
    ///
    /// `./private` is that path in the working directory or, if no source is there, at the top of each source.
    ///
    /// `!PATTERN` re-includes files that an earlier pattern excluded, because the last match wins. It has no effect
    /// inside a directory that is itself excluded. So `/srv/*` and `!/srv/www` keep only /srv/www.
    ///
    /// Files named `.lifeboatignore` contain patterns for their own directory; a leading slash anchors a pattern at
    /// that directory. --dry-run shows the effect of each pattern, and lists the patterns that match nothing.
    #[arg(long, short, value_name = "PATTERN")]
    pub exclude: Vec<String>,

    /// Like --exclude, but case-insensitive
    #[arg(long, value_name = "PATTERN")]
    pub iexclude: Vec<String>,

    /// Read patterns from a file, one per line
    #[arg(long, value_name = "FILE")]
    pub exclude_file: Vec<PathBuf>,

    /// Exclude the contents of directories marked with CACHEDIR.TAG
    #[arg(long)]
    pub exclude_caches: bool,

    /// Exclude the contents of directories that contain this file
    #[arg(long, value_name = "NAME")]
    pub exclude_if_present: Vec<OsString>,

    /// Exclude files larger than this
    #[arg(long, value_name = "SIZE", value_parser = parse_size)]
    pub exclude_larger_than: Option<u64>,

    /// Exclude files with the `d` attribute (chattr +d)
    #[arg(long)]
    pub nodump: bool,

    /// Exclude files with this extended attribute, such as user.xdg.robots.backup
    #[arg(long, value_name = "NAME")]
    pub exclude_xattr: Vec<OsString>,

    /// Do not cross file system boundaries; mount points are kept as empty directories
    ///
    /// A second mount of the same disk counts as the same file system. A single file that is mounted from
    /// elsewhere is included.
    #[arg(long, short = 'x')]
    pub one_file_system: bool,
}

impl ExcludeArgs {
    /// These options for a backup of `sources`, with patterns that no longer depend on the working directory.
    pub fn anchored(&self, sources: &[PathBuf]) -> Self {
        let anchor = |patterns: &[String]| patterns.iter().map(|one| anchor_typed(one, sources)).collect();
        Self { exclude: anchor(&self.exclude), iexclude: anchor(&self.iexclude), ..self.clone() }
    }
}

/// What a `pattern` from the command line means for `sources`, which may be unknown.
pub fn anchor_typed(pattern: &str, sources: &[PathBuf]) -> String {
    typed_pattern(pattern, &absolute("."), sources)
}
