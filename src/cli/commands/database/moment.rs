//! `database restore --at`: chooses the base backup for a point in time, and tells what was reached.

use std::path::Path;

use serde::Serialize;

use crate::base::time::Clock as _;
use crate::browse::reading::Reading;
use crate::cli::choosing::own_hosts;
use crate::cli::context::Context;
use crate::cli::exit::Failure;
use crate::cli::locks;
use crate::database::restore::{Recovery, Target};
use crate::plan::recovery::{self, Wanted};
use crate::plan::safeguards::Safeguards;
use crate::repo::snapshot::Snapshot;
use crate::repo::snapshot::attachment::Attachment;
use crate::repo::snapshot::choose::SnapshotList;
use crate::repo::wal::base::{Base, has_window};
use crate::repo::wal::locate::{Commit, Stop};
use crate::repo::wal::log::Log;
use crate::repo::wal::name::Lsn;
use crate::repo::wal::push::marked;
use crate::repo::wal::target::Target as Moment;
use crate::sys::clock::SystemClock;
use crate::text::escape;

/// The options of a recovery to a point in time.
#[derive(Clone, Debug, clap::Args)]
pub struct MomentArgs {
    /// Recover a PostgreSQL cluster to a time, `latest`, a position in its log, or a restore point
    ///
    /// Needs `point_in_time` in the job. The result holds every transaction up to the first that committed
    /// after the time: "14:06:59", "2026-12-01 14:06:59.25+01". The base backup is chosen among the snapshots
    /// up to SNAP, unless that is an id. Without --to, the cluster goes into its original directory.
    #[arg(long, value_name = "TARGET", value_parser = parse_moment)]
    pub at: Option<Moment>,

    /// Follow this timeline, not the one that was in use at the target
    #[arg(long, value_name = "N", requires = "at", value_parser = clap::value_parser!(u32).range(1..))]
    pub timeline: Option<u32>,
}

fn parse_moment(text: &str) -> Result<Moment, String> {
    Moment::parse(text, SystemClock.now())
}

/// What a recovery reaches, for scripts.
#[derive(Serialize)]
pub struct Reached {
    timeline: u32,
    position: Lsn,
    segments: u64,
    last_transaction: Option<Commit>,
    archives: bool,
}

impl Reached {
    pub fn of(recovery: &Recovery) -> Self {
        let Stop { stretch, last, segments, .. } = &recovery.stop;
        let (timeline, position, archives) = (stretch.timeline, stretch.to, recovery.succeeds_original);
        Self { timeline, position, segments: *segments, last_transaction: *last, archives }
    }
}

impl MomentArgs {
    /// The snapshot to start from, and where to stop; `None` without `--at`. Unless `is_pinned`, earlier
    /// backups of `dump` may take the place of `snapshot`.
    pub fn settle(
        &self,
        reading: &Reading<'_>,
        safeguards: &Safeguards,
        (snapshot, dump): (&Snapshot, &Attachment),
        is_pinned: bool,
    ) -> Result<Option<(Snapshot, Stop)>, Failure> {
        let Some(target) = self.at.clone() else { return Ok(None) };
        let named = recovery::base_of(snapshot, dump)?;
        let repository = reading.repository.repository();
        let all = if is_pinned {
            Vec::new()
        } else {
            SnapshotList::read(repository.client(), repository.keyring())?.snapshots
        };
        let mut bases = Base::all(&all);
        bases.retain(|base| {
            let is_kin = base.snapshot.host == snapshot.host
                || base.system == named.system && base.circle == named.circle;
            is_kin && base.attachment.name == dump.name && base.finished < named.finished
        });
        bases.push(named);
        // An upgrade, or a restore from a dump, has made another cluster under the same name.
        let then = bases.iter().rfind(|base| matches!(target, Moment::Time(time) if base.finished <= time));
        let system = then.unwrap_or(&named).system;
        bases.retain(|base| base.system == system);
        let wanted = Wanted { target, timeline: self.timeline };
        let (base, stop) = recovery::settle(reading, safeguards, &bases, &wanted)?;
        Ok(Some((base.snapshot.clone(), stop)))
    }

    /// `latest` must not pass in silence over segments that a bucket hides, or that the original, if it is on this
    /// machine, has finished and the repository lacks. The latter is refused if the original is to be replaced.
    pub fn mind_later_segments(
        &self,
        reading: &Reading<'_>,
        target: &Target,
        dump: &Attachment,
        context: &Context,
    ) -> Result<(), Failure> {
        let Some(recovery) = target.recovery.as_ref().filter(|_| self.at == Some(Moment::Latest)) else {
            return Ok(());
        };
        let stretch = &recovery.stop.stretch;
        locks::tell_of_hidden_log(context, reading.repository.repository(), [stretch.system].into());
        let Some(data) = dump.details.get("data_directory") else { return Ok(()) };
        let from = (stretch.timeline, stretch.to);
        let later = marked(Path::new(data), stretch.system, from, &[".ready", ".done"]);
        // Those of a later timeline are no part of one that was asked for.
        let own = format!("{:08X}", stretch.timeline);
        let Some(first) = later.iter().find(|name| self.timeline.is_none() || name.starts_with(&own)) else {
            return Ok(());
        };
        if Log::load(reading.repository.repository(), stretch.system)?.has(first) {
            return Ok(());
        }
        let text = format!("the cluster in {data} has the segment {first}, which the repository lacks");
        let push = format!("`lifeboat wal push {}`", escape::shell(&format!("{data}/pg_wal/{first}")));
        if target.replace {
            let hint =
                format!("store it with {push}, and repeat this; `--at {}` does without it", stretch.to);
            return Err(Failure::usage(text).hint(hint));
        }
        context.output.warning(&format!("{text}; {push} stores it for a later recovery"));
        Ok(())
    }
}

/// Adds the recovery to `stop` to `target`.
pub fn aim(
    target: Target,
    stop: Option<Stop>,
    (snapshot, dump): (&Snapshot, &Attachment),
    context: &Context,
) -> Result<Target, Failure> {
    let Some(stop) = stop else { return Ok(target) };
    let original = dump.details.get("data_directory");
    let path = target.path.as_ref().or(original).cloned();
    let is_same_place =
        original.zip(path.as_ref()).is_some_and(|(one, other)| Path::new(one) == Path::new(other));
    let succeeds_original = is_same_place && own_hosts(context)?.contains(&snapshot.host);
    Ok(Target { path, recovery: Some(Recovery { stop, succeeds_original, sandbox: None }), ..target })
}

/// Says what is left to do after the base backup `dump` was restored to `target`.
pub fn advise(target: &Target, dump: &Attachment, context: &Context) {
    let Some(dir) = target.path.as_deref().filter(|_| has_window(dump) || target.recovery.is_some()) else {
        return;
    };
    let start = format!("start a server on it, as with `pg_ctl -D {} start`", escape::shell(dir));
    let mut text = match &target.recovery {
        Some(recovery) if recovery.succeeds_original => format!("{start}; then make a backup"),
        Some(_) => format!(
            "{start}. It does not archive; if it is to take the place of the original, run `lifeboat wal \
             setup --apply`, and make a backup"
        ),
        None => "this is the state of the backup itself, with archiving off; `--at latest` adds all that \
                 was archived since"
            .to_owned(),
    };
    let numbered = (1..).map(|number| format!("{}.replaced-{number}", dir.trim_end_matches('/')));
    if let Some(aside) = numbered.take_while(|aside| Path::new(aside).exists()).last() {
        text += &format!("\nthe cluster that was there before is kept in {}", escape::shell(&aside));
    }
    context.output.note(&text);
}
