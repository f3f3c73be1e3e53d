//! Loads a machine's state: from a snapshot, from a file, or from the live system; and writes a capture.

use std::ffi::OsString;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use config::values::parse_snapshot;
use engine::base::error_kind::ErrorKind;
use engine::base::limits;
use engine::base::role::Role;
use engine::browse::browse_context::BrowseContext;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::repo::snapshot::choose::name::SnapshotName;
use engine::sys::file::{atomic_write, read_text};
use engine::sys::parallel;
use engine::text::escape;
use machine::capture::{CaptureOptions, SystemCapture, capture};
use machine::model::{FILE_NAME, SystemState};

use crate::Context;
use crate::exit::Failure;
use crate::opening;
use crate::selection::{self, FilterArgs};

/// A machine's state: from a snapshot, a file, or a live system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SystemStateSource {
    Snapshot(SnapshotName),
    /// A state file, or a directory that contains one.
    File(PathBuf),
    /// The current state of the system below this directory.
    Live(PathBuf),
}

/// Parses `live`, `live:DIR`, a snapshot or a path. A path must contain a slash or end in `.json`.
pub fn parse_state(text: OsString) -> Result<SystemStateSource, String> {
    let Some(word) = text.to_str() else { return Ok(SystemStateSource::File(text.into())) };
    match word.strip_prefix("live") {
        Some("") => return Ok(SystemStateSource::Live("/".into())),
        Some(rest) if rest.starts_with(':') => {
            let directory = if rest == ":" { "/" } else { &rest[1..] };
            return Ok(SystemStateSource::Live(directory.into()));
        }
        _ => {}
    }
    match parse_snapshot(word) {
        Ok(name) => Ok(SystemStateSource::Snapshot(name)),
        Err(_) if word.contains('/') || word.ends_with(".json") => Ok(SystemStateSource::File(word.into())),
        Err(error) => {
            let message = "a state is `live`, `live:DIR`, a file (write ./NAME), or a snapshot";
            Err(format!("{message}; {error}"))
        }
    }
}

/// Reads or captures the state, and returns it with a label such as `snapshot 1f3a9c7e of web1`.
pub fn load(
    source: &SystemStateSource,
    filter: &FilterArgs,
    context: &Context,
) -> Result<(SystemState, String), Failure> {
    match source {
        SystemStateSource::Snapshot(name) => from_snapshot(name, filter, context),
        SystemStateSource::File(path) => Ok((from_file(path)?, path.to_string_lossy().into_owned())),
        SystemStateSource::Live(root) => {
            let captured = capture_live(root, None, false, context)?;
            let label =
                if root == Path::new("/") { "live".to_owned() } else { format!("live:{}", root.display()) };
            Ok((captured.state, label))
        }
    }
}

/// Captures the system below `root`.
pub fn capture_live(
    root: &Path,
    timeout: Option<Duration>,
    keeps_luks_headers: bool,
    context: &Context,
) -> Result<SystemCapture, Failure> {
    let mut options = CaptureOptions {
        root: root.to_owned(),
        keeps_luks_headers,
        ..CaptureOptions::new(context.clock.now())
    };
    options.timeout = timeout.unwrap_or(options.timeout);
    let progress = context.output.progress();
    let captured = capture(&options, context.interrupt()?, &*progress)?;
    progress.finish();
    if context.interrupt()?.is_set() {
        Err(Failure::new(ErrorKind::Interrupted, "interrupted while capturing the system state"))
    } else {
        Ok(captured)
    }
}

/// Reads a state file; `path` may also be a directory written by `system capture`.
pub fn from_file(path: &Path) -> Result<SystemState, Failure> {
    let state_file = path.join(FILE_NAME);
    let path = if path.is_dir() { state_file.as_path() } else { path };
    let text = read_text(path, limits::SYSTEM_STATE_MAX_BYTES).map_err(|error| {
        Failure::from_error(ErrorKind::Usage, &error).hint("create one with `lifeboat system capture`")
    })?;
    SystemState::from_json(text.as_bytes(), &escape::path(path)).map_err(Failure::from)
}

/// Reads the state that `backup --system` stored in a snapshot.
fn from_snapshot(
    name: &SnapshotName,
    filter: &FilterArgs,
    context: &Context,
) -> Result<(SystemState, String), Failure> {
    let repository = opening::with_role(context, None, Role::Restorer, "reading the system's state")?;
    let indexed = repository.load_for_reading(OpenPurpose::Other)?;
    let progress = context.output.progress();
    let browse_context = BrowseContext {
        repository: &indexed,
        monitor: &*progress,
        interrupt: context.interrupt()?,
        threads: parallel::worker_count(0),
    };
    let snapshot = selection::choose(context, &browse_context, name, filter)?;
    let state = read(&browse_context, &snapshot);
    progress.finish();
    let id = snapshot.id.to_string();
    let label = format!("snapshot {} of {}", id.get(..8).unwrap_or(&id), snapshot.host);
    Ok((state?, label))
}

fn read(browse_context: &BrowseContext<'_>, snapshot: &Snapshot) -> Result<SystemState, Failure> {
    let id = snapshot.id.to_string();
    let Some(attachment) = snapshot.attachments.iter().find(|one| one.kind == KIND_SYSTEM) else {
        let message = format!("snapshot {id} has no system state");
        let has_state = |other: &Snapshot| other.attachments.iter().any(|one| one.kind == KIND_SYSTEM);
        let hint = selection::suggest_other(browse_context.repository.repository(), has_state)
            .unwrap_or_else(|| {
                "it is captured by `backup --system`, or with `system = true` in the job".to_owned()
            });
        return Err(Failure::new(ErrorKind::Failed, message).hint(hint));
    };
    if let Some(fault) = &attachment.fault {
        let message = format!("snapshot {id} has no complete system state: {fault}");
        return Err(Failure::new(ErrorKind::Failed, message).hint("choose another snapshot"));
    }
    let state_path = format!("{}/{FILE_NAME}", attachment.path);
    let path = SnapPath::parse(state_path.as_bytes())?;
    let mut bytes =
        BoundedWriter { bytes: Vec::new(), remaining_bytes: limits::SYSTEM_STATE_MAX_BYTES as usize };
    cat(browse_context, snapshot, &path, &mut bytes)?;
    SystemState::from_json(&bytes.bytes, &format!("{id}:{state_path}")).map_err(Failure::from)
}

/// An in-memory writer with a size limit.
struct BoundedWriter {
    bytes: Vec<u8>,
    remaining_bytes: usize,
}

impl Write for BoundedWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.remaining_bytes = self
            .remaining_bytes
            .checked_sub(bytes.len())
            .ok_or_else(|| io::Error::other("it exceeds the size limit for a system state"))?;
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Writes the document and the captured files into an empty directory.
pub fn write_directory(path: &Path, captured: &mut SystemCapture) -> Result<(), Failure> {
    let io_failure = |what: &str, path: &Path, error: &std::io::Error| {
        Failure::new(ErrorKind::Failed, format!("cannot {what} {}: {error}", escape::path(path)))
    };
    let create_dir = |path: &Path| {
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(path);
        created.map_err(|error| io_failure("create the directory", path, &error))
    };
    create_dir(path)?;
    let mut entries = fs::read_dir(path).map_err(|error| io_failure("list", path, &error))?;
    if entries.next().is_some() {
        return Err(Failure::usage(format!("{} is not empty", escape::path(path)))
            .hint("specify a new directory, so that it contains only one capture"));
    }
    captured.state.files = captured.files.iter().map(|kept| kept.file.clone()).collect();
    for captured_file in &captured.files {
        let destination = path.join(&captured_file.file.path);
        create_dir(destination.parent().unwrap_or(path))?;
        atomic_write(&destination, &captured_file.bytes)?;
    }
    // Write the state file last, so that its presence means the directory is complete.
    Ok(atomic_write(&path.join(FILE_NAME), &captured.state.to_json()?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_mean_what_their_looks_say() {
        let parse = |text: &str| parse_state(text.into());
        assert_eq!(parse("live"), Ok(SystemStateSource::Live("/".into())));
        assert_eq!(parse("live:/mnt"), Ok(SystemStateSource::Live("/mnt".into())));
        assert_eq!(parse("a.json"), Ok(SystemStateSource::File("a.json".into())));
        assert_eq!(parse("./live"), Ok(SystemStateSource::File("./live".into())));
        for name in ["latest@web1", "latest@web1/nightly", "2026-12-01"] {
            assert!(matches!(parse(name), Ok(SystemStateSource::Snapshot(_))), "{name}");
        }
        assert!(parse("lively").unwrap_err().contains("live:DIR"));
    }
}
