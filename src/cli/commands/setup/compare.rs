//! The first restore: restores some files of each job, and compares them with their sources.
//!
//! A complete restore could take days; `lifeboat drill` rehearses that.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::base::error_kind::ErrorKind;
use crate::cli::commands::setup::call::call;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::scratch::Scratch;
use crate::health::record::Records;
use crate::sys::child::Ending;
use crate::sys::command::{Finished, Input};
use crate::sys::file::{atomic_write, read_bounded};
use crate::text::{escape, format};

/// Maximum number of files per job, and maximum size of each.
const FILES_MAX: usize = 100;
const FILE_MAX_BYTES: u64 = 4 << 20;

fn mark(state: &Path) -> PathBuf {
    state.join("first-restore")
}

/// Whether a restore was compared on this machine before.
pub fn is_done(state: &Path) -> bool {
    mark(state).exists()
}

pub fn compare(context: &Context) -> Result<(), Failure> {
    let state = context.state_dir()?;
    let mut same = 0;
    let settings = context.settings()?;
    for (name, job) in &settings.job {
        let repository = settings.repository_of(job).unwrap_or_default();
        let files = some_files(name, repository, context)?;
        let backup = Records::open(&state).load("backup", name).and_then(|record| record.done);
        let began = backup.map_or(0, |backup| backup.began.seconds);
        let scratch = Scratch::create(None, "setup", context)?;
        if files.is_empty() {
            continue;
        }
        let mut words = ["restore", "latest", "--job", name, "--repo", repository, "--target"]
            .map(OsString::from)
            .to_vec();
        words.push(scratch.path.clone().into());
        words.extend(files.iter().flat_map(|file| ["--include".into(), escape::glob(file).into()]));
        let restored = call(words, Input::Nothing, false, context)?;
        // The scratch directory may not hold every attribute. The contents decide.
        if restored.ending != Ending::Exited(ErrorKind::Partial.exit_status().into()) {
            done(restored, "restore")?;
        }
        for file in &files {
            let back = read_bounded(&scratch.path.join(file.trim_start_matches('/')), FILE_MAX_BYTES)?;
            let is_changed = |now: fs::Metadata| now.ctime() >= began;
            match read_bounded(Path::new(file), FILE_MAX_BYTES) {
                Ok(source) if source == back => same += 1,
                // Skip files that were changed or removed since the backup began.
                _ if fs::metadata(file).map_or(true, is_changed) => {}
                _ => {
                    let text = format!("{} was restored with different contents", escape::text(file));
                    return Err(Failure::new(ErrorKind::Damage, text));
                }
            }
        }
    }
    if same == 0 {
        return Err(Failure::new(ErrorKind::Failed, "there was no file that could be compared"));
    }
    let count = format::counted(same, "file", "files");
    context.output.note(&format!("\n{count} restored and compared with the source: all the same"));
    Ok(atomic_write(&mark(&state), b"")?)
}

pub fn done(finished: Finished, verb: &str) -> Result<Finished, Failure> {
    if finished.is_success() {
        Ok(finished)
    } else {
        Err(Failure::new(ErrorKind::Failed, format!("lifeboat {verb} {}", finished.describe())))
    }
}

/// Some files of the newest backup of `job`, evenly spread over the first part of its listing.
fn some_files(job: &str, repository: &str, context: &Context) -> Result<Vec<String>, Failure> {
    let words = ["ls", "latest", "--job", job, "--repo", repository, "--recursive", "--json"]
        .map(Into::into)
        .to_vec();
    let listed = done(call(words, Input::Nothing, false, context)?, "ls")?.text();
    let path = |line: &str| {
        // The last line may be incomplete.
        let row: Value = serde_json::from_str(line).ok()?;
        let is_fit = row["type"] == "file" && row["size"].as_u64()? <= FILE_MAX_BYTES;
        let is_odd = row["path_base64"].is_string() || row["fault"].is_string();
        row["path"].as_str().filter(|_| is_fit && !is_odd).map(str::to_owned)
    };
    let files: Vec<String> = listed.lines().filter_map(path).collect();
    let every = files.len().div_ceil(FILES_MAX).max(1);
    Ok(files.into_iter().step_by(every).collect())
}
