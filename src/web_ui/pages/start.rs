//! The first page: the status of the hosts, each with a link to its snapshots.

use std::collections::BTreeMap;

use engine::base::time::Timestamp;
use engine::text::format;
use engine::text::html::escape;
use monitoring::health::overview::hosts;
use monitoring::health::page::summary;

use crate::pages::layout::{self, DAY_AND_MINUTE, calendar_href, link, local_time};
use crate::request::{HtmlPage, PageRequest};

pub(crate) fn page(visit: &PageRequest<'_>) -> HtmlPage {
    // For a host whose snapshots are not loaded yet, only the name is known.
    let mut saved: BTreeMap<&str, Option<(u64, Timestamp)>> =
        visit.catalogue.unloaded_hosts.keys().map(|host| (host.as_str(), None)).collect();
    for shown in &visit.catalogue.shown {
        let (count, newest) = saved.entry(&shown.host).or_default().get_or_insert_default();
        (*count, *newest) = (*count + 1, shown.snapshot.time);
    }
    let (mut body, mut heading) = (String::new(), "Hosts");
    if let Some(health) = visit.site.health().filter(|health| !health.jobs.is_empty()) {
        body = summary(&health, |host| {
            if saved.contains_key(host) { link(&calendar_href(host), &escape(host)) } else { escape(host) }
        });
        for host in hosts(&health) {
            saved.remove(host.name);
        }
        heading = "Hosts that are not monitored";
    } else if visit.site.skips_health() {
        body.push_str(
            "<p>To see the status of the hosts here, run <code>lifeboat status --refresh</code> once.</p>",
        );
    }
    let row = |(host, known): (&&str, &Option<(u64, Timestamp)>)| {
        vec![
            link(&calendar_href(host), &escape(host)),
            known.map_or("not counted yet".into(), |(count, _)| {
                format::counted(count, "snapshot", "snapshots")
            }),
            known.map(|(_, newest)| local_time(newest, DAY_AND_MINUTE)).unwrap_or_default(),
        ]
    };
    if visit.catalogue.shown.is_empty() && visit.catalogue.unloaded_hosts.is_empty() {
        body.push_str("<p>The repository has no snapshots yet.</p>");
    } else if !saved.is_empty() {
        body.push_str(&format!(
            "<h2>{heading}</h2>{}",
            layout::table(&["Host", "Kept", "Newest"], saved.iter().map(row))
        ));
    }
    layout::full_page(visit, "Backups: choose a host", "", &body)
}
