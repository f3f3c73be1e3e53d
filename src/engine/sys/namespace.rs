//! Enters the network namespace of another process, and makes a new one usable.

use std::fs::File;
use std::os::fd::{AsFd as _, AsRawFd as _};
use std::os::unix::net::UnixDatagram;
use std::path::PathBuf;

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::sys::error::{SysError, SysResult};

/// Moves the calling thread, and everything it spawns, into the network namespace of process `pid`. There is
/// no way back, so use this only on short-lived threads.
pub fn enter_network(pid: u32) -> SysResult<()> {
    let path = PathBuf::from(format!("/proc/{pid}/ns/net"));
    let file = File::open(&path).map_err(|error| SysError::at("open", &path, error))?;
    move_into_link_name_space(file.as_fd(), Some(LinkNameSpaceType::Network))
        .map_err(|error| SysError::at("enter the network namespace", &path, error))
}

/// Brings up the loopback interface in the calling thread's network namespace.
pub fn bring_up_loopback() -> SysResult<()> {
    let failed = |error| SysError::new("bring up", *b"the loopback interface", error);
    let socket = UnixDatagram::unbound().map_err(failed)?;
    // SAFETY: `ifreq` is plain data, for which zeros are valid.
    let mut request: libc::ifreq = unsafe { std::mem::zeroed() };
    request.ifr_name[..2].copy_from_slice(&[b'l' as _, b'o' as _]);
    request.ifr_ifru.ifru_flags = (libc::IFF_UP | libc::IFF_LOOPBACK | libc::IFF_RUNNING) as _;
    // SAFETY: the call only reads `request`, which outlives it.
    match unsafe { libc::ioctl(socket.as_raw_fd(), libc::SIOCSIFFLAGS as _, &raw const request) } {
        -1 => Err(failed(std::io::Error::last_os_error())),
        _ => Ok(()),
    }
}
