//! How a store is accessed: bandwidth limits, time limits and retries. `remote` enforces them.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::store::counters::Counters;
use crate::store::s3::options::S3Options;
use crate::store::side::share::Share;
use crate::store::side::watch::Observer;
use crate::store::ssh::SshTuning;

#[derive(Clone, Debug)]
pub struct Tuning {
    /// Bytes per second to the store, for all operations together.
    pub upload_bytes_per_second: Option<u64>,
    pub download_bytes_per_second: Option<u64>,
    /// Limits that replace these two at certain times.
    pub timetable: Option<Timetable>,
    pub connections_max: usize,
    /// How long one attempt may take, in addition to the time for its bytes.
    pub attempt_limit: Duration,
    /// Attempts per operation, including the first. By default only `retry_deadline` ends them.
    pub attempts: u32,
    /// No retry starts later than this after the first attempt, except the first few.
    pub retry_deadline: Duration,
    /// How long to retry a store that has never answered: it may be misspelled, or down.
    pub first_answer_limit: Duration,
    /// The upper bound of the first wait between two attempts; it doubles each time.
    pub first_wait: Duration,
    /// Called with a message while a store keeps the user waiting.
    pub notice: Option<Notice>,
    /// Certificates to trust if the URL names none (AWS_CA_BUNDLE).
    pub ca_bundle: Option<PathBuf>,
    /// The directory in which `kit open` has left the certificates for each bucket.
    pub certificates: Option<PathBuf>,
    /// The directory that caches each bucket's detected capabilities.
    pub habits: Option<PathBuf>,
    /// Whether to use the proxy set in the environment.
    pub uses_proxy: bool,
    pub ssh: SshTuning,
    pub counters: Arc<Counters>,
    /// How much parity new objects get; by default, that depends on the store.
    pub parity: Option<Share>,
    pub observer: Option<Observer>,
}

impl Default for Tuning {
    fn default() -> Self {
        Self {
            upload_bytes_per_second: None,
            download_bytes_per_second: None,
            timetable: None,
            connections_max: 32,
            attempt_limit: Duration::from_secs(60),
            attempts: u32::MAX,
            retry_deadline: Duration::from_secs(900),
            first_answer_limit: Duration::from_secs(30),
            first_wait: Duration::from_millis(100),
            notice: None,
            ca_bundle: None,
            certificates: None,
            habits: None,
            uses_proxy: false,
            ssh: SshTuning::default(),
            counters: Arc::default(),
            parity: None,
            observer: None,
        }
    }
}

impl Tuning {
    pub fn limits_bandwidth(&self) -> bool {
        self.upload_bytes_per_second.or(self.download_bytes_per_second).is_some() || self.timetable.is_some()
    }

    /// The limits that apply now.
    pub fn rates(&self) -> Rates {
        let timed = self.timetable.as_ref().map(|timetable| (timetable.0)()).unwrap_or_default();
        let limit = |timed: Option<u64>, usual: Option<u64>| timed.or(usual).filter(|rate| *rate > 0);
        Rates {
            upload: limit(timed.upload, self.upload_bytes_per_second),
            download: limit(timed.download, self.download_bytes_per_second),
        }
    }

    /// Merges the environment's settings into the options parsed from a URL.
    pub fn complete(&self, mut options: S3Options) -> S3Options {
        options.ca_bundle = options.ca_bundle.or_else(|| self.ca_bundle.clone());
        let from_kit = self.certificates.as_ref().map(|dir| dir.join(options.file_name()));
        if let Some(file) = from_kit
            .filter(|file| file.exists() && !options.ca_bundle.as_ref().is_some_and(|own| own.exists()))
        {
            options.ca_bundle = Some(file);
        }
        options.habit = self.habits.as_ref().map(|dir| dir.join(options.file_name()));
        options.uses_proxy = self.uses_proxy;
        options
    }
}

/// Limits in bytes per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rates {
    pub upload: Option<u64>,
    pub download: Option<u64>,
}

/// Gives the limits for the present time of day: `None` for the usual one, and 0 for no limit.
#[derive(Clone)]
pub struct Timetable(pub Arc<dyn Fn() -> Rates + Send + Sync>);

impl fmt::Debug for Timetable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Timetable")
    }
}

/// A callback that shows the user a one-line message.
#[derive(Clone)]
pub struct Notice(pub Arc<dyn Fn(&str) + Send + Sync>);

impl fmt::Debug for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Notice")
    }
}
