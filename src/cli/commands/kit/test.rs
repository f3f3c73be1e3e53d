//! `lifeboat kit test`: proves that a kit is sufficient.
//!
//! The program in the archive does the work, in an environment with nothing but the unpacked files. It opens
//! the kit as a person would, and is then called again with the unpacked directory, to read a file of each
//! job.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::base::error_kind::ErrorKind;
use crate::base::role::Role;
use crate::browse::error::BrowseError;
use crate::browse::row::Row;
use crate::browse::{cat, ls};
use crate::cli::browsing::Opened;
use crate::cli::choosing::{own_host, path_of};
use crate::cli::commands::kit::open::{at_one_of, manifest};
use crate::cli::commands::kit::{TestArgs, key};
use crate::cli::context::Context;
use crate::cli::exit::{CommandResult, Failure, Outcome};
use crate::cli::kits::{Archive, FOLDER, Manifest, Note, PASSPHRASE, PROGRAM, not_covered};
use crate::cli::scratch::Scratch;
use crate::cli::settings::model::Settings;
use crate::repo::choose::series;
use crate::repo::snapshot::Snapshot;
use crate::repo::tree::EntryKind;
use crate::sys::command::{Input, Invocation};
use crate::sys::error::SysError;
use crate::sys::file::atomic_write;
use crate::text::{escape, format};

/// Maximum output captured from the program under test.
const OUTPUT_MAX_BYTES: usize = 16 << 20;

/// The document with the schema `lifeboat.kit-test/1`.
#[derive(Default, Serialize, Deserialize)]
struct Document {
    schema: String,
    read: Vec<ReadFile>,
    problems: Vec<String>,
}

#[derive(Serialize, Deserialize)]
struct ReadFile {
    /// The host and job, in human-readable form.
    job: String,
    file: String,
    bytes: u64,
}

pub fn run(args: &TestArgs, context: &Context) -> CommandResult {
    let archive = args.archive.clone().or_else(|| Some(Note::read(context)?.archive)).ok_or_else(|| {
        Failure::usage("this machine has made no kit")
            .hint("`lifeboat kit create` makes one, or name an archive")
    })?;
    let document = if archive.is_dir() {
        let manifest = manifest(&archive, context)?;
        at_one_of(&manifest, &archive, context, |_, context| read_each(context))?
    } else {
        in_sandbox(&archive, args, context)?
    };
    if context.output.json {
        context.output.document(&document)?;
    } else {
        let line = |read: &ReadFile| {
            format!("{}: read {}, {}\n", read.job, escape::text(&read.file), format::size(read.bytes))
        };
        context.output.text(&document.read.iter().map(line).collect::<String>())?;
        document.problems.iter().for_each(|problem| context.output.warn(&escape::text(problem)));
        if document.problems.is_empty() {
            context.output.note("The kit is enough: it opened the repository with nothing else.");
        }
    }
    Ok(if document.problems.is_empty() { Outcome::Done } else { Outcome::Told(ErrorKind::Partial) })
}

fn in_sandbox(archive: &Path, args: &TestArgs, context: &Context) -> Result<Document, Failure> {
    let scratch = Scratch::create(None, "kit", context)?;
    let file = File::open(archive).map_err(|error| SysError::at("read", archive, error))?;
    tar::Archive::new(file).unpack(&scratch.path).map_err(|error| SysError::at("unpack", archive, error))?;
    let dir = scratch.path.join(FOLDER);
    let passphrase = key::of_kit(&dir, manifest(&dir, context)?.sharing, &args.key, context)?;
    atomic_write(&dir.join(PASSPHRASE), passphrase.expose().as_bytes())?;
    let home = scratch.path.join("home");
    fs::create_dir(&home).map_err(|error| SysError::at("create", &home, error))?;
    let opened = ask(&["kit", "open"], &dir, &home, context)?;
    let mut document: Document = serde_json::from_value(ask(&["kit", "test"], &dir, &home, context)?)
        .map_err(|error| {
            Failure::new(ErrorKind::Failed, format!("the kit's program printed invalid output: {error}"))
        })?;
    let problems = opened["problems"].as_array().into_iter().flatten().filter_map(Value::as_str);
    document.problems.extend(problems.map(str::to_owned));
    // The kit knows only the jobs that existed when it was made.
    if let (Some(kit), Ok(settings)) = (Archive::read(archive)?, context.settings()) {
        report_unsaved_jobs(&mut document, &kit.manifest, settings, &own_host(context)?);
        let only = context.global.repo.as_deref().filter(|name| settings.repository.contains_key(*name));
        for (job, repository) in kit.manifest.jobs_elsewhere(settings) {
            let host = settings.job[job].host.as_ref().unwrap_or(&kit.manifest.host);
            document.problems.retain(|problem| !problem.starts_with(&format!("{host}/{job}: ")));
            if only.is_none_or(|only| only == repository) {
                document.problems.push(not_covered(job, repository));
            }
        }
    }
    Ok(document)
}

/// Adds a problem for each job that is configured for the kit's repository but has no backup there.
fn report_unsaved_jobs(document: &mut Document, kit: &Manifest, settings: &Settings, own_host: &str) {
    for (name, job) in &settings.job {
        let repository = settings.repository_of(job).and_then(|name| settings.repository.get(name));
        let host = job.host.as_deref().unwrap_or(own_host);
        let (title, series) = (format!("{host}/{name}: "), format!(", job {name}"));
        // Hosts may share a configuration and run only some of its jobs, but all run the scheduled ones.
        let is_read = |read: &ReadFile| {
            let machine = read.job.strip_suffix(&series);
            machine.is_some_and(|machine| job.schedule.is_none() || machine.split('[').next() == Some(host))
        };
        let is_reported = |problem: &String| problem.starts_with(&title) || problem.contains(&series);
        if repository.is_some_and(|repository| kit.opens(repository))
            && !document.read.iter().any(is_read)
            && !document.problems.iter().any(is_reported)
        {
            let command = format!("lifeboat backup {}", escape::shell(name));
            document.problems.push(format!("{title}there is no backup yet; run `{command}`"));
        }
    }
}

/// Runs the kit's program on the kit, with an empty home directory and no other variables.
fn ask(words: &[&str], dir: &Path, home: &Path, context: &Context) -> Result<Value, Failure> {
    let program: PathBuf = dir.join(PROGRAM);
    let mut invocation = Invocation::new(&program, words.iter().map(Into::into).chain([dir.to_owned()]))
        .variable("HOME", home)
        .variable("PATH", "/usr/bin:/bin");
    invocation.arguments.push("--json".into());
    invocation.clean_environment = true;
    invocation.environment.directory = Some(home.to_owned());
    invocation.output_max_bytes = Some(OUTPUT_MAX_BYTES);
    let finished = invocation.run(Input::Nothing, Some(context.interrupt()?))?;
    let document = serde_json::from_slice::<Value>(&finished.stdout).ok();
    match document.filter(|document| document["schema"] != "lifeboat.error/1") {
        Some(document) => Ok(document),
        None => {
            let command = format!("`lifeboat {}`", words.join(" "));
            let text = format!("the kit is not enough: with nothing else, {command} {}", finished.describe());
            Err(Failure::new(ErrorKind::Failed, text))
        }
    }
}

/// Reads one file from the newest snapshot of each job.
fn read_each(context: &Context) -> Result<Document, Failure> {
    let opened = Opened::new(context, Role::Restorer, "reading files")?;
    let mut document = Document { schema: "lifeboat.kit-test/1".into(), ..Document::default() };
    for snapshot in opened.newest_of_each()? {
        let job = series(&snapshot);
        match read_one(&opened, &snapshot) {
            Ok(Some((file, bytes))) => document.read.push(ReadFile { job, file, bytes }),
            Ok(None) => document.problems.push(format!("{job} has no file that could be read")),
            Err(failure) => document.problems.push(format!("{job}: {}", failure.message())),
        }
    }
    opened.finish();
    if document.read.is_empty() && document.problems.is_empty() {
        document.problems.push("there is no backup yet".into());
    }
    Ok(document)
}

/// Reads the first non-empty file and returns its path and size.
fn read_one(opened: &Opened<'_>, snapshot: &Snapshot) -> Result<Option<(String, u64)>, Failure> {
    let (reading, root) = (opened.reading()?, path_of(None)?);
    let mut found: Option<Row> = None;
    let mut see = |row: Row| {
        let is_readable = row.kind == EntryKind::File && row.size > 0 && row.fault.is_none();
        if !is_readable || row.path_base64.is_some() {
            return Ok(());
        }
        found = Some(row);
        // Abort the listing: one file is enough.
        Err(BrowseError::Output(io::ErrorKind::Other.into()))
    };
    match ls::list(&reading, snapshot, &root, true, &mut see) {
        Err(error) if found.is_none() => return Err(error.into()),
        _ => {}
    }
    let Some(row) = found else { return Ok(None) };
    cat::cat(&reading, snapshot, &path_of(Some(Path::new(&row.path)))?, &mut io::sink())?;
    Ok(Some((row.path, row.size)))
}
