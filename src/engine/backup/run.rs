//! One backup from beginning to commit.
//!
//! The steps follow the protocol in docs/FORMAT.md: open a session; read the epoch record and the
//! index; write packs, segments and the snapshot; then read the epoch record again. A backup that fails
//! before the last step leaves the repository as it was, except for extra chunks that the next backup will
//! reuse.

use std::collections::HashSet;
use std::os::unix::ffi::OsStrExt as _;
use std::time::Duration;

use crate::backup::attach::{self, StoredAttachments};
use crate::backup::error::BackupError;
use crate::backup::feeder::with_feeder;
use crate::backup::guard::QuiesceHook;
use crate::backup::job::{job_key, lock_job, merged_names, session_marker};
use crate::backup::options::{BackupOptions, BackupSource};
use crate::backup::pass::BackupPass;
use crate::backup::predecessor::{self, ParentCache};
use crate::backup::prepare::PreparedSources;
use crate::backup::report::{BackupReport, DryRunEntry, DryRunReport, MissingPacks};
use crate::backup::tracker::{BackupSummary, BackupTracker};
use crate::backup::uploader::{AfterUpload, PackUploader};
use crate::backup::{BackupContext, dry_run, estimate, point_in_time, stream, unpublished};
use crate::base::ids::PackName;
use crate::base::monitor::{LocalDir, MonitorEvent};
use crate::base::time::Timestamp;
use crate::index::segment::segment_name;
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::attachment::KIND_DATABASE;
use crate::repo::snapshot::chain::ChainLock;
use crate::repo::snapshot::dates::DateClaims;
use crate::repo::snapshot::machines::BackupCounter;
use crate::repo::snapshot::session::{SessionError, WriteSession};
use crate::repo::snapshot::{RootChunks, Snapshot, SnapshotStats, clock};
use crate::repo::tree::sqlite::record_torn;
use crate::repo::tree::{ChunkList, TreeEntry};
use crate::sources::files_cache::{self, FilesCacheHeader, FilesCacheWriter};
use crate::sources::root::RootNode;
use crate::sources::walk::SourceWalk;
use crate::store::kind::ObjectKind;
use crate::sys::error::show_path;
use crate::sys::meta::owners::OwnerCache;
use crate::sys::{parallel, process};
use crate::text::format;

/// Backs up into `repository`; returns the report once the snapshot is committed.
pub fn backup(
    repository: Repository,
    options: &BackupOptions,
    mut prepared: PreparedSources,
    context: &BackupContext<'_>,
) -> Result<BackupReport, BackupError> {
    let start_elapsed = context.clock.elapsed();
    let started = context.clock.now();
    let state_dir = repository.state_dir();
    prepared = prepared.excluding_own([repository.cache_dir(), repository.state_dir()]);
    let key = job_key(options, &prepared.requested_names);
    let _lock = lock_job(&state_dir, &key)?;
    unpublished::publish(&repository, &options.host, started);
    let (mut session, indexed, lost_packs) = repository.begin_backup(&options.host, started)?;
    session.track_in_file(session_marker(&state_dir, &key, indexed.repository().config().disk()));
    let tracker = BackupTracker::new(context.monitor);
    warn_of_damage(&tracker, &indexed);
    let cache_path = files_cache::path_of(&state_dir, &key);
    let run = BackupRun {
        options,
        context,
        indexed: &indexed,
        session: &session,
        tracker: &tracker,
        lost_packs: &lost_packs,
    };
    let outcome = run.run_pipeline(&mut prepared, &cache_path);
    let PipelineOutput { root, attached, mut files_cache, old_header, .. } = match outcome {
        Ok(outcome) => outcome,
        Err(error) => {
            session.abandon();
            return Err(error);
        }
    };
    let mut missed_packs = indexed.missed_packs();
    missed_packs.retain(|pack| !session.epoch_state().excluded.contains(pack) && !lost_packs.contains(pack));
    BackupRun { lost_packs: &missed_packs, ..run }.warn_of_lost_packs(old_header.as_ref());
    let missing_packs = run.missing_packs(&missed_packs);
    let summary = tracker.summary();
    let mut snapshot =
        run.build_snapshot(&prepared, started, root, &summary, old_header.as_ref().and_then(|d| d.snapshot));
    snapshot.attachments = attached.records;
    if let Some(detect_damage) = prepared.damage_detector.take() {
        // The previous files cache describes the old files even if its entries could not be reused.
        let parent_cache = predecessor::find(&cache_path, options, &prepared.source_paths());
        detect_damage(
            &mut snapshot,
            parent_cache.as_ref().map(|before| &before.files_cache).zip(files_cache.as_mut()),
        );
    }
    finish(
        session,
        &indexed,
        &tracker,
        snapshot,
        files_cache,
        old_header,
        options,
        start_elapsed,
        context,
        &[lost_packs, missed_packs].concat(),
    )
    .map(|report| BackupReport { missing_packs, ..report })
}

#[allow(clippy::too_many_arguments)] // One caller; the parts have nothing else in common.
fn finish(
    session: WriteSession,
    indexed: &IndexedRepository,
    tracker: &BackupTracker<'_>,
    mut snapshot: Snapshot,
    files_cache: Option<FilesCacheWriter>,
    old_header: Option<FilesCacheHeader>,
    options: &BackupOptions,
    start_elapsed: Duration,
    context: &BackupContext<'_>,
    lost_packs: &[PackName],
) -> Result<BackupReport, BackupError> {
    let (repository, epoch) = (indexed.repository(), &session.epoch_state().epoch);
    let chain = match ChainLock::acquire(repository, &options.host, epoch) {
        Ok(chain) => chain,
        Err(error) => {
            session.abandon();
            return Err(error.into());
        }
    };
    chain.link(&mut snapshot);
    if let Some(machine) = &mut snapshot.machine {
        machine.sequence = Some(snapshot.sequence);
        machine.tally = BackupCounter::next(&repository.state_dir(), &options.host);
    }
    snapshot.finished = context.clock.now();
    if let Some(text) = clock::warning(snapshot.finished, &chain.stored_times) {
        repository.monitor().warn(&text);
    }
    let (id, epoch) = (session.id(), session.epoch());
    let hash = session.commit(repository.keyring(), &snapshot)?;
    // The snapshot is committed. Errors from here on cost time at the next backup, never data.
    if let Err(error) =
        chain.extend(id, hash, epoch, snapshot.finished, !repository.client().is_below_quorum())
    {
        context.monitor.event(MonitorEvent::Detail(&format!(
            "cannot record this snapshot as the host's newest: {error}"
        )));
    }
    let summary = tracker.summary();
    if let Some(files_cache) = files_cache {
        let names = merged_names(old_header, &summary.owner_names);
        let header = FilesCacheHeader {
            repository: repository.id().to_string(),
            snapshot: Some(id),
            epoch,
            segments: indexed.index().segments().into_iter().collect(),
            users: names.users,
            groups: names.groups,
            has_acl_names: true,
            options: options.fingerprint(),
            gone: lost_packs.to_vec(),
            missing: summary.missing_paths,
            lineage: Some(predecessor::lineage(options, snapshot.sources.len())),
        };
        if let Err(error) = files_cache.finish(&header) {
            let dir = repository.state_dir();
            let why = format!("cannot write the files cache in {}: {error}", dir.display());
            repository.monitor().report_unusable_dir(LocalDir::State, &why);
        }
    }
    Ok(BackupReport {
        schema: "lifeboat.backup/1",
        snapshot: id,
        host: snapshot.host,
        time: snapshot.time,
        parent: snapshot.parent,
        statistics: snapshot.statistics,
        attachments: snapshot.attachments,
        duration_seconds: (context.clock.elapsed().saturating_sub(start_elapsed)).as_secs_f64(),
        faults: summary.fault_count,
        missing: snapshot.missing,
        warning_count: summary.warning_count,
        warnings: summary.warnings,
        first_faults: summary.first_faults,
        live_servers: summary.live_servers,
        changing_files: summary.changing_file_count,
        live_packs: indexed.index().live_packs(),
        missing_packs: MissingPacks::default(),
    })
}

/// Values that all stages of the pipeline share.
struct BackupRun<'r> {
    options: &'r BackupOptions,
    context: &'r BackupContext<'r>,
    indexed: &'r IndexedRepository,
    session: &'r WriteSession,
    tracker: &'r BackupTracker<'r>,
    /// Packs that are missing or damaged.
    lost_packs: &'r [PackName],
}

/// The pipeline's result.
struct PipelineOutput {
    root: ChunkList,
    attached: StoredAttachments,
    files_cache: Option<FilesCacheWriter>,
    old_header: Option<FilesCacheHeader>,
    /// True if no earlier backup had exactly these sources.
    is_first: bool,
}

impl BackupRun<'_> {
    fn run_pipeline(
        &self,
        prepared: &mut PreparedSources,
        cache_path: &std::path::Path,
    ) -> Result<PipelineOutput, BackupError> {
        let repository = self.indexed.repository();
        let chunker = repository.chunker()?;
        let uploader = PackUploader::new(
            self.indexed,
            self.session,
            self.context.clock,
            chunker,
            self.options.compression_level,
        );
        let result = self.store_sources(&uploader, prepared, cache_path);
        // Publish even if the backup failed, so that the next backup can reuse the stored chunks.
        let finished = match &result {
            Err(BackupError::Pack { .. } | BackupError::Session(_)) => Ok(()),
            Err(_) => uploader.finish_with_progress(self.context.monitor, AfterUpload::NoSnapshot),
            Ok(output) if output.is_first => {
                uploader.finish_with_progress(self.context.monitor, AfterUpload::FirstSnapshot)
            }
            Ok(_) => uploader.finish_with_progress(self.context.monitor, AfterUpload::Snapshot),
        };
        if result.is_err() || finished.is_err() {
            uploader.salvage();
        }
        let outcome = result?;
        finished?;
        self.tracker.set_store_counts(&uploader.counts);
        Ok(outcome)
    }

    fn threads(&self) -> usize {
        parallel::worker_count(self.options.threads)
    }

    fn store_sources(
        &self,
        uploader: &PackUploader<'_>,
        prepared: &mut PreparedSources,
        cache_path: &std::path::Path,
    ) -> Result<PipelineOutput, BackupError> {
        self.context.monitor.event(MonitorEvent::Stage("backing up"));
        let (mut attached, mut root) = (StoredAttachments::default(), None);
        if prepared.roots.is_none() || !prepared.contributors.is_empty() {
            let interrupt = self.context.interrupt;
            with_feeder(uploader, self.tracker, self.context, self.threads(), |feeder| {
                let BackupRun { options, context, tracker, .. } = *self;
                let attach_context = attach::AttachContext {
                    repository: self.indexed.repository(),
                    options,
                    context,
                    tracker,
                };
                attached = attach::store(feeder, &mut prepared.contributors, &attach_context)?;
                if prepared.roots.is_none() {
                    let stream = stream::store(feeder, self.options, interrupt)?;
                    let entries = stream.into_iter().chain(attached.entry.take()).collect();
                    root = Some(feeder.store_tree(b"/", entries)?);
                }
                Ok(())
            })?;
        }
        let mut pause_hook = prepared.quiesce_hook.take_if(|_| prepared.is_point_in_time);
        let mut freeze_hook = prepared.quiesce_hook.take();
        match (root, &prepared.roots) {
            (Some(root), _) => {
                Ok(PipelineOutput { root, attached, files_cache: None, old_header: None, is_first: true })
            }
            (None, Some(roots)) => {
                let entry = attached.entry.take();
                let map_hook_error = |result: Result<(), String>| {
                    result.map_err(|what| BackupError::Quiesce { message: what })
                };
                map_hook_error(freeze_hook.as_mut().map_or(Ok(()), |guard| guard.quiesce()))?;
                warn_of_sources(self.tracker, prepared);
                let pause_hook = pause_hook.as_mut().map(|guard| &mut **guard as _);
                let walk = || self.walk(uploader, prepared, roots, (entry, pause_hook), cache_path);
                let stats_before = self.tracker.summary().statistics;
                let walk_result = estimate::with_estimate(prepared, roots, self.context.monitor, walk);
                for pattern in prepared.filter.unmatched() {
                    let text = format!("the pattern `{}` matches nothing", show_path(pattern.as_bytes()));
                    self.context.monitor.event(MonitorEvent::Detail(&text));
                }
                // A pattern that lies outside the sources is harmless, so only the first backup names it.
                let is_first = walk_result.as_ref().is_ok_and(|output| output.is_first);
                let lints = prepared.filter.lints(&prepared.source_paths(), is_first);
                for lint in lints.iter().filter(|_| walk_result.is_ok()) {
                    self.tracker.warn(&lint.to_string());
                }
                if walk_result.is_ok() && attached.records.iter().all(|one| one.kind != KIND_DATABASE) {
                    warn_of_no_files(self.tracker, &stats_before, is_first);
                }
                match freeze_hook.map_or(Ok(None), |mut guard| guard.resume()) {
                    Ok(fault) => fault.iter().for_each(|fault| self.tracker.record_fault(b"/", fault)),
                    // A failed thaw takes precedence over any walk error, because the machine may still be
                    // frozen.
                    Err(what) => return Err(BackupError::Quiesce { message: what }),
                }
                let state = self.tracker.summary();
                attached.records.iter_mut().for_each(|dump| record_torn(dump, &state.torn_paths));
                point_in_time::clear_point_in_time(&mut attached.records, &state);
                Ok(PipelineOutput { attached, ..walk_result? })
            }
            (None, None) => Err(BackupError::WorkerPanicked),
        }
    }

    fn walk(
        &self,
        uploader: &PackUploader<'_>,
        prepared: &PreparedSources,
        roots: &RootNode,
        (attached, pause): (Option<TreeEntry>, Option<&mut dyn QuiesceHook>),
        cache_path: &std::path::Path,
    ) -> Result<PipelineOutput, BackupError> {
        let mut files_cache = FilesCacheWriter::create(cache_path);
        let parent_cache = predecessor::find(cache_path, self.options, &roots.sources());
        files_cache.obsolete_path = parent_cache.as_ref().and_then(|found| found.obsolete_path.clone());
        let parent_cache = parent_cache.filter(|found| self.is_usable(&found.files_cache.header));
        let is_first = !parent_cache.as_ref().is_some_and(|found| found.is_exact);
        let old_cache = parent_cache.map(|ParentCache { files_cache, .. }| files_cache);
        let all_chunks_stored = old_cache.as_ref().is_some_and(|old| self.are_all_chunks_stored(&old.header));
        self.warn_of_lost_packs(old_cache.as_ref().map(|old| &old.header));
        let BackupRun { options, context, tracker, .. } = *self;
        let attached = attached.as_ref();
        let pass = BackupPass {
            options,
            context,
            uploader,
            tracker,
            prepared,
            roots,
            attached,
            old_cache: old_cache.as_ref(),
            all_chunks_stored,
        };
        let root = match pause {
            Some(guard) => {
                let name = cache_path.file_stem().unwrap_or_default();
                let scratch = self.indexed.repository().cache_dir().join("paused").join(name);
                point_in_time::run(pass, &mut files_cache, guard, &scratch)?
            }
            None => pass.run(&mut files_cache, None)?,
        };
        let old_header = old_cache.map(|old| old.header.clone());
        Ok(PipelineOutput {
            root,
            attached: StoredAttachments::default(),
            files_cache: Some(files_cache),
            old_header,
            is_first,
        })
    }

    /// True if the previous backup's files cache is still valid.
    fn is_usable(&self, old: &FilesCacheHeader) -> bool {
        let owners = OwnerCache::new();
        let same =
            |known: Option<std::sync::Arc<str>>, then: &Option<String>| known.as_deref() == then.as_deref();
        old.repository == self.indexed.repository().id().to_string()
            && old.options == self.options.fingerprint()
            && old.users.iter().all(|(uid, name)| same(owners.user_name(*uid), name))
            && old.groups.iter().all(|(gid, name)| same(owners.group_name(*gid), name))
    }

    /// Lost packs that the previous backup may rely on, because it did not know of the loss yet.
    fn newly_lost_packs(&self, old: Option<&FilesCacheHeader>) -> Vec<&PackName> {
        let known_lost: HashSet<&PackName> = old.iter().flat_map(|old| &old.gone).collect();
        self.lost_packs.iter().filter(|pack| !known_lost.contains(pack)).collect()
    }

    /// Those of `packs` that no replica has; `None` if one cannot be reached, whose outage is reported at the end.
    fn confirm_loss(&self, mut packs: Vec<&PackName>) -> Option<Vec<PackName>> {
        let client = self.indexed.repository().client();
        if !packs.is_empty() && client.store().replicas().is_some() {
            // Ignore pruned packs: a replica that missed their deletion still has segments that list them.
            let listed = client.list_stored(ObjectKind::Segment.prefix()).ok()?;
            let segments = listed.iter().filter_map(|meta| segment_name(meta.key.as_str())).collect();
            let described = self.indexed.index().described_in(&segments);
            packs.retain(|pack| described.contains(pack));
        }
        client.unreachable_replicas().is_empty().then(|| packs.into_iter().copied().collect())
    }

    fn missing_packs(&self, missed_packs: &[PackName]) -> MissingPacks {
        let is_unknown = |pack: &&PackName| !self.indexed.damage().packs.contains_key(pack);
        let packs =
            self.confirm_loss(self.lost_packs.iter().chain(missed_packs).filter(is_unknown).collect());
        let is_complete = self.indexed.knows_lost_packs();
        packs.map(|packs| MissingPacks { packs, is_complete }).unwrap_or_default()
    }

    fn warn_of_lost_packs(&self, old: Option<&FilesCacheHeader>) {
        let count = self.confirm_loss(self.newly_lost_packs(old)).map_or(0, |packs| packs.len());
        if count > 0 {
            self.tracker.warn(&format!(
                "{} missing or damaged; data that is still in the sources is stored again; run `lifeboat \
                 check`",
                format::pluralize(count as u64, "pack is", "packs are")
            ));
        }
    }

    /// True if everything that the previous backup could rely on is still there.
    fn are_all_chunks_stored(&self, old: &FilesCacheHeader) -> bool {
        let segments: HashSet<_> = self.indexed.index().segments();
        self.indexed.knows_lost_packs()
            && self.newly_lost_packs(Some(old)).is_empty()
            && old.epoch == self.session.epoch()
            && self.session.epoch_state().excluded.is_empty()
            && old.segments.iter().all(|name| segments.contains(name))
    }

    fn build_snapshot(
        &self,
        prepared: &PreparedSources,
        started: Timestamp,
        root: ChunkList,
        summary: &BackupSummary,
        parent: Option<crate::base::ids::SnapshotId>,
    ) -> Snapshot {
        let chain = self.session.segments();
        let mut tags = self.options.tags.clone();
        tags.sort();
        tags.dedup();
        Snapshot {
            time: self.options.time.unwrap_or(started),
            dating: DateClaims { began: self.options.time.map(|_| started), not_before: None },
            job: self.options.job.clone(),
            sources: prepared.source_names.clone(),
            missing: summary.missing_paths.clone(),
            tags,
            other_disks: self.options.other_disks.clone(),
            user: self.options.user.clone(),
            root: RootChunks::encode(&root),
            parent,
            segments: chain.names.len() as u32,
            last_segment: chain.last,
            epoch: self.session.epoch(),
            faults: summary.fault_count,
            statistics: summary.statistics,
            tool: self.options.tool_version.clone(),
            machine: self.indexed.repository().machine(started),
            ..Snapshot::empty(self.session.id(), &self.options.host, started)
        }
    }
}

/// Warns if the walk added no files to the `stats_before` statistics. Some sources, such as a spool, may really be empty.
fn warn_of_no_files(tracker: &BackupTracker<'_>, stats_before: &SnapshotStats, is_first: bool) {
    let totals = |stats: &SnapshotStats| {
        (stats.files_new + stats.files_changed + stats.files_unmodified, stats.total_bytes)
    };
    let stats_after = tracker.summary().statistics;
    if totals(&stats_after) == totals(stats_before) && (is_first || stats_after.excluded > 0) {
        tracker.warn(match stats_after.excluded {
            0 => "the snapshot has no files from the sources: they are empty; is a disk not mounted?",
            _ => "the snapshot has no files from the sources: all are excluded; --dry-run shows the matching rules",
        });
    }
}

/// Shows warnings about the sources before the first one is read.
fn warn_of_sources(tracker: &BackupTracker<'_>, prepared: &PreparedSources) {
    prepared.notices.iter().for_each(|remark| tracker.warn(remark));
    prepared.faults.iter().for_each(|(path, what)| tracker.record_missing(path.as_os_str().as_bytes(), what));
    for (path, why) in &prepared.missing {
        let message = format!("not in the file system snapshot: {why}; back it up in a separate job");
        tracker.record_missing(path.as_os_str().as_bytes(), &message);
    }
}

/// Reports what a backup with `options` would include, without locking or storing anything.
pub fn dry_run(
    repository: &Repository,
    options: &BackupOptions,
    prepared: PreparedSources,
    context: &BackupContext<'_>,
    on_entry: &mut dyn FnMut(&DryRunEntry<'_>),
) -> Result<DryRunReport, BackupError> {
    for attachment in prepared.contributors.iter().map(|one| one.attachment()) {
        on_entry(&DryRunEntry { path: &attachment.path, action: "attach", reason: None, bytes: 0 });
    }
    let prepared = prepared.excluding_own([repository.cache_dir(), repository.state_dir()]);
    let tracker = BackupTracker::new(context.monitor);
    warn_of_sources(&tracker, &prepared);
    let Some(roots) = prepared.roots else {
        if matches!(options.source, BackupSource::Attachments) {
            return Ok(DryRunReport::default());
        }
        return Err(BackupError::Usage(
            "--dry-run does not work with a stream, which can be read only once".into(),
        ));
    };
    repository.keyring().require_host(&options.host).map_err(SessionError::Key)?;
    let job = job_key(options, &prepared.requested_names);
    let path = files_cache::path_of(&repository.state_dir(), &job);
    let parent_cache = predecessor::find(&path, options, &roots.sources()).filter(|_| !options.force);
    let fd_limit = process::raise_open_files_limit();
    let walk = SourceWalk::new(&prepared.filter, fd_limit)
        .reserving_attachment_dir(!prepared.contributors.is_empty());
    let files_cache = parent_cache.as_ref().map(|found| &found.files_cache);
    let mut report = dry_run::dry_run(
        &walk,
        roots,
        files_cache,
        options.ignored_metadata,
        &tracker,
        context.interrupt,
        on_entry,
    )?;
    report.unmatched_patterns = prepared.filter.unmatched();
    Ok(report)
}

fn warn_of_damage(tracker: &BackupTracker<'_>, indexed: &IndexedRepository) {
    for damaged in indexed.index().damaged_segments() {
        tracker.warn(&format!(
            "index segment {} cannot be used ({}); run `lifeboat repair`",
            damaged.name, damaged.error
        ));
    }
}
