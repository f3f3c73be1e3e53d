//! age's payload: a STREAM of pieces, each encrypted separately with ChaCha20-Poly1305 (RFC 8439).
//!
//! As specified in <https://c2sp.org/age#payload>: pieces of 64 KiB of plaintext, each followed by its
//! 16-byte tag; the nonce is the piece's number as 11 big-endian bytes and a last byte that is 1 for the last
//! piece. The last piece may be short, and is empty only where the plaintext is. ring works in place, without
//! a stream's buffers, and a reader decrypts only the pieces that it needs.

use std::ops::Range;

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, Tag, UnboundKey};
use ring::hkdf;
use zeroize::Zeroize;

use crate::base::buffer_pool;
use crate::base::secret::Secret32;
use crate::crypto::error::CryptoError;

/// Plaintext bytes of every piece but the last.
pub(super) const PIECE_LEN: usize = 64 << 10;
/// Bytes of a piece's tag.
const TAG_LEN: usize = 16;
/// Stored bytes of every piece but the last.
pub(crate) const SEALED_PIECE_LEN: usize = PIECE_LEN + TAG_LEN;
/// Bytes of the nonce between header and payload.
pub(crate) const NONCE_LEN: usize = 16;

/// The key of one object's payload. Wiped when dropped.
#[derive(Clone)]
pub(crate) struct PayloadKey(Secret32);

impl PayloadKey {
    /// HKDF-SHA-256 of the file key, salted with the payload's nonce.
    pub(crate) fn derive(file_key: &[u8; 16], nonce: &[u8; NONCE_LEN]) -> Self {
        Self(hkdf_sha256(nonce, file_key, b"payload"))
    }

    /// ring's form of the key, created for each use because ring does not wipe it.
    fn cipher(&self) -> LessSafeKey {
        // ring only refuses other lengths: ChaCha20-Poly1305 keys and a Secret32 both have 32 bytes.
        LessSafeKey::new(UnboundKey::new(&CHACHA20_POLY1305, self.0.expose()).expect("a key of 32 bytes"))
    }

    /// Encrypts `object` in place, and prepends `header`.
    pub(crate) fn seal(&self, header: &[u8], object: &mut Vec<u8>) {
        let len = object.len();
        object.resize(header.len() + PayloadLayout::sealed_len(len), 0);
        let piece_count = len.div_ceil(PIECE_LEN).max(1);
        // Work backwards, so that moving a piece never overwrites one that is still unprocessed.
        for piece in (0..piece_count).rev() {
            let plain_range = piece * PIECE_LEN..len.min((piece + 1) * PIECE_LEN);
            let start = header.len() + piece * SEALED_PIECE_LEN;
            let end = start + plain_range.len();
            object.copy_within(plain_range, start);
            let tag = self.seal_piece(piece as u64, piece + 1 == piece_count, &mut object[start..end]);
            object[end..end + TAG_LEN].copy_from_slice(tag.as_ref());
        }
        object[..header.len()].copy_from_slice(header);
    }

    /// Encrypts one piece in place. Each number may be used only once.
    pub(super) fn seal_piece(&self, number: u64, is_last: bool, piece: &mut [u8]) -> Tag {
        self.cipher()
            .seal_in_place_separate_tag(nonce(number, is_last), Aad::empty(), piece)
            // ring refuses inputs of 256 GiB or more; a piece has 64 KiB.
            .expect("a piece within the cipher's bound")
    }

    /// Decrypts the plaintext `range`. `sealed` must hold exactly the pieces that cover it.
    pub(crate) fn open(
        &self,
        layout: PayloadLayout,
        range: Range<u64>,
        sealed: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        self.decrypt(layout, range, pooled_copy(sealed), 0, true)
    }

    /// Like [`PayloadKey::open`], but decrypts in place; the pieces begin at offset `start` of `buffer`.
    pub(crate) fn open_in_place(
        &self,
        layout: PayloadLayout,
        range: Range<u64>,
        buffer: Vec<u8>,
        start: usize,
    ) -> Result<Vec<u8>, CryptoError> {
        self.decrypt(layout, range, buffer, start, true)
    }

    /// Like [`PayloadKey::open`], but without authentication: a damaged byte just yields a wrong plaintext
    /// byte. The caller must verify the result by other means.
    pub(crate) fn open_damaged(
        &self,
        layout: PayloadLayout,
        range: Range<u64>,
        sealed: &[u8],
    ) -> Result<Vec<u8>, CryptoError> {
        self.decrypt(layout, range, pooled_copy(sealed), 0, false)
    }

    fn decrypt(
        &self,
        layout: PayloadLayout,
        range: Range<u64>,
        mut buffer: Vec<u8>,
        start: usize,
        checks_tags: bool,
    ) -> Result<Vec<u8>, CryptoError> {
        let sealed_range = layout.sealed_range(range.clone())?;
        let (expected, actual) =
            (sealed_range.end - sealed_range.start, buffer.len().saturating_sub(start) as u64);
        if actual != expected {
            return Err(CryptoError::PieceLengthMismatch { expected, actual });
        }
        let cipher = self.cipher();
        let first_piece = range.start / PIECE_LEN as u64;
        let mut plain_len = 0;
        for (piece, offset) in (first_piece..).zip((start..buffer.len()).step_by(SEALED_PIECE_LEN)) {
            // `sealed_range` ends at a piece's end, and every piece has its tag.
            let end = buffer.len().min(offset + SEALED_PIECE_LEN) - TAG_LEN;
            let mut tag = [0; TAG_LEN];
            tag.copy_from_slice(&buffer[end..end + TAG_LEN]);
            let nonce = nonce(piece, piece + 1 == layout.piece_count);
            // The plaintext is written directly after that of the previous piece, which closes the gaps left by the
            // tags.
            let (in_out, ciphertext_range) = (&mut buffer[plain_len..end], offset - plain_len..);
            let opened = if checks_tags {
                cipher
                    .open_in_place_separate_tag(nonce, Aad::empty(), tag.into(), in_out, ciphertext_range)
                    .map(drop)
            } else {
                in_out.copy_within(ciphertext_range, 0);
                // ChaCha20 decrypts by encrypting again.
                cipher.seal_in_place_separate_tag(nonce, Aad::empty(), &mut in_out[..end - offset]).map(drop)
            };
            if opened.is_err() {
                buffer.zeroize();
                return Err(CryptoError::PieceAuthentication { piece });
            }
            plain_len += end - offset;
            if piece == first_piece {
                // Trim the bytes before `range` now, while there is only one piece to shift.
                let skipped_bytes = (range.start - first_piece * PIECE_LEN as u64) as usize;
                buffer.copy_within(skipped_bytes..plain_len, 0);
                plain_len -= skipped_bytes;
            }
        }
        buffer.truncate((range.end - range.start) as usize);
        Ok(buffer)
    }
}

fn pooled_copy(sealed: &[u8]) -> Vec<u8> {
    let mut copy = buffer_pool::take(sealed.len());
    copy.extend_from_slice(sealed);
    copy
}

/// The positions of a payload's pieces, derived from its length.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PayloadLayout {
    piece_count: u64,
    /// Length of the plaintext in bytes.
    pub plaintext_len: u64,
}

impl PayloadLayout {
    /// The layout of a payload of this many bytes (without header and nonce); `None` if the length is
    /// impossible.
    pub(crate) fn from_sealed_len(payload_len: u64) -> Option<Self> {
        let piece_count = payload_len.div_ceil(SEALED_PIECE_LEN as u64);
        let last_len = payload_len.checked_sub(piece_count.checked_sub(1)? * SEALED_PIECE_LEN as u64)?;
        let last_is_valid = match piece_count {
            1 => last_len >= TAG_LEN as u64,
            _ => last_len > TAG_LEN as u64,
        };
        last_is_valid.then(|| Self { piece_count, plaintext_len: payload_len - piece_count * TAG_LEN as u64 })
    }

    /// Length of the payload for a plaintext of `plaintext_len` bytes, without header and nonce.
    pub(crate) fn sealed_len(plaintext_len: usize) -> usize {
        plaintext_len + plaintext_len.div_ceil(PIECE_LEN).max(1) * TAG_LEN
    }

    /// The bytes of the payload that contain the pieces covering `plain_range`; none for an empty range.
    pub(crate) fn sealed_range(&self, plain_range: Range<u64>) -> Result<Range<u64>, CryptoError> {
        if plain_range.start > plain_range.end || plain_range.end > self.plaintext_len {
            let (start, end) = (plain_range.start, plain_range.end);
            return Err(CryptoError::OutOfRange { start, end, plaintext_len: self.plaintext_len });
        }
        let start = plain_range.start / PIECE_LEN as u64 * SEALED_PIECE_LEN as u64;
        // An empty plaintext still has one piece, which is authenticated when the whole is read.
        let is_full_range = plain_range.start == 0 && plain_range.end == self.plaintext_len;
        if plain_range.is_empty() && !is_full_range {
            return Ok(start..start);
        }
        let payload_len = self.plaintext_len + self.piece_count * TAG_LEN as u64;
        let end = plain_range.end.div_ceil(PIECE_LEN as u64).max(1) * SEALED_PIECE_LEN as u64;
        Ok(start..end.min(payload_len))
    }
}

/// The nonce of a piece. Eight of its eleven counter bytes are enough for any object.
fn nonce(piece: u64, is_last: bool) -> Nonce {
    let mut bytes = [0; 12];
    bytes[3..11].copy_from_slice(&piece.to_be_bytes());
    bytes[11] = u8::from(is_last);
    Nonce::assume_unique_for_key(bytes)
}

/// 32 bytes of HKDF-SHA-256 (RFC 5869).
pub(crate) fn hkdf_sha256(salt: &[u8], key: &[u8], info: &[u8]) -> Secret32 {
    struct Bytes32;
    impl hkdf::KeyType for Bytes32 {
        fn len(&self) -> usize {
            32
        }
    }
    let mut bytes = [0; 32];
    // HKDF-SHA-256 can produce up to 8160 bytes, and only 32 are requested.
    hkdf::Salt::new(hkdf::HKDF_SHA256, salt)
        .extract(key)
        .expand(&[info], Bytes32)
        .and_then(|okm| okm.fill(&mut bytes))
        // Cannot fail: `bytes` has exactly the requested length.
        .expect("32 bytes of HKDF");
    let secret = Secret32::new(bytes);
    bytes.zeroize();
    secret
}
