//! Lists the folders below a prefix, without the objects in them.

use std::collections::BTreeSet;

use aws_sdk_s3::types::EncodingType;

use crate::store::error::StoreError;
use crate::store::key::check_prefix;
use crate::store::s3::options::decode;
use crate::store::s3::pagination::PaginationGuard;
use crate::store::s3::{S3Store, errors};

impl S3Store {
    pub(super) async fn list_folders(&self, prefix: &str) -> Result<BTreeSet<String>, StoreError> {
        check_prefix(prefix)?;
        let (full_prefix, context) =
            (format!("{}{prefix}", self.options.prefix), self.context(prefix, "list"));
        let (mut names, mut pagination, mut token) = (BTreeSet::new(), PaginationGuard::default(), None);
        loop {
            let request =
                self.client().await?.list_objects_v2().bucket(&self.options.bucket).prefix(&full_prefix);
            let request =
                request.delimiter("/").encoding_type(EncodingType::Url).set_continuation_token(token);
            let page = self.await_response(context, request.send()).await?;
            let is_encoded = page.encoding_type() == Some(&EncodingType::Url);
            let folder_of = |text: &str| {
                let path = if is_encoded { decode(text)? } else { text.to_owned() };
                let (name, _) = path.strip_prefix(&full_prefix)?.split_once('/')?;
                check_prefix(&format!("{prefix}{name}/")).ok().map(|()| name.to_owned())
            };
            // A server that ignores the delimiter lists the objects instead.
            let objects = page.contents().iter().filter_map(|object| object.key());
            let folders = page.common_prefixes().iter().filter_map(|folder| folder.prefix());
            names.extend(folders.chain(objects).filter_map(folder_of));
            if !page.is_truncated().unwrap_or(false) {
                return Ok(names);
            }
            token = page.next_continuation_token().map(str::to_owned);
            pagination
                .next_page(token.as_deref(), names.len())
                .map_err(|why| errors::protocol_violation(context, why))?;
        }
    }
}
