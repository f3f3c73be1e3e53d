//! Caveats: anything that a database's own tools do not restore faithfully.
//!
//! A backup warns about each caveat and also records it with the dump, because the person restoring the dump
//! will not have seen the warning.

use engine::repo::snapshot::attachment::{Attachment, AttachmentSink};

/// The key prefix for caveats in a dump's details.
const KEY_PREFIX: &str = "caveat ";
const LISTED_MAX: usize = 10;

/// Records and reports the caveat `description` for the objects in `names`. Does nothing if there are none.
pub(super) fn record(
    attachment: &mut Attachment,
    sink: &mut dyn AttachmentSink,
    description: &str,
    names: &[String],
) {
    if names.is_empty() {
        return;
    }
    let (listed, unlisted) = names.split_at(names.len().min(LISTED_MAX));
    let more = if unlisted.is_empty() { String::new() } else { format!(" and {} more", unlisted.len()) };
    let text = format!("database {}: {description}: {}{more}", attachment.name, listed.join(", "));
    sink.warn(&text);
    let key = format!("{KEY_PREFIX}{}", list(attachment).count() + 1);
    attachment.details.insert(key, text);
}

/// The caveats of `dump`, as sentences.
pub fn list(dump: &Attachment) -> impl Iterator<Item = &String> {
    dump.details.iter().filter(|(key, _)| key.starts_with(KEY_PREFIX)).map(|(_, text)| text)
}
