//! Serves the metrics for Prometheus, recomputed for each request.
//!
//! The calling thread only computes; `web` talks to the clients, so a slow client blocks no other.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::thread;

use crossbeam_channel::{Sender, unbounded};
use engine::base::monitor::Interrupt;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::{Method, Request, StatusCode};
use support::web::{self, WebResponse};
use tokio::sync::oneshot;

/// The channel on which a request receives the metrics or an error.
type MetricsReply = oneshot::Sender<Result<String, String>>;

/// Serves the output of `render` at /metrics until it is interrupted; `on_ready` gets the address.
pub fn serve(
    address: SocketAddr,
    content_type: &'static str,
    interrupt: &Interrupt,
    on_ready: impl FnOnce(SocketAddr),
    mut render: impl FnMut() -> Result<String, String>,
) -> io::Result<()> {
    let listener = TcpListener::bind(address)?;
    on_ready(listener.local_addr()?);
    let (request_sender, request_receiver) = unbounded::<MetricsReply>();
    let interrupt = interrupt.clone();
    let server = thread::spawn(move || {
        web::serve(listener, &interrupt, move |request| {
            handle_request(request, content_type, request_sender.clone())
        })
    });
    while let Ok(first) = request_receiver.recv() {
        // All waiting requests get the same response, so many requests cost no more than one.
        let waiting: Vec<MetricsReply> = request_receiver.try_iter().chain([first]).collect();
        let metrics = render();
        // The client may have disconnected.
        waiting.into_iter().for_each(|one| drop(one.send(metrics.clone())));
    }
    server.join().unwrap_or_else(|_| Err(io::Error::other("the server has failed")))
}

async fn handle_request(
    request: Request<Incoming>,
    content_type: &'static str,
    request_sender: Sender<MetricsReply>,
) -> WebResponse {
    let (status, body) = if request.method() == Method::GET && request.uri().path() == "/metrics" {
        let (reply_sender, reply_receiver) = oneshot::channel();
        // If this fails, so does the wait.
        let _ = request_sender.send(reply_sender);
        match reply_receiver.await.unwrap_or_else(|error| Err(error.to_string())) {
            Ok(metrics) => (StatusCode::OK, metrics),
            Err(why) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{why}\n")),
        }
    } else {
        (StatusCode::NOT_FOUND, "the metrics are at /metrics\n".to_owned())
    };
    let mut response = WebResponse::new(body.into());
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}
