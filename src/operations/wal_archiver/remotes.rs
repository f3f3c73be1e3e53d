//! The files with which a PostgreSQL server reaches a remote of rclone. Its account cannot read this user's.

use std::path::PathBuf;

use context::exit::Failure;
use context::{Context, RepositoryChoice, rclone};
use engine::store::client::Client;
use engine::store::rclone::settings::{RemoteSettings, TokenValidity};
use engine::sys::quote;
use zeroize::Zeroizing;

use crate::kit::rclone::portable_program;

const CONFIG: &str = "rclone.conf";
pub(super) const PROGRAM: &str = "rclone";

/// What goes into the server's private directory.
#[derive(Default)]
pub(super) struct RcloneFiles {
    /// Names and contents.
    pub secrets: Vec<(String, Zeroizing<Vec<u8>>)>,
    /// The program to copy to `PROGRAM`, if the server cannot run it where it is.
    pub program: Option<PathBuf>,
    /// The script's lines that name them.
    pub exports: String,
}

/// Nothing, unless a store of `choice` is on a remote.
pub(super) fn collect(
    choice: &RepositoryChoice,
    client: &Client,
    is_in_container: bool,
    context: &Context,
) -> Result<RcloneFiles, Failure> {
    let mut remotes = RemoteSettings::default();
    for (url, address) in choice.rclone_addresses() {
        let settings = choice.remote_settings(address, client, context)?;
        if settings.token_validity() == TokenValidity::SingleUse {
            let text = format!(
                "the server cannot share the login for {url}: the service accepts each token only once"
            );
            return Err(Failure::usage(text).hint("keep this job in a repository on another store"));
        }
        remotes.extend(settings);
    }
    if remotes.names().next().is_none() {
        return Ok(RcloneFiles::default());
    }
    let mut files =
        RcloneFiles { exports: format!("export RCLONE_CONFIG=\"$own\"/{CONFIG}\n"), ..Default::default() };
    files.secrets.push((CONFIG.into(), remotes.config_text().into_bytes().into()));
    files.secrets.extend(remotes.files().map(|(name, contents)| (name.clone(), contents.clone().into())));
    let options = &choice.store_options.rclone;
    let program = options.find_program().map_err(Failure::usage)?;
    if is_in_container || !rclone::is_system_program(&program) {
        files.program = Some(portable_program(choice).map_err(Failure::usage)?);
        files.exports += &format!("export LIFEBOAT_RCLONE=\"$own\"/{PROGRAM}\n");
    } else {
        files.exports += &format!("export LIFEBOAT_RCLONE={}\n", quote::for_display(program));
    }
    Ok(files)
}
