//! A repository's lifecycle on MinIO (`tests/buckets`), and the quirks and billing rules of S3 providers on the fake
//! server.

use std::fs;
use std::process::Command;

use crate::cold_storage::fake::{Conditions, Fake};
use crate::program::{Run, Sandbox, finish};
use crate::skip::{are_there, has_root, tool};
use crate::world::noise;

#[test]
#[ignore = "system"]
fn a_repository_works_on_minio_with_the_printed_permissions() {
    if has_root() && are_there(&["ip", "openssl"]) && tool("LIFEBOAT_TEST_MINIO", "MinIO").is_some() {
        let mut life = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/buckets/run"));
        life.arg("minio").env("LB", env!("CARGO_BIN_EXE_lifeboat"));
        let run = finish(life);
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

fn expect_status(machine: &Sandbox, line: &str, status: i32) -> Run {
    let mut command = machine.command(&Vec::from_iter(line.split(' ')));
    command.envs([
        ("AWS_ACCESS_KEY_ID", "id"),
        ("AWS_SECRET_ACCESS_KEY", "secret"),
        ("AWS_EC2_METADATA_DISABLED", "true"),
    ]);
    let run = finish(command);
    assert_eq!(run.status, Some(status), "{line}: {run:?}");
    run
}

fn set_up(fake: &Fake, options: &str) -> Sandbox {
    let machine = Sandbox::new();
    fs::create_dir(machine.path("data")).unwrap();
    (1..3).for_each(|number| {
        fs::write(machine.path(format!("data/{number}")), noise(300_000, number)).unwrap()
    });
    expect_status(
        &machine,
        &format!(
            "setup data --repo s3://{}{options} --notify nobody --schedule never --no-kit --yes",
            fake.url()
        ),
        0,
    );
    machine
}

#[test]
#[ignore = "system"]
fn a_server_that_rejects_conditional_writes_receives_each_object_once() {
    let fake = Fake::new();
    fake.treat_conditions(Conditions::Refused);
    let (machine, begun) = (set_up(&fake, ""), fake.log().len());
    expect_status(&machine, "backup files", 0);
    let puts = Vec::from_iter(fake.log().split_off(begun).into_iter().filter(|line| line.starts_with("PUT")));
    assert_eq!(puts.iter().filter(|line| line.contains("sessions/")).count(), 1, "{puts:?}");
}

#[test]
#[ignore = "system"]
fn a_pack_is_not_rewritten_while_it_is_billed() {
    let fake = Fake::new();
    let machine = set_up(&fake, "&billed-for=36000d");
    fs::remove_file(machine.path("data/1")).unwrap();
    expect_status(&machine, "backup files", 0);
    expect_status(&machine, "forget --keep-last 1 --force --yes --prune", 0);
    assert!(
        expect_status(&machine, "prune --max-unused 0% --json", 3).stdout.contains("\"packs_repacked\":0")
    );
    let free = expect_status(
        &machine,
        &format!("prune --max-unused 0% --json --repo s3://{}&billed-for=0s", fake.url()),
        0,
    );
    assert!(!free.stdout.contains("\"packs_repacked\":0"), "{free:?}");
}

#[test]
#[ignore = "system"]
fn a_lock_is_renewed_with_the_checksum_that_older_servers_demand() {
    let fake = Fake::locking();
    expect_status(&Sandbox::new(), &format!("store probe s3://{}&lock=governance", fake.url()), 0);
    let mut requests = Vec::from_iter(fake.log().into_iter().zip(fake.said("content-md5")));
    requests.retain(|(line, _)| line.starts_with("PUT") && line.contains("?retention"));
    assert!(requests.len() == 2 && requests.iter().all(|(_, md5)| md5.is_some()), "{requests:?}");
    let plain = Fake::new();
    expect_status(&Sandbox::new(), &format!("store probe s3://{}&lock=governance", plain.url()), 1);
}
