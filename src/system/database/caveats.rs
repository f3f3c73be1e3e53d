//! Names the things that a database's own programs do not bring back as they were.
//!
//! A backup warns of them and records them with the dump, because the person who restores it has not seen
//! that warning.

use crate::repo::attachment::{Attachment, Sink};

/// The beginning of their keys among the details of a dump.
const KEY: &str = "caveat ";
const NAMED_MAX: usize = 10;

/// Records that `what` is true of `names`, if there are any.
pub(super) fn record(into: &mut Attachment, sink: &mut dyn Sink, what: &str, names: &[String]) {
    if names.is_empty() {
        return;
    }
    let (first, rest) = names.split_at(names.len().min(NAMED_MAX));
    let more = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
    let text = format!("database {}: {what}: {}{more}", into.name, first.join(", "));
    sink.warn(&text);
    let key = format!("{KEY}{}", of(into).count() + 1);
    into.details.insert(key, text);
}

/// The caveats of `dump`, as sentences.
pub fn of(dump: &Attachment) -> impl Iterator<Item = &String> {
    dump.details.iter().filter(|(key, _)| key.starts_with(KEY)).map(|(_, text)| text)
}
