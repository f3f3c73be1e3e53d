//! Fetches sidecars, and repairs objects that are read whole.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::sidecar;
use crate::store::sidecar::file::Sidecar;
use crate::store::sidecar::layout::ShardLayout;

impl Client {
    /// What can be read of the sidecar of the object `key`, which has at most `max_bytes`; `None` if it has none.
    pub(crate) fn get_sidecar(&self, key: &ObjectKey, max_bytes: u64) -> Result<Option<Bytes>, StoreError> {
        sidecar::key_of(key)
            .map_or(Ok(None), |sidecar| self.salvage_object(&sidecar, ShardLayout::file_max_bytes(max_bytes)))
    }

    /// Repairs the object `key` in memory, and returns the first result that `accept` takes. Replicas are damaged in
    /// different places, so each copy of the object is tried with each copy of its sidecar.
    pub(crate) fn get_repaired<T>(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
        accept: impl Fn(&Bytes) -> Option<T>,
    ) -> Result<Option<T>, StoreError> {
        let Some((sidecar_key, sidecar)) = sidecar::key_of(key).zip(self.get_sidecar(key, max_bytes)?) else {
            return Ok(None);
        };
        let mut sidecars = vec![sidecar];
        self.for_each_copy(&sidecar_key, ShardLayout::file_max_bytes(max_bytes), |copy| {
            sidecars.extend((!sidecars.contains(&copy)).then_some(copy));
            false
        });
        let repair = |damaged: Bytes| {
            let usable = sidecars.iter().filter_map(Sidecar::parse);
            usable
                .filter(|sidecar| sidecar.layout.object_bytes <= max_bytes)
                .find_map(|sidecar| accept(&sidecar.reconstruct(&damaged)?))
        };
        let mut repaired = repair(self.salvage_object(key, max_bytes)?.unwrap_or_default());
        if repaired.is_none() {
            self.for_each_copy(key, max_bytes, |copy| {
                repaired = repair(copy);
                repaired.is_some()
            });
        }
        Ok(repaired)
    }
}
