//! Runs as spans, as a collector of OpenTelemetry gets them.

use engine::base::time::Timestamp;
use serde_json::json;

use super::{Sample, asked, secret};
use crate::notify::channel::SendResult;
use crate::notify::fixture::plain;
use crate::notify::http_fixture::Reply;
use crate::notify::model::ChannelKind;

#[test]
fn opentelemetry_gets_each_run_as_a_span_of_its_trace() {
    let traces = |url: &str| ChannelKind::OpenTelemetry { url: plain(url), token: Some(secret("T")) };
    let mut sample = Sample::new();
    sample.event.began = Some(Timestamp { seconds: sample.event.time.seconds - 90, nanos: 5 });
    sample.event = sample.event.with_detail("run", "0af76519-16cd-43dd-8448-eb211c80319c");
    let (first, verdict) = asked(Reply::body(200, "{}"), &sample, traces);
    assert_eq!((first.path.as_str(), verdict), ("/v1/traces", SendResult::Delivered(None)));
    assert_eq!(first.headers["authorization"], "Bearer secret-T");
    let body = first.json();
    let span = &body["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
    assert_eq!(span["traceId"], "0af7651916cd43dd8448eb211c80319c");
    assert_eq!(span["status"]["code"], 2);
    let nanos = |name: &str| span[name].as_str().unwrap().parse::<i64>().unwrap();
    assert!(
        (89_000_000_000..=91_000_000_000).contains(&(nanos("endTimeUnixNano") - nanos("startTimeUnixNano")))
    );

    let parent = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";
    sample.event = sample.event.with_detail("traceparent", parent);
    let rejected = r#"{"partialSuccess":{"rejectedSpans":"1","errorMessage":"too old"}}"#;
    let (first, verdict) = asked(Reply::body(200, rejected), &sample, traces);
    let span = &first.json()["resourceSpans"][0]["scopeSpans"][0]["spans"][0];
    assert_eq!((&span["traceId"], &span["parentSpanId"]), (&json!(parent[3..35]), &json!(parent[36..52])));
    assert!(matches!(verdict, SendResult::Refused(why) if why.contains("too old")));
    // Only some failures may be tried again.
    let (_, verdict) = asked(Reply::status(500), &sample, traces);
    assert!(matches!(verdict, SendResult::Refused(_)), "{verdict:?}");
}
