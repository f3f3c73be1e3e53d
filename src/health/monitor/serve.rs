//! A web server for Prometheus that recomputes the metrics on each request.
//!
//! It answers one request after another. For TLS or a password, put a proxy in front of it.

use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use crate::base::monitor::Interrupt;

/// Polling interval for new connections.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// How long a client may take to send its request, or to receive the response.
const CLIENT_LIMIT: Duration = Duration::from_secs(3);
const REQUEST_MAX_BYTES: usize = 16 << 10;

/// Serves the output of `make` at /metrics until it is interrupted; `ready` gets the address.
pub fn serve(
    address: SocketAddr,
    content_type: &str,
    interrupt: &Interrupt,
    ready: impl FnOnce(SocketAddr),
    mut make: impl FnMut() -> Result<String, String>,
) -> io::Result<()> {
    let listener = TcpListener::bind(address)?;
    listener.set_nonblocking(true)?;
    ready(listener.local_addr()?);
    while !interrupt.is_set() {
        match listener.accept() {
            // Clients that disconnect are ignored.
            Ok((stream, _)) => drop(answer(stream, content_type, &mut make)),
            Err(_) => thread::sleep(LOOK_EVERY),
        }
    }
    Ok(())
}

fn answer(
    mut stream: TcpStream,
    content_type: &str,
    make: &mut impl FnMut() -> Result<String, String>,
) -> io::Result<()> {
    stream.set_nonblocking(false)?;
    stream.set_read_timeout(Some(CLIENT_LIMIT))?;
    stream.set_write_timeout(Some(CLIENT_LIMIT))?;
    let mut request = Vec::new();
    let mut buffer = [0; 1024];
    while !request.windows(4).any(|end| end == b"\r\n\r\n") {
        let length = stream.read(&mut buffer)?;
        if length == 0 || request.len() > REQUEST_MAX_BYTES {
            return Ok(());
        }
        request.extend_from_slice(&buffer[..length]);
    }
    let wants_metrics =
        [&b"GET /metrics "[..], b"GET /metrics?"].iter().any(|begin| request.starts_with(begin));
    let (status, body) = match wants_metrics.then(make) {
        Some(Ok(body)) => ("200 OK", body),
        Some(Err(why)) => ("500 Internal Server Error", format!("{why}\n")),
        None => ("404 Not Found", "the metrics are at /metrics\n".to_owned()),
    };
    let length = body.len();
    let head = format!("HTTP/1.1 {status}\r\ncontent-type: {content_type}\r\ncontent-length: {length}\r\n");
    stream.write_all(format!("{head}connection: close\r\n\r\n{body}").as_bytes())
}
