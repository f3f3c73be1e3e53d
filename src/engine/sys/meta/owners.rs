//! Names and ids of users and groups, each looked up only once in the system's databases.
//!
//! This uses the C library, because users may come from LDAP or systemd as well as from `/etc/passwd`.

use std::collections::HashMap;
use std::ffi::{CStr, CString, c_char, c_int};
use std::hash::Hash;
use std::mem::MaybeUninit;
use std::ptr;
use std::sync::{Arc, PoisonError, RwLock};

/// Initial size of the buffer for an entry.
const BUFFER_INITIAL_BYTES: usize = 2048;
/// Maximum entry size, generous enough for huge groups. A longer entry counts as missing.
const BUFFER_MAX_BYTES: usize = 16 << 20;

/// A thread-safe cache of user and group names and ids.
#[derive(Debug, Default)]
pub struct OwnerCache {
    users: NssCache<u32, Arc<str>>,
    groups: NssCache<u32, Arc<str>>,
    uids: NssCache<String, u32>,
    gids: NssCache<String, u32>,
}

/// An account that programs can run as.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserAccount {
    pub uid: u32,
    pub gid: u32,
    /// The home directory; empty if it is unset or not valid UTF-8.
    pub home: String,
}

impl OwnerCache {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn user_name(&self, uid: u32) -> Option<Arc<str>> {
        self.users.get(uid, || lookup_user_name(uid))
    }

    pub fn group_name(&self, gid: u32) -> Option<Arc<str>> {
        self.groups.get(gid, || lookup_group_name(gid))
    }

    /// The id of the user `name`, if there is one here.
    pub fn uid_of(&self, name: &str) -> Option<u32> {
        self.uids.get(name.to_owned(), || lookup_uid(name))
    }

    /// The id of the group `name`, if there is one here.
    pub fn gid_of(&self, name: &str) -> Option<u32> {
        self.gids.get(name.to_owned(), || lookup_gid(name))
    }
}

#[derive(Debug)]
struct NssCache<K, V>(RwLock<HashMap<K, Option<V>>>);

impl<K, V> Default for NssCache<K, V> {
    fn default() -> Self {
        Self(RwLock::default())
    }
}

impl<K: Eq + Hash, V: Clone> NssCache<K, V> {
    fn get(&self, key: K, look_up: impl FnOnce() -> Option<V>) -> Option<V> {
        // The map stays valid even if a thread panicked, because entries are inserted in one step.
        if let Some(cached) = self.0.read().unwrap_or_else(PoisonError::into_inner).get(&key) {
            return cached.clone();
        }
        let value = look_up();
        self.0.write().unwrap_or_else(PoisonError::into_inner).insert(key, value.clone());
        value
    }
}

/// A `get…_r` function of the C library: it looks up a `K` and fills in an `E`.
type GetEntry<K, E> = unsafe extern "C" fn(K, *mut E, *mut c_char, usize, *mut *mut E) -> c_int;

/// Calls `get` with growing buffers; `None` if there is no entry or the lookup fails. The strings of the
/// entry live until `read` returns.
///
/// # Safety
/// `get` is a `get…_r` function, and `key` is an id or points to a NUL-terminated string.
unsafe fn look_up<K: Copy, E, T>(get: GetEntry<K, E>, key: K, read: fn(&E) -> Option<T>) -> Option<T> {
    let mut buffer: Vec<c_char> = vec![0; BUFFER_INITIAL_BYTES];
    loop {
        let (mut entry, mut result) = (MaybeUninit::<E>::zeroed(), ptr::null_mut());
        // SAFETY: the caller vouches for `key`, the other pointers are to live locals, and the length fits.
        match unsafe { get(key, entry.as_mut_ptr(), buffer.as_mut_ptr(), buffer.len(), &mut result) } {
            // SAFETY: the call succeeded, so `result` is null or points to `entry`, which it has filled in.
            0 => return unsafe { result.as_ref() }.and_then(read),
            libc::ERANGE if buffer.len() < BUFFER_MAX_BYTES => {
                let new_len = buffer.len() * 4;
                buffer.resize(new_len, 0);
            }
            libc::EINTR => {}
            _ => return None,
        }
    }
}

/// The text of a C string.
///
/// # Safety
/// `text` is null or points to a NUL-terminated string that lives as long as this call.
unsafe fn text_of(text: *const c_char) -> Option<Arc<str>> {
    if text.is_null() {
        return None;
    }
    // SAFETY: not null, and NUL-terminated by this function's contract.
    unsafe { CStr::from_ptr(text) }.to_str().ok().map(Arc::from)
}

fn lookup_user_name(uid: u32) -> Option<Arc<str>> {
    // SAFETY: the key is an id, and the name is a string of the entry.
    unsafe { look_up(libc::getpwuid_r, uid, |entry| text_of(entry.pw_name)) }
}

fn lookup_group_name(gid: u32) -> Option<Arc<str>> {
    // SAFETY: the key is an id, and the name is a string of the entry.
    unsafe { look_up(libc::getgrgid_r, gid, |entry| text_of(entry.gr_name)) }
}

fn lookup_uid(name: &str) -> Option<u32> {
    account(name).map(|account| account.uid)
}

/// The account `name`, if there is one here; never cached.
pub fn account(name: &str) -> Option<UserAccount> {
    let name = CString::new(name).ok()?;
    let read = |entry: &libc::passwd| {
        // SAFETY: the directory is a string of the entry.
        let home = unsafe { text_of(entry.pw_dir) };
        let home = home.map(|home| home.to_string()).unwrap_or_default();
        Some(UserAccount { uid: entry.pw_uid, gid: entry.pw_gid, home })
    };
    // SAFETY: `name` is NUL-terminated, and outlives the call.
    unsafe { look_up(libc::getpwnam_r, name.as_ptr(), read) }
}

fn lookup_gid(name: &str) -> Option<u32> {
    let name = CString::new(name).ok()?;
    // SAFETY: `name` is NUL-terminated, and outlives the call.
    unsafe { look_up(libc::getgrnam_r, name.as_ptr(), |entry| Some(entry.gr_gid)) }
}

#[cfg(test)]
mod tests {
    use super::{OwnerCache, account};

    #[test]
    fn root_has_a_name_both_ways_and_strangers_have_none() {
        let owners = OwnerCache::new();
        for _ in 0..2 {
            assert_eq!(owners.user_name(0).as_deref(), Some("root"));
            assert_eq!(owners.uid_of("root"), Some(0));
            assert_eq!(owners.group_name(0).as_deref().and_then(|name| owners.gid_of(name)), Some(0));
            assert_eq!(owners.user_name(3_999_999_999), None);
            assert_eq!(owners.gid_of("no such group \0"), None);
            assert_eq!(owners.uid_of("no such user"), None);
            let root = account("root").unwrap();
            assert_eq!((root.uid, root.gid, root.home.as_str()), (0, 0, "/root"));
        }
    }
}
