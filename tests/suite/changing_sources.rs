//! Sources that change during a backup: a file that exists throughout must be in the snapshot.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::fs::FileExt as _;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, SystemTime};

use crate::world::{World, noise};

#[test]
fn mail_that_is_marked_as_read_during_a_backup_is_in_the_snapshot_once() {
    const MAILS: usize = 3000;
    let world = World::new();
    let mail = |number: usize, mark: &str| world.path(format!("source/{number}:2,{mark}"));
    fs::create_dir(world.path("source")).unwrap();
    for number in 0..MAILS {
        fs::write(mail(number, ""), format!("mail {number}")).unwrap();
    }
    let run = thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0..MAILS {
                fs::rename(mail(number, ""), mail(number, "S")).unwrap();
                thread::sleep(Duration::from_micros(200));
            }
        });
        world.run(&["backup", "source"])
    });
    assert_eq!(run.status, Some(0), "{run:?}");
    let run = world.restore(&world.path("source"), "restored", &[]);
    assert_eq!(run.status, Some(0), "{run:?}");
    let mut found = vec![0; MAILS];
    for entry in fs::read_dir(world.path("restored")).unwrap() {
        let name = entry.unwrap().file_name().into_string().unwrap();
        found[name.split(':').next().unwrap().parse::<usize>().unwrap()] += 1;
    }
    let odd: Vec<_> = found.iter().enumerate().filter(|(_, count)| **count != 1).collect();
    assert!(odd.is_empty(), "{} of {MAILS} are not there once: {odd:?}", odd.len());
}

#[test]
fn a_file_moved_into_an_already_scanned_directory_is_backed_up() {
    let world = World::new();
    for dir in ["a/early", "m", "z/deep"] {
        fs::create_dir_all(world.path("source").join(dir)).unwrap();
    }
    fs::write(world.path("source/z/letter"), "dear").unwrap();
    fs::write(world.path("source/z/deep/letter"), "deer").unwrap();
    let text = back_up_with_pause(&world, || {
        fs::rename(world.path("source/z/letter"), world.path("source/a/letter")).unwrap();
        fs::rename(world.path("source/z/deep"), world.path("source/a/deep")).unwrap();
        fs::rename(world.path("source/a/early"), world.path("source/z/early")).unwrap();
    });
    assert!(text.contains("z/early was renamed") && text.contains("both names"), "{text}");
    for (name, content) in [("letter", "dear"), ("deep/letter", "deer")] {
        let place = format!("latest:{}", world.path("source/a").join(name).display());
        assert_eq!(world.run(&["cat", &place]).stdout, content, "{name}");
    }
    assert_eq!(world.run(&["backup", "source"]).status, Some(0));
    assert_eq!(world.run(&["check", "--read-data"]).status, Some(0));
}

#[test]
fn a_file_whose_mtime_is_reset_while_it_is_read_makes_the_snapshot_partial() {
    const BYTES: usize = 32 << 20;
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/disk"), noise(BYTES, 3)).unwrap();
    let file = File::options().write(true).open(world.path("source/disk")).unwrap();
    let (then, stopped) = (SystemTime::now() - Duration::from_secs(100), AtomicBool::new(false));
    let run = thread::scope(|scope| {
        scope.spawn(|| {
            for number in 0u64.. {
                file.write_all_at(&number.to_le_bytes(), 0).unwrap();
                file.write_all_at(&number.to_le_bytes(), BYTES as u64 - 8).unwrap();
                file.set_modified(then).unwrap();
                if stopped.load(Ordering::Relaxed) {
                    break;
                }
            }
        });
        let run = world.run(&["backup", "source"]);
        stopped.store(true, Ordering::Relaxed);
        run
    });
    assert_eq!(run.status, Some(3), "{run:?}");
    assert!(run.stderr.contains("changed while it was read"), "{run:?}");
}

#[test]
#[ignore = "system"]
fn a_change_through_mmap_that_updates_no_timestamp_is_in_the_next_snapshot() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let script = "import mmap, sys
file = open('source/mapped', 'wb+')
file.write(b'-' * 8192); file.flush()
memory = mmap.mmap(file.fileno(), 8192)
memory[:5] = b'early'; print(flush=True)
sys.stdin.readline()
memory[:5] = b'later'; memory.close(); file.close()";
    let mut program = Command::new("python3");
    program.args(["-c", script]).current_dir(world.path("")).stdin(Stdio::piped()).stdout(Stdio::piped());
    let Ok(mut program) = program.spawn() else {
        crate::skip::skip("python3 is missing");
        return;
    };
    BufReader::new(program.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    // A file modified this recently would be reread in any case.
    thread::sleep(Duration::from_millis(120));
    let backup = || {
        assert_eq!(world.run(&["backup", "source"]).status, Some(0));
        world.run(&["cat", &format!("latest:{}", world.path("source/mapped").display())]).stdout
    };
    assert!(backup().starts_with("early"));
    let time = fs::metadata(world.path("source/mapped")).unwrap().modified().unwrap();
    drop(program.stdin.take());
    assert!(program.wait().unwrap().success());
    let is_moved = fs::metadata(world.path("source/mapped")).unwrap().modified().unwrap() != time;
    assert!(backup().starts_with("later"), "the file system moved its time: {is_moved}");
}

/// Backs up `source`, calls `change` while the backup is in `source/m`, and returns the messages.
fn back_up_with_pause(world: &World, change: impl FnOnce()) -> String {
    // Messages about these files fill the pipe, which blocks the backup.
    for number in 0..2000 {
        fs::write(world.path(format!("source/m/{number:0100}.tmp")), "").unwrap();
    }
    let mut command = world.command(&["backup", "-v", "source", "-e", "*.tmp"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    let mut messages = BufReader::new(child.stderr.take().unwrap());
    let mut text = String::new();
    while !text.contains(".tmp") {
        assert!(messages.read_line(&mut text).unwrap() > 0, "{text}");
    }
    change();
    messages.read_to_string(&mut text).unwrap();
    assert!(child.wait().unwrap().success(), "{text}");
    text
}

#[test]
fn a_hard_link_keeps_its_contents_if_another_link_is_replaced() {
    let world = World::new();
    fs::create_dir_all(world.path("source/m")).unwrap();
    fs::write(world.path("source/a"), "old").unwrap();
    fs::hard_link(world.path("source/a"), world.path("source/b")).unwrap();
    fs::write(world.path("new"), "new").unwrap();
    back_up_with_pause(&world, || fs::rename(world.path("new"), world.path("source/a")).unwrap());
    let cat = |name| world.run(&["cat", &format!("latest:{}", world.path(name).display())]).stdout;
    assert_eq!(["source/a", "source/b"].map(cat), ["new", "old"]);
}

#[test]
fn a_large_log_that_is_reopened_for_each_line_is_not_an_error() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    let path = world.path("source/log");
    fs::write(&path, noise(32 << 20, 3)).unwrap();
    let run = thread::scope(|scope| {
        let backup = scope.spawn(|| world.run(&["backup", "source"]));
        while !backup.is_finished() {
            File::options().append(true).open(&path).unwrap().write_all(b"line\n").unwrap();
            thread::sleep(Duration::from_millis(1));
        }
        backup.join().unwrap()
    });
    assert_eq!(run.status, Some(0), "{run:?}");
}
