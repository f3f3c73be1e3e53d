//! The shared web server for metrics, `browse` and answer links.
//!
//! No client can block another. Each connection has its own task and deadline. If there are too many, the oldest is
//! evicted: rejecting the newest would let idle clients occupy the server. Connections that are held for a known client
//! are never evicted.
//!
//! It speaks plain HTTP; for TLS or a password, put a proxy in front of it.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use engine::base::monitor::Interrupt;
use engine::sys::parallel::lock;
use http_body_util::Full;
use hyper::body::{Body, Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

/// How long the head of a request may take to arrive; the whole exchange gets twice as long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
const CONNECTIONS_MAX: usize = 128;
const HEAD_MAX_BYTES: usize = 64 << 10;
/// How often to check for an interrupt.
const INTERRUPT_POLL_INTERVAL: Duration = Duration::from_millis(200);

pub type WebResponse = Response<Full<Bytes>>;

/// Serves requests until it is interrupted.
pub fn serve<F: Future<Output = WebResponse> + Send + 'static>(
    listener: std::net::TcpListener,
    interrupt: &Interrupt,
    handler: impl Fn(Request<Incoming>) -> F + Clone + Send + 'static,
) -> io::Result<()> {
    serve_until(listener, interrupt, || false, move |request, _| handler(request))
}

/// Like [`serve`], with bodies of any kind. Once `is_done` returns true, it waits for held and released connections to
/// finish, then returns.
pub fn serve_until<F, B>(
    listener: std::net::TcpListener,
    interrupt: &Interrupt,
    is_done: impl Fn() -> bool,
    handler: impl Fn(Request<Incoming>, WebConnection) -> F + Clone + Send + 'static,
) -> io::Result<()>
where
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send + 'static,
{
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener)?;
        let mut connections: Vec<(WebConnection, JoinHandle<()>)> = Vec::new();
        while !interrupt.is_set() {
            let accepted = timeout(INTERRUPT_POLL_INTERVAL, listener.accept()).await;
            connections.retain(|(_, task)| !task.is_finished());
            if is_done()
                && connections.iter().all(|(one, _)| matches!(one.state(), ConnectionState::Anonymous(_)))
            {
                break;
            }
            let Ok(accepted) = accepted else { continue };
            let eviction_candidate = (0..connections.len()).map(|at| (connections[at].0.state(), at)).min();
            // `accept` fails when there are too many open files.
            if (accepted.is_err() || connections.len() >= CONNECTIONS_MAX)
                && let Some((_, at)) = eviction_candidate.filter(|(stage, _)| *stage != ConnectionState::Held)
            {
                let (_, oldest) = connections.swap_remove(at);
                oldest.abort();
                // Wait for the evicted task to end, which frees its file descriptor.
                let _ = oldest.await;
            } else if accepted.is_err() {
                sleep(INTERRUPT_POLL_INTERVAL).await;
            }
            let Ok((stream, peer)) = accepted else { continue };
            let Ok(local) = stream.local_addr() else { continue };
            let connection = WebConnection {
                peer,
                local,
                state: Arc::new(Mutex::new(ConnectionState::Anonymous(Instant::now()))),
            };
            connections.push((
                connection.clone(),
                tokio::spawn(serve_connection(stream, connection, handler.clone())),
            ));
        }
        Ok(())
    })
}

async fn serve_connection<F, B>(
    stream: TcpStream,
    connection: WebConnection,
    handler: impl Fn(Request<Incoming>, WebConnection) -> F,
) where
    F: Future<Output = Response<B>>,
    B: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + 'static,
{
    let handler_connection = connection.clone();
    let service = service_fn(move |request| {
        let response = handler(request, handler_connection.clone());
        async { Ok::<_, Infallible>(response.await) }
    });
    let mut server = http1::Builder::new();
    server.timer(TokioTimer::new()).header_read_timeout(REQUEST_TIMEOUT).max_buf_size(HEAD_MAX_BYTES);
    let mut serving =
        pin!(server.keep_alive(false).half_close(true).serve_connection(TokioIo::new(stream), service));
    // Clients that disconnect are ignored.
    while let Some(remaining) = connection.time_left()
        && timeout(remaining, &mut serving).await.is_err()
    {}
}

/// Ordered by eviction priority: the smallest is evicted first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum ConnectionState {
    Anonymous(Instant),
    Released(Instant),
    Held,
}

#[derive(Clone, Debug)]
pub struct WebConnection {
    pub peer: SocketAddr,
    pub local: SocketAddr,
    state: Arc<Mutex<ConnectionState>>,
}

impl WebConnection {
    /// While it is held, a connection has no deadline and is never evicted. The caller limits their number.
    pub fn hold(&self) -> ConnectionGuard {
        *lock(&self.state) = ConnectionState::Held;
        ConnectionGuard(self.clone())
    }

    fn state(&self) -> ConnectionState {
        *lock(&self.state)
    }

    fn time_left(&self) -> Option<Duration> {
        match self.state() {
            ConnectionState::Anonymous(since) | ConnectionState::Released(since) => {
                (REQUEST_TIMEOUT * 2).checked_sub(since.elapsed())
            }
            ConnectionState::Held => Some(REQUEST_TIMEOUT),
        }
    }
}

pub struct ConnectionGuard(WebConnection);

impl Drop for ConnectionGuard {
    fn drop(&mut self) {
        *lock(&self.0.state) = ConnectionState::Released(Instant::now());
    }
}
