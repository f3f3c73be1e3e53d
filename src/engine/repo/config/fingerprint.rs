//! Fingerprints, by which a repository is recognised and pinned.

use std::fmt;

use crate::base::hex;
use crate::repo::config::error::ConfigError;

/// The fingerprint of a repository: 32 bytes, of which the first 16 are displayed.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Fingerprint(pub [u8; 32]);

impl Fingerprint {
    /// All 64 hexadecimal digits, for machine-readable output.
    pub fn to_hex(&self) -> String {
        hex::encode(&self.0)
    }

    /// Compares with a fingerprint that was pinned in `place` (a file's name, "the configuration").
    ///
    /// `pinned` has either the 32 displayed digits or all 64; groups may be separated by `-`, `:` or spaces.
    pub fn check_pinned(&self, pinned: &str, place: &str) -> Result<(), ConfigError> {
        let Some(digits) = digits(pinned) else {
            return Err(ConfigError::PinSyntax { place: place.into() });
        };
        if !self.to_hex().starts_with(&digits) {
            return Err(ConfigError::Fingerprint {
                found: self.to_string(),
                expected: grouped(&digits[..32]),
                place: place.into(),
            });
        }
        Ok(())
    }
}

/// Normalises a user-supplied fingerprint to its hexadecimal digits; `None` if it is invalid.
pub fn digits(pinned: &str) -> Option<String> {
    let separators = ['-', ':', ' ', '\t', '\n', '\r'];
    let digits: String = pinned.to_ascii_lowercase().replace(separators, "");
    let is_hex = digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_hex && matches!(digits.len(), 32 | 64)).then_some(digits)
}

fn grouped(digits: &str) -> String {
    // Hexadecimal digits are one byte each.
    let groups: Vec<&str> =
        digits.as_bytes().chunks(4).filter_map(|group| std::str::from_utf8(group).ok()).collect();
    groups.join("-")
}

/// Eight groups of four digits.
impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&grouped(&hex::encode(&self.0[..16])))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Fingerprint({self})")
    }
}
