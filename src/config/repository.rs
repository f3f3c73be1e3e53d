//! `[repository.NAME]`: a repository's location, keys and store options.

use std::path::{Path, PathBuf};
use std::time::Duration;

use engine::repo::config::fingerprint;
use engine::store::rclone::address::RcloneAddress;
use engine::store::replicas::spec::{self, ReadPolicy};
use engine::store::s3::options::with_option;
use engine::store::sidecar::ratio::ParityRatio;
use engine::store::ssh::address::SshAddress;
use engine::store::url_hints;
use engine::sys::home::HomeDir;
use support::keys;
use support::schema::ValueKind;

use crate::hours::HoursSettings;
use crate::notify::model::{RULES, RuleSettings};

const URL: ValueKind = ValueKind::Checked(
    "a directory, or an s3://, sftp://, ssh:// or rclone: address, in quotes",
    validate_url,
);
const REPLICA_NAME: ValueKind = ValueKind::Checked(
    "a name in quotes: letters, digits, `.`, `_` and `-`",
    |name| match spec::name_error(name) {
        None => Ok(()),
        Some(why) => Err(why.to_owned()),
    },
);
const FINGERPRINT: ValueKind =
    ValueKind::Checked("a fingerprint in quotes: 32 or 64 hexadecimal digits", |text| {
        fingerprint::digits(text).map(drop).ok_or_else(|| "this is not a fingerprint".to_owned())
    });
const PARITY: ValueKind =
    ValueKind::Checked("\"on\", \"off\", or a percentage in quotes, such as \"10%\"", |text| {
        ParityRatio::parse(text).map(drop)
    });
const ROLES: &[&str] = &["required", "mirror"];

fn validate_url(url: &str) -> Result<(), String> {
    if let Some(address) = SshAddress::parse(url) {
        return address.map(drop);
    }
    if let Some(address) = RcloneAddress::parse(url) {
        return address.map(drop);
    }
    match url.split_once("://") {
        Some(("s3" | "file", _)) => Ok(()),
        // Paths in the configuration may start with the home directory.
        _ if HomeDir::default().resolve_address(url, Path::new("")) != url => Ok(()),
        _ => url_hints::explain(url).map_or(Ok(()), Err),
    }
}

keys! {
    /// `[repository.NAME]`.
    pub struct RepositorySettings {
        /// The repository's location.
        url: String [required] = URL,
        /// The fingerprint shown by `init`; a repository with a different one is refused.
        fingerprint: Option<String> = FINGERPRINT,
        /// age or ssh identities that open the repository.
        identity_file: Vec<PathBuf>,
        /// A file whose first line is the passphrase.
        passphrase_file: Option<PathBuf>,
        /// A command for `sh -c` whose first line of output is the passphrase.
        passphrase_command: Option<String>,
        /// How much parity new data gets, to repair bad sectors: up to "25%", and "on" is "3%" (default: on in a
        /// directory and over SSH, off in a bucket). See lifeboat-parity(7).
        parity: Option<String> = PARITY,
        /// Let `prune` rewrite packs so that old versions take less space and the newest snapshots restore faster (default:
        /// true). Switch it off where reading is expensive.
        regroup: Option<bool>,
        /// With rotating disks: how long one disk may stay connected before a problem is reported, or "0s" for no limit
        /// (default: 40d, once a disk has been reconnected). If this is set, a mirror may stay unmounted for the same time.
        /// See lifeboat-rotating-disks(7).
        swap_within: Option<Duration>,
        /// Upload limit, in bytes per second.
        limit_upload: Option<u64>,
        /// Download limit, in bytes per second.
        limit_download: Option<u64>,
        /// Bandwidth limits for certain times of the day, one table each. They take effect during a run too.
        hours: Vec<HoursSettings>,
        /// Concurrent requests to a remote store (default: 32).
        connections: Option<u16> = ValueKind::Integer(1, 1024),
        /// Retries of a failed request to a remote store (default: as many as `retry_deadline` allows).
        retries: Option<u32> = ValueKind::Integer(0, 1000),
        /// The time limit for retries (default: 15m).
        retry_deadline: Option<Duration>,
        /// Additional stores with the same contents, one table each; `url` above is the first replica. All hosts
        /// must list the same required replicas in the same order.
        replica: Vec<ReplicaSettings>,
        /// The name of the first replica, at `url` (default: `primary`).
        replica_name: Option<String> = REPLICA_NAME,
        /// The first replica's zone.
        replica_zone: Option<String>,
        /// The first replica's role.
        replica_role: Option<String> = ValueKind::Word(ROLES),
        /// The first replica's share of the reads.
        replica_weight: Option<u32> = ValueKind::Integer(0, 1000),
        /// How many required replicas must store an object before a write succeeds (default and minimum: more
        /// than half of them).
        write_quorum: Option<usize> = ValueKind::Integer(1, 16),
        /// Which replica is read: the one expected to finish first (`fastest`, the default), each in turn,
        /// the one with the fewest requests in flight, or always the same one for an object (`hash`).
        read_policy: Option<String> = ValueKind::Word(ReadPolicy::NAMES),
        /// A command for `sh -c` that retrieves objects from cold storage if the store cannot; `restore --warm-up`
        /// passes their keys, one per line.
        warm_up_command: Option<String>,
        /// Backups renew the locks of snapshots younger than this, and of each host's newest snapshot
        /// (default: `lock_for` of the store).
        lock_window: Option<Duration>,
        /// Backups and `lock extend` renew the locks of evidence younger than this, so that it cannot be
        /// deleted earlier (default: 400d). Runbooks in the repository are always kept locked.
        lock_evidence: Option<Duration>,
        /// Options for S3; each can be written in the URL instead.
        s3: S3Settings,
        /// Notification rules for this repository's checks, restores and replicas.
        notify: Vec<RuleSettings> = RULES,
        /// The maximum interval between checks.
        check_every: Option<Duration> [former],
        /// The maximum interval between runs of `replica sync`.
        replica_sync_every: Option<Duration> [former],
    }

    /// `[[repository.NAME.replica]]`.
    pub struct ReplicaSettings {
        /// The replica's name, unique in the repository.
        name: String [required] = REPLICA_NAME,
        /// The replica's location.
        url: String [required] = URL,
        /// The failure domain: a site, a provider, a shelf of disks.
        zone: Option<String>,
        /// `required` replicas make up the write quorum; a `mirror` receives all data, but no write waits for
        /// it. The default is `required`.
        role: Option<String> = ValueKind::Word(ROLES),
        /// The replica's share of the reads; with 0, it is read only if no other replica responds.
        weight: Option<u32> = ValueKind::Integer(0, 1000),
    }

    /// `[repository.NAME.s3]`: the options of a bucket as a table. They are added to its URL, and only the
    /// URL's parser interprets them.
    pub struct S3Settings {
        /// The server's URL, such as "https://s3.example.com" (default: AWS).
        endpoint: Option<String>,
        /// The bucket's region.
        region: Option<String>,
        /// Put the bucket's name in the path, not in the host name; the default is true if an endpoint is given.
        path_style: Option<bool>,
        /// The profile of ~/.aws/config and ~/.aws/credentials to use.
        profile: Option<String>,
        /// Certificates (PEM) to trust in addition to the system's (default: AWS_CA_BUNDLE).
        ca_bundle: Option<PathBuf>,
        /// An HTTP proxy, such as "http://proxy:3128" (default: HTTPS_PROXY, HTTP_PROXY and NO_PROXY).
        proxy: Option<String>,
        /// The server-side encryption that every upload requests: "AES256", "aws:kms" or "aws:kms:dsse"
        /// (default: the bucket's own).
        sse: Option<String>,
        /// The id, alias or ARN of the KMS key for `sse`.
        sse_kms_key: Option<String>,
        /// Agree to pay for requests and downloads, as a Requester Pays bucket requires.
        request_payer: Option<bool>,
        /// The storage class for packs of file contents, such as "STANDARD_IA", "GLACIER" or "DEEP_ARCHIVE";
        /// objects that every command needs stay in the default class.
        storage_class: Option<String>,
        /// The minimum storage duration that the provider bills for; `prune` does not rewrite younger packs (default:
        /// depends on the storage class; 90d at Wasabi).
        billed_for: Option<String> = ValueKind::Duration,
        /// The checksum of uploads: "crc32" or "on" (the default), "crc32c", "crc64nvme", or "off" for
        /// servers that refuse checksums.
        checksum: Option<String>,
        /// How long the server may be unresponsive (default: 30s).
        timeout: Option<String> = ValueKind::Duration,
        /// "governance" or "compliance": lock packs, segments, snapshots, key slots, the config, evidence and
        /// runbooks with Object Lock as they are written. Object Lock must be enabled for the bucket. `lifeboat
        /// init` records the setting, and every host follows it.
        lock: Option<String>,
        /// The duration of a lock, from when an object is written or its lock is renewed (default: 30d).
        lock_for: Option<String> = ValueKind::Duration,
        /// The storage class for packs of file contents; `storage_class` then applies to all other objects.
        storage_class_packs: Option<String> [former],
        /// `timeout` for connecting.
        connect_timeout: Option<String> [former] = ValueKind::Duration,
        /// `timeout` for the beginning of a response.
        first_byte_timeout: Option<String> [former] = ValueKind::Duration,
        /// `timeout` within a transfer.
        stall_timeout: Option<String> [former] = ValueKind::Duration,
        /// The remaining lock duration at which a lock is renewed.
        lock_renew: Option<String> [former] = ValueKind::Duration,
        /// Has no effect.
        conditional: Option<String> [former],
        /// Has no effect.
        settle: Option<String> [former] = ValueKind::Duration,
    }
}

impl RepositorySettings {
    pub fn has_key_source(&self) -> bool {
        !self.identity_file.is_empty() || self.passphrase_file.is_some() || self.passphrase_command.is_some()
    }

    /// True if key files are configured, none of them exists, and there is no passphrase command.
    pub fn are_key_files_missing(&self) -> bool {
        let mut files = self.identity_file.iter().chain(&self.passphrase_file);
        self.has_key_source() && self.passphrase_command.is_none() && !files.any(|file| file.exists())
    }
}

impl S3Settings {
    /// Returns `url` with this table's options appended.
    pub(crate) fn append_to_url(&self, url: &str) -> String {
        let path_style = self.path_style.map(|is_wanted| is_wanted.to_string());
        let ca_bundle = self.ca_bundle.as_ref().map(|path| path.to_string_lossy().into_owned());
        let request_payer = self.request_payer.map(|is_wanted| is_wanted.to_string());
        let options = [
            ("billed-for", &self.billed_for),
            ("ca-bundle", &ca_bundle),
            ("checksum", &self.checksum),
            ("endpoint", &self.endpoint),
            ("lock", &self.lock),
            ("lock-for", &self.lock_for),
            ("path-style", &path_style),
            ("profile", &self.profile),
            ("region", &self.region),
            ("storage-class", &self.storage_class),
            ("timeout", &self.timeout),
            ("proxy", &self.proxy),
            ("sse", &self.sse),
            ("sse-kms-key", &self.sse_kms_key),
            ("request-payer", &request_payer),
            ("storage-class-packs", &self.storage_class_packs),
            ("connect-timeout", &self.connect_timeout),
            ("first-byte-timeout", &self.first_byte_timeout),
            ("stall-timeout", &self.stall_timeout),
            ("lock-renew", &self.lock_renew),
            ("conditional", &self.conditional),
            ("settle", &self.settle),
        ];
        let set_options = options.into_iter().filter_map(|(name, value)| Some((name, value.as_ref()?)));
        set_options.fold(url.to_owned(), |url, (name, value)| with_option(&url, name, value))
    }
}
