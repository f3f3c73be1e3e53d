//! Declarative edits to configuration files, for a machine that differs from the captured one.
//!
//! Every rewrite is idempotent, so an interrupted run can simply continue. Those of tables and words
//! preserve all other bytes, including comments, alignment and text in any encoding.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::rebuild::network::rewrite::NetworkRewrite;

/// The prefix added to lines that are commented out.
const DISABLED_PREFIX: &str = "# not rebuilt: ";

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Rewrite {
    /// Replaces values in the zero-based column `field` of a table like fstab or crypttab. Skips comments.
    Field {
        /// The device is field 0 in fstab and 1 in crypttab.
        field: usize,
        values: BTreeMap<String, String>,
    },
    /// Comments out every line of such a table whose column `field` is one of `values`.
    Disable {
        field: usize,
        values: BTreeSet<String>,
    },
    /// Replaces whole words everywhere, such as UUIDs. A word has letters, digits and `_ - . : /`.
    Words {
        words: BTreeMap<String, String>,
        /// Ignore case, for hardware addresses.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        ignore_case: bool,
    },
    Network(Box<NetworkRewrite>),
}

impl Rewrite {
    /// Applies the rewrite to the file contents `old`.
    pub fn apply(&self, old: &[u8]) -> Vec<u8> {
        let mut new = Vec::with_capacity(old.len());
        for line in old.split_inclusive(|byte| *byte == b'\n') {
            match self {
                Rewrite::Field { field, values } => rewrite_field(line, *field, values, &mut new),
                Rewrite::Disable { field, values } => disable(line, *field, values, &mut new),
                Rewrite::Words { words, ignore_case } => rewrite_words(line, words, *ignore_case, &mut new),
                Rewrite::Network(rewrite) => {
                    let new = std::str::from_utf8(old).ok().and_then(|text| rewrite.apply(text));
                    return new.map_or_else(|| old.to_vec(), String::into_bytes);
                }
            }
        }
        new
    }
}

fn is_comment(line: &[u8]) -> bool {
    line.trim_ascii_start().first().is_none_or(|byte| *byte == b'#')
}

fn disable(line: &[u8], field: usize, values: &BTreeSet<String>, out: &mut Vec<u8>) {
    let mut fields = line.split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    let word = fields.nth(field).and_then(|word| std::str::from_utf8(word).ok());
    if !is_comment(line) && word.is_some_and(|word| values.contains(word)) {
        out.extend_from_slice(DISABLED_PREFIX.as_bytes());
    }
    out.extend_from_slice(line);
}

fn rewrite_field(line: &[u8], field: usize, values: &BTreeMap<String, String>, out: &mut Vec<u8>) {
    if is_comment(line) {
        return out.extend_from_slice(line);
    }
    rewrite_runs(
        line,
        |byte| !byte.is_ascii_whitespace(),
        out,
        |number, word| {
            let word = std::str::from_utf8(word).ok().filter(|_| number == field)?;
            values.get(word).map(String::as_str)
        },
    );
}

fn rewrite_words(line: &[u8], words: &BTreeMap<String, String>, ignore_case: bool, out: &mut Vec<u8>) {
    let is_word_byte = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.:/".contains(&byte);
    rewrite_runs(line, is_word_byte, out, |_, word| {
        let is_match = |key: &str| {
            if ignore_case { key.as_bytes().eq_ignore_ascii_case(word) } else { key.as_bytes() == word }
        };
        words.iter().find(|(key, _)| is_match(key)).map(|(_, value)| value.as_str())
    });
}

/// Copies `line` to `out`, passing the index and text of each word to `replace`, which may return a
/// substitute. A word is a run of bytes accepted by `is_word_byte`.
fn rewrite_runs<'a>(
    line: &[u8],
    is_word_byte: impl Fn(u8) -> bool,
    out: &mut Vec<u8>,
    replace: impl Fn(usize, &[u8]) -> Option<&'a str>,
) {
    let mut number = 0;
    for run in line.chunk_by(|one, other| is_word_byte(*one) == is_word_byte(*other)) {
        if !is_word_byte(run[0]) {
            out.extend_from_slice(run);
            continue;
        }
        out.extend_from_slice(replace(number, run).map_or(run, str::as_bytes));
        number += 1;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn a_field_changes_and_comments_and_alignment_stay() {
        let rewrite = Rewrite::Field { field: 0, values: map(&[("/dev/sda1", "UUID=1-2")]) };
        let old = b"# /dev/sda1 was /\n/dev/sda1   /  ext4\t/dev/sda1 0 1\n/dev/sda10 /x ext4 caf\xe9 0 2";
        let new = rewrite.apply(old);
        let expected =
            &b"# /dev/sda1 was /\nUUID=1-2   /  ext4\t/dev/sda1 0 1\n/dev/sda10 /x ext4 caf\xe9 0 2"[..];
        assert_eq!(new, expected);
        assert_eq!(rewrite.apply(&new), expected);
    }

    #[test]
    fn a_line_is_disabled_once() {
        let rewrite = Rewrite::Disable { field: 0, values: ["LABEL=x".to_owned()].into() };
        let new = rewrite.apply(b"LABEL=x /x ext4\nLABEL=xy / ext4 LABEL=x\n");
        assert_eq!(new, b"# not rebuilt: LABEL=x /x ext4\nLABEL=xy / ext4 LABEL=x\n");
        assert_eq!(rewrite.apply(&new), new);
    }

    #[test]
    fn only_whole_words_change() {
        let rewrite = Rewrite::Words { words: map(&[("a-b", "c-d")]), ignore_case: false };
        assert_eq!(
            rewrite.apply(b"root=UUID=a-b ro a-b-c xa-b 'a-b'\n"),
            b"root=UUID=c-d ro a-b-c xa-b 'c-d'\n"
        );
        let macs = Rewrite::Words { words: map(&[("52:54:00:aa", "00:11:22:33")]), ignore_case: true };
        assert_eq!(macs.apply(b"MACAddress=52:54:00:AA"), b"MACAddress=00:11:22:33");
    }
}
