//! Opens a kit: the first step on an empty machine.
//!
//! It converts a passphrase or shares to key files for the next commands, such as `bootstrap`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use config::environment;
use config::global::GlobalArgs;
use context::Context;
use context::RepositoryChoice;
use context::exit::CommandOutcome;
use context::exit::{CommandResult, Failure};
use context::published::CONFIG_NAME;
use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::crypto::identities::IdentitySet;
use engine::store::location;
use engine::store::scheme::Scheme;
use engine::sys::file::{
    atomic_write, create_private, create_private_dir, read_bounded, read_text, remove_if_present,
};
use engine::text::escape;

use crate::bootstrap;
use crate::bootstrap::{BootstrapReport, OpenedKit};
use crate::kit::{
    CREDENTIALS_FILE, FILE_MAX_BYTES, KIT_DIR, KitManifest, MANIFEST_FILE, PASSPHRASE_FILE, SITE_DIR, access,
    key, passphrase_files, rclone, sealing, site,
};

/// The options of `lifeboat kit open`, whose help explains them.
#[derive(Clone, Debug)]
pub struct KitOpenRequest {
    pub dir: Option<PathBuf>,
    pub shares_file: Option<PathBuf>,
    pub host: Option<String>,
    pub force: bool,
    pub recover: bool,
}

/// Does what `lifeboat recover --apply` does.
pub type RecoverFn = fn(RepositoryChoice, &Context) -> CommandResult;

/// Opens the kit, and calls `show` to report the restored configuration.
pub fn open(
    request: &KitOpenRequest,
    context: &Context,
    show: fn(&BootstrapReport, &Context) -> CommandResult,
    recover: RecoverFn,
) -> CommandResult {
    let dir = request.dir.clone().unwrap_or_else(default_dir);
    let manifest = read_manifest(&dir, context)?;
    let passphrase_file = dir.join(PASSPHRASE_FILE);
    let previous_passphrase =
        passphrase_file.exists().then(|| read_bounded(&passphrase_file, FILE_MAX_BYTES)).transpose()?;
    let passphrase = key::kit_passphrase(&dir, manifest.sharing, request.shares_file.as_deref(), context)?;
    create_private_dir(&dir)?;
    keep_out_of_backups(&dir)?;
    atomic_write(&passphrase_file, passphrase.expose().as_bytes())?;
    let has_site = dir.join(SITE_DIR).exists();
    // The data matters more, so a failure here stops nothing.
    let unsealed = sealing::install(&dir, &manifest, &passphrase, context);
    let files = site::read(&dir, &passphrase).unwrap_or_else(|failure| {
        context.output.warning(&format!("the kit's copy of the configuration: {}", failure.message()));
        BTreeMap::new()
    });
    let kit =
        OpenedKit { passphrase_file: &passphrase_file, host: &manifest.host, made: manifest.made, files };
    let opened = install_credentials(&dir, &passphrase, context).and_then(|()| {
        access::install(&dir, &manifest, &passphrase, context)?;
        install_certificates(&manifest, context)?;
        rclone::install(&dir, &passphrase, context)?;
        with_first_reachable(&manifest, &dir, context, |url, context| {
            rclone::renew_expired_login(url, context)?;
            let (should_recover, is_bucket) =
                (request.recover, Scheme::of(url).is_bucket() && context.global.as_of.is_none());
            let request = bootstrap::BootstrapRequest {
                url: Some(url.to_owned()),
                host: request.host.clone().or_else(|| has_site.then(|| manifest.host.clone())),
                fingerprint: Some(manifest.fingerprint.clone()).filter(|text| !text.is_empty()),
                force: request.force,
            };
            let restore_config =
                || show(&bootstrap::restore_configuration(&request, Some(&kit), context)?, context);
            if !(should_recover && is_bucket) {
                match restore_config() {
                    Err(failure)
                        if is_bucket && (failure.is_soft_deleted || failure.kind() == ErrorKind::Damage) =>
                    {
                        offer_recovery(failure, (url, &dir), context)?;
                    }
                    result => return result,
                }
            }
            let choice =
                RepositoryChoice { fingerprint: request.fingerprint.clone(), ..context.repository(None)? };
            // Restore the configuration even if the recovery was incomplete.
            let (recovered, opened) = (recover(choice, context)?, restore_config()?);
            Ok(if recovered == CommandOutcome::Done { opened } else { recovered })
        })
    });
    let from_variable = context.environment.path("LIFEBOAT_PASSPHRASE_FILE");
    let given = [&request.shares_file, &context.global.passphrase_file, &from_variable].into_iter().flatten();
    // The restored configuration may name another state directory.
    if let Err(failure) =
        passphrase_files::remember(given.take(1), &context.with_global_args(context.global.clone()))
    {
        context
            .output
            .warning(&format!("{}; delete your file with the passphrase before a backup", failure.message()));
    }
    match unsealed {
        Ok(false) if opened.is_ok() => context.output.warning(
            "this passphrase does not open the secrets of channels and runbooks; if it was changed after the kit was \
             created, run `lifeboat kit open` with the old one, and then with the new one again",
        ),
        Err(failure) => context.output.warning(&format!("the kit's secrets are not installed: {}", failure.message())),
        Ok(_) => {}
    }
    match &opened {
        Ok(_) => context.output.note(&format!(
            "\nThe passphrase is in {}. Delete it after `lifeboat setup`: commands need it until then.",
            escape::path(&passphrase_file)
        )),
        Err(failure) if failure.kind() == ErrorKind::Key => match previous_passphrase {
            Some(before) => atomic_write(&passphrase_file, &before)?,
            None => remove_if_present(&passphrase_file)?,
        },
        Err(_) => match site::unseal(&dir, &passphrase) {
            Ok(()) if dir.join(SITE_DIR).join(CONFIG_NAME).exists() => context.output.note(&format!(
                "configuration, contacts and runbooks can be read in {}",
                escape::path(dir.join(SITE_DIR))
            )),
            Ok(()) => {}
            Err(failure) => {
                context.output.warning(&format!("the kit's copy of the configuration: {}", failure.message()))
            }
        },
    }
    opened
}

/// Excludes what opening a kit leaves in `dir` from this machine's backups. Without an archive, `dir` may have other files.
fn keep_out_of_backups(dir: &Path) -> Result<(), Failure> {
    let path = dir.join(".lifeboatignore");
    let mut rules = if path.exists() { read_text(&path, FILE_MAX_BYTES)? } else { String::new() };
    let rule = if dir.join(MANIFEST_FILE).exists() { "*".to_owned() } else { format!("/{PASSPHRASE_FILE}") };
    if rules.lines().last() != Some(rule.as_str()) {
        rules.extend((!rules.is_empty() && !rules.ends_with('\n')).then_some('\n'));
        atomic_write(&path, format!("{rules}{rule}\n").as_bytes())?;
    }
    Ok(())
}

/// Offers to run `recover` to undo the cause of `failure`. If the user declines, fails with a hint on how to do so.
fn offer_recovery(failure: Failure, (url, dir): (&str, &Path), context: &Context) -> Result<(), Failure> {
    if context.output.console.is_interactive() && !context.output.json {
        context.output.warn(&escape::lines(failure.message()));
        let input = context
            .output
            .prompt("Recover the repository from the bucket's versions now? [y/N] ", "add --recover")?;
        if ["y", "yes"].contains(&input.to_ascii_lowercase().as_str()) {
            return Ok(());
        }
    }
    let (url, file) = (escape::shell(url), escape::shell(&dir.join(PASSPHRASE_FILE).to_string_lossy()));
    Err(failure.hint(format!(
        "run this again with --recover, which recovers the repository from the bucket's versions\n\
         to preview: `lifeboat recover --repo {url} --passphrase-file {file}`"
    )))
}

/// Saves the certificates of the kit's buckets where every later command finds them, for those buckets alone.
fn install_certificates(manifest: &KitManifest, context: &Context) -> Result<(), Failure> {
    let Some(dir) = context.store_options(None).certificates_dir else { return Ok(()) };
    for connection in manifest.ways.iter().filter(|connection| !connection.certificates.is_empty()) {
        if let Some(Ok(options)) = location::bucket(&connection.url) {
            create_private_dir(&dir)?;
            atomic_write(&dir.join(options.file_name()), connection.certificates.as_bytes())?;
        }
    }
    Ok(())
}

/// The program's directory if it holds a kit, otherwise the default kit directory.
fn default_dir() -> PathBuf {
    let program = environment::current_exe().ok();
    let program_dir = program.and_then(|program| Some(program.parent()?.to_owned()));
    program_dir.filter(|dir| dir.join(MANIFEST_FILE).exists()).unwrap_or_else(|| KIT_DIR.into())
}

/// The manifest of the kit in `dir`. With `--repo` it may be missing, so the printed page alone suffices.
pub(crate) fn read_manifest(dir: &Path, context: &Context) -> Result<KitManifest, Failure> {
    let path = dir.join(MANIFEST_FILE);
    let urls = context.global.repo.clone().map(|url| vec![url]);
    if !path.exists() {
        let urls = urls.ok_or_else(|| {
            Failure::usage(format!("there is no kit in {}", escape::path(dir)))
                .hint("unpack the archive with `tar xf`, and specify the kit's directory; or specify the repository with --repo")
        })?;
        return Ok(KitManifest { urls, ..KitManifest::default() });
    }
    let manifest: KitManifest = serde_json::from_slice(&read_bounded(&path, FILE_MAX_BYTES)?)
        .map_err(|error| Failure::usage(format!("{} is damaged: {error}", escape::path(&path))))?;
    Ok(KitManifest { urls: urls.unwrap_or_else(|| manifest.urls.clone()), ..manifest })
}

/// Runs `work` against the repository's first reachable store, using the kit's passphrase.
pub(crate) fn with_first_reachable<T>(
    manifest: &KitManifest,
    dir: &Path,
    context: &Context,
    work: impl Fn(&str, &Context) -> Result<T, Failure>,
) -> Result<T, Failure> {
    let mut last_failure = Failure::usage("the kit lists no repository");
    for url in &manifest.urls {
        let global = GlobalArgs {
            repo: Some(url.clone()),
            identity: Vec::new(),
            passphrase_file: Some(dir.join(PASSPHRASE_FILE)),
            passphrase_command: None,
            passphrase_fd: None,
            ..context.global.clone()
        };
        match work(url, &context.with_global_args(global)) {
            Err(failure) if matches!(failure.kind(), ErrorKind::Failed | ErrorKind::NoRepository) => {
                if manifest.urls.len() > 1 {
                    let no_repository_message = format!("there is no repository at {url}");
                    context.output.warn(&escape::lines(if failure.is_location_empty {
                        &no_repository_message
                    } else {
                        failure.message()
                    }));
                }
                // Prefer the error of a bucket that can be recovered from its versions.
                last_failure = if last_failure.is_soft_deleted { last_failure } else { failure };
            }
            result => return result,
        }
    }
    // Drop the usual advice to create a repository: it does not help someone who has lost a machine.
    if last_failure.is_location_empty {
        last_failure = Failure::new(
            last_failure.kind(),
            format!("there is no repository at {}", manifest.urls.join(", ")),
        );
    }
    if last_failure.kind() == ErrorKind::NoRepository && !last_failure.is_soft_deleted {
        if manifest.urls.iter().all(|url| Scheme::of(url).is_bucket()) && context.global.as_of.is_none() {
            return Err(last_failure
                .hint("the bucket shows no earlier version of it either; specify a copy with --repo"));
        }
        if !manifest.urls.iter().any(|url| Scheme::of(url).is_on_disk()) {
            return Err(last_failure.hint("specify the repository's new location, or a copy, with --repo"));
        }
        let mounted = manifest.ways.iter().find_map(|connection| connection.mounted.as_deref());
        last_failure = last_failure.hint(format!(
            "mount {}, or specify the repository's new location with --repo",
            mounted.unwrap_or("its disk")
        ));
    }
    Err(last_failure)
}

/// Decrypts the buckets' access keys into `~/.aws/credentials`, where AWS tools look for them.
fn install_credentials(dir: &Path, passphrase: &SecretText, context: &Context) -> Result<(), Failure> {
    let sealed = dir.join(CREDENTIALS_FILE);
    let Some(home) = context.environment.path("HOME").filter(|_| sealed.exists()) else { return Ok(()) };
    let plaintext =
        IdentitySet::passphrase(passphrase.clone()).open_slot(&read_bounded(&sealed, FILE_MAX_BYTES)?)?;
    let path = home.join(".aws/credentials");
    if path.exists() {
        context.output.note(&format!("{} already exists; using it", escape::path(&path)));
        return Ok(());
    }
    // After `key passwd`, the old passphrase opens the access key, and the new one opens the repository.
    let Some(text) = plaintext else {
        let failure = Failure::new(ErrorKind::Key, "this passphrase does not open the kit").hint(
            "try again; if it was changed after the kit was created, run `lifeboat kit open` with the old one first, or set \
             AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        );
        return environment::named("AWS_ACCESS_KEY_ID").map(drop).ok_or(failure);
    };
    create_private_dir(&home.join(".aws"))?;
    create_private(&path, &text)?;
    context.output.note(&format!("wrote {}", escape::path(&path)));
    Ok(())
}
