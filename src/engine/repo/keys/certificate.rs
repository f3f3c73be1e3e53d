//! Certificates: statements by the root key about whose signatures are valid, and for what.
//!
//! Every key slot has its own signing key with a certificate, which is included in every record that the key
//! signs. A reader only needs the root's public key to distinguish an enrolled host's record from a forged
//! one, even long after the slot was removed.

use std::cell::RefCell;

use serde::{Deserialize, Serialize};

use crate::base::error_kind::ErrorKind;
use crate::base::limits;
use crate::base::role::Role;
use crate::base::time::Timestamp;
use crate::crypto::sign::{PublicKey, SigningKey, signature_from_text, signature_to_text};
use crate::crypto::x25519::Recipient;
use crate::index::trust::{Publisher, TrustGroup};
use crate::repo::config::RepositoryId;

const SIGN_CONTEXT: &str = "certificate";
const STATEMENT_MAX_BYTES: usize = 4096;
/// The host name that means every host.
pub const ANY_HOST: &str = "*";

/// The statement that the root key signs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    pub repository: RepositoryId,
    /// The host that the key may sign as, or `*` for any.
    pub host: String,
    #[serde(rename = "key")]
    pub public_key: PublicKey,
    /// The role of the slot that holds the key.
    pub role: Role,
    pub label: String,
    /// Keys in the same group rely on each other's packs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The slot's own recipient, to which later generations of the repository's keys are sealed. Legacy slots have
    /// none: see `legacy`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recipient: Option<Recipient>,
    pub created: Timestamp,
}

impl Certificate {
    /// True if the key may sign as `host`.
    pub(crate) fn allows_host(&self, host: &str) -> bool {
        self.host == ANY_HOST || self.host == host
    }

    /// This key's identity in the index, including the trust group of keys that rely on its packs.
    pub(crate) fn publisher(&self) -> Publisher {
        let trust_group = match (self.role, &self.group) {
            (Role::Restorer, _) => TrustGroup::ALL,
            (_, Some(group)) => TrustGroup::of_group(group),
            (_, None) => TrustGroup::ALONE,
        };
        Publisher { key: self.public_key.0, trust_group }
    }

    pub fn sign(&self, root: &SigningKey) -> SignedCertificate {
        // Cannot fail: every field is serialisable, and writing to a `String` always succeeds.
        let statement = serde_json::to_string(self).expect("serialisable");
        let signature = signature_to_text(&root.sign(SIGN_CONTEXT, statement.as_bytes()));
        SignedCertificate { statement, signature }
    }
}

/// A certificate as stored: the exact JSON text of the statement, and the root's signature.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedCertificate {
    /// The signed JSON text (context `certificate`).
    pub statement: String,
    /// Base64 without padding.
    pub signature: String,
}

thread_local! {
    /// The last verified certificate, with the key that verified it. All records of a host share one certificate.
    static LAST_VERIFIED: RefCell<Option<(PublicKey, SignedCertificate)>> = const { RefCell::new(None) };
}

impl SignedCertificate {
    /// Verifies the root key's signature and the repository, and returns the statement.
    pub fn verify(
        &self,
        root: &PublicKey,
        repository: RepositoryId,
    ) -> Result<Certificate, CertificateError> {
        if self.statement.len() > STATEMENT_MAX_BYTES {
            return Err(CertificateError::Malformed);
        }
        let signature = signature_from_text(&self.signature).ok_or(CertificateError::Malformed)?;
        if !LAST_VERIFIED.with_borrow(|last| last.as_ref().is_some_and(|(by, one)| by == root && one == self))
        {
            root.verify(SIGN_CONTEXT, self.statement.as_bytes(), &signature)
                .map_err(|_| CertificateError::Signature)?;
            LAST_VERIFIED.set(Some((*root, self.clone())));
        }
        let certificate: Certificate =
            serde_json::from_str(&self.statement).map_err(|_| CertificateError::Malformed)?;
        if certificate.repository != repository {
            return Err(CertificateError::OtherRepository { repository: certificate.repository });
        }
        if certificate.host != ANY_HOST && !is_host_name(&certificate.host) {
            return Err(CertificateError::Malformed);
        }
        Ok(certificate)
    }
}

/// True if `name` is a valid host name: letters, digits, `.`, `_` and `-`, starting with a letter or digit.
/// It becomes part of object keys, so nothing else is allowed.
pub fn is_host_name(name: &str) -> bool {
    name.len() <= limits::HOST_NAME_MAX_BYTES
        && name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    #[error("the certificate of the signing key is malformed")]
    Malformed,
    #[error("the certificate of the signing key was not signed by this repository's root key")]
    Signature,
    #[error("the certificate of the signing key is for repository {repository}, not for this one")]
    OtherRepository { repository: RepositoryId },
}

impl CertificateError {
    /// The kind of failure: a record with such a certificate is forged or damaged.
    pub fn kind(&self) -> ErrorKind {
        ErrorKind::Damage
    }
}

#[cfg(test)]
mod tests {
    use super::{ANY_HOST, Certificate, CertificateError, is_host_name};
    use crate::base::role::Role;
    use crate::base::time::Timestamp;
    use crate::crypto::sign::SigningKey;
    use crate::crypto::x25519::Identity;
    use crate::repo::config::RepositoryId;

    fn statement(host: &str) -> Certificate {
        Certificate {
            repository: RepositoryId([7; 16]),
            host: host.into(),
            public_key: SigningKey::generate().public(),
            role: Role::Writer,
            label: "web1".into(),
            group: None,
            recipient: Some(Identity::generate().to_recipient()),
            created: Timestamp { seconds: 1, nanos: 2 },
        }
    }

    #[test]
    fn a_certificate_holds_for_its_root_repository_and_text_only() {
        let root = SigningKey::generate();
        let stated = statement("web1");
        let signed = stated.sign(&root);
        let repository = stated.repository;
        assert_eq!(signed.verify(&root.public(), repository).unwrap(), stated);
        let other = SigningKey::generate().public();
        assert!(matches!(signed.verify(&other, repository), Err(CertificateError::Signature)));
        assert!(signed.verify(&root.public(), RepositoryId([8; 16])).is_err());
        let mut forged = signed.clone();
        forged.statement = forged.statement.replace("writer", "restorer");
        assert!(matches!(forged.verify(&root.public(), repository), Err(CertificateError::Signature)));
        let mut forged = signed.clone();
        forged.signature = "AAAA".into();
        assert!(forged.verify(&root.public(), repository).is_err());
        assert!(statement("../etc").sign(&root).verify(&root.public(), repository).is_err());
    }

    #[test]
    fn a_key_signs_as_its_own_host_or_as_any_where_it_says_so() {
        assert!(statement("web1").allows_host("web1") && !statement("web1").allows_host("web2"));
        assert!(statement(ANY_HOST).allows_host("web2"));
    }

    #[test]
    fn host_names_cannot_leave_their_segment() {
        assert!(is_host_name("web-1.example.org") && is_host_name("0"));
        for wrong in ["", "*", ".", "..", "a/b", "a b", "-a", ".hidden", "ä", &"a".repeat(256)] {
            assert!(!is_host_name(wrong), "{wrong}");
        }
    }
}
