//! The three kinds of response, and the headers that prevent a browser from executing or caching them.

use std::sync::LazyLock;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use engine::base::hex::percent_encode;
use engine::text::html;
use http_body_util::{Either, Full};
use hyper::body::Bytes;
use hyper::header::HeaderValue;
use hyper::{Response, StatusCode};
use ring::digest::{SHA256, digest};

use crate::download::Download;
use crate::request::HtmlPage;
use crate::transfer::StreamedBody;

pub(crate) type PortalBody = Either<Full<Bytes>, StreamedBody>;
pub(crate) type PortalResponse = Response<PortalBody>;

static STYLE: LazyLock<String> = LazyLock::new(|| [html::STYLE, include_str!("../pages/style.css")].concat());
/// Inline style attributes are allowed because they size the bars; nothing can be loaded through them.
static CONTENT_SECURITY_POLICY: LazyLock<String> = LazyLock::new(|| {
    let style = BASE64.encode(digest(&SHA256, STYLE.as_bytes()));
    format!(
        "default-src 'none'; style-src 'sha256-{style}'; style-src-attr 'unsafe-inline'; form-action 'self'; \
         base-uri 'none'; frame-ancestors 'none'"
    )
});

pub(crate) fn page(page: HtmlPage) -> PortalResponse {
    let text = html::page_with_style(&page.title, &STYLE, &page.body);
    respond(page.status, Either::Left(text.into()), &[("content-type", "text/html; charset=utf-8")])
}

/// Takes the token out of the address bar.
pub(crate) fn redirect_with_cookie(cookie: &str) -> PortalResponse {
    respond(
        StatusCode::SEE_OTHER,
        Either::Left(Full::default()),
        &[("set-cookie", cookie), ("location", "./")],
    )
}

pub(crate) fn attachment(download: &Download, content: PortalBody) -> PortalResponse {
    let name = &download.file_name;
    let ascii_name = name.replace(|c: char| !c.is_ascii_alphanumeric() && !" ._-()".contains(c), "_");
    let disposition = format!(
        "attachment; filename=\"{ascii_name}\"; filename*=UTF-8''{}",
        percent_encode(name.as_bytes())
    );
    let headers = [
        ("content-type", "application/octet-stream"),
        ("content-disposition", &disposition),
        ("accept-ranges", "none"),
        // Otherwise nginx would put the plaintext into a temporary file.
        ("x-accel-buffering", "no"),
    ];
    let mut response = respond(StatusCode::OK, content, &headers);
    if let Some(length) = download.length_bytes() {
        response.headers_mut().insert("content-length", length.into());
    }
    response
}

fn respond(status: StatusCode, content: PortalBody, headers: &[(&'static str, &str)]) -> PortalResponse {
    let common_headers = [
        ("content-security-policy", CONTENT_SECURITY_POLICY.as_str()),
        ("cache-control", "no-store"),
        ("x-content-type-options", "nosniff"),
        // With `no-referrer`, our own forms would come from the origin `null`.
        ("referrer-policy", "same-origin"),
        ("cross-origin-resource-policy", "same-origin"),
        ("x-robots-tag", "noindex"),
    ];
    let mut response = Response::new(content);
    *response.status_mut() = status;
    for (name, value) in common_headers.iter().chain(headers) {
        // Every value above is printable ASCII.
        response.headers_mut().insert(*name, HeaderValue::from_str(value).expect("a valid header"));
    }
    response
}
