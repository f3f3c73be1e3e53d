//! What a scheduled run needs to use rclone: the program, the configuration, and permission to store a renewed token.

use std::fs;
use std::path::{Path, PathBuf};

use config::repository::RepositorySettings;
use context::exit::Failure;
use context::{Context, rclone};
use engine::store::rclone::config_text::ENCRYPTED_MARK;
use engine::store::scheme::Scheme;
use engine::sys::error::SysError;
use engine::sys::file::{create_private_dir, remove_if_present};

pub(super) fn is_used_by(repository: &RepositorySettings) -> bool {
    let mut urls = repository.replica.iter().map(|replica| &replica.url).chain([&repository.url]);
    urls.any(|url| Scheme::of(url) == Scheme::Rclone)
}

/// The value for `RCLONE_CONFIG`, if a run would choose another file without it.
pub(super) fn config_variable(repository: &RepositorySettings, context: &Context) -> Option<PathBuf> {
    let default = rclone::default_config_file(&context.environment);
    rclone::config_file(&context.environment)
        .filter(|file| is_used_by(repository) && Some(file) != default.as_ref())
}

/// The directory in which rclone replaces its configuration when it has renewed a token.
pub(super) fn config_dir(repository: &RepositorySettings, context: &Context) -> Option<PathBuf> {
    let file = rclone::config_file(&context.environment).filter(|_| is_used_by(repository))?;
    file.canonicalize().unwrap_or(file).parent().map(Path::to_owned)
}

/// Whether a remote may be a local directory, which a unit's sandbox would make read-only.
pub(super) fn may_write_local_files(repository: &RepositorySettings, context: &Context) -> bool {
    let file = rclone::config_file(&context.environment).filter(|_| is_used_by(repository));
    let is_local = |line: &str| match line.split_once('=').map(|(key, value)| (key.trim(), value.trim())) {
        Some(("type", value)) => value == "local",
        Some(("remote" | "upstreams", value)) => value.split(' ').any(|path| path.starts_with('/')),
        _ => line == ENCRYPTED_MARK,
    };
    file.and_then(|file| fs::read_to_string(file).ok()).is_some_and(|text| text.lines().any(is_local))
}

/// Links to this shell's rclone from where every run looks, unless it is in a system directory.
pub(super) fn link_program(context: &Context) -> Result<(), Failure> {
    let Some(link) = rclone::program_link_path(&context.environment) else { return Ok(()) };
    let program = match context.rclone_options().find_program() {
        Ok(program) if !rclone::is_system_program(&program) && program != link => program,
        Ok(_) => return Ok(()),
        Err(problem) => {
            context.output.warning(&problem);
            return Ok(());
        }
    };
    create_private_dir(link.parent().unwrap_or(&link))?;
    remove_if_present(&link)?;
    Ok(std::os::unix::fs::symlink(program, &link).map_err(|error| SysError::at("create", &link, error))?)
}

/// The names of this shell's variables that rclone may need to log in.
pub(super) fn shell_variables(context: &Context) -> Vec<String> {
    context.rclone_options().variables.into_iter().map(|(name, _)| name).collect()
}

/// Those of `shell_variables` that a run under cron or systemd does not get.
pub(super) fn unsaved_variables(context: &Context) -> Vec<String> {
    shell_variables(context)
        .into_iter()
        .filter(|name| !rclone::SAVED_VARIABLES.contains(&name.as_str()))
        .collect()
}
