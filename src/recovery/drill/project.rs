//! Starts a copy of a project on the files that a drill has restored, using the same steps as a rescue.
//!
//! Compose gets a file of our own (`isolated`), under another name; without compose, `recreated` describes the copy.
//! The dumps are loaded into the copy's own servers,
//! which have the settings and extensions of the original. If the files are a point-in-time copy, the services start on
//! those first, as in a rescue, and the dumps are tried afterwards.

pub(crate) mod databases;
mod isolated;
mod recreated;

use std::path::PathBuf;

use engine::base::hex;
use engine::repo::snapshot::Snapshot;
use engine::repo::snapshot::attachment::dumps_covered_by_files;
use engine::sys::process;
use machine::action::CommandLine;
use machine::action::task::EXIT_STATUS_VARIABLES;
use machine::container::exec::ContainerExec;
use machine::container::record::{KIND, ProjectRecord, RESOLVED_NAME, RootDirectory};
use machine::container::recreate::ContainerTask;
use machine::container::{ContainerRuntime, release};
use machine::model::containers::Container;

use crate::drill::group::DrillGroup;
use crate::drill::project::databases::{ProjectDatabases, component_of};
use crate::drill::project::isolated::{ComposeSandbox, IsolatedCompose};
use crate::plan::file::model::{ComponentSpec, PlanFailurePolicy, PlanFile};
use crate::plan::files::path_under_root;
use crate::rescue::context::RescueContext;
use crate::rescue::project::steps::{CHECK_DATA_ACTION, ComposeCommands, to_argv};
use crate::rescue::project::{kind_in, read_attachment_file, report_unstarted};
use crate::rescue::record::{JobRecovery, RecoveryFinding, RecoveryVerdict};

const CONTAINERS: &str = "containers";
const IMAGES: &str = "images";
const READY: &str = "group-ready";
const JUDGED: &str = "group-judged";
const STOPPED: &str = "stopped";
const START: &str = "start";
/// The destination for dumps of file-based databases that the services must not see.
const HIDDEN_DUMPS_DIR: &str = "/.lifeboat-dumps/";
const CONTAINER_CHECK_SCRIPT: &str = include_str!("project/examine.sh");
const HOST_CHECK_SCRIPT: &str = include_str!("project/examine_outside.sh");

/// Adds the steps that start the project `record` of `snapshot` to the drill's `file`. Returns its database checks.
/// In a group, it has a number.
pub(crate) fn add_steps(
    context: &RescueContext<'_>,
    file: &mut PlanFile,
    record: &ProjectRecord,
    snapshot: &Snapshot,
    group: Option<(&DrillGroup, usize)>,
    recovery: &mut JobRecovery,
) -> ProjectDatabases {
    let root = file.target.root.clone().unwrap_or_default();
    let mut record = record.clone();
    record.containers.dedup_by(|later, earlier| later.service() == earlier.service());
    let databases = ProjectDatabases::of(&record, snapshot, &root);
    let (runtime, program) = match find_compose_tools(&record) {
        Ok(found) => found,
        Err(why) => {
            let finding = RecoveryFinding::new(
                RecoveryVerdict::Partial,
                KIND,
                &record.name,
                format!("the project was not started: {why}"),
            );
            recovery.add_finding(finding.not_checked(true));
            return databases;
        }
    };
    report_unstarted(&record, recovery);
    let name = format!("lifeboat-{}", hex::encode(&blake3::hash(root.as_bytes()).as_bytes()[..8]));
    let (name_prefix, compose_dir) = (format!("{name}-"), format!("{root}/.lifeboat-project"));
    // Variables that are in no service's environment, such as those for secrets, come from the restored `.env`.
    let directory = record.directory.as_ref().map(|path| record.real_paths.get(path).unwrap_or(path));
    let directory = directory.map_or_else(|| compose_dir.clone().into(), |path| path_under_root(&root, path));
    let options = to_argv([
        "-p",
        &name,
        "--project-directory",
        &directory.to_string_lossy(),
        "-f",
        &format!("{compose_dir}/compose.yml"),
    ]);
    let commands = ComposeCommands::new(
        &record,
        runtime,
        program.clone().map(|program| [program, options].concat()),
        &name_prefix,
        false,
    );
    let copy = ProjectCopy {
        context,
        snapshot,
        record: &record,
        runtime,
        commands,
        root: &root,
        compose_dir: &compose_dir,
        is_recreated: program.is_none(),
        group,
    };
    let loads = copy.route_loads(file);
    let is_load = |name: &&String| loads.iter().any(|load| load.component == **name);
    let is_hidden_dump =
        |load: &ComponentSpec| load.file.as_ref().is_some_and(|path| path.starts_with(HIDDEN_DUMPS_DIR));
    let prerequisites = file.component.iter().filter(|(name, one)| !is_load(name) && !is_hidden_dump(one));
    let prerequisites = prerequisites.map(|(name, _)| name.clone()).collect();
    let new_components =
        copy.create_steps(prerequisites, recovery).into_iter().chain(copy.start_steps(&loads));
    for (name, component) in new_components {
        let (snapshot, on_failure) = (Some(snapshot.id.to_string()), Some(PlanFailurePolicy::Continue));
        file.component.insert(name, ComponentSpec { snapshot, on_failure, ..component });
    }
    databases
}

/// The container runtime that starts the copy, and the compose command if it needs one; or why they are unavailable.
fn find_compose_tools(record: &ProjectRecord) -> Result<(ContainerRuntime, Option<Vec<String>>), String> {
    if !process::is_root() {
        return Err("restoring the file owners that its services need requires root".into());
    }
    let runtime = [record.runtime]
        .into_iter()
        .chain(ContainerRuntime::ALL)
        .find(|one| one.volume_directory().is_some());
    let runtime = runtime.ok_or_else(|| format!("{} is not responding", record.runtime.program()))?;
    if record.needs_recreation() && !runtime.is_podman() {
        return Ok((runtime, None));
    }
    Ok((runtime, Some(runtime.compose_command().ok_or("compose is not installed")?)))
}

/// Makes `component` wait for the end of the steps or components `earlier`, whatever their results.
fn run_after(mut component: ComponentSpec, earlier: Vec<String>) -> ComponentSpec {
    component.action.iter_mut().for_each(|action| action.after.clone_from(&earlier));
    component
}

/// The load of a dump into one of the copy's servers.
struct DumpLoad<'r> {
    component: String,
    container: &'r Container,
    engine: &'static str,
    /// True if the load runs after the services have started on the server's restored files; false if it runs before.
    after_services: bool,
}

/// The name of the component that starts the server in `container` for a load.
fn server_component(container: &Container) -> String {
    format!("serve-{}", container.service())
}

/// The copy of a project in a sandbox.
struct ProjectCopy<'a> {
    context: &'a RescueContext<'a>,
    snapshot: &'a Snapshot,
    /// With one container for each service.
    record: &'a ProjectRecord,
    runtime: ContainerRuntime,
    commands: ComposeCommands<'a>,
    root: &'a str,
    /// The directory of its compose file, which is also the label of its containers.
    compose_dir: &'a str,
    is_recreated: bool,
    group: Option<(&'a DrillGroup, usize)>,
}

impl<'a> ProjectCopy<'a> {
    /// The steps that create the containers, after the components `prerequisites`.
    fn create_steps(
        &self,
        prerequisites: Vec<String>,
        recovery: &mut JobRecovery,
    ) -> Vec<(String, ComponentSpec)> {
        let Self { context, snapshot, record, commands: ref steps, root, compose_dir, .. } = *self;
        let is_restored = |path: &PathBuf| kind_in(context, snapshot, path).is_some();
        let created_dirs: Vec<&RootDirectory> =
            record.dumped.iter().map(|(_, top)| top).chain(&record.left_out).collect();
        let path_exists =
            |path: &PathBuf| is_restored(path) || created_dirs.iter().any(|dir| dir.path.starts_with(path));
        let resolved = read_attachment_file(context, snapshot, RESOLVED_NAME).unwrap_or_default();
        let resolved = String::from_utf8_lossy(&resolved);
        if let Some(why) = release::unapplied_variables_warning(record, &resolved) {
            recovery.report(RecoveryVerdict::Partial, KIND, &record.name, why);
        }
        let sandbox = ComposeSandbox {
            root,
            label: compose_dir,
            path_exists: &path_exists,
            is_podman: self.runtime.is_podman(),
            group: self.group.map(|(group, _)| group),
        };
        let mut isolated = IsolatedCompose::default();
        let recreated =
            self.is_recreated.then(|| recreated::containers(record, steps, &sandbox, &mut isolated));
        if recreated.is_none() {
            isolated = isolated::compose(record, &release::parse(&resolved), steps, &sandbox);
        }
        recovery.not_compared.extend(isolated.withheld);
        // Passed as input, where other users of this machine cannot read its variables.
        let mut calls = vec![steps.call(["begin_copy", compose_dir]).with_stdin(isolated.text)];
        let is_point_in_time = dumps_covered_by_files(&snapshot.attachments).is_some();
        for dir in &created_dirs {
            let path = path_under_root(root, &dir.path);
            calls.push(steps.call(["expect_within", root, &path.to_string_lossy()]));
            // Server files that are not a point-in-time copy are moved aside, and the dump is loaded instead.
            let is_torn = !is_point_in_time && is_restored(&dir.path) && !record.left_out.contains(dir);
            calls.extend(is_torn.then(|| steps.call(["set_aside", &path.to_string_lossy()])));
            calls.push(steps.call(dir.script_call("own", &path)));
        }
        calls.extend(isolated.mounted.iter().map(|path| steps.call(["expect_within", root, path])));
        calls.extend(steps.fetch_images().into_iter().chain(steps.create_containers()));
        let networks = recreated.iter().flat_map(|(_, networks)| networks);
        calls.extend(networks.map(|name| steps.call(["isolated_network", name, compose_dir])));
        let title = format!("create a copy of {}", record.name);
        let first_title =
            if recreated.is_some() { format!("get the images of {}", record.name) } else { title.clone() };
        let mut first = steps.component("create", first_title, calls, prerequisites);
        if let Some(action) = &mut first.action {
            action.volatile = true;
            action.release =
                vec![steps.call([to_argv(["end_copy", compose_dir]), steps.fetched_images()].concat())];
        }
        let Some((containers, _)) = recreated else { return vec![(CONTAINERS.into(), first)] };
        let create = steps.component("create", title, ContainerTask::Create(containers), to_argv([IMAGES]));
        vec![(IMAGES.into(), first), (CONTAINERS.into(), create)]
    }

    /// The step `name` in which the copy waits for the others of its group, if it has one.
    fn meeting(&self, name: &str, title: &str, after: Vec<String>) -> Option<(String, ComponentSpec)> {
        let (group, number) = self.group?;
        let calls = vec![self.commands.call(group.meet_call(name, number))];
        Some((
            name.into(),
            run_after(self.commands.component("wait", title.into(), calls, Vec::new()), after),
        ))
    }

    /// The steps that start the copy, before or after each of its `loads`, and then check its databases. No database check
    /// depends on another check or on a service.
    fn start_steps(&self, loads: &[DumpLoad<'_>]) -> Vec<(String, ComponentSpec)> {
        let Self { record, commands: ref steps, .. } = *self;
        let early_loads = || loads.iter().filter(|load| !load.after_services);
        let needs = to_argv([CONTAINERS]).into_iter().chain(early_loads().map(|load| load.component.clone()));
        let title = format!("start the services of {}, isolated", record.name);
        let (needs, group) = (Vec::from_iter(needs), self.group.map(|(group, _)| group));
        let is_alone = |name: &str| group.is_none_or(|group| group.shared(name).is_none());
        let mut calls = steps.start_services();
        calls.push(steps.await_services(record.networks.iter().any(|network| is_alone(&network.name))));
        let start = run_after(steps.component(START, title, calls, needs.clone()), to_argv([READY]));
        let mut components = vec![(KIND.to_owned(), start)];
        components.extend(self.meeting(READY, "wait until the projects on its networks can start", needs));
        components.extend(self.meeting(
            JUDGED,
            "wait until the projects on its networks have started",
            to_argv([KIND, READY]),
        ));
        // A server starts despite a damaged table, and reports the damage only when the table is read. An intact dump
        // proves nothing about the files, because the original may have served it from its cache.
        let has_files = |one: &&Container| {
            record.writable_by(one).next().is_some()
                && early_loads().all(|load| load.container.name != one.name)
        };
        let mut earlier_steps = vec![format!("{KIND}/{START}")];
        for container in record.containers.iter().filter(has_files) {
            let title = format!("read the databases of {}", container.service());
            let check = steps.component(
                CHECK_DATA_ACTION,
                title,
                vec![self.check_data_command(container)],
                to_argv([CONTAINERS]),
            );
            components.push((component_of(container), run_after(check, earlier_steps[..1].into())));
            earlier_steps.push(format!("{}/{CHECK_DATA_ACTION}", component_of(container)));
        }
        earlier_steps.push(JUDGED.into());
        if loads.iter().any(|load| load.after_services) {
            let others = record
                .containers
                .iter()
                .filter(|one| loads.iter().all(|load| load.container.name != one.name));
            let calls: Vec<_> =
                others.map(|one| steps.call(["kill_if_running", &steps.name_of(one)])).collect();
            let title = format!("stop the services of {}, to load its dumps", record.name);
            components.push((
                STOPPED.into(),
                run_after(steps.component("stop", title, calls, to_argv([CONTAINERS])), earlier_steps),
            ));
        }
        for DumpLoad { container, engine, after_services, .. } in loads {
            let title = format!("start the database server of {}", container.service());
            let needs = to_argv([if *after_services { STOPPED } else { CONTAINERS }]);
            let start = steps.component(START, title, vec![steps.start_server(container, engine)], needs);
            components.push((server_component(container), start));
        }
        components
    }

    fn check_data_command(&self, container: &Container) -> CommandLine {
        let (script, name) =
            ([EXIT_STATUS_VARIABLES, HOST_CHECK_SCRIPT].concat(), self.commands.name_of(container));
        let call = ["sh", "-c", &script, "sh", self.runtime.program(), &name, CONTAINER_CHECK_SCRIPT];
        CommandLine { unconfined: true, ..CommandLine::new(call) }
    }

    /// Directs the dumps of the project's containers into the copy.
    fn route_loads(&self, file: &mut PlanFile) -> Vec<DumpLoad<'a>> {
        let Self { snapshot, record, runtime, commands: ref steps, .. } = *self;
        let (point_in_time_dumps, mut loads) =
            (dumps_covered_by_files(&snapshot.attachments).unwrap_or_default(), Vec::new());
        for (name, load) in &mut file.component {
            let mut dumps = snapshot.attachments.iter().filter(|dump| load.only.contains(&dump.name));
            let Some((dump, engine)) = dumps.find_map(|dump| Some((dump, dump.engine()?))) else { continue };
            let after_services = point_in_time_dumps.contains(&dump.name.as_str());
            if engine.is_file() {
                // The services must start on the same files as in a rescue.
                load.file = after_services.then(|| format!("{HIDDEN_DUMPS_DIR}{name}"));
                continue;
            }
            let container =
                record.containers.iter().find(|one| dump.details.get("container") == Some(&one.name));
            let Some(container) = container else { continue };
            let account = dump.details.get("container_user").cloned();
            let container_exec = Some(ContainerExec { runtime, name: steps.name_of(container), account });
            if engine.is_base_backup() {
                let data = record.dumped.iter().find(|(name, _)| *name == container.name);
                (load.to, load.container) =
                    data.map(|(_, top)| top.path.display().to_string()).zip(container_exec).unzip();
                continue;
            }
            (load.container, load.method) = (container_exec, Some("replace".into()));
            load.needs.push(server_component(container));
            loads.push(DumpLoad {
                component: name.clone(),
                container,
                engine: engine.name(),
                after_services,
            });
        }
        loads
    }
}
