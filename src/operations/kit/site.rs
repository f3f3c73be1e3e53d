//! The kit's copy of the configuration, runbooks and plans. Any of them may hold a password, so the copy is encrypted.
//!
//! `kit open` takes these files from the repository, unless the copy is newer, or that is out of reach. It is encrypted to a
//! key of its own, and that key with the kit's passphrase, so that a renewal needs only this machine's record.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use context::exit::Failure;
use context::opening::prompts;
use context::published::{RUNBOOKS_DIR, SiteFiles};
use engine::base::secret::SecretText;
use engine::crypto::identities::IdentitySet;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::crypto::x25519::Identity;
use engine::sys::error::SysError;
use engine::sys::file::read_bounded;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use crate::kit::SITE_DIR;
use crate::kit::key::KitKey;
use crate::kit_secrets::SECRETS_MAX_BYTES;

/// The files in [`SITE_DIR`]. `age -d -i key.age files.tar.age | tar x` opens them too.
const KEY_FILE: &str = "key.age";
const ARCHIVE_FILE: &str = "files.tar.age";

/// The key of the copy, as the kit's record keeps it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct SiteKey {
    /// The slot whose passphrase opens it. Another passphrase gives the kit another slot.
    slot: String,
    recipient: String,
    sealed_identity: Vec<u8>,
}

impl SiteKey {
    /// A new key if the kit's passphrase is known, or else the `recorded` one, if that passphrase opens it.
    pub(crate) fn choose(key: &KitKey, recorded: Option<Self>) -> Result<Option<Self>, Failure> {
        let Some(passphrase) = &key.passphrase else {
            return Ok(recorded.filter(|one| one.slot == key.slot));
        };
        let (identity, for_passphrase) =
            (Identity::generate(), SlotRecipient::passphrase(passphrase.clone(), WORK_FACTOR_DEFAULT)?);
        Ok(Some(Self {
            slot: key.slot.clone(),
            recipient: identity.to_recipient().to_string(),
            sealed_identity: for_passphrase
                .seal_slot(identity.to_secret_text().expose().as_bytes(), &prompts())?,
        }))
    }

    /// The names and contents of the files for [`SITE_DIR`].
    pub(crate) fn seal(&self, site: &SiteFiles) -> Result<Vec<(&'static str, Vec<u8>)>, Failure> {
        let archive = archive(site).map_err(|error| SysError::at("write", Path::new(ARCHIVE_FILE), error))?;
        let sealed = SlotRecipient::parse(&self.recipient)?.seal_slot(&archive, &prompts())?;
        Ok(vec![(KEY_FILE, self.sealed_identity.clone()), (ARCHIVE_FILE, sealed)])
    }
}

fn archive(site: &SiteFiles) -> std::io::Result<Zeroizing<Vec<u8>>> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, text) in &site.texts {
        let path = match name.split_once('@') {
            Some((file, _)) => file.to_owned(),
            None => format!("{RUNBOOKS_DIR}/{name}.toml"),
        };
        let mut header = tar::Header::new_gnu();
        header.set_mode(0o600);
        header.set_size(text.len() as u64);
        archive.append_data(&mut header, path, text.as_bytes())?;
    }
    archive.into_inner().map(Zeroizing::new)
}

/// Whether `file`, in or below [`SITE_DIR`], is one of the copied files in clear. Kits from before 0.5.0 have only those.
pub(crate) fn is_clear(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "toml")
}

/// The copy in the unpacked kit `dir`, by path below [`SITE_DIR`]. Empty if `passphrase` opens no such copy.
pub(crate) fn read(dir: &Path, passphrase: &SecretText) -> Result<BTreeMap<PathBuf, String>, Failure> {
    let dir = dir.join(SITE_DIR);
    let unpack = |archive: &[u8]| {
        let read = |entry: io::Result<tar::Entry<'_, &[u8]>>| {
            let entry = entry?;
            Ok((entry.path()?.into_owned(), io::read_to_string(entry)?))
        };
        tar::Archive::new(archive).entries()?.map(read).collect::<io::Result<_>>()
    };
    match decrypt(&dir, passphrase)? {
        Some(archive) => Ok(unpack(&archive).map_err(|error| SysError::at("read", &dir, error))?),
        None => Ok(BTreeMap::new()),
    }
}

/// Decrypts the copy in the unpacked kit `dir`, into [`SITE_DIR`]. Does nothing if `passphrase` opens no such copy.
pub(crate) fn unseal(dir: &Path, passphrase: &SecretText) -> Result<(), Failure> {
    let dir = dir.join(SITE_DIR);
    let Some(archive) = decrypt(&dir, passphrase)? else { return Ok(()) };
    Ok(tar::Archive::new(&archive[..]).unpack(&dir).map_err(|error| SysError::at("write to", &dir, error))?)
}

fn decrypt(dir: &Path, passphrase: &SecretText) -> Result<Option<Zeroizing<Vec<u8>>>, Failure> {
    if !dir.join(ARCHIVE_FILE).exists() {
        return Ok(None);
    }
    let read = |name: &str| read_bounded(&dir.join(name), SECRETS_MAX_BYTES);
    let Some(identity) = IdentitySet::passphrase(passphrase.clone()).open_slot(&read(KEY_FILE)?)? else {
        return Ok(None);
    };
    Ok(IdentitySet::parse(&identity, KEY_FILE, &prompts())?.open_slot(&read(ARCHIVE_FILE)?)?)
}
