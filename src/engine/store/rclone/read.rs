//! Reads objects and their sizes.
//!
//! If rclone has found an object but cannot open it, it answers 404 without a reason, whatever the server said. That
//! must not pass for a missing object, which would be damage, so the reason is then asked for in another way.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::Response;
use hyper::body::Incoming;
use hyper::header::{CONTENT_LENGTH, CONTENT_RANGE, HeaderName};
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::rclone::api::error_of;
use crate::store::rclone::error::RcloneError;
use crate::store::rclone::list::ListedItem;
use crate::store::rclone::session::RcloneSession;
use crate::store::rclone::write::SpoolFile;

/// No object is this large, and Go can still add to it.
const OFFSET_MAX: u64 = 1 << 60;
/// A length is only announced, so no more than this is allocated before the bytes arrive.
const RESERVE_MAX_BYTES: u64 = 64 << 20;

#[derive(Deserialize)]
struct StatReply {
    item: Option<ListedItem>,
}

impl RcloneSession {
    pub(super) async fn stat(&self, key: &ObjectKey) -> Result<ObjectMeta, RcloneError> {
        let mut input = self.input(key.as_str());
        input["opt"] = json!({ "filesOnly": true, "noMimeType": true });
        let reply: StatReply = self.daemon.call("operations/stat", input).await?;
        reply.item.map(|item| item.into_meta(key.clone())).ok_or(RcloneError::NotFound)
    }

    pub(super) async fn read(&self, key: &ObjectKey, max_bytes: u64) -> Result<Bytes, RcloneError> {
        let response = self.daemon.get(&self.address.fs(), key.as_str(), None).await?;
        let response = self.check_status(key, response).await?;
        let size = match header_number(&response, CONTENT_LENGTH) {
            Some(size) => size,
            None => return Err(RcloneError::Failed("the remote does not know its size".into())),
        };
        if size > max_bytes {
            let (location, key) = (self.address.location(), key.to_string());
            return Err(RcloneError::Store(StoreError::TooLarge { location, key, size, max: max_bytes }));
        }
        self.receive(key, response, size).await
    }

    pub(super) async fn read_range(&self, key: &ObjectKey, range: Range<u64>) -> Result<Bytes, RcloneError> {
        let check_size = |size: u64| {
            let (location, key, range) = (self.address.location(), key.to_string(), range.clone());
            if size < range.end {
                return Err(RcloneError::Store(StoreError::ShortRead { location, key, range, size }));
            }
            Ok(())
        };
        if range.is_empty() || range.end > OFFSET_MAX {
            return check_size(self.stat(key).await?.size).map(|()| Bytes::new());
        }
        let response =
            self.daemon.get(&self.address.fs(), key.as_str(), Some((range.start, range.end - 1))).await?;
        header_number(&response, CONTENT_RANGE).map(check_size).transpose()?;
        let response = self.check_status(key, response).await?;
        self.receive(key, response, range.end - range.start).await
    }

    async fn check_status(
        &self,
        key: &ObjectKey,
        response: Response<Incoming>,
    ) -> Result<Response<Incoming>, RcloneError> {
        if response.status().is_success() {
            return Ok(response);
        }
        Err(match error_of(response).await {
            Ok(error) => error,
            Err(_) => self.explain_failed_open(key).await,
        })
    }

    /// Begins a copy of `key` that ends at its first byte, because a copy reports the server's error.
    async fn explain_failed_open(&self, key: &ObjectKey) -> RcloneError {
        let spool = SpoolFile::unused(&self.daemon);
        let input = json!({
            "srcFs": self.address.fs(), "srcRemote": key.as_str(),
            "dstFs": self.daemon.dir, "dstRemote": spool.name,
            "_config": { "MaxTransfer": "1B", "LowLevelRetries": 1, "Inplace": true },
        });
        match self.daemon.call_with_stats::<IgnoredAny>("operations/copyfile", input).await {
            Err(RcloneError::Failed(message)) if message.to_lowercase().contains("max transfer limit") => {}
            Err(error) if error.is_missing() => return RcloneError::NotFound,
            Err(error) => return error,
            Ok(_) => {}
        }
        RcloneError::Inconsistent("rclone could not open it".into())
    }

    /// The body of `response`, which must have `length` bytes. The error holds those that have arrived.
    async fn receive(
        &self,
        key: &ObjectKey,
        response: Response<Incoming>,
        length: u64,
    ) -> Result<Bytes, RcloneError> {
        let mut received = Vec::with_capacity(length.min(RESERVE_MAX_BYTES) as usize);
        let mut body = response.into_body();
        while let Some(Ok(frame)) = body.frame().await {
            received.extend_from_slice(frame.data_ref().map_or(&[][..], |data| data));
            if received.len() as u64 > length {
                return Err(RcloneError::Inconsistent("it has sent more than was asked for".into()));
            }
        }
        if received.len() as u64 == length {
            return Ok(received.into());
        }
        let why = format!("the download ended after {} of {length} bytes", received.len());
        let source = io::Error::new(io::ErrorKind::ConnectionAborted, why);
        let error = StoreError::Io {
            location: self.address.location(),
            key: key.to_string(),
            action: "read",
            source,
        };
        Err(RcloneError::Store(error.with_partial_body(received.into(), length)))
    }
}

/// The number at the end of a header, such as the object's size in `Content-Range: bytes 0-9/100`.
fn header_number(response: &Response<Incoming>, name: HeaderName) -> Option<u64> {
    response.headers().get(name)?.to_str().ok()?.rsplit('/').next()?.parse().ok()
}
