//! A store in an S3 bucket, below a prefix.
//!
//! - Each object is written by a single request, because a pack is far below the limit of 5 GiB; no writer
//!   that dies can leave parts behind.
//! - One call is one attempt; retries are a wrapper. The exception is the server's answer that two
//!   conditional writes collided and neither was evaluated: it is retried here, because the contract has no
//!   error for it.
//! - Payloads are not signed, which would hash them twice: their checksum is a signed header, and their contents are
//!   authenticated by the layers above.

/// Starts building a request for one object.
macro_rules! request {
    ($store:ident, $operation:ident, $key:expr) => {
        $store.client().await?.$operation().bucket(&$store.options.bucket).key($store.path($key))
    };
}

mod answers;
mod archive;
pub mod certificates;
mod client;
pub mod errors;
pub mod features;
mod folders;
mod lease;
pub mod maker;
pub mod options;
mod pages;
pub mod powers;
mod vault;
mod watch;
mod write;

use std::collections::{BTreeSet, HashMap};
use std::fmt;
use std::future::Future;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use aws_credential_types::Credentials;
use aws_sdk_s3::Client;
use aws_sdk_s3::config::http::HttpResponse;
use aws_sdk_s3::error::{ProvideErrorMetadata, SdkError};
use aws_sdk_s3::operation::get_object::GetObjectOutput;
use aws_sdk_s3::operation::head_object::HeadObjectOutput;
use aws_sdk_s3::primitives::DateTime;
use aws_sdk_s3::types::{EncodingType, Object};
use bytes::Bytes;
use tokio::sync::OnceCell;

use crate::base::secret::SecretText;
use crate::base::time::{Clock, Timestamp};
use crate::store::archive::{Archive, Bill};
use crate::store::counters::Counters;
use crate::store::error::StoreError;
use crate::store::key::{Key, check_prefix};
use crate::store::s3::archive::{Classes, is_doubtful};
use crate::store::s3::errors::Asked;
use crate::store::s3::lease::Lease;
use crate::store::s3::options::{S3Options, decode};
use crate::store::s3::pages::{Pages, sort};
use crate::store::s3::watch::{read_all, until_response};
use crate::store::vault::{LockPolicy, Retention, Vault, VersionId};
use crate::store::{ObjectMeta, Store, StoreFuture};
use crate::sys::clock::SystemClock;

/// A store below a prefix in an S3 bucket.
pub struct S3Store {
    options: S3Options,
    location: String,
    /// Explicit credentials; if `None`, the SDK looks for them.
    credentials: Option<Credentials>,
    /// Created at first use, because finding credentials takes time and a runtime.
    client: Lease<Client>,
    create_bucket: bool,
    bucket_is_made: OnceCell<()>,
    /// Set once the server has shown that the bucket exists.
    bucket_is_there: AtomicBool,
    /// Set once the server has shown that it does not support conditional writes.
    refuses_conditions: AtomicBool,
    /// The lock policy in the repository's config. Applies if the URL's policy is absent or weaker.
    recorded_lock: Mutex<Option<LockPolicy>>,
    /// The clock used to calculate retention dates.
    clock: Arc<dyn Clock>,
    /// Objects written with a lock that has not been verified yet.
    granted: Mutex<Vec<(Key, Retention)>>,
    classes: Classes,
    /// The listed packs that are billed for a minimum time.
    billed: Mutex<HashMap<Key, Bill>>,
    counters: Arc<Counters>,
}

impl fmt::Debug for S3Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "S3Store({})", self.location)
    }
}

impl S3Store {
    /// Creates the store without sending a request. `create_bucket` creates a missing bucket on first use.
    pub fn new(options: S3Options, create_bucket: bool) -> Self {
        Self {
            location: options.location(),
            options,
            credentials: None,
            client: Lease::new(),
            create_bucket,
            bucket_is_made: OnceCell::new(),
            bucket_is_there: AtomicBool::new(false),
            refuses_conditions: AtomicBool::new(false),
            recorded_lock: Mutex::default(),
            clock: Arc::new(SystemClock),
            granted: Mutex::default(),
            classes: Classes::default(),
            billed: Mutex::default(),
            counters: Arc::default(),
        }
    }

    /// Counts the bytes that are sent in `counters`.
    pub fn counting(self, counters: &Arc<Counters>) -> Self {
        Self { counters: Arc::clone(counters), ..self }
    }

    /// Uses an access key instead of the credentials that the SDK finds.
    pub fn with_access_key(mut self, id: &str, secret: &str) -> Self {
        self.credentials = Some(Credentials::new(id, secret, None, None, "the caller"));
        self
    }

    /// The bucket's access key in credentials-file format; `None` for temporary credentials, such as a
    /// role's.
    pub fn long_term_key(&self) -> StoreFuture<'_, Option<SecretText>> {
        Box::pin(client::long_term_key(&self.options, &self.location))
    }

    fn asked<'a>(&'a self, key: &'a str, action: &'static str) -> Asked<'a> {
        Asked { location: &self.location, key, action }
    }

    fn path(&self, key: &Key) -> String {
        format!("{}{key}", self.options.prefix)
    }

    /// Returns the SDK client, first creating the bucket if requested.
    async fn client(&self) -> Result<Client, StoreError> {
        let client = self.signed_in().await?;
        if self.create_bucket {
            self.bucket_is_made.get_or_try_init(|| self.make_bucket(&client)).await?;
        }
        Ok(client)
    }

    async fn signed_in(&self) -> Result<Client, StoreError> {
        // Boxed when it is needed: the future is large, and nearly every request does without it.
        let connect = async {
            Box::pin(client::connect(&self.options, &self.location, self.credentials.clone())).await
        };
        self.client.get(SystemTime::now(), connect).await
    }

    /// The store error for a request that failed.
    fn failure<E>(&self, asked: Asked<'_>, error: &SdkError<E, HttpResponse>) -> StoreError
    where
        E: ProvideErrorMetadata + std::error::Error + 'static,
    {
        let error = errors::of_sdk(asked, error);
        if matches!(error, StoreError::Expired { .. }) {
            self.client.refused();
        }
        error
    }

    /// The response to a request without a body.
    async fn answer<T, E>(
        &self,
        asked: Asked<'_>,
        request: impl Future<Output = Result<T, SdkError<E, HttpResponse>>>,
    ) -> Result<T, StoreError>
    where
        E: ProvideErrorMetadata + std::error::Error + 'static,
    {
        match until_response(request, self.options.response_timeout()).await {
            Ok(Ok(answer)) => {
                self.bucket_is_there.store(true, Ordering::Relaxed);
                Ok(answer)
            }
            Ok(Err(error)) => Err(self.failure(asked, &error)),
            Err(broken) => Err(errors::of_broken(asked, broken, u64::MAX)),
        }
    }

    /// Starts to read an object, or a version of it.
    async fn open_object(
        &self,
        key: &Key,
        version: Option<&VersionId>,
        range: Option<String>,
    ) -> Result<GetObjectOutput, StoreError> {
        let request = request!(self, get_object, key)
            .set_version_id(version.map(|version| version.0.clone()))
            .set_range(range);
        match self.answer(self.asked(key.as_str(), "read"), request.send()).await {
            // Objects always have an ETag on S3.
            Ok(object) if object.e_tag().is_none() => Err(errors::no_s3_server(&self.location)),
            answer => answer,
        }
    }

    /// The whole object, or a version of it.
    async fn get_now(&self, key: &Key, id: Option<&VersionId>, max_bytes: u64) -> Result<Bytes, StoreError> {
        let object = self.open_object(key, id, None).await?;
        let announced = length(&object);
        self.body(key, object, announced, max_bytes).await
    }

    async fn body(
        &self,
        key: &Key,
        object: GetObjectOutput,
        announced: Option<u64>,
        max_bytes: u64,
    ) -> Result<Bytes, StoreError> {
        let read = read_all(object.body, announced, max_bytes, self.options.transfer_timeout()).await;
        read.map_err(|(broken, received)| {
            let error = errors::of_broken(self.asked(key.as_str(), "read"), broken, max_bytes);
            error.after(received, announced.unwrap_or(0))
        })
    }

    async fn get_range_now(
        &self,
        key: &Key,
        id: Option<&VersionId>,
        range: Range<u64>,
    ) -> Result<Bytes, StoreError> {
        let asked = self.asked(key.as_str(), "read");
        let wanted = range.end.checked_sub(range.start);
        // Send no GET for an empty range, or for one beyond S3's maximum size, which servers misread.
        let Some(wanted) = wanted.filter(|bytes| *bytes > 0 && range.end <= OBJECT_MAX_BYTES) else {
            let size = self.stat_now(key).await?.size;
            let is_empty = range.start == range.end && range.end <= size;
            return if is_empty { Ok(Bytes::new()) } else { Err(self.short(key, range, size)) };
        };
        let header = format!("bytes={}-{}", range.start, range.end - 1);
        let object = match self.open_object(key, id, Some(header)).await {
            Err(StoreError::Service { code, .. }) if matches!(&*code, "InvalidRange" | "HTTP 416") => {
                let size = if id.is_some() { range.start } else { self.stat_now(key).await?.size };
                return Err(self.short(key, range, size));
            }
            opened => opened?,
        };
        match (object.content_range().and_then(parse_content_range), length(&object)) {
            (Some((first, last, _)), _) if first == range.start && last == range.end - 1 => {}
            (Some((first, last, total)), _) if first == range.start && last < range.end => {
                return Err(self.short(key, range, total.unwrap_or(last.saturating_add(1))));
            }
            (Some(_), _) => return Err(errors::unsound(asked, "a different range from the one requested")),
            // The whole object is exactly the requested range.
            (None, Some(size)) if range.start == 0 && size == range.end => {}
            (None, Some(size)) if size < range.end => return Err(self.short(key, range, size)),
            (None, _) => return Err(errors::unsound(asked, "the whole object instead of a range")),
        }
        self.body(key, object, Some(wanted), wanted).await
    }

    fn short(&self, key: &Key, range: Range<u64>, size: u64) -> StoreError {
        StoreError::ShortRead { location: self.location.clone(), key: key.to_string(), range, size }
    }

    async fn head(&self, key: &Key) -> Result<HeadObjectOutput, StoreError> {
        let client = self.client().await?;
        let request = client.head_object().bucket(&self.options.bucket).key(self.path(key));
        match self.answer(self.asked(key.as_str(), "look at"), request.send()).await {
            Ok(head) if head.e_tag().is_none() => Err(errors::no_s3_server(&self.location)),
            // A HEAD response has no body to say whether the object or the whole bucket is missing.
            Err(error @ StoreError::NotFound { .. }) => {
                self.check_bucket(&client).await?;
                Err(error)
            }
            // Use a GET to learn whether the cause was the clock, the credentials or a missing permission.
            Err(error) if is_unexplained(&error) => {
                Err(self.open_object(key, None, Some("bytes=0-0".into())).await.err().unwrap_or(error))
            }
            answer => answer,
        }
    }

    /// `NoStore` if the bucket is missing; checked only once.
    async fn check_bucket(&self, client: &Client) -> Result<(), StoreError> {
        if self.bucket_is_there.load(Ordering::Relaxed) {
            return Ok(());
        }
        let request = client.head_bucket().bucket(&self.options.bucket);
        match self.answer(self.asked(&self.options.bucket, "look at"), request.send()).await {
            Err(StoreError::NotFound { .. }) => Err(StoreError::NoStore { location: self.location.clone() }),
            // Ignore other errors: these credentials may not be allowed to check the bucket.
            _ => {
                self.bucket_is_there.store(true, Ordering::Relaxed);
                Ok(())
            }
        }
    }

    async fn stat_now(&self, key: &Key) -> Result<ObjectMeta, StoreError> {
        let head = self.head(key).await?;
        let Some(size) = head.content_length().and_then(|bytes| u64::try_from(bytes).ok()) else {
            return Err(errors::unsound(self.asked(key.as_str(), "look at"), "an object without a length"));
        };
        self.classes.saw(key, &head);
        Ok(ObjectMeta { key: key.clone(), size, modified: head.last_modified().map(timestamp) })
    }

    async fn list_now(&self, prefix: &str) -> Result<Vec<ObjectMeta>, StoreError> {
        check_prefix(prefix)?;
        let below = format!("{}{prefix}", self.options.prefix);
        let asked = self.asked(if prefix.is_empty() { "objects" } else { prefix }, "list");
        let mut found: Vec<ObjectMeta> = Vec::new();
        let mut warm = Vec::new();
        let mut pages = Pages::default();
        let mut token = None;
        loop {
            let request = self
                .client()
                .await?
                .list_objects_v2()
                .bucket(&self.options.bucket)
                .prefix(&below)
                .encoding_type(EncodingType::Url)
                .set_continuation_token(token);
            let page = self.answer(asked, request.send()).await?;
            let is_encoded = page.encoding_type() == Some(&EncodingType::Url);
            for object in page.contents() {
                let Some(meta) = self.meta(object, prefix, is_encoded) else { continue };
                if !object.storage_class().is_some_and(|class| is_doubtful(class.as_str())) {
                    warm.push(meta.key.as_str().to_owned());
                }
                self.note_bill(&meta, object.storage_class().map(|class| class.as_str()));
                found.push(meta);
            }
            if !page.is_truncated().unwrap_or(false) {
                break;
            }
            token = page.next_continuation_token().map(str::to_owned);
            if pages.is_due(found.len()) {
                sort(&mut found);
            }
            pages.turn(token.as_deref(), found.len()).map_err(|why| errors::unsound(asked, why))?;
        }
        self.classes.listed(prefix, warm);
        sort(&mut found);
        Ok(found)
    }

    /// The first page of names below the prefix, including those that are not valid repository keys.
    pub fn first_names(&self) -> StoreFuture<'_, Vec<String>> {
        Box::pin(async move {
            let request = self.client().await?.list_objects_v2().bucket(&self.options.bucket);
            let request = request.prefix(&self.options.prefix).encoding_type(EncodingType::Url);
            let page = self.answer(self.asked("objects", "list"), request.send()).await?;
            let names = page.contents().iter().filter_map(|object| {
                let name = decode(object.key()?).unwrap_or_else(|| object.key().unwrap_or_default().into());
                Some(name.strip_prefix(&self.options.prefix)?.to_owned())
            });
            Ok(names.filter(|name| !name.is_empty()).collect())
        })
    }

    /// An object from a listing, if it can be one of ours.
    fn meta(&self, object: &Object, prefix: &str, is_encoded: bool) -> Option<ObjectMeta> {
        Some(ObjectMeta {
            key: self.key_of(object.key()?, prefix, is_encoded)?,
            size: u64::try_from(object.size()?).ok()?,
            modified: object.last_modified().map(timestamp),
        })
    }

    /// The key of an entry in a listing below `prefix`, if it can be one of ours.
    fn key_of(&self, text: &str, prefix: &str, is_encoded: bool) -> Option<Key> {
        let decoded = if is_encoded { decode(text)? } else { text.to_owned() };
        let key = Key::new(decoded.strip_prefix(&self.options.prefix)?).ok()?;
        let is_folder = prefix.is_empty() || prefix.ends_with('/');
        let fits = if is_folder { key.as_str().starts_with(prefix) } else { key.as_str() == prefix };
        (fits && !key.is_litter()).then_some(key)
    }

    async fn delete_now(&self, key: &Key) -> Result<(), StoreError> {
        let request = request!(self, delete_object, key);
        match self.answer(self.asked(key.as_str(), "delete"), request.send()).await {
            Ok(_) | Err(StoreError::NotFound { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Whether the cause of this error is given only in the response body.
fn is_unexplained(error: &StoreError) -> bool {
    match error {
        StoreError::Service { code, .. } => &**code == "HTTP 400",
        error => matches!(error, StoreError::Denied { .. }),
    }
}

/// The maximum S3 object size: 50 TB.
const OBJECT_MAX_BYTES: u64 = 50 << 40;

/// Parses `bytes 3-6/10` to the first byte, the last byte and the size, which may be `*`.
fn parse_content_range(text: &str) -> Option<(u64, u64, Option<u64>)> {
    let (range, total) = text.trim().strip_prefix("bytes")?.trim_start().split_once('/')?;
    let (first, last) = range.split_once('-')?;
    let total = if total == "*" { None } else { Some(total.parse().ok()?) };
    Some((first.parse().ok()?, last.parse().ok()?, total))
}

fn length(object: &GetObjectOutput) -> Option<u64> {
    object.content_length().and_then(|bytes| u64::try_from(bytes).ok())
}

fn timestamp(time: &DateTime) -> Timestamp {
    Timestamp { seconds: time.secs(), nanos: time.subsec_nanos().min(999_999_999) }
}

impl Store for S3Store {
    fn location(&self) -> String {
        self.location.clone()
    }

    fn prepare(&self) -> Option<StoreFuture<'_, ()>> {
        Some(Box::pin(async { self.signed_in().await.map(drop) }))
    }

    fn vault(&self) -> Option<&dyn Vault> {
        Some(self)
    }

    fn archive(&self) -> Option<&dyn Archive> {
        Some(self)
    }

    fn create<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(self.create_now(key, body))
    }

    fn put<'a>(&'a self, key: &'a Key, body: Bytes) -> StoreFuture<'a, ()> {
        Box::pin(self.write(key, body, false))
    }

    fn get_bounded<'a>(&'a self, key: &'a Key, max_bytes: u64) -> StoreFuture<'a, Bytes> {
        Box::pin(self.get_now(key, None, max_bytes))
    }

    fn get_range<'a>(&'a self, key: &'a Key, range: Range<u64>) -> StoreFuture<'a, Bytes> {
        Box::pin(self.get_range_now(key, None, range))
    }

    fn stat<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ObjectMeta> {
        Box::pin(self.stat_now(key))
    }

    fn list<'a>(&'a self, prefix: &'a str) -> StoreFuture<'a, Vec<ObjectMeta>> {
        Box::pin(self.list_now(prefix))
    }

    fn folders<'a>(&'a self, prefix: &'a str) -> Option<StoreFuture<'a, BTreeSet<String>>> {
        Some(Box::pin(self.folders_now(prefix)))
    }

    fn delete<'a>(&'a self, key: &'a Key) -> StoreFuture<'a, ()> {
        Box::pin(self.delete_now(key))
    }

    fn delete_batch<'a>(&'a self, keys: &'a [Key]) -> Option<StoreFuture<'a, ()>> {
        Some(Box::pin(self.delete_objects(keys)))
    }
}

#[cfg(test)]
impl S3Store {
    fn with_timeout(mut self, timeout: std::time::Duration) -> Self {
        self.options.timeout = timeout;
        self
    }

    /// Renews locks once less than `left` remains.
    pub fn renewed_below(mut self, left: std::time::Duration) -> Self {
        self.options.lock.iter_mut().for_each(|lock| lock.renew_below = left);
        self
    }

    fn with_clock(mut self, clock: Arc<dyn Clock>) -> Self {
        self.clock = clock;
        self
    }
}

#[cfg(test)]
pub(crate) mod tests;
