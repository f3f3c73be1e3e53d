//! Pings of a monitor that misses what does not run.

use super::{Sample, asked};
use crate::notify::channel::{Verdict, ping};
use crate::notify::event::Outcome;
use crate::notify::fixture::{Stopped, event, plain};
use crate::notify::http_fixture::Reply;
use crate::notify::model::ChannelKind;

#[test]
fn healthchecks_is_pinged_at_the_start_and_by_outcome() {
    let ping = |url: &str| ChannelKind::Healthchecks { url: plain(&format!("{url}/key/home")) };
    let run = ping::run_id();
    for (outcome, path) in [
        (Outcome::Started, "/key/home/start"),
        (Outcome::Ok, "/key/home"),
        (Outcome::Degraded, "/key/home"),
        (Outcome::Notice, "/key/home/log"),
        (Outcome::Partial, "/key/home/fail"),
        (Outcome::Failed, "/key/home/fail"),
    ] {
        let mut sample = Sample::new();
        sample.event = event(&Stopped::new(), outcome).with_detail("run", &run);
        let (first, verdict) = asked(Reply::body(200, "OK"), &sample, ping);
        assert_eq!(first.path, format!("{path}?rid={run}"));
        assert_eq!(verdict, Verdict::Delivered(None));
        assert!(first.text().contains("the disk <is> gone"));
    }
    let sample = Sample::new();
    for (reply, is_final) in [
        (Reply::status(409), true),
        (Reply::status(404), true),
        (Reply::body(200, "OK (not found)"), true),
        (Reply::body(200, "OK (rate limited)"), false),
    ] {
        let (_, verdict) = asked(reply.clone(), &sample, ping);
        assert_eq!(matches!(verdict, Verdict::Refused(_)), is_final, "{reply:?} {verdict:?}");
    }
}
