//! The address of a store on a remote of rclone, as restic writes it: `rclone:REMOTE:PATH`.
//!
//! Only named remotes are accepted. A connection string may hold a password, and addresses appear in messages, in
//! units and on a kit's page.

pub const SCHEME: &str = "rclone:";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RcloneAddress {
    /// The name of a section in rclone's configuration.
    pub remote: String,
    /// The folder on the remote, without a trailing slash; empty for its root.
    pub path: String,
}

impl RcloneAddress {
    /// `None` if `url` has another scheme; the error says what is wrong with it.
    pub fn parse(url: &str) -> Option<Result<Self, String>> {
        url.strip_prefix(SCHEME).map(Self::parse_remote_path)
    }

    fn parse_remote_path(text: &str) -> Result<Self, String> {
        if is_connection_string(text) {
            return Err("an address cannot define a remote, or set its options; create the remote with \
                        `rclone config`, and use rclone:REMOTE:PATH"
                .into());
        }
        let Some((remote, path)) = text.split_once(':').filter(|(remote, _)| is_remote_name(remote)) else {
            return Err(
                "use the form rclone:REMOTE:PATH, with a remote that `rclone listremotes` shows".into()
            );
        };
        // rclone serves reads at /[REMOTE:PATH]/KEY.
        if path.contains(|c: char| c == ']' || c == '?' || c.is_control()) {
            return Err(
                "the path on a remote of rclone cannot contain `]`, `?` or a control character".into()
            );
        }
        let trimmed = path.trim_end_matches('/');
        let path = if trimmed.is_empty() && !path.is_empty() { "/" } else { trimmed };
        Ok(Self { remote: remote.to_owned(), path: path.to_owned() })
    }

    pub fn location(&self) -> String {
        format!("{SCHEME}{}:{}", self.remote, self.path)
    }

    /// The folder as rclone names it. The trailing slash saves the request that tests whether it is a file.
    pub(super) fn fs(&self) -> String {
        let slash = if self.path.is_empty() || self.path == "/" { "" } else { "/" };
        format!("{}:{}{slash}", self.remote, self.path)
    }
}

/// `url` without a connection string, if it has one.
pub(crate) fn redact(url: &str) -> Option<String> {
    url.strip_prefix(SCHEME).filter(|rest| is_connection_string(rest)).map(|_| format!("{SCHEME}***"))
}

/// Whether `text` begins with `:BACKEND` or `REMOTE,OPTION`.
fn is_connection_string(text: &str) -> bool {
    text.starts_with(':') || text.split(':').next().is_some_and(|remote| remote.contains(','))
}

/// rclone's rule for the names of remotes.
pub(super) fn is_remote_name(name: &str) -> bool {
    !name.is_empty()
        && !name.starts_with(['-', ' '])
        && !name.ends_with(' ')
        && name.chars().all(|c| c.is_alphanumeric() || "_-.+@ ".contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::location;

    #[test]
    fn an_address_has_one_spelling_and_names_a_folder() {
        for (url, location, fs) in [
            ("rclone:drive:a/b/", "rclone:drive:a/b", "drive:a/b/"),
            ("rclone:My Drive:ü 1:2", "rclone:My Drive:ü 1:2", "My Drive:ü 1:2/"),
            ("rclone:nas:/srv//", "rclone:nas:/srv", "nas:/srv/"),
            ("rclone:nas://", "rclone:nas:/", "nas:/"),
            ("rclone:dav:", "rclone:dav:", "dav:"),
        ] {
            let address = RcloneAddress::parse(url).unwrap().unwrap();
            assert_eq!((address.location().as_str(), address.fs().as_str()), (location, fs));
        }
        assert_eq!(RcloneAddress::parse("./rclone:a:b"), None);
    }

    #[test]
    fn other_forms_are_refused_without_repeating_a_password() {
        for url in [
            "rclone:",
            "rclone:drive",
            "rclone://drive/a",
            "rclone:/srv/a:b",
            "rclone:-x:a",
            "rclone:drive:a]b",
            "rclone:drive:a?lock=compliance",
            "rclone::webdav,pass=SECRET:a",
            "rclone:dav,pass=SECRET:a",
        ] {
            let message = location::parse(url).err().unwrap_or_else(|| panic!("{url}")).to_string();
            assert!(!message.contains("SECRET"), "{message}");
        }
    }
}
