//! Allocates ports for servers that cannot choose their own.
//!
//! A port that the kernel chose and the test released may go to any other socket before the server binds it.
//! These ports are below the kernel's ephemeral range, and each is handed out once.

use std::net::UdpSocket;
use std::sync::Mutex;

pub fn free_port() -> u16 {
    // Holding the UDP port of the same number claims it, also against other runs of the tests.
    static CLAIMS: Mutex<Vec<UdpSocket>> = Mutex::new(Vec::new());
    // A probe listener could be inherited by a child process that another thread is starting.
    let used = ["tcp", "tcp6"]
        .map(|table| std::fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default())
        .concat();
    let claim = |port: &u16| {
        let claimed = UdpSocket::bind(("127.0.0.1", *port)).map(|socket| CLAIMS.lock().unwrap().push(socket));
        claimed.is_ok() && !used.contains(&format!(":{port:04X} "))
    };
    (20_000..22_000).find(claim).expect("no port is free")
}
