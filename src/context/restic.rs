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
    let address =
        match (request.from.clone().or(variable), context.environment.path("RESTIC_REPOSITORY_FILE")) {
            (Some(url), _) => url,
            (None, Some(file)) => {
                let text = read_text(&file, FILE_MAX_BYTES)
                    .map_err(|error| Failure::from_error(ErrorKind::Usage, &error))?;
                text.trim_matches(text_decode::is_whitespace_or_invisible).to_owned()
            }
            (None, None) => {
                return Err(Failure::usage("no restic repository specified")
                    .hint("specify its address, or set RESTIC_REPOSITORY"));
            }
        };
    let url = context.expand_address(&address::translate(&address));
    match address::home_relative_url(&url).map(|url| find_at(&url, context)) {
        Some(found) if !found.as_ref().is_err_and(|failure| failure.kind() == ErrorKind::NoRepository) => {
            found
        }
        _ => find_at(&url, context),
    }
}

fn find_at(url: &str, context: &Context) -> Result<(String, LockedRestic), Failure> {
    let follow_links = |store: Arc<dyn Store>| match store::directory_of(url) {
        Some(_) => Arc::new(LinkedDirectory::new(store.location().into())),
        None => store,
    };
    let client = store::open(url, false, &context.store_options(None))
        .map(follow_links)
        .and_then(Client::new)
        .map_err(|error| match error {
            StoreError::NoStore { location } => {
                Failure::new(ErrorKind::NoRepository, format!("there is no restic repository at {location}"))
            }
            error => Failure::from_error(error.kind(), &error).context("restic's repository"),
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
        (_, Some(file), _) => read_password_file(&file)?,
        (.., Some(password)) => password.as_bytes().to_vec(),
        _ => {
            let entered_password =
                PassphraseSource::Terminal.read_as("password", "Password of restic's repository: ");
            let hint =
                "pass restic's password in RESTIC_PASSWORD, or with --password-file or --password-command";
            entered_password.map_err(|failure| failure.hint(hint))?.expose().into()
        }
    }))
}

/// restic uses the whole file, with surrounding whitespace removed.
fn read_password_file(file: &Path) -> Result<Vec<u8>, Failure> {
    let contents =
        read_bounded(file, FILE_MAX_BYTES).map_err(|error| Failure::from_error(ErrorKind::Key, &error))?;
    let contents = Zeroizing::new(contents);
    // The file is only decoded if it has a byte order mark: a password may be any bytes.
    let has_bom =
        [&b"\xff\xfe"[..], b"\xfe\xff", b"\xef\xbb\xbf"].iter().any(|mark| contents.starts_with(mark));
    let decoded = text_decode::bytes(&contents).ok().filter(|_| has_bom).unwrap_or(contents);
    Ok(str::from_utf8(&decoded).map_or(decoded.trim_ascii(), |text| text.trim().as_bytes()).to_vec())
}
