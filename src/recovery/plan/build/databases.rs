//! Turns the dumps in a snapshot into steps that load and compare them.
//!
//! On a running machine (`running-system`), every kind of dump is loaded into the machine's servers. A
//! sandbox must not use those servers, so a temporary one is started for the run
//! (`database::throwaway`), and file-based databases are restored below the root. A machine that is
//! being rebuilt starts its own servers below its root (`database::resident`).

use std::path::Path;

use database::driver::ServerDefaults;
use database::engines;
use database::load::actions;
use database::manifest::{self, DumpManifest};
use database::name::{self, DatabaseName};
use database::resident::ResidentServer;
use database::restore::LoadTarget;
use database::throwaway::ThrowawayServer;
use database::throwaway::image::ServerImage;
use engine::base::error_kind::{ErrorKind, chain};
use engine::base::monitor::MonitorEvent;
use engine::browse::browse_context::BrowseContext;
use engine::browse::cat::cat;
use engine::browse::path::SnapPath;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::{Attachment, KIND_DATABASE};
use engine::repo::snapshot::choose::name::{SnapshotFilter, SnapshotName};
use engine::repo::snapshot::engine::DatabaseEngine;
use engine::sys::meta::owners::OwnerCache;

use crate::plan::artefact::PlanStep;
use crate::plan::build::component::ComponentContext;
use crate::plan::build::{BuildContext, cluster};
use crate::plan::environment;
use crate::plan::error::PlanError;
use crate::plan::file::model::{ComponentSpec, PlanFailurePolicy, TargetKind};
use crate::plan::files::new_browse_context;
use crate::plan::load::DumpLoader;

const KIND: &str = "databases";
const REPLACE: &str = "replace";

/// The snapshot name `spec`, with the job that `component` names in `only`, if it does.
pub(super) fn narrowed_snapshot(component: &ComponentSpec, spec: &str) -> Option<String> {
    let typed = component.only.iter().find(|typed| component.kind == KIND && typed.contains('/'))?;
    Some(name::narrow(&spec.parse().ok()?, typed).ok()?.0.to_string())
}

/// Fails if the snapshot name `spec` leaves open which job's databases `component` means. Without `only`, that
/// matters only if it replaces them.
pub(super) fn refuse_ambiguous(
    context: &BuildContext<'_>,
    (title, component): (&str, &ComponentSpec),
    spec: &str,
) -> Result<(), PlanError> {
    let mut names = Vec::from_iter(component.only.iter().map(|typed| Some(typed.as_str())));
    if names.is_empty() && component.method.as_deref() == Some(REPLACE) {
        names.push(None);
    }
    let snapshot = spec.parse::<SnapshotName>().ok().filter(|_| component.kind == KIND && !names.is_empty());
    let Some(snapshot) = snapshot else { return Ok(()) };
    let known =
        name::dumped(context.indexed.repository(), &snapshot, &SnapshotFilter::default(), context.now)?;
    // Only a plan for the running system prefers this host's snapshots.
    let own_hosts =
        if context.file.target.kind == TargetKind::RunningSystem { context.own_hosts } else { &[] };
    names.into_iter().try_for_each(|typed| {
        let resolved = name::resolve_job(typed, known.clone(), own_hosts);
        resolved.map(drop).map_err(|error| PlanError::Component {
            component: title.to_owned(),
            why: format!("{error} in `only`"),
        })
    })
}

/// The steps of a `databases` component, one for each selected dump. Servers to start go into `servers`.
pub(crate) fn steps(
    context: &BuildContext<'_>,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    servers: &mut Vec<ThrowawayServer>,
) -> Result<Vec<PlanStep>, PlanError> {
    let component = component_context.component;
    let (replace, resumes) = (component.method.as_deref() == Some(REPLACE), component.resumes);
    let dumps: Vec<&Attachment> =
        snapshot.attachments.iter().filter(|one| one.kind == KIND_DATABASE).collect();
    let fits = |dump: &Attachment, typed: &str| DatabaseName::of(snapshot, dump).fits(typed);
    if let Some(missing) = component.only.iter().find(|name| !dumps.iter().any(|dump| fits(dump, name))) {
        let available = dumps.iter().map(|dump| dump.name.as_str()).collect::<Vec<_>>().join(", ");
        return Err(
            component_context.error(format!("the snapshot has no dump {missing:?}; it has {available}"))
        );
    }
    let is_selected = |dump: &&&Attachment| component.selects(|name| fits(dump, name));
    cluster::check_base_backup_keys(component_context, dumps.iter().filter(is_selected).copied())?;
    let mut steps = Vec::new();
    for dump in dumps.iter().filter(is_selected) {
        let server = sandbox_server(component_context, dump, servers)?;
        let is_rebuilt = component_context.file.target.kind == TargetKind::BareMetal;
        let resident = ResidentServer::of(dump, component_context.root).filter(|_| is_rebuilt);
        let target = match (&server, &resident) {
            (Some(server), _) => server.target(),
            (_, Some(resident)) => resident.target(),
            _ => target(component_context, dump, replace)?,
        };
        let target = LoadTarget {
            snapshot: snapshot.id.short(),
            is_resuming: resumes,
            excluded_databases: component.restored.clone(),
            ..target
        };
        let target = LoadTarget {
            databases: component.databases.clone(),
            rename: component.r#as.clone(),
            tables: component.tables.clone(),
            accept_errors: component.accept,
            ..target
        };
        let target =
            cluster::configure_target(context, component_context, (snapshot, dump), server.as_ref(), target)?;
        let manifest = manifest_of(context, component_context, snapshot, dump)?;
        let mut load_actions = actions(dump, manifest.as_ref(), &target)
            .map_err(|error| component_context.error(error.to_string()))?;
        let browse_context = new_browse_context(context.indexed, context.interrupt);
        let loader = DumpLoader::new(browse_context, snapshot, context.safeguards);
        load_actions
            .iter()
            .try_for_each(|action| loader.authorize(action))
            .map_err(|error| component_context.error(error.message))?;
        if let Some(server) = server {
            load_actions = server.with_server_start(load_actions);
            servers.push(server);
        } else if let Some(resident) = resident {
            load_actions = resident.with_server_start(load_actions);
        } else if component_context.file.is_compared && component_context.root == "/" {
            // Only a rescue turns this machine into the snapshot's host.
            if let Some(resident) = ResidentServer::of(dump, "/") {
                load_actions = resident.with_root_login(load_actions);
            }
        }
        let optional: Vec<String> =
            load_actions.iter().flat_map(|one| &one.fallback).map(|one| one.without.clone()).collect();
        for action in load_actions {
            let step_ids = |ids: &[String]| {
                ids.iter().map(|id| format!("{}/{id}", component_context.name)).collect::<Vec<_>>()
            };
            let needs =
                component_context.prerequisites.iter().cloned().chain(step_ids(&action.needs)).collect();
            let after = step_ids(&action.after);
            let title = format!("{}: {}", dump.name, action.title);
            let on_failure_override = optional.contains(&action.id).then_some(PlanFailurePolicy::Continue);
            let step = component_context.action_step(action, needs);
            steps.push(PlanStep {
                title,
                after,
                on_failure: on_failure_override.unwrap_or(step.on_failure),
                ..step
            });
        }
    }
    if steps.is_empty() {
        Err(component_context.error("the snapshot has no dump of the selected databases"))
    } else {
        Ok(steps)
    }
}

/// The server to start for `dump`, if it needs one in a sandbox.
fn sandbox_server(
    component_context: &ComponentContext<'_>,
    dump: &Attachment,
    other_servers: &[ThrowawayServer],
) -> Result<Option<ThrowawayServer>, PlanError> {
    let is_sandbox = component_context.file.target.kind == TargetKind::Sandbox
        && component_context.component.container.is_none();
    let daemon_of = |engine| engines::driver(engine).server_control().filter(|_| is_sandbox);
    let engine = dump.engine().and_then(daemon_of).map(|daemon| daemon.source_engine(dump));
    let Some((engine, daemon)) = engine.zip(engine.and_then(daemon_of)) else { return Ok(None) };
    let ServerDefaults { account, port, required_programs: programs, .. } = daemon.defaults();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
    if !dump.name.bytes().all(is_plain) || dump.name.starts_with('.') {
        return Err(
            component_context.error(format!("the dump name {:?} is not a valid directory name", dump.name))
        );
    }
    let (name, root) = (dump.name.clone(), component_context.root.to_owned());
    let wants_image = component_context.component.bin_dir.is_none();
    if let Some(image) = wants_image.then(|| ServerImage::of(dump)).flatten() {
        let account = component_context.component.run_as.clone().unwrap_or_else(|| account.to_owned());
        let bin_dir = dump.details.get("bin_dir").cloned();
        return Ok(Some(ThrowawayServer {
            name,
            engine,
            daemon,
            root,
            account,
            bin_dir,
            port,
            image: Some(image),
            settings: daemon.settings(dump),
        }));
    }
    let major = dump.version.as_deref().and_then(environment::major_version);
    let recorded_bin_dir = || {
        let dir = dump.details.get("bin_dir").filter(|dir| daemon.is_installed_in(Path::new(dir)));
        dir.cloned().map(Some)
    };
    let bin_dir = match &component_context.component.bin_dir {
        Some(dir) => daemon.is_installed_in(Path::new(dir)).then(|| Some(dir.clone())),
        // A base backup needs its own major version, whichever client version took it.
        None if engine.is_base_backup() => daemon.find_bin_dir(major).or_else(recorded_bin_dir),
        None => recorded_bin_dir().or_else(|| daemon.find_bin_dir(major)),
    };
    let Some(bin_dir) = bin_dir else {
        return Err(component_context.error(missing_server_message(
            component_context,
            dump,
            engine,
            programs,
        )));
    };
    let owners = OwnerCache::new();
    let account = match &component_context.component.run_as {
        Some(name) if owners.uid_of(name).is_none_or(|uid| uid == 0) => {
            return Err(component_context.error(format!(
                "`run_as` must be an account of this machine other than \
                 root, not {name:?}"
            )));
        }
        Some(name) => name.clone(),
        None if owners.uid_of(account).is_some() => account.to_owned(),
        None => "nobody".to_owned(),
    };
    let recorded_port = dump.details.get("port").and_then(|port| port.parse().ok()).filter(|port| *port > 0);
    let mut port: u16 = recorded_port.unwrap_or(port);
    while other_servers.iter().any(|other| other.port == port) {
        port = port.checked_add(1).unwrap_or(1024);
    }
    Ok(Some(ThrowawayServer {
        name,
        engine,
        daemon,
        root,
        account,
        bin_dir,
        port,
        image: None,
        settings: daemon.settings(dump),
    }))
}

/// Why there is no server for `dump`, and what to do about it.
fn missing_server_message(
    component_context: &ComponentContext<'_>,
    dump: &Attachment,
    engine: DatabaseEngine,
    programs: &str,
) -> String {
    let version = dump.version.as_deref().unwrap_or("an unknown version");

    let pull_hint =
        dump.details.get("image").map(|image| format!("pull the image {image}, ")).unwrap_or_default();
    let searched = component_context.component.bin_dir.as_deref().unwrap_or("the standard locations");
    format!(
        "the dump {} ({} {version}) needs {programs}, not found in {searched}; {pull_hint}install the \
         server (it need not run), set `bin_dir`, or exclude the dump",
        dump.name,
        engine.name()
    )
}

/// The destination of `dump` on this target, if no server is started for it.
fn target(
    component_context: &ComponentContext<'_>,
    dump: &Attachment,
    replace: bool,
) -> Result<LoadTarget, PlanError> {
    let target =
        LoadTarget { replace, path: component_context.component.file.clone(), ..LoadTarget::default() };
    let kind = component_context.file.target.kind;
    if let Some(container_exec) = &component_context.component.container {
        let container =
            dump.engine().is_some_and(DatabaseEngine::loads_by_client).then(|| container_exec.clone());
        return Ok(LoadTarget { container, ..target });
    }
    let path = dump.details.get("path").filter(|_| dump.engine().is_some_and(DatabaseEngine::is_file));
    // Server dumps always go to this machine's own server, wherever files are restored.
    if kind == TargetKind::RunningSystem && (component_context.root == "/" || path.is_none()) {
        return Ok(target);
    }
    let Some(path) = path else {
        return Err(component_context.error(format!(
            "the dump {} needs a running server, and the target has none yet; exclude the dump, then load \
             it with `lifeboat database restore` or a plan with the target `running-system`",
            dump.name
        )));
    };
    Ok(match kind {
        // Use the tools of the machine being rebuilt, not those of the rescue system.
        TargetKind::BareMetal if component_context.can_chroot => {
            LoadTarget { chroot: Some(component_context.root.to_owned()), ..target }
        }
        _ => {
            let path = target.path.as_ref().unwrap_or(path);
            let path = format!("{}{path}", component_context.root.trim_end_matches('/'));
            LoadTarget { path: Some(path), replace: replace || kind == TargetKind::Sandbox, ..target }
        }
    })
}

/// The manifest used to verify a loaded dump; `None` if it is absent or damaged.
fn manifest_of(
    context: &BuildContext<'_>,
    component_context: &ComponentContext<'_>,
    snapshot: &Snapshot,
    dump: &Attachment,
) -> Result<Option<DumpManifest>, PlanError> {
    match read_manifest(&new_browse_context(context.indexed, context.interrupt), snapshot, dump) {
        Err(PlanError::Browse(error)) if error.kind() == ErrorKind::Damage => {
            // The databases can still be loaded without the manifest.
            let text = format!("{} cannot be compared with its dump: {}", dump.name, chain(&error));
            context.monitor.event(MonitorEvent::Warning(&text));
            Ok(None)
        }
        Err(PlanError::Component { why, .. }) => Err(component_context.error(why)),
        read => read,
    }
}

/// The results that were recorded with `dump`; `None` if there are none.
pub(crate) fn read_manifest(
    browse_context: &BrowseContext<'_>,
    snapshot: &Snapshot,
    dump: &Attachment,
) -> Result<Option<DumpManifest>, PlanError> {
    let Some(file) = dump.files.iter().find(|file| file.role == manifest::ROLE) else { return Ok(None) };
    let path = format!("{}/{}", dump.path, file.path);
    let mut bytes = Vec::new();
    cat(browse_context, snapshot, &SnapPath::parse(path.as_bytes())?, &mut bytes)?;
    serde_json::from_slice(&bytes).map(Some).map_err(|error| PlanError::Component {
        component: dump.name.clone(),
        why: format!("cannot read {path}: {error}"),
    })
}
