//! Key material that is wiped when dropped and never printed.

use std::fmt;

use zeroize::{Zeroize, Zeroizing};

#[derive(Clone, PartialEq, Eq)]
pub struct Secret32(Box<[u8; 32]>);

impl Secret32 {
    /// Copies the bytes; the caller wipes its own copy.
    pub fn new(bytes: [u8; 32]) -> Self {
        Self(Box::new(bytes))
    }

    /// The bytes, for the primitive that uses them.
    pub fn expose(&self) -> &[u8; 32] {
        &self.0
    }
}

impl Drop for Secret32 {
    fn drop(&mut self) {
        self.0.zeroize();
    }
}

impl fmt::Debug for Secret32 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret32(…)")
    }
}

/// A secret string: a passphrase or a private key.
#[derive(Clone)]
pub struct SecretText {
    text: Zeroizing<String>,
    /// How the first release decoded the same input, if that differs.
    legacy: Option<Zeroizing<String>>,
}

impl SecretText {
    pub fn new(text: String) -> Self {
        Self { text: Zeroizing::new(text), legacy: None }
    }

    /// Records how the first release decoded the same input.
    #[must_use]
    pub fn with_legacy(self, legacy: &str) -> Self {
        Self { legacy: (legacy != self.expose()).then(|| Zeroizing::new(legacy.to_owned())), ..self }
    }

    /// Other passphrases that the same input may have produced when a key slot was created.
    pub(crate) fn alternatives(&self) -> impl Iterator<Item = Self> {
        self.legacy
            .as_ref()
            .map(|legacy| Self::new(legacy.as_str().to_owned()))
            .into_iter()
            .chain(self.trimmed())
    }

    /// The text, for the primitive that uses it.
    pub fn expose(&self) -> &str {
        &self.text
    }

    /// The text without surrounding whitespace; `None` if there is nothing to trim.
    pub fn trimmed(&self) -> Option<Self> {
        let trimmed = self.text.trim_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
        (trimmed.len() < self.text.len()).then(|| Self::new(trimmed.to_owned()))
    }
}

impl PartialEq for SecretText {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for SecretText {}

impl fmt::Debug for SecretText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretText(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::{Secret32, SecretText};

    #[test]
    fn secrets_do_not_print() {
        let shown = format!("{:?} {:?}", Secret32::new([7; 32]), SecretText::new("hush".into()));
        assert!(!shown.contains('7') && !shown.contains("hush"));
    }
}
