//! Decrypts restic's objects: `IV | AES-256-CTR | Poly1305-AES`, with keys that scrypt derives.

use aes::cipher::{BlockCipherEncrypt as _, KeyInit as _, KeyIvInit as _, StreamCipher as _};
use aes::{Aes128, Aes256};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use poly1305::Poly1305;
use poly1305::universal_hash::UniversalHash as _;
use serde::Deserialize;
use zeroize::Zeroizing;

/// Bytes of IV and tag.
pub(crate) const OVERHEAD_BYTES: u32 = 32;
/// The most memory that a key file may ask for, and the most work: that much memory, filled four times.
const SCRYPT_MAX_BYTES: u64 = 4 << 30;

/// 32 bytes for AES-256, then `k` and `r` of Poly1305-AES.
pub(crate) struct ResticKey(Zeroizing<[u8; 64]>);

#[derive(Deserialize)]
pub(crate) struct ResticKeyFile {
    kdf: String,
    #[serde(rename = "N")]
    n: u32,
    r: u32,
    p: u32,
    salt: String,
    data: String,
}

#[derive(Deserialize)]
struct MasterKeyJson<'a> {
    encrypt: &'a str,
    #[serde(borrow)]
    mac: MacKeyJson<'a>,
}

#[derive(Deserialize)]
struct MacKeyJson<'a> {
    k: &'a str,
    r: &'a str,
}

impl ResticKeyFile {
    /// The repository's key; `None` if `password` does not open this file.
    pub(crate) fn open(&self, password: &[u8]) -> Option<ResticKey> {
        let memory = u64::from(self.n).checked_mul(128 * u64::from(self.r))?;
        let is_bounded =
            memory <= SCRYPT_MAX_BYTES && memory * u64::from(self.p.min(1 << 20)) <= 4 * SCRYPT_MAX_BYTES;
        if self.kdf != "scrypt" || self.n < 2 || !self.n.is_power_of_two() || !is_bounded {
            return None;
        }
        let params = scrypt::Params::new(self.n.ilog2() as u8, self.r, self.p).ok()?;
        let mut derived = ResticKey(Zeroizing::new([0; 64]));
        scrypt::scrypt(password, &BASE64.decode(&self.salt).ok()?, &params, &mut derived.0[..]).ok()?;
        let plain = Zeroizing::new(derived.open(&BASE64.decode(&self.data).ok()?)?);
        let MasterKeyJson { encrypt, mac } = serde_json::from_slice(&plain).ok()?;
        let mut key = ResticKey(Zeroizing::new([0; 64]));
        for (text, range) in [(encrypt, 0..32), (mac.k, 32..48), (mac.r, 48..64)] {
            let part = Zeroizing::new(BASE64.decode(text).ok().filter(|part| part.len() == range.len())?);
            key.0[range].copy_from_slice(&part);
        }
        Some(key)
    }
}

impl ResticKey {
    /// The plaintext of `sealed`; `None` if it does not verify.
    pub(crate) fn open(&self, sealed: &[u8]) -> Option<Vec<u8>> {
        let (iv, rest) = sealed.split_first_chunk::<16>()?;
        let (ciphertext, tag) = rest.split_last_chunk::<16>()?;
        let mut one_time_key = Zeroizing::new([0; 32]);
        one_time_key[..16].copy_from_slice(&self.0[48..]);
        let nonce_cipher = Aes128::new_from_slice(&self.0[32..48]).ok()?;
        nonce_cipher.encrypt_block_b2b(iv.into(), one_time_key.last_chunk_mut::<16>()?.into());
        let mut mac = Poly1305::new((&*one_time_key).into());
        // Only `update_padded` takes several blocks at a time, and it pads nothing here.
        let (full_blocks, tail) = ciphertext.split_at(ciphertext.len() & !15);
        mac.update_padded(full_blocks);
        let difference =
            mac.compute_unpadded(tail).iter().zip(tag).fold(0, |sum, (one, other)| sum | (one ^ other));
        if difference != 0 {
            return None;
        }
        let mut plain = ciphertext.to_vec();
        ctr::Ctr128BE::<Aes256>::new_from_slices(&self.0[..32], iv).ok()?.apply_keystream(&mut plain);
        Some(plain)
    }
}
