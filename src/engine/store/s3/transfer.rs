//! Watches the transfer of bodies, so that none can stall forever.
//!
//! A timeout for the whole request would cut off healthy uploads on a slow link. A timeout per piece detects
//! a hung server, however long the body is. An uploaded piece counts as progress once the connection accepts
//! it. A download must keep a minimum rate, because one byte a second is a stall too.

use std::convert::Infallible;
use std::future::Future;
use std::pin::{Pin, pin};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use aws_sdk_s3::primitives::{ByteStream, SdkBody};
use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};
use tokio::time::{Instant, timeout};

use crate::base::buffer_pool;
use crate::store::counters::StoreCounters;

/// Bytes handed to the connection at a time; few enough for a slow link to send in about a second.
const PIECE_BYTES: usize = 64 << 10;
/// Minimum bytes received per timeout period; half a kilobyte per second by default.
const PROGRESS_MIN_BYTES: u64 = 16 << 10;
/// Timeout multiplier for the response to an upload.
const RESPONSE_TIMEOUT_FACTOR: u32 = 3;
/// Maximum memory preallocated based on a `Content-Length` header.
const PREALLOCATE_MAX_BYTES: u64 = 64 << 20;

/// Why a transfer was aborted.
#[derive(Debug)]
pub(crate) enum TransferError {
    /// Nothing was transferred for this long.
    Stalled(Duration),
    /// The body exceeds the limit; this many bytes were announced or received.
    TooLarge(u64),
    /// The body ended early: (bytes received, bytes announced).
    Truncated(u64, u64),
    Failed(Box<dyn std::error::Error + Send + Sync>),
}

#[derive(Debug)]
pub(crate) struct UploadProgress {
    total_bytes: u64,
    sent_bytes: AtomicU64,
    last_progress: Mutex<Instant>,
}

impl UploadProgress {
    fn record_sent(&self, bytes: usize) {
        self.sent_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        *self.last_progress.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
    }

    /// The current idle time and the maximum allowed.
    fn idle_and_max_idle(&self, stall_timeout: Duration) -> (Duration, Duration) {
        let last_progress = *self.last_progress.lock().unwrap_or_else(PoisonError::into_inner);
        let sent = self.sent_bytes.load(Ordering::Relaxed);
        // The system's buffers may still be full after the last piece was accepted.
        let max_idle = if sent == self.total_bytes {
            stall_timeout.saturating_mul(RESPONSE_TIMEOUT_FACTOR)
        } else {
            stall_timeout
        };
        (last_progress.elapsed(), max_idle)
    }
}

/// Turns `body` into a stream for the SDK, with a progress counter.
pub(crate) fn upload_stream(body: Bytes, counters: &Arc<StoreCounters>) -> (ByteStream, Arc<UploadProgress>) {
    let progress = Arc::new(UploadProgress {
        total_bytes: body.len() as u64,
        sent_bytes: AtomicU64::new(0),
        last_progress: Mutex::new(Instant::now()),
    });
    let progress_body =
        ProgressBody { remaining: body, progress: Arc::clone(&progress), counters: Arc::clone(counters) };
    (ByteStream::new(SdkBody::from_body_1_x(progress_body)), progress)
}

struct ProgressBody {
    remaining: Bytes,
    progress: Arc<UploadProgress>,
    counters: Arc<StoreCounters>,
}

impl Body for ProgressBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if self.remaining.is_empty() {
            return Poll::Ready(None);
        }
        let length = self.remaining.len().min(PIECE_BYTES);
        let piece = self.remaining.split_to(length);
        self.progress.record_sent(length);
        self.counters.update(|counts| counts.sent_bytes += length as u64);
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }

    fn is_end_stream(&self) -> bool {
        self.remaining.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.remaining.len() as u64)
    }
}

/// Waits for the response to an upload, for as long as the upload makes progress.
pub(crate) async fn await_while_progressing<T>(
    request: impl Future<Output = T>,
    upload: &UploadProgress,
    stall_timeout: Duration,
) -> Result<T, TransferError> {
    let mut request = pin!(request);
    loop {
        let (idle, max_idle) = upload.idle_and_max_idle(stall_timeout);
        if idle >= max_idle {
            return Err(TransferError::Stalled(max_idle));
        }
        // The limit changes during the upload, so it is checked again soon.
        let wait = max_idle.saturating_sub(idle).min(stall_timeout);
        if let Ok(response) = timeout(wait, request.as_mut()).await {
            return Ok(response);
        }
    }
}

/// Waits for the beginning of the response to a request without a body.
pub(crate) async fn await_response_start<T>(
    request: impl Future<Output = T>,
    response_timeout: Duration,
) -> Result<T, TransferError> {
    timeout(response_timeout, request).await.map_err(|_| TransferError::Stalled(response_timeout))
}

/// Reads a whole body of at most `max_bytes`, checking its length against `content_length` if known. A failure
/// comes with the bytes that had arrived.
pub(crate) async fn read_all(
    body: ByteStream,
    content_length: Option<u64>,
    max_bytes: u64,
    stall_timeout: Duration,
) -> Result<Bytes, (TransferError, Bytes)> {
    if let Some(size) = content_length.filter(|size| *size > max_bytes) {
        return Err((TransferError::TooLarge(size), Bytes::new()));
    }
    let capacity = content_length.unwrap_or(0).min(PREALLOCATE_MAX_BYTES);
    // At most 64 MiB, so it fits in a `usize`.
    let mut bytes = buffer_pool::take(capacity as usize);
    let read =
        read_into(&mut bytes, body, max_bytes, stall_timeout).await.and_then(|()| match content_length {
            Some(size) if size != bytes.len() as u64 => {
                Err(TransferError::Truncated(bytes.len() as u64, size))
            }
            _ => Ok(()),
        });
    // The reader decrypts it in place, and returns it to the pool.
    let bytes = Bytes::from(bytes);
    match read {
        Ok(()) => Ok(bytes),
        Err(failure) => Err((failure, bytes)),
    }
}

async fn read_into(
    bytes: &mut Vec<u8>,
    mut body: ByteStream,
    max_bytes: u64,
    stall_timeout: Duration,
) -> Result<(), TransferError> {
    let (mut window_start, mut window_bytes) = (Instant::now(), 0u64);
    loop {
        let time_left = stall_timeout.saturating_sub(window_start.elapsed());
        let piece = match timeout(time_left, body.next()).await {
            Err(_) => return Err(TransferError::Stalled(stall_timeout)),
            Ok(None) => return Ok(()),
            Ok(Some(Err(error))) => return Err(TransferError::Failed(Box::new(error))),
            Ok(Some(Ok(piece))) => piece,
        };
        let size = (bytes.len() as u64).saturating_add(piece.len() as u64);
        if size > max_bytes {
            return Err(TransferError::TooLarge(size));
        }
        bytes.extend_from_slice(&piece);
        window_bytes = window_bytes.saturating_add(piece.len() as u64);
        if window_bytes >= PROGRESS_MIN_BYTES {
            (window_start, window_bytes) = (Instant::now(), 0);
        }
    }
}
