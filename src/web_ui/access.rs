//! Decides who may see the site: anyone who has opened the link, using an allowed host name, until it expires.
//!
//! The link is `/MOUNT/?token=TOKEN`, and both are random. Browsers send a host's cookies to all its ports, so
//! the cookie is limited to MOUNT, which another program on the machine cannot guess.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use engine::base::hex;
use engine::base::time::{Clock as _, Timestamp};
use engine::crypto::derive::random_bytes;
use engine::sys::clock::SystemClock;
use engine::sys::process;
use hyper::Uri;
use hyper::header::{COOKIE, HOST, HeaderName, ORIGIN};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;

use crate::query::RequestParams;

const COOKIE_PREFIX: &str = "lifeboat=";

/// The address by which people reach the site.
#[derive(Clone, Debug)]
pub struct PublicUrl {
    /// As browsers send it: in lower case, and without a default port.
    origin: String,
    host: String,
    /// Without a slash at the end.
    path: String,
}

impl PublicUrl {
    pub fn parse(text: &str) -> Result<Self, String> {
        let expected = || "expected an address such as https://files.example.org/backups".to_owned();
        let uri =
            text.parse::<Uri>().ok().filter(|_| !text.contains(['?', '#', '@', ';'])).ok_or_else(expected)?;
        let (scheme, default_port) = match uri.scheme_str() {
            Some("http") => ("http", 80),
            Some("https") => ("https", 443),
            _ => return Err(expected()),
        };
        let host = uri.host().ok_or_else(expected)?.to_ascii_lowercase();
        let port = uri
            .port_u16()
            .filter(|port| *port != default_port)
            .map(|port| format!(":{port}"))
            .unwrap_or_default();
        Ok(Self {
            origin: format!("{scheme}://{host}{port}"),
            host,
            path: uri.path().trim_end_matches('/').into(),
        })
    }

    pub fn of(address: SocketAddr) -> Self {
        let host = match address.ip() {
            any if any.is_unspecified() => process::host_name().to_ascii_lowercase(),
            IpAddr::V4(ip) => ip.to_string(),
            IpAddr::V6(ip) => format!("[{ip}]"),
        };
        Self { origin: format!("http://{host}:{}", address.port()), host, path: String::new() }
    }
}

pub(super) enum AccessDecision<'a> {
    /// Access is granted to the named page.
    Granted(&'a str),
    /// The request carries the link's token; holds the cookie that replaces the token.
    SetCookie(String),
    /// `Host` or `Origin` names another site.
    WrongOrigin,
    Unauthenticated,
    Expired,
}

pub struct AccessControl {
    url: PublicUrl,
    path_segment: String,
    token: String,
    started: (Timestamp, Instant),
    lifetime: Option<Duration>,
}

impl AccessControl {
    pub fn create(url: PublicUrl, lifetime: Option<Duration>) -> Self {
        let (path_segment, token) = (hex::encode(&random_bytes::<8>()), hex::encode(&random_bytes::<24>()));
        Self { url, path_segment, token, started: (SystemClock.now(), Instant::now()), lifetime }
    }

    pub fn link(&self) -> String {
        format!("{}{}/{}/?token={}", self.url.origin, self.url.path, self.path_segment, self.token)
    }

    pub fn expires(&self) -> Option<Timestamp> {
        Some(self.started.0.plus(self.lifetime?))
    }

    /// Checks both clocks: the wall clock can be set back, and the monotonic clock stops during suspend.
    pub(super) fn has_expired(&self) -> bool {
        self.expires().is_some_and(|end| SystemClock.now() >= end)
            || self.lifetime.is_some_and(|lifetime| self.started.1.elapsed() >= lifetime)
    }

    /// `local` is the address on which the request has arrived.
    pub(super) fn authorize<'a>(&self, request: &'a Parts, local: IpAddr) -> AccessDecision<'a> {
        let header_values = |name: HeaderName| -> Vec<String> {
            let values = request.headers.get_all(name).into_iter();
            values.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()).collect()
        };
        let [host] = &header_values(HOST)[..] else { return AccessDecision::WrongOrigin };
        let is_own_origin =
            |origin: &String| *origin == self.url.origin || *origin == format!("http://{host}");
        if !self.is_allowed_host(host, local)
            || request.uri.host().is_some()
            || !header_values(ORIGIN).iter().all(is_own_origin)
        {
            return AccessDecision::WrongOrigin;
        }
        if self.has_expired() {
            return AccessDecision::Expired;
        }
        // A proxy may or may not remove its own part of the path.
        let mut segments = request.uri.path().rsplit('/');
        let (page, path_segment) = (segments.next().unwrap_or_default(), segments.next().unwrap_or_default());
        if !constant_time_eq(path_segment.as_bytes(), &self.path_segment) {
            return AccessDecision::Unauthenticated;
        }
        if constant_time_eq(
            RequestParams::parse(request.uri.query().unwrap_or_default()).bytes("token"),
            &self.token,
        ) {
            // Without `Path`, the cookie applies to the link's directory. `Strict` would fail for a link opened from webmail.
            let secure = if self.url.origin.starts_with("https:") { "; Secure" } else { "" };
            return AccessDecision::SetCookie(format!(
                "{COOKIE_PREFIX}{}; HttpOnly; SameSite=Lax{secure}",
                self.token
            ));
        }
        let cookies = header_values(COOKIE).join(";");
        let mut tokens = cookies.split(';').filter_map(|cookie| cookie.trim().strip_prefix(COOKIE_PREFIX));
        if tokens.any(|token| constant_time_eq(token.as_bytes(), &self.token)) {
            AccessDecision::Granted(page)
        } else {
            AccessDecision::Unauthenticated
        }
    }

    /// The port is not compared, because a tunnel changes it.
    fn is_allowed_host(&self, host: &str, local: IpAddr) -> bool {
        let Ok(authority) = host.to_ascii_lowercase().parse::<Authority>() else { return false };
        let name = authority.host();
        let ip = name.trim_matches(['[', ']']).parse::<IpAddr>();
        let is_local = ip.is_ok_and(|ip| ip.is_loopback() || ip == local.to_canonical());
        !host.contains('@') && (is_local || name == "localhost" || name == self.url.host)
    }
}

/// Hashes are compared in constant time.
fn constant_time_eq(candidate: &[u8], secret: &str) -> bool {
    blake3::hash(candidate) == blake3::hash(secret.as_bytes())
}
