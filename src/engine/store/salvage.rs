//! Salvages a damaged object, skipping unreadable sectors and tolerating truncation.
//!
//! A disk may take seconds to give up on a sector, so a failed read is narrowed down in few steps.

use bytes::Bytes;

use crate::base::error_kind::ErrorKind;
use crate::base::limits::SECTOR_BYTES;
use crate::store::client::Client;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;

/// A range that fails is read again in parts of the largest of these sizes that divides it.
const PART_SIZES_BYTES: [u64; 3] = [1 << 20, 64 << 10, SECTOR_BYTES as u64];

impl Client {
    /// Fills `buffer` from `offset` in the object `key`, with zeros for all that is missing or unreadable.
    pub(crate) fn salvage_range(
        &self,
        key: &ObjectKey,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<(), StoreError> {
        buffer.fill(0);
        self.read_around_errors(key, offset, buffer).map(drop)
    }

    /// Returns whether anything could be read.
    fn read_around_errors(
        &self,
        key: &ObjectKey,
        offset: u64,
        buffer: &mut [u8],
    ) -> Result<bool, StoreError> {
        let end = offset + buffer.len() as u64;
        match self.get_range(key, offset..end) {
            Ok(bytes) => {
                buffer.copy_from_slice(&bytes);
                Ok(true)
            }
            Err(StoreError::ShortRead { .. }) => match self.stat(key)?.size {
                size if (offset + 1..end).contains(&size) => {
                    self.read_around_errors(key, offset, &mut buffer[..(size - offset) as usize])
                }
                _ => Ok(false),
            },
            Err(error) if error.is_unreadable() => self.read_in_parts(key, offset, buffer),
            Err(error) if error.kind() == ErrorKind::Damage => Ok(false),
            Err(error) => Err(error),
        }
    }

    fn read_in_parts(&self, key: &ObjectKey, offset: u64, buffer: &mut [u8]) -> Result<bool, StoreError> {
        let end = offset + buffer.len() as u64;
        let Some(step) = PART_SIZES_BYTES.into_iter().find(|step| (offset / step + 1) * step < end) else {
            return Ok(false);
        };
        let (mut position, mut has_read, mut is_in_bad_region) = (offset, false, false);
        while position < end {
            let part_end = end.min((position / step + 1) * step);
            // In a long run of bad sectors, try only one read per 64 KiB.
            let is_still_unreadable =
                is_in_bad_region && !self.read_around_errors(key, part_end - 1, &mut [0])?;
            let part = &mut buffer[(position - offset) as usize..(part_end - offset) as usize];
            let is_read = !is_still_unreadable && self.read_around_errors(key, position, part)?;
            is_in_bad_region = !is_read && part_end - position == PART_SIZES_BYTES[1];
            (position, has_read) = (part_end, has_read || is_read);
        }
        Ok(has_read)
    }

    /// The object `key`, with zeros for unreadable sectors; `None` if it is missing. One that is too long is cut off a
    /// byte after `max_bytes`, so that it cannot appear intact.
    pub(crate) fn salvage_object(
        &self,
        key: &ObjectKey,
        max_bytes: u64,
    ) -> Result<Option<Bytes>, StoreError> {
        match self.get_bounded(key, max_bytes) {
            Ok(body) => Ok(Some(body)),
            Err(StoreError::NotFound { .. }) => Ok(None),
            Err(error) if error.kind() == ErrorKind::Damage => {
                let size = match self.stat(key) {
                    Err(error) if error.affects_one_object() => return Ok(Some(Bytes::new())),
                    found => found?.size,
                };
                let mut body = vec![0; size.min(max_bytes.saturating_add(1)) as usize];
                self.read_around_errors(key, 0, &mut body).map(|_| Some(body.into()))
            }
            Err(error) => Err(error),
        }
    }
}
