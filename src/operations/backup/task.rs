//! Turns arguments and configuration into the backups to run.

use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use config::excludes::ExcludeArgs;
use config::model::{JobSettings, NamedJob};
use config::protect::{FreezeSettings, SnapshotSettings};
use context::Context;
use context::container::{own_host_or_warn, would_leave_others_paused};
use context::exit::Failure;
use engine::backup::options::{BackupOptions, BackupSource};
use engine::base::error_kind::ErrorKind;
use engine::base::time::Clock as _;
use engine::filter::{ExcludeRules, Filter, FilterOptions};
use engine::sources::files_cache::IgnoredMetadata;
use engine::sources::path_list;
use engine::sys::child_session::InterruptibleStdin;
use engine::sys::clock::SystemClock;
use engine::sys::file::absolute;
use engine::sys::stat::FileKind;
use engine::text::{escape, format};
use machine::capture::CaptureOptions;
use machine::container::pause::script_path;
use machine::freeze::FreezeSpec;
use machine::volume::SnapshotMethod;
use support::schema::diagnostic::closest_match;

use crate::backup::request::BackupRequest;
use crate::backup::spec;
use crate::inventory::last_record_path;

/// Default time limit for a freeze or a pause.
const FREEZE_DEADLINE: Duration = Duration::from_secs(60);
const DEFAULT_LVM_SIZE: &str = "10%ORIGIN";

/// The jobs to run; a single `None` stands for paths or a stream given on the command line.
pub fn selected_jobs<'a>(
    request: &BackupRequest,
    context: &'a Context,
) -> Result<Vec<Option<NamedJob<'a>>>, Failure> {
    if !request.stream.program.is_empty() && request.stream.command.is_none() {
        return Err(Failure::usage("a program after -- needs --command NAME, the name of its output"));
    }
    if request.all {
        let jobs = &context.settings()?.job;
        return if jobs.is_empty() {
            Err(Failure::usage("the configuration has no jobs")
                .hint("add a [job.NAME] to lifeboat.toml; see `lifeboat man lifeboat.toml`"))
        } else {
            Ok(jobs.iter().map(|(name, job)| Some((name.as_str(), job))).collect())
        };
    }
    let mut jobs = Vec::new();
    let mut path = None;
    for source in &request.sources {
        match named_job(source, context)? {
            Some(job) => jobs.push(Some(job)),
            None => path = path.or(Some(source)),
        }
    }
    match (jobs.first(), path) {
        (Some(Some((job, _))), Some(path)) => {
            let path = escape::path(path);
            Err(Failure::usage(format!("{job} is a job and {path} is a path; back them up separately")))
        }
        (None, _) => Ok(vec![None]),
        _ if jobs.len() > 1 && !request.files_from.is_empty() => {
            Err(Failure::usage("--files-from adds paths to one job, not to several"))
        }
        _ => Ok(jobs),
    }
}

/// What `job` backs up; without one, the paths or the stream of the command line.
pub(crate) fn backup_spec(
    request: &BackupRequest,
    context: &Context,
    job: Option<NamedJob<'_>>,
) -> Result<spec::BackupSpec, Failure> {
    let listed = listed_paths(request, context, job.map(|(_, job)| job))?;
    let source = match job {
        None => command_line_source(
            request,
            request.sources.iter().map(PathBuf::from).chain(listed.clone()).collect(),
        ),
        Some((_, job)) => match &job.stream {
            Some(_) if !listed.is_empty() => {
                return Err(Failure::usage("a job that backs up a stream does not accept a file list"));
            }
            Some(stream) => BackupSource::Command {
                name: stream.name.clone(),
                program: stream.program.first().map(OsString::from).unwrap_or_default(),
                arguments: stream.program.iter().skip(1).map(OsString::from).collect(),
            },
            None if !listed.is_empty() => BackupSource::Paths([job.sources.clone(), listed.clone()].concat()),
            None if job.sources.is_empty() && (!job.database.is_empty() || job.system == Some(true)) => {
                BackupSource::Attachments
            }
            None => BackupSource::Paths(job.sources.clone()),
        },
    };
    let settings = job.map(|(_, job)| job);
    let all_databases = context.settings()?.job.values().flat_map(|job| &job.database);
    let options = backup_options(request, context, job, source)?;
    if let Some(path) = first_excluded(&listed, &options.filter) {
        context.output.warning(&format!("excludes do not apply to the paths in a list, so {} and any others like it are backed up; filter the \
             list instead", escape::path(path)));
    }
    Ok(spec::BackupSpec {
        options,
        project: job.map_or(Ok(None), |job| project(job, context))?,
        project_record: None,
        dumps: Vec::new(),
        system: capture_options(request, settings)?,
        boot: settings.map(JobSettings::boot_test_spec).unwrap_or_default(),
        freeze: job.and_then(|(name, job)| Some(freeze_spec(name, job.freeze.as_ref()?))),
        snapshot_method: settings.and_then(|job| job.snapshot.as_ref()).map(snapshot_method),
        all_dumps: all_databases.filter_map(|one| Some((one.engine()?, one.host.clone()))).collect(),
    })
}

pub(super) fn project(
    (name, job): NamedJob<'_>,
    context: &Context,
) -> Result<Option<spec::ProjectSpec>, Failure> {
    let Some(project) = job.project() else { return Ok(None) };
    let pause = (job.pause == Some(true)).then(|| job.pause_limit.unwrap_or(FREEZE_DEADLINE));
    let script = script_path(&context.state_dir()?, name);
    let compose_file_record =
        context.state_dir()?.join("compose-files").join(script.file_stem().unwrap_or_default());
    Ok(Some(spec::ProjectSpec {
        name: project,
        databases: job.database.clone(),
        pause,
        could_stay_paused: pause.is_some() && would_leave_others_paused(context),
        script,
        compose_file_record,
        last_record: last_record_path(&context.state_dir()?, name),
    }))
}

/// The patterns of `filter`.
pub(super) fn exclude_rules(filter: &FilterOptions) -> Result<ExcludeRules, Failure> {
    let filter = Filter::new(filter.clone()).map_err(|error| Failure::usage(error.to_string()))?;
    Ok(filter.snapshot_rules().unwrap_or_default())
}

/// The paths in the lists of the job and of `--files-from`.
fn listed_paths(
    request: &BackupRequest,
    context: &Context,
    job: Option<&JobSettings>,
) -> Result<Vec<PathBuf>, Failure> {
    let mut paths = Vec::new();
    for file in job.into_iter().flat_map(|job| &job.files_from).chain(&request.files_from) {
        let name = format!("the list {}", escape::path(file));
        let list = read_list(file, context).map_err(|error| {
            let kind =
                if context.interrupt_flag().is_set() { ErrorKind::Interrupted } else { ErrorKind::Usage };
            Failure::new(kind, format!("cannot read {name}: {error}"))
        })?;
        let parsed = path_list::parse_paths(&list, &context.environment.home());
        let parsed = parsed.map_err(|why| Failure::usage(format!("cannot read {name}: {why}")))?;
        // The program that writes the list may have failed, and the other sources would hide that.
        if parsed.is_empty() {
            return Err(Failure::usage(format!("{name} contains no paths, so nothing is backed up")));
        }
        paths.extend(parsed);
    }
    Ok(paths)
}

/// The first of the `listed` paths that a pattern would exclude, if it were not a source.
fn first_excluded<'p>(listed: &'p [PathBuf], rules: &FilterOptions) -> Option<&'p PathBuf> {
    if listed.is_empty() || rules.exclude.len() + rules.iexclude.len() + rules.exclude_files.len() == 0 {
        return None;
    }
    let (rules, mut seen) = (Filter::new(rules.clone()).ok()?.for_snapshot(), HashSet::new());
    let is_excluded =
        |path: &Path, kind| rules.evaluate_path(path.as_os_str().as_bytes(), Some(kind)).is_some();
    listed.iter().find(|path| {
        let path = absolute(path);
        let mut ancestors = path
            .ancestors()
            .skip(1)
            .take_while(|one| one.parent().is_some() && seen.insert(one.to_path_buf()));
        is_excluded(&path, FileKind::File) || ancestors.any(|one| is_excluded(one, FileKind::Dir))
    })
}

fn read_list(file: &Path, context: &Context) -> io::Result<Vec<u8>> {
    let input: Box<dyn Read> = if file == Path::new("-") {
        Box::new(InterruptibleStdin::open(context.interrupt_flag())?)
    } else {
        Box::new(File::open(file)?)
    };
    let mut list = Vec::new();
    if input.take(path_list::MAX_BYTES + 1).read_to_end(&mut list)? as u64 > path_list::MAX_BYTES {
        let limit = format::size(path_list::MAX_BYTES);
        return Err(io::Error::other(format!(
            "it is longer than {limit}; list directories instead of files"
        )));
    }
    Ok(list)
}

/// The job called `source`, or `None` for a path. If jobs are configured, a bare word that names no file,
/// or looks like a mistyped job, is an error.
fn named_job<'a>(source: &OsStr, context: &'a Context) -> Result<Option<NamedJob<'a>>, Failure> {
    let is_word = |name: &&str| !name.contains('/') && !matches!(*name, "." | "..");
    let Some(name) = source.to_str().filter(is_word) else { return Ok(None) };
    let jobs = &context.settings()?.job;
    if let Some((name, job)) = jobs.get_key_value(name) {
        return Ok(Some((name, job)));
    }
    if jobs.is_empty() {
        return Ok(None);
    }
    let names: Vec<&str> = jobs.keys().map(String::as_str).collect();
    let suggestion = closest_match(name, names.iter().copied()).map(|near| format!("did you mean {near}? "));
    let quoted_name = escape::shell(name);
    if suggestion.is_none() && std::fs::symlink_metadata(name).is_ok() {
        context
            .output
            .warning(&format!("there is no job {name}, so it is treated as a path; write ./{quoted_name}"));
        return Ok(None);
    }
    let (suggestion, names) = (suggestion.unwrap_or_default(), names.join(", "));
    Err(Failure::usage(format!("there is no job {name}"))
        .hint(format!("{suggestion}the jobs are: {names}; write ./{quoted_name} for a file or directory")))
}

fn command_line_source(request: &BackupRequest, paths: Vec<PathBuf>) -> BackupSource {
    let stream = &request.stream;
    if stream.stdin {
        return BackupSource::Stdin { name: stream.stdin_name.to_string_lossy().into_owned() };
    }
    match &stream.command {
        Some(name) => BackupSource::Command {
            name: name.to_string_lossy().into_owned(),
            program: stream.program.first().cloned().unwrap_or_default(),
            arguments: stream.program.iter().skip(1).cloned().collect(),
        },
        None if paths.is_empty() && request.system => BackupSource::Attachments,
        None => BackupSource::Paths(paths),
    }
}

fn backup_options(
    request: &BackupRequest,
    context: &Context,
    job: Option<NamedJob<'_>>,
    source: BackupSource,
) -> Result<BackupOptions, Failure> {
    let defaults = &context.settings()?.defaults;
    let settings = job.map(|(_, job)| job);
    let flag = |typed: bool, configured: Option<bool>| typed || configured.unwrap_or(false);
    let host = match request.host.as_ref().or(settings.and_then(|job| job.host.as_ref())) {
        Some(host) => host.clone(),
        None => own_host_or_warn(context)?,
    };
    let read_options = &request.reading;
    let mut tags = request.tag.clone();
    tags.extend(settings.into_iter().flat_map(|job| job.tags.iter().cloned()));
    let concurrency = read_options
        .read_concurrency
        .map(Into::into)
        .or(settings.and_then(|job| job.read_concurrency))
        .or(defaults.read_concurrency);
    let level =
        read_options.compression.or(settings.and_then(|job| job.compression)).or(defaults.compression);
    let paths = if let BackupSource::Paths(paths) = &source { paths.as_slice() } else { &[] };
    Ok(BackupOptions {
        filter: filter_options(&request.excludes.anchored(paths), context, settings)?,
        source,
        host,
        user: context.environment.get("USER").map(|user| user.to_string_lossy().into_owned()),
        job: job.map(|(name, _)| name.to_owned()),
        tags,
        other_disks: Vec::new(),
        time: request.time,
        force: read_options.force,
        ignored_metadata: IgnoredMetadata {
            ignore_ctime: flag(read_options.ignore_ctime, settings.and_then(|job| job.ignore_ctime)),
            ignore_inode: flag(read_options.ignore_inode, settings.and_then(|job| job.ignore_inode)),
        },
        with_atime: flag(read_options.with_atime, settings.and_then(|job| job.with_atime)),
        compression_level: level.unwrap_or(0),
        allow_empty: request.stream.allow_empty
            || settings.and_then(|job| job.stream.as_ref()).is_some_and(|stream| stream.allow_empty),
        threads: concurrency.unwrap_or(0),
        tool_version: format!("lifeboat {}", env!("CARGO_PKG_VERSION")),
    })
}

fn filter_options(
    excludes: &ExcludeArgs,
    context: &Context,
    settings: Option<&JobSettings>,
) -> Result<FilterOptions, Failure> {
    let text = |name: &OsString| {
        name.clone()
            .into_string()
            .map_err(|name| Failure::usage(format!("{} is not UTF-8 text", escape::path(&name))))
    };
    let texts = |names: &[OsString]| names.iter().map(text).collect::<Result<Vec<String>, Failure>>();
    let mut job = settings.unwrap_or(&JobSettings::default()).excludes(&context.environment.home());
    job.files.extend_from_slice(&excludes.exclude_file);
    let job = job
        .read()
        .map_err(|error| Failure::from_error(ErrorKind::Usage, &error).context("the exclude file"))?;
    Ok(FilterOptions {
        exclude: [job.exclude, excludes.exclude.clone()].concat(),
        iexclude: [job.iexclude, excludes.iexclude.clone()].concat(),
        exclude_caches: excludes.exclude_caches || job.exclude_caches,
        exclude_if_present: [job.exclude_if_present, texts(&excludes.exclude_if_present)?].concat(),
        larger_than: excludes.exclude_larger_than.or(job.larger_than).filter(|limit| *limit > 0),
        nodump: excludes.nodump || job.nodump,
        xattr_names: [job.xattr_names, texts(&excludes.exclude_xattr)?].concat(),
        one_file_system: excludes.one_file_system || job.one_file_system,
        own_dirs: context.repository_directories(settings),
        ..job
    })
}

/// How the system's state is captured, if requested.
fn capture_options(
    request: &BackupRequest,
    job: Option<&JobSettings>,
) -> Result<Option<CaptureOptions>, Failure> {
    let flag = |typed: bool, configured: Option<bool>| typed || configured.unwrap_or(false);
    let keeps_luks_headers = flag(request.with_luks_headers, job.and_then(|job| job.luks_headers));
    if !flag(request.system, job.and_then(|job| job.system)) {
        return if request.with_luks_headers {
            Err(Failure::usage("--with-luks-headers needs --system"))
        } else {
            Ok(None)
        };
    }
    Ok(Some(CaptureOptions { keeps_luks_headers, ..CaptureOptions::new(SystemClock.now()) }))
}

fn freeze_spec(name: &str, settings: &FreezeSettings) -> FreezeSpec {
    FreezeSpec {
        freeze: settings.freeze.clone(),
        thaw: settings.thaw.clone(),
        deadline: settings.deadline.unwrap_or(FREEZE_DEADLINE),
        variables: vec![("LIFEBOAT_JOB".into(), name.into())],
    }
}

fn snapshot_method(settings: &SnapshotSettings) -> SnapshotMethod {
    match settings.kind.as_str() {
        "btrfs" => SnapshotMethod::Btrfs,
        "zfs" => SnapshotMethod::Zfs,
        "lvm" => {
            SnapshotMethod::Lvm { size: settings.size.clone().unwrap_or_else(|| DEFAULT_LVM_SIZE.into()) }
        }
        _ => SnapshotMethod::Commands {
            of: settings.of.clone().unwrap_or_default(),
            create: settings.create.clone(),
            path: settings.path.clone().unwrap_or_default(),
            remove: settings.remove.clone(),
        },
    }
}
