//! `lifeboat plan init`: writes a plan file for a snapshot.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::system_state::{self, SystemStateSource};
use context::{opening, selection};
use engine::base::monitor::NullMonitor;
use engine::base::role::Role;
use engine::browse::browse_context::BrowseContext;
use engine::repo::layout;
use engine::repo::open::prefetch::OpenPurpose;
use engine::repo::snapshot::attachment::KIND_SYSTEM;
use engine::repo::snapshot::choose::host_of;
use engine::repo::snapshot::choose::name::{SnapshotName, SnapshotSelector};
use engine::sys::file::create_private;
use engine::sys::quote;
use engine::text::escape;
use recovery::plan::file::model::TargetKind;
use recovery::plan::init::{InitContext, generate};

use crate::cli::commands::plan::PlanInitArgs;

pub(crate) fn run(args: &PlanInitArgs, context: &Context) -> CommandResult {
    let repository = opening::repository(context, None, Role::Restorer)?;
    let indexed = repository.load_for_reading(OpenPurpose::Other)?;
    let interrupt = context.interrupt()?;
    let browse_context = BrowseContext { repository: &indexed, monitor: &NullMonitor, interrupt, threads: 1 };
    let snapshot = selection::choose(context, &browse_context, &args.snapshot, &args.filter)?;
    let name = args.name.clone().unwrap_or_else(|| layout::host_for_key(&snapshot.host));
    // `latest` stays symbolic and is resolved at build time; any other name is pinned to this snapshot.
    let snapshot_spec = match args.snapshot.base {
        SnapshotSelector::Latest if args.snapshot.steps_back == 0 => {
            let (host, job) = (Some(host_of(&snapshot)), snapshot.job.clone());
            SnapshotName { host, job, ..SnapshotName::LATEST }.to_string()
        }
        _ => snapshot.id.to_string(),
    };
    let id = SnapshotSelector::Id(snapshot.id.to_string());
    let snapshot_source = SystemStateSource::Snapshot(SnapshotName { base: id, ..SnapshotName::LATEST });
    let has_state = snapshot.attachments.iter().any(|one| one.kind == KIND_SYSTEM);
    let state = match args.target {
        TargetKind::Sandbox => None,
        _ if !has_state => {
            context.output.note(
                "the snapshot has no system state (see `lifeboat backup --system`), so the plan restores \
                 no packages, accounts or services",
            );
            None
        }
        _ => Some(system_state::load(&snapshot_source, &args.filter, context)?.0),
    };
    let init_context = InitContext {
        name: &name,
        snapshot_spec: &snapshot_spec,
        snapshot: &snapshot,
        kind: args.target,
        state: state.as_ref(),
    };
    let text = generate(&init_context);
    let Some(path) = &args.output else { return context.output.text(&text) };
    create_private(path, text.as_bytes())?;
    let (path, quoted_path) = (escape::path(path), quote::for_display(path));
    context.output.note(&format!("wrote {path}; edit it, then run: lifeboat plan build {quoted_path}"));
    Ok(CommandOutcome::Done)
}
