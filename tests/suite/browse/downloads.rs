//! A download is either complete or visibly broken, whatever happens to the repository and whatever other clients do.

use std::ffi::OsStr;
use std::fs;
use std::net::TcpStream;
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;

use super::client::{LIMIT, Portal, at, backup, between, request, unpack};
use crate::program::NoSidecars;
use crate::rng::Dice;
use crate::skip;
use crate::world::{World, files_below, noise, wait_for};

/// A snapshot with a file that is larger than all buffers between the store and the client.
pub struct Saved {
    pub world: World,
    pub bytes: Vec<u8>,
    id: String,
}

impl Saved {
    pub fn new() -> Self {
        let (world, bytes) = (World::new(), noise(64 << 20, 1));
        fs::create_dir(world.path("source")).unwrap();
        fs::write(world.path("source/large"), &bytes).unwrap();
        Self { id: backup(&world, &["source"]), world, bytes }
    }

    /// The file itself, or an archive of this `kind`.
    pub fn href(&self, kind: &str) -> String {
        match kind {
            "" => at("download", &self.id, self.world.path("source/large")),
            _ => format!("{}&as={kind}", at("download", &self.id, self.world.path("source"))),
        }
    }

    fn packs(&self) -> Vec<PathBuf> {
        self.world
            .objects("packs")
            .into_iter()
            .filter(|pack| pack.metadata().unwrap().len() > 1 << 20)
            .collect()
    }
}

#[test]
#[ignore = "system"]
fn wherever_the_damage_is_no_download_looks_complete() {
    let (_bare, mut saved, mut dice) = (NoSidecars::begin(), Saved::new(), Dice::new(1));
    for pack in saved.packs() {
        let sound = fs::read(&pack).unwrap();
        let mut bytes = sound.clone();
        bytes[dice.roll(sound.len() as u64 * 3 / 4) as usize] ^= 1;
        let put = |bytes| fs::remove_file(&pack).and_then(|()| fs::write(&pack, bytes)).unwrap();
        put(bytes);
        let mut portal = Portal::new(&saved.world, &[]);
        for kind in ["", "tar", "zip"] {
            let reply = portal.get(&saved.href(kind));
            if reply.status == 500 {
                assert!(reply.header("content-disposition").is_empty() && reply.text().contains("damaged"));
                continue;
            }
            let Err(part) = reply.body() else { panic!("{kind:?} looks complete") };
            match kind {
                "" => assert!(saved.bytes.starts_with(&part)),
                "zip" if !skip::are_there(&["unzip"]) => {}
                _ => assert!(unpack(kind, &part).is_none(), "{kind}"),
            }
        }
        portal.interrupt();
        assert_eq!(
            (portal.exit_status(), portal.log().matches(": aborted").count()),
            (Some(4), 3),
            "{}",
            portal.log()
        );
        put(sound);
    }

    // A repaired snapshot has zeros in place of the lost data.
    fs::remove_file(&saved.packs()[0]).unwrap();
    let repaired = saved.world.run(&["repair", "--snapshots"]);
    let listed = saved.world.json(&["snapshots", "--json"]);
    let ids = listed["snapshots"].as_array().unwrap().iter().map(|one| one["id"].as_str().unwrap());
    saved.id = ids.into_iter().find(|id| *id != saved.id).unwrap_or_else(|| panic!("{repaired:?}")).into();
    let portal = Portal::new(&saved.world, &[]);
    for kind in ["", "tar", "zip"] {
        assert_eq!(portal.get(&saved.href(kind)).status, 409);
        assert!(
            portal
                .get(&(saved.href(kind) + "&anyway=1"))
                .header("content-disposition")
                .contains("\"INCOMPLETE-")
        );
    }
}

#[test]
fn downloads_survive_a_prune_and_a_new_key_but_not_the_end_of_the_command() {
    let mut saved = Saved::new();
    let (mut portal, forgotten, packs) = (Portal::new(&saved.world, &[]), saved.href(""), saved.packs());
    saved.bytes.iter_mut().step_by(2 << 20).for_each(|byte| *byte ^= 1);
    fs::write(saved.world.path("source/large"), &saved.bytes).unwrap();
    saved.id = backup(&saved.world, &["source"]);
    let [plain, tar] = ["", "tar"].map(|kind| portal.get(&saved.href(kind)));
    saved.world.json(&["key", "rotate", "--json"]);
    saved.world.json(&["forget", "--keep-last", "1", "--force", "--max-forget", "100%", "--json"]);
    saved.world.json(&["prune", "--max-unused", "0%", "--json"]);
    assert!(packs.iter().filter(|pack| !pack.exists()).count() * 2 > packs.len());
    assert!(plain.body().as_ref() == Ok(&saved.bytes), "{}", portal.log());
    assert!(
        fs::read(unpack("tar", &tar.body().ok().unwrap()).unwrap().path().join("large")).unwrap()
            == saved.bytes
    );
    wait_for("the forgotten snapshot to go", LIMIT, || portal.send("HEAD", &forgotten, "").status == 404);
    let cut = portal.get(&saved.href("tar"));
    portal.interrupt();
    assert_eq!(portal.exit_status(), Some(0), "{}", portal.log());
    assert!(cut.body().is_err());
    let log = portal.log();
    assert_eq!([": begun", ": sent ", ": aborted"].map(|what| log.matches(what).count()), [3, 2, 1], "{log}");
}

#[test]
fn idle_and_stalled_clients_do_not_block_others() {
    let saved = Saved::new();
    let portal = Portal::new(&saved.world, &["--memory-limit", "128M"]);
    let patient = portal.get(&saved.href(""));
    let _silent: Vec<_> = (0..200).map(|_| TcpStream::connect(&portal.address).unwrap()).collect();
    assert_eq!(portal.get("").status, 200);
    assert!(patient.body().as_ref() == Ok(&saved.bytes));
    let begin = || {
        let mut reply = None;
        wait_for("a place", LIMIT, || reply.insert(portal.get(&saved.href(""))).status == 200);
        reply.unwrap()
    };
    let stalled = begin();
    assert!(begin().body().as_ref() == Ok(&saved.bytes));
    assert!(stalled.body().is_err());
    let old = format!(
        "GET {}{} HTTP/1.0\r\nHost: localhost\r\nCookie: {}",
        portal.base,
        saved.href("tar"),
        portal.cookie
    );
    assert_eq!(request(&portal.address, &old, "").status, 505);
}

#[test]
fn a_partly_saved_folder_is_not_sent_as_complete_and_its_missing_files_are_not_shown_as_deleted() {
    let world = World::new();
    let source = world.path("source");
    fs::create_dir_all(source.join("cache")).unwrap();
    for name in ["a", "b", "cache/c", "cache/CACHEDIR.TAG"] {
        fs::write(source.join(name), "Signature: 8a477f597d28d172789f06886806bc55").unwrap();
    }
    let [all, lean, part] = [&["source"][..], &["source", "--exclude-caches"], &["source/a"]]
        .map(|words| backup(&world, &[words, &["--host", "pc"]].concat()));
    let portal = Portal::new(&world, &["--only", &format!("pc:{}", source.display())]);
    let status = |id: &str, more: &str| portal.get(&format!("download?s={id}&as=zip{more}")).status;
    assert_eq!(
        [status(&all, ""), status(&lean, ""), status(&part, ""), status(&part, "&name=a")],
        [200, 200, 409, 200]
    );
    assert!(portal.get("").text().contains(&format!("folder?s={lean}")));
    let changes = portal.get(&at("changes", &part, "/")).text();
    assert!(
        changes.contains("<b>0</b><span>removed") && changes.contains("<b>2</b><span>not saved"),
        "{changes}"
    );
    let whole = Portal::new(&world, &[]);
    assert!(whole.get(&at("versions", &all, source.join("cache/c"))).text().contains(">excluded<"));
    assert!(portal.get(&at("versions", &all, "/cache/c")).text().contains(">excluded<"));
}

#[test]
#[ignore = "system"]
fn names_that_become_too_long_when_escaped_are_unpacked_and_stay_distinct() {
    if !skip::are_there(&["unzip"]) {
        return;
    }
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    for middle in [b"a", b"b"] {
        let name = [&[0xe9; 100][..], middle, &[0xe9; 100]].concat();
        fs::write(world.path("source").join(OsStr::from_bytes(&name)), middle).unwrap();
    }
    let href = at("download", &backup(&world, &["source"]), world.path("source")) + "&as=zip";
    let unpacked = unpack("zip", &Portal::new(&world, &[]).get(&href).body().unwrap()).unwrap();
    assert!(files_below(unpacked.path()).iter().map(|file| fs::read(file).unwrap()).eq([b"a", b"b"]));
}

#[test]
fn a_failed_dump_makes_its_parent_folders_incomplete() {
    let world = World::new();
    fs::write(world.path("junk"), noise(9000, 1)).unwrap();
    let junk = world.path("junk");
    let config = format!(
        "[job.j]\nsources = [{junk:?}]\n[[job.j.database]]\nname = 'bad'\nengine = 'sqlite'\npath = {junk:?}\nrequired = false\n"
    );
    fs::write(world.path("config.toml"), config).unwrap();
    let id = backup(&world, &["j", "--config", "config.toml"]);
    let portal = Portal::new(&world, &[]);
    assert!(
        portal.get(&(at("download", &id, "/") + "&as=tar")).text().contains("<b>.lifeboat/databases/bad</b>")
    );
    assert_eq!(portal.get(&at("download", &id, junk)).status, 200);
}

#[test]
fn a_page_offers_to_restore_only_what_it_shows() {
    let world = World::new();
    let (source, file) = (world.path("source"), world.path("source/offer.odt"));
    fs::create_dir(&source).unwrap();
    [&file, &source.join("other.odt")].iter().for_each(|path| fs::write(path, "text").unwrap());
    let id = backup(&world, &["source"]);
    fs::write(world.path("own.toml"), "").unwrap();
    let portal = Portal::new(&world, &["--config", "own.toml"]);
    let option = format!(" --config {}", world.path("own.toml").display());
    assert!(portal.get(&at("folder", &id, &source)).text().contains(&option));
    for (page, offered) in [
        (at("search", &id, "/") + "&q=offer.odt", Some(&file)),
        (at("search", &id, "/") + "&q=r.odt", None),
        (at("search", &id, "/") + "&q=no.such", None),
        (at("versions", &id, &file), Some(&file)),
        (at("folder", &id, &source), Some(&source)),
        (at("changes", &id, "/"), None),
        (at("growth", &id, "/"), None),
        (at("calendar", &id, "/"), None),
    ] {
        let (reply, expected) =
            (portal.get(&page), offered.map(|path| format!("{}:{}", &id[..8], path.display())));
        assert_eq!(reply.status, 200, "{page}");
        assert_eq!(between(&reply.text(), "lifeboat restore ", " --"), expected.as_slice(), "{page}");
    }
}
