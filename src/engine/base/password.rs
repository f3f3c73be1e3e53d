//! Redacts the password in a URL, `SCHEME://USER:PASSWORD@HOST`, for messages.

use std::ops::Range;

/// Replaces the password in `address` with `***`. The password may contain any character.
pub fn redact(address: &str) -> String {
    let mut address = address.to_owned();
    if let Some(password) = password_range(&address) {
        address.replace_range(password, "***");
    }
    address
}

/// Redacts the password of every URL in `text`.
pub fn redact_all(text: &str) -> String {
    text.split_inclusive(char::is_whitespace).map(redact).collect()
}

fn password_range(address: &str) -> Option<Range<usize>> {
    let end = address.rfind('@')?;
    let (before_server, server) = address.split_at(end);
    let mut scheme_matches = before_server.match_indices("://").chain(before_server.match_indices("sftp:"));
    scheme_matches.find_map(|(at, scheme)| {
        let (user, password) = before_server[at + scheme.len()..].split_once(':')?;
        let is_port_or_path = if scheme == "sftp:" {
            // restic writes `sftp:USER@HOST:PATH`.
            user.contains('@') || password.contains('/') || !server.split('/').next()?.contains(':')
        } else {
            password
                .split_once(['/', '?', '&'])
                .is_some_and(|(port, _)| port.is_empty() || port.parse::<u16>().is_ok())
        };
        (!is_port_or_path && !user.contains(['/', '?', '['])).then(|| end - password.len()..end)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_hidden_and_ports_and_paths_are_not() {
        for form in ["sftp://me:X@nas/r", "rest:https://a@b.org:X@h:8000/", "s3://b?endpoint=http://id:X@h"] {
            for password in ["secret", "1234", "a@b/c?d:e f"] {
                assert_eq!(redact(&form.replace('X', password)), form.replace('X', "***"));
            }
        }
        assert_eq!(redact_all("url = 'sftp:me:pw@nas:/r' # a@b"), "url = 'sftp:me:***@nas:/r' # a@b");
        for plain in ["sftp://me@nas:22/@home", "sftp:nas:@r", "sftp:me@nas:a@b:c", "ssh://[::1]/@", "/a:b@c"]
        {
            assert_eq!(redact(plain), plain);
        }
    }
}
