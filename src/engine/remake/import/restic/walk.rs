//! Walks the trees of a restic snapshot that no earlier one had, and prefetches their new blobs.

use std::collections::HashSet;
use std::thread;

use bytes::Bytes;
use crossbeam_channel::{Receiver, Sender, bounded, unbounded};

use crate::base::limits;
use crate::remake::error::RemakeError;
use crate::remake::import::error::ImportError;
use crate::remake::import::restic::blobs::{Blobs, Reader};
use crate::remake::import::restic::cuts::Seams;
use crate::remake::import::restic::files::Id;
use crate::remake::import::restic::node::{Node, Piece, Trees};
use crate::repo::tree::Entry;

/// The most bytes of blobs, and steps, that one thread fetches for at a time. Small batches keep all threads busy even
/// with the few changes of one snapshot, but a remote store needs few large requests.
const LOCAL_BATCH: (u64, usize) = (1 << 20, 256);
const DISTANT_BATCH: (u64, usize) = (4 << 20, 4096);

/// One step of a walk, in the order of names.
pub enum Step {
    Enter(Entry),
    /// The directory ends; it was this tree.
    Leave(Id),
    /// A directory whose tree was walked before.
    Known(Entry, Id),
    Unreadable(Entry, String),
    /// Anything but a directory. A `Piece` follows for each of its pieces.
    Leaf(Entry, Vec<Piece>),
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
pub struct Seen {
    pub reader: Trees,
    pub trees: HashSet<Id>,
    pub seams: Seams,
}

type Fetched = Result<Vec<Result<Bytes, String>>, ImportError>;

/// Steps, each with whether one of the batch's blobs belongs to it.
struct Batch {
    steps: Vec<(Step, bool)>,
    blobs: Option<Receiver<Fetched>>,
}

/// Calls `take` for each step below the directory with the `nodes`.
pub fn run(
    blobs: &Blobs<'_>,
    seen: &mut Seen,
    nodes: Vec<Node>,
    threads: usize,
    mut take: impl FnMut(Step) -> Result<(), RemakeError>,
) -> Result<(), RemakeError> {
    let fetchers = blobs.files.at_once().max(threads.min(8));
    let (batches, ready) = bounded::<Batch>(fetchers + 4);
    let (orders, queue) = unbounded::<(Vec<Id>, Sender<Fetched>)>();
    thread::scope(|scope| {
        for queue in vec![queue; fetchers] {
            scope.spawn(move || {
                let mut reader = Reader::default();
                // Nobody waits for the answer if the import has failed.
                queue.iter().for_each(|(ids, answer)| _ = answer.send(blobs.read_all(&ids, &mut reader)));
            });
        }
        let walker = Walker { blobs, seen, batches, orders, steps: Vec::new(), ids: Vec::new(), bytes: 0 };
        let walking = scope.spawn(move || walker.walk(nodes));
        let taken = ready.into_iter().try_for_each(|batch| {
            let fetched = batch.blobs.map_or(Ok(Ok(Vec::new())), |blobs| blobs.recv());
            let mut fetched = fetched.map_err(|_| RemakeError::Interrupted)??.into_iter();
            let mut steps = batch.steps.into_iter();
            steps.try_for_each(|(step, has_blob)| {
                take(if has_blob { Step::Piece(fetched.next()) } else { step })
            })
        });
        let walked = walking.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        taken.and(walked)
    })
}

struct Walker<'w> {
    blobs: &'w Blobs<'w>,
    seen: &'w mut Seen,
    batches: Sender<Batch>,
    orders: Sender<(Vec<Id>, Sender<Fetched>)>,
    steps: Vec<(Step, bool)>,
    /// The blobs of the open batch, and their length.
    ids: Vec<Id>,
    bytes: u64,
}

impl Walker<'_> {
    fn walk(mut self, top: Vec<Node>) -> Result<(), RemakeError> {
        let mut open = vec![(None, top.into_iter())];
        while let Some((tree, nodes)) = open.last_mut() {
            let step = match nodes.next() {
                None => {
                    let Some(tree) = *tree else { break };
                    open.pop();
                    self.seen.trees.insert(tree);
                    Step::Leave(tree)
                }
                Some(Node::Directory(entry, tree)) if self.seen.trees.contains(&tree) => {
                    Step::Known(entry, tree)
                }
                Some(Node::Directory(entry, _)) if open.len() >= limits::TREE_DEPTH_MAX => {
                    Step::Lost { name: entry.name, why: "it is nested too deeply".into(), is_damage: false }
                }
                Some(Node::Directory(entry, tree)) => match self.seen.reader.read(self.blobs, &tree)? {
                    Ok(nodes) => {
                        open.push((Some(tree), nodes.into_iter()));
                        Step::Enter(entry)
                    }
                    Err(why) => Step::Unreadable(entry, why),
                },
                Some(Node::Leaf(entry, pieces)) => {
                    self.leaf(entry, pieces)?;
                    continue;
                }
                Some(Node::Lost { name, why, is_damage }) => Step::Lost { name, why, is_damage },
            };
            self.push(step, false)?;
        }
        self.flush()
    }

    fn leaf(&mut self, entry: Entry, pieces: Vec<Piece>) -> Result<(), RemakeError> {
        let needs = self.seen.seams.needs(&pieces);
        self.push(Step::Leaf(entry, pieces.clone()), false)?;
        for (piece, is_needed) in pieces.iter().zip(needs) {
            if is_needed {
                self.ids.push(piece.id);
                self.bytes += u64::from(piece.len);
            }
            self.push(Step::Piece(None), is_needed)?;
        }
        Ok(())
    }

    fn push(&mut self, step: Step, has_blob: bool) -> Result<(), RemakeError> {
        self.steps.push((step, has_blob));
        let (bytes, steps) = if self.blobs.files.at_once() > 1 { DISTANT_BATCH } else { LOCAL_BATCH };
        if self.bytes >= bytes || self.steps.len() >= steps { self.flush() } else { Ok(()) }
    }

    /// Fails if nobody takes the steps any more.
    fn flush(&mut self) -> Result<(), RemakeError> {
        let mut batch = Batch { steps: std::mem::take(&mut self.steps), blobs: None };
        if !self.ids.is_empty() {
            let (answer, blobs) = bounded(1);
            self.orders
                .send((std::mem::take(&mut self.ids), answer))
                .map_err(|_| RemakeError::Interrupted)?;
            (batch.blobs, self.bytes) = (Some(blobs), 0);
        }
        self.batches.send(batch).map_err(|_| RemakeError::Interrupted)
    }
}
