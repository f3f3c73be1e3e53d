//! Tries a kit on each store of its repository. A new machine uses the first that answers, so one that works says nothing
//! about the others.

use std::collections::BTreeSet;

use context::exit::Failure;
use context::secrets::OtherKeys;
use context::selection::own_host;
use context::{Context, RepositoryChoice, disks, opening, replicas};
use engine::base::check::{CheckRecord, CheckResult};
use engine::base::role::Role;
use engine::repo::config::{Config, fingerprint};
use engine::repo::status::freshness;
use engine::store::client::Client;
use engine::store::directory_of;
use engine::store::kind::ObjectKind;
use engine::store::location;
use engine::store::replicas::spec::ReplicaRole;
use engine::text::format;

use crate::kit::{KitManifest, KitRecord};

/// Why a replica that is behind was not tried. The kit is not at fault, and the replica has its own alarm until it has caught up.
pub(super) const LACKS_KEYS: &str = "it lacks the newest keys; run `lifeboat replica sync`";

/// The result for each store of `kit`, and for each that has been configured since. `open` tries the kit on one.
pub(super) fn check_each(
    kit: &KitManifest,
    context: &Context,
    open: impl Fn(&str) -> Result<(), Failure>,
) -> Vec<CheckRecord> {
    let own = configured_repository(kit, context);
    let stale = own.as_ref().map(|choice| stale_stores(choice, context)).unwrap_or_default();
    let check = |url: &String| {
        let local = own
            .as_ref()
            .and_then(|choice| Some((choice, choice.urls().find(|own| is_same_address(own, url))?)));
        let subject = title(url, own.as_ref());
        // Opening the kit has tried its only store.
        if kit.urls.len() == 1 {
            return CheckRecord::required(subject, CheckResult::Passed);
        }
        if let Some((choice, own_url)) = local
            && let Err(failure) = reach(choice, own_url, context)
        {
            // Mirrors on disks are meant to be away at times.
            let is_mirror =
                choice.replicas.iter().any(|one| one.url == own_url && one.role == ReplicaRole::Mirror);
            return if is_mirror && directory_of(own_url).is_some_and(|dir| !disks::has_repository(&dir)) {
                CheckRecord::optional(subject, CheckResult::not_checked("its disk is not connected"))
            } else if location::bucket(own_url).is_some() && open(url).is_ok() {
                // The access key may be in the kit only.
                CheckRecord::required(subject, CheckResult::Passed)
            } else {
                let why = format!("this machine cannot open it either: {}", failure.message());
                CheckRecord::required(subject, CheckResult::not_checked(why))
            };
        }
        if let Some((choice, own_url)) = local
            && let Ok(count @ 1..) = missing_objects(ObjectKind::Snapshot, choice, own_url, context)
        {
            let count = format::pluralize(count, "snapshot", "snapshots");
            context.output.warning(&format!("{subject} is behind by {count}; run `lifeboat replica sync`"));
        } else if stale.iter().any(|own| is_same_address(own, url)) {
            context
                .output
                .warning(&format!("{subject} lacks the newest snapshot; run `lifeboat replica sync`"));
        }
        let lacks_keys = |(choice, own_url)| {
            missing_objects(ObjectKind::Slot, choice, own_url, context).is_ok_and(|count| count > 0)
        };
        let result = match open(url) {
            Ok(()) => CheckResult::Passed,
            Err(_) if local.is_some_and(lacks_keys) => CheckResult::not_checked(LACKS_KEYS),
            Err(failure) => CheckResult::failed(failure.message()),
        };
        CheckRecord::required(subject, result)
    };
    let added = own
        .iter()
        .flat_map(RepositoryChoice::urls)
        .filter(|own| !kit.urls.iter().any(|url| is_same_address(own, url)));
    let unknown = added.map(|url| {
        CheckRecord::required(
            title(url, own.as_ref()),
            CheckResult::failed("the kit does not know it; renew the kit"),
        )
    });
    kit.urls.iter().map(check).chain(unknown).collect()
}

/// This machine's repository that `kit` is for, even if it has moved since.
fn configured_repository(kit: &KitManifest, context: &Context) -> Option<RepositoryChoice> {
    let repositories = &context.settings().ok()?.repository;
    let choose = |name: &String| context.other_repository(name, &OtherKeys::default()).ok();
    if let Some(record) = KitRecord::for_manifest(kit, context) {
        return choose(repositories.get_key_value(&record.repository)?.0);
    }
    // Renewing a kit replaces its record, but not its copies.
    let digits = fingerprint::digits(&kit.fingerprint)
        .filter(|_| own_host(context).is_ok_and(|own| own == kit.host))?;
    repositories.keys().filter_map(choose).find(|choice| {
        let known = opening::known_fingerprint(context, choice).and_then(|text| fingerprint::digits(&text));
        known.is_some_and(|known| known.starts_with(&digits))
    })
}

/// Whether `resolved`, an address in a kit, means the `configured` one.
fn is_same_address(configured: &str, resolved: &str) -> bool {
    location::is_same(configured, resolved)
        || resolved.strip_prefix(configured).is_some_and(|rest| rest.starts_with(['?', '&']))
}

fn title(url: &str, choice: Option<&RepositoryChoice>) -> String {
    let replica =
        choice.into_iter().flat_map(|choice| &choice.replicas).find(|one| is_same_address(&one.url, url));
    let address = location::without_options(url);
    replica.map_or_else(|| address.to_owned(), |one| format!("{} ({address})", one.name))
}

fn reach(choice: &RepositoryChoice, url: &str, context: &Context) -> Result<(), Failure> {
    Config::load(&opening::single_store(context, &replicas::with_short_timeout(choice), url)?)?;
    Ok(())
}

/// The addresses of the required replicas that lack this machine's newest snapshot.
fn stale_stores(choice: &RepositoryChoice, context: &Context) -> Vec<String> {
    let open = || opening::open_choice(context, &opening::fail_fast(choice), Role::Writer).ok();
    let repository = (!choice.replicas.is_empty() && opening::has_key(choice)).then(open).flatten();
    let names = repository.as_ref().map(freshness::stale_replicas).unwrap_or_default();
    choice.replicas.iter().filter(|one| names.contains(&one.name)).map(|one| one.url.clone()).collect()
}

/// How many objects of this `kind` the store at `url` lacks, compared with the other stores.
fn missing_objects(
    kind: ObjectKind,
    choice: &RepositoryChoice,
    url: &str,
    context: &Context,
) -> Result<u64, Failure> {
    let quick = replicas::with_short_timeout(choice);
    let list =
        |store: Client| Ok::<_, Failure>(store.list_stored(kind.prefix())?.into_iter().map(|meta| meta.key));
    let own = BTreeSet::from_iter(list(opening::single_store(context, &quick, url)?)?);
    Ok(list(opening::store_and_config(context, &quick)?.0)?.filter(|key| !own.contains(key)).count() as u64)
}
