//! The command as it was typed, from which hints build the commands that they suggest.
//!
//! A suggestion differs from the typed command only in the words that the hint changes. So it keeps the user's
//! repository, target, time and selection, and cannot become more destructive by leaving something out.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::os::unix::ffi::OsStrExt as _;

use engine::base::password;
use engine::sys::quote;

/// The arguments after the program's name. `Display` gives a line for a shell, without the passwords of URLs.
#[derive(Clone, Debug, Default)]
pub struct CommandLine {
    words: Vec<OsString>,
}

impl CommandLine {
    pub fn new(words: impl IntoIterator<Item = impl Into<OsString>>) -> Self {
        Self { words: words.into_iter().map(Into::into).collect() }
    }

    /// Adds `options` after the other options, and so before a `--`.
    pub fn with(&self, options: &[&str]) -> Self {
        let mut words = self.words.clone();
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.splice(end..end, options.iter().map(OsString::from));
        Self { words }
    }

    /// Replaces the last argument that is `old`, be it a word of its own or the value in `--option=VALUE`.
    pub fn replacing(&self, old: impl AsRef<OsStr>, new: impl AsRef<OsStr>) -> Self {
        let mut words = self.words.clone();
        let replaced = |word: &OsStr| {
            let option = word.as_bytes().strip_suffix(old.as_ref().as_bytes())?;
            (option.is_empty() || option.starts_with(b"--") && option.ends_with(b"="))
                .then(|| OsString::from_iter([OsStr::from_bytes(option), new.as_ref()]))
        };
        if let Some((word, new)) =
            words.iter_mut().rev().find_map(|word| replaced(word).map(|new| (word, new)))
        {
            *word = new;
        }
        Self { words }
    }

    /// Replaces the snapshot `old` by `new`, also in `SNAP:PATH`; `None` if no argument names it.
    pub fn with_snapshot(&self, old: &str, new: &str) -> Option<Self> {
        let mut words = self.words.clone();
        let path_in = |word: &OsStr| {
            let path = word.as_bytes().strip_prefix(old.as_bytes())?;
            (path.is_empty() || path.starts_with(b":")).then(|| OsStr::from_bytes(path).to_owned())
        };
        let (word, path) = words.iter_mut().find_map(|word| path_in(word).map(|path| (word, path)))?;
        *word = OsString::from_iter([OsStr::new(new), &path]);
        Some(Self { words })
    }
}

impl fmt::Display for CommandLine {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("lifeboat")?;
        self.words
            .iter()
            .try_for_each(|word| write!(formatter, " {}", password::redact_all(&quote::for_display(word))))
    }
}

#[cfg(test)]
mod tests {
    use super::CommandLine;

    #[test]
    fn a_suggestion_changes_only_what_it_names() {
        let typed = CommandLine::new(["restore", "--to-file=old", "-r", "old", "--", "7 days ago:/a"]);
        assert_eq!(
            typed.with(&["--yes"]).to_string(),
            "lifeboat restore --to-file=old -r old --yes -- '7 days ago:/a'"
        );
        assert_eq!(
            typed.replacing("7 days ago:/a", "4f1c:/a").to_string(),
            "lifeboat restore --to-file=old -r old -- 4f1c:/a"
        );
        let option = CommandLine::new(["restore", "bold", "--to-file=old"]).replacing("old", "new");
        assert_eq!(option.to_string(), "lifeboat restore bold --to-file=new");
    }
}
