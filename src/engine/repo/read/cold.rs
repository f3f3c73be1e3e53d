//! Packs in cold storage: finds them, and requests readable copies.

use std::sync::Arc;

use crate::base::ids::PackName;
use crate::pack::reader::pack_key;
use crate::repo::read::IndexedRepository;
use crate::store::archive::{ArchiveStatus, WarmUpRequest, archive_statuses, warm_up_all};
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

impl IndexedRepository {
    pub fn reports_archive_status(&self) -> bool {
        self.repository().client().store().cold_storage().is_some()
    }

    /// Whether each of `packs` is readable now. Sends no requests if the listing showed no archive class.
    pub fn archive_status(&self, packs: &[PackName]) -> Result<Vec<ArchiveStatus>, StoreError> {
        if !self.reports_archive_status() {
            return Ok(vec![ArchiveStatus::Warm; packs.len()]);
        }
        let client = self.repository().client();
        client.block_on(Box::pin(archive_statuses(Arc::clone(client.store()), keys(packs)?)))
    }

    /// Asks the store to make `packs` readable.
    pub(crate) fn warm_up(&self, packs: &[PackName], request: WarmUpRequest) -> Result<(), StoreError> {
        let client = self.repository().client();
        client.block_on(Box::pin(warm_up_all(Arc::clone(client.store()), keys(packs)?, request)))
    }
}

fn keys(packs: &[PackName]) -> Result<Vec<ObjectKey>, StoreError> {
    packs.iter().map(|pack| ObjectKey::new(pack_key(pack))).collect()
}
