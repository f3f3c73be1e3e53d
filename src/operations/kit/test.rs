//! Proves that a kit is sufficient.
//!
//! The program in the archive does the work, in an environment with nothing but the unpacked files. It opens the kit as
//! a person would, and is then called again with the unpacked directory, to read a file of each job. That program may
//! be an old one, so only its structured output is interpreted, never its messages.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use config::environment;
use context::Context;
use context::browsing::BrowseSession;
use context::exit::Failure;
use context::published::{CONFIG_NAME, RUNBOOKS_DIR};
use context::scratch::ScratchDir;
use context::selection::{own_host, path_of};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::browse::error::BrowseError;
use engine::browse::row::EntryRow;
use engine::browse::{cat, ls};
use engine::repo::hosts::moves;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::choose::series;
use engine::repo::tree::EntryKind;
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::file::atomic_write;
use engine::text::escape;
use machine::model;
use recovery::runbook::library;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::kit::gaps::{self, BackedUpJob, KitLimitation};
use crate::kit::needs::{local_runbooks, needed_secrets};
use crate::kit::open::{read_manifest, with_first_reachable};
use crate::kit::record::OPENS_BUT;
use crate::kit::{
    KIT_DIR, KitArchive, KitManifest, KitRecord, PASSPHRASE_FILE, PROGRAM, RCLONE_PROGRAM, REMOTES_FILE,
    SITE_DIR, key, not_covered_warning, rclone, site, stores,
};
use crate::kit_secrets::KitSecrets;

/// Maximum output captured from the program under test.
const OUTPUT_MAX_BYTES: usize = 16 << 20;

/// The document with the schema `lifeboat.kit-test/1`.
#[derive(Default, Serialize, Deserialize)]
pub struct KitTestReport {
    pub schema: String,
    pub read: Vec<SampledFile>,
    pub problems: Vec<String>,
    #[serde(default)]
    pub cannot: Vec<KitLimitation>,
    /// The parts of the test that could not run.
    #[serde(default)]
    pub not_checked: Vec<CheckRecord>,
    /// Whether the kit opens each store by itself.
    #[serde(default)]
    pub stores: Vec<CheckRecord>,
    /// The slot that opened the repository, and the jobs that have snapshots. Earlier releases report neither.
    pub slot: Option<String>,
    pub series: Option<Vec<BackedUpJob>>,
    /// The files that opening the kit has restored.
    #[serde(skip)]
    restored: Vec<PathBuf>,
}

impl KitTestReport {
    /// True if all required checks ran and found no problem.
    pub fn is_sufficient(&self) -> bool {
        self.problems.is_empty()
            && !self.not_checked.iter().chain(&self.stores).any(CheckRecord::prevents_success)
    }
}

#[derive(Serialize, Deserialize)]
pub struct SampledFile {
    /// The host and job, in human-readable form.
    pub job: String,
    pub file: String,
    pub bytes: u64,
}

/// Tests `archive`, or else the last kit of this machine. A secret that it lacks is a problem only if `requires_secrets`.
pub fn test(
    archive: Option<PathBuf>,
    shares_file: Option<&Path>,
    requires_secrets: bool,
    context: &Context,
) -> Result<KitTestReport, Failure> {
    let archive = archive.or_else(|| Some(KitRecord::read(context)?.archive)).ok_or_else(|| {
        Failure::usage("no kit has been created on this machine")
            .hint("create one with `lifeboat kit create`, or specify an archive")
    })?;
    if archive.is_dir() && requires_secrets {
        Err(Failure::usage("--require-secrets needs the kit's archive, not its directory"))
    } else if archive.is_dir() {
        let manifest = read_manifest(&archive, context)?;
        // A record of damage would reach only the store that is read, and its other replicas may be intact.
        let records_damage = context.global.repo.is_none() && manifest.urls.len() == 1;
        with_first_reachable(&manifest, &archive, context, |_, context| {
            read_sample_files(records_damage, context)
        })
    } else {
        let mut report = test_in_sandbox(&archive, shares_file, context)?;
        if requires_secrets && report.cannot.iter().any(KitLimitation::is_sealable) {
            report.problems.push("the kit lacks secrets that channels or runbooks need".into());
        }
        Ok(report)
    }
}

/// Opens a kit that this program has just made, in an empty environment. The kit's copy of the program is not run,
/// because hardened machines mount the temporary directory noexec.
pub(crate) fn test_open(archive: &Path, passphrase: &SecretText, context: &Context) -> Result<(), Failure> {
    let (scratch, current_exe) = (ScratchDir::create(None, "kit", context)?, environment::current_exe()?);
    let (dir, home) = (scratch.path.join(KIT_DIR), scratch.path.join("home"));
    let unpack = || {
        for entry in tar::Archive::new(File::open(archive)?).entries_with_seek()? {
            let mut entry = entry?;
            if entry.header().mode()? & 0o100 == 0 {
                entry.unpack_in(&scratch.path)?;
            }
        }
        fs::create_dir(&home).and_then(|()| std::os::unix::fs::symlink(&current_exe, dir.join(PROGRAM)))
    };
    unpack().map_err(|error| SysError::at("unpack", archive, error))?;
    if dir.join(REMOTES_FILE).exists()
        && let Ok(program) = context.rclone_options().find_program()
    {
        let link = dir.join(RCLONE_PROGRAM);
        std::os::unix::fs::symlink(program, &link).map_err(|error| SysError::at("create", &link, error))?;
    }
    atomic_write(&dir.join(PASSPHRASE_FILE), passphrase.expose().as_bytes())?;
    run_kit_program::<BootstrapOutput>(&["kit", "open"], &dir, &dir, &home, context)
        .map_err(|refusal| refusal.failure)?;
    let kit = KitArchive::read(archive)?.map(|kit| kit.manifest).unwrap_or_default();
    let is_fault =
        |check: &CheckRecord| check.prevents_success() && check.result.reason() != Some(stores::LACKS_KEYS);
    let failed = check_stores(&kit, (&dir, &home), context).into_iter().find(is_fault);
    failed.map_or(Ok(()), |check| Err(Failure::new(ErrorKind::Failed, check.to_string())))
}

/// Tries each store with the kit in `dir`, which has been opened in `home`.
fn check_stores(kit: &KitManifest, (dir, home): (&Path, &Path), context: &Context) -> Vec<CheckRecord> {
    stores::check_each(kit, context, |url| {
        let report: KitTestReport = run_kit_program(&["kit", "test", "--repo", url], dir, dir, home, context)
            .map_err(|refusal| refusal.failure)?;
        report
            .problems
            .first()
            .map_or(Ok(()), |problem| Err(Failure::new(ErrorKind::Damage, format!("{OPENS_BUT}: {problem}"))))
    })
}

fn test_in_sandbox(
    archive: &Path,
    shares_file: Option<&Path>,
    context: &Context,
) -> Result<KitTestReport, Failure> {
    let scratch = ScratchDir::create(None, "kit", context)?;
    let file = File::open(archive).map_err(|error| SysError::at("read", archive, error))?;
    tar::Archive::new(file).unpack(&scratch.path).map_err(|error| SysError::at("unpack", archive, error))?;
    let dir = scratch.path.join(KIT_DIR);
    let kit = KitArchive::read(archive)?.map(|kit| kit.manifest).unwrap_or_default();
    let passphrase = key::kit_passphrase(&dir, kit.sharing, shares_file, context)?;
    atomic_write(&dir.join(PASSPHRASE_FILE), passphrase.expose().as_bytes())?;
    site::unseal(&dir, &passphrase)?;
    let home = scratch.path.join("home");
    fs::create_dir(&home).map_err(|error| SysError::at("create", &home, error))?;
    let record = KitRecord::for_manifest(&kit, context);
    let result = run_kit_test(&kit, &dir, &home, context);
    // A mistyped passphrase says nothing about the kit.
    if let (Some(record), Err(KitRunError { is_key_error: false, .. })) = (&record, &result)
        && !context.interrupt_flag().is_set()
    {
        record.record_failure(context);
    }
    let mut document = result.map_err(|refusal| refusal.failure)?;
    let has_missing_files = document.series.as_ref().is_some_and(|saved| saved.len() > document.read.len());
    add_gaps(&mut document, &kit, &dir, context)?;
    document.stores = check_stores(&kit, (&dir, &home), context);
    if let Some(record) = record {
        record.record_success(
            document.slot.as_deref(),
            has_missing_files && !document.problems.is_empty(),
            context,
        );
        record.record_stores(&document.stores, context);
        if record.is_outdated(context) {
            let text =
                format!("restore the latest configuration; renew it: {}", record.renewal_command(context));
            document.cannot.push(KitLimitation { kind: "configuration".into(), text });
        }
    }
    Ok(document)
}

/// Why the kit's program has failed.
struct KitRunError {
    failure: Failure,
    is_key_error: bool,
}

impl From<Failure> for KitRunError {
    fn from(failure: Failure) -> Self {
        Self { failure, is_key_error: false }
    }
}

/// The parts of `lifeboat.bootstrap/1` that the test needs.
#[derive(Deserialize)]
struct BootstrapOutput {
    host: Option<String>,
    written: Vec<PathBuf>,
}

/// The part of `lifeboat.snapshots/1` that the test needs.
#[derive(Deserialize)]
struct SnapshotsOutput {
    snapshots: Vec<BackedUpJob>,
}

/// Lets the kit's program open the kit and read a file of each job.
fn run_kit_test(
    kit: &KitManifest,
    dir: &Path,
    home: &Path,
    context: &Context,
) -> Result<KitTestReport, KitRunError> {
    let opened: BootstrapOutput = run_kit_program(&["kit", "open"], dir, dir, home, context)?;
    let mut document: KitTestReport = run_kit_program(&["kit", "test"], dir, dir, home, context)?;
    document.restored.clone_from(&opened.written);
    if opened.host.is_none() {
        document.problems.push("no configuration was published (`lifeboat config publish`)".into());
    }
    document.problems.extend(gaps::unrestored_files(&dir.join(SITE_DIR), &opened.written));
    if let (None, Some(url)) = (&document.series, kit.urls.first()) {
        let args = ["snapshots", "--repo", url, "--passphrase-file"];
        let listed =
            run_kit_program::<SnapshotsOutput>(&args, &dir.join(PASSPHRASE_FILE), dir, home, context);
        document.series = listed.ok().map(|listed| listed.snapshots);
    }
    if document.series.is_none() {
        let result =
            CheckResult::not_checked("the kit's program has not listed the snapshots; renew the kit");
        document.not_checked.push(CheckRecord::required("whether every job has a backup", result));
    }
    Ok(document)
}

/// Adds the jobs that the kit does not restore, and what else it cannot do.
fn add_gaps(
    document: &mut KitTestReport,
    kit: &KitManifest,
    dir: &Path,
    context: &Context,
) -> Result<(), Failure> {
    let path = dir.join(SITE_DIR).join(CONFIG_NAME);
    // Resolve relative paths as in this machine's configuration.
    let config_path = config::locate(context.global.config.as_deref(), &context.environment);
    let parse =
        |text: String| config::parse(&text, config_path.as_ref().unwrap_or(&path), &context.environment);
    let kit_settings = config::read(&path).ok().and_then(|text| parse(text).ok());
    // A new machine gets what is published now, which may be newer than the kit. The local files will be published.
    let restored_config = document.restored.iter().find(|file| file.ends_with(CONFIG_NAME));
    let published = restored_config.and_then(|file| parse(config::read(file).ok()?).ok());
    let kit_settings = kit_settings.or_else(|| published.clone().filter(|_| !path.exists()));
    let is_own_kit = own_host(context)? == kit.host;
    let local = context.settings().ok().filter(|_| is_own_kit);
    let runbook_file =
        document.restored.iter().find(|file| file.parent().is_some_and(|it| it.ends_with(RUNBOOKS_DIR)));
    let runbooks_dir = runbook_file.and_then(|file| file.parent());
    let runbooks = runbooks_dir.into_iter().flat_map(library::load_all);
    let needs = needed_secrets(
        published.as_ref().or(kit_settings.as_ref()).into_iter().chain(local),
        runbooks.chain(local_runbooks(context).into_iter().filter(|_| is_own_kit)),
    );
    let beside = |file: &Path| KitSecrets::beside(file, &context.environment);
    let unsealed = restored_config.map(PathBuf::as_path).or(runbooks_dir).map(|file| beside(file).all());
    let here = beside(config_path.as_ref().unwrap_or(&path));
    document.cannot = gaps::secret_limitations(&needs, (&unsealed.unwrap_or_default(), &here), context);
    document.cannot.extend(kit_settings.iter().flat_map(gaps::database_limitations));
    document.cannot.extend(rclone::limitations(kit));
    if kit_settings.is_none() && path.exists() {
        let result =
            CheckResult::not_checked("this program cannot read the kit's configuration; renew the kit");
        document.not_checked.push(CheckRecord::required("the jobs and secrets of the kit's machine", result));
    }
    if let Err(failure) = context.settings() {
        let result = CheckResult::not_checked(failure.message());
        document.not_checked.push(CheckRecord::optional("the jobs of this machine", result));
    }
    // The kit knows only the jobs that existed when it was made, and this machine may be another one.
    let local_host = own_host(context)?;
    let configurations =
        [(kit.host.as_str(), kit_settings.as_ref()), (local_host.as_str(), context.settings().ok())];
    let (mut missing_jobs, mut uncovered_jobs) = (BTreeSet::new(), BTreeSet::new());
    for (host, settings) in configurations {
        let Some(settings) = settings else { continue };
        missing_jobs.extend(
            document.series.iter().flat_map(|saved| gaps::jobs_without_backup(kit, (host, settings), saved)),
        );
        let selected_repository =
            context.global.repo.as_deref().filter(|name| settings.repository.contains_key(*name));
        let jobs = kit.jobs_elsewhere(settings).into_iter();
        uncovered_jobs.extend(
            jobs.filter(|(_, repository)| selected_repository.is_none_or(|only| only == *repository)),
        );
    }
    for (host, job) in missing_jobs {
        let command = format!("lifeboat backup {}", escape::shell(&job));
        document.problems.push(format!("{host}/{job}: there is no backup yet; run `{command}`"));
    }
    document
        .problems
        .extend(uncovered_jobs.into_iter().map(|(job, repository)| not_covered_warning(job, repository)));
    Ok(())
}

/// Runs the kit's program with `args` and `path`, an empty home directory and no other variables.
fn run_kit_program<T: DeserializeOwned>(
    args: &[&str],
    path: &Path,
    dir: &Path,
    home: &Path,
    context: &Context,
) -> Result<T, KitRunError> {
    let program: PathBuf = dir.join(PROGRAM);
    let mut invocation = Invocation::new(&program, args.iter().map(Into::into).chain([path.to_owned()]))
        .with_env("HOME", home)
        // Do not use this machine's instance role, which a replacement machine would not have.
        .with_env("AWS_EC2_METADATA_DISABLED", "true")
        .with_env("PATH", "/usr/bin:/bin")
        // Nor its rclone.
        .with_env("LIFEBOAT_RCLONE", dir.join(RCLONE_PROGRAM));
    let home_config = home.join(CONFIG_NAME);
    // Keep the program from reading this machine's system-wide configuration.
    if Path::new(config::SYSTEM_FILE).exists() && (args == ["kit", "open"] || home_config.exists()) {
        invocation = invocation.with_env("LIFEBOAT_CONFIG", home_config);
    }
    invocation.arguments.push("--json".into());
    invocation.clean_environment = true;
    invocation.environment.directory = Some(home.to_owned());
    invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
    let output = invocation.run(ChildInput::Nothing, Some(context.interrupt()?)).map_err(Failure::from)?;
    let document = serde_json::from_slice::<Value>(&output.stdout).ok();
    match document.filter(|document| document["schema"] != "lifeboat.error/1") {
        Some(document) => serde_json::from_value(document).map_err(|error| {
            Failure::new(ErrorKind::Failed, format!("the kit's program printed invalid output: {error}"))
                .into()
        }),
        None => {
            let command = format!("`lifeboat {}`", args.join(" "));
            let text = format!("the kit is not enough: with nothing else, {command} {}", output.describe());
            let text = without_advice_about(home, &text).to_owned();
            let is_key_error = output.exit == ExitReason::Exited(ErrorKind::Key.exit_status().into());
            Err(KitRunError { failure: Failure::new(ErrorKind::Failed, text), is_key_error })
        }
    }
}

/// `text` up to the first command that it quotes with a path in `home`, which is gone when the user reads it.
fn without_advice_about<'a>(home: &Path, text: &'a str) -> &'a str {
    let is_advice = |clause: &str| clause.contains('`') && clause.contains(&*home.to_string_lossy());
    let mut starts = text.match_indices("; ").map(|(at, _)| at);
    starts.find(|at| text[at + 2..].split("; ").next().is_some_and(is_advice)).map_or(text, |at| &text[..at])
}

/// Reads one file from the newest snapshot of each job.
fn read_sample_files(records_damage: bool, context: &Context) -> Result<KitTestReport, Failure> {
    let mut session = BrowseSession::new(context, Role::Restorer, "reading files")?;
    session.records_damage = records_damage;
    let mut document = KitTestReport { schema: "lifeboat.kit-test/1".into(), ..KitTestReport::default() };
    let newest = session.newest_of_each()?;
    document.slot = Some(session.browse_context()?.repository.repository().keyring().origin().to_owned());
    let backed_up_job =
        |snapshot: &Snapshot| BackedUpJob { host: snapshot.host.clone(), job: snapshot.job.clone() };
    document.series = Some(newest.iter().map(backed_up_job).collect());
    let repository = session.browse_context()?.repository.repository();
    let newest_of_host = BTreeMap::from_iter(newest.iter().map(|snapshot| (&snapshot.host, snapshot)));
    for (host, snapshot) in newest_of_host {
        let moved = moves::last(repository, &snapshot.host).filter(|moved| !moved.is_pending);
        document.problems.extend(
            moved.map(|moved| format!("{host} has moved its backups to {}; use a newer kit", moved.to)),
        );
    }
    for snapshot in newest {
        let job = series(&snapshot);
        match read_sample_file(&session, &snapshot) {
            Ok(Some((file, bytes))) => {
                if is_system_state_path(&file) && !snapshot.sources.is_empty() {
                    let result = CheckResult::not_checked("its newest snapshot has only the system's state");
                    document.not_checked.push(CheckRecord::optional(format!("the files of {job}"), result));
                }
                document.read.push(SampledFile { job, file, bytes });
            }
            Ok(None) => document.problems.push(format!("{job} has no file that could be read")),
            Err(failure) => document.problems.push(format!("{job}: {}", failure.message())),
        }
    }
    session.finish();
    if document.read.is_empty() && document.problems.is_empty() {
        document.problems.push("there is no backup yet".into());
    }
    Ok(document)
}

fn is_system_state_path(path: &str) -> bool {
    Path::new(path).starts_with(model::DIRECTORY)
}

/// Reads the first non-empty file, and returns its path and size. Uses a file of the system state only if there is no
/// other.
fn read_sample_file(
    session: &BrowseSession<'_>,
    snapshot: &Snapshot,
) -> Result<Option<(String, u64)>, Failure> {
    let (browse_context, root) = (session.browse_context()?, path_of(None)?);
    let mut found: Option<EntryRow> = None;
    let mut visit = |row: EntryRow| {
        let is_readable = row.kind == EntryKind::File && row.size > 0 && row.fault.is_none();
        if !is_readable || row.path_base64.is_some() {
            return Ok(());
        }
        if is_system_state_path(&found.insert(row).path) {
            return Ok(());
        }
        // Abort the listing: one file is enough.
        Err(BrowseError::Output(io::ErrorKind::Other.into()))
    };
    match ls::list(&browse_context, snapshot, &root, true, &mut visit) {
        Err(error) if found.is_none() => return Err(error.into()),
        _ => {}
    }
    let Some(row) = found else { return Ok(None) };
    cat::cat(&browse_context, snapshot, &path_of(Some(Path::new(&row.path)))?, &mut io::sink())?;
    Ok(Some((row.path, row.size)))
}
