//! Serves the site: gives each authorised request a thread and a time limit.
//!
//! Requests that may walk many trees have threads of their own, so they never delay a folder listing. A download
//! gives its thread's permit back once it streams, and counts among the `transfer`s instead.

mod download_writer;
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
use support::web::{self, WebConnection};
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::access::AccessDecision;
use crate::pages;
use crate::query::RequestParams;
use crate::request::{BUSY, PortalError};
use crate::server::download_writer::Responder;
use crate::server::response::PortalResponse;
use crate::server::worker::RequestHandler;
use crate::site::PortalSite;
use crate::transfer::ActiveDownloads;

const QUICK_THREADS: usize = 8;
const SLOW_THREADS: usize = 4;
const QUEUE_TIMEOUT: Duration = Duration::from_secs(20);
/// Below the usual proxy timeout of one minute.
const PAGE_TIMEOUT: Duration = Duration::from_secs(45);
/// For counting growth, and for the beginning of a download.
const LONG_TIMEOUT: Duration = Duration::from_secs(900);
/// Extra time for a thread to render its partial result after the timeout.
const GRACE_PERIOD: Duration = Duration::from_secs(5);
const FORM_MAX_BYTES: usize = 1 << 20;

struct PortalServer {
    site: Arc<PortalSite>,
    transfers: ActiveDownloads,
    quick_permits: Arc<Semaphore>,
    slow_permits: Arc<Semaphore>,
}

/// Serves until it is interrupted, or until the link has expired and the last download has ended.
pub fn serve(listener: TcpListener, site: Arc<PortalSite>, interrupt: &Interrupt) -> io::Result<()> {
    let [quick_permits, slow_permits] =
        [QUICK_THREADS, SLOW_THREADS].map(|count| Arc::new(Semaphore::new(count)));
    let server =
        Arc::new(PortalServer { site, transfers: ActiveDownloads::default(), quick_permits, slow_permits });
    let is_done = || server.site.access.has_expired();
    let shared = Arc::clone(&server);
    web::serve_until(listener, interrupt, is_done, move |request, connection| {
        let server = Arc::clone(&shared);
        async move {
            let result = Arc::clone(&server).handle(request, connection).await;
            result.unwrap_or_else(|refusal| response::page(pages::error_page(&server.site, &refusal)))
        }
    })
}

impl PortalServer {
    async fn handle(
        self: Arc<Self>,
        request: Request<Incoming>,
        connection: WebConnection,
    ) -> Result<PortalResponse, PortalError> {
        let (request, body) = request.into_parts();
        let reject = |status, text| Err(PortalError::Message(status, text));
        let page = match self.site.access.authorize(&request, connection.local.ip()) {
            AccessDecision::Granted(page) => page.to_owned(),
            AccessDecision::SetCookie(cookie) => return Ok(response::redirect_with_cookie(&cookie)),
            AccessDecision::Expired => {
                return reject(StatusCode::GONE, "This link has expired. Ask for a new one.");
            }
            AccessDecision::Unauthenticated => {
                return reject(
                    StatusCode::FORBIDDEN,
                    "Open the whole link that you were given, with cookies allowed.",
                );
            }
            AccessDecision::WrongOrigin => {
                let text = "This request's Host or Origin header does not match this site. Behind a proxy, lifeboat browse needs --url.";
                return reject(StatusCode::FORBIDDEN, text);
            }
        };
        let query = match request.method {
            Method::GET | Method::HEAD => RequestParams::parse(request.uri.query().unwrap_or_default()),
            Method::POST if page == "download" => match Limited::new(body, FORM_MAX_BYTES).collect().await {
                Ok(form) => RequestParams::parse(&String::from_utf8_lossy(&form.to_bytes())),
                Err(_) => {
                    return reject(
                        StatusCode::PAYLOAD_TOO_LARGE,
                        "The form is too large, or was not received.",
                    );
                }
            },
            _ => return reject(StatusCode::METHOD_NOT_ALLOWED, "This site is read-only."),
        };
        if query.has("as") && request.version < Version::HTTP_11 {
            let text = "Archives need HTTP/1.1: with 1.0, a truncated download would look complete. In nginx, set \
                        proxy_http_version 1.1.";
            return reject(StatusCode::HTTP_VERSION_NOT_SUPPORTED, text);
        }
        self.dispatch(page, query, &request, &connection).await
    }

    async fn dispatch(
        self: Arc<Self>,
        page: String,
        query: RequestParams,
        request: &Parts,
        connection: &WebConnection,
    ) -> Result<PortalResponse, PortalError> {
        let is_slow = matches!(&*page, "search" | "changes" | "growth") || query.has("as");
        let page_timeout = if matches!(&*page, "growth" | "download") { LONG_TIMEOUT } else { PAGE_TIMEOUT };
        let permits = Arc::clone(if is_slow { &self.slow_permits } else { &self.quick_permits });
        let Ok(Ok(permit)) = timeout(QUEUE_TIMEOUT, permits.acquire_owned()).await else { return Err(BUSY) };
        let (interrupt, (reply, mut reply_receiver)) = (Interrupt::default(), oneshot::channel());
        let mut interrupt_guard = InterruptOnDrop(Some(interrupt.clone()));
        let (client, is_head) = (client_address(request, connection), request.method == Method::HEAD);
        let (connection_guard, worker_interrupt) = (connection.hold(), interrupt.clone());
        tokio::task::spawn_blocking(move || {
            let PortalServer { site, transfers, .. } = &*self;
            let worker = RequestHandler {
                site,
                transfers,
                query: &query,
                interrupt: &worker_interrupt,
                client: &client,
                is_head,
            };
            worker.handle(&page, Responder { reply, _permit: permit });
            drop(connection_guard);
        });
        let mut result = timeout(page_timeout, &mut reply_receiver).await;
        if result.is_err() {
            interrupt.set();
            result = timeout(GRACE_PERIOD, reply_receiver).await;
        }
        interrupt_guard.0 = None;
        result
            .map_err(|_| {
                PortalError::Message(
                    StatusCode::GATEWAY_TIMEOUT,
                    "The repository is not responding. Try again later.",
                )
            })?
            .map_err(|_| {
                PortalError::Message(StatusCode::INTERNAL_SERVER_ERROR, "This page could not be generated.")
            })
    }
}

/// The client's address, for the log. The forwarded address is trustworthy only behind a local proxy.
fn client_address(request: &Parts, connection: &WebConnection) -> String {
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
