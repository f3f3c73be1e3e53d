//! Sends readiness, keep-alive and status notifications to systemd (sd_notify(3)).
//!
//! Nothing is sent without a socket. Errors are ignored.

use std::os::linux::net::SocketAddrExt as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::PathBuf;

/// The connection to the service manager that started us.
#[derive(Debug)]
pub struct SystemdNotifier {
    socket: Option<(UnixDatagram, SocketAddr)>,
}

impl SystemdNotifier {
    /// `address` is the value of `NOTIFY_SOCKET`: a path, or `@` and an abstract name.
    pub fn new(address: Option<PathBuf>) -> Self {
        let socket = address.and_then(|path| {
            let socket_address = match path.as_os_str().as_bytes().split_first() {
                Some((b'@', name)) => SocketAddr::from_abstract_name(name),
                _ => SocketAddr::from_pathname(&path),
            };
            Some((UnixDatagram::unbound().ok()?, socket_address.ok()?))
        });
        Self { socket }
    }

    fn send(&self, message: &str) {
        if let Some((socket, address)) = &self.socket {
            // Only a notification for the service manager; the work continues without it.
            let _ = socket.send_to_addr(message.as_bytes(), address);
        }
    }

    pub fn ready(&self) {
        self.send("READY=1");
    }

    /// Resets the watchdog.
    pub fn keep_alive(&self) {
        self.send("WATCHDOG=1");
    }

    /// Reports the current activity in one line.
    pub fn status(&self, line: &str) {
        self.send(&format!("STATUS={}", line.replace('\n', " ")));
    }

    pub fn stopping(&self) {
        self.send("STOPPING=1");
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixDatagram;

    use super::SystemdNotifier;

    #[test]
    fn a_manager_is_told_and_without_one_nothing_happens() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("notify");
        let manager = UnixDatagram::bind(&path).unwrap();
        let service = SystemdNotifier::new(Some(path));
        service.ready();
        service.status("two\nlines");
        service.keep_alive();
        service.stopping();
        let mut buffer = [0; 100];
        for expected in ["READY=1", "STATUS=two lines", "WATCHDOG=1", "STOPPING=1"] {
            let length = manager.recv(&mut buffer).unwrap();
            assert_eq!(&buffer[..length], expected.as_bytes());
        }
        for none in [None, Some("/no/such/socket".into())] {
            SystemdNotifier::new(none).ready();
        }
    }
}
