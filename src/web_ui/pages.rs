//! The pages. They are links and forms without scripts, and all share one URL directory, so that relative
//! addresses work behind any proxy.

mod calendar;
mod changes;
mod folder;
mod growth;
pub(crate) mod layout;
mod search;
mod start;
mod versions;

use engine::base::error_kind::ErrorKind;
use engine::text::figure::{self, Tone};
use hyper::StatusCode;

use crate::request::{HtmlPage, PageRequest, PortalError};
use crate::site::PortalSite;

pub(crate) fn page(name: &str, request: &PageRequest<'_>) -> Result<HtmlPage, PortalError> {
    match (name, &request.site.options.share) {
        ("", None) => Ok(start::page(request)),
        ("", Some(share)) => calendar::page(request, &share.host),
        ("calendar", _) => calendar::page(request, request.query.text("host")),
        ("folder", _) => folder::page(request),
        ("versions", _) => versions::page(request, &request.location()?),
        ("search", _) => search::page(request),
        ("changes", _) => changes::page(request),
        ("growth", _) => growth::page(request),
        _ => Err(PortalError::NotFound),
    }
}

pub(crate) fn error_page(site: &PortalSite, error: &PortalError) -> HtmlPage {
    let (status, title, text) = match error {
        PortalError::NotFound => {
            (StatusCode::NOT_FOUND, "Not found", "There is no such page, snapshot or file here.".into())
        }
        PortalError::Message(status, text) => (*status, "Request failed", (*text).to_owned()),
        PortalError::Unreadable(unread, path) => match unread.kind {
            ErrorKind::Damage => {
                let what = path.as_deref().unwrap_or("This");
                let text = format!(
                    "{what} cannot be read. Try another snapshot, and notify your backup administrator."
                );
                (StatusCode::INTERNAL_SERVER_ERROR, "The backup is damaged", text)
            }
            ErrorKind::Interrupted => {
                (StatusCode::GATEWAY_TIMEOUT, "Request timed out", "Try again in a smaller folder.".into())
            }
            _ => (
                StatusCode::BAD_GATEWAY,
                "The backup cannot be read now",
                "Try again later, or notify your backup administrator.".into(),
            ),
        },
    };
    // The reason may reveal the store's location.
    let reason = match error {
        PortalError::Unreadable(unread, _) if site.options.share.is_none() => figure::note(&unread.reason),
        _ => String::new(),
    };
    let verdict = figure::verdict(if status.is_server_error() { Tone::Bad } else { Tone::Dim }, title, &text);
    HtmlPage {
        status,
        title: title.into(),
        body: format!("<h1>Backups</h1>{verdict}{reason}<p><a href=\"./\">Back to the start page</a></p>"),
    }
}
