//! Detects the vendor of an S3 server, because each has its own format for permissions.

use aws_sdk_s3::config::http::HttpResponse;

use crate::store::StoreFuture;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::kind::ObjectKind;
use crate::store::s3::transfer::await_response_start;
use crate::store::s3::{S3Store, errors};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum S3Vendor {
    Amazon,
    Minio,
    Ceph,
    Garage,
    Backblaze,
    Cloudflare,
    Google,
}

const DOMAINS: [(&str, S3Vendor); 4] = [
    ("amazonaws.com", S3Vendor::Amazon),
    ("backblazeb2.com", S3Vendor::Backblaze),
    ("r2.cloudflarestorage.com", S3Vendor::Cloudflare),
    ("storage.googleapis.com", S3Vendor::Google),
];

/// Detects the vendor from the response for a missing object. A proxy replaces the `Server` header, but not the
/// request id headers.
fn from_response(response: &HttpResponse) -> Option<S3Vendor> {
    let header = |name: &str| response.headers().get(name).unwrap_or_default();
    let (server, request_id, host_id) = (header("server"), header("x-amz-request-id"), header("x-amz-id-2"));
    let is_hex =
        |text: &str, digits: usize| text.len() == digits && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    let body = String::from_utf8_lossy(response.body().bytes().unwrap_or_default());
    match () {
        () if server.starts_with("MinIO") || is_hex(request_id, 16) && is_hex(host_id, 64) => {
            Some(S3Vendor::Minio)
        }
        () if server.starts_with("Ceph")
            || request_id.starts_with("tx0") && request_id.split('-').count() >= 4 =>
        {
            Some(S3Vendor::Ceph)
        }
        () if request_id.is_empty() && body.contains("</Resource><Region>") => Some(S3Vendor::Garage),
        () => None,
    }
}

impl S3Store {
    /// `None` for any other server. Sends a request only if the endpoint does not identify the vendor.
    pub fn vendor(&self) -> StoreFuture<'_, Option<S3Vendor>> {
        Box::pin(async move {
            let by_domain = DOMAINS
                .iter()
                .find(|(domain, _)| self.options.endpoint.is_none() || self.options.is_in_domain(domain));
            if let Some((_, vendor)) = by_domain {
                return Ok(Some(*vendor));
            }
            let key = ObjectKey::new(format!("{}none", ObjectKind::Probe.prefix()))?;
            let context = self.context(key.as_str(), "read");
            match await_response_start(
                request!(self, get_object, &key).send(),
                self.options.response_timeout(),
            )
            .await
            {
                Ok(Ok(_)) => Ok(None),
                Ok(Err(error)) => {
                    error.raw_response().map(from_response).ok_or_else(|| self.convert_error(context, &error))
                }
                Err(broken) => Err(errors::from_transfer_error(context, broken, u64::MAX)),
            }
        })
    }

    /// The user who owns the bucket, and the bucket's policy if it has one. Only that user may ask.
    pub fn owner_and_policy(&self) -> StoreFuture<'_, (String, Option<String>)> {
        Box::pin(async move {
            let (client, bucket) = (self.client().await?, &self.options.bucket);
            let context = self.context("the bucket's owner and policy", "query");
            let acl = self.await_response(context, client.get_bucket_acl().bucket(bucket).send()).await?;
            let owner = acl
                .owner
                .and_then(|owner| owner.id)
                .ok_or_else(|| errors::protocol_violation(context, "no owner"))?;
            match self.await_response(context, client.get_bucket_policy().bucket(bucket).send()).await {
                Ok(found) => Ok((owner, found.policy)),
                Err(StoreError::Service { code, .. }) if &*code == "NoSuchBucketPolicy" => Ok((owner, None)),
                Err(error) => Err(error),
            }
        })
    }
}
