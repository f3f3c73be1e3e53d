//! Carries a download from the thread that reads it to its connection, and limits how many run at once.
//!
//! The newest piece is held back until the next one or the end is certain, and a body without an end marker is an
//! error. So whatever stops the reader, the client gets fewer bytes than announced, or no last chunk.

use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, SendTimeoutError, Sender, bounded};
use engine::base::budget::MemoryBudget;
use engine::sys::parallel::lock;
use hyper::body::{Body, Bytes, Frame};
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

const DOWNLOADS_MAX: u64 = 16;
/// The memory budgeted for one download.
const DOWNLOAD_MEMORY_BYTES: u64 = 96 << 20;
const PIECES_AHEAD: usize = 4;
/// A download is aborted if its client reads nothing for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(600);
/// A download stalled for this long is evicted if a new one needs its slot.
const STALL_EVICTION_THRESHOLD: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Default)]
struct TransferState {
    /// Since when the reader has been waiting for the client.
    stalled_since: Mutex<Option<Instant>>,
    must_yield: AtomicBool,
    taken_bytes: AtomicU64,
}

/// The downloads that are in progress.
#[derive(Default)]
pub(crate) struct ActiveDownloads(Mutex<Vec<Weak<TransferState>>>);

impl ActiveDownloads {
    /// `None` if no slot is free.
    pub(crate) fn begin(&self) -> Option<(DownloadSender, StreamedBody)> {
        let mut transfers = lock(&self.0);
        transfers.retain(|flow| flow.upgrade().is_some_and(|flow| !flow.must_yield.load(Ordering::Relaxed)));
        if transfers.len() as u64
            >= (MemoryBudget::current().limit_bytes() / DOWNLOAD_MEMORY_BYTES).clamp(1, DOWNLOADS_MAX)
        {
            let stall = |state: &Arc<TransferState>| lock(&state.stalled_since).map(|since| since.elapsed());
            let slowest = transfers.iter().filter_map(Weak::upgrade).max_by_key(stall);
            slowest
                .filter(|flow| stall(flow) >= Some(STALL_EVICTION_THRESHOLD))?
                .must_yield
                .store(true, Ordering::Relaxed);
        }
        let (state, (sender, pieces), (backpressure, in_flight)) =
            (Arc::new(TransferState::default()), unbounded_channel(), bounded(PIECES_AHEAD));
        transfers.push(Arc::downgrade(&state));
        let body = StreamedBody { pieces, in_flight, state: Arc::downgrade(&state), has_flushed: false };
        Some((DownloadSender { sender, backpressure, state, sent_bytes: 0 }, body))
    }
}

/// The reader's end. Dropping it aborts the download.
pub(crate) struct DownloadSender {
    /// `None` marks the end.
    sender: UnboundedSender<Option<Bytes>>,
    /// Holds one unit for each piece in flight; unlike `sender`, a thread can wait on it with a time limit.
    backpressure: Sender<()>,
    state: Arc<TransferState>,
    sent_bytes: u64,
}

impl DownloadSender {
    pub(crate) fn send(&mut self, piece: Vec<u8>) -> io::Result<()> {
        self.wait_for_room()?;
        self.sent_bytes += piece.len() as u64;
        self.sender.send(Some(piece.into())).map_err(|_| closed_error())
    }

    /// Waits until the connection has taken everything.
    pub(crate) fn finish(&mut self) -> io::Result<()> {
        // The connection needs no end marker once it has the announced length.
        let _ = self.sender.send(None);
        loop {
            if let Err(error) = self.wait_for_room() {
                return if self.taken_bytes() == self.sent_bytes { Ok(()) } else { Err(error) };
            }
        }
    }

    fn taken_bytes(&self) -> u64 {
        self.state.taken_bytes.load(Ordering::Acquire)
    }

    fn wait_for_room(&self) -> io::Result<()> {
        let stalled_since = *lock(&self.state.stalled_since).get_or_insert_with(Instant::now);
        while !self.state.must_yield.load(Ordering::Relaxed) && stalled_since.elapsed() < STALL_TIMEOUT {
            match self.backpressure.send_timeout((), POLL_INTERVAL) {
                Ok(()) => {
                    *lock(&self.state.stalled_since) = None;
                    return Ok(());
                }
                Err(SendTimeoutError::Disconnected(())) => return Err(closed_error()),
                Err(SendTimeoutError::Timeout(())) => {}
            }
        }
        Err(io::Error::other("the client has stopped reading"))
    }
}

fn closed_error() -> io::Error {
    io::Error::other("the connection was closed")
}

/// The connection's end.
pub(crate) struct StreamedBody {
    pieces: UnboundedReceiver<Option<Bytes>>,
    in_flight: Receiver<()>,
    state: Weak<TransferState>,
    has_flushed: bool,
}

impl Body for StreamedBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        Poll::Ready(match ready!(self.pieces.poll_recv(task)) {
            Some(Some(piece)) => {
                if let Some(state) = self.state.upgrade() {
                    state.taken_bytes.fetch_add(piece.len() as u64, Ordering::Release);
                }
                let _ = self.in_flight.try_recv();
                Some(Ok(Frame::data(piece)))
            }
            Some(None) => None,
            // At an error hyper drops what it has buffered, which may be the head of the response.
            None if !std::mem::replace(&mut self.has_flushed, true) => {
                task.waker().wake_by_ref();
                return Poll::Pending;
            }
            None => Some(Err(io::Error::other("the download was aborted"))),
        })
    }
}
