//! A command's temporary directory, removed with its contents on drop.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use crate::base::error_kind::ErrorKind;
use crate::base::hex;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::crypto::derive::random_bytes;
use crate::text::escape;

pub struct Scratch {
    pub path: PathBuf,
    /// Keep the directory on drop.
    pub keep: bool,
}

impl Scratch {
    /// Creates the directory `named`, which must not exist, or a new one for `purpose` below $TMPDIR.
    pub fn create(named: Option<PathBuf>, purpose: &str, context: &Context) -> Result<Self, Failure> {
        let path = named.unwrap_or_else(|| {
            let above = context.environment.path("TMPDIR").unwrap_or_else(|| "/tmp".into());
            above.join(format!("lifeboat-{purpose}-{}", hex::encode(&random_bytes::<6>())))
        });
        let made = DirBuilder::new().mode(0o700).create(&path).and_then(|()| fs::canonicalize(&path));
        let path = made.map_err(|error| {
            let text = format!("cannot make the directory {}: {error}", escape::path(&path));
            Failure::new(ErrorKind::Failed, text)
        })?;
        Ok(Self { path, keep: false })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        if !self.keep {
            // If this fails, a few files are left in a temporary directory.
            let _ = fs::remove_dir_all(&self.path);
        }
    }
}
