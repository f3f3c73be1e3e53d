//! Runs checks after a restore, retrying each until it passes or times out.

use std::fs::File;
use std::io::{self, Read};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use engine::browse::browse_context::root_of;
use engine::browse::diff::{DiffEntry, DiffKind, DiffOptions};
use engine::browse::diff_live::{LiveScope, diff_live};
use engine::browse::path::SnapPath;
use engine::browse::pipe::with_contents;
use engine::browse::walk::look_up;
use engine::filter::EntryPatterns;
use engine::repo::snapshot::Snapshot;
use engine::repo::tree::EntryKind;
use engine::sys::exact_path::bytes_of;
use engine::sys::http::{HttpClient, HttpOptions, HttpRequest};
use engine::sys::namespace;

use crate::plan::apply::commands::StepRunner;
use crate::plan::apply::context::ApplyContext;
use crate::plan::error::StepError;
use crate::plan::files::{new_browse_context, path_under_root};
use crate::plan::probe::{PathPair, VerifyProbe, VerifyStep};
use crate::plan::sandbox::SandboxNamespaces;

/// The delay between attempts.
const RETRY_DELAY: Duration = Duration::from_millis(500);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum bytes of a file that are searched for the expected text.
const FILE_MAX_BYTES: u64 = 64 << 20;
const OUTPUT_SHOWN_CHARS: usize = 200;
/// Buffer size for comparing files.
const COMPARE_BUFFER_BYTES: usize = 64 << 10;
/// Maximum differences listed.
const LISTED_MAX: usize = 5;

/// Repeats a check until it succeeds or times out.
pub(crate) fn verify(runner: &StepRunner<'_>, verify: &VerifyStep) -> Result<(), StepError> {
    let context = runner.shared.context;
    let deadline = Instant::now() + Duration::from_secs(verify.within_seconds);
    loop {
        match run_probe(runner, &verify.probe) {
            Err(StepError::Failed { why, .. }) if Instant::now() < deadline => {
                if context.interrupt.is_set() {
                    return Err(StepError::Interrupted);
                }
                context.monitor.event(engine::base::monitor::MonitorEvent::Detail(&why));
                thread::sleep(RETRY_DELAY);
            }
            result => return result,
        }
    }
}

fn run_probe(runner: &StepRunner<'_>, probe: &VerifyProbe) -> Result<(), StepError> {
    let (context, namespaces) = (runner.shared.context, runner.namespaces.as_deref());
    let root = &context.plan.content.target.root;
    match probe {
        VerifyProbe::Command { command, expect, contains } => {
            let output = runner.run_checked(command)?;
            check_output(&command.display(), &output.text(), expect.as_deref(), contains.as_deref())
        }
        VerifyProbe::Http { url, status, contains } => {
            in_sandbox_network(namespaces, || probe_http(url, *status, contains.as_deref()))
        }
        VerifyProbe::Port { host, port } => in_sandbox_network(namespaces, || probe_port(host, *port)),
        VerifyProbe::File { path, contains, min_bytes } => {
            probe_file(root, path, contains.as_deref(), *min_bytes)
        }
        VerifyProbe::Checksum { paths, exclude } => compare_all(runner, paths, exclude),
    }
}

/// Checks that `text`, the output of `source`, equals `expect` and includes `contains`.
fn check_output(
    source: &str,
    text: &str,
    expect: Option<&str>,
    contains: Option<&str>,
) -> Result<(), StepError> {
    let mismatch = match (expect, contains) {
        (Some(expect), _) if expect.trim() != text.trim() => format!("not {expect:?}"),
        (_, Some(contains)) if !text.contains(contains) => format!("which does not contain {contains:?}"),
        _ => return Ok(()),
    };
    Err(StepError::failed(format!("{source} returned {:?}, {mismatch}", truncate_output(text))))
}

/// Truncates output for use in an error message.
fn truncate_output(text: &str) -> String {
    text.trim().chars().take(OUTPUT_SHOWN_CHARS).collect()
}

/// Runs `act` on a thread that uses the sandbox's network, if there is one.
fn in_sandbox_network<T: Send>(
    namespaces: Option<&SandboxNamespaces>,
    act: impl FnOnce() -> Result<T, StepError> + Send,
) -> Result<T, StepError> {
    let Some(namespaces) = namespaces else { return act() };
    let pid = namespaces.network_pid();
    let joined = thread::scope(|scope| {
        let handle = scope.spawn(move || {
            namespace::enter_network(pid)?;
            act()
        });
        handle.join()
    });
    joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

fn probe_http(url: &str, status: Option<u16>, contains: Option<&str>) -> Result<(), StepError> {
    let client = HttpClient::new(HttpOptions::default())?;
    let response = client.send(&HttpRequest::new("GET", url))?;
    if status.map_or(response.is_success(), |status| response.status == status) {
        return check_output(url, &response.text(), None, contains);
    }
    let expected_status = status.map_or("200 to 299".to_owned(), |status| status.to_string());
    let body_excerpt = truncate_output(&response.text());
    Err(StepError::failed(format!(
        "{url} returned status {}, not {expected_status}: {body_excerpt:?}",
        response.status
    )))
}

fn probe_port(host: &str, port: u16) -> Result<(), StepError> {
    let failed =
        |error: io::Error| StepError::failed(format!("cannot connect to {host} port {port}: {error}"));
    let addresses = (host, port).to_socket_addrs().map_err(failed)?;
    let mut last_error = io::Error::other("the host name does not resolve to an address");
    for address in addresses {
        match TcpStream::connect_timeout(&address, CONNECT_TIMEOUT) {
            Ok(_) => return Ok(()),
            Err(error) => last_error = error,
        }
    }
    Err(failed(last_error))
}

fn probe_file(
    root: &str,
    path: &str,
    contains: Option<&str>,
    min_bytes: Option<u64>,
) -> Result<(), StepError> {
    let full_path = path_under_root(root, path);
    let failed = |why: String| StepError::failed(format!("{}: {why}", full_path.display()));
    let stat = std::fs::symlink_metadata(&full_path).map_err(|error| failed(error.to_string()))?;
    if let Some(least) = min_bytes.filter(|least| stat.len() < *least) {
        return Err(failed(format!("it has {} bytes, fewer than {least}", stat.len())));
    }
    let Some(contains) = contains else { return Ok(()) };
    if !stat.is_file() {
        return Err(failed("it is not a regular file".into()));
    }
    let mut text = Vec::new();
    let read =
        std::fs::File::open(&full_path).and_then(|file| file.take(FILE_MAX_BYTES).read_to_end(&mut text));
    read.map_err(|error| failed(error.to_string()))?;
    if String::from_utf8_lossy(&text).contains(contains) {
        Ok(())
    } else {
        Err(failed(format!("it does not contain {contains:?}")))
    }
}

fn compare_all(runner: &StepRunner<'_>, paths: &[PathPair], exclude: &[String]) -> Result<(), StepError> {
    let snapshot = runner.snapshot()?;
    let mut differences: Vec<String> = Vec::new();
    for pair in paths {
        compare(runner.shared.context, &snapshot, pair, exclude, &mut differences)?;
    }
    if differences.is_empty() {
        return Ok(());
    }
    let more = match differences.len().saturating_sub(LISTED_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    differences.truncate(LISTED_MAX);
    Err(StepError::failed(format!("different from the snapshot: {}{more}", differences.join(", "))))
}

/// Compares one path byte for byte, ignoring extra files in the target.
fn compare(
    context: &ApplyContext<'_>,
    snapshot: &Snapshot,
    pair: &PathPair,
    exclude: &[String],
    differences: &mut Vec<String>,
) -> Result<(), StepError> {
    let browse_context = new_browse_context(context.indexed, context.interrupt);
    let path = SnapPath::parse(bytes_of(&pair.from))?;
    let target_path = path_under_root(&context.plan.content.target.root, &*pair.to);
    let is_same = match look_up(&browse_context, &root_of(snapshot)?, &path)? {
        Some(entry) if entry.kind == EntryKind::File => {
            with_contents(&browse_context, snapshot, &path, |contents| has_contents(&target_path, contents))?
        }
        Some(entry) if entry.kind == EntryKind::Symlink => {
            std::fs::read_link(&target_path).ok().map(|to| to.into_os_string().into_encoded_bytes())
                == entry.target
        }
        Some(entry) if entry.kind != EntryKind::Dir => true,
        _ => {
            // Attachments are never restored as files.
            let exclude = [exclude, &["/.lifeboat".to_owned()]].concat();
            // Invalid patterns were rejected when the plan was built.
            let excluded = EntryPatterns::new(&exclude).unwrap_or_default();
            let options = DiffOptions { contents_only: true, is_brief: false };
            let mut on_change = |change: DiffEntry| {
                let is_dir = change.old_type == Some(EntryKind::Dir);
                let is_excluded = excluded.covers(change.path.as_bytes(), 0, is_dir);
                if change.change != DiffKind::Added && !is_excluded {
                    differences.push(change.path);
                }
                Ok(())
            };
            diff_live(
                &browse_context,
                snapshot,
                (&path, &target_path),
                LiveScope::Everything,
                options,
                &mut on_change,
            )?;
            true
        }
    };
    differences.extend((!is_same).then(|| target_path.display().to_string()));
    Ok(())
}

/// Whether the file at `path` has exactly these `contents`.
fn has_contents(path: &Path, contents: &mut dyn Read) -> io::Result<bool> {
    let is_file = std::fs::symlink_metadata(path).is_ok_and(|stat| stat.is_file());
    let Some(mut file) = is_file.then(|| File::open(path).ok()).flatten() else { return Ok(false) };
    let (mut expected, mut actual) = (vec![0; COMPARE_BUFFER_BYTES], vec![0; COMPARE_BUFFER_BYTES]);
    loop {
        let len = contents.read(&mut expected)?;
        if len == 0 {
            return Ok(matches!(file.read(&mut actual), Ok(0)));
        }
        if file.read_exact(&mut actual[..len]).is_err() || expected[..len] != actual[..len] {
            return Ok(false);
        }
    }
}
