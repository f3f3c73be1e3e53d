//! Writes a kit's archive, and the page to print.

use std::fs::File;
use std::io::{self, Write};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};

use context::container::own_host_or_warn;
use context::exit::Failure;
use context::opening::{self, prompts};
use context::published::SiteFiles;
use context::rotation;
use context::{Context, RepositoryChoice};
use engine::base::role::Role;
use engine::base::secret::SecretText;
use engine::base::time::Clock as _;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::repo::keys::slots::list_slots;
use engine::repo::open::Repository;
use engine::store::location::{self, AccessKey};
use engine::sys::clock::SystemClock;
use engine::sys::error::SysError;
use engine::sys::file::{atomic_write, atomic_write_with, create_private_dir};
use engine::text::escape;
use recovery::drill::tool_less::RESTORE_SCRIPT;
use tar::{EntryType, Header};

use crate::kit::bootable::KitImage;
use crate::kit::connection::{SSH_KEYS_FILE, StoreConnection};
use crate::kit::key::{KitKey, KitKeyArgs, repository_passphrase};
use crate::kit::programs::{self, ForeignExecutables};
use crate::kit::rclone::{self, RcloneContents};
use crate::kit::record::{AccessKeyRecord, access_key_ids_hash};
use crate::kit::sealing::{SECRETS_FILE, SealingPlan, should_ask_passphrase};
use crate::kit::site::SiteKey;
use crate::kit::test;
use crate::kit::{
    CREDENTIALS_FILE, KIT_DIR, KitArchive, KitManifest, KitRecord, MANIFEST_FILE, PASSPHRASE_FILE, PROGRAM,
    RCLONE_PROGRAM, REMOTES_FILE, SCHEMA, SITE_DIR, access, not_covered_warning, page, passphrase_files,
};

/// This program, even if its file was replaced since it started.
const SELF_EXE: &str = "/proc/self/exe";

/// The options of `lifeboat kit create`, whose help explains them.
#[derive(Clone, Debug)]
pub struct KitCreateRequest {
    pub output: Option<PathBuf>,
    pub print: bool,
    pub bootable: bool,
    pub test: bool,
    pub program: Vec<PathBuf>,
    pub key: KitKeyArgs,
    /// Whether to seal the secrets of channels and runbooks; `None` if no option says.
    pub seal_secrets: Option<bool>,
}

pub struct CreatedKit {
    pub archive: PathBuf,
    pub page: Option<PathBuf>,
    pub image: Option<PathBuf>,
    /// What somebody who finds the kit can do with it.
    pub risk: String,
    pub omissions: Vec<String>,
    pub manifest: KitManifest,
}

pub fn create(request: &KitCreateRequest, context: &Context) -> Result<CreatedKit, Failure> {
    let host = own_host_or_warn(context)?;
    let mut choice = context.repository(None)?;
    let path = archive_path(request, &host, &choice, context)?;
    let mut previous = KitArchive::read(&path)?;
    let image = request.bootable.then(|| KitImage::prepare(&path, context)).transpose()?;
    let earlier_image =
        previous.as_ref().and_then(|previous| KitRecord::for_manifest(&previous.manifest, context)?.image);
    // A new passphrase gives the kit's key another slot.
    if let Some(previous) = &mut previous
        && let Some(note) = KitRecord::for_manifest(&previous.manifest, context)
    {
        previous.manifest.slot = note.slot;
    }
    ensure_page_replaceable(request, &path.with_extension("html"))?;
    let programs = programs::gather(&request.program, previous.as_ref().map(|_| path.as_path()))?;
    let typed = repository_passphrase(&mut choice)?;
    let repository = opening::open_choice(context, &choice, Role::Restorer)?;
    repository.keyring().require_role(Role::Restorer, "creating a kit")?;
    ensure_same_repository(&path, previous.as_ref(), &repository.config().fingerprint().to_string())?;
    passphrase_files::remember(request.key.files(), context)?;
    let mut omissions = Vec::new();
    let site = publish_site_files(&repository, &choice, context, &mut omissions)?;
    let sealing = SealingPlan::choose(request.seal_secrets, previous.as_ref(), &repository, context)?;
    let mut key = KitKey::choose(&request.key, previous.as_ref(), typed, &repository)?;
    if request.bootable && key.is_in_archive {
        let failure = Failure::usage("a bootable kit cannot contain its own key")
            .hint("use --new-passphrase or --shares");
        return Err(key.roll_back(&repository, failure));
    }
    ensure_no_shares_overwritten(request, &key, &path.with_extension("html"))?;
    let passphrase_file = request.key.kit_passphrase_file.as_deref().filter(|_| key.passphrase.is_none());
    if passphrase_file.is_some()
        || sealing.is_some() && should_ask_passphrase(&key, previous.as_ref(), context)
    {
        key.unlock(passphrase_file, &choice, context)?;
    }
    let mut missing_logins = Vec::new();
    let (mut ways, ssh_keys) =
        access::collect(&choice, key.passphrase.as_ref(), previous.as_ref(), &mut missing_logins);
    let store = (&choice, repository.client());
    let mut rclone =
        rclone::collect(store, key.passphrase.as_ref(), previous.as_ref(), &mut missing_logins, context);
    ways.append(&mut rclone.connections);
    let resolve = |url: &str| {
        location::resolve(url, &choice.store_options, repository.client()).unwrap_or_else(|_| url.to_owned())
    };
    // Certificates are installed by address, and the configuration of a mirror keeps the one without its endpoint.
    let resolved = ways.iter().filter(|way| !way.certificates.is_empty() && resolve(&way.url) != way.url);
    ways.extend(Vec::from_iter(
        resolved.map(|way| StoreConnection { url: resolve(&way.url), ..way.clone() }),
    ));
    let manifest = KitManifest {
        schema: SCHEMA.into(),
        made: context.clock.now(),
        host,
        urls: choice.urls().map(resolve).collect(),
        fingerprint: repository.config().fingerprint().to_string(),
        slot: key.slot.clone(),
        sharing: key.sharing,
        ways,
        processors: [&std::env::consts::ARCH]
            .into_iter()
            .chain(programs.keys())
            .map(|name| (*name).to_owned())
            .collect(),
    };
    let has_new_store = previous.as_ref().is_some_and(|kit| {
        manifest.urls.iter().any(|url| !kit.manifest.urls.contains(url))
            || KitRecord::for_manifest(&kit.manifest, context).is_some_and(|record| record.lacks_login)
    });
    let access = match &key.passphrase {
        Some(_) => access_key_ids_hash(&choice, repository.client()).map(|ids| AccessKeyRecord {
            ids,
            were_used: false,
            are_given_up: false,
        }),
        None => previous
            .as_ref()
            .and_then(|previous| KitRecord::for_manifest(&previous.manifest, context)?.access),
    };
    let has_old_remotes = rclone.sealed_remotes.is_some()
        && access.as_ref().map(|access| &access.ids)
            != access_key_ids_hash(&choice, repository.client()).as_ref();
    if has_old_remotes {
        missing_logins.push("the current settings of rclone; to add them, give --kit-passphrase-file".into());
    }
    let secrets =
        sealing.map_or(Ok(None), |plan| plan.seal(&key, previous.as_ref(), &mut omissions, context));
    let (secrets, secrets_record) = secrets.map_err(|failure| key.roll_back(&repository, failure))?.unzip();
    let (site_key, sealed_site) = seal_site(site.as_ref(), &key, previous.as_ref(), context)
        .map_err(|failure| key.roll_back(&repository, failure))?;
    let sealed_credentials =
        sealed_credentials(&choice, &key, previous, &repository, &mut missing_logins, context);
    let lacks_login =
        !missing_logins.is_empty() && key.passphrase.is_none() && (has_new_store || has_old_remotes);
    omissions.extend(missing_logins);
    let written = sealed_credentials.and_then(|credentials| {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let contents = KitContents {
            manifest: &manifest,
            key: &key,
            site: site.as_ref().map(|_| sealed_site),
            credentials,
            ssh_keys,
            rclone: &rclone,
            secrets,
            programs,
        };
        let sheets = page::page(&manifest, &name, &key, context);
        contents.write(&path, &page::page_without_shares(&manifest, &name, &key, context).html())?;
        // Regenerate an existing page, which is now stale, unless it holds the only copy of the shares.
        let has_stale_page = manifest.sharing.is_none() && page::is_kit_page(&path.with_extension("html"));
        Ok((request.print || !key.shares.is_empty() || has_stale_page).then_some(sheets))
    });
    let sheets = written.map_err(|failure| key.roll_back(&repository, failure))?;
    let page = match sheets {
        Some(sheets) => {
            let page = path.with_extension("html");
            atomic_write_with(&page, |file| file.write_all(sheets.html().as_bytes()))?;
            Some(page)
        }
        None => None,
    };
    let title = choice.title();
    let record = KitRecord {
        archive: path.clone(),
        digest: site.map(|site| site.digest(&title)),
        repository: title,
        location: repository.client().location(),
        slot: key.slot.clone(),
        has_lost_key: false,
        made: Some(manifest.made),
        is_bound: KitArchive::read(&path)?.map(|kit| kit.is_passphrase_bound()),
        has_failed: false,
        lacks_files: false,
        access,
        image: earlier_image,
        secrets: secrets_record,
        site_key,
        connections: manifest.ways.iter().filter(|way| !way.servers.is_empty()).cloned().collect(),
        lacks_login,
        closed_store: None,
        login_expires: rclone::first_expiry(&manifest),
    };
    record.save(context)?;
    warn_of_gaps_and_old_kits(&manifest, key.is_new, &repository, context)?;
    if key.is_new {
        rotation::on_keys_changed(context, &repository);
    }
    match &key.passphrase {
        _ if !request.test || !omissions.is_empty() => {}
        Some(passphrase) => {
            if let Err(failure) = test::test_open(&path, passphrase, context) {
                record.record_failure(context);
                let why = failure.message().replace('\n', "; ");
                omissions.push(format!("something that only this machine provides; {why}"));
            }
        }
        None => {
            context.output.note("The renewed kit was not tested, because testing requires its passphrase.")
        }
    }
    if let Some((image, kit)) = image.as_ref().zip(KitArchive::read(&path)?) {
        let image = Some(image.write(&kit, rclone.program.as_deref(), context)?);
        KitRecord { image, ..KitRecord::for_manifest(&manifest, context).unwrap_or(record) }.save(context)?;
    }
    Ok(CreatedKit {
        archive: path,
        page,
        image: image.map(|image| image.path),
        risk: page::describe_risk(&key),
        omissions,
        manifest,
    })
}

fn archive_path(
    request: &KitCreateRequest,
    host: &str,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<PathBuf, Failure> {
    let path = match request.output.clone() {
        Some(path) if path.metadata().is_ok_and(|found| found.file_type().is_block_device()) => {
            return Err(Failure::usage("a kit can only be written to a file")
                .hint("copy its image to the USB drive afterwards; see `lifeboat man rebuild`"));
        }
        Some(path)
            if request.bootable && path.extension().is_some_and(|end| end == "iso" || end == "img") =>
        {
            path.with_extension("tar")
        }
        Some(path) => path,
        None => default_name(host, choice, context)?,
    };
    Ok(std::path::absolute(&path).map_err(|error| SysError::at("find", &path, error))?)
}

/// The archive's default name. With several repositories, it includes the repository's name, except for the default
/// one.
fn default_name(host: &str, choice: &RepositoryChoice, context: &Context) -> Result<PathBuf, Failure> {
    let settings = context.settings()?;
    let is_default = settings.repository.len() < 2 || settings.defaults.repository == choice.name;
    let name =
        choice.name.as_ref().filter(|_| !is_default).map(|name| format!("-{}", name.replace('/', "_")));
    Ok(format!("{KIT_DIR}-{host}{}.tar", name.unwrap_or_default()).into())
}

/// Refuses to overwrite the archive or the page of another repository's kit, which may be its only key.
fn ensure_same_repository(
    path: &Path,
    previous: Option<&KitArchive>,
    fingerprint: &str,
) -> Result<(), Failure> {
    let archive =
        previous.filter(|previous| previous.manifest.fingerprint != fingerprint).map(|_| path.to_owned());
    let page =
        Some(path.with_extension("html")).filter(|page| page::is_for_other_repository(page, fingerprint));
    let files: Vec<PathBuf> = archive.into_iter().chain(page).collect();
    let Some(first) = files.first() else { return Ok(()) };
    let quote_path = |path: &Path| escape::shell(&path.to_string_lossy());
    let dir = quote_path(&path.with_file_name(format!("other-kit-{}", SystemClock.now().seconds)));
    let quoted_files: Vec<String> = files.iter().map(|file| quote_path(file)).collect();
    let text = format!(
        "{} belongs to the kit of another repository, and will not be overwritten",
        escape::path(first)
    );
    Err(Failure::usage(text).hint(format!(
        "give the new kit another name, or move the old one away: mkdir {dir} && mv {} {dir}",
        quoted_files.join(" ")
    )))
}

/// Refuses to overwrite a file that is not a kit's printable page.
fn ensure_page_replaceable(request: &KitCreateRequest, path: &Path) -> Result<(), Failure> {
    if (request.print || request.key.shares.is_some()) && path.exists() && !page::is_kit_page(path) {
        return Err(Failure::usage(format!(
            "{} exists, and is not a kit's printable page",
            escape::path(path)
        ))
        .hint("move it away, or give the kit another name; nothing was changed"));
    }
    Ok(())
}

/// Refuses to overwrite the page of a kit that keeps its shares, because they cannot be printed again.
fn ensure_no_shares_overwritten(
    request: &KitCreateRequest,
    key: &KitKey,
    page: &Path,
) -> Result<(), Failure> {
    if request.print && key.sharing.is_some() && key.shares.is_empty() && page.exists() {
        return Err(Failure::usage(format!("{} may hold the only copy of the shares", escape::path(page)))
            .hint("print the page and delete the file, or omit --print; the kit was not changed"));
    }
    Ok(())
}

/// Warns about jobs that this kit does not cover, and about earlier kits whose keys still work.
fn warn_of_gaps_and_old_kits(
    manifest: &KitManifest,
    has_new_key: bool,
    repository: &Repository,
    context: &Context,
) -> Result<(), Failure> {
    for (job, repository) in manifest.jobs_elsewhere(context.settings()?) {
        context.output.warning(&not_covered_warning(job, repository));
    }
    for slot in list_slots(repository.client())? {
        if has_new_key && slot.name != manifest.slot && slot.parts.is_some_and(|parts| parts.label == "kit") {
            context.output.warning(&format!(
                "an earlier kit, of this host or another, still opens the repository; if it is no longer \
                 needed: lifeboat key remove {} --not-stolen",
                escape::shell(&slot.name)
            ));
        }
    }
    Ok(())
}

/// Publishes and returns the configuration and its related files; `None` without a configuration file.
fn publish_site_files(
    repository: &Repository,
    choice: &RepositoryChoice,
    context: &Context,
    omissions: &mut Vec<String>,
) -> Result<Option<SiteFiles>, Failure> {
    let Some(path) = config::locate(context.global.config.as_deref(), &context.environment) else {
        return Ok(None);
    };
    let files = SiteFiles::read(&path, context)?;
    files.publish(repository)?;
    files.record_published(&choice.title(), context)?;
    omissions.extend(files.skipped.iter().cloned());
    Ok(Some(files))
}

/// The names and contents of the files in the kit's directory `site`.
type SealedSite = Vec<(&'static str, Vec<u8>)>;

/// The encrypted copy of `site`, with its key. There is none if neither the passphrase nor an earlier key is at hand.
fn seal_site(
    site: Option<&SiteFiles>,
    key: &KitKey,
    previous: Option<&KitArchive>,
    context: &Context,
) -> Result<(Option<SiteKey>, SealedSite), Failure> {
    let Some(site) = site else { return Ok((None, Vec::new())) };
    let recorded = previous.and_then(|kit| KitRecord::for_manifest(&kit.manifest, context)?.site_key);
    let Some(site_key) = SiteKey::choose(key, recorded)? else {
        context.output.note(
            "The kit takes the configuration from the repository. With --kit-passphrase-file, it gets an encrypted copy too.",
        );
        return Ok((None, Vec::new()));
    };
    let sealed = site_key.seal(site)?;
    Ok((Some(site_key), sealed))
}

/// The buckets' access keys as an AWS credentials file, encrypted with the kit's passphrase. If an earlier
/// kit's key is reused and its passphrase is unknown, that kit's credentials are copied unchanged, and
/// reported unless they are known to be current.
fn sealed_credentials(
    choice: &RepositoryChoice,
    key: &KitKey,
    previous: Option<KitArchive>,
    repository: &Repository,
    omissions: &mut Vec<String>,
    context: &Context,
) -> Result<Option<Vec<u8>>, Failure> {
    let previous_credentials =
        previous.and_then(|previous| previous.credentials).filter(|_| key.passphrase.is_none());
    let mut text = String::new();
    for url in choice.urls() {
        let access_key = location::parse(url)?.access_key(&choice.store_options, repository.client())?;
        let Some(AccessKey { location, profile, credentials_text: lines }) = access_key else { continue };
        match lines {
            Some(_) if text.contains(&profile) => {}
            Some(key) => text.push_str(&format!("{profile}{}", key.expose())),
            None if previous_credentials.is_some() => context.output.warning(&format!(
                "the kit keeps its old access key for {location}; check it with `lifeboat kit test`"
            )),
            None => omissions.push(format!(
                "a key for {location}: this machine has only temporary credentials; set AWS_ACCESS_KEY_ID and \
                 AWS_SECRET_ACCESS_KEY, and run this again"
            )),
        }
    }
    let text = SecretText::new(text);
    if text.expose().is_empty() {
        return Ok(previous_credentials);
    }
    let receipt_dir = context.state_dir()?.join("kit-credentials");
    let Some(passphrase) = &key.passphrase else {
        if !previous_credentials
            .as_ref()
            .is_some_and(|sealed| receipt_path(&receipt_dir, sealed, &text).exists())
        {
            omissions.push(
                "the current S3 access key, unless it is unchanged since the kit was created; to add it, give \
                 --kit-passphrase-file, or a new key with --new-passphrase or --shares"
                    .into(),
            );
        }
        return Ok(previous_credentials);
    };
    let recipient = SlotRecipient::passphrase(passphrase.clone(), WORK_FACTOR_DEFAULT)?;
    let sealed = recipient.seal_slot(text.expose().as_bytes(), &prompts())?;
    create_private_dir(&receipt_dir)?;
    atomic_write(&receipt_path(&receipt_dir, &sealed, &text), b"")?;
    Ok(Some(sealed))
}

/// The file whose existence records that `sealed` contains `text`. The hash stays on this machine, because anyone who
/// finds the kit could use it to brute-force the access key.
fn receipt_path(directory: &Path, sealed: &[u8], text: &SecretText) -> PathBuf {
    let hash = blake3::Hasher::new().update(sealed).update(text.expose().as_bytes()).finalize();
    directory.join(hash.to_hex().as_str())
}

struct KitContents<'a> {
    manifest: &'a KitManifest,
    key: &'a KitKey,
    /// `None` if the host has no configuration.
    site: Option<SealedSite>,
    credentials: Option<Vec<u8>>,
    ssh_keys: Option<Vec<u8>>,
    rclone: &'a RcloneContents,
    secrets: Option<Vec<u8>>,
    programs: ForeignExecutables,
}

impl KitContents<'_> {
    fn write(&self, path: &Path, page: &str) -> Result<(), Failure> {
        Ok(atomic_write_with(path, |file| {
            let mut archive = tar::Builder::new(io::BufWriter::new(file));
            self.append_entries(&mut archive, page)?;
            archive.into_inner()?.flush()
        })?)
    }

    fn append_entries(&self, archive: &mut tar::Builder<impl Write>, page: &str) -> io::Result<()> {
        let rclone = self.rclone.program.iter().map(|path| (RCLONE_PROGRAM, path.as_path()));
        for (name, path) in [(PROGRAM, Path::new(SELF_EXE))].into_iter().chain(rclone) {
            let mut program = File::open(path)?;
            let mut header = self.header(0o755, program.metadata()?.len());
            archive.append_data(&mut header, format!("{KIT_DIR}/{name}"), &mut program)?;
        }
        for (processor, program) in &self.programs {
            archive.append_data(
                &mut self.header(0o755, program.len() as u64),
                programs::path_of(processor),
                &program[..],
            )?;
        }
        if self.site.is_some() {
            let mut header = self.header(0o700, 0);
            header.set_entry_type(EntryType::Directory);
            archive.append_data(&mut header, format!("{KIT_DIR}/{SITE_DIR}"), io::empty())?;
        }
        let mut add = |name: &str, bytes: &[u8]| {
            let mut header = self.header(0o600, bytes.len() as u64);
            archive.append_data(&mut header, format!("{KIT_DIR}/{name}"), bytes)
        };
        // These types can always be serialised.
        add(MANIFEST_FILE, &serde_json::to_vec_pretty(self.manifest).unwrap_or_default())?;
        add("READ-ME.html", page.as_bytes())?;
        add("restore.py", RESTORE_SCRIPT.as_bytes())?;
        if let Some(credentials) = &self.credentials {
            add(CREDENTIALS_FILE, credentials)?;
        }
        if let Some(keys) = &self.ssh_keys {
            add(SSH_KEYS_FILE, keys)?;
        }
        if let Some(remotes) = &self.rclone.sealed_remotes {
            add(REMOTES_FILE, remotes)?;
        }
        if let Some(secrets) = &self.secrets {
            add(SECRETS_FILE, secrets)?;
        }
        if let Some(passphrase) = self.key.passphrase.as_ref().filter(|_| self.key.is_in_archive) {
            add(PASSPHRASE_FILE, passphrase.expose().as_bytes())?;
        }
        for (name, contents) in self.site.iter().flatten() {
            add(&format!("{SITE_DIR}/{name}"), contents)?;
        }
        Ok(())
    }

    fn header(&self, mode: u32, length: u64) -> Header {
        let mut header = Header::new_gnu();
        header.set_mode(mode);
        header.set_size(length);
        header.set_mtime(self.manifest.made.seconds.try_into().unwrap_or_default());
        header
    }
}
