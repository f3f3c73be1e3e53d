//! A mount shows what was backed up, or fails with EIO, whatever happens to the repository beneath it.

mod top_directories;

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::fs::{FileExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use engine::crypto::x25519::Identity;
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};

use crate::program::{NoSidecars, Run, finish};
use crate::seaweed::{OWNER, weed};
use crate::sources::among_mounts;
use crate::world::{World, assert_same, make_sample, noise, wait_for};

const LIMIT: Duration = Duration::from_secs(120);

/// Whether `lifeboat mount` can work here.
#[track_caller]
pub fn can_fuse() -> bool {
    let is_there = File::options().read(true).write(true).open("/dev/fuse").is_ok();
    if !is_there {
        crate::skip::skip("/dev/fuse cannot be opened");
    }
    is_there && crate::skip::can_mount()
}

/// A running `lifeboat mount`, in a mount namespace of its own, so that no other test sees or holds it.
pub struct Mount {
    child: Option<Child>,
    /// The mount point, as seen from the test's namespace.
    root: PathBuf,
}

impl Mount {
    fn new(world: &World, more: &[&str]) -> Self {
        Self::of(&world.command(&[&["mount", "mnt", "--json"], more].concat()))
    }

    pub fn of(plain: &Command) -> Self {
        let mut command = Command::new("unshare");
        command.args(["--mount", "--propagation", "private"]).arg(plain.get_program()).args(plain.get_args());
        command.env_clear().envs(plain.get_envs().map(|(name, value)| (name, value.unwrap())));
        command.current_dir(plain.get_current_dir().unwrap()).stdin(Stdio::null());
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut line).unwrap();
        let told: serde_json::Value = serde_json::from_str(&line).unwrap();
        assert_eq!(told["schema"], "lifeboat.mount/1", "{told}");
        let root = format!("/proc/{}/root{}", child.id(), told["directory"].as_str().unwrap()).into();
        Self { child: Some(child), root }
    }

    pub fn path(&self, below: impl AsRef<Path>) -> PathBuf {
        self.root.join(below.as_ref().strip_prefix("/").unwrap_or(below.as_ref()))
    }

    fn end(mut self) -> Run {
        let child = self.child.take().unwrap();
        kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
        let output = child.wait_with_output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Run { status: output.status.code(), stdout: text(output.stdout), stderr: text(output.stderr) }
    }

    pub fn unmount_cleanly(self) {
        let run = self.end();
        assert_eq!((run.status, &run.stderr[..]), (Some(0), ""), "{run:?}");
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// A world with one snapshot of `source`, which has these files, and the path of that directory in the snapshot.
fn world_with(files: &[(&str, &[u8])]) -> (World, String) {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    files.iter().for_each(|(name, bytes)| fs::write(world.path("source").join(name), bytes).unwrap());
    world.json(&["backup", "source", "--json"]);
    let name = format!("latest:{}", world.path("source").display());
    (world, name)
}

fn sh(directory: &Path, script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

pub fn names(directory: &Path) -> Vec<String> {
    let listed = fs::read_dir(directory).unwrap();
    let mut names: Vec<String> =
        listed.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn is_eio<T>(result: io::Result<T>) -> bool {
    result.is_err_and(|error| Errno::from_io_error(&error) == Some(Errno::IO))
}

/// The data ranges of `file`, as the kernel reports them.
fn data_ranges(file: &Path) -> Vec<(u64, u64)> {
    use rustix::fs::{SeekFrom, seek};
    let (file, mut ranges, mut end) = (File::open(file).unwrap(), Vec::new(), 0);
    while let Ok(start) = seek(&file, SeekFrom::Data(end)) {
        end = seek(&file, SeekFrom::Hole(start)).unwrap();
        ranges.push((start, end));
    }
    ranges
}

fn make_every_kind(source: &Path) {
    make_sample(source);
    fs::write(source.join("x".repeat(255)), "long").unwrap();
    fs::write(source.join("line\nfeed \x1b[31m"), "odd").unwrap();
    std::os::unix::net::UnixListener::bind(source.join("socket")).unwrap();
    let sparse = File::create(source.join("sparse")).unwrap();
    sparse.set_len(9 << 20).unwrap();
    for (at, len) in [(1 << 20, 4096), (2 << 20, 400 << 10), (5 << 20, 8192)] {
        sparse.write_all_at(&noise(len, at), at).unwrap();
    }
    sh(
        source,
        "mkfifo pipe; mknod char c 1 3; mknod block b 259 70000; ln dir/text dir/empty/third; ln pipe pipe2
        mkdir many; cd many; seq 1500 | xargs touch; cd ..
        chown 1234:5678 small-1; chown -h 7:8 link; chmod 4755 small-2; chmod 0 small-3; chmod 1777 many
        setfattr -n user.note -v kept small-4 dir; setfattr -n user.empty small-4
        setfattr -hn trusted.x -v y link
        setfacl -m u:12345:r small-5; setfacl -dm g:77:rx dir
        touch -d '1960-01-01 00:00:00.123456789' dir/text; touch -d '2200-01-01 00:00:00.5' dir",
    );
}

#[test]
#[ignore = "system"]
fn a_tree_with_every_kind_of_entry_is_identical_through_the_mount_and_in_a_copy_of_it() {
    if !can_fuse() || !crate::skip::are_there(&["setfattr", "setfacl"]) {
        return;
    }
    let world = World::new();
    let source = world.path("source");
    make_every_kind(&source);
    world.json(&["backup", "source", "--json"]);
    let mount = Mount::new(&world, &[&format!("latest:{}", source.display())]);
    wait_for("the count of links", LIMIT, || fs::metadata(mount.path("dir/text")).unwrap().nlink() == 3);
    let copied = Command::new("cp").arg("-a").args([mount.path("."), world.path("copy")]).output().unwrap();
    assert!(copied.status.success(), "{copied:?}");
    let more = "find . ! -type d -printf '%p %n %s\\n' | sort
        find . -print0 | sort -z | xargs -0 getfattr -hd -m .";
    for other in [mount.path(""), world.path("copy")] {
        assert_same(&source, &other);
        assert_eq!(sh(&source, more), sh(&other, more));
        assert_eq!(data_ranges(&source.join("sparse")), data_ranges(&other.join("sparse")));
    }
    assert!(
        sh(&source, more).contains("system.posix_acl_default")
            && data_ranges(&source.join("sparse")).len() == 3
    );
    assert_eq!(fs::write(mount.path("empty"), "x").unwrap_err().kind(), io::ErrorKind::ReadOnlyFilesystem);
    assert_eq!(File::open(mount.path("char")).unwrap_err().kind(), io::ErrorKind::PermissionDenied);
    mount.unmount_cleanly();
    assert!(!world.path("mnt").exists());
}

#[test]
#[ignore = "system"]
fn any_range_of_a_large_file_is_right_with_little_memory_and_several_readers() {
    if !can_fuse() {
        return;
    }
    // The file has so many chunks that their list is stored separately, and more bytes than the cache holds.
    let bytes = [noise(40 << 20, 1), noise(1 << 20, 2).repeat(130), noise(1 << 20, 3)].concat();
    let (world, name) = world_with(&[("large", &bytes), ("other", b"not shown")]);
    let mount = Mount::new(&world, &[&format!("{name}/large"), "--memory-limit", "32M"]);
    assert_eq!(names(&mount.root), ["large"]);
    let (file, bytes) = (&File::open(mount.path("large")).unwrap(), &bytes);
    thread::scope(|scope| {
        for seed in 0..3 {
            scope.spawn(move || {
                for word in noise(8 * 40, seed).as_chunks::<8>().0 {
                    let number = u64::from_le_bytes(*word) as usize;
                    let start = number % bytes.len();
                    let mut found = vec![0; ((number >> 40) % 300_000).min(bytes.len() - start)];
                    file.read_exact_at(&mut found, start as u64).unwrap();
                    assert!(found == bytes[start..][..found.len()], "at {start}");
                }
            });
        }
        assert!(fs::read(mount.path("large")).unwrap() == *bytes);
    });
    // The file is still open.
    let run = mount.end();
    assert!(run.status == Some(0) && run.stderr.lines().all(|line| line.contains("memory limit")), "{run:?}");
    assert!(!world.path("mnt").exists());
}

#[test]
#[ignore = "system"]
fn hosts_jobs_dates_and_latest_follow_the_repository() {
    if !can_fuse() {
        return;
    }
    let world = World::new();
    let file = world.path("file");
    fs::write(world.path("config"), "[job.nightly]\nsources = 'file'\n").unwrap();
    fs::set_permissions(world.path("config"), fs::Permissions::from_mode(0o600)).unwrap();
    let back_up = |what: &str, host: &str, time: &str| {
        fs::write(&file, time).unwrap();
        let report =
            world.json(&["backup", what, "--host", host, "--time", time, "--json", "--config", "config"]);
        format!("{}_{}", time.replace(' ', "_").replace(':', "-"), &report["snapshot"].as_str().unwrap()[..8])
    };
    let mount = Mount::new(&world, &[]);
    let shows = |below: &str, time: &str| {
        let path = mount.path(below).join(file.strip_prefix("/").unwrap());
        wait_for(below, LIMIT, || fs::read_to_string(&path).is_ok_and(|text| text == time));
    };
    assert_eq!(names(&mount.root), [""; 0]);
    let first = back_up("nightly", "web1", "2024-03-01 02:00:00");
    shows("latest", "2024-03-01 02:00:00");
    let second = back_up("nightly", "web1", "2024-03-02 02:00:00");
    back_up("./file", "web1", "2024-03-03 12:00:00");
    back_up("nightly", "latest", "2024-03-04 02:00:00");
    shows("latest", "2024-03-04 02:00:00");
    shows("web1/latest", "2024-03-03 12:00:00");
    shows("web1/nightly/latest", "2024-03-02 02:00:00");
    shows(&format!("web1/nightly/{first}"), "2024-03-01 02:00:00");
    assert_eq!(names(&mount.root), ["latest", "latest_", "web1"]);
    assert_eq!(names(&mount.path("web1")), ["latest", "nightly", "no-job"]);
    assert_eq!(names(&mount.path("web1/nightly")), [&first, &second, "latest"]);

    assert_eq!(world.run(&["forget", &second[20..], "--force"]).status, Some(0));
    shows("web1/nightly/latest", "2024-03-01 02:00:00");
    assert_eq!(names(&mount.path("web1/nightly")), [&first, "latest"]);
    mount.unmount_cleanly();
    let mount = Mount::new(&world, &["--host", "web1", "--job", "nightly"]);
    assert_eq!([names(&mount.root), names(&mount.path("web1"))], [["latest", "web1"], ["latest", "nightly"]]);
}

/// Reads `file` in pieces, each of which must be as in `bytes` or fail with EIO; returns how many failed.
fn failing_pieces(file: &Path, bytes: &[u8]) -> usize {
    const PIECE: usize = 64 << 10;
    let file = File::open(file).unwrap();
    let fails = |(number, piece): &(usize, &[u8])| {
        let mut found = vec![0; piece.len()];
        let read = file.read_exact_at(&mut found, (number * PIECE) as u64);
        let fails = read.is_err();
        assert!(if fails { is_eio(read) } else { found == *piece }, "piece {number}");
        fails
    };
    bytes.chunks(PIECE).enumerate().filter(fails).count()
}

#[test]
#[ignore = "system"]
fn damaged_ranges_return_eio_and_never_zeros_even_after_a_repair() {
    let _bare = NoSidecars::begin();
    if !can_fuse() {
        return;
    }
    let bytes = noise(6 << 20, 1);
    let (world, name) = world_with(&[("hit", &bytes)]);
    let largest =
        world.objects("packs").into_iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
    fs::write(world.path("source/spared"), "intact").unwrap();
    world.json(&["backup", "source", "--json"]);
    File::options().write(true).open(&largest).unwrap().write_all_at(&[7; 1000], 3 << 20).unwrap();
    let expect = |failing: std::ops::Range<usize>| {
        let mount = Mount::new(&world, &[&name]);
        assert!(is_eio(fs::read(mount.path("hit"))));
        let failed = failing_pieces(&mount.path("hit"), &bytes);
        assert!(failing.contains(&failed), "{failed} pieces fail");
        assert_eq!(data_ranges(&mount.path("hit")), [(0, 6 << 20)]);
        assert_eq!(fs::read(mount.path("spared")).unwrap(), b"intact");
        let run = mount.end();
        assert!(run.status == Some(4) && run.stderr.matches("/hit of ").count() <= 2, "{run:?}");
        assert!(run.stderr.contains("/hit of "), "{run:?}");
    };
    expect(1..40);
    world.run(&["check", "--read-data"]);
    let run = world.run(&["repair", "--snapshots"]);
    assert!(world.run(&["cat", &format!("{name}/hit")]).status == Some(3), "{run:?}");
    expect(1..40);
}

#[test]
#[ignore = "system"]
fn a_lost_data_or_tree_pack_returns_eio() {
    let _bare = NoSidecars::begin();
    if !can_fuse() {
        return;
    }
    let (world, name) = world_with(&[("file", &noise(1 << 20, 1))]);
    fs::create_dir(world.path("source/old")).unwrap();
    fs::write(world.path("source/old/a"), "a").unwrap();
    world.json(&["backup", "source", "--json"]);
    let old = world.objects("packs");
    fs::write(world.path("source/new"), "new").unwrap();
    world.json(&["backup", "source", "--json"]);
    old.iter().for_each(|pack| fs::remove_file(pack).unwrap());
    let mount = Mount::new(&world, &[&name]);
    assert!(is_eio(fs::read(mount.path("file"))));
    assert!(is_eio(
        fs::read_dir(mount.path("old")).and_then(|listed| listed.collect::<io::Result<Vec<_>>>())
    ));
    assert!(is_eio(fs::read(mount.path("old/a"))));
    assert_eq!(fs::read(mount.path("new")).unwrap(), b"new");
    assert_eq!(mount.end().status, Some(4));
}

#[test]
#[ignore = "system"]
fn a_mount_follows_repeated_prunes_and_does_not_report_pruned_data_as_damaged() {
    if !can_fuse() {
        return;
    }
    let files: Vec<_> =
        ["a", "b", "c", "d"].into_iter().zip(1..).map(|(name, seed)| (name, noise(2 << 20, seed))).collect();
    let (world, name) =
        world_with(&files.iter().map(|(name, bytes)| (*name, &bytes[..])).collect::<Vec<_>>());
    let forgotten = Mount::of(&world.command(&["mount", "old", &name, "--json"]));
    let mount = Mount::new(&world, &[]);
    let below =
        |name: &str| mount.path("latest").join(world.path("source").strip_prefix("/").unwrap()).join(name);
    let drop_file = |name: &str| {
        fs::remove_file(world.path("source").join(name)).unwrap();
        world.json(&["backup", "source", "--json"]);
        wait_for("the new snapshot", LIMIT, || !below(name).exists());
    };
    let prune = || {
        let before =
            world.objects("packs").into_iter().max_by_key(|pack| pack.metadata().unwrap().len()).unwrap();
        world.json(&["forget", "--keep-last", "1", "--force", "--max-forget", "100%", "--json"]);
        world.json(&["prune", "--max-unused", "0%", "--json"]);
        assert!(!before.exists(), "the pack was not rewritten");
    };
    drop_file("a");
    let open = File::open(below("d")).unwrap();
    prune();
    let mut found = vec![0; 2 << 20];
    open.read_exact_at(&mut found, 0).unwrap();
    assert!(found == files[3].1);
    drop_file("b");
    let open = File::open(below("c")).unwrap();
    prune();
    open.read_exact_at(&mut found, 0).unwrap();
    assert!(found == files[2].1);
    mount.unmount_cleanly();

    assert!(fs::read(forgotten.path("d")).unwrap() == files[3].1);
    assert!(is_eio(fs::read(forgotten.path("a"))));
    let run = forgotten.end();
    assert!(run.status == Some(0) && run.stderr.contains("forgotten and pruned"), "{run:?}");
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
#[ignore = "system"]
fn an_unavailable_repository_returns_eio_until_it_is_back() {
    if !can_fuse() {
        return;
    }
    let bytes = noise(3 << 20, 1);
    let (world, name) = world_with(&[("file", &bytes)]);
    let mount = Mount::new(&world, &[&name]);
    // As when a share is unmounted, the directory stays, empty.
    sh(&world.path(""), "mkdir away; mv repo/* away");
    assert!(is_eio(fs::read(mount.path("file"))));
    assert_eq!(names(&mount.root), ["file"]);
    sh(&world.path(""), "mv away/* repo");
    assert!(fs::read(mount.path("file")).unwrap() == bytes);
    let run = mount.end();
    assert!(run.status == Some(0) && run.stderr.contains("/file of "), "{run:?}");
}

/// The state of a relay that forwards connections to a server, unless it is cut.
#[derive(Default)]
struct Line {
    is_cut: bool,
    refused: usize,
    open: Vec<TcpStream>,
}

fn relay(server: String) -> (u16, Arc<Mutex<Line>>) {
    let (listener, line) = (TcpListener::bind("127.0.0.1:0").unwrap(), Arc::<Mutex<Line>>::default());
    let (port, shared) = (listener.local_addr().unwrap().port(), Arc::clone(&line));
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let mut line = shared.lock().unwrap();
            if line.is_cut {
                line.refused += 1;
                continue;
            }
            let far = TcpStream::connect(&server).unwrap();
            for (from, to) in [(&near, &far), (&far, &near)] {
                let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
                thread::spawn(move || (io::copy(&mut from, &mut to).ok(), to.shutdown(Shutdown::Write).ok()));
            }
            line.open.push(near);
        }
    });
    (port, line)
}

#[test]
#[ignore = "system"]
fn a_read_waits_out_a_lost_connection_and_sigterm_does_not() {
    let Some(weed) = can_fuse().then(weed).flatten() else { return };
    let world = World { sandbox: crate::program::Sandbox::new() };
    let identity = Identity::generate();
    fs::write(world.path("identity"), identity.to_secret_text().expose()).unwrap();
    let (port, line) = relay(weed.endpoint().replace("http://", ""));
    let url = weed.url().replace(&weed.endpoint(), &format!("http://127.0.0.1:{port}"));
    let command = |words: &[&str]| {
        let mut command = world.command(words);
        command.env("LIFEBOAT_REPO", &url).env("AWS_EC2_METADATA_DISABLED", "true");
        command.env("AWS_ACCESS_KEY_ID", OWNER.0).env("AWS_SECRET_ACCESS_KEY", OWNER.1);
        command
    };
    let bytes = noise(3 << 20, 1);
    fs::write(world.path("file"), &bytes).unwrap();
    for words in [&["init", "--recipient", &identity.to_recipient().to_string()][..], &["backup", "file"]] {
        assert_eq!(finish(command(words)).status, Some(0));
    }
    let name = format!("latest:{}", world.path("file").display());
    for comes_back in [true, false] {
        let mount = Mount::of(&command(&["mount", "mnt", &name, "--json"]));
        let open =
            std::mem::replace(&mut *line.lock().unwrap(), Line { is_cut: true, ..Line::default() }).open;
        open.iter().for_each(|stream| drop(stream.shutdown(Shutdown::Both)));
        let file = mount.path("file");
        let reader = thread::spawn(move || fs::read(file));
        wait_for("a second attempt", LIMIT, || line.lock().unwrap().refused >= 2);
        assert_eq!(names(&mount.root), ["file"]);
        line.lock().unwrap().is_cut = !comes_back;
        if comes_back {
            assert!(reader.join().unwrap().unwrap() == bytes);
            assert_eq!(mount.end().status, Some(0));
        } else {
            assert_eq!(mount.end().status, Some(0));
            assert!(reader.join().unwrap().is_err());
        }
    }
}

/// Shell functions: `up WORDS…` mounts in the background as `$pid`, and `as UID COMMAND…` runs as that user.
pub const PRELUDE: &str = "pid=; trap 'kill $pid 2>/dev/null || :' EXIT
    up() { rm -f ready; mkfifo ready
        env --default-signal=INT $LB mount \"$@\" > ready & pid=$!; read -r line < ready; }
    as() { id=$1; shift; setpriv --reuid $id --regid $id --clear-groups \"$@\"; }
    fails() { if \"$@\"; then echo \"succeeds: $*\"; exit 1; fi; }\n";

#[test]
#[ignore = "system"]
fn a_mount_is_private_by_default_and_ends_on_ctrl_c_or_umount() {
    if !can_fuse() || !crate::skip::are_there(&["setfacl"]) {
        return;
    }
    let script = "chmod 755 .; mkdir source; cd source
        for n in open closed granted denied; do echo $n > $n; done
        chmod 644 open denied; chmod 600 closed granted
        setfacl -m u:4242:r granted; setfacl -m u:4242:- denied
        cd ..; chmod 755 source; $LB backup source
        up mnt latest:$PWD/source; grep \" $PWD/mnt ro,nosuid,nodev\" /proc/self/mountinfo
        fails as 4242 cat mnt/open; cat mnt/closed
        $LB backup . --dry-run | grep 'excluded.*/mnt'
        kill -INT $pid; wait $pid; fails grep \" $PWD/mnt \" /proc/self/mountinfo
        up mnt latest:$PWD/source --allow-other; as 4242 cat mnt/open mnt/granted
        fails as 4242 cat mnt/closed; fails as 4242 cat mnt/denied
        umount mnt; wait $pid
        up mnt; exec 7< mnt; umount --lazy mnt; kill $pid; wait $pid; exec 7<&-
        up mnt; kill -KILL $pid; wait $pid || :; pid=
        $LB mount mnt 2>&1 | grep 'fusermount3 -u'; umount mnt";
    let Some(run) = among_mounts(&World::new(), &format!("{PRELUDE}{script}")) else { return };
    assert_eq!(run.status, Some(0), "{run:?}");
}

#[test]
fn an_impossible_mount_is_refused_and_leaves_nothing_behind() {
    let (world, name) = world_with(&[("file", b"x")]);
    fs::write(world.path("plain"), "").unwrap();
    for (words, says) in [
        (&["source"][..], "is not empty"),
        (&["plain"], "Not a directory"),
        (&["repo/mnt"], "inside the repository"),
        (&["mnt", &format!("{name}/flie")], "/source/file"),
        (&["mnt", "latest@nobody"], "there is no snapshot"),
    ] {
        let run = world.run(&[&["mount"], words].concat());
        assert!(run.status == Some(2) && run.stderr.contains(says), "{words:?}: {run:?}");
    }
    assert!(!world.path("mnt").exists() && !world.path("repo/mnt").exists());
}

#[test]
#[ignore = "system"]
fn latest_follows_the_backups_after_a_rotation_of_the_keys() {
    if !can_fuse() {
        return;
    }
    let (world, _) = world_with(&[("file", b"0")]);
    let source = world.path("source").display().to_string();
    let mount = Mount::new(&world, &[]);
    for text in ["one", "second"] {
        world.json(&["key", "rotate", "--json"]);
        fs::write(format!("{source}/file"), text).unwrap();
        world.json(&["backup", &source, "--json"]);
        let is_shown = || fs::read_to_string(mount.path(format!("latest{source}/file"))).unwrap() == text;
        wait_for("the new snapshot", Duration::from_secs(20), is_shown);
    }
    mount.unmount_cleanly();
}
