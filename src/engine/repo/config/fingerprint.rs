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

    /// Compares with a fingerprint that was pinned in `pinned_in` (a file's name, "the configuration").
    ///
    /// `pinned` has either the 32 displayed digits or all 64; groups may be separated by `-`, `:` or spaces.
    pub fn check_pinned(&self, pinned: &str, pinned_in: &str) -> Result<(), ConfigError> {
        let Some(digits) = digits(pinned) else {
            return Err(ConfigError::PinSyntax { pinned_in: pinned_in.into() });
        };
        if !self.to_hex().starts_with(&digits) {
            return Err(ConfigError::FingerprintMismatch {
                found: self.to_string(),
                expected: group_digits(&digits[..32]),
                pinned_in: pinned_in.into(),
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

fn group_digits(digits: &str) -> String {
    // Hexadecimal digits are one byte each.
    let groups: Vec<&str> =
        digits.as_bytes().chunks(4).filter_map(|group| std::str::from_utf8(group).ok()).collect();
    groups.join("-")
}

/// Eight groups of four digits.
impl fmt::Display for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&group_digits(&hex::encode(&self.0[..16])))
    }
}

impl fmt::Debug for Fingerprint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Fingerprint({self})")
    }
}
