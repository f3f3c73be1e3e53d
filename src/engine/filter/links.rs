//! Patterns through symbolic links, such as `/home/anna/.cache` where `/home` is a link to `/var/home`.
//!
//! The walk reports paths without links, so such a pattern alone would silently match nothing. As with
//! sources, a link at the end of the path is only followed if a slash comes after it.

use std::fs;

/// Resolves symlinks in the pattern `text`; `None` if it is not absolute or contains no symlink.
pub(super) fn resolve_symlinks(text: &str) -> Option<String> {
    let (negation_prefix, path) = match text.strip_prefix('!') {
        Some(path) => ("!", path),
        None => ("", text),
    };
    let names: Vec<&str> = path.strip_prefix('/')?.split('/').collect();
    let is_plain = |name: &&&str| !name.contains(['*', '?', '[', '\\']);
    // The last name, which is empty after a trailing slash, is never followed.
    let literal_count = names[..names.len() - 1].iter().take_while(is_plain).count();
    // Resolve the longest prefix that exists, and append the rest unchanged.
    (1..=literal_count).rev().find_map(|count| {
        let prefix = format!("/{}", names[..count].join("/"));
        let canonical = fs::canonicalize(&prefix).ok()?.into_os_string().into_string().ok()?;
        Some(
            (canonical != prefix)
                .then(|| format!("{negation_prefix}{}/{}", escape(&canonical), names[count..].join("/"))),
        )
    })?
}

pub(super) fn escape(path: &str) -> String {
    let mut escaped = String::with_capacity(path.len());
    for c in path.trim_end_matches('/').chars() {
        if matches!(c, '*' | '?' | '[' | '\\') {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn links_on_the_way_are_followed_and_the_last_name_only_before_a_slash() {
        let dir = tempfile::tempdir().unwrap();
        let base = dir.path().canonicalize().unwrap().into_os_string().into_string().unwrap();
        fs::create_dir_all(dir.path().join("var/ho[me")).unwrap();
        std::os::unix::fs::symlink("var/ho[me", dir.path().join("home")).unwrap();
        let home = format!("{base}/var/ho\\[me");
        for (pattern, expected) in [
            ("/home/anna/.cache", Some("/anna/.cache")),
            ("/home/*/x", Some("/*/x")),
            ("/home/", Some("/")),
            ("/home", None),
            ("/var/x", None),
        ] {
            let found = resolve_symlinks(&format!("{base}{pattern}"));
            assert_eq!(found, expected.map(|rest| format!("{home}{rest}")), "{pattern}");
        }
        assert_eq!(resolve_symlinks(&format!("!{base}/home/x")), Some(format!("!{home}/x")));
        assert_eq!((resolve_symlinks("home/x"), resolve_symlinks("*.o")), (None, None));
    }
}
