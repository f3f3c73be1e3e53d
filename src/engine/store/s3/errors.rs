//! Converts error responses and connection failures to store errors, transient or permanent.
//!
//! S3-compatible servers are most consistent in HTTP status, less so in error codes, and least in message
//! text. Errors are classified by code if it is known, otherwise by status, and never by text.

use std::error::Error;
use std::io;
use std::time::Duration;

use aws_credential_types::provider::error::CredentialsError;
use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};

use crate::base::error_kind::chain;
use crate::store::error::StoreError;
use crate::store::s3::transfer::TransferError;
const MESSAGE_MAX_CHARS: usize = 300;
const RETRY_AFTER_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Copy, Debug)]
pub(crate) struct RequestContext<'a> {
    pub location: &'a str,
    pub key: &'a str,
    pub action: &'static str,
}

#[derive(Debug, Default)]
struct ErrorResponse {
    status: u16,
    code: String,
    message: String,
    region: Option<String>,
    retry_after: Option<Duration>,
}

/// Throttling codes used by AWS and compatible servers.
const THROTTLING_CODES: &str = "SlowDown SlowDownRead SlowDownWrite Throttling ThrottlingException \
    ThrottledException RequestThrottled RequestThrottledException RequestLimitExceeded \
    BandwidthLimitExceeded TooManyRequests TooManyRequestsException LimitExceededException \
    PriorRequestNotComplete";

/// Codes for expired credentials.
const EXPIRED_CODES: &str = "ExpiredToken TokenRefreshRequired ExpiredTokenException";

/// Codes for a full store.
const FULL_CODES: &str = "QuotaExceeded InsufficientStorage InsufficientCapacity StorageFull XMinioStorageFull \
    XMinioAdminBucketQuotaExceeded";
/// Garage and B2 deny access instead, with these words.
const FULL_MESSAGES: [&str; 2] = ["quota is reached", "storage cap exceeded"];

/// Codes of transient errors, whatever the status.
const TRANSIENT_CODES: &str = "InternalError InternalFailure ServiceUnavailable ServiceFailure Busy RequestTimeout \
    RequestTimeoutException IncompleteBody OperationAborted ConditionalRequestConflict BadDigest \
    InvalidDigest XAmzContentChecksumMismatch XAmzContentSHA256Mismatch XMinioServerNotInitialized \
    XMinioReadQuorum XMinioWriteQuorum";

/// Converts an SDK error to a store error.
pub(crate) fn from_sdk<E>(context: RequestContext<'_>, error: &SdkError<E, HttpResponse>) -> StoreError
where
    E: ProvideErrorMetadata + Error + 'static,
{
    let Some(response) = error.raw_response() else { return from_no_response(context, error) };
    let header = |name: &str| response.headers().get(name).map(str::to_owned);
    let reply = ErrorResponse {
        status: response.status().as_u16(),
        code: error.code().unwrap_or_default().to_owned(),
        message: shortened(error.message().unwrap_or_default()),
        region: header("x-amz-bucket-region"),
        retry_after: header("retry-after").and_then(|text| text.trim().parse().ok()).map(Duration::from_secs),
    };
    if (200..300).contains(&reply.status) {
        let text = chain(error);
        // Minimal servers ignore the versions query and list objects instead. Retrying would not help.
        if text.contains("expected ListVersionsResult") && text.contains("ListBucketResult") {
            let why =
                "the server does not support versioning: it listed objects instead of versions".to_owned();
            return StoreError::Unsupported { location: context.location.to_owned(), why };
        }
        if header("content-type").is_some_and(|kind| kind.starts_with("text/html")) {
            return not_s3_server_error(context.location);
        }
        // Any other unreadable success response was truncated or garbled in transit.
        return transient_error(context, "a malformed response", &text);
    }
    from_response(context, reply)
}

fn from_response(context: RequestContext<'_>, reply: ErrorResponse) -> StoreError {
    let (location, key) = (context.location.to_owned(), context.key.to_owned());
    let has_code_in = |codes: &str| codes.split(' ').any(|code| code == reply.code);
    match (reply.code.as_str(), reply.status) {
        ("NoSuchBucket", _) => StoreError::NoStore { location },
        ("PreconditionFailed", _) | ("", 412) => StoreError::AlreadyExists { location, key },
        _ if has_code_in(THROTTLING_CODES) || reply.status == 429 => {
            let retry_after = reply.retry_after.map(|after| after.min(RETRY_AFTER_MAX));
            StoreError::Throttled { location, key, action: context.action, retry_after }
        }
        ("InvalidObjectState", _) => StoreError::Cold { location, key, class: "an archive class".into() },
        _ if has_code_in(FULL_CODES)
            || reply.status == 507
            || FULL_MESSAGES.iter().any(|words| reply.message.contains(words)) =>
        {
            StoreError::Full { location, key }
        }
        _ if has_code_in(TRANSIENT_CODES) => service_error(context, reply, true),
        // On real S3, a listing returns 404 only for a missing bucket, and then with an error code.
        ("", 404) if context.action == "list" => not_s3_server_error(&location),
        ("NoSuchKey" | "NotFound", _) | ("", 404) => StoreError::NotFound { location, key },
        ("AuthorizationHeaderMalformed" | "IllegalLocationConstraintException" | "IncorrectEndpoint", _)
        | (_, 301 | 307 | 308) => wrong_region_error(context, &reply),
        ("RequestTimeTooSkewed" | "RequestExpired", _) => StoreError::Unsupported {
            location,
            why: "this machine's clock differs too much from the server's clock; set the clock and run again"
                .into(),
        },
        _ => match credentials_hint(&reply) {
            Some(why) if has_code_in(EXPIRED_CODES) => StoreError::Expired { location, why },
            Some(why) => StoreError::Credentials { location, why },
            None if has_code_in("AccessDenied AllAccessDisabled AccessForbidden") || reply.status == 403 => {
                let is_generic_message =
                    reply.message.trim_end_matches('.').eq_ignore_ascii_case("access denied");
                let server_message = if is_generic_message { "".into() } else { reply.message.into() };
                StoreError::Denied { location, key, action: context.action, server_message }
            }
            None if reply.status == 503 && reply.retry_after.is_some() => {
                let retry_after = reply.retry_after.map(|after| after.min(RETRY_AFTER_MAX));
                StoreError::Throttled { location, key, action: context.action, retry_after }
            }
            // Proxies have statuses of their own above 511: Cloudflare 520 to 530, others 598 and 599.
            None if matches!(reply.status, 408 | 425 | 499 | 500 | 502..=504 | 509 | 512..=599) => {
                service_error(context, reply, true)
            }
            None => service_error(context, reply, false),
        },
    }
}

fn service_error(context: RequestContext<'_>, reply: ErrorResponse, is_transient: bool) -> StoreError {
    let status = reply.status;
    let code = if reply.code.is_empty() { format!("HTTP {status}") } else { shortened(&reply.code) };
    let message = if reply.message.is_empty() { format!("HTTP status {status}") } else { reply.message };
    StoreError::Service {
        location: context.location.to_owned(),
        key: context.key.to_owned(),
        action: context.action,
        code: code.into(),
        message: message.into(),
        is_transient,
    }
}

/// Describes the problem and its fix, if the credentials caused the error.
fn credentials_hint(reply: &ErrorResponse) -> Option<String> {
    let (problem, advice) = match reply.code.as_str() {
        "InvalidAccessKeyId" => {
            ("does not recognise the access key", "check AWS_ACCESS_KEY_ID or the profile")
        }
        "SignatureDoesNotMatch" => (
            "does not accept the signature",
            "check AWS_SECRET_ACCESS_KEY or the profile, and that no proxy alters requests",
        ),
        code if EXPIRED_CODES.split(' ').any(|expired| expired == code) => {
            ("reports that the credentials have expired", "renew them (`aws sso login`, or a new session)")
        }
        "InvalidToken" | "InvalidClientTokenId" | "UnrecognizedClientException" => {
            ("does not accept the session token", "check AWS_SESSION_TOKEN, or unset it")
        }
        "MissingSecurityHeader" | "MissingAuthenticationToken" | "InvalidSecurity" => {
            ("received no credentials", "check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or the profile")
        }
        "AccountProblem" | "NotSignedUp" | "OptInRequired" => {
            ("rejects the account", "contact the account's owner")
        }
        _ if reply.status == 401 => ("does not accept this kind of credentials", "check the credentials"),
        _ => return None,
    };
    Some(format!("the server {problem}; {advice}"))
}

fn wrong_region_error(context: RequestContext<'_>, reply: &ErrorResponse) -> StoreError {
    let why = match (&reply.region, reply.message.is_empty()) {
        (Some(region), _) => format!("the bucket is in another region; set region={}", shortened(region)),
        (None, false) => {
            format!(
                "the region or the endpoint is wrong for this bucket; set region or endpoint ({})",
                reply.message
            )
        }
        (None, true) => "the region or the endpoint is wrong for this bucket; set region or endpoint".into(),
    };
    StoreError::Unsupported { location: context.location.to_owned(), why }
}

/// The store error for a request that got no response.
fn from_no_response<E>(context: RequestContext<'_>, error: &SdkError<E, HttpResponse>) -> StoreError
where
    E: Error + 'static,
{
    let kind = match error {
        SdkError::TimeoutError(_) => io::ErrorKind::TimedOut,
        SdkError::DispatchFailure(failure) if failure.is_timeout() => io::ErrorKind::TimedOut,
        SdkError::DispatchFailure(failure) if failure.is_user() => io::ErrorKind::InvalidInput,
        SdkError::DispatchFailure(_) => connection_error_kind(error),
        _ => io::ErrorKind::Other,
    };
    let why = match kind {
        io::ErrorKind::ConnectionRefused => "connection refused".into(),
        io::ErrorKind::TimedOut => "the server does not respond".into(),
        io::ErrorKind::NotFound => "the host name cannot be resolved".into(),
        io::ErrorKind::HostUnreachable | io::ErrorKind::NetworkUnreachable => "no route to the server".into(),
        io::ErrorKind::ConnectionReset | io::ErrorKind::ConnectionAborted => {
            "the server closed the connection".into()
        }
        _ => root_cause_message(error),
    };
    let is_unreachable = matches!(error, SdkError::DispatchFailure(failure) if failure.is_io());
    let context = if is_unreachable {
        RequestContext { key: "the server", action: "reach", ..context }
    } else {
        context
    };
    io_error(context, kind, why)
}

/// The text of the innermost error, which says what happened; the outer ones only name layers.
fn root_cause_message(error: &(dyn Error + 'static)) -> String {
    let mut error = error;
    while let Some(source) = error.source() {
        error = source;
    }
    error.to_string()
}

/// The kind of failure, according to the innermost error.
fn connection_error_kind(error: &(dyn Error + 'static)) -> io::ErrorKind {
    let text = chain(error);
    let tls_keywords =
        ["certificate", "InvalidCertificate", "UnknownIssuer", "HandshakeFailure", "corrupt message"];
    if tls_keywords.iter().any(|word| text.contains(word)) {
        return io::ErrorKind::InvalidData;
    }
    let mut source: Option<&(dyn Error + 'static)> = Some(error);
    let mut io_kind = None;
    while let Some(error) = source {
        io_kind = error.downcast_ref::<io::Error>().map(io::Error::kind).or(io_kind);
        source = error.source();
    }
    match io_kind {
        // A failed DNS lookup is worth retrying only if the resolver itself is down.
        _ if text.contains("Temporary failure in name resolution") => io::ErrorKind::TimedOut,
        _ if text.contains("failed to lookup address") || text.contains("dns error") => {
            io::ErrorKind::NotFound
        }
        Some(io::ErrorKind::Other | io::ErrorKind::UnexpectedEof) | None => io::ErrorKind::ConnectionAborted,
        Some(kind) => kind,
    }
}

/// Why there are no credentials, and what to do about it.
pub(crate) fn describe_provider_error(error: &CredentialsError) -> String {
    let why = chain(error);
    // The SDK counts a profile that does not exist as having no credentials, and tells it apart only in its text.
    let missing_profile = why.split_once("` was not defined").and_then(|(before, _)| before.rsplit_once('`'));
    if let Some((_, name)) = missing_profile {
        return format!("cannot get credentials: there is no profile `{}` in ~/.aws", shortened(name));
    }
    match error {
        CredentialsError::CredentialsNotLoaded(_) => {
            "no credentials found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile in ~/.aws, \
             or attach an IAM role to this machine"
                .into()
        }
        _ => explain_credentials_failure(&why),
    }
}

/// Explains why a credential provider failed, and what to do about it.
fn explain_credentials_failure(why: &str) -> String {
    let lower = why.to_ascii_lowercase();
    let advice = match () {
        () if lower.contains("sso") => "start a new session with `aws sso login --profile NAME`",
        () if lower.contains("login") => "start a new session with `aws login`",
        () if lower.contains("assume") || lower.contains("web identity") => {
            "check the role's name, and that these credentials may assume it"
        }
        () if lower.contains("process") => "run the profile's `credential_process` manually",
        () => "check the profile in ~/.aws, or the machine's role",
    };
    format!("cannot get credentials: {}; {advice}", shortened(why))
}

/// The store error for a failed body transfer.
pub(crate) fn from_transfer_error(
    context: RequestContext<'_>,
    failure: TransferError,
    max_bytes: u64,
) -> StoreError {
    match failure {
        TransferError::TooLarge(size) => StoreError::TooLarge {
            location: context.location.to_owned(),
            key: context.key.to_owned(),
            size,
            max: max_bytes,
        },
        TransferError::Stalled(allowed) => {
            let text = format!("no data for {} s", allowed.as_secs_f32());
            io_error(context, io::ErrorKind::TimedOut, text)
        }
        TransferError::Truncated(got, announced) => {
            let text = format!("the response ended after {got} of {announced} bytes");
            transient_error(context, "a truncated response", &text)
        }
        TransferError::Failed(error) => {
            let text = format!("the connection broke: {}", root_cause_message(error.as_ref()));
            io_error(context, io::ErrorKind::ConnectionAborted, text)
        }
    }
}

/// A transient network error.
fn transient_error(context: RequestContext<'_>, code: &str, message: &str) -> StoreError {
    let reply = ErrorResponse { code: code.into(), message: shortened(message), ..ErrorResponse::default() };
    service_error(context, reply, true)
}

/// The error for a response that no S3 server would send.
pub(crate) fn not_s3_server_error(location: &str) -> StoreError {
    let why = "the server does not respond like an S3 server; check the endpoint (a web console uses a different port)";
    StoreError::Unsupported { location: location.to_owned(), why: why.to_owned() }
}

/// A permanent fault of the server itself: it does not behave like S3.
pub(crate) fn protocol_violation(context: RequestContext<'_>, message: &str) -> StoreError {
    let reply = ErrorResponse {
        code: "an unexpected response".into(),
        message: message.into(),
        ..ErrorResponse::default()
    };
    service_error(context, reply, false)
}

fn io_error(context: RequestContext<'_>, kind: io::ErrorKind, text: String) -> StoreError {
    StoreError::Io {
        location: context.location.to_owned(),
        key: context.key.to_owned(),
        action: context.action,
        source: io::Error::new(kind, shortened(&text)),
    }
}

/// Text from the server, shortened and without control characters.
fn shortened(text: &str) -> String {
    let replace_control = |c: char| if c.is_control() { ' ' } else { c };
    let mut short: String = text.chars().map(replace_control).take(MESSAGE_MAX_CHARS).collect();
    if text.chars().nth(MESSAGE_MAX_CHARS).is_some() {
        short.push('…');
    }
    short
}

/// Whether the server has said that it does not implement the request, or one of its headers.
pub(crate) fn is_not_implemented(error: &StoreError) -> bool {
    matches!(error, StoreError::Service { code, .. } if matches!(&**code, "NotImplemented" | "HTTP 501"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quota_is_no_lack_of_rights() {
        let (code, message) = ("AccessDenied".into(), "Forbidden: Bucket size quota is reached".into());
        let reply = ErrorResponse { status: 403, code, message, ..ErrorResponse::default() };
        let context = RequestContext { location: "s3://bucket", key: "config", action: "write" };
        assert!(matches!(from_response(context, reply), StoreError::Full { .. }));
    }
}
