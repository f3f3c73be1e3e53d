//! rclone's remote control interface (https://rclone.org/rc/): JSON calls, and objects served by GET.
//!
//! Each request has a connection of its own. Dropping the request closes it, upon which rclone cancels the work.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{CONTENT_TYPE, HOST, RANGE};
use hyper::http::request::Builder;
use hyper::{Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use tokio::net::UnixStream;

use crate::store::rclone::daemon::{RcloneDaemon, random_name};
use crate::store::rclone::error::RcloneError;

/// Enough for a listing of several million objects.
const REPLY_MAX_BYTES: usize = 1 << 30;
/// rclone keeps only the newest 1,000 groups of statistics, so the calls that need none share one.
const SHARED_GROUP: &str = "shared";
const JOB_POLL_INTERVAL_MAX: Duration = Duration::from_millis(50);

/// What one call has done.
#[derive(Debug, Deserialize)]
pub(super) struct CallStats {
    pub errors: u64,
    #[serde(default, rename = "lastError")]
    pub last_error: String,
    pub transfers: u64,
    pub renames: u64,
}

#[derive(Deserialize)]
struct ErrorReply {
    error: String,
}

#[derive(Deserialize)]
struct JobStatus {
    finished: bool,
    error: String,
    output: Value,
}

impl RcloneDaemon {
    pub(super) async fn call<T: DeserializeOwned>(
        &self,
        method: &str,
        mut input: Value,
    ) -> Result<T, RcloneError> {
        if input["_group"].is_null() {
            input["_group"] = SHARED_GROUP.into();
        }
        let request = Request::post(format!("/{method}")).header(CONTENT_TYPE, "application/json");
        let response = self.send(request, input.to_string().into()).await?;
        if !response.status().is_success() {
            return Err(error_of(response).await.unwrap_or_else(|status| unexpected(&status)));
        }
        serde_json::from_slice(&collect(response).await?).map_err(|error| unexpected(&error))
    }

    /// Like `call`, for a call that may succeed without having done its work.
    pub(super) async fn call_with_stats<T: DeserializeOwned>(
        &self,
        method: &str,
        mut input: Value,
    ) -> Result<(T, CallStats), RcloneError> {
        let group = random_name();
        input["_group"] = group.as_str().into();
        let result = self.call(method, input).await;
        let stats = self.call("core/stats", json!({ "group": group })).await;
        let _ = self.call::<IgnoredAny>("core/stats-delete", json!({ "group": group })).await;
        Ok((result?, stats?))
    }

    /// Like `call`, as a job. What a job opens stays usable, whereas a remote that a plain call has opened renews its
    /// token in the context of that call, which has ended by then.
    pub(super) async fn call_as_job<T: DeserializeOwned>(
        &self,
        method: &str,
        mut input: Value,
    ) -> Result<T, RcloneError> {
        input["_async"] = true.into();
        let job: Value = self.call(method, input).await?;
        let mut interval = Duration::from_millis(1);
        loop {
            let status: JobStatus = self.call("job/status", json!({ "jobid": job["jobid"] })).await?;
            match status {
                JobStatus { finished: false, .. } => tokio::time::sleep(interval).await,
                JobStatus { error, .. } if !error.is_empty() => return Err(RcloneError::Failed(error)),
                JobStatus { output, .. } => {
                    return serde_json::from_value(output).map_err(|error| unexpected(&error));
                }
            }
            interval = JOB_POLL_INTERVAL_MAX.min(interval * 2);
        }
    }

    /// Requests the object `key` of the folder `fs`, or its bytes `first..=last`.
    pub(super) async fn get(
        &self,
        fs: &str,
        key: &str,
        range: Option<(u64, u64)>,
    ) -> Result<Response<Incoming>, RcloneError> {
        let path: String = format!("[{fs}]/{key}").bytes().map(|byte| format!("%{byte:02X}")).collect();
        let mut request = Request::get(format!("/{path}"));
        if let Some((first, last)) = range {
            request = request.header(RANGE, format!("bytes={first}-{last}"));
        }
        self.send(request, Bytes::new()).await
    }

    async fn send(&self, request: Builder, body: Bytes) -> Result<Response<Incoming>, RcloneError> {
        let request =
            request.header(HOST, "rclone").body(Full::new(body)).map_err(|error| unexpected(&error))?;
        let stream = UnixStream::connect(self.socket()).await.map_err(|error| {
            if matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::NotFound) {
                self.mark_dead();
            }
            RcloneError::Disconnected
        })?;
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(|_| RcloneError::Disconnected)?;
        tokio::spawn(connection);
        sender.send_request(request).await.map_err(|_| RcloneError::Disconnected)
    }
}

/// The error that a response reports, or only its status if it gives no reason.
pub(super) async fn error_of(response: Response<Incoming>) -> Result<RcloneError, StatusCode> {
    let status = response.status();
    match collect(response).await.map(|body| serde_json::from_slice::<ErrorReply>(&body)) {
        Ok(Ok(reply)) if status == StatusCode::NOT_FOUND && reply.error.contains("not found") => {
            Ok(RcloneError::NotFound)
        }
        Ok(Ok(reply)) => Ok(RcloneError::from_message(reply.error)),
        Ok(Err(_)) => Err(status),
        Err(error) => Ok(error),
    }
}

async fn collect(response: Response<Incoming>) -> Result<Bytes, RcloneError> {
    let body = Limited::new(response.into_body(), REPLY_MAX_BYTES).collect().await;
    Ok(body.map_err(|_| RcloneError::Disconnected)?.to_bytes())
}

fn unexpected(reply: &dyn std::fmt::Display) -> RcloneError {
    RcloneError::Failed(format!("unexpected reply: {reply}"))
}
