//! A machine-local lock that partly substitutes for a store's conditional writes.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::net::{SocketAddr, UnixListener};

use engine::base::error_kind::ErrorKind;
use engine::repo::open::Repository;
use engine::sys::error::SysError;

use crate::exit::Failure;

/// Keeps other processes on this machine from writing epoch records, on a store without conditional writes:
/// two writers would both believe they had won. The lock is an abstract socket, because that excludes other
/// users too and works on a full disk.
pub fn lock_epochs(repository: &Repository) -> Result<Option<UnixListener>, Failure> {
    if repository.config().has_exclusive_create() {
        return Ok(None);
    }
    let name = format!("lifeboat-epochs-{}", repository.id());
    match SocketAddr::from_abstract_name(&name).and_then(|address| UnixListener::bind_addr(&address)) {
        Ok(lock) => Ok(Some(lock)),
        Err(error) if error.kind() == std::io::ErrorKind::AddrInUse => {
            let text = "another process on this machine is pruning this repository or removing a key";
            Err(Failure::new(ErrorKind::Busy, text)
                .hint(format!("try again when it has finished; `ss -xlp | grep {name}` shows the process")))
        }
        Err(error) => Err(SysError::new("lock", name, error).into()),
    }
}
