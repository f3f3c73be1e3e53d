//! Guards the file that an option such as `--output` names, for the commands that may write it more than once.
//!
//! A script writes the same report every night, so earlier output is replaced without a question. Any other contents
//! may be the only copy of somebody's work. Commands that never replace a file create it exclusively instead.

use std::fs;
use std::path::{Path, PathBuf};

use engine::sys::error::SysError;
use engine::sys::file::{absolute, read_bounded, read_json, write_json};
use engine::text::escape;

use crate::Context;
use crate::consent::{Question, require};
use crate::exit::Failure;

/// A longer file is not read to find out whether it is a report.
const TEXT_MAX_BYTES: u64 = 64 << 20;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct OutputGuard {
    /// Replace the output file, whatever it holds
    ///
    /// Without this, only earlier output of this command is replaced without a question.
    #[arg(long)]
    pub force: bool,
}

impl OutputGuard {
    /// Succeeds if `path` may be replaced. `is_earlier_output` is called only for a regular file with contents.
    pub fn check(
        &self,
        path: &Path,
        is_earlier_output: impl FnOnce(&Path) -> bool,
        context: &Context,
    ) -> Result<(), Failure> {
        let has_contents = fs::metadata(path).is_ok_and(|found| found.is_file() && found.len() > 0);
        if self.force || !has_contents || is_earlier_output(path) {
            return Ok(());
        }
        // Behind a symbolic link, it is another file that would be lost.
        let file = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
        let summary =
            format!("{} has contents that this command is not known to have written", escape::path(&file));
        let question =
            Question { summary, items: Vec::new(), total: 0, prompt: "Overwrite it?", option: "--force" };
        require(context, &question)
    }

    /// Writes a text for people. They may edit it, so it counts as earlier output only while it has the hash that the
    /// state directory has recorded for `path`.
    pub fn write_text(&self, path: &Path, text: &str, context: &Context) -> Result<(), Failure> {
        let (receipt, hash) = (receipt_path(path, context)?, blake3::hash(text.as_bytes()).to_string());
        let is_unedited = |path: &Path| {
            let present = read_bounded(path, TEXT_MAX_BYTES).map(|bytes| blake3::hash(&bytes).to_string());
            present
                .is_ok_and(|present| present == hash || read_json::<String>(&receipt, 1024) == Some(present))
        };
        self.check(path, is_unedited, context)?;
        fs::write(path, text).map_err(|error| SysError::at("write", path, error))?;
        // Without the receipt, the next run only asks.
        let _ = write_json(&receipt, &hash);
        Ok(())
    }
}

fn receipt_path(path: &Path, context: &Context) -> Result<PathBuf, Failure> {
    let name = blake3::hash(absolute(path).as_os_str().as_encoded_bytes());
    Ok(context.state_dir()?.join("outputs").join(name.to_string()))
}
