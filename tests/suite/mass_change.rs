//! Ransomware-like changes to a source are detected and marked, and ordinary changes are not.

use std::fs;
use std::ops::Range;

use crate::browse::client::Portal;
use crate::kit::{Site, document};
use crate::notify::Hook;
use crate::program::finish;
use crate::skip::{are_there, tool};
use crate::world::noise;

/// Writes the files `numbers` below `www`; `{}` in `name` stands for the number.
fn write(site: &Site, name: &str, numbers: Range<u64>, contents: fn(u64) -> Vec<u8>) {
    for number in numbers {
        let path = site.world.path("www").join(name.replace("{}", &number.to_string()));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, contents(number)).unwrap();
    }
}

fn letter(number: u64) -> Vec<u8> {
    format!("Dear customer {number},\n").repeat(200).into_bytes()
}

fn ciphertext(number: u64) -> Vec<u8> {
    noise(4000, 1000 + number)
}

fn picture(number: u64) -> Vec<u8> {
    [&b"\xff\xd8\xff"[..], &ciphertext(number)].concat()
}

fn disk(number: u64) -> Vec<u8> {
    noise(1 << 20, number + 1).iter().flat_map(|byte| [byte % 4, 0]).collect()
}

fn remove(site: &Site, folder: &str) {
    fs::remove_dir_all(site.world.path("www").join(folder)).unwrap();
}

fn back_up(site: &Site) -> serde_json::Value {
    document(&site.ok(&["backup", "www", "--json"]))
}

/// A site that has backed up 60 letters and 20 files of an encrypted vault, and that snapshot.
fn office() -> (Site, String) {
    let site = Site::new();
    remove(&site, "");
    write(&site, "letters/{}", 0..60, letter);
    write(&site, "vault/{}", 100..120, ciphertext);
    let id = back_up(&site)["snapshot"].as_str().unwrap()[..8].to_owned();
    (site, id)
}

#[test]
fn only_a_loss_of_contents_marks_a_snapshot() {
    type Case = (&'static str, Option<&'static str>, fn(&Site));
    let cases: [Case; 25] = [
        ("deleted after an attack was undone", Some("shrunk"), |site| {
            for contents in [ciphertext, letter] {
                write(site, "letters/{}", 0..60, contents);
                back_up(site);
            }
            remove(site, "letters");
        }),
        ("what an attack has left is deleted", None, |site| {
            write(site, "letters/{}", 0..60, ciphertext);
            back_up(site);
            remove(site, "letters");
        }),
        ("a dated dump has failed", Some("shrunk"), |site| {
            write(site, "shop-2027-01-{}.sql", 10..13, |number| letter(number).repeat(30));
            back_up(site);
            write(site, "shop-2027-01-{}.sql", 13..14, |_| Vec::new());
        }),
        ("a short migration follows a long one", None, |site| {
            write(site, "00{}.sql", 1..2, |number| letter(number).repeat(30));
            back_up(site);
            write(site, "00{}.sql", 2..3, letter);
        }),
        ("a database is reset", Some("shrunk"), |site| {
            write(site, "db.sqlite3", 0..1, disk);
            back_up(site);
            write(site, "db.sqlite3", 0..1, |_| disk(0)[..8192].to_vec());
        }),
        ("a third is deleted", Some("shrunk"), |site| {
            write(site, "thesis/{}", 200..400, letter);
            write(site, "other/{}", 400..720, letter);
            back_up(site);
            remove(site, "thesis");
        }),
        ("a small dump has failed", Some("shrunk"), |site| {
            write(site, "shop.sql.gz", 0..1, |number| letter(number).repeat(30));
            back_up(site);
            write(site, "shop.sql.gz", 0..1, |_| b"\x1f\x8b".into());
        }),
        ("the start is spared", Some("many-files"), |site| {
            write(site, "letters/{}", 0..30, |number| [&letter(number)[..2100], &ciphertext(number)].concat())
        }),
        ("the start of pictures is spared", Some("many-files"), |site| {
            write(site, "pictures/{}.jpg", 0..30, picture);
            back_up(site);
            remove(site, "pictures");
            write(site, "pictures/{}.jpg.x7", 0..30, |number| picture(number + 50));
        }),
        ("a guest's disk is encrypted inside", Some("incompressible"), |site| {
            write(site, "guest.img", 0..1, disk);
            back_up(site);
            write(site, "guest.img", 0..1, |_| [&disk(0)[..4096], &noise(2 << 20, 1)].concat());
        }),
        ("a guest's disk is busy", None, |site| {
            write(site, "guest.img", 0..1, disk);
            back_up(site);
            write(site, "guest.img", 1..2, disk);
        }),
        ("a small part is deleted", None, |site| {
            write(site, "Documents/{}", 200..300, letter);
            back_up(site);
            remove(site, "letters");
        }),
        ("archived", None, |site| {
            remove(site, "letters");
            write(site, "letters-{}.tgz", 0..1, |number| [&b"\x1f\x8b"[..], &ciphertext(number)].concat());
        }),
        ("moved behind a link", Some("shrunk"), |site| {
            fs::rename(site.world.path("www/vault"), site.world.path("vault")).unwrap();
            std::os::unix::fs::symlink("../vault", site.world.path("www/vault")).unwrap();
        }),
        ("the documents are deleted", Some("shrunk"), |site| {
            write(site, "Documents/{}", 200..250, letter);
            back_up(site);
            remove(site, "Documents");
        }),
        ("a script's dump has failed", Some("many-files"), |site| {
            write(site, "all.sql", 0..1, |number| letter(number).repeat(500));
            back_up(site);
            write(site, "all.sql", 0..1, |_| b"-- dump".into());
        }),
        ("moved", None, |site| {
            fs::rename(site.world.path("www/letters"), site.world.path("www/done")).unwrap()
        }),
        ("edited", None, |site| write(site, "letters/{}", 0..60, |number| letter(number + 500))),
        ("the vault is used", None, |site| {
            write(site, "vault/{}", 100..150, |number| ciphertext(number + 500))
        }),
        ("excluded", None, |site| {
            let run = site.ok(&["backup", "www", "--exclude", "letters"]);
            assert!(!run.stderr.contains("deleted"), "{run:?}");
        }),
        ("encrypted", Some("incompressible"), |site| write(site, "letters/{}", 0..12, ciphertext)),
        ("encrypted under other names", Some("incompressible"), |site| {
            remove(site, "letters");
            write(site, "x/y{}", 0..60, ciphertext);
        }),
        ("scrambled", Some("many-files"), |site| {
            write(site, "letters/{}", 0..30, |number| letter(number).iter().map(|byte| byte ^ 0xaa).collect())
        }),
        ("replaced by a note", Some("many-files"), |site| {
            write(site, "letters/{}", 0..30, |_| b"Pay!".into())
        }),
        ("deleted", Some("shrunk"), |site| remove(site, "letters")),
    ];
    for (what, sign, change) in cases {
        let (site, _) = office();
        change(&site);
        assert_eq!(back_up(&site)["suspicion"].as_str(), sign, "{what}");
    }
}

#[test]
fn slow_encryption_reports_the_snapshot_before_its_start_which_is_kept_until_acknowledged() {
    let (site, sound) = office();
    for night in 0..4 {
        write(&site, "letters/{}", 5 * night..5 * night + 5, ciphertext);
        assert_eq!(back_up(&site)["suspicion"].is_string(), night == 3);
        site.ok(&["forget", "--keep-last", "1", "--prune"]);
    }
    assert!(back_up(&site).get("sound_until").is_some());
    let problems = || document(&site.ok(&["status", "--json"]))["problems"].to_string();
    assert!(problems().contains(&format!("the last snapshot before it is {sound}")), "{}", problems());
    site.ok(&["rescue", "web1/www", "--before", "mass-change", "--target", "back"]);
    let first = site.world.path(format!("back{}", site.world.path("www/letters/0").display()));
    assert_eq!(fs::read(first).unwrap(), letter(0));
    site.ok(&["notify", "ack", "www"]);
    assert!(!problems().contains("mass-change"), "{}", problems());
    assert!(back_up(&site).get("sound_until").is_none());
    write(&site, "letters/{}", 40..60, ciphertext);
    back_up(&site);
    assert!(problems().contains("mass-change"), "the next attack is news");
}

#[test]
fn encrypting_a_few_large_files_marks_the_snapshot_and_the_list_shows_the_one_before() {
    let site = Site::new();
    let fill = |contents: &dyn Fn(u64) -> Vec<u8>| {
        (0..3).for_each(|number| {
            fs::write(site.world.path(format!("www/{number}.db")), contents(number)).unwrap()
        });
        site.ok(&["backup", "www", "--json"])
    };
    let text = |number| noise(1 << 20, 10 + number).iter().flat_map(|byte| [b'a' + byte % 4, b' ']).collect();
    fill(&text);
    let good = document(&site.ok(&["backup", "www", "--json"]));
    let run = fill(&|number| noise(2 << 20, 20 + number));
    assert!(run.stderr.contains("were replaced by"), "{run:?}");
    let bad = document(&run);
    assert!(good.get("suspicion").is_none() && bad["suspicion"].is_string(), "{good} {bad}");
    // The mark is in the repository: the machine's own records may be lost with it.
    let listed = site.world.run(&["snapshots"]);
    let short = |backup: &serde_json::Value| backup["snapshot"].as_str().unwrap()[..8].to_owned();
    let marked: Vec<&str> = listed.stdout.lines().filter(|line| line.contains(" !")).collect();
    assert!(marked.len() == 1 && marked[0].starts_with(&short(&bad)), "{listed:?}");
    assert!(
        listed.stderr.contains(&format!("the last snapshot before it is {}", short(&good))),
        "{listed:?}"
    );
}

#[test]
fn the_machine_that_watches_a_host_reports_its_mass_change_once_and_then_its_resolution() {
    let (site, hook) = (Site::new(), Hook::start());
    for contents in [letter, ciphertext, ciphertext] {
        write(&site, "{}", 0..20, contents);
        site.ok(&["backup", "--all"]);
    }
    let text = format!(
        "[defaults]\nhost = 'admin'\n[repository.main]\nurl = 'repo'\nidentity_file = 'identity'\n\
         [[notify.rule]]\nto = 'c'\n[channel.c]\ntype = 'webhook'\nurl = '{}'\n",
        hook.url()
    );
    fs::write(site.world.path("admin.toml"), text).unwrap();
    let watch = || {
        let mut command = site.world.sandbox.command(&["watch", "--once", "--config", "admin.toml"]);
        command.env("LIFEBOAT_STATE_DIR", site.world.path("admin-state"));
        assert_eq!(finish(command).status, Some(0));
        hook.subjects()
    };
    let subject = "web1: mass-change of www: contents were destroyed";
    assert_eq!([watch(), watch()], [[subject]; 2]);
    site.ok(&["notify", "ack", "www"]);
    back_up(&site);
    assert_eq!(watch(), [subject, &format!("Resolved: {subject}")]);
}

/// Rescues the state before the mass change. Returns the contents of the file `name`, and the warnings.
fn rescued(site: &Site, name: &str) -> (Vec<u8>, String) {
    let run = site.ok(&["rescue", "web1/www", "--before", "mass-change", "--target", "back"]);
    let file = site.world.path(format!("back{}/{name}", site.world.path("www").display()));
    (fs::read(file).unwrap(), run.stderr)
}

#[test]
#[ignore = "system"]
fn a_second_loss_has_its_own_clean_snapshot_and_both_are_kept_beyond_thirty_days() {
    if !are_there(&["faketime"]) {
        return;
    }
    let (site, first) = office();
    remove(&site, "letters");
    back_up(&site);
    write(&site, "new/{}", 300..330, letter);
    let second = back_up(&site)["snapshot"].as_str().unwrap()[..8].to_owned();
    write(&site, "new/{}", 300..330, ciphertext);
    let told = site.ok(&["backup", "www"]).stderr;
    assert!(
        told.contains(&format!("before it is {second}")) && told.contains(&format!("after {first}")),
        "{told}"
    );
    assert_eq!(rescued(&site, "new/300").0, letter(300));
    let kept_later = || {
        for words in [&["backup", "www"][..], &["forget", "--keep-last", "1"]] {
            let words =
                [&["NO_FAKE_STAT=1", "faketime", "-f", "+40d", env!("CARGO_BIN_EXE_lifeboat")], words]
                    .concat();
            let run = finish(site.world.sandbox.command_of("env".as_ref(), &words));
            assert_eq!(run.status, Some(0), "{run:?}");
        }
        let listed = site.ok(&["snapshots"]).stdout;
        [&first, &second].map(|id| listed.contains(id))
    };
    assert_eq!(kept_later(), [true; 2]);
    site.ok(&["notify", "ack", "www"]);
    assert_eq!(kept_later(), [false; 2]);
}

#[test]
fn a_rescue_goes_back_before_an_accelerating_attack_that_is_acknowledged_halfway() {
    let (site, sound) = office();
    for numbers in [0..1, 1..5, 5..20] {
        write(&site, "letters/{}", numbers, ciphertext);
        back_up(&site);
    }
    site.ok(&["notify", "ack", "www"]);
    write(&site, "letters/{}", 20..60, ciphertext);
    let told = site.ok(&["backup", "www"]).stderr;
    assert!(told.contains(&format!("lost earlier, after {sound}")), "{told}");
    let (first, warnings) = rescued(&site, "letters/0");
    assert!(first == letter(0) && !warnings.contains("mass change"), "{warnings}");
}

#[test]
fn a_backup_to_another_repository_is_evaluated_there_and_leaves_no_problem() {
    let (site, _) = office();
    let elsewhere = |words: &[&str]| site.ok(&[words, &["--repo", "other", "--identity", "key"]].concat());
    elsewhere(&["init", "--recipient", &crate::keys::identity(&site.world, "key")]);
    elsewhere(&["backup", "www"]);
    write(&site, "letters/{}", 0..60, ciphertext);
    assert!(elsewhere(&["backup", "www"]).stderr.contains("replaced by random-looking data"));
    assert!(!elsewhere(&["backup", "www"]).stderr.contains("replaced by random-looking data"));
    assert!(!site.ok(&["status", "--json"]).stdout.contains("mass-change"));
    assert_eq!(back_up(&site)["suspicion"], "incompressible");
}

#[test]
#[ignore = "system"]
fn the_first_backup_after_an_upgrade_is_evaluated_against_the_older_releases_data() {
    let Some(older) = tool("LIFEBOAT_TEST_OLDER", "an older release") else { return };
    for (contents, is_harm) in
        [(ciphertext as fn(u64) -> Vec<u8>, true), (|number| letter(number + 500), false)]
    {
        let site = Site::new();
        write(&site, "letters/{}", 0..30, letter);
        let run = finish(site.world.sandbox.command_of(older.as_ref(), &["backup", "www", "--json"]));
        let named = format!("before it is {}", &document(&run)["snapshot"].as_str().unwrap()[..8]);
        write(&site, "letters/{}", 0..30, contents);
        assert_eq!(site.ok(&["backup", "www"]).stderr.contains(&named), is_harm);
    }
}

#[test]
fn the_calendar_marks_the_day_and_the_runbook_starts_before_it() {
    let site = crate::runbook::Site::new();
    let path = |number: u64| site.path(format!("source/{number}.txt"));
    let is_marked = [letter, ciphertext].map(|contents| {
        (0..20).for_each(|number| fs::write(path(number), contents(number)).unwrap());
        site.ok(&["backup", "home", "--host", "web1"]);
        Portal::new(&site.world, &[]).get("calendar?host=web1").text().contains("mass change")
    });
    assert_eq!(is_marked, [false, true]);
    site.ok(&["runbook", "init"]);
    fs::create_dir(site.path("clean")).unwrap();
    let target = format!("target={}", site.path("clean").display());
    let mut child = site.spawn(&["runbook", "run", "ransomware", "--input", &target]);
    assert_eq!(site.attend(&mut child), Some(0), "{:?}", child.wait_with_output());
    assert_eq!(fs::read(site.path(format!("clean{}", path(0).display()))).unwrap(), letter(0));
}
