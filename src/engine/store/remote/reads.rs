//! Resumable downloads.
//!
//! On some links no connection lasts for a whole pack, so restarting would never finish. An attempt that makes progress
//! counts as a success: the rest is requested at once, with a fresh retry budget. If an object is replaced between two
//! parts, its reader finds it damaged and fetches it again (`refetch`).

use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;

use bytes::Bytes;

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::operation::StoreOperation;
use crate::store::remote::{RemoteStore, RequestSpec, no_bytes};
use crate::store::{Store as _, StoreFuture};

/// Minimum size of the pieces in which a range is read under a download limit.
const PIECE_MIN_BYTES: u64 = 256 << 10;
/// Minimum bytes for an attempt to count as progress, so that a server cannot trickle data forever.
const PROGRESS_MIN_BYTES: usize = 4 << 10;

/// The bytes that one attempt received.
struct ReceivedPart {
    bytes: Bytes,
    announced_bytes: u64,
}

impl RemoteStore {
    /// Reads an object with `get_object`; if that is cut short, reads the remainder with `rest`.
    pub(super) fn read_object<'a>(
        &'a self,
        key: &'a ObjectKey,
        max_bytes: u64,
        get_object: impl Fn() -> StoreFuture<'a, Bytes> + Send + 'a,
        get_range: impl Fn(Range<u64>) -> StoreFuture<'a, Bytes> + Copy + Send + 'a,
    ) -> StoreFuture<'a, Bytes> {
        let spec = self.read_spec(StoreOperation::Get, key, max_bytes);
        let first_read = self.with_retries(
            spec,
            |part: &ReceivedPart| part.bytes.len() as u64,
            move || self.accept_partial(get_object()),
        );
        Box::pin(async move {
            let ReceivedPart { bytes, announced_bytes } = first_read.await?;
            let received_bytes = bytes.len() as u64;
            if received_bytes == announced_bytes {
                return Ok(bytes);
            }
            let remainder = self.read_range(key, received_bytes..announced_bytes, get_range).await?;
            Ok([bytes, remainder].concat().into())
        })
    }

    /// Reads `range` with `read`. Under a download limit, each request fetches one second's worth.
    pub(super) fn read_range<'a>(
        &'a self,
        key: &'a ObjectKey,
        range: Range<u64>,
        read: impl Fn(Range<u64>) -> StoreFuture<'a, Bytes> + Copy + Send + 'a,
    ) -> StoreFuture<'a, Bytes> {
        Box::pin(async move {
            let (mut body, mut offset) = (Vec::new(), range.start);
            loop {
                let step = self
                    .options
                    .current_rate_limits()
                    .download
                    .map_or(u64::MAX, |rate| rate.max(PIECE_MIN_BYTES));
                let piece = offset..range.end.min(offset.saturating_add(step));
                let expected_bytes = piece.end.saturating_sub(piece.start);
                let spec = RequestSpec {
                    expected_bytes,
                    ..self.read_spec(StoreOperation::GetRange, key, expected_bytes)
                };
                let attempt =
                    move || self.expect_length(key, expected_bytes, self.accept_partial(read(piece.clone())));
                let bytes = self.with_retries(spec, no_bytes, attempt).await?;
                offset += bytes.len() as u64;
                if offset >= range.end && body.is_empty() {
                    return Ok(bytes);
                }
                body.extend_from_slice(&bytes);
                if offset >= range.end {
                    return Ok(body.into());
                }
            }
        })
    }

    /// Treats a response of the wrong length as truncated in transit.
    fn expect_length<'a>(
        &'a self,
        key: &'a ObjectKey,
        expected_bytes: u64,
        part: StoreFuture<'a, ReceivedPart>,
    ) -> StoreFuture<'a, Bytes> {
        Box::pin(async move {
            let ReceivedPart { bytes, announced_bytes } = part.await?;
            if announced_bytes == expected_bytes {
                return Ok(bytes);
            }
            let why = format!("the response had {announced_bytes} of {expected_bytes} bytes");
            let source = io::Error::new(io::ErrorKind::ConnectionAborted, why);
            Err(StoreError::Io { location: self.location(), key: key.to_string(), action: "read", source })
        })
    }

    /// The result of `reading`, or the bytes received before it was cut short.
    fn accept_partial<'a>(&'a self, reading: StoreFuture<'a, Bytes>) -> StoreFuture<'a, ReceivedPart> {
        Box::pin(async move {
            let part = match reading.await {
                Ok(bytes) => return Ok(ReceivedPart { announced_bytes: bytes.len() as u64, bytes }),
                Err(StoreError::PartialRead(part)) => part,
                Err(error) => return Err(error),
            };
            if part.received.len() < PROGRESS_MIN_BYTES {
                return Err(part.cause);
            }
            self.options.counters.update(|counts| counts.retries += 1);
            if let Some(notice) = &self.options.on_notice
                && !self.has_notified_resume.swap(true, Ordering::Relaxed)
            {
                (notice.0)(&format!("{}; resuming the download where it stopped", chain(&part.cause)));
            }
            Ok(ReceivedPart { bytes: part.received, announced_bytes: part.announced_bytes })
        })
    }
}
