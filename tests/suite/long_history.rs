//! In a long history, a command for one host lists only that host, and gets the same results as from the full list.

use std::fs;
use std::process::Command;
use std::time::Duration;

use crate::browse::client::{Portal, at, field, links};
use crate::cold_storage::fake::Fake;
use crate::large_repository::generate::Shape;
use crate::large_repository::{as_new_machine, in_bucket, ok, pruned, reads, upload};
use crate::mount::{Mount, can_fuse, names};
use crate::program::{Run, finish};
use crate::world::{World, wait_for};

const SHAPE: Shape = Shape { hosts: 10, nights: 101, chunks: 110 };
/// With this page size, listing all records and their redundant copies takes 102 requests, and one host's takes 12.
const PAGE_OBJECTS: usize = 20;
const LISTINGS_MAX: usize = 60;
const TWO: &str = "data/000/00000/two";

struct Site {
    world: World,
    fake: Fake,
}

impl Site {
    /// Since the last `prune`, host1 has begun another job, host2 was renamed, and a host was added.
    fn new() -> Self {
        let site = Self { world: pruned(SHAPE), fake: Fake::new() };
        fs::write(site.world.path("new"), "since the prune").unwrap();
        for line in [
            "backup new --host host1",
            "host rename host2 shop",
            "backup new --host shop",
            "backup new --host young",
        ] {
            ok(&site.world, line);
        }
        upload(&site.world, &site.fake);
        site.fake.list_in_pages_of(PAGE_OBJECTS);
        site
    }

    fn command(&self, line: &str) -> Command {
        in_bucket(&self.world, &self.fake, line)
    }

    /// Runs `act` on a machine without a cache, and fails if it reads more than one host needs.
    fn with_few_requests<T>(&self, what: &str, act: impl FnOnce() -> T) -> T {
        as_new_machine(&self.world);
        self.fake.listed_pages();
        let (before, done) = (self.fake.log().len(), act());
        let log = self.fake.log().split_off(before);
        let pages = self.fake.listed_pages();
        let listings = pages.iter().filter(|prefix| prefix.contains("snapshots/")).count();
        let counts = (listings, reads(&log, "snapshots"), reads(&log, "index"));
        assert!(
            (1..=LISTINGS_MAX).contains(&listings) && counts.1 < 150 && counts.2 <= 4,
            "{what}: {counts:?} {pages:?}"
        );
        let looks = log.iter().filter(|line| line.starts_with("HEAD pre/fix/packs/")).count();
        // Each night has one data pack and one tree pack.
        let (nights, packs) = (SHAPE.nights as usize, reads(&log, "packs"));
        assert!(looks < nights * 3 / 2 && packs < nights * 5 / 2, "{what}: {looks} looks, {packs} reads");
        done
    }

    fn run(&self, line: &str) -> Run {
        as_new_machine(&self.world);
        finish(self.command(line))
    }

    fn has_restored(&self, name: &str) -> bool {
        self.world.objects("../out").iter().any(|file| file.ends_with(name))
    }
}

#[test]
#[ignore = "system"]
fn every_command_for_one_host_lists_only_that_host() {
    let site = Site::new();
    check_rescue_and_drill(&site);
    check_browse(&site);
    if can_fuse() {
        check_mount(&site);
    }
    check_loss_is_detected(&site);
}

fn check_rescue_and_drill(site: &Site) {
    for line in ["rescue host1", "rescue shop", "rescue host1 --before 2200-01-01"] {
        let run = site.with_few_requests(line, || finish(site.command(&format!("{line} --target out"))));
        assert_eq!(run.status, Some(0), "{line}: {run:?}");
        assert!(site.has_restored("two") && site.has_restored("new"), "{line}: {run:?}");
    }
    for line in ["drill host3", "drill young"] {
        let run = site.with_few_requests(line, || finish(site.command(line)));
        assert_eq!(run.status, Some(0), "{line}: {run:?}");
    }
    let run = site.run("rescue host --target out");
    assert!(run.status == Some(2) && run.stderr.contains("young"), "{run:?}");
}

fn check_browse(site: &Site) {
    let mut portal = site.with_few_requests("browse", || {
        let portal = Portal::of(site.command("browse"));
        let start = portal.get("").text();
        assert!(start.contains("run <code>lifeboat status --refresh"), "{start}");
        let hosts: Vec<Vec<u8>> = links(&start).iter().filter_map(|href| field(href, "host")).collect();
        assert!(hosts.len() == 11 && hosts.contains(&b"young".into()) && !hosts.contains(&b"host2".into()));
        let calendar = links(&portal.get("calendar?host=shop").text());
        let ids = calendar.iter().filter_map(|href| String::from_utf8(field(href, "s")?).ok());
        let mut downloads = ids.map(|id| portal.get(&at("download", &id, format!("/{TWO}"))));
        assert_eq!(downloads.find(|reply| reply.status == 200).unwrap().text(), "ok");
        portal
    });
    portal.interrupt();
    assert_eq!(portal.exit_status(), Some(0), "{}", portal.log());
    let share = site.with_few_requests("a share", || Portal::of(site.command("browse --only shop:/")));
    assert!(links(&share.get("").text()).len() > 90);
}

fn check_mount(site: &Site) {
    let mount = site.with_few_requests("mount", || {
        let mount = Mount::of(&site.command("mount mnt --json"));
        assert_eq!(names(&mount.path("")).len(), 12);
        assert_eq!(fs::read(mount.path("host4/latest").join(TWO)).unwrap(), b"ok");
        assert_eq!(names(&mount.path("host4/files")).len() as u64, SHAPE.nights + 1);
        mount
    });
    assert_eq!(names(&mount.path("host1")), ["files", "latest", "no-job"]);
    for host in ["host4", "younger", "host5"] {
        assert_eq!(finish(site.command(&format!("backup new --host {host}"))).status, Some(0));
    }
    let shows = |folder: &str, name: &str| names(&mount.path(folder)).contains(&name.to_owned());
    wait_for("new snapshots appear", Duration::from_secs(120), || {
        shows("host4", "no-job") && shows("", "younger")
    });
    assert!(fs::read_link(mount.path("latest")).unwrap().starts_with("host5/no-job"));
    for host in 0..SHAPE.hosts {
        let file = mount.path(format!("host{host}/files/latest/data/000/00007/file"));
        assert!(fs::read(file).unwrap() == SHAPE.contents(host, 7));
    }
    mount.unmount_cleanly();
}

fn check_loss_is_detected(site: &Site) {
    let id = site.world.json(&["snapshots", "latest@host6", "--json"])["snapshots"][0]["id"]
        .as_str()
        .unwrap()
        .to_owned();
    for above in ["", "parity/"] {
        site.fake.bucket(|bucket| bucket.delete(&format!("pre/fix/{above}snapshots/host6/{id}")));
    }
    let run = site.run("rescue host6 --target out");
    assert!(run.status == Some(4) && run.stderr.contains(&id[..8]) && site.has_restored("two"), "{run:?}");
    assert_eq!(site.run("rescue host7 --target out").status, Some(0));
}
