//! The variables that other programs do not inherit from us, because they open the repository or its store.
//!
//! Hooks, runbooks' programs, dumps and helpers could leak them into logs or their own children. A variable that an
//! `Invocation` sets itself is passed on all the same, so a configuration can hand a secret to the program that needs it.

use std::env;
use std::ffi::{OsStr, OsString};

const SECRETS: &[&str] = &[
    "LIFEBOAT_PASSPHRASE",
    "LIFEBOAT_PASSPHRASE_COMMAND",
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_SECURITY_TOKEN",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN",
];

/// These lead to a secret. A program of our own account could find it anyway, and may need them to run `lifeboat`.
const SECRET_LOCATIONS: &[&str] = &[
    "LIFEBOAT_IDENTITY_FILE",
    "LIFEBOAT_PASSPHRASE_FILE",
    "CREDENTIALS_DIRECTORY",
    "AWS_SHARED_CREDENTIALS_FILE",
    "AWS_CONFIG_FILE",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "RCLONE_CONFIG",
    "RESTIC_PASSWORD",
    "RESTIC_PASSWORD_COMMAND",
    "RESTIC_PASSWORD_FILE",
    "SSH_AUTH_SOCK",
];

/// The variables to withhold from a program that runs under our own account.
pub(crate) fn secret_variables() -> impl Iterator<Item = OsString> {
    let of_rclone = env::vars_os().map(|(name, _)| name).filter(|name| is_rclone_secret(name));
    SECRETS.iter().map(OsString::from).chain(of_rclone)
}

/// The variables to withhold from a program that runs under another account.
pub(crate) fn private_variables() -> impl Iterator<Item = OsString> {
    secret_variables().chain(SECRET_LOCATIONS.iter().map(OsString::from))
}

/// rclone takes every setting of every remote from a variable, so only the path of its file is known to be harmless.
fn is_rclone_secret(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"RCLONE_") && name != "RCLONE_CONFIG"
}
