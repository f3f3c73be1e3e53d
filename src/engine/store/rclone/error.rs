//! Turns rclone's errors into store errors. Its interface gives only their text, so they are classified by the phrases
//! of Go, of rclone and of the services. An unknown error is permanent, and is shown as it is.

use std::io;

use crate::store::error::StoreError;
use crate::store::operation::StoreOperation;
use crate::sys::error::show_path;

const MESSAGE_MAX_CHARS: usize = 400;

#[derive(Debug)]
pub(super) enum RcloneError {
    NotFound,
    Exists,
    /// rclone's message.
    Failed(String),
    /// The remote's replies contradict each other, so a later attempt may succeed.
    Inconsistent(String),
    /// The daemon has closed the connection, or accepts none.
    Disconnected,
    Store(StoreError),
}

/// What a message says about the store that has failed.
pub(super) struct ErrorOrigin {
    pub location: String,
    /// The remote that holds the login, and the command with which the user logs in again.
    pub login_remote: String,
    pub login_command: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ErrorClass {
    /// Only a new login helps.
    LoginExpired,
    Unauthorized,
    Full,
    Throttled,
    Denied,
    TooLarge,
    Certificate,
    Network(io::ErrorKind),
    Transient,
    Permanent,
}

/// It includes a response that cannot be parsed, which is no sign that the right server has answered.
pub(super) const BROKEN_CONNECTION: ErrorClass = ErrorClass::Network(io::ErrorKind::ConnectionAborted);

/// Each class with its HTTP statuses and its phrases, in lower case. The first match wins.
const CLASSES: [(ErrorClass, &[&str], &[&str]); 13] = [
    (ErrorClass::LoginExpired, &[], &["config reconnect", "invalid_grant", "empty token found"]),
    // Its text has sizes, which may look like statuses.
    (ErrorClass::Transient, &[], &["corrupted on transfer"]),
    (ErrorClass::Certificate, &[], &["x509:", "tls: failed to verify"]),
    (
        ErrorClass::Full,
        &["507"],
        &[
            "storagequotaexceeded",
            "quotalimitreached",
            "insufficient_space",
            "insufficient storage",
            "no space left on device",
            "disk quota exceeded",
            "storage_cap_exceeded",
            "storage_limit_exceeded",
            "storagefull",
        ],
    ),
    (
        ErrorClass::Throttled,
        &["429", "509"],
        &[
            "too many requests",
            "too_many_",
            "ratelimitexceeded",
            "activitylimitreached",
            "serverbusy",
            "slowdown",
            "trying again in",
        ],
    ),
    (
        ErrorClass::Unauthorized,
        &["401"],
        &[
            "invalidauthenticationtoken",
            "unauthenticated",
            "_access_token",
            "authenticationfailed",
            "invalidaccesskeyid",
            "signaturedoesnotmatch",
            "unable to authenticate",
        ],
    ),
    (ErrorClass::Denied, &["403"], &["permission denied", "accessdenied", "read-only file system"]),
    (ErrorClass::TooLarge, &["413"], &[]),
    (ErrorClass::Network(io::ErrorKind::ConnectionRefused), &[], &["connection refused"]),
    (ErrorClass::Network(io::ErrorKind::NotFound), &[], &["no such host", "server misbehaving"]),
    (
        ErrorClass::Network(io::ErrorKind::NetworkUnreachable),
        &[],
        &["network is unreachable", "no route to host"],
    ),
    (
        ErrorClass::Transient,
        &["408", "423", "425", "500", "502", "503", "504"],
        &["internalerror", "internal_error", "generalexception", "servicenotavailable"],
    ),
    (
        BROKEN_CONNECTION,
        &[],
        &[
            "eof",
            "connection reset",
            "connection lost",
            "connection broken",
            "broken pipe",
            "closed network connection",
            "closed idle connection",
            "timeout",
            "timed out",
            "deadline exceeded",
            "http2:",
            "stream error",
            "xml syntax error",
            "unexpected end of json",
        ],
    ),
];

fn classify(message: &str) -> ErrorClass {
    let message = without_urls(&message.to_lowercase());
    let found = CLASSES.iter().find(|(_, statuses, phrases)| {
        statuses.iter().any(|status| has_status(&message, status))
            || phrases.iter().any(|phrase| message.contains(phrase))
    });
    found.map_or(ErrorClass::Permanent, |(class, ..)| *class)
}

/// The user's names in a URL must not be taken for phrases.
fn without_urls(message: &str) -> String {
    Vec::from_iter(message.split(' ').filter(|word| !word.contains("://"))).join(" ")
}

fn has_status(message: &str, status: &str) -> bool {
    message.split_whitespace().any(|word| word.trim_matches([':', ',', '(', ')', '"', '.']) == status)
}

/// `message` on one line, without the queries of URLs, which may hold a signature.
fn printable(message: &str) -> String {
    let without_query = |word: &'_ str| match word.split_once('?') {
        Some((url, _)) if url.contains("://") => format!("{url}?…"),
        _ => word.to_owned(),
    };
    // Azure's errors have rows of dashes.
    let words = message.split_whitespace().filter(|word| !word.starts_with("----"));
    let line = Vec::from_iter(words.map(without_query)).join(" ");
    show_path(line.chars().take(MESSAGE_MAX_CHARS).collect::<String>().as_bytes())
}

impl RcloneError {
    pub(super) fn from_message(message: String) -> Self {
        // A folder is no object, and an object is no folder.
        let is_other_type = ["is a directory not a file", "is not a regular file", "not a directory"]
            .map(|end| message.ends_with(end));
        if is_other_type.contains(&true) { Self::NotFound } else { Self::Failed(message) }
    }

    pub(super) fn class(&self) -> ErrorClass {
        match self {
            Self::Failed(message) => classify(message),
            Self::Inconsistent(_) => ErrorClass::Transient,
            _ => ErrorClass::Permanent,
        }
    }

    /// Whether the object was missing when rclone looked for it, or has vanished since.
    pub(super) fn is_missing(&self) -> bool {
        match self {
            Self::Failed(message) => {
                has_status(message, "404") || message.ends_with("no such file or directory")
            }
            error => matches!(error, Self::NotFound),
        }
    }

    pub(super) fn into_store_error(
        self,
        origin: ErrorOrigin,
        action: StoreOperation,
        key: &str,
    ) -> StoreError {
        let ErrorOrigin { location, login_remote, login_command } = origin;
        let (key, action) = (key.to_owned(), action.as_str());
        let class = self.class();
        let message = match self {
            Self::NotFound => return StoreError::NotFound { location, key },
            Self::Exists => return StoreError::AlreadyExists { location, key },
            Self::Store(error) => return error,
            Self::Disconnected => {
                let source =
                    io::Error::new(io::ErrorKind::ConnectionAborted, "rclone has closed the connection");
                return StoreError::Io { location, key, action, source };
            }
            Self::Failed(message) | Self::Inconsistent(message) => {
                printable(message.trim_start_matches("failed to find object: "))
            }
        };
        let service_error = |location, key, message: String| StoreError::Service {
            location,
            key,
            action,
            code: "an error".into(),
            message: message.into(),
            is_transient: class == ErrorClass::Transient,
        };
        match class {
            ErrorClass::LoginExpired => {
                StoreError::LoginExpired { location, command: login_command, remote: login_remote }
            }
            ErrorClass::Unauthorized => {
                let why = format!("the login was refused ({message}); correct it with `{login_command}`");
                StoreError::Expired { location, why }
            }
            ErrorClass::Full => StoreError::Full { location, key },
            ErrorClass::Throttled => StoreError::Throttled { location, key, action, retry_after: None },
            ErrorClass::Denied => {
                StoreError::Denied { location, key, action, server_message: message.into() }
            }
            ErrorClass::Network(kind) => {
                StoreError::Io { location, key, action, source: io::Error::new(kind, message) }
            }
            ErrorClass::TooLarge => service_error(
                location,
                key,
                format!("{message}; raise the server's limit on the size of uploads"),
            ),
            ErrorClass::Certificate => service_error(
                location,
                key,
                format!(
                    "{message}; to trust a server's own certificate, add `override.ca_cert = FILE` to the remote's settings"
                ),
            ),
            ErrorClass::Transient | ErrorClass::Permanent => service_error(location, key, message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_classified_by_status_and_phrase_but_not_by_names_or_sizes() {
        for (message, class) in [
            ("couldn't fetch token: invalid_grant: maybe token expired?", ErrorClass::LoginExpired),
            ("couldn't list files: 401 Unauthorized", ErrorClass::Unauthorized),
            ("googleapi: Error 403: The quota has been exceeded., storageQuotaExceeded", ErrorClass::Full),
            ("googleapi: Error 403: User rate limit exceeded., userRateLimitExceeded", ErrorClass::Throttled),
            ("googleapi: Error 403: Insufficient permissions, forbidden", ErrorClass::Denied),
            ("upload failed: path/insufficient_space/..", ErrorClass::Full),
            ("read metadata failed: 429 Too Many Requests", ErrorClass::Throttled),
            ("PUT https://a.example/c\n---\nRESPONSE 503: 503 Service Unavailable", ErrorClass::Transient),
            ("corrupted on transfer: sizes differ src(a) 507 vs dst(b) 401", ErrorClass::Transient),
            ("Put \"http://nas:507/429\": unexpected EOF", BROKEN_CONNECTION),
            ("Get \"https://nas/geoff/timeout\": unsupported protocol", ErrorClass::Permanent),
            ("tls: failed to verify certificate: x509: certificate has expired", ErrorClass::Certificate),
            (
                "dial tcp 127.0.0.1:401: connect: connection refused",
                ErrorClass::Network(io::ErrorKind::ConnectionRefused),
            ),
        ] {
            assert_eq!(classify(message), class, "{message}");
        }
    }

    #[test]
    fn a_message_shows_no_signature() {
        let message = printable("Put \"https://a.example/c/k?sig=SECRET&sv=1\":\n--------\n  EOF");
        assert_eq!(message, "Put \"https://a.example/c/k?… EOF");
    }
}
