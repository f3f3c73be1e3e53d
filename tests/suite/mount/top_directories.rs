//! The mount's directories above the snapshots, with mistyped filters, reinstalled hosts and an unavailable store.

use std::fs;
use std::net::Shutdown;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};

use super::{LIMIT, Line, Mount, can_fuse, names, relay, world_with};
use crate::cold_storage::fake::Fake;
use crate::large_repository::{as_new_machine, in_bucket, ok, upload};
use crate::program::finish;
use crate::world::wait_for;

#[test]
#[ignore = "system"]
fn a_filter_that_matches_nothing_is_reported() {
    let Some((world, _)) = can_fuse().then(|| world_with(&[("file", b"")])) else { return };
    let run = Mount::new(&world, &["--host", "wbe1"]).end();
    assert!(run.status == Some(0) && run.stderr.contains("no snapshot matches --host wbe1"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn the_name_of_a_host_leads_to_all_its_machines() {
    let Some((world, _)) = can_fuse().then(|| world_with(&[("file", b"")])) else { return };
    for machine in ["the first", "the second"] {
        as_new_machine(&world);
        fs::create_dir(world.path("state")).unwrap();
        for file in ["state/machine", "source/file"] {
            fs::write(world.path(file), machine).unwrap();
        }
        ok(&world, "backup source --host shop");
    }
    let mount = Mount::new(&world, &["--host", "shop"]);
    let listed = names(&mount.root);
    assert!(listed.len() == 3 && listed[1..].iter().all(|name| name.starts_with("shop[")), "{listed:?}");
    assert_eq!(names(&mount.path("shop/no-job")).len(), 3);
    let file = format!("shop/latest{}", world.path("source/file").display());
    assert_eq!(fs::read(mount.path(file)).unwrap(), b"the second");
    mount.unmount_cleanly();
}

#[test]
#[ignore = "system"]
fn in_an_outage_latest_waits_for_the_store_and_only_a_fatal_signal_ends_a_reader() {
    let Some((world, _)) = can_fuse().then(|| world_with(&[("file", b"")])) else { return };
    let fake = Fake::new();
    upload(&world, &fake);
    let url = format!("s3://{}", fake.url());
    let server = url.split_once("http://").unwrap().1.split('&').next().unwrap();
    let (port, line) = relay(server.to_owned());
    let mut command = in_bucket(&world, &fake, "mount mnt --json");
    let mount = Mount::of(command.env("LIFEBOAT_REPO", url.replace(server, &format!("127.0.0.1:{port}"))));
    let old = mount.path(fs::read_link(mount.path("latest")).unwrap());
    let pass = |seconds| {
        let began = Instant::now();
        wait_for("time passes", LIMIT, || began.elapsed() > Duration::from_secs(seconds));
    };
    assert_eq!(finish(in_bucket(&world, &fake, "backup source --host newer")).status, Some(0));
    let open = std::mem::replace(&mut *line.lock().unwrap(), Line { is_cut: true, ..Line::default() }).open;
    open.iter().for_each(|stream| drop(stream.shutdown(Shutdown::Both)));

    let start = |program, path| Command::new(program).arg(path).stdout(Stdio::piped()).spawn().unwrap();
    let mut readers = [start("ls", old.clone()), start("stat", old.join("etc"))];
    // This is also longer than the interval at which the store is polled.
    pass(4);
    for reader in &mut readers {
        assert!(reader.try_wait().unwrap().is_none());
        kill_process(Pid::from_child(reader), Signal::TERM).unwrap();
        wait_for("the reader ends", Duration::from_secs(30), || reader.try_wait().unwrap().is_some());
    }
    let follower = start("readlink", mount.path("latest"));
    for signal in [Signal::STOP, Signal::CONT] {
        pass(2);
        kill_process(Pid::from_child(&follower), signal).unwrap();
    }
    line.lock().unwrap().is_cut = false;
    let followed = follower.wait_with_output().unwrap();
    assert!(followed.stdout.starts_with(b"newer/"), "{followed:?}");
    assert_eq!((names(&old).len(), mount.end().status), (1, Some(0)));
}
