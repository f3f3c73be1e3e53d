//! Determines who signed a segment of the index, and who published the packs in it.

use crate::base::role::Role;
use crate::index::segment::{SIGN_CONTEXT, Segment};
use crate::repo::keys::certificate::{Certificate, SignedCertificate};
use crate::repo::keys::keyring::Keyring;

/// The key that published the packs of a segment.
#[derive(Clone, Debug)]
pub(crate) struct SegmentPublisher {
    pub certificate: Certificate,
    /// The certificate in its signed, stored form.
    pub signed: SignedCertificate,
}

/// Verifies a segment and returns its publisher: the signer, or the original publisher if a maintainer merged
/// the segment.
pub(crate) fn verify_segment(keyring: &Keyring, segment: &Segment) -> Result<SegmentPublisher, String> {
    let header = &segment.header;
    let signer = read(keyring, &header.certificate)?;
    if !signer.certificate.allows_host(&header.host) {
        return Err(format!("its certificate is not for host {:?}", header.host));
    }
    signer
        .certificate
        .public_key
        .verify(SIGN_CONTEXT, &segment.signed_hash, &segment.signature)
        .map_err(|_| "it was forged or altered".to_owned())?;
    match &header.publisher {
        Some(publisher) if signer.certificate.role >= Role::Maintainer => read(keyring, publisher),
        _ => Ok(signer),
    }
}

fn read(keyring: &Keyring, certificate: &serde_json::Value) -> Result<SegmentPublisher, String> {
    let signed: SignedCertificate =
        serde_json::from_value(certificate.clone()).map_err(|_| "it carries no certificate".to_owned())?;
    let certificate =
        signed.verify(keyring.signer(), keyring.repository()).map_err(|error| error.to_string())?;
    Ok(SegmentPublisher { certificate, signed })
}
