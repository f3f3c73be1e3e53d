//! Gives a new standby a `restore_command`, so that it catches up from the repository when its primary no longer has the WAL.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::Path;

use config::environment;
use context::Context;
use context::exit::Failure;
use database::cluster::archiver::{ADDRESSES_FILE, KEY_FILE};
use database::cluster::configuration;
use database::manifest::layout::ClusterLayout;
use engine::base::error_kind::ErrorKind;
use engine::repo::open::Repository;
use engine::sys::command::{ChildInput, Invocation};
use engine::sys::error::SysError;
use engine::sys::owner::AccountIds;
use engine::sys::process;
use engine::text::escape;

use crate::setup::{archiver, archiver_rclone};

/// The directory contains a restorer's key, so its name is one that every base backup tool excludes.
const DIRECTORY: &str = "pgsql_tmp.lifeboat-standby";
/// On status 1, a standby falls back to streaming from its primary. Other failure statuses could shut it down.
const ON_FAILURE_SUFFIX: &str = "|| exit 1";

/// Writes the files into the data directory `data_dir`, and tries them under its account. Returns what to tell the user.
pub fn install(data_dir: &Path, repository: &Repository, context: &Context) -> Result<String, Failure> {
    let write_error = |error| SysError::at("write to", data_dir, error);
    let (choice, dir) = (context.repository(None)?, data_dir.join(DIRECTORY));
    let owner = data_dir
        .metadata()
        .map(|stat| AccountIds { uid: stat.uid(), gid: stat.gid() })
        .map_err(write_error)?;
    let (credentials, key) =
        (archiver::credentials(repository, &choice)?, repository.keyring().contents().encode());
    let rclone = archiver_rclone::collect(&choice, repository.client(), false, context)?;
    let rclone_program = rclone
        .program
        .as_ref()
        .map(|path| File::open(path).map_err(|error| SysError::at("read", path, error)));
    let rclone_program = rclone_program.transpose()?;
    let fetch = format!("{}{} wal fetch", rclone.exports, archiver::exec_line(&environment::current_exe()?)?);
    let script = archiver::script("database restore --standby", &fetch, !credentials.is_empty(), context);
    let config_text = archiver::config_text(&choice, &ClusterLayout::default());
    let files = [
        (KEY_FILE, &key[..]),
        ("credentials", credentials.as_bytes()),
        (ADDRESSES_FILE, config_text.as_bytes()),
        ("fetch", script.as_bytes()),
    ];
    let write = || {
        DirBuilder::new().mode(0o700).create(&dir)?;
        if let Some(mut program) = rclone_program.as_ref() {
            let path = dir.join(archiver_rclone::PROGRAM);
            io::copy(
                &mut program,
                &mut File::options().write(true).create_new(true).mode(0o700).open(path)?,
            )?;
        }
        rclone.secrets.iter().try_for_each(|(name, contents)| append(&dir.join(name), contents))?;
        files.iter().try_for_each(|(name, contents)| append(&dir.join(name), contents))
    };
    let setting = configuration::format_setting(
        "restore_command",
        &format!("sh {DIRECTORY}/fetch %f %p {ON_FAILURE_SUFFIX}"),
    ) + &configuration::format_setting("recovery_end_command", &format!("rm -rf {DIRECTORY}"));
    let installed = owner
        .run_as(write)
        .map_err(|error| write_error(error).into())
        .and_then(|()| test_as_owner(owner, data_dir, context));
    if installed.is_err() {
        let _ = owner.run_as(|| fs::remove_dir_all(&dir));
    }
    installed?;
    owner
        .run_as(|| append(&data_dir.join("postgresql.auto.conf"), setting.as_bytes()))
        .map_err(write_error)?;
    Ok(format!(
        "its restore_command fetches WAL from the repository. Until it is promoted, the server's account therefore has a key that \
         reads ALL backups, in {}; `--set restore_command=` builds a standby without that",
        escape::path(&dir)
    ))
}

fn append(path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = File::options().append(true).create(true).mode(0o600).open(path)?;
    file.write_all(contents).and_then(|()| file.sync_all())
}

/// Fetches the history file of timeline 1, which never exists: status 1 shows that the repository could be opened.
fn test_as_owner(owner: AccountIds, data_dir: &Path, context: &Context) -> Result<(), Failure> {
    let script = format!("sh {DIRECTORY}/fetch 00000001.history {DIRECTORY}/none; [ $? = 1 ]");
    let mut invocation = Invocation::shell(&script).with_env("PATH", "/usr/bin:/bin");
    invocation.user = (owner.uid != process::uid_and_gid().0).then_some((owner.uid, owner.gid));
    (invocation.clean_environment, invocation.environment.directory) = (true, Some(data_dir.into()));
    let output = invocation.run(ChildInput::Nothing, Some(context.interrupt()?))?;
    let why = || format!("the server's account cannot read the repository: {}", output.stderr_tail.trim());
    if output.is_success() { Ok(()) } else { Err(Failure::new(ErrorKind::Failed, why())) }
}
