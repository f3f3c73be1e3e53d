//! How a store is accessed: bandwidth limits, time limits and retries. `remote` enforces them.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::store::counters::StoreCounters;
use crate::store::rclone::program::RcloneOptions;
use crate::store::s3::options::S3Options;
use crate::store::sidecar::ratio::ParityRatio;
use crate::store::sidecar::tracker::RepairObserver;
use crate::store::ssh::SshOptions;

#[derive(Clone, Debug)]
pub struct StoreOptions {
    /// Bytes per second to the store, for all operations together.
    pub upload_bytes_per_second: Option<u64>,
    pub download_bytes_per_second: Option<u64>,
    /// Limits that replace these two at certain times.
    pub schedule: Option<BandwidthSchedule>,
    pub connections_max: usize,
    /// How long one attempt may take, in addition to the expected transfer time.
    pub attempt_timeout: Duration,
    /// Attempts per operation, including the first. By default only `retry_deadline` ends them.
    pub attempts_max: u32,
    /// No retry starts later than this after the first attempt, except the first few.
    pub retry_deadline: Duration,
    /// How long to retry a store that has never responded: it may be misspelled, or down.
    pub first_response_timeout: Duration,
    /// The upper bound of the first wait between two attempts; it doubles each time.
    pub initial_backoff: Duration,
    /// Called with a message while a store keeps the user waiting.
    pub on_notice: Option<NoticeCallback>,
    /// Certificates to trust if the URL names none (AWS_CA_BUNDLE).
    pub ca_bundle: Option<PathBuf>,
    /// The directory in which `kit open` has left the certificates for each bucket.
    pub certificates_dir: Option<PathBuf>,
    /// The directory that caches each bucket's detected capabilities.
    pub capabilities_dir: Option<PathBuf>,
    /// Whether to use the proxy set in the environment.
    pub uses_proxy: bool,
    pub ssh: SshOptions,
    pub rclone: RcloneOptions,
    pub counters: Arc<StoreCounters>,
    /// How much parity new objects get; by default, that depends on the store.
    pub parity: Option<ParityRatio>,
    pub repair_observer: Option<RepairObserver>,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            upload_bytes_per_second: None,
            download_bytes_per_second: None,
            schedule: None,
            connections_max: 32,
            attempt_timeout: Duration::from_secs(60),
            attempts_max: u32::MAX,
            retry_deadline: Duration::from_secs(900),
            first_response_timeout: Duration::from_secs(30),
            initial_backoff: Duration::from_millis(100),
            on_notice: None,
            ca_bundle: None,
            certificates_dir: None,
            capabilities_dir: None,
            uses_proxy: false,
            ssh: SshOptions::default(),
            rclone: RcloneOptions::default(),
            counters: Arc::default(),
            parity: None,
            repair_observer: None,
        }
    }
}

impl StoreOptions {
    pub(crate) fn limits_bandwidth(&self) -> bool {
        self.upload_bytes_per_second.or(self.download_bytes_per_second).is_some() || self.schedule.is_some()
    }

    /// The limits that apply now.
    pub(crate) fn current_rate_limits(&self) -> RateLimits {
        let scheduled = self.schedule.as_ref().map(|timetable| (timetable.0)()).unwrap_or_default();
        let limit = |scheduled: Option<u64>, default_rate: Option<u64>| {
            scheduled.or(default_rate).filter(|rate| *rate > 0)
        };
        RateLimits {
            upload: limit(scheduled.upload, self.upload_bytes_per_second),
            download: limit(scheduled.download, self.download_bytes_per_second),
        }
    }

    /// Merges the environment's settings into the options parsed from a URL.
    pub fn apply_to(&self, mut options: S3Options) -> S3Options {
        options.ca_bundle = options.ca_bundle.or_else(|| self.ca_bundle.clone());
        let kit_bundle = self.certificates_dir.as_ref().map(|dir| dir.join(options.file_name()));
        if let Some(file) = kit_bundle
            .filter(|file| file.exists() && !options.ca_bundle.as_ref().is_some_and(|own| own.exists()))
        {
            options.ca_bundle = Some(file);
        }
        options.no_conditional_marker =
            self.capabilities_dir.as_ref().map(|dir| dir.join(options.file_name()));
        options.uses_proxy = self.uses_proxy;
        options
    }
}

/// Limits in bytes per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateLimits {
    pub upload: Option<u64>,
    pub download: Option<u64>,
}

/// Returns the limits for the current time of day: `None` for the default limit, and 0 for no limit.
#[derive(Clone)]
pub struct BandwidthSchedule(pub Arc<dyn Fn() -> RateLimits + Send + Sync>);

impl fmt::Debug for BandwidthSchedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Timetable")
    }
}

/// A callback that shows the user a one-line message.
#[derive(Clone)]
pub struct NoticeCallback(pub Arc<dyn Fn(&str) + Send + Sync>);

impl fmt::Debug for NoticeCallback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Notice")
    }
}
