//! Handles one authorised request on a thread that may wait for the store.

use std::sync::Arc;

use engine::base::error_kind::ErrorKind;
use engine::base::monitor::Interrupt;
use engine::base::time::Clock as _;
use engine::browse::error::BrowseError;
use engine::repo::following::Unread;
use engine::sys::clock::SystemClock;
use engine::text::format;
use http_body_util::{Either, Full};

use crate::download::Download;
use crate::pages;
use crate::query::Query;
use crate::server::outlet::{Caller, Outlet};
use crate::server::response;
use crate::site::{Site, reading};
use crate::transfer::Transfers;
use crate::visit::{BUSY, Refusal, Visit, snapshot_id};

pub struct Worker<'a> {
    pub site: &'a Arc<Site>,
    pub transfers: &'a Transfers,
    pub query: &'a Query,
    pub interrupt: &'a Interrupt,
    pub client: &'a str,
    pub is_head: bool,
}

impl Worker<'_> {
    pub fn answer(&self, name: &str, caller: Caller) {
        let is_listing = !self.query.has("s") && !self.site.source.repository().client().is_distant();
        let entered = self.site.enter(self.query.text("host"), snapshot_id(self.query));
        let entered = entered.inspect_err(|unread| self.site.report(unread.kind, &unread.why));
        let made = entered.map_err(|unread| Refusal::Unread(unread, None)).and_then(|()| {
            self.site.look(is_listing || self.is_unlisted());
            self.visit(|visit| match name {
                "download" => Download::prepare(visit),
                _ => pages::page(name, visit).map(Err),
            })
        });
        let answer = match made {
            Ok(Ok(download)) if self.is_head => {
                response::attachment(&download, Either::Left(Full::default()))
            }
            Ok(Ok(download)) => return self.send(&download, caller),
            Ok(Err(page)) => response::page(page),
            Err(refusal) => response::page(pages::refused(self.site, &refusal)),
        };
        // The visitor may have left.
        let _ = caller.answer(answer);
    }

    fn send(&self, download: &Download, caller: Caller) {
        let log = |what: &str| {
            let now = format::utc(SystemClock.now());
            (self.site.options.log)(&format!("{now} {} {}: {what}", self.client, download.subject));
        };
        log("begun");
        let mut outlet = Outlet::new(download, self.transfers, caller);
        let written = self.visit(|visit| {
            outlet.rewind();
            match download.write(&visit.reading, &mut outlet) {
                Ok(()) => Ok(outlet.finish()),
                Err(BrowseError::Output(error)) => Ok(Err(error)),
                Err(error) => Err(error.into()),
            }
        });
        let (why, refusal) = match &written {
            Ok(Ok(bytes)) => return log(&format!("sent {bytes} bytes")),
            // Before the response begins, the only possible error is that no transfer slot is free.
            Ok(Err(error)) => (error.to_string(), &BUSY),
            Err(refusal @ Refusal::Unread(unread, _)) => (unread.why.clone(), refusal),
            Err(refusal) => ("the snapshot was forgotten and pruned".to_owned(), refusal),
        };
        log(&format!("broken off: {why}"));
        match outlet.caller.take() {
            Some(caller) => drop(caller.answer(response::page(pages::refused(self.site, refusal)))),
            None => outlet.break_off(),
        }
    }

    /// Runs `act`, and retries if apparent damage was caused by a concurrent `prune`. Real damage is reported.
    fn visit<T>(&self, mut act: impl FnMut(&Visit<'_>) -> Result<T, Refusal>) -> Result<T, Refusal> {
        let (site, catalogue, mut last) = (self.site, self.site.catalogue(), Err(Refusal::NotFound));
        let read = site.source.read(|indexed| {
            snapshot_id(self.query).inspect(|id| indexed.expect_snapshot(*id));
            let reading = reading(indexed, self.interrupt);
            let visit =
                Visit { site, catalogue: &catalogue, reading, query: self.query, damage: Default::default() };
            last = act(&visit);
            match (&last, visit.damage.take()) {
                (Err(Refusal::Unread(unread, _)), _) => Err(unread.clone()),
                (_, Some(why)) => Err(Unread::new(ErrorKind::Damage, why)),
                _ => Ok(()),
            }
        });
        let Some(unread) = read.err().filter(|unread| unread.kind != ErrorKind::Interrupted) else {
            return last;
        };
        if unread.kind != ErrorKind::Damage {
            site.report(unread.kind, &unread.why);
            return Err(Refusal::Unread(unread, None));
        }
        site.look(true);
        if self.is_unlisted() {
            return Err(Refusal::NotFound);
        }
        site.report(unread.kind, &unread.why);
        last
    }

    /// True if the request names a snapshot that the site does not show.
    fn is_unlisted(&self) -> bool {
        snapshot_id(self.query).is_some_and(|id| self.site.catalogue().get(id).is_none())
    }
}
