//! The only place where `~` and `$HOME` in user-supplied paths are expanded.
//!
//! No shell expands them in a file, in a systemd unit, in quotes or after `--target=`. They are only expanded at the
//! start of a path. No other variable is expanded, because a scheduled run does not have it.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Path, PathBuf};

use crate::sys::meta::owners::{OwnerCache, account};
use crate::sys::process;

/// The user's home directory. By default, it is that of the user's account.
#[derive(Clone, Debug, Default)]
pub struct HomeDir(Option<PathBuf>);

impl HomeDir {
    /// `home_env` is the value of `HOME`.
    pub fn new(home_env: Option<&OsStr>) -> Self {
        Self(home_env.map(PathBuf::from))
    }

    /// The directory that the first component of a path expands to, if it is `~`, `~USER`, `$HOME` or `${HOME}`.
    pub(crate) fn lookup(&self, first_component: &str) -> Option<PathBuf> {
        let home_of =
            |user: &str| account(user).filter(|it| !it.home.is_empty()).map(|it| PathBuf::from(it.home));
        match first_component {
            "~" | "$HOME" | "${HOME}" => {
                self.0.clone().or_else(|| home_of(&OwnerCache::new().user_name(process::uid_and_gid().0)?))
            }
            _ => home_of(first_component.strip_prefix('~')?),
        }
    }

    /// `path` with the home directory expanded; `None` if it does not begin with one.
    fn expand(&self, path: &Path) -> Option<PathBuf> {
        let bytes = path.as_os_str().as_bytes();
        let (first, rest) =
            bytes.split_at(bytes.iter().position(|byte| *byte == b'/').unwrap_or(bytes.len()));
        let home = self.lookup(str::from_utf8(first).ok()?)?;
        let home = home.as_os_str().as_bytes();
        let home = home.strip_suffix(b"/").filter(|_| !rest.is_empty()).unwrap_or(home);
        // Joined as bytes, because a slash at the end means "follow the link".
        Some(OsString::from_vec([home, rest].concat()).into())
    }

    /// Resolves a path from an option or environment variable. A path that exists literally is not expanded, because it
    /// may hold data.
    pub fn resolve_argument(&self, path: &Path) -> PathBuf {
        self.expand(path).filter(|_| path.symlink_metadata().is_err()).unwrap_or_else(|| path.to_owned())
    }

    /// Resolves a path from a setting; a relative one starts at `base`. `~` is the home directory even if a file has
    /// that name.
    pub fn resolve_setting(&self, path: &Path, base: &Path) -> PathBuf {
        let literal = base.join(path);
        let should_expand = |_: &PathBuf| path.starts_with("~") || literal.symlink_metadata().is_err();
        self.expand(path).filter(should_expand).unwrap_or(literal)
    }

    /// Like `Self::resolve_setting`, for the address of a repository, which may be a URL.
    pub fn resolve_address(&self, url: &str, base: &Path) -> String {
        // A directory that exists stays in use, even if its name looks like an address.
        let is_path = !is_url(url) || (!url.contains("://") && base.join(url).is_dir());
        let path = is_path.then(|| self.resolve_setting(Path::new(url), base));
        // The home directory need not be UTF-8.
        path.and_then(|path| path.into_os_string().into_string().ok()).unwrap_or_else(|| url.to_owned())
    }
}

/// Whether the address of a repository is a URL, or restic's `sftp:HOST:PATH` or `rclone:REMOTE:PATH`, rather than a path.
pub fn is_url(address: &str) -> bool {
    address.contains("://") || address.starts_with("sftp:") || address.starts_with("rclone:")
}

/// The name in a `~USER` at the start of `path`, if no account has it.
pub fn unknown_user(path: &str) -> Option<&str> {
    let name = path.split('/').next()?.strip_prefix('~')?;
    let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_')
        && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
    (is_name && account(name).is_none()).then_some(name)
}

/// The first component of `path` that looks like an unexpanded placeholder: `~`, `$USER`, `${user}` or `%APPDATA%`.
pub fn find_placeholder(path: &str) -> Option<&str> {
    let is_variable = |name: &str| {
        name.starts_with(|c: char| c.is_ascii_uppercase())
            && name.chars().all(|c| c.is_ascii_uppercase() || c.is_ascii_digit() || c == '_')
    };
    path.split('/').find(|name| {
        *name == "~"
            || name.contains("${")
            || name.contains("$(")
            || name.rsplit_once('$').is_some_and(|(_, variable)| is_variable(variable))
            || name.strip_prefix('%').and_then(|name| name.strip_suffix('%')).is_some_and(is_variable)
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::process::Command;

    use super::{HomeDir, find_placeholder};

    #[test]
    fn paths_are_expanded_as_a_shell_does() {
        let home = HomeDir::new(Some("/h/me".as_ref()));
        for typed in ["~", "~/", "~/a/", "$HOME", "${HOME}/a", "~root/a", "~no-such-user/a", "a/~", "./~/a"] {
            let mut shell = Command::new("sh");
            let output = shell.args(["-c", &format!("printf %s {typed}")]).env("HOME", "/h/me").output();
            let expected = String::from_utf8(output.unwrap().stdout).unwrap();
            assert_eq!(home.resolve_argument(Path::new(typed)).to_str().unwrap(), expected, "{typed}");
        }
    }

    #[test]
    fn a_repository_in_a_directory_called_home_variable_stays_in_use() {
        let (home, base) = (HomeDir::new(Some("/h/me".as_ref())), tempfile::tempdir().unwrap());
        assert_eq!(home.resolve_address("$HOME/repo", base.path()), "/h/me/repo");
        std::fs::create_dir_all(base.path().join("$HOME/repo")).unwrap();
        assert_eq!(
            Path::new(&home.resolve_address("$HOME/repo", base.path())),
            base.path().join("$HOME/repo")
        );
        assert_eq!(home.resolve_address("s3://b/~", base.path()), "s3://b/~");
    }

    #[test]
    fn variables_are_told_from_names_with_a_dollar() {
        for path in ["/a/$USER/b", "/b/repo-$HOSTNAME", "${x}", "%APPDATA%/x", "/a/~/b", "/$(hostname)"] {
            assert!(find_placeholder(path).is_some(), "{path}");
        }
        for path in ["/$RECYCLE.BIN", "~$*", "a~", "A$1.class", "5%", "c$"] {
            assert_eq!(find_placeholder(path), None, "{path}");
        }
    }
}
