//! What a kit holds for a store on a remote of rclone: the program, and the settings of that remote alone.
//!
//! The settings are sealed with the kit's passphrase. A token among them is a copy, which nobody renews, so the kit
//! records when it expires.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use context::exit::Failure;
use context::opening::{self, prompts};
use context::{Context, RepositoryChoice, rclone};
use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::base::time::Timestamp;
use engine::crypto::identities::IdentitySet;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::repo::config::config_key;
use engine::store::client::Client;
use engine::store::error::StoreError;
use engine::store::rclone::config_text::ENCRYPTED_MARK;
use engine::store::rclone::settings::{RemoteSettings, TokenValidity};
use engine::store::scheme::Scheme;
use engine::sys::file::{atomic_write, atomic_write_with, create_private_dir, read_bounded};
use engine::text::{escape, format};
use zeroize::Zeroizing;

use crate::kit::connection::{RcloneLogin, StoreConnection};
use crate::kit::gaps::KitLimitation;
use crate::kit::{FILE_MAX_BYTES, KitArchive, KitManifest, RCLONE_PROGRAM, REMOTES_FILE};

/// How long before a kit's token expires `status` asks for a new kit.
pub(super) const RENEWAL_NOTICE: Duration = Duration::from_secs(14 * 86_400);

/// A kit's files for rclone.
#[derive(Default)]
pub(super) struct RcloneContents {
    pub program: Option<PathBuf>,
    pub sealed_remotes: Option<Vec<u8>>,
    pub connections: Vec<StoreConnection>,
}

/// Without the kit's `passphrase`, the settings in the previous kit are reused. Anything missing is added to `omissions`.
pub(super) fn collect(
    (choice, client): (&RepositoryChoice, &Client),
    passphrase: Option<&SecretText>,
    previous_kit: Option<&KitArchive>,
    omissions: &mut Vec<String>,
    context: &Context,
) -> RcloneContents {
    let (mut contents, mut remotes) = (RcloneContents::default(), RemoteSettings::default());
    for (url, address) in choice.rclone_addresses() {
        let login = match passphrase {
            Some(_) => choice
                .remote_settings(address, client, context)
                .and_then(|settings| Ok(settings.embed_certificates()?))
                .map(|settings| add_remote(url, settings, &mut remotes, omissions))
                .map_err(|failure| failure.message().to_owned()),
            None => previous_kit
                .and_then(|kit| kit.manifest.ways.iter().find(|way| way.url == url)?.rclone.clone())
                .ok_or_else(|| {
                    "to add them, give --kit-passphrase-file, or a new key with --new-passphrase or --shares"
                        .into()
                }),
        };
        let rclone = login.map_err(|why| omissions.push(format!("the settings of {url}: {why}"))).ok();
        contents.connections.push(StoreConnection {
            url: url.to_owned(),
            rclone,
            ..StoreConnection::default()
        });
    }
    if contents.connections.is_empty() {
        return contents;
    }
    contents.program = portable_program(choice).map_err(|why| omissions.push(format!("rclone: {why}"))).ok();
    contents.sealed_remotes = match passphrase {
        Some(passphrase) => seal(&remotes, passphrase)
            .map_err(|failure| omissions.push(format!("rclone's settings: {}", failure.message())))
            .ok(),
        None => previous_kit.and_then(|kit| kit.rclone_remotes.clone()),
    };
    contents
}

fn add_remote(
    url: &str,
    settings: RemoteSettings,
    remotes: &mut RemoteSettings,
    omissions: &mut Vec<String>,
) -> RcloneLogin {
    let mut login = RcloneLogin {
        backend: Vec::from_iter(settings.backend_types()).join(", "),
        endpoint: settings.endpoint(),
        expires: None,
        layers: settings.layers(),
        has_own_encryption: settings.has_own_encryption(),
    };
    match settings.token_validity() {
        TokenValidity::SingleUse => {
            omissions.push(format!(
                "a token for {url}: the service accepts each only once, so `kit open` will ask for a new login"
            ));
            remotes.extend(settings.without_tokens());
            return login;
        }
        TokenValidity::Until(time) => login.expires = Some(time),
        TokenValidity::Unlimited => {}
    }
    remotes.extend(settings);
    login
}

/// This machine's rclone, if it is a file that another machine can run.
pub(crate) fn portable_program(choice: &RepositoryChoice) -> Result<PathBuf, String> {
    let found = choice.store_options.rclone.find_program()?;
    let program = found.canonicalize().unwrap_or(found);
    let mut magic = [0; 4];
    let is_binary =
        File::open(&program).and_then(|mut file| file.read_exact(&mut magic)).is_ok() && magic == *b"\x7fELF";
    if !is_binary || program.ends_with("snap") {
        return Err(format!(
            "{} only starts it; set LIFEBOAT_RCLONE to the program itself",
            escape::path(&program)
        ));
    }
    Ok(program)
}

fn seal(remotes: &RemoteSettings, passphrase: &SecretText) -> Result<Vec<u8>, Failure> {
    // These types can always be serialised.
    let text = Zeroizing::new(serde_json::to_vec(remotes).unwrap_or_default());
    Ok(SlotRecipient::passphrase(passphrase.clone(), WORK_FACTOR_DEFAULT)?.seal_slot(&text, &prompts())?)
}

/// When the first token of a kit expires.
pub(super) fn first_expiry(manifest: &KitManifest) -> Option<Timestamp> {
    manifest.ways.iter().filter_map(|way| way.rclone.as_ref()?.expires).min()
}

/// One limitation for each store whose token expires, and for each that the kit's page does not open.
pub(super) fn limitations(manifest: &KitManifest) -> impl Iterator<Item = KitLimitation> {
    let encrypted =
        manifest.ways.iter().filter(|way| way.rclone.as_ref().is_some_and(|login| login.has_own_encryption));
    let without_archive = encrypted.map(|way| KitLimitation {
        kind: "login".into(),
        text: format!(
            "open {} with the page alone: only the archive has the passwords of rclone's crypt",
            way.url
        ),
    });
    let expiring = manifest.ways.iter().filter_map(|way| {
        let text = format!(
            "log in to {} after {}, when its token expires; renew the kit before then, or `kit open` will need a \
             browser for a new login",
            way.url,
            format::utc(way.rclone.as_ref()?.expires?)
        );
        Some(KitLimitation { kind: "login".into(), text })
    });
    expiring.chain(without_archive)
}

/// Saves the program and the remotes of the kit in `dir` where every later command finds them.
pub(super) fn install(dir: &Path, passphrase: &SecretText, context: &Context) -> Result<(), Failure> {
    let (options, program) = (context.rclone_options(), dir.join(RCLONE_PROGRAM));
    if let Some(path) = rclone::saved_program_path(&context.environment)
        && program.exists()
        && options.find_program().is_err()
    {
        create_private_dir(path.parent().unwrap_or(&path))?;
        atomic_write_with(&path, |file| {
            io::copy(&mut File::open(&program)?, file)?;
            file.set_permissions(fs::Permissions::from_mode(0o700))
        })?;
        context.output.note(&format!("wrote {}", escape::path(&path)));
    }
    let sealed = dir.join(REMOTES_FILE);
    let Some(config) = options.config_file.filter(|_| sealed.exists()) else { return Ok(()) };
    let plaintext =
        IdentitySet::passphrase(passphrase.clone()).open_slot(&read_bounded(&sealed, FILE_MAX_BYTES)?)?;
    match plaintext.and_then(|text| serde_json::from_slice(&text).ok()) {
        Some(remotes) => add_to_config(remotes, &config.canonicalize().unwrap_or(config), context),
        // After `key passwd`, the old passphrase opens the settings, and the new one opens the repository.
        None if config.exists() => Ok(()),
        None => Err(Failure::new(ErrorKind::Key, "this passphrase does not open the kit").hint(
            "try again; if it was changed after the kit was created, run `lifeboat kit open` with the old one first, or \
             create the remote with `rclone config`",
        )),
    }
}

/// Appends the remotes that `config` lacks. One that it has may have a newer login.
fn add_to_config(mut remotes: RemoteSettings, config: &Path, context: &Context) -> Result<(), Failure> {
    let present =
        config.exists().then(|| read_bounded(config, FILE_MAX_BYTES)).transpose()?.unwrap_or_default();
    let (present, shown) = (Zeroizing::new(present), escape::path(config));
    let has_line = |wanted: &str| {
        present.split(|byte| *byte == b'\n').any(|line| line.trim_ascii() == wanted.as_bytes())
    };
    if has_line(ENCRYPTED_MARK) {
        context.output.note(&format!("{shown} is encrypted; using it as it is"));
        return Ok(());
    }
    for name in Vec::from_iter(remotes.names().filter(|name| has_line(&format!("[{name}]"))).cloned()) {
        context.output.note(&format!("{shown} already has a remote {name}; using it, not the kit's. If it fails or leads elsewhere, rename it in that \
             file, and open the kit again"));
        remotes.remove(&name);
    }
    let dir = config.parent().unwrap_or(config);
    remotes.locate_files(dir);
    let names = Vec::from_iter(remotes.names().map(String::as_str));
    if names.is_empty() {
        return Ok(());
    }
    if !dir.exists() {
        create_private_dir(dir)?;
    }
    remotes.files().try_for_each(|(name, contents)| atomic_write(&dir.join(name), contents))?;
    let separator = if present.is_empty() { "" } else { "\n" };
    let added = Zeroizing::new(format!("{separator}{}", remotes.config_text()));
    atomic_write(config, &Zeroizing::new([&present[..], added.as_bytes()].concat()))?;
    context.output.note(&format!("wrote the remote {} to {shown}", names.join(" and ")));
    Ok(())
}

/// Leads a user at a terminal through a new login, if the one for `url` has expired. Any other error is left to the
/// command that follows.
pub(super) fn renew_expired_login(url: &str, context: &Context) -> Result<(), Failure> {
    if Scheme::of(url) != Scheme::Rclone || !context.output.console.is_interactive() || context.output.json {
        return Ok(());
    }
    let choice = context.repository(None)?;
    let Err(StoreError::LoginExpired { remote, .. }) =
        opening::single_store(context, &choice, url)?.stat(&config_key())
    else {
        return Ok(());
    };
    context.output.warn(&escape::lines(&format!(
        "The login for {url} has expired, so rclone now asks for a new one. If this machine has no web browser, answer n \
         when it offers to use one: it then shows a command to run on a machine that has."
    )));
    choice.store_options.rclone.reconnect(&remote).map_err(|why| Failure::new(ErrorKind::Failed, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_token_that_expires_is_a_limitation_with_its_date() {
        let way = |url: &str, seconds: Option<i64>| StoreConnection {
            url: url.into(),
            rclone: Some(RcloneLogin {
                expires: seconds.map(|seconds| Timestamp { seconds, nanos: 0 }),
                ..RcloneLogin::default()
            }),
            ..StoreConnection::default()
        };
        let ways = vec![
            way("rclone:b:", Some(1_900_000_000)),
            way("rclone:dav:", None),
            way("rclone:a:", Some(1_800_000_000)),
        ];
        let manifest = KitManifest { ways, ..KitManifest::default() };
        assert_eq!(first_expiry(&manifest).unwrap().seconds, 1_800_000_000);
        let texts = Vec::from_iter(limitations(&manifest).map(|limitation| limitation.text));
        assert!(
            texts.len() == 2 && texts[1].starts_with("log in to rclone:a: after 2027-01-15"),
            "{texts:?}"
        );
    }
}
