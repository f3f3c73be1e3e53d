//! Normalises encodings and line endings: the one decoder for every file that a user writes, copies or pastes.
//!
//! Editors add byte order marks, PowerShell writes UTF-16, and Windows ends lines with CRLF, also inside a
//! multi-line script, where the shell takes the CR for part of a file name. All of that is undone here, so
//! that parsers see UTF-8 with line feeds. Nothing is guessed: text in a legacy code page is refused.
//!
//! Keys pass through here too, so buffers are allocated once and wiped.

use zeroize::Zeroizing;

use crate::base::secret::SecretText;

const BOM: &[u8] = "\u{feff}".as_bytes();

/// Why bytes are not text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodingError {
    #[error("line {line} is not UTF-8 text; save the file as UTF-8")]
    InvalidUtf8 { line: usize },
    #[error("the text is invalid UTF-16; save the file as UTF-8 text")]
    Utf16,
    #[error("UTF-32 is not supported; save the file as UTF-8 text")]
    Utf32,
}

/// The text in `raw`, with line feeds and without a byte order mark.
pub fn text(raw: &[u8]) -> Result<String, EncodingError> {
    let mut decoded = bytes(raw)?;
    String::from_utf8(std::mem::take(&mut *decoded)).map_err(|error| {
        let valid_len = error.utf8_error().valid_up_to();
        let decoded = Zeroizing::new(error.into_bytes());
        EncodingError::InvalidUtf8 {
            line: decoded[..valid_len].iter().filter(|byte| **byte == b'\n').count() + 1,
        }
    })
}

/// Like [`text`], but passes invalid UTF-8 through, for files in which one bad line must not spoil the rest.
pub fn bytes(raw: &[u8]) -> Result<Zeroizing<Vec<u8>>, EncodingError> {
    let mut decoded = match raw {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => return Err(EncodingError::Utf32),
        // Without a BOM, UTF-16 is detected by the zero bytes in its first two characters.
        [0xff, 0xfe, ..] | [1..=255, 0, 1..=255, 0, ..] => {
            decode_utf16(utf16_units(raw, u16::from_le_bytes))?
        }
        [0xfe, 0xff, ..] | [0, 1..=255, 0, 1..=255, ..] => {
            decode_utf16(utf16_units(raw, u16::from_be_bytes))?
        }
        _ => Zeroizing::new(raw.to_vec()),
    };
    // In a file with line feeds, a CR on its own is data: macOS has files called `Icon\r`.
    let has_line_feeds = decoded.contains(&b'\n');
    let mut kept_len = 0;
    for index in if decoded.starts_with(BOM) { BOM.len() } else { 0 }..decoded.len() {
        let byte = match decoded[index] {
            b'\r' if decoded.get(index + 1) == Some(&b'\n') => continue,
            b'\r' if !has_line_feeds => b'\n',
            byte => byte,
        };
        decoded[kept_len] = byte;
        kept_len += 1;
    }
    decoded.truncate(kept_len);
    Ok(decoded)
}

/// True if `one` and `other` are the same text, however each was saved.
pub fn is_same_text(left: &[u8], right: &[u8]) -> bool {
    left == right || bytes(left).is_ok_and(|one| bytes(right).is_ok_and(|other| one == other))
}

/// The first line of `raw`, with all its spaces; what follows it need not be text.
///
/// The result is used as a repository's passphrase, so this decoding must never change. That is why UTF-16 is only
/// detected by its byte order mark.
pub fn secret(raw: &[u8]) -> Result<SecretText, EncodingError> {
    let first_utf16_line =
        |unit| decode_utf16(utf16_units(&raw[2..], unit).take_while(|unit| *unit != u16::from(b'\n')));
    let line = match raw {
        [0xff, 0xfe, ..] => first_utf16_line(u16::from_le_bytes)?,
        [0xfe, 0xff, ..] => first_utf16_line(u16::from_be_bytes)?,
        _ => {
            let mut lines = raw.strip_prefix(BOM).unwrap_or(raw).split(|byte| *byte == b'\n');
            Zeroizing::new(lines.next().unwrap_or_default().to_vec())
        }
    };
    let line = str::from_utf8(&line).map_err(|_| EncodingError::InvalidUtf8 { line: 1 })?;
    let line = line.strip_suffix('\r').unwrap_or(line);
    let secret = SecretText::new(line.to_owned());
    // The first release treated the BOM as part of the line.
    let line_with_bom = raw.starts_with(BOM).then(|| Zeroizing::new(["\u{feff}", line].concat()));
    Ok(match line_with_bom {
        Some(marked) => secret.with_legacy(&marked),
        None => secret,
    })
}

/// True for white space, and for the invisible marks that pasting and joining files leave behind.
pub fn is_whitespace_or_invisible(c: char) -> bool {
    c.is_whitespace() || matches!(c, '\u{feff}' | '\u{200b}')
}

/// The entries of a list, trimmed, with their line numbers; without blank lines and `#` comments.
pub fn entries(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let lines = (1..).zip(text.lines().map(|line| line.trim_matches(is_whitespace_or_invisible)));
    lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'))
}

/// `text` as it was before it was pasted: without indentation, trailing spaces and non-breaking spaces. For
/// keys and certificates.
pub fn strip_indentation(text: &str) -> String {
    let mut unindented = String::with_capacity(text.len() + 1);
    for line in text
        .trim_end_matches(is_whitespace_or_invisible)
        .lines()
        .map(|line| line.trim_matches(is_whitespace_or_invisible))
    {
        unindented.extend(line.chars().map(|c| if c == '\u{a0}' { ' ' } else { c }).chain(['\n']));
    }
    unindented
}

fn utf16_units(raw: &[u8], from_bytes: fn([u8; 2]) -> u16) -> impl Iterator<Item = u16> + Clone {
    raw.as_chunks().0.iter().copied().map(from_bytes)
}

fn decode_utf16(units: impl Iterator<Item = u16> + Clone) -> Result<Zeroizing<Vec<u8>>, EncodingError> {
    let mut decoded = Zeroizing::new(Vec::with_capacity(3 * units.clone().count()));
    for character in char::decode_utf16(units) {
        let character = character.map_err(|_| EncodingError::Utf16)?;
        decoded.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
    }
    Ok(decoded)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use super::{EncodingError, secret, text};

    proptest! {
        #![proptest_config(Config {
            failure_persistence: None,
            rng_seed: RngSeed::Fixed(1),
            ..Config::default()
        })]

        #[test]
        fn every_way_to_save_a_text_gives_that_text(clean in "[a-z]{2}[ -~\\n\\täö日🚀]{0,40}") {
            for ending in ["\n", "\r\n", "\r"] {
                for mark in ["", "\u{feff}"] {
                    let saved = format!("{mark}{}", clean.replace('\n', ending));
                    let wide = |unit: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(unit).collect();
                    let forms: [Vec<u8>; 3] =
                        [saved.clone().into(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)];
                    for form in forms {
                        prop_assert_eq!(&text(&form).unwrap(), &clean);
                    }
                }
            }
        }
    }

    #[test]
    fn what_is_not_text_is_refused_with_its_cause() {
        assert_eq!(text(b"a\r\nB\xfcro\n"), Err(EncodingError::InvalidUtf8 { line: 2 }));
        assert_eq!(text(b"\xff\xfe\x00\xd8a\x00"), Err(EncodingError::Utf16));
        assert_eq!(text(b"\xff\xfe\0\0a\0\0\0"), Err(EncodingError::Utf32));
        assert_eq!(text(b"Icon\r\r\n").unwrap(), "Icon\r\n");
    }

    #[test]
    fn a_secret_keeps_every_odd_character_that_a_repository_may_be_sealed_with() {
        for line in [" a\t", "a\0b\0", "a\rb", "\u{feff}a"] {
            let saved = [b"\xef\xbb\xbf", line.as_bytes(), b"\r\n\xff"].concat();
            assert_eq!(secret(&saved).unwrap().expose(), line);
        }
        assert_eq!(secret(b"a\0b\0").unwrap().expose(), "a\0b\0");
    }
}
