//! Fetches sidecars, and repairs objects that are read whole.

use bytes::Bytes;

use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::Key;
use crate::store::side;
use crate::store::side::file::SideFile;
use crate::store::side::layout::Layout;

impl Client {
    /// What can be read of the sidecar of the object `key`, which has at most `max_bytes`; `None` if it has none.
    pub fn get_side(&self, key: &Key, max_bytes: u64) -> Result<Option<Bytes>, StoreError> {
        side::key_of(key).map_or(Ok(None), |side| self.get_remains(&side, Layout::file_max_bytes(max_bytes)))
    }

    /// Repairs the object `key` in memory, and returns the first result that `accept` takes. Replicas are damaged in
    /// different places, so each copy of the object is tried with each copy of its sidecar.
    pub fn get_mended<T>(
        &self,
        key: &Key,
        max_bytes: u64,
        accept: impl Fn(&Bytes) -> Option<T>,
    ) -> Result<Option<T>, StoreError> {
        let Some((side_key, side)) = side::key_of(key).zip(self.get_side(key, max_bytes)?) else {
            return Ok(None);
        };
        let mut sides = vec![side];
        self.each_copy(&side_key, Layout::file_max_bytes(max_bytes), |copy| {
            sides.extend((!sides.contains(&copy)).then_some(copy));
            false
        });
        let mend = |damaged: Bytes| {
            let usable = sides.iter().filter_map(SideFile::parse);
            usable
                .filter(|side| side.layout.object_bytes <= max_bytes)
                .find_map(|side| accept(&side.mend(&damaged)?))
        };
        let mut found = mend(self.get_remains(key, max_bytes)?.unwrap_or_default());
        if found.is_none() {
            self.each_copy(key, max_bytes, |copy| {
                found = mend(copy);
                found.is_some()
            });
        }
        Ok(found)
    }
}
