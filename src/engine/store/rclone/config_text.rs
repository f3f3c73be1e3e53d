//! Merges two versions of rclone's configuration file.

use crate::base::time::Timestamp;
use crate::store::rclone::settings::parse_time;

/// The first line of an encrypted configuration's contents.
pub const ENCRYPTED_MARK: &str = "RCLONE_ENCRYPT_V0:";

/// The heading of each remote, with its whole text. What precedes the first has an empty heading.
fn sections(text: &str) -> Vec<(&str, String)> {
    let mut sections = vec![("", String::new())];
    for line in text.lines() {
        if line.starts_with('[') {
            sections.push((line.trim_end(), String::new()));
        }
        sections.last_mut().into_iter().for_each(|(_, text)| text.extend([line, "\n"]));
    }
    sections
}

fn token_expiry(section: &str) -> Option<Timestamp> {
    let (_, token) =
        section.lines().filter_map(|line| line.split_once('=')).find(|(key, _)| key.trim() == "token")?;
    parse_time(serde_json::from_str::<serde_json::Value>(token).ok()?["expiry"].as_str()?)
}

/// `restored` with the remotes of `working`, except where its own token is newer. `None` if that changes nothing.
pub fn with_working_remotes(restored: &str, working: &str) -> Option<String> {
    let (mut merged, mut has_changed) = (sections(restored), false);
    for (heading, text) in sections(working).into_iter().skip(1) {
        match merged.iter_mut().find(|(own_heading, _)| *own_heading == heading) {
            Some((_, own)) if own.trim() == text.trim() || token_expiry(own) > token_expiry(&text) => {
                continue;
            }
            Some((_, own)) => *own = text,
            None => merged.push((heading, text)),
        }
        has_changed = true;
    }
    has_changed.then(|| merged.into_iter().map(|(_, text)| text).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn working_logins_replace_older_ones_and_other_remotes_stay() {
        let drive = |day: u8| format!("[drive]\ntoken = {{\"expiry\":\"2027-01-0{day}T00:00:00Z\"}}\n");
        let merged =
            with_working_remotes("# mine\n[dav]\npass = old\n[photos]\na = b", "[dav]\npass = new\n[more]\n");
        assert_eq!(merged.unwrap(), "# mine\n[dav]\npass = new\n[photos]\na = b\n[more]\n");
        assert_eq!(with_working_remotes(&drive(1), &drive(2)), Some(drive(2)));
        assert_eq!(with_working_remotes(&drive(3), &drive(2)), None);
        assert_eq!(with_working_remotes("[dav]\n\n[photos]\n", "[dav]\n"), None);
    }
}
