//! A bucket among the replicas fails while a backup runs.

use std::io::Write as _;
use std::path::Path;
use std::process::Stdio;

use super::Replicated;
use crate::cold_storage::fake::{Fake, Fault};

#[test]
fn a_backup_does_not_wait_for_the_listing_of_a_bucket_that_has_failed() {
    let (world, fake) = (Replicated::new(), Fake::new());
    world.configure_new(Path::new(&format!("s3://{}&region=us-east-1", fake.url())), "");
    world.expect(0, &["replica", "sync", "new"]);

    let mut command = world.command(&["backup", "--stdin"]);
    let mut backup =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // Write more than a pipe buffers, so the repository is open when the write returns.
    let text = "a line\n".repeat(500_000);
    backup.stdin.as_mut().unwrap().write_all(text.as_bytes()).unwrap();
    fake.fail((0..10_000).map(|_| Fault::Error(503, "ServiceUnavailable", "")));
    let ended = backup.wait_with_output().unwrap();

    let said = String::from_utf8_lossy(&ended.stderr);
    assert_eq!(ended.status.code(), Some(6), "{said}");
    assert!(said.contains("replica new is unreachable") && !said.contains("within 300"), "{said}");
    assert!(world.expect(0, &["cat", "latest:/stdin"]).stdout == text);
}
