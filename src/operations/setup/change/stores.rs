//! Adds and removes mirrors, and gives a repository a new address.

use std::ffi::OsString;
use std::path::Path;

use config::repository::RepositorySettings;
use context::exit::Failure;
use context::secrets::OtherKeys;
use context::{Context, RepositoryChoice, opening, replicas, rotation, unacknowledged};
use engine::base::error_kind::ErrorKind;
use engine::repo::config::detect::{StoreContents, detect_contents};
use engine::store::directory_of;
use engine::store::error::StoreError;
use engine::store::location::{self, StoreLocation};
use engine::store::probe;
use engine::store::replicas::spec::PRIMARY_NAME;
use engine::sys::child::ExitReason;
use engine::sys::command::ChildInput;
use engine::sys::mounts::MountTable;
use engine::text::escape;
use toml_edit::{InlineTable, Item};

use crate::backup::moved;
use crate::setup::change::ChangePlanner;
use crate::setup::document::ConfigDocument;
use crate::setup::invoke::run_self;
use crate::setup::values::{normalise_url, source_on_same_device};
use crate::setup::{bucket, waiting_hosts};
use crate::status::rotation::ensure_mounted;

/// The address that was `typed`, as the configuration gets it.
pub(crate) fn configured_address(typed: &str, context: &Context) -> Result<String, Failure> {
    normalise_url(typed, context).map(bucket::with_shell_options)
}

/// What the store at `url` has. Fails if it cannot be reached or written to, or has another program's data.
pub(crate) fn inspect(
    url: &str,
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<StoreContents, Failure> {
    ensure_mounted(context, url)?;
    if let Some(dir) = directory_of(url) {
        let existing = dir.ancestors().find(|path| path.exists()).unwrap_or(&dir);
        if !existing.is_dir() || rustix::fs::access(existing, rustix::fs::Access::WRITE_OK).is_err() {
            return Err(Failure::usage(format!(
                "{} is no directory that you can write to",
                escape::path(existing)
            )));
        }
    }
    let client = match opening::single_store(context, &replicas::with_short_timeout(choice), url) {
        Err(failure) if failure.kind() == ErrorKind::NoRepository => return Ok(StoreContents::Empty),
        client => client?,
    };
    match detect_contents(&client, &**client.store()) {
        Err(StoreError::NoStore { .. }) => Ok(StoreContents::Empty),
        Ok(StoreContents::Foreign(program)) => {
            Err(Failure::usage(format!("{url} has a repository of {program}")))
        }
        Ok(StoreContents::Occupied) => {
            Err(Failure::usage(format!("{url} has a file `config` of another program")))
        }
        contents => Ok(contents?),
    }
}

/// Whether `url` and `other` lead to one store; `None` if a policy forbids the test, as a writer's does. Writes an object
/// to `url`, and removes it.
pub(crate) fn is_same_store(
    (url, other): (&str, &str),
    choice: &RepositoryChoice,
    context: &Context,
) -> Result<Option<bool>, Failure> {
    let open = |url| opening::single_store(context, &replicas::with_short_timeout(choice), url);
    let other = match open(other) {
        Err(failure) if failure.kind() == ErrorKind::NoRepository => return Ok(Some(false)),
        other => other?,
    };
    match probe::is_same_store(&open(url)?, &other) {
        Err(StoreError::Denied { .. }) => Ok(None),
        is_same => Ok(Some(is_same?)),
    }
}

/// Adds a mirror at `url` to the repository `repository`, whose replicas have the names `taken`. Returns its name.
pub(crate) fn add_mirror(
    document: &mut ConfigDocument,
    repository: &str,
    url: &str,
    taken: &[String],
) -> String {
    let start = match location::parse(url) {
        Ok(StoreLocation::Directory(path)) => {
            let existing = path.ancestors().find_map(|path| path.canonicalize().ok()).unwrap_or_default();
            let mounts = MountTable::read().unwrap_or_default();
            let name = mounts.containing(&existing).and_then(|mount| mount.mount_point.file_name());
            name.map(|name| name.to_string_lossy().into_owned())
        }
        Ok(StoreLocation::Ssh(address)) => {
            address.host.split('.').next().filter(|name| name.parse::<u8>().is_err()).map(str::to_owned)
        }
        Ok(StoreLocation::S3(options)) => Some(options.bucket),
        Ok(StoreLocation::Rclone(address)) => Some(address.remote),
        Err(_) => None,
    };
    let start = start
        .filter(|name| engine::store::replicas::spec::name_error(&format!("{name}-99")).is_none())
        .unwrap_or_else(|| "mirror".into());
    // A number after a hyphen names a disk.
    let mut names = [start.clone()].into_iter().chain((2..).map(|number| format!("{start}{number}")));
    let name = names.find(|name| name != PRIMARY_NAME && !taken.contains(name)).unwrap_or(start);
    let table = InlineTable::from_iter([("name", name.as_str()), ("url", url), ("role", "mirror")]);
    document.push_table(&["repository", repository], "replica", table, false);
    name
}

/// Whether `url` is where disks are usually mounted, but on the root file system.
pub(crate) fn is_on_system_disk(url: &str) -> bool {
    let is_usual = |dir: &Path| ["/mnt", "/media"].iter().any(|top| dir.starts_with(top));
    directory_of(url)
        .is_some_and(|dir| is_usual(&dir) && source_on_same_device(url, [&"/".into()].into_iter()).is_some())
}

/// Warns if a directory at `url` shares its disk with any of `others`.
pub(crate) fn warn_of_same_disk(url: &str, others: &[std::path::PathBuf], context: &Context) {
    if let Some(other) = source_on_same_device(url, others.iter()) {
        context.output.warning(&format!(
            "{url} is on the same disk as {}: is its own disk mounted?",
            escape::path(other)
        ));
    } else if is_on_system_disk(url) {
        context.output.warning(&format!("{url} is on the system's disk: is its own disk mounted?"));
    }
}

impl<'a> ChangePlanner<'a> {
    /// The configured repository that `--repo` means, by its name or its address.
    pub(super) fn named_repository(&self, typed: &str) -> Option<(&'a String, &'a RepositorySettings)> {
        let (url, repositories) = (normalise_url(typed, self.context).ok(), &self.settings.repository);
        let by_address = || {
            repositories
                .iter()
                .find(|(_, one)| url.as_ref().is_some_and(|url| is_configured_as(&one.url, url)))
        };
        repositories.get_key_value(typed).or_else(by_address)
    }

    fn repository(&self) -> Result<(&'a String, &'a RepositorySettings), Failure> {
        let of_job = || self.settings.repository_of(self.job().ok()?.1);
        let name = self.context.global.repo.as_deref().or_else(of_job);
        let only = || self.settings.repository.iter().next().filter(|_| self.settings.repository.len() == 1);
        name.and_then(|name| self.named_repository(name)).or_else(only).ok_or_else(|| {
            Failure::usage("setup cannot tell which repository to change").hint("choose one with --repo NAME")
        })
    }

    pub(super) fn edit_stores(&mut self) -> Result<(), Failure> {
        let request = self.request;
        if request.accept_loss && request.move_to.is_none() && request.remove_mirror.is_empty() {
            let choice = self.context.other_repository(self.repository()?.0, &OtherKeys::default())?;
            if waiting_hosts::give_up(&choice, self.context)? {
                self.context.output.note("`prune` no longer waits for other hosts to move");
            }
            moved::stay(&choice, self.context)?;
        }
        if request.mirror.is_empty()
            && request.remove_mirror.is_empty()
            && request.move_to.is_none()
            && request.swap_within.is_none()
        {
            return Ok(());
        }
        let (name, repository) = self.repository()?;
        let choice = self.context.other_repository(name, &OtherKeys::default())?;
        request.remove_mirror.iter().try_for_each(|typed| self.remove_mirror(typed, (name, repository)))?;
        let mut names = Vec::from_iter(choice.replicas.iter().map(|spec| spec.name.clone()));
        for typed in &request.mirror {
            names.extend(self.add_mirror(typed, (name, &choice), &names)?);
        }
        if let Some(limit) = &request.swap_within {
            self.document.set(&["repository", name], "swap_within", limit);
        }
        let Some(url) =
            request.move_to.as_ref().map(|typed| configured_address(typed, self.context)).transpose()?
        else {
            return Ok(());
        };
        if !is_configured_as(&repository.url, &url) {
            if matches!(inspect(&url, &choice, self.context)?, StoreContents::Repository(_)) {
                let mirrors = repository.replica.iter().map(|one| one.url.as_str());
                let others = mirrors.filter(|own| !location::is_same(own, &url));
                self.refuse_second_address(
                    &url,
                    others,
                    &choice,
                    "to move to a mirror, give its configured address",
                )?;
            }
            self.warn_of_same_disk(&url, &[]);
            self.document.set(&["repository", name], "url", &url);
            // These options belong to the old bucket, and a mirror at the new address becomes the first store.
            self.document.remove(&["repository", name], "s3");
            if let Some(mirror) = repository.replica.iter().find(|one| location::is_same(&one.url, &url)) {
                let rotations = rotation::rotations(self.context, &choice);
                if rotations
                    .iter()
                    .any(|at| at.replica.as_ref() == Some(&mirror.name) && at.rotation.in_use().count() > 1)
                {
                    return Err(Failure::usage(format!("several disks take turns as {}, and each has its own state", mirror.name))
                        .hint("move to another store, or first give up all disks but one with `lifeboat disk remove`"));
                }
                self.drop_replica(name, &mirror.name);
            }
            self.change.destination = Some((name.clone(), url));
        } else if !choice.replicas.is_empty() && inspect(&url, &choice, self.context)? == StoreContents::Empty
        {
            // The new store has taken the old one's address.
            self.change.emptied_repository = Some(name.clone());
        } else {
            return Ok(());
        }
        // The alarms about the old store end with the next backup.
        let jobs = self.settings.job.iter().filter(|(_, job)| self.settings.repository_of(job) == Some(name));
        self.change.pending.jobs.extend(jobs.map(|(job, _)| job.clone()));
        self.change.pending.has_new_store = true;
        Ok(())
    }

    /// Returns the name of a new mirror. One that is configured already is filled if it is empty: that is another disk.
    fn add_mirror(
        &mut self,
        typed: &str,
        (repository, choice): (&str, &RepositoryChoice),
        names: &[String],
    ) -> Result<Option<String>, Failure> {
        let (url, context) = (configured_address(typed, self.context)?, self.context);
        if location::is_same(&choice.url, &url) {
            return Err(Failure::usage(format!("{url} is the repository itself"))
                .hint("a mirror needs another disk or server"));
        }
        if let Some(known) = choice
            .replicas
            .iter()
            .find(|spec| location::is_same(&spec.url, &url) || is_configured_as(&spec.url, &url))
        {
            let is_empty =
                inspect(&known.url, choice, context).is_ok_and(|contents| contents == StoreContents::Empty);
            self.change.pending.mirrors.extend(is_empty.then(|| (repository.to_owned(), known.name.clone())));
            return Ok(None);
        }
        if rotation::rotations(context, choice)
            .iter()
            .any(|at| at.replica.is_none() && at.rotation.in_use().count() > 1)
        {
            return Err(Failure::usage("a repository on rotating disks cannot have a mirror")
                .hint("first move it to a store that stays, with --move-to; or see `lifeboat man copies`"));
        }
        if let StoreContents::Repository(id) = inspect(&url, choice, context)? {
            if opening::store_and_config(context, choice)?.1?.public.id != id {
                return Err(Failure::usage(format!("{url} has another repository"))
                    .hint("choose an empty directory or prefix"));
            }
            self.refuse_second_address(&url, choice.urls(), choice, "a mirror needs another disk or server")?;
        }
        self.warn_of_same_disk(&url, directory_of(&choice.url).as_slice());
        let name = add_mirror(&mut self.document, repository, &url, names);
        self.change.pending.mirrors.insert((repository.to_owned(), name.clone()));
        self.change.pending.has_new_store = true;
        Ok(Some(name))
    }

    /// Fails if `url` leads to one of the stores `others`, which would then count as two copies.
    fn refuse_second_address<'u>(
        &mut self,
        url: &str,
        others: impl Iterator<Item = &'u str>,
        choice: &RepositoryChoice,
        hint: &str,
    ) -> Result<(), Failure> {
        for other in others {
            let pair = format!("{} and {}", location::without_options(url), location::without_options(other));
            let why = match is_same_store((url, other), choice, self.context) {
                Ok(Some(false)) => continue,
                Ok(Some(true)) => return Err(Failure::usage(format!("{pair} are the same store")).hint(hint)),
                Ok(None) => "this machine's login does not allow that".to_owned(),
                Err(failure) => {
                    self.change.has_unchecked_store = true;
                    failure.message().to_owned()
                }
            };
            self.context.output.warning(&format!("whether {pair} are the same store was not checked: {why}"));
        }
        Ok(())
    }

    fn warn_of_same_disk(&self, url: &str, stores: &[std::path::PathBuf]) {
        let sources = self.settings.job.values().flat_map(|job| &job.sources);
        warn_of_same_disk(url, &Vec::from_iter(sources.chain(stores).cloned()), self.context);
    }

    fn remove_mirror(
        &mut self,
        typed: &str,
        (name, repository): (&str, &RepositorySettings),
    ) -> Result<(), Failure> {
        let url = normalise_url(typed, self.context).unwrap_or_default();
        let Some(mirror) =
            repository.replica.iter().find(|one| one.name == typed || is_configured_as(&one.url, &url))
        else {
            let names = Vec::from_iter(repository.replica.iter().map(|one| one.name.as_str())).join(", ");
            let hint =
                if names.is_empty() { "it has none".to_owned() } else { format!("its mirrors are: {names}") };
            return Err(Failure::usage(format!("{typed} is no mirror of {name}")).hint(hint));
        };
        let choice = self.context.other_repository(name, &OtherKeys::default())?;
        if let Ok((client, Ok(config))) = opening::store_and_config(self.context, &choice) {
            unacknowledged::settle(self.context, &choice, (&client, &config));
        }
        let unsynced = unacknowledged::on_replica(self.context, &choice, &mirror.name);
        if let Some(text) = unsynced.filter(|_| !self.request.accept_loss) {
            return Err(Failure::usage(text).hint(
                "connect it, and run `lifeboat replica sync`; if it is lost for good, add --accept-loss",
            ));
        }
        let arguments = ["replica", "remove", &mirror.name, "--repo", name].map(OsString::from).to_vec();
        match run_self(arguments, ChildInput::Nothing, false, self.context)?.exit {
            ExitReason::Exited(0) => {}
            ExitReason::Exited(status) if status == i32::from(ErrorKind::Damage.exit_status()) => {
                let failure = Failure::usage(format!("{} has data that the other stores lack", mirror.name));
                return Err(failure.hint(format!("first run `lifeboat replica sync --from {}`", mirror.name)));
            }
            _ => self.context.output.warning(&format!("{} cannot be compared with the other stores now; keep its data if other hosts have backed up to it during an outage", mirror.name)),
        }
        self.drop_replica(name, &mirror.name);
        let jobs = self.settings.job.iter().filter(|(_, job)| self.settings.repository_of(job) == Some(name));
        // Its alarm ends with the next backup.
        self.change.pending.jobs.extend(jobs.map(|(job, _)| job.clone()).take(1));
        Ok(())
    }

    fn drop_replica(&mut self, repository: &str, name: &str) {
        self.document.drop_tables(&["repository", repository], "replica", |one| {
            one.get("name").and_then(Item::as_str) == Some(name)
        });
    }
}

/// Whether `own` is `url`, perhaps with the options that an earlier run has added from the shell.
fn is_configured_as(own: &str, url: &str) -> bool {
    Path::new(own) == Path::new(url)
        || own.strip_prefix(url).is_some_and(|rest| !url.is_empty() && rest.starts_with(['?', '&']))
}
