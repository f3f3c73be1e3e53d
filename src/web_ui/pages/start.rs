//! The first page: the status of the hosts, each with a link to its snapshots.

use std::collections::BTreeMap;

use engine::base::time::Timestamp;
use engine::text::format;
use engine::text::html::escape;
use monitoring::health::overview::hosts;
use monitoring::health::page::summary;

use crate::pages::layout::{self, DAY_AND_MINUTE_FORMAT, calendar_href, link, local_time};
use crate::request::{HtmlPage, PageRequest};

pub(crate) fn page(request: &PageRequest<'_>) -> HtmlPage {
    // For a host whose snapshots are not loaded yet, only the name is known.
    let mut host_summaries: BTreeMap<&str, Option<(u64, Timestamp)>> =
        request.catalogue.unloaded_hosts.keys().map(|host| (host.as_str(), None)).collect();
    for site_snapshot in &request.catalogue.snapshots {
        let (count, newest) = host_summaries.entry(&site_snapshot.host).or_default().get_or_insert_default();
        (*count, *newest) = (*count + 1, site_snapshot.snapshot.time);
    }
    let (mut body, mut heading) = (String::new(), "Hosts");
    if let Some(health) = request.site.health().filter(|health| !health.jobs.is_empty()) {
        body = summary(&health, |host| {
            if host_summaries.contains_key(host) {
                link(&calendar_href(host), &escape(host))
            } else {
                escape(host)
            }
        });
        for host in hosts(&health) {
            host_summaries.remove(host.name);
        }
        heading = "Hosts that are not monitored";
    } else if request.site.skips_health() {
        body.push_str(
            "<p>To see the status of the hosts here, run <code>lifeboat status --refresh</code> once.</p>",
        );
    }
    let row = |(host, known): (&&str, &Option<(u64, Timestamp)>)| {
        vec![
            link(&calendar_href(host), &escape(host)),
            known.map_or("not counted yet".into(), |(count, _)| {
                format::pluralize(count, "snapshot", "snapshots")
            }),
            known.map(|(_, newest)| local_time(newest, DAY_AND_MINUTE_FORMAT)).unwrap_or_default(),
        ]
    };
    if request.catalogue.snapshots.is_empty() && request.catalogue.unloaded_hosts.is_empty() {
        body.push_str("<p>The repository has no snapshots yet.</p>");
    } else if !host_summaries.is_empty() {
        body.push_str(&format!(
            "<h2>{heading}</h2>{}",
            layout::table(&["Host", "Kept", "Newest"], host_summaries.iter().map(row))
        ));
    }
    layout::full_page(request, "Backups: choose a host", "", &body)
}
