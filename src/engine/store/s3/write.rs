//! Writes to a bucket.
//!
//! A create sends the condition `If-None-Match: *`. If the server rejects it (Backblaze B2 and Alibaba OSS
//! answer 501), the condition is omitted, which is safe for keys that are used once. Other servers ignore it
//! (older Ceph, Garage). On such servers a contested key is looked up first, which protects writers that do
//! not race. `init` tests whether racing writers are protected too, and records the result in the repository.
//!
//! A refusal comes after the whole body was sent, so it is remembered for the next process. The condition is then
//! omitted only for single-use keys: contested objects are small, and reveal when the server gains support.
//!
//! An unacknowledged write may still have succeeded. This module does not guess: the error says that the
//! outcome is unknown, and a retry recognises its own object by the contents.

use std::sync::atomic::Ordering;
use std::time::Duration;

use aws_sdk_s3::Client;
use aws_sdk_s3::operation::put_object::PutObjectOutput;
use aws_sdk_s3::types::{
    BucketLocationConstraint, CreateBucketConfiguration, Delete, ObjectIdentifier, ServerSideEncryption,
    StorageClass,
};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use crc_fast::CrcAlgorithm;

use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::LockCoverage;
use crate::store::s3::archive::may_need_warm_up;
use crate::store::s3::client::add_md5;
use crate::store::s3::options::ChecksumAlgorithm;
use crate::store::s3::transfer::{await_while_progressing, upload_stream};
use crate::store::s3::vault::{to_sdk_date, to_sdk_mode};
use crate::store::s3::{S3Store, errors};
use crate::store::vault::ObjectRetention;
use crate::sys::file::{remove_if_present, write_json};

/// The largest object that a single request may write: 5 GiB.
const PUT_MAX_BYTES: u64 = 5 << 30;
/// Maximum retries after a write collides with another at the server.
const CONFLICT_RETRIES_MAX: u32 = 6;

pub(super) struct PutRequest {
    pub body: Bytes,
    /// True for a create-only write.
    pub is_conditional: bool,
    /// A CRC-32 to send instead of the one computed from the body.
    pub checksum: Option<String>,
    pub retention: Option<ObjectRetention>,
}

impl S3Store {
    pub(super) async fn create_object(&self, key: &ObjectKey, body: Bytes) -> Result<(), StoreError> {
        let mut backoff = Duration::from_millis(20);
        let mut conflicts = 0;
        let marker = self.options.no_conditional_marker.as_deref();
        let was_refused = marker.is_some_and(|file| file.exists());
        let mut omits_condition = was_refused && !key.is_contested();
        loop {
            let is_conditional = !omits_condition && !self.rejects_conditional_writes.load(Ordering::Relaxed);
            match self.write(key, body.clone(), is_conditional).await {
                Err(error) if is_conditional && errors::is_not_implemented(&error) => {
                    self.rejects_conditional_writes.store(true, Ordering::Relaxed);
                }
                Err(StoreError::Service { code, .. })
                    if conflicts < CONFLICT_RETRIES_MAX
                        && matches!(&*code, "ConditionalRequestConflict" | "OperationAborted") =>
                {
                    conflicts += 1;
                    tokio::time::sleep(backoff).await;
                    backoff *= 2;
                }
                // The bucket policy may have changed to require the condition.
                Err(StoreError::Denied { .. }) if omits_condition => omits_condition = false,
                Ok(()) if is_conditional == was_refused => {
                    // A stale marker file only costs requests.
                    let _ = marker.map(|file| {
                        if is_conditional {
                            remove_if_present(file)
                        } else {
                            write_json(file, &"no conditional writes")
                        }
                    });
                    return Ok(());
                }
                outcome => return outcome,
            }
        }
    }

    pub(super) async fn write(
        &self,
        key: &ObjectKey,
        body: Bytes,
        is_conditional: bool,
    ) -> Result<(), StoreError> {
        let size = body.len() as u64;
        if size > PUT_MAX_BYTES {
            let (location, key) = (self.location.clone(), key.to_string());
            return Err(StoreError::TooLarge { location, key, size, max: PUT_MAX_BYTES });
        }
        let mut retention = self.retention_of(key);
        let upload = |retention| PutRequest { body: body.clone(), is_conditional, checksum: None, retention };
        let mut written = self.send_put(key, upload(retention)).await;
        if matches!(written, Err(StoreError::Denied { .. }))
            && retention.take_if(|_| key.kind().properties().locking == LockCoverage::IfAllowed).is_some()
        {
            // The next renewal of locks reports it.
            written = self.send_put(key, upload(None)).await;
        }
        written.map_err(|error| self.explain_refusal(error, retention))?;
        self.record_retention(key, retention);
        if self.options.storage_class_for(key).is_some_and(may_need_warm_up) {
            self.warm_keys.record_write(key);
        }
        Ok(())
    }

    pub(super) async fn send_put(
        &self,
        key: &ObjectKey,
        put: PutRequest,
    ) -> Result<PutObjectOutput, StoreError> {
        let context = self.context(key.as_str(), "write");
        // S3 requires a checksum for locked objects.
        let kind = self.options.checksum.or(put.retention.map(|_| ChecksumAlgorithm::Crc32));
        let explicit_checksum = put.checksum.map(|sum| (ChecksumAlgorithm::Crc32, sum));
        let checksum = explicit_checksum.or_else(|| kind.map(|kind| (kind, checksum_of(kind, &put.body))));
        let request = request!(self, put_object, key)
            // At most 5 GiB, so it fits in an `i64`.
            .content_length(put.body.len() as i64)
            .set_storage_class(self.options.storage_class_for(key).map(StorageClass::from))
            .set_server_side_encryption(self.options.sse.as_deref().map(ServerSideEncryption::from))
            .set_ssekms_key_id(self.options.sse_kms_key.clone())
            .set_object_lock_mode(put.retention.map(|retention| to_sdk_mode(retention.mode)))
            .set_object_lock_retain_until_date(put.retention.map(|retention| to_sdk_date(retention.until)))
            .set_if_none_match(put.is_conditional.then(|| "*".to_owned()));
        let (request, algorithm) = match checksum {
            Some((ChecksumAlgorithm::Crc32, sum)) => (request.checksum_crc32(sum), Some("CRC32")),
            Some((ChecksumAlgorithm::Crc32c, sum)) => (request.checksum_crc32_c(sum), Some("CRC32C")),
            Some((ChecksumAlgorithm::Crc64Nvme, sum)) => {
                (request.checksum_crc64_nvme(sum), Some("CRC64NVME"))
            }
            None => (request, None),
        };
        let (stream, progress) = upload_stream(put.body, &self.counters);
        let request =
            request.body(stream).customize().disable_payload_signing().mutate_request(move |request| {
                if let Some(algorithm) = algorithm {
                    // In addition to the checksum, S3 requires this for locked uploads.
                    request.headers_mut().insert("x-amz-sdk-checksum-algorithm", algorithm);
                }
            });
        // An upload also makes no progress while the server prepares its response.
        let stall_timeout = self.options.transfer_timeout().max(self.options.response_timeout());
        match await_while_progressing(request.send(), &progress, stall_timeout).await {
            Ok(Ok(done)) => Ok(done),
            Ok(Err(error)) => Err(self.convert_error(context, &error)),
            Err(broken) => Err(errors::from_transfer_error(context, broken, u64::MAX)),
        }
    }

    /// Deletes `keys` with one request. Fails unless the server confirms every key.
    pub(super) async fn delete_objects(&self, keys: &[ObjectKey]) -> Result<(), StoreError> {
        let context = self.context("objects", "delete");
        let objects = keys.iter().flat_map(|key| ObjectIdentifier::builder().key(self.path(key)).build());
        let delete = Delete::builder().set_objects(Some(objects.collect())).build().ok();
        let request = self.client().await?.delete_objects().bucket(&self.options.bucket).set_delete(delete);
        let response =
            self.await_response(context, request.customize().mutate_request(add_md5).send()).await?;
        let is_complete = response.errors().is_empty() && response.deleted().len() == keys.len();
        if is_complete { Ok(()) } else { Err(errors::protocol_violation(context, "an incomplete deletion")) }
    }

    /// Creates the bucket unless it exists.
    pub(super) async fn ensure_bucket(&self, client: &Client) -> Result<(), StoreError> {
        let bucket = &self.options.bucket;
        let context = self.context(bucket, "access the bucket");
        match self.await_response(context, client.head_bucket().bucket(bucket).send()).await {
            Err(StoreError::NotFound { .. } | StoreError::NoStore { .. }) => {}
            // Credentials that cannot check the bucket may still write to it. If not, the write will fail.
            Ok(_) | Err(StoreError::Denied { .. }) => return Ok(()),
            Err(error) => return Err(error),
        }
        let region = client.config().region().map(|region| region.as_ref().to_owned());
        let non_default_region = region.filter(|region| region != "us-east-1");
        let location = non_default_region.map(|region| {
            let constraint = BucketLocationConstraint::from(region.as_str());
            CreateBucketConfiguration::builder().location_constraint(constraint).build()
        });
        // A bucket for locked objects is created with locking: not every server can enable it later.
        let object_lock_enabled = self.options.lock.map(|_| true);
        let request = client
            .create_bucket()
            .bucket(bucket)
            .set_object_lock_enabled_for_bucket(object_lock_enabled)
            .set_create_bucket_configuration(location);
        match self.await_response(self.context(bucket, "create the bucket"), request.send()).await {
            Ok(_) => Ok(()),
            Err(StoreError::Service { code, .. }) if &*code == "BucketAlreadyOwnedByYou" => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// The checksum of `body` in header format: big-endian, in base64.
fn checksum_of(kind: ChecksumAlgorithm, body: &[u8]) -> String {
    let (algorithm, bytes) = match kind {
        ChecksumAlgorithm::Crc32 => (CrcAlgorithm::Crc32IsoHdlc, 4),
        ChecksumAlgorithm::Crc32c => (CrcAlgorithm::Crc32Iscsi, 4),
        ChecksumAlgorithm::Crc64Nvme => (CrcAlgorithm::Crc64Nvme, 8),
    };
    STANDARD.encode(&crc_fast::checksum(algorithm, body).to_be_bytes()[8 - bytes..])
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_checksum_is_that_of_the_catalogue() {
        // The check value of CRC-32 over "123456789", in base64.
        assert_eq!(super::checksum_of(super::ChecksumAlgorithm::Crc32, b"123456789"), "y/Q5Jg==");
    }
}
