//! One backup from beginning to commit.
//!
//! The steps follow the protocol in docs/FORMAT.md: open a session; read the epoch record and the
//! index; write packs, segments and the snapshot; then read the epoch record again. A backup that fails
//! before the last step leaves the repository as it was, except for extra chunks that the next backup will
//! reuse.

use std::collections::HashSet;
use std::os::unix::ffi::OsStrExt as _;
use std::time::Duration;

use crate::backup::attach::{self, Attached};
use crate::backup::error::BackupError;
use crate::backup::feeder::with_feeder;
use crate::backup::guard::FilesGuard;
use crate::backup::job::{job_key, lock_job, merged_names, session_note};
use crate::backup::notes::{Notes, State};
use crate::backup::options::{BackupOptions, Source};
use crate::backup::pass::Pass;
use crate::backup::predecessor::{self, Predecessor};
use crate::backup::prepare::Resolved;
use crate::backup::report::{BackupReport, DryRunEntry, DryRunReport};
use crate::backup::storer::{Next, Storer};
use crate::backup::{Context, dry_run, instant, stream, total, unpublished};
use crate::base::ids::PackName;
use crate::base::monitor::{Event, Local};
use crate::base::time::Timestamp;
use crate::index::segment::segment_name;
use crate::repo::open::Repository;
use crate::repo::read::IndexedRepository;
use crate::repo::snapshot::attachment::KIND_DATABASE;
use crate::repo::snapshot::chain::Chain;
use crate::repo::snapshot::made::Dating;
use crate::repo::snapshot::session::{Session, SessionError};
use crate::repo::snapshot::twins::Tally;
use crate::repo::snapshot::{RootChunks, Snapshot, Statistics, clock};
use crate::repo::tree::sqlite::record_torn;
use crate::repo::tree::{ChunkList, Entry};
use crate::sources::catalogue::{self, CatalogueWriter, Description};
use crate::sources::root::RootNode;
use crate::sources::walk::Walk;
use crate::store::kind::ObjectKind;
use crate::sys::error::show_path;
use crate::sys::meta::owners::Owners;
use crate::sys::{parallel, process};
use crate::text::format;

/// Backs up into `repository`; returns the report once the snapshot is committed.
pub fn backup(
    repository: Repository,
    options: &BackupOptions,
    mut resolved: Resolved,
    context: &Context<'_>,
) -> Result<BackupReport, BackupError> {
    let begun = context.clock.elapsed();
    let started = context.clock.now();
    let state_dir = repository.state_dir();
    resolved = resolved.excluding_own([repository.cache_dir(), repository.state_dir()]);
    let job = job_key(options, &resolved.asked);
    let _lock = lock_job(&state_dir, &job)?;
    unpublished::publish(&repository, &options.host, started);
    let (mut session, indexed, gone) = repository.begin_backup(&options.host, started)?;
    session.note_in(session_note(&state_dir, &job, indexed.repository().config().disk()));
    let notes = Notes::new(context.monitor);
    warn_of_damage(&notes, &indexed);
    let catalogue_path = catalogue::path_of(&state_dir, &job);
    let run = Run { options, context, indexed: &indexed, session: &session, notes: &notes, gone: &gone };
    let outcome = run.pipeline(&mut resolved, &catalogue_path);
    let Taken { root, attached, mut catalogue, old, .. } = match outcome {
        Ok(outcome) => outcome,
        Err(error) => {
            session.abandon();
            return Err(error);
        }
    };
    let mut missed = indexed.missed_packs();
    missed.retain(|pack| !session.standing().excluded.contains(pack) && !gone.contains(pack));
    Run { gone: &missed, ..run }.warn_of_gone(old.as_ref());
    let state = notes.summary();
    let mut snapshot =
        run.commit_ready(&resolved, started, root, &state, old.as_ref().and_then(|d| d.snapshot));
    snapshot.attachments = attached.records;
    if let Some(judge) = resolved.judge.take() {
        // The previous files cache describes the old files even if its entries could not be reused.
        let before = predecessor::find(&catalogue_path, options, &resolved.source_paths());
        judge(&mut snapshot, before.as_ref().map(|before| &before.catalogue).zip(catalogue.as_mut()));
    }
    finish(
        session,
        &indexed,
        &notes,
        snapshot,
        catalogue,
        old,
        options,
        begun,
        context,
        &[gone, missed].concat(),
    )
}

#[allow(clippy::too_many_arguments)] // One caller; the parts have nothing else in common.
fn finish(
    session: Session,
    indexed: &IndexedRepository,
    notes: &Notes<'_>,
    mut snapshot: Snapshot,
    catalogue: Option<CatalogueWriter>,
    old: Option<Description>,
    options: &BackupOptions,
    begun: Duration,
    context: &Context<'_>,
    gone: &[PackName],
) -> Result<BackupReport, BackupError> {
    let (repository, epoch) = (indexed.repository(), &session.standing().epoch);
    let chain = match Chain::hold(repository, &options.host, epoch) {
        Ok(chain) => chain,
        Err(error) => {
            session.abandon();
            return Err(error.into());
        }
    };
    chain.link(&mut snapshot);
    if let Some(machine) = &mut snapshot.machine {
        machine.sequence = Some(snapshot.sequence);
        machine.tally = Tally::next(&repository.state_dir(), &options.host);
    }
    snapshot.finished = context.clock.now();
    if let Some(text) = clock::doubt(snapshot.finished, &chain.stored) {
        repository.listener().warn(&text);
    }
    let (id, epoch) = (session.id(), session.epoch());
    let hash = session.commit(repository.keyring(), &snapshot)?;
    // The snapshot is committed. Errors from here on cost time at the next backup, never data.
    if let Err(error) = chain.extend(id, hash, epoch, snapshot.finished) {
        context
            .monitor
            .event(Event::Detail(&format!("cannot record this snapshot as the host's newest: {error}")));
    }
    let state = notes.summary();
    if let Some(catalogue) = catalogue {
        let names = merged_names(old, &state.names);
        let description = Description {
            repository: repository.id().to_string(),
            snapshot: Some(id),
            epoch,
            segments: indexed.index().segments().into_iter().collect(),
            users: names.users,
            groups: names.groups,
            options: options.fingerprint(),
            gone: gone.to_vec(),
            missing: state.missing,
            lineage: Some(predecessor::lineage(options, snapshot.sources.len())),
        };
        if let Err(error) = catalogue.finish(&description) {
            let dir = repository.state_dir();
            let why = format!("cannot keep the catalogue of files in {}: {error}", dir.display());
            repository.listener().unusable(Local::State, &why);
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
        duration_seconds: (context.clock.elapsed().saturating_sub(begun)).as_secs_f64(),
        faults: state.faults,
        missing: snapshot.missing,
        warning_count: state.warning_count,
        warnings: state.warnings,
        first_faults: state.first_faults,
        live_servers: state.live_servers,
        changing_files: state.changing,
        live_packs: indexed.index().live_packs(),
    })
}

/// Values that all stages of the pipeline share.
struct Run<'r> {
    options: &'r BackupOptions,
    context: &'r Context<'r>,
    indexed: &'r IndexedRepository,
    session: &'r Session,
    notes: &'r Notes<'r>,
    /// Packs that are missing or damaged.
    gone: &'r [PackName],
}

/// The pipeline's result.
struct Taken {
    root: ChunkList,
    attached: Attached,
    catalogue: Option<CatalogueWriter>,
    old: Option<Description>,
    /// True if no earlier backup had exactly these sources.
    is_first: bool,
}

impl Run<'_> {
    fn pipeline(
        &self,
        resolved: &mut Resolved,
        catalogue_path: &std::path::Path,
    ) -> Result<Taken, BackupError> {
        let repository = self.indexed.repository();
        let chunker = repository.chunker()?;
        let storer = Storer::new(self.indexed, self.session, self.context.clock, chunker, self.options.level);
        let result = self.take(&storer, resolved, catalogue_path);
        // Publish even if the backup failed, so that the next backup can reuse the stored chunks.
        let finished = match &result {
            Err(BackupError::Pack { .. } | BackupError::Session(_)) => Ok(()),
            Err(_) => storer.finish_watched(self.context.monitor, Next::Nothing),
            Ok(taken) if taken.is_first => storer.finish_watched(self.context.monitor, Next::FirstSnapshot),
            Ok(_) => storer.finish_watched(self.context.monitor, Next::Snapshot),
        };
        if result.is_err() || finished.is_err() {
            storer.salvage();
        }
        let outcome = result?;
        finished?;
        self.notes.store(&storer.counts);
        Ok(outcome)
    }

    fn threads(&self) -> usize {
        parallel::workers(self.options.threads)
    }

    fn take(
        &self,
        storer: &Storer<'_>,
        resolved: &mut Resolved,
        catalogue_path: &std::path::Path,
    ) -> Result<Taken, BackupError> {
        self.context.monitor.event(Event::Stage("backing up"));
        let (mut attached, mut root) = (Attached::default(), None);
        if resolved.roots.is_none() || !resolved.contributors.is_empty() {
            let interrupt = self.context.interrupt;
            with_feeder(storer, self.notes, self.context, self.threads(), |feeder| {
                let Run { options, context, notes, .. } = *self;
                let setting =
                    attach::Setting { repository: self.indexed.repository(), options, context, notes };
                attached = attach::store(feeder, &mut resolved.contributors, &setting)?;
                if resolved.roots.is_none() {
                    let stream = stream::store(feeder, self.options, interrupt)?;
                    let entries = stream.into_iter().chain(attached.entry.take()).collect();
                    root = Some(feeder.tree(b"/", entries)?);
                }
                Ok(())
            })?;
        }
        let mut pause = resolved.guard.take_if(|_| resolved.is_instant);
        let mut guard = resolved.guard.take();
        match (root, &resolved.roots) {
            (Some(root), _) => Ok(Taken { root, attached, catalogue: None, old: None, is_first: true }),
            (None, Some(roots)) => {
                let entry = attached.entry.take();
                let guarded = |result: Result<(), String>| result.map_err(|what| BackupError::Guard { what });
                guarded(guard.as_mut().map_or(Ok(()), |guard| guard.before()))?;
                warn_of_sources(self.notes, resolved);
                let pause = pause.as_mut().map(|guard| &mut **guard as _);
                let walk = || self.walk(storer, resolved, roots, (entry, pause), catalogue_path);
                let before = self.notes.summary().statistics;
                let walked = total::beside(resolved, roots, self.context.monitor, walk);
                for pattern in resolved.filter.unmatched() {
                    let text = format!("the pattern `{}` matches nothing", show_path(pattern.as_bytes()));
                    self.context.monitor.event(Event::Detail(&text));
                }
                // A pattern that lies outside the sources is harmless, so only the first backup names it.
                let is_first = walked.as_ref().is_ok_and(|taken| taken.is_first);
                let doubts = resolved.filter.doubts(&resolved.source_paths(), is_first);
                for doubt in doubts.iter().filter(|_| walked.is_ok()) {
                    self.notes.warn(&doubt.to_string());
                }
                if walked.is_ok() && attached.records.iter().all(|one| one.kind != KIND_DATABASE) {
                    warn_of_no_files(self.notes, &before, is_first);
                }
                match guard.map_or(Ok(None), |mut guard| guard.after()) {
                    Ok(fault) => fault.iter().for_each(|fault| self.notes.fault(b"/", fault)),
                    // A failed thaw takes precedence over any walk error, because the machine may still be
                    // frozen.
                    Err(what) => return Err(BackupError::Guard { what }),
                }
                let state = self.notes.summary();
                attached.records.iter_mut().for_each(|dump| record_torn(dump, &state.torn));
                instant::correct(&mut attached.records, &state);
                Ok(Taken { attached, ..walked? })
            }
            (None, None) => Err(BackupError::Worker),
        }
    }

    fn walk(
        &self,
        storer: &Storer<'_>,
        resolved: &Resolved,
        roots: &RootNode,
        (attached, pause): (Option<Entry>, Option<&mut dyn FilesGuard>),
        catalogue_path: &std::path::Path,
    ) -> Result<Taken, BackupError> {
        let mut catalogue = CatalogueWriter::create(catalogue_path);
        let found = predecessor::find(catalogue_path, self.options, &roots.sources());
        catalogue.obsolete = found.as_ref().and_then(|found| found.obsolete.clone());
        let found = found.filter(|found| self.is_usable(&found.catalogue.description));
        let is_first = !found.as_ref().is_some_and(|found| found.is_exact);
        let old = found.map(|Predecessor { catalogue, .. }| catalogue);
        let all_there = old.as_ref().is_some_and(|old| self.is_all_there(&old.description));
        self.warn_of_gone(old.as_ref().map(|old| &old.description));
        let Run { options, context, notes, .. } = *self;
        let attached = attached.as_ref();
        let pass =
            Pass { options, context, storer, notes, resolved, roots, attached, old: old.as_ref(), all_there };
        let root = match pause {
            Some(guard) => {
                let name = catalogue_path.file_stem().unwrap_or_default();
                let scratch = self.indexed.repository().cache_dir().join("paused").join(name);
                instant::take(pass, &mut catalogue, guard, &scratch)?
            }
            None => pass.run(&mut catalogue, None)?,
        };
        let old = old.map(|old| old.description.clone());
        Ok(Taken { root, attached: Attached::default(), catalogue: Some(catalogue), old, is_first })
    }

    /// True if the previous backup's files cache is still valid.
    fn is_usable(&self, old: &Description) -> bool {
        let owners = Owners::new();
        let same =
            |known: Option<std::sync::Arc<str>>, then: &Option<String>| known.as_deref() == then.as_deref();
        old.repository == self.indexed.repository().id().to_string()
            && old.options == self.options.fingerprint()
            && old.users.iter().all(|(uid, name)| same(owners.user_name(*uid), name))
            && old.groups.iter().all(|(gid, name)| same(owners.group_name(*gid), name))
    }

    /// Lost packs that the previous backup may rely on, because it did not know of the loss yet.
    fn newly_gone(&self, old: Option<&Description>) -> Vec<&PackName> {
        let known: HashSet<&PackName> = old.iter().flat_map(|old| &old.gone).collect();
        self.gone.iter().filter(|pack| !known.contains(pack)).collect()
    }

    fn warn_of_gone(&self, old: Option<&Description>) {
        let mut gone = self.newly_gone(old);
        let client = self.indexed.repository().client();
        if !gone.is_empty() && client.store().replicas().is_some() {
            // Ignore pruned packs: a replica that missed their deletion still has segments that list them.
            let listed = client.list_stored(ObjectKind::Segment.prefix()).unwrap_or_default();
            let segments = listed.iter().filter_map(|meta| segment_name(meta.key.as_str())).collect();
            let described = self.indexed.index().described_in(&segments);
            gone.retain(|pack| described.contains(pack));
        }
        let count = gone.len();
        // Do not warn if an unreachable replica may have the packs; its outage is reported at the end.
        if count > 0 && self.indexed.repository().client().away().is_empty() {
            self.notes.warn(&format!(
                "{} missing or damaged; data that the sources still have is stored again; run `lifeboat \
                 check`",
                format::counted(count as u64, "pack is", "packs are")
            ));
        }
    }

    /// True if everything that the previous backup could rely on is still there.
    fn is_all_there(&self, old: &Description) -> bool {
        let segments: HashSet<_> = self.indexed.index().segments();
        self.indexed.knows_lost_packs()
            && self.newly_gone(Some(old)).is_empty()
            && old.epoch == self.session.epoch()
            && self.session.standing().excluded.is_empty()
            && old.segments.iter().all(|name| segments.contains(name))
    }

    fn commit_ready(
        &self,
        resolved: &Resolved,
        started: Timestamp,
        root: ChunkList,
        state: &State,
        parent: Option<crate::base::ids::SnapshotId>,
    ) -> Snapshot {
        let chain = self.session.segments();
        let mut tags = self.options.tags.clone();
        tags.sort();
        tags.dedup();
        Snapshot {
            time: self.options.time.unwrap_or(started),
            dating: Dating { began: self.options.time.map(|_| started), not_before: None },
            job: self.options.job.clone(),
            sources: resolved.names.clone(),
            missing: state.missing.clone(),
            tags,
            user: self.options.user.clone(),
            root: RootChunks::spell(&root),
            parent,
            segments: chain.names.len() as u32,
            last_segment: chain.last,
            epoch: self.session.epoch(),
            faults: state.faults,
            statistics: state.statistics,
            tool: self.options.tool.clone(),
            machine: self.indexed.repository().machine(started),
            ..Snapshot::bare(self.session.id(), &self.options.host, started)
        }
    }
}

/// Warns if the walk has added no file to the statistics from `before` it. Sources may become empty, as a spool does.
fn warn_of_no_files(notes: &Notes<'_>, before: &Statistics, is_first: bool) {
    let amount = |of: &Statistics| (of.files_new + of.files_changed + of.files_unmodified, of.total_bytes);
    let after = notes.summary().statistics;
    if amount(&after) == amount(before) && (is_first || after.excluded > 0) {
        notes.warn(match after.excluded {
            0 => "the snapshot has no file of the sources: they are empty; is a disk not mounted?",
            _ => "the snapshot has no file of the sources: all are excluded; --dry-run shows by which rule",
        });
    }
}

/// Shows warnings about the sources before the first one is read.
fn warn_of_sources(notes: &Notes<'_>, resolved: &Resolved) {
    resolved.remarks.iter().for_each(|remark| notes.warn(remark));
    resolved.faults.iter().for_each(|(path, what)| notes.lose(path.as_os_str().as_bytes(), what));
    for (path, why) in &resolved.missing {
        let what = format!("not in the snapshot of the file system: {why}; back it up in a separate job");
        notes.lose(path.as_os_str().as_bytes(), &what);
    }
}

/// Reports what a backup with `options` would include, without locking or storing anything.
pub fn dry_run(
    repository: &Repository,
    options: &BackupOptions,
    resolved: Resolved,
    context: &Context<'_>,
    see: &mut dyn FnMut(&DryRunEntry<'_>),
) -> Result<DryRunReport, BackupError> {
    for attachment in resolved.contributors.iter().map(|one| one.attachment()) {
        see(&DryRunEntry { path: &attachment.path, action: "attach", reason: None, bytes: 0 });
    }
    let resolved = resolved.excluding_own([repository.cache_dir(), repository.state_dir()]);
    let notes = Notes::new(context.monitor);
    warn_of_sources(&notes, &resolved);
    let Some(roots) = resolved.roots else {
        if matches!(options.source, Source::Attachments) {
            return Ok(DryRunReport::default());
        }
        return Err(BackupError::Usage(
            "--dry-run does not work with a stream, which can be read only once".into(),
        ));
    };
    repository.keyring().need_host(&options.host).map_err(SessionError::Key)?;
    let job = job_key(options, &resolved.asked);
    let path = catalogue::path_of(&repository.state_dir(), &job);
    let found = predecessor::find(&path, options, &roots.sources()).filter(|_| !options.force);
    let descriptors = process::raise_open_files_limit();
    let walk = Walk::new(&resolved.filter, descriptors).reserving(!resolved.contributors.is_empty());
    let catalogue = found.as_ref().map(|found| &found.catalogue);
    let mut report =
        dry_run::dry_run(&walk, roots, catalogue, options.leniency, &notes, context.interrupt, see)?;
    report.unmatched_patterns = resolved.filter.unmatched();
    Ok(report)
}

fn warn_of_damage(notes: &Notes<'_>, indexed: &IndexedRepository) {
    for damaged in indexed.index().damaged() {
        notes.warn(&format!(
            "segment {} of the index cannot be used ({}); run `lifeboat repair`",
            damaged.name, damaged.error
        ));
    }
}
