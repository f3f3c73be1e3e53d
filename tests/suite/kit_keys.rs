//! A key change immediately reports which kits it invalidates, and `status` then agrees with `kit test`.

use std::fs;

use engine::base::secret::SecretText;
use engine::crypto::x25519::Identity;

use crate::kit::{Site, document};
use crate::program::{Run, Sandbox, finish};
use crate::seaweed::{OWNER, weed};

const CREATE: [&str; 6] = ["kit", "create", "--output", "kit.tar", "--new-passphrase-file", "old"];
const PASSWD: [&str; 6] = ["key", "passwd", "--passphrase-file", "old", "--new-passphrase-file", "new"];

fn site() -> Site {
    let site = Site::new();
    for name in ["old", "new"] {
        fs::write(site.world.path(name), format!("the {name} passphrase")).unwrap();
    }
    site
}

/// Fails unless `status`, before and after, and `kit test` with `passphrase` all say that the kit `works`.
fn expect_agreement(site: &Site, passphrase: &str, works: bool) -> Run {
    let is_quiet = || {
        let status = document(&site.run(&["status", "--json"]));
        status["problems"].as_array().unwrap().iter().all(|problem| problem["about"] != "kit")
    };
    let before = is_quiet();
    let tested = site.run(&["kit", "test", "--passphrase-file", passphrase]);
    assert_eq!((before, tested.status == Some(0), is_quiet()), (works, works, works), "{tested:?}");
    tested
}

#[test]
fn a_kit_follows_a_new_passphrase_and_is_invalidated_by_the_removal_of_its_key() {
    let site = site();
    site.ok(&["backup", "--all"]);
    site.ok(&["kit", "create", "--output", "safe.tar", "--key-inside"]);
    site.ok(&CREATE);
    let changed = site.ok(&PASSWD);
    assert!(changed.stderr.contains("kit.tar now opens with the new passphrase only"), "{changed:?}");
    assert!(!changed.stderr.contains("safe.tar"), "{changed:?}");
    let tested = expect_agreement(&site, "new", true);
    assert!(tested.stdout.contains("cannot notify through the channel chat: it lacks the variable CHAT_URL"));
    // The kit is renewed without a prompt, and keeps its key.
    let slot = document(&site.ok(&["kit", "create", "--output", "kit.tar", "--json"]))["kit"]["slot"].clone();
    let slot = slot.as_str().unwrap();
    assert!(changed.stdout.contains(&format!("{slot} replaces")), "{changed:?}");
    let removed = document(&site.ok(&["key", "remove", slot, "--not-stolen", "--json"]));
    assert_eq!(removed["kits"][0]["archive"], site.world.path("kit.tar").to_str().unwrap(), "{removed}");
    expect_agreement(&site, "new", false);
    // Another machine recognizes a kit's slot by its label.
    let foreign = site.world.run(&["key", "remove", "kit", "--not-stolen"]);
    assert!(foreign.stderr.contains("a kit created on another machine"), "{foreign:?}");
}

#[test]
fn status_shows_a_failed_test_until_one_passes() {
    let site = site();
    site.ok(&["backup", "--all"]);
    site.ok(&["kit", "create", "--key-inside"]);
    for (from, to, status) in [("repo", "away", 1), ("away", "repo", 0)] {
        fs::rename(site.world.path(from), site.world.path(to)).unwrap();
        assert_eq!(site.run(&["kit", "test"]).status, Some(status));
        assert_eq!(site.run(&["status"]).stdout.contains("in its last test"), status != 0);
    }
    for pack in site.world.objects("packs") {
        let zeros = vec![0; pack.metadata().unwrap().len().try_into().unwrap()];
        fs::remove_file(&pack).unwrap();
        fs::write(pack, zeros).unwrap();
    }
    assert_eq!(site.run(&["kit", "test"]).status, Some(3));
    assert!(site.run(&["status"]).stdout.contains("could not read a file"));
}

#[test]
#[ignore = "system"]
fn a_new_passphrase_invalidates_the_kit_of_a_bucket_which_both_passphrases_still_open() {
    let Some(weed) = weed() else { return };
    let site = site();
    let file = site.world.path(".config/lifeboat/lifeboat.toml");
    let text = fs::read_to_string(&file).unwrap();
    fs::write(&file, text.replace(site.world.path("repo").to_str().unwrap(), &weed.url())).unwrap();
    let key = fs::read_to_string(site.world.path("identity")).unwrap();
    let recipient = Identity::parse(&SecretText::new(key)).unwrap().to_recipient().to_string();
    let ok = |words: &[&str]| {
        let mut command = site.world.sandbox.command(words);
        command.env("AWS_ACCESS_KEY_ID", OWNER.0).env("AWS_SECRET_ACCESS_KEY", OWNER.1);
        command.env("AWS_EC2_METADATA_DISABLED", "true");
        let run = finish(command);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        run
    };
    for words in [&["init", "--recipient", &recipient][..], &["backup", "--all"], &CREATE] {
        ok(words);
    }
    let changed = ok(&PASSWD);
    assert!(changed.stderr.contains("kit.tar and its copies no longer work"), "{changed:?}");
    expect_agreement(&site, "new", false);
    let new = Sandbox::new();
    tar::Archive::new(fs::File::open(site.world.path("kit.tar")).unwrap()).unpack(new.home.path()).unwrap();
    let open = |name: &str| {
        new.run(&[
            "kit",
            "open",
            "lifeboat-kit",
            "--passphrase-file",
            site.world.path(name).to_str().unwrap(),
        ])
    };
    assert!(open("new").stderr.contains("with the old one first"));
    assert_eq!((open("old").status, open("new").status), (Some(12), Some(0)));
}
