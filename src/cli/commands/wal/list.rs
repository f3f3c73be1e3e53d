//! `lifeboat wal list`: shows the recovery window of each cluster.

use context::Context;
use context::exit::{CommandOutcome, CommandResult};
use context::opening;
use engine::base::error_kind::ErrorKind;
use engine::base::role::Role;
use engine::base::time::Timestamp;
use engine::repo::snapshot::choose::SnapshotList;
use engine::repo::wal::archive::WalArchive;
use engine::repo::wal::base::{BaseBackup, spans};
use engine::repo::wal::binlog;
use engine::repo::wal::binlog::archive::BinlogArchive;
use engine::repo::wal::binlog::window::{BinlogCoverage, ServerChange};
use engine::repo::wal::binlog_format::dump::{BinlogDump, spans_in};
use engine::repo::wal::window::coverage;
use engine::text::table::TextTable;
use engine::text::{escape, format};
use serde::Serialize;

/// Show the archived log of each database server: its recovery window, and any gaps
///
/// Requires a maintainer's key, to find the base backups. Exit status 4 if there is a gap; a segment that is known to
/// be damaged counts as a gap.
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = examples! { "lifeboat wal list": "Show the points in time that can be recovered." })]
pub struct Args {}

#[derive(Default, Serialize)]
struct WalArchiveRow {
    system: String,
    host: Option<String>,
    #[serde(skip)]
    job: Option<String>,
    name: Option<String>,
    timeline: u32,
    from: Option<Timestamp>,
    until: Option<Timestamp>,
    bases: usize,
    files: usize,
    stored_bytes: u64,
    gaps: Vec<String>,
    /// Another timeline that may be the one in use.
    rival_timeline: Option<u32>,
    /// Missing segments whose upload may still be in progress.
    pending: Vec<String>,
    server_changes: Vec<ServerChange>,
}

pub(crate) fn run(_: &Args, context: &Context) -> CommandResult {
    let repository = opening::with_role(context, None, Role::Maintainer, "finding base backups")?;
    let snapshots = SnapshotList::read(repository.client(), repository.keyring())?.snapshots;
    let (bases, now) = (BaseBackup::all(&snapshots), context.clock.now());
    let row = |archive: WalArchive| {
        let cluster_bases: Vec<&BaseBackup<'_>> =
            bases.iter().filter(|base| base.system == archive.system_id).collect();
        let wal_coverage = coverage(&archive, &spans(&bases), now);
        let recent_gaps = wal_coverage.gaps.iter().filter(|(gap, _)| !gap.is_settled(now));
        let pending: Vec<String> = recent_gaps.map(|(gap, _)| gap.name.clone()).collect();
        WalArchiveRow {
            system: archive.system_id.to_string(),
            host: cluster_bases.last().map(|base| base.snapshot.host.clone()),
            job: cluster_bases.last().and_then(|base| base.snapshot.job.clone()),
            name: cluster_bases.last().map(|base| base.attachment.name.clone()),
            timeline: wal_coverage.timeline,
            from: wal_coverage.from,
            until: wal_coverage.until,
            rival_timeline: wal_coverage.rival,
            pending,
            bases: cluster_bases.len(),
            files: archive.files.len(),
            stored_bytes: archive.files.iter().map(|(_, meta)| meta.size).sum(),
            gaps: wal_coverage
                .gaps
                .into_iter()
                .filter(|(gap, _)| gap.is_settled(now))
                .map(|(gap, _)| gap.name)
                .collect(),
            server_changes: Vec::new(),
        }
    };
    let mut archives: Vec<WalArchiveRow> =
        WalArchive::all_validated(&repository, &bases)?.into_iter().map(row).collect();
    let (dumps, mut binlogs) = (BinlogDump::all(&snapshots), BinlogArchive::all_validated(&repository)?);
    BinlogArchive::add_empty(&mut binlogs, &dumps);
    archives.extend(binlogs.iter().map(|archive| binlog_row(archive, &dumps, now)));
    if context.output.json {
        context.output.document(&object! { schema: "lifeboat.wal-list/1", logs: &archives })?;
    } else if archives.is_empty() {
        context.output.note("no server archives its WAL here; see `lifeboat man point-in-time`");
    } else {
        context.output.table(&table(&archives))?;
    }
    let has_gap = archives.iter().any(|log| !log.gaps.is_empty());
    Ok(if has_gap { CommandOutcome::Reported(ErrorKind::Damage) } else { CommandOutcome::Done })
}

fn binlog_row(archive: &BinlogArchive, dumps: &[BinlogDump<'_>], now: Timestamp) -> WalArchiveRow {
    let (spans, newest) =
        (spans_in(archive.stream, dumps), dumps.iter().rfind(|dump| dump.stream == archive.stream));
    let coverage = binlog::window::coverage(archive, &spans, now);
    let (server_changes, BinlogCoverage { from, until, gaps }) = (coverage.server_changes(), coverage);
    WalArchiveRow {
        system: archive.stream.to_string(),
        host: newest.map(|dump| dump.snapshot.host.clone()),
        job: newest.and_then(|dump| dump.snapshot.job.clone()),
        name: newest.map(|dump| dump.attachment.name.clone()),
        from,
        until,
        bases: spans.len(),
        files: archive.files().count(),
        stored_bytes: archive.objects().map(|(_, meta)| meta.size).sum(),
        gaps: gaps.into_iter().filter(|gap| !gap.ends_installation).map(|gap| gap.name).collect(),
        server_changes,
        ..WalArchiveRow::default()
    }
}

fn table(archives: &[WalArchiveRow]) -> TextTable {
    let mut table = TextTable::from_header("DATABASE  SYSTEM  #TIMELINE  FROM  UNTIL  #BASES  #SIZE  GAPS");
    let time = |time: Option<Timestamp>| time.map_or_else(|| "-".to_owned(), format::timestamp);
    for archive in archives {
        let job = archive.job.as_deref().unwrap_or_default();
        let name = archive
            .host
            .as_ref()
            .zip(archive.name.as_ref())
            .map(|(host, name)| format!("{host}/{job}/{name}"));
        let pending = archive.pending.iter().map(|name| format!("{name} (may still be uploading)"));
        let changes = archive.server_changes.iter().map(ToString::to_string);
        let gaps: Vec<String> = archive.gaps.iter().cloned().chain(pending).chain(changes).collect();
        table.add_row([
            escape::text(name.as_deref().unwrap_or("(no base backup)")).into_owned(),
            archive.system.clone(),
            match (archive.timeline, archive.rival_timeline) {
                (0, _) => "-".to_owned(),
                (timeline, None) => timeline.to_string(),
                (timeline, Some(rival)) => format!("{timeline} or {rival}"),
            },
            time(archive.from),
            time(archive.until),
            archive.bases.to_string(),
            format::size(archive.stored_bytes),
            if gaps.is_empty() { "none".to_owned() } else { gaps.join(", ") },
        ]);
    }
    table
}
