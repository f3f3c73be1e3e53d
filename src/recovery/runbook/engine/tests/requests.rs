//! What the request of an `http` step looks like, and how much of the response counts.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;

use super::*;

/// Runs a step with `keys` against a server that answers `response`. Returns the request's head, and the step's end.
fn exchange(world: &World, keys: &str, response: &str) -> (String, Option<StepEnd>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let keys = format!("url = 'http://{}/'; on_failure = 'continue'; {keys}", listener.local_addr().unwrap());
    std::thread::scope(|scope| {
        let server = scope.spawn(|| {
            let (mut stream, mut head) = (BufReader::new(listener.accept().unwrap().0), String::new());
            while stream.read_line(&mut head).unwrap() > 2 {}
            let length = response.len();
            write!(stream.get_mut(), "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{response}")
                .unwrap();
            // Closing before the body is read would reset the connection.
            let _ = stream.read_to_end(&mut Vec::new());
            head.to_lowercase()
        });
        let end = world.run(&step("it", "http", &keys)).1.step_end("it");
        (server.join().unwrap(), end)
    })
}

#[test]
fn a_json_body_is_declared_as_such() {
    for world in [World::new(), World::of_schema_2()] {
        let (head, _) = exchange(&world, "method = 'POST'; body = '{\"a\": 1}'", "");
        assert!(head.contains("content-type: application/json"), "{head}");
    }
}

#[test]
fn the_expected_text_is_found_at_the_end_of_a_long_page() {
    let page = "é".repeat(100_000) + "welcome";
    for (text, end) in [("welcome", StepEnd::Done), ("goodbye", StepEnd::Failed)] {
        assert_eq!(exchange(&World::of_schema_2(), &format!("contains = '{text}'"), &page).1, Some(end));
    }
}
