//! Plain HTTP requests to other systems: one request, one connection, one response.
//!
//! For webhooks, status pages and checks; repositories have their own client (`store::s3`). There are always
//! limits for connecting, for the whole request, and for the size of the response. A URL may be a secret, as
//! for many webhooks, so errors only contain its scheme, host and port. After a failure,
//! `HttpError::may_have_been_processed` says whether the request may have been processed.
//!
//! Left out: persistent connections, compression, cookies, and redirects unless the caller requests them.

use std::fmt;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ureq::config::Config;
use ureq::http::{Method, Response, Uri};
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig, TlsProvider, parse_pem};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{ConnectionDetails, Connector, DefaultConnector, NextTimeout, Transport};
use ureq::{Agent, AsSendBody, Body, Error, Proxy};

use crate::base::error_kind::ErrorKind;
use crate::sys::error::{SysError, show_path};
use crate::sys::file::read_pem;

/// The largest certificate file that is read.
const CERTIFICATES_MAX_BYTES: u64 = 8 << 20;

#[derive(Clone)]
pub struct HttpOptions {
    /// Time limit for name resolution, connecting and TLS together.
    pub connect_timeout: Duration,
    /// Time limit for the whole request.
    pub total_timeout: Duration,
    /// Maximum bytes read from a response body.
    pub response_max_bytes: usize,
    /// A file of certificates (PEM) to trust in addition to the machine's.
    pub ca_file: Option<PathBuf>,
    /// `http://[USER:PASSWORD@]HOST:PORT` of a proxy.
    pub proxy: Option<String>,
    /// How many redirects are followed, for requests without a body. All headers except `authorization` are
    /// sent along, to other hosts too: use 0 if a header or the URL is secret.
    pub redirects_max: u32,
}

impl Default for HttpOptions {
    fn default() -> Self {
        Self {
            connect_timeout: Duration::from_secs(10),
            total_timeout: Duration::from_secs(30),
            response_max_bytes: 1 << 20,
            ca_file: None,
            proxy: None,
            redirects_max: 0,
        }
    }
}

#[derive(Clone)]
pub struct HttpRequest {
    pub method: String,
    /// Begins with `http://` or `https://`; a user and password in it become an `authorization` header.
    pub url: String,
    /// Names and values; `user-agent` has a default.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

impl HttpRequest {
    /// A request without headers and body.
    pub fn new(method: &str, url: impl Into<String>) -> Self {
        Self { method: method.to_owned(), url: url.into(), headers: Vec::new(), body: Vec::new() }
    }

    pub fn header(mut self, name: &str, value: impl Into<String>) -> Self {
        self.headers.push((name.to_owned(), value.into()));
        self
    }

    pub fn body(self, content_type: &str, body: impl Into<Vec<u8>>) -> Self {
        Self { body: body.into(), ..self.header("content-type", content_type) }
    }
}

impl fmt::Debug for HttpRequest {
    /// Shows only the method and origin, because everything else may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "HttpRequest({} {}/…)", self.method, origin_of(&self.url))
    }
}

/// A response with any status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HttpResponse {
    pub status: u16,
    /// Names in lower case, and values.
    pub headers: Vec<(String, String)>,
    /// The body as far as it was received, up to the size limit.
    pub body: Vec<u8>,
    /// Whether the body was truncated by the size limit or a lost connection.
    pub is_truncated: bool,
}

impl HttpResponse {
    /// Whether the status is 200 to 299.
    pub fn is_success(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// The first header called `name`, which must be in lower case.
    fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(other, _)| other == name).map(|(_, value)| value.as_str())
    }

    /// The body as text; invalid UTF-8 is replaced.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// How long to wait before another attempt, if the response says so: `retry-after` in seconds, or as a
    /// date that is compared with `now` (seconds since 1970).
    pub fn retry_after(&self, now: i64) -> Option<Duration> {
        let value = self.header("retry-after")?.trim();
        let seconds = match value.parse::<u64>() {
            Ok(seconds) => seconds,
            Err(_) => {
                let date = chrono::DateTime::parse_from_rfc2822(value).ok()?;
                u64::try_from(date.timestamp().saturating_sub(now)).unwrap_or(0)
            }
        };
        Some(Duration::from_secs(seconds))
    }
}

#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// The request or the options are invalid.
    #[error("cannot send the request to {origin}: {why}")]
    InvalidRequest { origin: String, why: String },
    /// The certificate file cannot be used.
    #[error("cannot load certificates from {}: {why}", show_path(path.as_os_str().as_encoded_bytes()))]
    Certificates { path: PathBuf, why: String },
    #[error("cannot resolve the host of {origin}: {why}")]
    Resolve { origin: String, why: String },
    #[error("cannot connect to {origin}: {why}")]
    Connect { origin: String, why: String },
    /// The connection cannot be trusted.
    #[error("cannot open a TLS connection to {origin}: {why}")]
    Tls { origin: String, why: String },
    #[error("{origin} {}", timeout_message(*.is_connected, *.timeout))]
    Timeout {
        origin: String,
        timeout: Duration,
        /// Whether the connection was established, and only the response is missing.
        is_connected: bool,
    },
    /// The connection ended before a response came, or the response is invalid.
    #[error("{origin} accepted the request but sent no valid response: {why}")]
    ConnectionLost {
        origin: String,
        /// How the connection ended, or what came instead of a response.
        why: String,
    },
}

fn timeout_message(is_connected: bool, timeout: Duration) -> String {
    let problem = if is_connected { "did not respond" } else { "cannot be reached" };
    format!("{problem} within {} s", timeout.as_secs_f64())
}

impl HttpError {
    /// Whether the request may have been received and processed.
    pub fn may_have_been_processed(&self) -> bool {
        matches!(self, HttpError::ConnectionLost { .. } | HttpError::Timeout { is_connected: true, .. })
    }

    pub fn kind(&self) -> ErrorKind {
        match self {
            HttpError::InvalidRequest { .. } | HttpError::Certificates { .. } => ErrorKind::Usage,
            _ => ErrorKind::Failed,
        }
    }
}

#[derive(Clone)]
pub struct HttpClient {
    options: HttpOptions,
    roots: RootCerts,
    proxy: Option<Proxy>,
}

impl fmt::Debug for HttpClient {
    /// Shows no fields, because the proxy URL may contain a password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("HttpClient")
    }
}

impl HttpClient {
    pub fn new(options: HttpOptions) -> Result<Self, HttpError> {
        let proxy = options.proxy.as_deref().map(|url| {
            Proxy::new(url).map_err(|_| HttpError::InvalidRequest {
                origin: origin_of(url),
                why: "the proxy's URL must be http://HOST:PORT".into(),
            })
        });
        let proxy = proxy.transpose()?;
        Ok(Self { roots: root_certificates(options.ca_file.as_deref())?, proxy, options })
    }

    /// Sends the request once. A response with an error status is not an error here.
    pub fn send(&self, request: &HttpRequest) -> Result<HttpResponse, HttpError> {
        let origin = origin_of(&request.url);
        let invalid_request = |why: String| HttpError::InvalidRequest { origin: origin.clone(), why };
        let uri: Uri = request.url.parse().map_err(|_| invalid_request("its URL is invalid".into()))?;
        if !matches!(uri.scheme_str(), Some("http" | "https")) {
            return Err(invalid_request("its URL must begin with http:// or https://".into()));
        }
        let method = Method::from_bytes(request.method.as_bytes()).map_err(|_| {
            invalid_request(format!("`{}` is not a valid HTTP method", show_path(request.method.as_bytes())))
        })?;
        let is_bodyless = request.body.is_empty()
            && matches!(
                method,
                Method::GET | Method::HEAD | Method::DELETE | Method::OPTIONS | Method::TRACE
            );
        let mut builder = ureq::http::Request::builder().method(method).uri(uri);
        for (name, value) in &request.headers {
            builder = builder.header(name, value);
        }
        // The library quotes the header, whose value may be secret, so its message is not used.
        let invalid_header = |_| invalid_request("a header contains invalid characters".into());
        let is_connected = Arc::new(AtomicBool::new(false));
        let agent = self.agent(&is_connected, if is_bodyless { self.options.redirects_max } else { 0 });
        let result = if is_bodyless {
            run(&agent, builder.body(()).map_err(invalid_header)?)
        } else {
            run(&agent, builder.body(request.body.as_slice()).map_err(invalid_header)?)
        };
        let response = result.map_err(|error| {
            self.convert_error(error, origin.clone(), is_connected.load(Ordering::SeqCst))
        })?;
        Ok(read_response(response, self.options.response_max_bytes))
    }

    /// A client for one request, which records when the connection is established.
    fn agent(&self, is_connected: &Arc<AtomicBool>, redirects_max: u32) -> Agent {
        #[expect(deprecated, reason = "the alternative, aws-lc, would cost a C build")]
        let crypto_provider = Arc::new(rustls::crypto::ring::default_provider());
        let tls = TlsConfig::builder()
            .provider(TlsProvider::Rustls)
            .root_certs(self.roots.clone())
            .unversioned_rustls_crypto_provider(crypto_provider)
            .build();
        let config = Config::builder()
            .tls_config(tls)
            // Never uses the proxy from the environment.
            .proxy(self.proxy.clone())
            .http_status_as_error(false)
            .max_redirects(redirects_max)
            .max_idle_connections(0)
            .user_agent(concat!("lifeboat/", env!("CARGO_PKG_VERSION")))
            .timeout_resolve(Some(self.options.connect_timeout))
            .timeout_connect(Some(self.options.connect_timeout))
            .timeout_global(Some(self.options.total_timeout))
            .build();
        let connector = DefaultConnector::new().chain(SendMarker(Arc::clone(is_connected)));
        Agent::with_parts(config, connector, DnsResolver::default())
    }

    fn convert_error(&self, error: Error, origin: String, is_connected: bool) -> HttpError {
        if let Some(why) = tls_failure_reason(&error) {
            return HttpError::Tls { origin, why };
        }
        let why = error.to_string();
        match error {
            Error::Timeout(_) => {
                let timeout =
                    if is_connected { self.options.total_timeout } else { self.options.connect_timeout };
                HttpError::Timeout { origin, timeout: timeout.min(self.options.total_timeout), is_connected }
            }
            Error::HostNotFound => HttpError::Resolve { origin, why: "the name has no address".into() },
            Error::Other(inner) if inner.is::<ResolveError>() => {
                HttpError::Resolve { origin, why: inner.to_string() }
            }
            Error::Io(error) if !is_connected => HttpError::Connect { origin, why: error.to_string() },
            Error::ConnectionFailed => HttpError::Connect { origin, why: "no address is reachable".into() },
            Error::ConnectProxyFailed(_) => {
                HttpError::Connect { origin, why: "the proxy refuses to connect".into() }
            }
            Error::Io(error) => HttpError::ConnectionLost { origin, why: error.to_string() },
            Error::BadUri(_) | Error::Http(_) | Error::InvalidProxyUrl => {
                HttpError::InvalidRequest { origin, why: "the URL or a header cannot be used".into() }
            }
            Error::Protocol(_) if !is_connected => HttpError::InvalidRequest { origin, why },
            _ if is_connected => HttpError::ConnectionLost { origin, why },
            _ => HttpError::Connect { origin, why },
        }
    }
}

fn run(agent: &Agent, request: ureq::http::Request<impl AsSendBody>) -> Result<Response<Body>, Error> {
    agent.run(request)
}

fn read_response(response: Response<Body>, max_bytes: usize) -> HttpResponse {
    let (head, body) = response.into_parts();
    let text = |value: &ureq::http::HeaderValue| String::from_utf8_lossy(value.as_bytes()).into_owned();
    let headers = head.headers.iter().map(|(name, value)| (name.as_str().to_owned(), text(value)));
    let mut bytes = Vec::new();
    let read = body.into_reader().take(max_bytes as u64 + 1).read_to_end(&mut bytes);
    let is_truncated = read.is_err() || bytes.len() > max_bytes;
    bytes.truncate(max_bytes);
    HttpResponse { status: head.status.as_u16(), headers: headers.collect(), body: bytes, is_truncated }
}

/// Scheme, host and port of a URL, which are the parts that are not secret.
fn origin_of(url: &str) -> String {
    let uri: Option<Uri> = url.parse().ok();
    let parts = uri.as_ref().and_then(|uri| Some((uri.scheme_str()?, uri.authority()?)));
    match parts {
        Some((scheme, authority)) => {
            let port = authority.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
            format!("{scheme}://{}{port}", authority.host())
        }
        None => "an invalid URL".into(),
    }
}

/// The certificates that the machine trusts, and those of `ca_file`.
fn root_certificates(ca_file: Option<&Path>) -> Result<RootCerts, HttpError> {
    static SYSTEM_ROOTS: OnceLock<Vec<Certificate<'static>>> = OnceLock::new();
    let mut trusted = SYSTEM_ROOTS.get_or_init(|| {
        // Unreadable files only mean fewer trusted certificates; then a handshake may fail and say so.
        let native_certs = rustls_native_certs::load_native_certs().certs;
        native_certs.iter().map(|one| Certificate::from_der(one).to_owned()).collect()
    });
    let extended_roots: Vec<Certificate<'static>>;
    if let Some(path) = ca_file {
        extended_roots = trusted.iter().cloned().chain(read_certificates(path)?).collect();
        trusted = &extended_roots;
    }
    Ok(RootCerts::new_with_certs(trusted))
}

fn read_certificates(path: &Path) -> Result<Vec<Certificate<'static>>, HttpError> {
    let certificate_error = |why: String| HttpError::Certificates { path: path.to_owned(), why };
    let read_error = |error: SysError| certificate_error(error.source.to_string());
    let bytes = read_pem(path, CERTIFICATES_MAX_BYTES).map_err(read_error)?;
    let mut certificates = Vec::new();
    for item in parse_pem(&bytes) {
        match item.map_err(|_| certificate_error("the file is not valid PEM".into()))? {
            PemItem::Certificate(one) => certificates.push(one),
            _ => continue,
        }
    }
    if certificates.is_empty() {
        Err(certificate_error("the file contains no certificate (it must be PEM)".into()))
    } else {
        Ok(certificates)
    }
}

/// The reason for a TLS error, if it was one.
fn tls_failure_reason(error: &Error) -> Option<String> {
    let inner = match error {
        Error::Rustls(inner) => inner,
        Error::Io(error) => error.get_ref()?.downcast_ref::<rustls::Error>()?,
        Error::Tls(why) => return Some((*why).to_owned()),
        _ => return None,
    };
    Some(match inner {
        rustls::Error::InvalidCertificate(rustls::CertificateError::UnknownIssuer) => {
            "its certificate was not issued by a trusted authority".into()
        }
        rustls::Error::InvalidMessage(_) => "the server does not speak TLS".into(),
        other => other.to_string(),
    })
}

/// The last connector in the chain. Records the point after which the server may have received data.
#[derive(Debug)]
struct SendMarker(Arc<AtomicBool>);

impl<T: Transport> Connector<T> for SendMarker {
    type Out = T;

    fn connect(&self, _: &ConnectionDetails<'_>, chained: Option<T>) -> Result<Option<T>, Error> {
        self.0.store(chained.is_some(), Ordering::SeqCst);
        Ok(chained)
    }
}

/// Wraps the system resolver so that DNS errors can be told apart from connection errors.
#[derive(Debug, Default)]
struct DnsResolver(DefaultResolver);

#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct ResolveError(io::Error);

impl Resolver for DnsResolver {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, Error> {
        self.0.resolve(uri, config, timeout).map_err(|error| match error {
            Error::Io(error) => Error::Other(Box::new(ResolveError(error))),
            error => error,
        })
    }
}

#[cfg(test)]
mod fixture;
#[cfg(test)]
mod tests;
