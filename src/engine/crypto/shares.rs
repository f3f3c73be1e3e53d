//! Secret sharing (Shamir 1979): splits a key into 16-byte shares, any M of which recover it.
//!
//! Shares are typed in from paper, so they are encoded in Bech32m, which detects any error of up to four
//! characters. Each share records how many are needed, and part of the key's hash. The hash distinguishes
//! shares of different keys and verifies the recovered key.

use bech32::{Bech32m, Hrp};
use blahaj::{Share, Sharks};
use zeroize::Zeroizing;

use crate::base::hex;
use crate::base::secret::SecretText;
use crate::crypto::derive::random_bytes;

/// The Bech32 prefix of every share: `share1…`.
const PREFIX: Hrp = Hrp::parse_unchecked("share");
const CHECKSUM_LEN: usize = 4;
const KEY_LEN: usize = 16;
/// Maximum number of shares of one key.
pub const SHARES_MAX: u8 = 20;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    #[error("this is not a share, or it was mistyped: check each character")]
    Mistyped,
    #[error("these shares belong to different kits")]
    DifferentKeys,
    #[error("{needed} different shares are needed, but got only {given}")]
    TooFew { needed: u8, given: usize },
    #[error("these shares do not reconstruct the original key")]
    ChecksumMismatch,
}

#[derive(Clone)]
pub struct KeyShare {
    pub needed: u8,
    checksum: [u8; CHECKSUM_LEN],
    share: Share,
}

/// Generates a 128-bit key, as a passphrase, and `total` shares, any `needed` of which recover it.
pub fn generate_shares(needed: u8, total: u8) -> (SecretText, Vec<SecretText>) {
    let key = Zeroizing::new(random_bytes::<KEY_LEN>());
    let checksum = checksum_of(&*key);
    let encode = |share: Share| {
        let bytes = Zeroizing::new(Vec::from(&share));
        let bytes = Zeroizing::new([&[needed], &checksum[..], &bytes[..]].concat());
        // 22 bytes are far below the length limit.
        SecretText::new(bech32::encode::<Bech32m>(PREFIX, &bytes).unwrap_or_default())
    };
    let shares = Sharks(needed).dealer(&*key).take(total.into()).map(encode).collect();
    (SecretText::new(hex::encode(&*key)), shares)
}

/// Recovers the key, as a passphrase, from `shares`.
pub fn combine(shares: &[KeyShare]) -> Result<SecretText, ShareError> {
    let first = shares.first().ok_or(ShareError::TooFew { needed: 2, given: 0 })?;
    if shares.iter().any(|share| (share.needed, share.checksum) != (first.needed, first.checksum)) {
        return Err(ShareError::DifferentKeys);
    }
    let mut distinct_shares: Vec<&KeyShare> = Vec::new();
    for share in shares {
        if !distinct_shares.iter().any(|other| other.share.x == share.share.x) {
            distinct_shares.push(share);
        }
    }
    let too_few = |_| ShareError::TooFew { needed: first.needed, given: distinct_shares.len() };
    let key =
        Sharks(first.needed).recover(distinct_shares.iter().map(|share| &share.share)).map_err(too_few)?;
    let key = Zeroizing::new(key);
    if checksum_of(&key) == first.checksum {
        Ok(SecretText::new(hex::encode(&key)))
    } else {
        Err(ShareError::ChecksumMismatch)
    }
}

fn checksum_of(key: &[u8]) -> [u8; CHECKSUM_LEN] {
    let hash = blake3::derive_key("lifeboat 2026 check of a shared key", key);
    [hash[0], hash[1], hash[2], hash[3]]
}

impl KeyShare {
    /// Spaces, dashes and upper case are accepted.
    pub fn parse(input: &str) -> Result<Self, ShareError> {
        let text: Zeroizing<String> =
            Zeroizing::new(input.chars().filter(|c| !c.is_whitespace() && *c != '-').collect());
        let text = Zeroizing::new(text.to_ascii_lowercase());
        let checked = bech32::primitives::decode::CheckedHrpstring::new::<Bech32m>(&text);
        let checked = checked.map_err(|_| ShareError::Mistyped)?;
        let bytes = Zeroizing::new(checked.byte_iter().collect::<Vec<u8>>());
        if checked.hrp() != PREFIX || bytes.len() != 1 + CHECKSUM_LEN + 1 + KEY_LEN || bytes[0] < 2 {
            return Err(ShareError::Mistyped);
        }
        let (head, share) = bytes.split_at(1 + CHECKSUM_LEN);
        let share = Share::try_from(share).map_err(|_| ShareError::Mistyped)?;
        Ok(Self { needed: head[0], checksum: [head[1], head[2], head[3], head[4]], share })
    }

    pub fn is_same(&self, other: &Self) -> bool {
        self.share.x == other.share.x && self.checksum == other.checksum
    }
}

#[cfg(test)]
mod tests {
    use super::{KeyShare, ShareError, combine, generate_shares};
    use crate::base::secret::SecretText;

    fn typed(share: &SecretText) -> KeyShare {
        KeyShare::parse(share.expose()).unwrap()
    }

    #[test]
    fn any_m_shares_give_the_key_and_fewer_do_not() {
        let (key, shares) = generate_shares(3, 5);
        let shares: Vec<KeyShare> = shares.iter().map(typed).collect();
        for left_out in 0..5 {
            let others = |n: usize| (1..=n).map(|step| shares[(left_out + step) % 5].clone()).collect();
            let (enough, few): (Vec<_>, Vec<_>) = (others(3), others(2));
            assert_eq!(combine(&enough).unwrap(), key);
            assert_eq!(combine(&few), Err(ShareError::TooFew { needed: 3, given: 2 }));
        }
        let twice = [shares[0].clone(), shares[0].clone(), shares[1].clone()];
        assert_eq!(combine(&twice), Err(ShareError::TooFew { needed: 3, given: 2 }));
        assert_eq!(combine(&shares).unwrap(), key);
    }

    #[test]
    fn a_mistyped_letter_is_noticed_and_spaces_and_capitals_are_not() {
        let (key, shares) = generate_shares(2, 2);
        let text = shares[0].expose();
        let (head, tail) = text.split_at(12);
        let loose = KeyShare::parse(&format!(" {} {}\n", head.to_uppercase(), tail.to_uppercase()));
        assert_eq!(combine(&[loose.unwrap(), typed(&shares[1])]).unwrap(), key);
        for at in 6..text.len() {
            let other = if &text[at..=at] == "q" { "p" } else { "q" };
            let wrong = format!("{}{other}{}", &text[..at], &text[at + 1..]);
            assert!(KeyShare::parse(&wrong).is_err(), "{at}");
        }
    }

    #[test]
    fn shares_of_two_keys_are_told_apart() {
        let ((_, ours), (_, theirs)) = (generate_shares(2, 2), generate_shares(2, 2));
        assert_eq!(combine(&[typed(&ours[0]), typed(&theirs[1])]), Err(ShareError::DifferentKeys));
    }
}
