//! Sealed objects: standard age files, read completely or in ranges.
//!
//! `seal` and `open` keep a whole object in memory, which is possible because the format limits every
//! object's size. `SealedHeader` is for readers that fetch only the pieces they need: it is created once per
//! object and then decrypts any range. `stream` writes an object that is never whole in memory.
//! Deliberately left out: more than one recipient.

use std::ops::Range;

use crate::base::buffer_pool;
use crate::crypto::error::CryptoError;
use crate::crypto::header;
use crate::crypto::payload::{PayloadKey, PayloadLayout};
use crate::crypto::x25519::{Identity, Recipient};

/// Length of header and nonce in every object from `seal`.
pub(crate) const X25519_HEADER_LEN: usize = 184;
/// Maximum bytes of an object that are searched for its header.
pub(crate) const SEALED_HEADER_MAX_BYTES: usize = 512;

/// Length of the object that `seal` creates from `plaintext_len` bytes.
pub fn sealed_len(plaintext_len: usize) -> usize {
    X25519_HEADER_LEN + PayloadLayout::sealed_len(plaintext_len)
}

/// Encrypts `plaintext` for one recipient.
pub fn seal(recipient: &Recipient, plaintext: &[u8]) -> Result<Vec<u8>, CryptoError> {
    // Allocated at full size, because growing would leave copies of the plaintext in memory.
    let mut object = buffer_pool::take(sealed_len(plaintext.len()));
    object.extend_from_slice(plaintext);
    seal_in_place(recipient, object)
}

/// Encrypts `object` for one recipient, without reallocating if it has room for [`sealed_len`] bytes.
pub(crate) fn seal_in_place(recipient: &Recipient, mut object: Vec<u8>) -> Result<Vec<u8>, CryptoError> {
    let mut header = Vec::new();
    header::write_x25519(recipient, &mut header)?.seal(&header, &mut object);
    Ok(object)
}

/// Like [`seal_in_place`], with a mark that anyone who has the secret `mark_key` can verify without decrypting the object.
/// The mark is the payload's nonce: a keyed hash of the header, and so as unpredictable as a random one.
pub(crate) fn seal_marked(
    recipient: &Recipient,
    mut object: Vec<u8>,
    mark_key: &[u8; 32],
) -> Result<Vec<u8>, CryptoError> {
    let mut header = Vec::new();
    header::write_with_nonce(recipient, &mut header, |text| marked_nonce(mark_key, text))?
        .seal(&header, &mut object);
    Ok(object)
}

/// True if the object that begins with `prefix` was sealed with `mark_key`.
pub(crate) fn is_marked(prefix: &[u8], mark_key: &[u8; 32]) -> bool {
    let parts = prefix.get(..X25519_HEADER_LEN).and_then(<[u8]>::split_last_chunk);
    parts.is_some_and(|(text, nonce)| marked_nonce(mark_key, text) == *nonce)
}

fn marked_nonce(mark_key: &[u8; 32], header: &[u8]) -> [u8; 16] {
    blake3::keyed_hash(mark_key, header).as_bytes().as_chunks().0[0]
}

/// The whole plaintext of a sealed object.
pub fn open(identities: &[Identity], sealed: &[u8]) -> Result<Vec<u8>, CryptoError> {
    let header = open_header(identities, sealed)?;
    let sealed_len = sealed.len() as u64;
    let plaintext_len = header.plaintext_len(sealed_len)?;
    header.open_range(0..plaintext_len, sealed_len, &sealed[header.header_len..])
}

/// Like [`open`], but decrypts in place.
pub(crate) fn open_owned(identities: &[Identity], sealed: Vec<u8>) -> Result<Vec<u8>, CryptoError> {
    let (header, sealed_len) = (open_header(identities, &sealed)?, sealed.len() as u64);
    header.open_in_place(0..header.plaintext_len(sealed_len)?, sealed_len, sealed, header.header_len)
}

/// An opened header, used to decrypt any range of its object. Cheap to clone; wiped when dropped.
#[derive(Clone)]
pub(crate) struct SealedHeader {
    /// Bytes before the payload: header and nonce.
    pub header_len: usize,
    payload_key: PayloadKey,
}

/// Opens an object's header from its first `SEALED_HEADER_MAX_BYTES` bytes, or all of them if it is shorter.
pub(crate) fn open_header(identities: &[Identity], prefix: &[u8]) -> Result<SealedHeader, CryptoError> {
    if identities.is_empty() {
        return Err(CryptoError::NoIdentity);
    }
    let prefix = &prefix[..prefix.len().min(SEALED_HEADER_MAX_BYTES)];
    let (header_len, payload_key) = header::read(identities.iter().map(|identity| &identity.0 as _), prefix)?;
    Ok(SealedHeader { header_len, payload_key })
}

impl SealedHeader {
    /// Length of the plaintext of an object of `sealed_len` bytes.
    pub(crate) fn plaintext_len(&self, sealed_len: u64) -> Result<u64, CryptoError> {
        Ok(layout(self.header_len, sealed_len)?.plaintext_len)
    }

    /// The bytes of the object that contain the pieces covering `plain_range`.
    pub(crate) fn sealed_range(
        &self,
        plain_range: Range<u64>,
        sealed_len: u64,
    ) -> Result<Range<u64>, CryptoError> {
        range_after_header(self.header_len, plain_range, sealed_len)
    }

    /// Decrypts the range `plain_range`. `pieces` must be exactly the bytes given by `sealed_range`.
    pub(crate) fn open_range(
        &self,
        plain_range: Range<u64>,
        sealed_len: u64,
        pieces: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        self.payload_key.open(layout(self.header_len, sealed_len)?, plain_range, pieces)
    }

    /// Like [`SealedHeader::open_range`], but decrypts in place; the pieces begin at offset `start` of `buffer`.
    pub(crate) fn open_in_place(
        &self,
        plain_range: Range<u64>,
        sealed_len: u64,
        buffer: Vec<u8>,
        start: usize,
    ) -> Result<Vec<u8>, CryptoError> {
        self.payload_key.open_in_place(layout(self.header_len, sealed_len)?, plain_range, buffer, start)
    }

    /// Like [`SealedHeader::open_range`], but damage yields wrong plaintext instead of an error. The caller
    /// must verify the result.
    pub(crate) fn open_damaged(
        &self,
        plain_range: Range<u64>,
        sealed_len: u64,
        pieces: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        self.payload_key.open_damaged(layout(self.header_len, sealed_len)?, plain_range, pieces)
    }
}

fn layout(header_len: usize, sealed_len: u64) -> Result<PayloadLayout, CryptoError> {
    sealed_len
        .checked_sub(header_len as u64)
        .and_then(PayloadLayout::from_sealed_len)
        .ok_or(CryptoError::InvalidLength { sealed_len })
}

/// The bytes that contain the pieces covering `plain_range`, in an object with a header of `header_len` bytes.
fn range_after_header(
    header_len: usize,
    plain_range: Range<u64>,
    sealed_len: u64,
) -> Result<Range<u64>, CryptoError> {
    let payload = layout(header_len, sealed_len)?.sealed_range(plain_range)?;
    Ok(payload.start + header_len as u64..payload.end + header_len as u64)
}

impl std::fmt::Debug for SealedHeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SealedHeader({} bytes)", self.header_len)
    }
}

/// The bytes that probably cover `plain_range` in an object made by `seal`, before its header has been read.
///
/// The guess lets header and range be fetched together; `SealedHeader::sealed_range` is authoritative.
pub(crate) fn expected_sealed_range(
    plain_range: Range<u64>,
    sealed_len: u64,
) -> Result<Range<u64>, CryptoError> {
    range_after_header(X25519_HEADER_LEN, plain_range, sealed_len)
}

#[cfg(test)]
mod tests {
    use std::process::Command;
    use std::slice::from_ref;

    use super::{
        SEALED_HEADER_MAX_BYTES, X25519_HEADER_LEN, expected_sealed_range, open, open_header, seal,
        sealed_len,
    };
    use crate::base::hex;
    use crate::base::secret::SecretText;
    use crate::crypto::error::CryptoError;
    use crate::crypto::identities::IdentitySet;
    use crate::crypto::payload::SEALED_PIECE_LEN;
    use crate::crypto::x25519::Identity;

    const LENGTHS: [usize; 7] = [0, 1, 65_535, 65_536, 65_537, 131_072, 200_000];

    fn plaintext(len: usize) -> Vec<u8> {
        (0..len).map(|i| (i * 31 + i / 251) as u8).collect()
    }

    fn seal_with_library(identity: &Identity, plaintext: &[u8]) -> Vec<u8> {
        age::encrypt(&identity.to_recipient().0, plaintext).unwrap()
    }

    #[test]
    fn what_we_seal_ages_library_opens_and_the_other_way_round() {
        let identity = Identity::generate();
        for len in LENGTHS {
            let plain = plaintext(len);
            let sealed = seal(&identity.to_recipient(), &plain).unwrap();
            assert_eq!(sealed.len(), sealed_len(len));
            assert_eq!(age::decrypt(&identity.0, &sealed).unwrap(), plain, "{len} bytes by the library");
            assert_eq!(open(from_ref(&identity), &sealed).unwrap(), plain, "{len} bytes by us");
            // Many, since the library adds a stanza of random length.
            for _ in 0..20 {
                let theirs = seal_with_library(&identity, &plain);
                assert_eq!(open(&[Identity::generate(), identity.clone()], &theirs).unwrap(), plain);
            }
        }
    }

    #[test]
    fn the_header_has_its_fixed_length() {
        for len in [0, 1, 70_000] {
            let identity = Identity::generate();
            let sealed = seal(&identity.to_recipient(), &plaintext(len)).unwrap();
            let prefix = &sealed[..sealed.len().min(SEALED_HEADER_MAX_BYTES)];
            assert_eq!(open_header(&[identity], prefix).unwrap().header_len, X25519_HEADER_LEN);
        }
    }

    #[test]
    fn every_range_opens_to_what_the_whole_has_there() {
        let identity = Identity::generate();
        for len in LENGTHS {
            let plain = plaintext(len);
            let sealed = seal(&identity.to_recipient(), &plain).unwrap();
            let sealed_len = sealed.len() as u64;
            let header = open_header(from_ref(&identity), &sealed).unwrap();
            assert_eq!(header.plaintext_len(sealed_len).unwrap(), len as u64);
            let edges = [0, 1, 65_535, 65_536, 65_537, 131_071, 131_072, 131_073, 199_999, len];
            for start in edges {
                for end in edges {
                    let range = start as u64..end as u64;
                    let Ok(stored) = header.sealed_range(range.clone(), sealed_len) else {
                        assert!(start > end || end > len, "{start}..{end} of {len}");
                        continue;
                    };
                    assert!(start <= end && end <= len, "{start}..{end} of {len}");
                    assert_eq!(stored, expected_sealed_range(range.clone(), sealed_len).unwrap());
                    let pieces = &sealed[stored.start as usize..stored.end as usize];
                    assert!(pieces.len() <= (end - start).div_ceil(65_536) * 65_552 + 65_552);
                    let behind = [&[7; 300], pieces].concat();
                    let in_place = header.open_in_place(range.clone(), sealed_len, behind, 300);
                    assert_eq!(in_place.unwrap(), plain[start..end]);
                    assert_eq!(header.open_range(range, sealed_len, pieces).unwrap(), plain[start..end]);
                }
            }
        }
    }

    #[test]
    fn a_range_of_bytes_that_are_not_its_pieces_is_refused() {
        let identity = Identity::generate();
        let sealed = seal(&identity.to_recipient(), &plaintext(200_000)).unwrap();
        let header = open_header(&[identity], &sealed).unwrap();
        let sealed_len = sealed.len() as u64;
        let stored = header.sealed_range(65_536..70_000, sealed_len).unwrap();
        let pieces = &sealed[stored.start as usize..stored.end as usize];
        assert!(header.open_range(0..10, sealed_len, pieces).is_err(), "another piece");
        assert!(header.open_range(65_536..70_000, sealed_len, &pieces[1..]).is_err(), "too few bytes");
        assert!(header.open_range(65_536..70_000, sealed_len, &[]).is_err(), "no bytes");
        assert!(header.open_range(0..u64::MAX, sealed_len, pieces).is_err(), "past the end");
        assert!(header.open_range(65_536..70_000, u64::MAX, pieces).is_ok(), "no arithmetic overflows");
    }

    #[test]
    fn whatever_is_cut_flipped_swapped_or_added_is_refused() {
        let identity = Identity::generate();
        let sealed = seal(&identity.to_recipient(), &plaintext(200_000)).unwrap();
        let refuse = |damaged: &[u8], what: &str| {
            let error = open(from_ref(&identity), damaged).expect_err(what);
            assert_eq!(error.kind(), crate::base::error_kind::ErrorKind::Damage, "{what}: {error}");
        };
        for pieces in 0..4 {
            refuse(&sealed[..X25519_HEADER_LEN + pieces * SEALED_PIECE_LEN], "cut at a piece's end");
        }
        for len in (0..X25519_HEADER_LEN + 40).chain([sealed.len() - 1, sealed.len() - 16]) {
            refuse(&sealed[..len], "cut");
        }
        for at in (0..X25519_HEADER_LEN + 20).chain((X25519_HEADER_LEN..sealed.len()).step_by(9_973)) {
            for bit in [0, 3, 7] {
                let mut flipped = sealed.clone();
                flipped[at] ^= 1 << bit;
                refuse(&flipped, "a flipped bit");
            }
        }
        let (first, second) = (X25519_HEADER_LEN, X25519_HEADER_LEN + SEALED_PIECE_LEN);
        let mut swapped = sealed.clone();
        swapped[first..second].copy_from_slice(&sealed[second..second + SEALED_PIECE_LEN]);
        swapped[second..second + SEALED_PIECE_LEN].copy_from_slice(&sealed[first..second]);
        refuse(&swapped, "swapped pieces");
        for added in [1, 16, 17, SEALED_PIECE_LEN] {
            refuse(&[&sealed[..], &vec![0; added]].concat(), "added bytes");
        }
        let full = seal(&identity.to_recipient(), &plaintext(131_072)).unwrap();
        refuse(&[&full[..], &[0; 16]].concat(), "an empty piece after a full one");
        let other = seal(&identity.to_recipient(), &plaintext(200_000)).unwrap();
        refuse(&[&sealed[..X25519_HEADER_LEN], &other[X25519_HEADER_LEN..]].concat(), "another's payload");
    }

    #[test]
    fn another_identity_opens_nothing() {
        let sealed = seal(&Identity::generate().to_recipient(), b"x").unwrap();
        assert!(matches!(open(&[Identity::generate()], &sealed), Err(CryptoError::NoMatchingKey)));
        assert!(matches!(open(&[], &sealed), Err(CryptoError::NoIdentity)));
    }

    #[test]
    #[ignore = "system"]
    fn stock_age_opens_what_we_sealed() {
        let identity = Identity::generate();
        let directory = tempfile::tempdir().unwrap();
        let key_file = directory.path().join("key");
        std::fs::write(&key_file, identity.to_secret_text().expose()).unwrap();
        for len in LENGTHS {
            let plain = plaintext(len);
            let sealed_file = directory.path().join("sealed");
            std::fs::write(&sealed_file, seal(&identity.to_recipient(), &plain).unwrap()).unwrap();
            let Ok(output) =
                Command::new("age").arg("-d").arg("-i").arg(&key_file).arg(&sealed_file).output()
            else {
                testutils::skip::skip("no age binary on PATH");
                return;
            };
            assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            assert_eq!(output.stdout, plain, "{len} bytes");
        }
    }

    /// One of age's own test vectors: see fixtures/age-testkit/README.
    struct Vector {
        name: String,
        header: Vec<(String, String)>,
        file: Vec<u8>,
    }

    impl Vector {
        fn all() -> Vec<Vector> {
            let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fixtures/age-testkit");
            let entries = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
            let vectors = entries.filter(|path| !path.ends_with("README")).map(|path| {
                let bytes = std::fs::read(&path).unwrap();
                let end = bytes.windows(2).position(|pair| pair == b"\n\n").unwrap();
                let text = std::str::from_utf8(&bytes[..end]).unwrap();
                let header = text.lines().map(|line| line.split_once(": ").unwrap());
                let header = header.map(|(name, value)| (name.into(), value.into())).collect();
                let name = path.file_name().unwrap().to_string_lossy().into_owned();
                let mut vector = Vector { name, header, file: bytes[end + 2..].to_vec() };
                if vector.value("compressed") == Some("zstd") {
                    vector.file = zstd::decode_all(vector.file.as_slice()).unwrap();
                }
                vector
            });
            vectors.collect()
        }

        fn value(&self, name: &str) -> Option<&str> {
            self.header.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
        }

        /// Opens it as a slot where it has a passphrase, as a sealed object otherwise.
        fn open(&self) -> Result<Vec<u8>, CryptoError> {
            let slot =
                self.value("passphrase").map(|text| IdentitySet::passphrase(SecretText::new(text.into())));
            let identities = self.header.iter().filter(|(name, _)| name == "identity");
            let identities: Vec<Identity> = identities
                .map(|(_, text)| Identity::parse(&SecretText::new(text.clone())).unwrap())
                .collect();
            if let Some(set) = slot {
                return match set.open_slot(&self.file)? {
                    Some(plain) => Ok(plain.to_vec()),
                    None => Err(CryptoError::NoMatchingKey),
                };
            }
            open(&identities, &self.file)
        }
    }

    #[test]
    fn ages_test_vectors_open_or_fail_as_they_should() {
        let vectors = Vector::all();
        assert!(vectors.len() > 90, "{} vectors", vectors.len());
        for vector in vectors {
            let opened = vector.open();
            let Vector { name, .. } = &vector;
            // age's library reads these two on purpose: an early version of it wrote such headers.
            if ["stanza_missing_body", "stanza_missing_final_line"].contains(&name.as_str()) {
                continue;
            }
            match (vector.value("expect").unwrap(), opened) {
                ("success", Ok(plain)) => {
                    let digest = ring::digest::digest(&ring::digest::SHA256, &plain);
                    assert_eq!(
                        Some(hex::encode(digest.as_ref()).as_str()),
                        vector.value("payload"),
                        "{name}"
                    );
                }
                ("no match", Err(CryptoError::NoMatchingKey | CryptoError::NoIdentity)) => {}
                (
                    "payload failure",
                    Err(CryptoError::PieceAuthentication { .. } | CryptoError::InvalidLength { .. }),
                ) => {}
                ("header failure" | "HMAC failure", Err(error)) => {
                    let payload = matches!(
                        error,
                        CryptoError::PieceAuthentication { .. } | CryptoError::InvalidLength { .. }
                    );
                    assert!(!payload, "{name}: {error}");
                }
                (expected, opened) => panic!("{name}: {expected}, but {:?}", opened.map(|plain| plain.len())),
            }
        }
    }
}
