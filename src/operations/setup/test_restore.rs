//! The first restore: restores some files of each job, and compares them with their sources.
//!
//! A complete restore could take days; `lifeboat drill` tests that. Small files are restored whole. Of a few large ones
//! only the beginning is read, because one may be larger than the temporary directory.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use context::Context;
use context::exit::Failure;
use context::scratch::ScratchDir;
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::error_kind::ErrorKind;
use engine::sys::child::ExitReason;
use engine::sys::child_session::ChildSession;
use engine::sys::command::{ChildInput, CommandOutput};
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, read_bounded};
use engine::text::{escape, format};
use machine::model;
use monitoring::health::record::TaskHistoryStore;
use serde_json::Value;

use crate::setup::invoke::{invocation, run_self};

/// Maximum number of files per job, and maximum size of each.
const FILES_MAX: usize = 100;
const FILE_MAX_BYTES: u64 = 4 << 20;
/// Maximum number of larger files per job.
const LARGE_FILES_MAX: usize = 3;

fn marker_path(state: &Path) -> PathBuf {
    state.join("first-restore")
}

/// Whether a restore was compared on this machine before.
pub(crate) fn is_done(state: &Path) -> bool {
    marker_path(state).exists()
}

pub(crate) fn compare(context: &Context) -> Result<(), Failure> {
    let (state, settings) = (context.state_dir()?, context.settings()?);
    let (mut read_count, mut same_count, mut same_prefix_count) = (0, 0, 0);
    for (name, job) in &settings.job {
        let job_args = ["--job", name, "--repo", settings.repository_of(job).unwrap_or_default()];
        let backup = TaskHistoryStore::open(&state).load("backup", name).and_then(|record| record.done);
        let backup_start = backup.map_or(0, |backup| backup.began.seconds);
        let (small, large) = sample_files(&job_args, context)?;
        read_count += (small.len() + large.len()) as u64;
        if small.is_empty() && large.is_empty() {
            let result = CheckResult::not_checked("its backup has no file that could be compared");
            context
                .output
                .warning(&CheckRecord::optional(format!("a restore of {name}"), result).to_string());
        }
        if !small.is_empty() {
            let scratch = restore(&job_args, &small, context)?;
            for file in &small {
                let restored_bytes =
                    read_bounded(&scratch.path.join(file.trim_start_matches('/')), FILE_MAX_BYTES)?;
                let source = read_bounded(Path::new(file), FILE_MAX_BYTES).ok();
                same_count += u64::from(is_same(file, source, &restored_bytes, backup_start)?);
            }
        }
        for file in &large {
            let cat = invocation(arguments(&["cat", &format!("latest:{file}")], &job_args), context)?;
            let restored_bytes = read_prefix(ChildSession::start_without_stdin(&cat, context.interrupt()?)?);
            let restored_bytes =
                restored_bytes.map_err(|error| SysError::at("restore", Path::new(file), error))?;
            same_prefix_count += u64::from(is_same(
                file,
                File::open(file).and_then(read_prefix).ok(),
                &restored_bytes,
                backup_start,
            )?);
        }
    }
    let files = |count| format::pluralize(count, "file", "files");
    let compared = "restored and compared with the source: all the same";
    let text = match (same_count, same_prefix_count) {
        _ if read_count == 0 => {
            return Err(Failure::new(ErrorKind::Failed, "the backup has no file that could be compared")
                .hint(
                    "mount the sources, or correct `sources` and `exclude` in lifeboat.toml; then run `lifeboat backup --all` and `lifeboat setup`",
                ));
        }
        (0, 0) => {
            format!(
                "{} read back and verified; none has an unchanged source to compare with",
                files(read_count)
            )
        }
        (_, 0) => format!("{} {compared}", files(same_count)),
        _ => format!(
            "{} {compared} (of large files, the first {})",
            files(same_count + same_prefix_count),
            format::size(FILE_MAX_BYTES)
        ),
    };
    context.output.note(&text);
    Ok(atomic_write(&marker_path(&state), b"")?)
}

fn arguments(command: &[&str], job_args: &[&str]) -> Vec<OsString> {
    command.iter().chain(job_args).map(OsString::from).collect()
}

fn read_prefix(contents: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    contents.take(FILE_MAX_BYTES).read_to_end(&mut bytes).map(|_| bytes)
}

fn restore(job_args: &[&str], files: &[String], context: &Context) -> Result<ScratchDir, Failure> {
    let scratch = ScratchDir::create(None, "setup", context)?;
    let mut args = arguments(&["restore", "latest"], job_args);
    args.extend(["--target".into(), scratch.path.clone().into()]);
    args.extend(files.iter().flat_map(|file| ["--include".into(), escape::glob(file).into()]));
    let restored = run_self(args, ChildInput::Nothing, false, context)?;
    // The scratch directory may not hold every attribute. The contents decide.
    if restored.exit != ExitReason::Exited(ErrorKind::Partial.exit_status().into()) {
        ensure_success(restored, "restore")?;
    }
    Ok(scratch)
}

/// False for a dump, and for a `file` that may have changed since the backup `backup_start`. Other differences are errors.
fn is_same(
    file: &str,
    source: Option<Vec<u8>>,
    restored_bytes: &[u8],
    backup_start: i64,
) -> Result<bool, Failure> {
    let is_same = source.as_deref() == Some(restored_bytes);
    // The times of a disk do not show that it was written to.
    if !is_same && fs::metadata(file).is_ok_and(|now| now.is_file() && now.ctime() < backup_start) {
        let text = format!("{} was restored with different contents", escape::text(file));
        return Err(Failure::new(ErrorKind::Damage, text));
    }
    Ok(is_same)
}

pub(crate) fn ensure_success(output: CommandOutput, verb: &str) -> Result<CommandOutput, Failure> {
    if output.is_success() {
        Ok(output)
    } else {
        Err(Failure::new(ErrorKind::Failed, format!("lifeboat {verb} {}", output.describe())))
    }
}

/// Some small and some large files of the newest backup, evenly spread over the first part of its listing.
fn sample_files(job_args: &[&str], context: &Context) -> Result<(Vec<String>, Vec<String>), Failure> {
    let args = arguments(&["ls", "latest", "--recursive", "--json"], job_args);
    let listed = ensure_success(run_self(args, ChildInput::Nothing, false, context)?, "ls")?.text();
    let file = |line: &str| {
        // The last line may be incomplete.
        let row: Value = serde_json::from_str(line).ok()?;
        let is_unusable = row["path_base64"].is_string() || row["fault"].is_string();
        let path = row["path"].as_str().filter(|_| row["type"] == "file" && !is_unusable)?;
        // The system's state is there even if all the sources are missing.
        let path = Some(path).filter(|path| !Path::new(path).starts_with(model::DIRECTORY))?;
        Some((path.to_owned(), row["size"].as_u64()?))
    };
    let (small, large) = listed.lines().filter_map(file).partition(|(_, size)| *size <= FILE_MAX_BYTES);
    let spread = |files: Vec<(String, u64)>, count: usize| {
        let stride = files.len().div_ceil(count).max(1);
        files.into_iter().step_by(stride).map(|(path, _)| path).collect()
    };
    Ok((spread(small, FILES_MAX), spread(large, LARGE_FILES_MAX)))
}
