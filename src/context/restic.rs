//! Locates a restic repository and its password, from the options or else from restic's environment variables.

use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use engine::base::error_kind::ErrorKind;
use engine::base::text_decode;
use engine::remake::import::restic::address;
use engine::remake::import::restic::files::LockedRestic;
use engine::remake::import::restic::linked::LinkedDirectory;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::{self, Store};
use engine::sys::file::{read_bounded, read_text};
use zeroize::Zeroizing;

use crate::Context;
use crate::exit::Failure;
use crate::secrets::PassphraseSource;

const FILE_MAX_BYTES: u64 = 1 << 20;

/// The options of `lifeboat import restic`, whose help explains them.
#[derive(Debug, Default)]
pub struct ResticSourceOptions {
    pub from: Option<String>,
    pub password_file: Option<PathBuf>,
    pub password_command: Option<String>,
    pub insecure_no_password: bool,
}

/// Finds restic's repository and its address, before prompting for a password.
pub fn find(request: &ResticSourceOptions, context: &Context) -> Result<(String, LockedRestic), Failure> {
    let variable = context.environment.get("RESTIC_REPOSITORY").map(|url| url.to_string_lossy().into_owned());
    let typed =
        match (request.from.clone().or(variable), context.environment.path("RESTIC_REPOSITORY_FILE")) {
            (Some(url), _) => url,
            (None, Some(file)) => {
                let text = read_text(&file, FILE_MAX_BYTES)
                    .map_err(|error| Failure::of(ErrorKind::Usage, &error))?;
                text.trim_matches(text_decode::is_blank).to_owned()
            }
            (None, None) => {
                return Err(Failure::usage("no restic repository specified")
                    .hint("specify its address, or set RESTIC_REPOSITORY"));
            }
        };
    let url = context.address(&address::translate(&typed));
    match address::in_home(&url).map(|url| find_at(&url, context)) {
        Some(found) if !found.as_ref().is_err_and(|failure| failure.kind() == ErrorKind::NoRepository) => {
            found
        }
        _ => find_at(&url, context),
    }
}

fn find_at(url: &str, context: &Context) -> Result<(String, LockedRestic), Failure> {
    let follow = |store: Arc<dyn Store>| match store::directory_of(url) {
        Some(_) => Arc::new(LinkedDirectory::new(store.location().into())),
        None => store,
    };
    let client = store::open(url, false, &context.store_options(None))
        .map(follow)
        .and_then(Client::new)
        .map_err(|error| match error {
            StoreError::NoStore { location } => Failure::new(
                ErrorKind::NoRepository,
                format!("there is no restic repository at {location}"),
            ),
            error => Failure::of(error.kind(), &error).context("restic's repository"),
        })?;
    Ok((url.to_owned(), LockedRestic::find(client.with_interrupt(context.interrupt_flag()))?))
}

/// The password from the first place that restic would look in.
pub fn password(request: &ResticSourceOptions, context: &Context) -> Result<Zeroizing<Vec<u8>>, Failure> {
    let environment = &context.environment;
    let (mut command, mut file) = (request.password_command.clone(), request.password_file.clone());
    if command.is_none() && file.is_none() {
        command = environment.get("RESTIC_PASSWORD_COMMAND").map(|text| text.to_string_lossy().into_owned());
        file = environment.path("RESTIC_PASSWORD_FILE");
    }
    Ok(Zeroizing::new(match (command, file, environment.get("RESTIC_PASSWORD")) {
        _ if request.insecure_no_password => Vec::new(),
        (Some(command), ..) => {
            PassphraseSource::Command(command).read_as("password", "")?.expose().trim().into()
        }
        (_, Some(file), _) => password_in(&file)?,
        (.., Some(password)) => password.as_bytes().to_vec(),
        _ => {
            let typed = PassphraseSource::Terminal.read_as("password", "Password of restic's repository: ");
            let hint =
                "pass restic's password in RESTIC_PASSWORD, or with --password-file or --password-command";
            typed.map_err(|failure| failure.hint(hint))?.expose().into()
        }
    }))
}

/// restic uses the whole file, with surrounding whitespace removed.
fn password_in(file: &Path) -> Result<Vec<u8>, Failure> {
    let read = read_bounded(file, FILE_MAX_BYTES).map_err(|error| Failure::of(ErrorKind::Key, &error))?;
    let read = Zeroizing::new(read);
    // The file is only decoded if it has a byte order mark: a password may be any bytes.
    let is_marked =
        [&b"\xff\xfe"[..], b"\xfe\xff", b"\xef\xbb\xbf"].iter().any(|mark| read.starts_with(mark));
    let plain = text_decode::bytes(&read).ok().filter(|_| is_marked).unwrap_or(read);
    Ok(str::from_utf8(&plain).map_or(plain.trim_ascii(), |text| text.trim().as_bytes()).to_vec())
}
