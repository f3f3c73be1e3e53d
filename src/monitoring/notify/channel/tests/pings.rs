//! Pings of a monitor that misses what does not run.

use super::{Sample, asked};
use crate::notify::channel::{SendResult, ping};
use crate::notify::event::EventOutcome;
use crate::notify::fixture::{Stopped, event, plain};
use crate::notify::http_fixture::Reply;
use crate::notify::model::ChannelKind;

#[test]
fn healthchecks_is_pinged_at_the_start_and_by_outcome() {
    let ping = |url: &str| ChannelKind::Healthchecks { url: plain(&format!("{url}/key/home")) };
    let run = ping::run_id();
    for (outcome, path) in [
        (EventOutcome::Started, "/key/home/start"),
        (EventOutcome::Ok, "/key/home"),
        (EventOutcome::Degraded, "/key/home"),
        (EventOutcome::Notice, "/key/home/log"),
        (EventOutcome::Partial, "/key/home/fail"),
        (EventOutcome::Failed, "/key/home/fail"),
    ] {
        let mut sample = Sample::new();
        sample.event = event(&Stopped::new(), outcome).with_detail("run", &run);
        let (first, verdict) = asked(Reply::body(200, "OK"), &sample, ping);
        assert_eq!(first.path, format!("{path}?rid={run}"));
        assert_eq!(verdict, SendResult::Delivered(None));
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
        assert_eq!(matches!(verdict, SendResult::Refused(_)), is_final, "{reply:?} {verdict:?}");
    }
}
