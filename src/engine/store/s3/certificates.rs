//! The custom CA certificates that this machine uses for a bucket's server, which a new machine would lack.

use std::path::PathBuf;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::store::s3::options::S3Options;
use crate::sys::file::read_pem;

/// Where administrators add certificates of their own: Debian, Red Hat, SUSE and Arch.
const LOCAL_CA_DIRS: [&str; 4] = [
    "/usr/local/share/ca-certificates",
    "/etc/pki/ca-trust/source/anchors",
    "/etc/pki/trust/anchors",
    "/etc/ca-certificates/trust-source/anchors",
];
const FILE_MAX_BYTES: u64 = 4 << 20;

/// `path`, or the entries of that directory.
fn expand_dir(path: PathBuf) -> Vec<PathBuf> {
    path.read_dir().map_or(vec![path], |entries| entries.flatten().map(|entry| entry.path()).collect())
}

/// The certificates in the bucket's CA bundle, or else those added to the system trust store, as PEM. Private keys in
/// the same files are omitted.
pub fn custom_ca_pem(options: &S3Options) -> String {
    let files = match (&options.ca_bundle, &options.endpoint) {
        (Some(bundle), _) => vec![bundle.clone()],
        (None, Some(url)) if url.starts_with("http:") => Vec::new(),
        (None, _) => {
            LOCAL_CA_DIRS.iter().map(PathBuf::from).flat_map(expand_dir).flat_map(expand_dir).collect()
        }
    };
    let mut text = String::new();
    for pem in files.iter().flat_map(|file| read_pem(file, FILE_MAX_BYTES)) {
        for certificate in CertificateDer::pem_slice_iter(&pem)
            .flatten()
            .filter(|one| RootCertStore::empty().add(one.clone()).is_ok())
        {
            let lines: String = certificate.chunks(48).map(|line| STANDARD.encode(line) + "\n").collect();
            text += &format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n");
        }
    }
    text
}
