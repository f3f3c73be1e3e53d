//! What only df081df4 and later releases store: a mirror with the snapshot of an outage, a binary log, an open
//! `mass-change`, and runs of runbooks of both schemas.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::thread;

use super::{Golden, compare, described, ids, read_json, releases};
use crate::databases::MARIADB_PROGRAMS;
use crate::program::{Sandbox, finish};
use crate::skip::{are_there, can_confine};

#[test]
fn its_mirror_alone_has_the_snapshot_of_the_outage() {
    let release = &releases()[5];
    let (golden, contents) = (Golden::of(release), read_json(&release.join("contents.json")));
    fs::remove_dir_all(golden.sandbox.path("repository")).unwrap();
    let mirror = zstd::Decoder::new(File::open(release.join("mirror.tar.zst")).unwrap()).unwrap();
    tar::Archive::new(mirror).unpack(golden.sandbox.path("repository")).unwrap();
    assert_eq!(golden.ids("passphrase"), &described(&contents) | &ids(&contents["mirror"]));
    golden.restore_all("restorer", &contents["mirror"]);
    golden.is_sound("restorer");
}

#[test]
fn its_runs_of_both_schemas_print_their_reports_on_a_new_machine() {
    let golden = Golden::of(&releases()[5]);
    let runs = fs::read_dir(golden.sandbox.path("repository/evidence/runs")).unwrap();
    let runs = Vec::from_iter(runs.map(|entry| entry.unwrap().file_name().into_string().unwrap()));
    assert_eq!(runs.len(), 4);
    for run in runs {
        let expected = match run.split('-').next().unwrap() {
            "greet" => ["Greet", "hello"],
            "recover" => ["Bring the site back", "announce"],
            _ => ["Switch over", "before"],
        };
        let report = golden.run("restorer", 0, &format!("runbook report {run}")).stdout;
        assert!(expected.iter().all(|text| report.contains(text)), "{report}");
    }
}

/// Answers one request, and returns its first line.
fn answer(listener: &TcpListener) -> String {
    let (mut stream, _) = listener.accept().unwrap();
    let lines = BufReader::new(&stream).lines().map(Result::unwrap);
    let mut head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").unwrap();
    head.remove(0)
}

/// The runbook relies on schema 1: its script goes on after `false`, its `latest` is that of any host, and its inputs
/// form the host and the path of a URL.
#[test]
fn its_runbook_of_schema_1_still_recovers_and_its_drill_has_become_harmless() {
    let release = &releases()[5];
    let (golden, contents) = (Golden::of(release), read_json(&release.join("contents.json")));
    let site = golden.sandbox.path("site");
    fs::create_dir(&site).unwrap();
    fs::write(site.join("stale"), "only copy").unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let inputs =
        format!("--input target={} --input server={}", site.display(), listener.local_addr().unwrap());
    let (sender, requests) = std::sync::mpsc::channel();
    thread::spawn(move || while sender.send(answer(&listener)).is_ok() {});
    golden.run("restorer", 0, "runbook fetch recover --dir fetched");

    golden.run("restorer", 0, &format!("runbook run recover --dir fetched --mode drill {inputs}"));
    assert_eq!(fs::read_to_string(site.join("stale")).unwrap(), "only copy");

    golden.run(
        "restorer",
        0,
        &format!("runbook run recover --dir fetched --mode live {inputs} --input note=a&b"),
    );
    compare(&contents["snapshots"][2], &site);
    assert_eq!(
        requests.iter().find(|line| !line.contains("note=back")).unwrap(),
        "GET /health/ready?note=a%26b HTTP/1.1"
    );
}

#[test]
#[ignore = "system"]
fn its_state_alarm_mirror_binary_log_and_kit_work() {
    if !(can_confine() && are_there(MARIADB_PROGRAMS) && are_there(&["python3", "zstd"])) {
        return;
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/suite/releases/sixth.sh");
    let sandbox = Sandbox::new();
    let mut shell = sandbox
        .command_of(Path::new("unshare"), &["--mount", "--uts", "--pid", "--fork", "--mount-proc", "sh"]);
    shell
        .arg(script)
        .arg(&releases()[5])
        .arg(env!("CARGO_BIN_EXE_lifeboat"))
        .env("PATH", "/usr/bin:/usr/sbin:/bin");
    let run = finish(shell);
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}
