//! Serves the site: gives each authorised request a thread and a time limit.
//!
//! Requests that may walk many trees have threads of their own, so they never hold up a folder. A download
//! gives its thread's permit back once it streams, and counts among the `transfer`s instead.

mod outlet;
mod response;
mod worker;

use std::io;
use std::net::TcpListener;
use std::sync::Arc;
use std::time::Duration;

use engine::base::monitor::Interrupt;
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::http::request::Parts;
use hyper::{Method, Request, StatusCode, Version};
use support::web::{self, Connection};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::access::Admission;
use crate::pages;
use crate::query::Query;
use crate::server::outlet::Caller;
use crate::server::response::Answer;
use crate::server::worker::Worker;
use crate::site::Site;
use crate::transfer::Transfers;
use crate::visit::{BUSY, Refusal};

const QUICK_THREADS: usize = 8;
const SLOW_THREADS: usize = 4;
const QUEUE_LIMIT: Duration = Duration::from_secs(20);
/// Below the usual proxy timeout of one minute.
const PAGE_LIMIT: Duration = Duration::from_secs(45);
/// For counting growth, and for the beginning of a download.
const LONG_LIMIT: Duration = Duration::from_secs(900);
/// How long a thread gets to show what it has, once its time is up.
const GRACE: Duration = Duration::from_secs(5);
const FORM_MAX_BYTES: usize = 1 << 20;

struct Server {
    site: Arc<Site>,
    transfers: Transfers,
    quick: Arc<Semaphore>,
    slow: Arc<Semaphore>,
}

/// Serves until it is interrupted, or until the link has expired and the last download has ended.
pub fn serve(listener: TcpListener, site: Arc<Site>, interrupt: &Interrupt) -> io::Result<()> {
    let [quick, slow] = [QUICK_THREADS, SLOW_THREADS].map(|count| Arc::new(Semaphore::new(count)));
    let server = Arc::new(Server { site, transfers: Transfers::default(), quick, slow });
    let is_done = || server.site.access.has_expired();
    let shared = Arc::clone(&server);
    web::serve_until(listener, interrupt, is_done, move |request, connection| {
        let server = Arc::clone(&shared);
        async move {
            let answered = Arc::clone(&server).answer(request, connection).await;
            answered.unwrap_or_else(|refusal| response::page(pages::refused(&server.site, &refusal)))
        }
    })
}

impl Server {
    async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        connection: Connection,
    ) -> Result<Answer, Refusal> {
        let (request, body) = request.into_parts();
        let told = |status, text| Err(Refusal::Told(status, text));
        let page = match self.site.access.admit(&request, connection.local.ip()) {
            Admission::Admitted(page) => page.to_owned(),
            Admission::Welcome(cookie) => return Ok(response::welcome(&cookie)),
            Admission::Expired => return told(StatusCode::GONE, "This link has expired. Ask for a new one."),
            Admission::Unknown => {
                return told(
                    StatusCode::FORBIDDEN,
                    "Open the whole link that you were given, with cookies allowed.",
                );
            }
            Admission::Foreign => {
                let text = "This request names another site. Behind a proxy, lifeboat browse needs --url.";
                return told(StatusCode::FORBIDDEN, text);
            }
        };
        let query = match request.method {
            Method::GET | Method::HEAD => Query::parse(request.uri.query().unwrap_or_default()),
            Method::POST if page == "download" => match Limited::new(body, FORM_MAX_BYTES).collect().await {
                Ok(form) => Query::parse(&String::from_utf8_lossy(&form.to_bytes())),
                Err(_) => {
                    return told(StatusCode::PAYLOAD_TOO_LARGE, "The form is too large, or has not arrived.");
                }
            },
            _ => return told(StatusCode::METHOD_NOT_ALLOWED, "Nothing can be changed here."),
        };
        if query.has("as") && request.version < Version::HTTP_11 {
            let text = "Archives need HTTP/1.1: with 1.0, one that breaks off would look complete. In nginx, set \
                        proxy_http_version 1.1.";
            return told(StatusCode::HTTP_VERSION_NOT_SUPPORTED, text);
        }
        self.work(page, query, &request, &connection).await
    }

    async fn work(
        self: Arc<Self>,
        page: String,
        query: Query,
        request: &Parts,
        connection: &Connection,
    ) -> Result<Answer, Refusal> {
        let is_slow = matches!(&*page, "search" | "changes" | "growth") || query.has("as");
        let limit = if matches!(&*page, "growth" | "download") { LONG_LIMIT } else { PAGE_LIMIT };
        let threads = Arc::clone(if is_slow { &self.slow } else { &self.quick });
        let Ok(Ok(permit)) = timeout(QUEUE_LIMIT, threads.acquire_owned()).await else { return Err(BUSY) };
        let (interrupt, (reply, mut replied)) = (Interrupt::default(), oneshot::channel());
        let mut abandoned = InterruptOnDrop(Some(interrupt.clone()));
        let (client, is_head) = (client_of(request, connection), request.method == Method::HEAD);
        let (hold, stop) = (connection.hold(), interrupt.clone());
        tokio::task::spawn_blocking(move || {
            let Server { site, transfers, .. } = &*self;
            let worker =
                Worker { site, transfers, query: &query, interrupt: &stop, client: &client, is_head };
            worker.answer(&page, Caller { reply, _permit: permit });
            drop(hold);
        });
        let mut answered = timeout(limit, &mut replied).await;
        if answered.is_err() {
            interrupt.set();
            answered = timeout(GRACE, replied).await;
        }
        abandoned.0 = None;
        answered
            .map_err(|_| {
                Refusal::Told(StatusCode::GATEWAY_TIMEOUT, "The repository does not answer. Try again later.")
            })?
            .map_err(|_| Refusal::Told(StatusCode::INTERNAL_SERVER_ERROR, "This page has failed."))
    }
}

/// The client's address, for the log. The forwarded address is trustworthy only behind a local proxy.
fn client_of(request: &Parts, connection: &Connection) -> String {
    let list = request.headers.get("x-forwarded-for").and_then(|list| list.to_str().ok());
    match list.and_then(|list| list.rsplit(',').next()?.trim().parse::<std::net::IpAddr>().ok()) {
        Some(behind) => format!("{} (for {behind})", connection.peer),
        None => connection.peer.to_string(),
    }
}

struct InterruptOnDrop(Option<Interrupt>);

impl Drop for InterruptOnDrop {
    fn drop(&mut self) {
        self.0.iter().for_each(Interrupt::set);
    }
}
