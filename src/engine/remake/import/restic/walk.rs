//! Walks the trees of a restic snapshot that no earlier one had, and prefetches their new blobs.

use std::collections::HashSet;
use std::thread;

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::base::limits;
use crate::remake::error::RemakeError;
use crate::remake::import::error::ImportError;
use crate::remake::import::restic::blobs::{BlobIndex, BlobReader};
use crate::remake::import::restic::cuts::FetchPredictor;
use crate::remake::import::restic::files::ResticId;
use crate::remake::import::restic::node::{FileBlob, ResticNode, ResticTreeReader};
use crate::repo::tree::TreeEntry;

/// Maximum blob bytes and steps in one thread's batch. Small batches keep all threads busy even if a snapshot has few
/// changes, but a remote store needs few large requests.
const LOCAL_BATCH_LIMITS: (u64, usize) = (1 << 20, 256);
const REMOTE_BATCH_LIMITS: (u64, usize) = (4 << 20, 4096);

/// One step of a walk, in the order of names.
pub(crate) enum ImportStep {
    Enter(TreeEntry),
    /// The directory ends; it was this tree.
    Leave(ResticId),
    /// A directory whose tree was walked before.
    KnownDir(TreeEntry, ResticId),
    Unreadable(TreeEntry, String),
    /// Anything but a directory. A `Piece` follows for each of its pieces.
    Leaf(TreeEntry, Vec<FileBlob>),
    /// The next piece of the file; `Some` if it was fetched ahead.
    Piece(Option<Result<Bytes, String>>),
    Lost {
        name: Vec<u8>,
        why: String,
        is_damage: bool,
    },
}

/// State kept from earlier walks.
#[derive(Default)]
pub(crate) struct WalkCache {
    pub reader: ResticTreeReader,
    pub trees: HashSet<ResticId>,
    pub predictor: FetchPredictor,
}

type FetchedBlobs = Result<Vec<Result<Bytes, String>>, ImportError>;

/// Steps, each with whether one of the batch's blobs belongs to it.
struct StepBatch {
    steps: Vec<(ImportStep, bool)>,
    blobs: Option<Receiver<FetchedBlobs>>,
}

/// Calls `on_step` for each step below the directory with the `nodes`.
pub(crate) fn run(
    blobs: &BlobIndex<'_>,
    walk_cache: &mut WalkCache,
    nodes: Vec<ResticNode>,
    threads: usize,
    mut on_step: impl FnMut(ImportStep) -> Result<(), RemakeError>,
) -> Result<(), RemakeError> {
    let fetchers = blobs.restic.concurrency().max(threads.min(8));
    let (batches, batch_receiver) = bounded::<StepBatch>(fetchers + 4);
    let (requests, queue) = unbounded::<(Vec<ResticId>, Sender<FetchedBlobs>)>();
    thread::scope(|scope| {
        for queue in vec![queue; fetchers] {
            scope.spawn(move || {
                let mut reader = BlobReader::default();
                // Nobody waits for the answer if the import has failed.
                queue.iter().for_each(|(ids, answer)| _ = answer.send(blobs.read_all(&ids, &mut reader)));
            });
        }
        let walker = ResticWalker {
            blobs,
            walk_cache,
            batches,
            requests,
            steps: Vec::new(),
            ids: Vec::new(),
            bytes: 0,
        };
        let walker_thread = scope.spawn(move || walker.walk(nodes));
        let consume_result = batch_receiver.into_iter().try_for_each(|batch| {
            let fetched = batch.blobs.map_or(Ok(Ok(Vec::new())), |blobs| blobs.recv());
            let mut fetched = fetched.map_err(|_| RemakeError::Interrupted)??.into_iter();
            let mut steps = batch.steps.into_iter();
            steps.try_for_each(|(step, has_blob)| {
                on_step(if has_blob { ImportStep::Piece(fetched.next()) } else { step })
            })
        });
        let walk_result = walker_thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        consume_result.and(walk_result)
    })
}

struct ResticWalker<'w> {
    blobs: &'w BlobIndex<'w>,
    walk_cache: &'w mut WalkCache,
    batches: Sender<StepBatch>,
    requests: Sender<(Vec<ResticId>, Sender<FetchedBlobs>)>,
    steps: Vec<(ImportStep, bool)>,
    /// The blobs of the open batch, and their length.
    ids: Vec<ResticId>,
    bytes: u64,
}

impl ResticWalker<'_> {
    fn walk(mut self, root_nodes: Vec<ResticNode>) -> Result<(), RemakeError> {
        let mut stack = vec![(None, root_nodes.into_iter())];
        while let Some((tree, nodes)) = stack.last_mut() {
            let step = match nodes.next() {
                None => {
                    let Some(tree) = *tree else { break };
                    stack.pop();
                    self.walk_cache.trees.insert(tree);
                    ImportStep::Leave(tree)
                }
                Some(ResticNode::Directory(entry, tree)) if self.walk_cache.trees.contains(&tree) => {
                    ImportStep::KnownDir(entry, tree)
                }
                Some(ResticNode::Directory(entry, _)) if stack.len() >= limits::TREE_DEPTH_MAX => {
                    ImportStep::Lost {
                        name: entry.name,
                        why: "it is nested too deeply".into(),
                        is_damage: false,
                    }
                }
                Some(ResticNode::Directory(entry, tree)) => {
                    match self.walk_cache.reader.read(self.blobs, &tree)? {
                        Ok(nodes) => {
                            stack.push((Some(tree), nodes.into_iter()));
                            ImportStep::Enter(entry)
                        }
                        Err(why) => ImportStep::Unreadable(entry, why),
                    }
                }
                Some(ResticNode::Leaf(entry, pieces)) => {
                    self.push_leaf(entry, pieces)?;
                    continue;
                }
                Some(ResticNode::Lost { name, reason: why, is_damage }) => {
                    ImportStep::Lost { name, why, is_damage }
                }
            };
            self.push(step, false)?;
        }
        self.flush()
    }

    fn push_leaf(&mut self, entry: TreeEntry, pieces: Vec<FileBlob>) -> Result<(), RemakeError> {
        let needs = self.walk_cache.predictor.predict(&pieces);
        self.push(ImportStep::Leaf(entry, pieces.clone()), false)?;
        for (piece, is_needed) in pieces.iter().zip(needs) {
            if is_needed {
                self.ids.push(piece.id);
                self.bytes += u64::from(piece.len);
            }
            self.push(ImportStep::Piece(None), is_needed)?;
        }
        Ok(())
    }

    fn push(&mut self, step: ImportStep, has_blob: bool) -> Result<(), RemakeError> {
        self.steps.push((step, has_blob));
        let (bytes, steps) =
            if self.blobs.restic.concurrency() > 1 { REMOTE_BATCH_LIMITS } else { LOCAL_BATCH_LIMITS };
        if self.bytes >= bytes || self.steps.len() >= steps { self.flush() } else { Ok(()) }
    }

    /// Fails if nobody takes the steps any more.
    fn flush(&mut self) -> Result<(), RemakeError> {
        let mut batch = StepBatch { steps: std::mem::take(&mut self.steps), blobs: None };
        if !self.ids.is_empty() {
            let (reply, blobs) = bounded(1);
            self.requests
                .send((std::mem::take(&mut self.ids), reply))
                .map_err(|_| RemakeError::Interrupted)?;
            (batch.blobs, self.bytes) = (Some(blobs), 0);
        }
        self.batches.send(batch).map_err(|_| RemakeError::Interrupted)
    }
}
