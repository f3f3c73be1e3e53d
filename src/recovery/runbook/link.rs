//! Answer links. Each lets one person take one action on one step, for a limited time.
//!
//! A link contains the allowed action, authenticated (HMAC-SHA256) with a key that never leaves this machine.
//! It works only once: it contains the id of its answer, and a run accepts each answer once.

use std::io::{Error, ErrorKind};
use std::path::Path;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use engine::base::hex;
use engine::base::time::Timestamp;
use engine::crypto::derive::{random_bytes, random_secret};
use engine::sys::error::SysError;
use engine::sys::file::{create_private, create_private_dir, read_bounded};
use ring::hmac;
use serde::{Deserialize, Serialize};

use crate::runbook::record::OperatorAction;

const TOKEN_MAX_BYTES: usize = 4096;
const KEY_BYTES: usize = 32;
/// How many times to try reading a key file that another process may be writing.
const KEY_READ_ATTEMPTS: u32 = 10;

/// The action that a link allows. An approval link can also be used to refuse.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkGrant {
    pub run: String,
    pub step: String,
    pub deed: OperatorAction,
    /// The selected option, if the step is a choice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// The person to whom the link belongs.
    pub who: String,
    /// When the link expires, in seconds since 1970.
    pub expires: i64,
    pub id: String,
}

/// A link that cannot be used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LinkError {
    /// The link was not signed with this machine's key.
    #[error("this link was not created on this machine, or was altered")]
    Forged,
    #[error("this link has expired")]
    Expired,
}

/// Reads the key from the file at `path`. An incomplete key, which could be guessed, is rejected.
fn read_key(path: &Path) -> Result<[u8; KEY_BYTES], SysError> {
    // Retry, as another process may still be writing the file.
    for _ in 1..KEY_READ_ATTEMPTS {
        if let Ok(key) = read_bounded(path, 64)?.try_into() {
            return Ok(key);
        }
        std::thread::sleep(Duration::from_millis(25));
    }
    let why = "it is not a valid link signing key; remove it to generate a new one, which invalidates all links \
         sent so far";
    let bytes = read_bounded(path, 64)?;
    bytes.try_into().map_err(|_| SysError::at("use", path, Error::new(ErrorKind::InvalidData, why)))
}

#[derive(Clone)]
pub struct LinkSigner {
    key: hmac::Key,
}

impl std::fmt::Debug for LinkSigner {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Links(…)")
    }
}

impl LinkSigner {
    /// Uses the key in this state directory; creates one if there is none.
    pub fn open(state_dir: &Path) -> Result<Self, SysError> {
        let dir = state_dir.join("runs");
        create_private_dir(&dir)?;
        let path = dir.join("links.key");
        if !path.exists() {
            let created = create_private(&path, random_secret().expose());
            // Another process may have created the key at the same moment.
            if created.is_err() && !path.exists() {
                created?;
            }
        }
        Ok(Self { key: hmac::Key::new(hmac::HMAC_SHA256, &read_key(&path)?) })
    }

    /// A new grant with a random id.
    pub fn grant(run: &str, step: &str, action: OperatorAction, who: &str, expires: i64) -> LinkGrant {
        LinkGrant {
            run: run.to_owned(),
            step: step.to_owned(),
            deed: action,
            value: None,
            who: who.to_owned(),
            expires,
            id: hex::encode(&random_bytes::<8>()),
        }
    }

    /// The token for a grant, which is part of the link.
    pub fn token(&self, grant: &LinkGrant) -> String {
        // These types can always be serialised.
        let body = serde_json::to_vec(grant).unwrap_or_default();
        let mac = hmac::sign(&self.key, &body);
        format!("{}.{}", BASE64.encode(&body), BASE64.encode(mac.as_ref()))
    }

    /// The action that a token allows, if it is valid at `now`.
    pub(crate) fn verify(&self, token: &str, now: Timestamp) -> Result<LinkGrant, LinkError> {
        if token.len() > TOKEN_MAX_BYTES {
            return Err(LinkError::Forged);
        }
        let (body, mac) = token.split_once('.').ok_or(LinkError::Forged)?;
        let body = BASE64.decode(body).map_err(|_| LinkError::Forged)?;
        let mac = BASE64.decode(mac).map_err(|_| LinkError::Forged)?;
        hmac::verify(&self.key, &body, &mac).map_err(|_| LinkError::Forged)?;
        let grant: LinkGrant = serde_json::from_slice(&body).map_err(|_| LinkError::Forged)?;
        if now.seconds > grant.expires { Err(LinkError::Expired) } else { Ok(grant) }
    }
}

#[cfg(test)]
mod tests {
    use engine::base::time::Timestamp;

    use super::{LinkError, LinkSigner};
    use crate::runbook::record::OperatorAction;

    const NOW: Timestamp = Timestamp { seconds: 1000, nanos: 0 };

    #[test]
    fn a_link_says_what_it_may_do_and_nothing_else_is_believed() {
        let dir = tempfile::tempdir().unwrap();
        let links = LinkSigner::open(dir.path()).unwrap();
        let grant = LinkSigner::grant("r", "approve_it", OperatorAction::Approve, "alice", 2000);
        let token = links.token(&grant);
        assert_eq!(LinkSigner::open(dir.path()).unwrap().verify(&token, NOW), Ok(grant));
        for at in 0..token.len() {
            let mut other = token.clone().into_bytes();
            other[at] = if other[at] == b'A' { b'B' } else { b'A' };
            let other = String::from_utf8(other).unwrap();
            assert_ne!(links.verify(&other, NOW).ok().map(|grant| grant.who), Some("mallory".into()));
            assert!(links.verify(&other, NOW).is_err() || other.ends_with(&token[token.len() - 1..]), "{at}");
        }
        assert_eq!(links.verify(&token, Timestamp { seconds: 2001, nanos: 0 }), Err(LinkError::Expired));
        let elsewhere = tempfile::tempdir().unwrap();
        assert_eq!(LinkSigner::open(elsewhere.path()).unwrap().verify(&token, NOW), Err(LinkError::Forged));
        for wrong in ["", ".", "a.b", &"x".repeat(5000)] {
            assert_eq!(links.verify(wrong, NOW), Err(LinkError::Forged));
        }
    }

    #[test]
    fn a_key_that_was_cut_short_is_not_used() {
        let dir = tempfile::tempdir().unwrap();
        LinkSigner::open(dir.path()).unwrap();
        let file = dir.path().join("runs/links.key");
        for length in [0, 31, 33] {
            std::fs::write(&file, vec![0; length]).unwrap();
            let error = LinkSigner::open(dir.path()).unwrap_err();
            assert!(error.source.to_string().contains("remove it"), "{length}: {error}");
        }
        std::fs::remove_file(&file).unwrap();
        LinkSigner::open(dir.path()).unwrap();
    }
}
