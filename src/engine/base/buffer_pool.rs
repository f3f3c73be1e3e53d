//! A pool of large buffers.
//!
//! The kernel zeroes newly allocated pages, and reclaims them when they are freed. In a restore from an
//! object store, that took 30 % of the CPU time. So large buffers are recycled through a process-wide pool,
//! which also works when one thread fills a buffer and another frees it.

use std::sync::{Mutex, PoisonError};

use bytes::Bytes;

use crate::base::budget::MemoryBudget;

/// Smaller buffers are left to the allocator, which reuses them itself.
const BUFFER_MIN_BYTES: usize = 1 << 20;
const PAGE_BYTES: usize = 4096;
/// Number of size classes per power of two. Rounding up makes similar buffers interchangeable.
const CLASSES_PER_DOUBLING: usize = 4;

static POOL: BufferPool = BufferPool(Mutex::new(Vec::new()));

/// Unused buffers, oldest first.
struct BufferPool(Mutex<Vec<Vec<u8>>>);

impl BufferPool {
    /// The smallest buffer with room for `bytes`, unless more than half of it would be wasted. If none fits, the oldest is
    /// freed in exchange for the caller's new one, or the pool would collect a full set of every size.
    fn take(&self, bytes: usize) -> Option<Vec<u8>> {
        let mut buffers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fits = |buffer: &Vec<u8>| (bytes..=bytes.saturating_mul(2)).contains(&buffer.capacity());
        let fitting = (0..buffers.len()).filter(|index| fits(&buffers[*index]));
        let index = fitting.min_by_key(|index| buffers[*index].capacity()).unwrap_or(0);
        (!buffers.is_empty()).then(|| buffers.remove(index)).filter(fits)
    }

    fn release(&self, mut buffer: Vec<u8>) {
        let max_bytes = MemoryBudget::current().buffer_pool_bytes();
        if buffer.capacity() < BUFFER_MIN_BYTES || buffer.capacity() > max_bytes {
            return;
        }
        buffer.clear();
        let mut buffers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        buffers.push(buffer);
        // The oldest buffers are the least likely to fit current requests.
        while buffers.iter().map(Vec::capacity).sum::<usize>() > max_bytes {
            drop(buffers.remove(0));
        }
    }
}

/// An empty buffer with room for `bytes`.
pub(crate) fn take(bytes: usize) -> Vec<u8> {
    if bytes < BUFFER_MIN_BYTES {
        return Vec::with_capacity(bytes);
    }
    // Rounding up is free, because untouched pages use no memory.
    POOL.take(bytes).unwrap_or_else(|| Vec::with_capacity(size_class(bytes)))
}

/// `bytes`, rounded up to the next size class.
fn size_class(bytes: usize) -> usize {
    let step = bytes.checked_next_power_of_two().map_or(1, |power| power / 2 / CLASSES_PER_DOUBLING).max(1);
    bytes.checked_next_multiple_of(step).unwrap_or(bytes)
}

pub(crate) fn release(buffer: Vec<u8>) {
    POOL.release(buffer);
}

/// Empties `buffer` and pads it to the next page boundary, with room for `bytes` more; returns its length.
///
/// Large allocations begin 16 bytes into a page. Some processors (AMD's Zen 3) copy several times slower if the
/// destination's page offset is a few bytes above the source's, as in a copy from the page cache to such a buffer.
pub(crate) fn align(buffer: &mut Vec<u8>, bytes: usize) -> usize {
    buffer.clear();
    buffer.reserve(PAGE_BYTES + bytes);
    buffer.resize(buffer.as_ptr().addr().wrapping_neg() % PAGE_BYTES, 0);
    buffer.len()
}

/// Converts `buffer` to `Bytes`. The buffer returns to the pool when the last slice is dropped.
pub(crate) fn into_bytes(buffer: Vec<u8>) -> Bytes {
    if buffer.capacity() < BUFFER_MIN_BYTES {
        return Bytes::from(buffer);
    }
    Bytes::from_owner(PooledBuffer { buffer, pool: &POOL })
}

struct PooledBuffer {
    buffer: Vec<u8>,
    pool: &'static BufferPool,
}

impl AsRef<[u8]> for PooledBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.buffer
    }
}

impl Drop for PooledBuffer {
    fn drop(&mut self) {
        self.pool.release(std::mem::take(&mut self.buffer));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use bytes::Bytes;

    use super::{BUFFER_MIN_BYTES, BufferPool, MemoryBudget, PooledBuffer, into_bytes, size_class, take};

    fn kept(pool: &BufferPool) -> Vec<usize> {
        pool.0.lock().unwrap().iter().map(Vec::capacity).collect()
    }

    #[test]
    fn a_buffer_is_used_again_by_who_wants_about_its_size() {
        let pool = BufferPool(Mutex::default());
        for capacity in [8 << 20, 2 << 20, 3 << 20, 10] {
            pool.release(vec![7; capacity]);
        }
        assert_eq!(kept(&pool), [8 << 20, 2 << 20, 3 << 20], "small ones are not kept");
        let again = pool.take(2 << 20).unwrap();
        assert_eq!((again.len(), again.capacity()), (0, 2 << 20), "the smallest that fits, empty");
        assert_eq!(pool.take(2 << 20).unwrap().capacity(), 3 << 20);
        assert_eq!(kept(&pool), [8 << 20]);
    }

    #[test]
    fn a_request_that_no_buffer_fits_frees_the_oldest() {
        let pool = BufferPool(Mutex::default());
        for capacity in [8 << 20, 2 << 20, 3 << 20] {
            pool.release(vec![7; capacity]);
        }
        assert!(pool.take((8 << 20) + 1).is_none(), "none is long enough");
        assert!(pool.take(1 << 19).is_none(), "all would be wasted");
        assert_eq!(kept(&pool), [3 << 20]);
    }

    #[test]
    fn the_pool_keeps_no_more_than_its_bound() {
        let pool = BufferPool(Mutex::default());
        let max_bytes = MemoryBudget::current().buffer_pool_bytes();
        for number in 0..40 {
            pool.release(Vec::with_capacity((10 << 20) + number));
            assert!(kept(&pool).iter().sum::<usize>() <= max_bytes);
        }
        assert_eq!(kept(&pool).last(), Some(&((10 << 20) + 39)), "the newest stay");
        pool.release(Vec::with_capacity(max_bytes + 1));
        assert_eq!(kept(&pool).len(), 12);
    }

    #[test]
    fn lengths_are_rounded_up_by_a_quarter_at_most() {
        assert_eq!(size_class(32 << 20), 32 << 20);
        assert_eq!(size_class((32 << 20) + 1), 40 << 20);
        assert_eq!(size_class((39 << 20) + 9), 40 << 20);
        assert_eq!(size_class(usize::MAX), usize::MAX);
        for bytes in (BUFFER_MIN_BYTES..(80 << 20)).step_by(77_777) {
            assert!((bytes..=bytes + bytes / 4).contains(&size_class(bytes)), "{bytes}");
        }
    }

    #[test]
    fn shared_bytes_give_their_buffer_back_with_their_last_part() {
        static POOL: BufferPool = BufferPool(Mutex::new(Vec::new()));
        let bytes = Bytes::from_owner(PooledBuffer { buffer: vec![1; BUFFER_MIN_BYTES], pool: &POOL });
        let part = bytes.slice(5..9);
        drop(bytes);
        assert_eq!((kept(&POOL), &part[..]), (vec![], &[1; 4][..]), "a part is held");
        drop(part);
        assert_eq!(kept(&POOL), [BUFFER_MIN_BYTES]);
    }

    #[test]
    fn what_is_given_is_taken_again() {
        // Other tests use the pool of the process too, and may drive a buffer out.
        let is_taken_again = |_| {
            let buffer = take(5 << 20);
            let address = buffer.as_ptr();
            drop(into_bytes(buffer));
            let again = take(5 << 20);
            again.as_ptr() == address
        };
        assert!((0..100).any(is_taken_again));
    }
}
