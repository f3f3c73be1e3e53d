//! Brings up the projects of a host together, because one may need another's database to become healthy.
//!
//! All networks are created, then all containers, one project after the other: two may give one tag to different images.
//! Then all dumps are loaded, all projects are started, and only then is any of them waited for. These are `after`
//! relations, not `needs`, so a project that fails holds up no other.

use machine::container::ContainerRuntime;
use machine::container::network::local_subnets;
use machine::container::record::dependencies_first;

use crate::plan::file::model::PlanFile;
use crate::rescue::project::ProjectRescue;
use crate::rescue::project::networks::HostNetworks;

/// The names of a project's components, before their suffix.
pub(super) const NETWORKS: &str = "networks";
pub(super) const IMAGES: &str = "images";
pub(super) const RECREATE: &str = "recreate";
pub(super) const CONTAINERS: &str = "containers";
pub(super) const SERVERS: &str = "servers";
pub(super) const START: &str = "start";
pub(super) const WAIT: &str = "project";
const PARALLEL_MAX: usize = 64;

/// Decides about the networks of `projects`, by what this machine has.
pub(crate) fn plan_networks(projects: &[&ProjectRescue]) -> HostNetworks {
    let runtimes = Vec::from_iter(projects.iter().filter_map(|project| project.runtime));
    let is_pending = projects.iter().any(|project| project.is_runtime_pending);
    // The restored settings may give the default bridge another subnet.
    let occupied =
        local_subnets().into_iter().filter(|(interface, _)| !(is_pending && interface == "docker0"));
    let exists = |name: &str| {
        let mut used = ContainerRuntime::ALL.into_iter().filter(|one| runtimes.contains(one));
        used.any(|runtime| runtime.network(name).is_some())
    };
    let users = Vec::from_iter(projects.iter().map(|project| project.network_user()));
    HostNetworks::plan(&users, &Vec::from_iter(occupied.map(|(_, subnet)| subnet)), &exists)
}

/// Orders the components that `projects`, each with its suffix, have added to `file`.
pub(crate) fn order(file: &mut PlanFile, mut projects: Vec<(&str, &ProjectRescue)>, networks: &HostNetworks) {
    let uses = |one: &ProjectRescue, other: &ProjectRescue| {
        other.record.containers.iter().any(|peer| one.record.peers.values().any(|name| *name == peer.name))
    };
    // Otherwise compose could choose a subnet that a later project's file asks for.
    projects.sort_by_key(|(_, project)| !project.resolved.contains("subnet:"));
    let projects = dependencies_first(projects, |(_, one), (_, other)| {
        uses(one, other) || networks.is_guest_of(&one.record, &other.record)
    });
    let named = |kinds: &[&str]| -> Vec<String> {
        let names =
            projects.iter().flat_map(|(suffix, _)| kinds.iter().map(move |kind| format!("{kind}{suffix}")));
        names.filter(|name| file.component.contains_key(name)).collect()
    };
    let created = [named(&[NETWORKS]), named(&[IMAGES, RECREATE, CONTAINERS])].concat();
    let (servers, starts, waits) = (named(&[SERVERS]), named(&[START]), named(&[WAIT]));
    let loads =
        file.component.iter().filter(|(_, one)| ["databases", "command"].contains(&one.kind.as_str()));
    let loaded = Vec::from_iter(created.iter().chain(&servers).chain(loads.map(|(name, _)| name)).cloned());
    let mut run_after = |name: &str, earlier: &[String]| {
        if let Some(action) = file.component.get_mut(name).and_then(|one| one.action.as_mut()) {
            action.after.extend_from_slice(earlier);
        }
    };
    created.iter().enumerate().for_each(|(at, name)| run_after(name, &created[..at]));
    servers.iter().for_each(|name| run_after(name, &created));
    waits.iter().for_each(|name| run_after(name, &starts));
    for (at, (suffix, project)) in projects.iter().enumerate() {
        let peers = projects[..at].iter().filter(|(_, other)| uses(project, other));
        let peers = peers.map(|(suffix, _)| format!("{START}{suffix}"));
        run_after(&format!("{START}{suffix}"), &Vec::from_iter(loaded.iter().cloned().chain(peers)));
    }
    // A start that waits for the health of its own services must not keep another project from starting.
    let waiting_count = projects.iter().filter(|(_, project)| project.start_may_wait()).count();
    file.parallel = (waiting_count > 1).then(|| (waiting_count + 1).min(PARALLEL_MAX));
}
