//! Classifies a file by its first and last bytes. The files cache stores the class, so that the next backup can tell an
//! edit from encryption.
//!
//! Entropy alone would not do: pictures and archives are as random as ciphertext. But they begin with a signature or with
//! a header full of small numbers, and encryption destroys both. The test looks at a few hundred bytes of each file.

const HEAD_BYTES: usize = 2048;
/// Fewer bytes can look random by chance.
const START_BYTES: usize = 64;
const WINDOW_BYTES: usize = 256;
/// With this many zeros, the first bytes count as a header.
const HEADER_ZEROS_MIN: usize = 12;
/// The signatures of compressed formats. 7-Zip is missing because its start does not show whether it has a password.
const COMPRESSED_SIGNATURES: [&[u8]; 27] = [
    b"\xff\xd8\xff",
    b"\x89PNG",
    b"GIF8",
    b"RIFF",
    b"\xff\x0a",
    b"%PDF",
    b"AT&T",
    b"PK\x03\x04",
    b"Rar!",
    b"\x1f\x8b",
    b"BZh",
    b"\xfd7zXZ",
    b"\x28\xb5\x2f\xfd",
    b"\x04\x22\x4d\x18",
    b"LZIP",
    b"\x78\x01",
    b"\x78\x5e",
    b"\x78\x9c",
    b"\x78\xda",
    b"!<arch>",
    b"PACK",
    b"wOF",
    b"ID3",
    b"\xff\xfb",
    b"OggS",
    b"fLaC",
    b"\x1a\x45\xdf\xa3",
];

/// The numbers are stored in files caches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ContentClass {
    /// Not classified, because an earlier release read the file.
    #[default]
    Unknown = 0,
    /// Empty, or nothing but zeros.
    Blank = 1,
    /// Text, or a known compressed format.
    Readable = 2,
    /// Anything else that is not high-entropy data.
    Binary = 3,
    HighEntropy = 4,
}

/// The first and the last bytes of a file that is being read.
#[derive(Debug, Default)]
pub(crate) struct ContentSample {
    pub head: Vec<u8>,
    tail: Vec<u8>,
}

impl ContentSample {
    pub(crate) fn feed(&mut self, bytes: &[u8]) {
        let (head, rest) = bytes.split_at(bytes.len().min(HEAD_BYTES - self.head.len()));
        self.head.extend_from_slice(head);
        self.tail.extend_from_slice(&rest[rest.len().saturating_sub(WINDOW_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(WINDOW_BYTES));
    }

    pub(crate) fn classify(&self) -> ContentClass {
        ContentClass::of_head_and_tail(&self.head, &self.tail)
    }
}

impl ContentClass {
    pub(crate) fn of_contents(contents: &[u8]) -> Self {
        let (head, rest) = contents.split_at(contents.len().min(HEAD_BYTES));
        Self::of_head_and_tail(head, &rest[rest.len().saturating_sub(WINDOW_BYTES)..])
    }

    /// Text that ends in high-entropy data does not count as readable: some ransomware leaves the start unencrypted.
    fn of_head_and_tail(head: &[u8], tail: &[u8]) -> Self {
        // ASCII has too few values to look random, and is much faster to detect.
        let has_random_tail = || tail.len() == WINDOW_BYTES && !tail.is_ascii() && is_random(tail);
        match ContentClass::of_head(head) {
            ContentClass::Readable if has_random_tail() && !is_compressed(head) => ContentClass::Binary,
            class => class,
        }
    }

    /// `head` has the first [`HEAD_BYTES`] of a file, or all of it.
    fn of_head(head: &[u8]) -> Self {
        if head.iter().all(|byte| *byte == 0) {
            return ContentClass::Blank;
        }
        let (start, end) =
            (&head[..head.len().min(START_BYTES)], &head[head.len().saturating_sub(WINDOW_BYTES)..]);
        // Bit 0 of a ZIP entry's flags says that it is encrypted (APPNOTE.TXT, 4.4.4).
        if matches!(head, [b'P', b'K', 3, 4, _, _, flags, ..] if flags & 1 == 1) || is_armoured(head) {
            return ContentClass::HighEntropy;
        }
        if is_compressed(head) {
            return ContentClass::Readable;
        }
        let zeros = start.iter().filter(|byte| **byte == 0).count();
        let has_header = zeros >= HEADER_ZEROS_MIN && !head.starts_with(b"7z\xbc\xaf");
        // The last character may be cut.
        if zeros == 0 && str::from_utf8(head).err().is_none_or(|error| error.error_len().is_none()) {
            ContentClass::Readable
        } else if !has_header && (is_random(start) || is_random(end)) {
            ContentClass::HighEntropy
        } else {
            ContentClass::Binary
        }
    }

    pub(crate) fn from_number(number: u8) -> Self {
        let all =
            [ContentClass::Blank, ContentClass::Readable, ContentClass::Binary, ContentClass::HighEntropy];
        all.into_iter().find(|one| *one as u8 == number).unwrap_or_default()
    }
}

fn is_compressed(head: &[u8]) -> bool {
    COMPRESSED_SIGNATURES
        .iter()
        .any(|signature| head.first() == signature.first() && head.starts_with(signature))
}

fn distinct_byte_count(bytes: &[u8]) -> usize {
    let mut seen = [false; 256];
    bytes.iter().filter(|byte| !std::mem::replace(&mut seen[usize::from(**byte)], true)).count()
}

/// Whether `bytes` have about as many different values as random ones would. The margin is over three standard deviations.
fn is_random(bytes: &[u8]) -> bool {
    let expected = 256.0 * (1.0 - (255.0_f64 / 256.0).powi(bytes.len() as i32));
    bytes.len() >= START_BYTES && distinct_byte_count(bytes) as f64 >= 0.86 * expected
}

/// Whether the file begins with random bytes in Base64, perhaps after a line such as `-----BEGIN PGP MESSAGE-----`.
fn is_armoured(head: &[u8]) -> bool {
    let Some(window) = head.get(..WINDOW_BYTES) else { return false };
    window.iter().map(|byte| u16::from(*byte <= b' ')).fold(0, u16::wrapping_add) <= 12
        && window.iter().all(|byte| byte.is_ascii_alphanumeric() || b"+/=_- \r\n".contains(byte))
        && distinct_byte_count(window) >= 56
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;

    use super::*;

    fn noise(seed: u8) -> Vec<u8> {
        let mut bytes = vec![0; HEAD_BYTES];
        blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
        bytes
    }

    #[test]
    fn ciphertext_is_noise_behind_any_tools_header_and_compressed_formats_are_not() {
        let text = "Grüße, 世界! ".repeat(200).into_bytes();
        for noise in (0..100).map(noise) {
            let behind = |start: &[u8]| ContentClass::of_head(&[start, &noise].concat()[..HEAD_BYTES]);
            for start in [&b""[..], b"Salted__", b"PK\x03\x04\x14\0\x09\0", &text[..300]] {
                assert_eq!(behind(start), ContentClass::HighEntropy, "{start:?}");
            }
            for start in [&b"\xff\xd8\xff\xe0"[..], b"\x1f\x8b\x08", b"PK\x03\x04\x14\0\x08\0", b"%PDF-1.7"] {
                assert_eq!(behind(start), ContentClass::Readable, "{start:?}");
            }
            assert_eq!(behind(&[0; 24]), ContentClass::Binary);
            assert_eq!(
                ContentClass::of_head(&[&noise[..128], &text[..1000]].concat()),
                ContentClass::HighEntropy
            );
            let armoured = base64::engine::general_purpose::URL_SAFE.encode(&noise);
            assert_eq!(ContentClass::of_head(armoured.as_bytes()), ContentClass::HighEntropy);
        }
        assert!((1..HEAD_BYTES).all(|len| ContentClass::of_head(&text[..len]) == ContentClass::Readable));
        assert_eq!([&[][..], &[0; 99]].map(ContentClass::of_head), [ContentClass::Blank; 2]);
    }
}
