//! Floor 3: the one web server, behind the metrics and the links by which people answer.
//!
//! No client can hold up another. Each connection has a task and a deadline of its own, and when there are
//! too many, the oldest gives way: turning away the newest would hand the server to whoever came first and
//! says nothing. It speaks plain HTTP; for TLS or a password, put a proxy in front of it.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::time::Duration;

use http_body_util::Full;
use hyper::body::{Bytes, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};

use crate::base::monitor::Interrupt;

/// How long the head of a request may take to arrive; the whole exchange gets twice as long.
const REQUEST_LIMIT: Duration = Duration::from_secs(20);
const CONNECTIONS_MAX: usize = 128;
const HEAD_MAX_BYTES: usize = 64 << 10;
/// How often to check for an interrupt.
const INTERRUPT_EVERY: Duration = Duration::from_millis(200);

pub type Answer = Response<Full<Bytes>>;

/// Answers requests until it is interrupted.
pub fn serve<F: Future<Output = Answer> + Send + 'static>(
    listener: std::net::TcpListener,
    interrupt: &Interrupt,
    answer: impl Fn(Request<Incoming>) -> F + Clone + Send + 'static,
) -> io::Result<()> {
    listener.set_nonblocking(true)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build()?;
    runtime.block_on(async {
        let listener = TcpListener::from_std(listener)?;
        let mut open: VecDeque<JoinHandle<()>> = VecDeque::new();
        while !interrupt.is_set() {
            let Ok(accepted) = timeout(INTERRUPT_EVERY, listener.accept()).await else { continue };
            open.retain(|connection| !connection.is_finished());
            // `accept` fails when there are too many open files.
            if (accepted.is_err() || open.len() >= CONNECTIONS_MAX)
                && let Some(oldest) = open.pop_front()
            {
                oldest.abort();
                // Its descriptor is free once it has ended.
                let _ = oldest.await;
            } else if accepted.is_err() {
                sleep(INTERRUPT_EVERY).await;
            }
            let Ok((stream, _)) = accepted else { continue };
            let answer = answer.clone();
            let service = service_fn(move |request| {
                let answered = answer(request);
                async { Ok::<_, Infallible>(answered.await) }
            });
            let mut server = http1::Builder::new();
            server.timer(TokioTimer::new()).header_read_timeout(REQUEST_LIMIT).max_buf_size(HEAD_MAX_BYTES);
            let connection =
                server.keep_alive(false).half_close(true).serve_connection(TokioIo::new(stream), service);
            // Clients that disconnect are ignored.
            open.push_back(tokio::spawn(async { drop(timeout(REQUEST_LIMIT * 2, connection).await) }));
        }
        Ok(())
    })
}
