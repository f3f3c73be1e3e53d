//! Handles one authorised request on a thread that may wait for the store.

use std::sync::Arc;

use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::base::time::Clock as _;
use engine::browse::error::BrowseError;
use engine::repo::reloading::ReadFailure;
use engine::sys::clock::SystemClock;
use engine::text::format;
use http_body_util::{Either, Full};

use crate::download::Download;
use crate::pages;
use crate::query::RequestParams;
use crate::request::{BUSY, PageRequest, PortalError, snapshot_id};
use crate::server::download_writer::{DownloadWriter, Responder};
use crate::server::response;
use crate::site::{PortalSite, browse_context};
use crate::transfer::ActiveDownloads;

pub(crate) struct RequestHandler<'a> {
    pub site: &'a Arc<PortalSite>,
    pub transfers: &'a ActiveDownloads,
    pub query: &'a RequestParams,
    pub interrupt: &'a Interrupt,
    pub client: &'a str,
    pub is_head: bool,
}

impl RequestHandler<'_> {
    pub(crate) fn handle(&self, name: &str, responder: Responder) {
        let is_listing = !self.query.has("s") && !self.site.source.repository().client().is_remote();
        let load_result = self.site.load_host(self.query.text("host"), snapshot_id(self.query));
        let load_result = load_result.inspect_err(|failure| self.site.report(failure.kind, &failure.reason));
        let result = load_result.map_err(|failure| PortalError::Unreadable(failure, None)).and_then(|()| {
            self.site.refresh(is_listing || self.is_unlisted());
            self.with_request(|visit| match name {
                "download" => Download::prepare(visit),
                _ => pages::page(name, visit).map(Err),
            })
        });
        let response = match result {
            Ok(Ok(download)) if self.is_head => {
                response::attachment(&download, Either::Left(Full::default()))
            }
            Ok(Ok(download)) => return self.send(&download, responder),
            Ok(Err(page)) => response::page(page),
            Err(refusal) => response::page(pages::error_page(self.site, &refusal)),
        };
        // The client may have disconnected.
        let _ = responder.respond(response);
    }

    fn send(&self, download: &Download, responder: Responder) {
        let log = |what: &str| {
            let now = format::utc(SystemClock.now());
            (self.site.options.log)(&format!("{now} {} {}: {what}", self.client, download.subject));
        };
        log("begun");
        let mut writer = DownloadWriter::new(download, self.transfers, responder);
        let written = self.with_request(|visit| {
            writer.rewind();
            match download.write(&visit.browse_context, &mut writer) {
                Ok(()) => Ok(writer.finish()),
                Err(BrowseError::Output(error)) => Ok(Err(error)),
                Err(error) => Err(error.into()),
            }
        });
        let (why, refusal) = match &written {
            Ok(Ok(bytes)) => return log(&format!("sent {bytes} bytes")),
            // Before the response begins, the only possible error is that no transfer slot is free.
            Ok(Err(error)) => (error.to_string(), &BUSY),
            Err(refusal @ PortalError::Unreadable(unread, _)) => (unread.reason.clone(), refusal),
            Err(refusal) => ("the snapshot was forgotten and pruned".to_owned(), refusal),
        };
        log(&format!("aborted: {why}"));
        match writer.responder.take() {
            Some(caller) => drop(caller.respond(response::page(pages::error_page(self.site, refusal)))),
            None => writer.abort(),
        }
    }

    /// Runs `action`, and retries if apparent damage was caused by a concurrent `prune`. Real damage is reported.
    fn with_request<T>(
        &self,
        mut action: impl FnMut(&PageRequest<'_>) -> Result<T, PortalError>,
    ) -> Result<T, PortalError> {
        let (site, catalogue, mut last_result) =
            (self.site, self.site.catalogue(), Err(PortalError::NotFound));
        let read_result = site.source.read(|indexed| {
            snapshot_id(self.query).inspect(|id| indexed.expect_snapshot(*id));
            let browse_context = browse_context(indexed, self.interrupt);
            let request = PageRequest {
                site,
                catalogue: &catalogue,
                browse_context,
                query: self.query,
                damage: Default::default(),
            };
            last_result = action(&request);
            match (&last_result, request.damage.take()) {
                (Err(PortalError::Unreadable(unread, _)), _) => Err(unread.clone()),
                (_, Some(why)) => Err(ReadFailure::new(ErrorKind::Damage, why)),
                _ => Ok(()),
            }
        });
        let Some(failure) = read_result.err().filter(|unread| unread.kind != ErrorKind::Interrupted) else {
            return last_result;
        };
        if failure.kind != ErrorKind::Damage {
            site.report(failure.kind, &failure.reason);
            return Err(PortalError::Unreadable(failure, None));
        }
        site.refresh(true);
        if self.is_unlisted() {
            return Err(PortalError::NotFound);
        }
        site.report(failure.kind, &failure.reason);
        last_result
    }

    /// True if the request names a snapshot that the site does not show.
    fn is_unlisted(&self) -> bool {
        snapshot_id(self.query).is_some_and(|id| self.site.catalogue().get(id).is_none())
    }
}
