//! A command's temporary directory, removed with its contents on drop.

use std::fs::{self, DirBuilder};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use engine::base::error_kind::ErrorKind;
use engine::base::hex;
use engine::base::warnings;
use engine::crypto::derive::random_bytes;
use engine::sys::error::SysResult;
use engine::sys::target::TargetRoot;
use engine::text::escape;

use crate::Context;
use crate::exit::Failure;

pub struct ScratchDir {
    pub path: PathBuf,
    /// Keep the directory on drop.
    pub keep: bool,
}

impl ScratchDir {
    /// Creates the directory `explicit_path`, which must not exist, or a new one for `purpose` below $TMPDIR.
    pub fn create(explicit_path: Option<PathBuf>, purpose: &str, context: &Context) -> Result<Self, Failure> {
        let path = explicit_path.unwrap_or_else(|| {
            let parent = context.environment.path("TMPDIR").unwrap_or_else(|| "/tmp".into());
            parent.join(format!("lifeboat-{purpose}-{}", hex::encode(&random_bytes::<6>())))
        });
        let created = DirBuilder::new().mode(0o700).create(&path).and_then(|()| fs::canonicalize(&path));
        let path = created.map_err(|error| {
            let text = format!("cannot create the directory {}: {error}", escape::path(&path));
            Failure::new(ErrorKind::Failed, text)
        })?;
        Ok(Self { path, keep: false })
    }
}

impl Drop for ScratchDir {
    fn drop(&mut self) {
        if !self.keep {
            // It may hold restored files, or the passphrase of a kit.
            let removed = remove(&self.path);
            warnings::record(removed, "remove that temporary directory manually");
        }
    }
}

/// Unlike `fs::remove_dir_all`, this also removes restored directories that are read-only.
fn remove(path: &Path) -> SysResult<()> {
    let Some((parent, name)) = path.parent().zip(path.file_name()).filter(|_| path.exists()) else {
        return Ok(());
    };
    TargetRoot::open(parent)?.root().remove_tree(name.as_encoded_bytes())
}
