//! A seed generates the history of a shared folder, with hostile names inside and secrets outside. Every link is
//! followed, and each response is compared with the files on that day. LIFEBOAT_TEST_SEEDS sets the number of seeds.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::{Path, PathBuf};

use engine::base::hex::{percent_decode, percent_encode};

use super::client::{Portal, at, backup, between, field, links, unpack};
use crate::rng::Dice;
use crate::skip;
use crate::world::{World, noise};

const SECRET: &str = "classified";
pub const NAMES: [&[u8]; 16] = [
    b"<script>alert(1)<",
    b"\"><img src=x onerror=alert(1)>",
    b"a\r\nSet-Cookie: evil=1",
    b"caf\xe9",
    b"caf%E9",
    b"..\\..\\up",
    b"C:drive",
    b"%2e%2e%2f",
    b"a+b &amp; c#d?e=f",
    b"-rf '$(id)'",
    b" [x]{y,z}* ",
    "\u{202e}fdp.exe".as_bytes(),
    "Übersicht 報告.html".as_bytes(),
    b"...",
    b"plain.txt",
    &[b'n'; 250],
];

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Node {
    Folder,
    File([u8; 32]),
    Link(PathBuf),
}

/// Keyed by paths that begin with `/`.
type State = BTreeMap<PathBuf, Node>;

fn file(bytes: &[u8]) -> Node {
    Node::File(blake3::hash(bytes).into())
}

fn state_of(root: &Path) -> State {
    let (mut state, mut open) = (State::new(), vec![root.to_owned()]);
    while let Some(folder) = open.pop() {
        for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
            let node =
                fs::read_link(&path).map(Node::Link).or_else(|_| fs::read(&path).map(|bytes| file(&bytes)));
            open.extend(node.is_err().then(|| path.clone()));
            state.insert(Path::new("/").join(path.strip_prefix(root).unwrap()), node.unwrap_or(Node::Folder));
        }
    }
    state
}

fn change(root: &Path, dice: &mut Dice) {
    let state = state_of(root);
    let mut pick = |fits: fn(&Node) -> bool| {
        let all: Vec<_> = state.iter().filter(|(_, node)| fits(node)).collect();
        all.get(dice.roll(all.len() as u64 + 1) as usize)
            .map(|(path, _)| root.join(path.strip_prefix("/").unwrap()))
    };
    let (folder, old_file, any) =
        (pick(|node| *node == Node::Folder), pick(|node| matches!(node, Node::File(_))), pick(|_| true));
    let new = folder.unwrap_or(root.into()).join(OsStr::from_bytes(NAMES[dice.roll(16) as usize]));
    let bytes = noise([0, 1, 700, 9000, 700_000][dice.roll(5) as usize], dice.roll(u64::MAX));
    let outside = root.with_file_name("anna2");
    // A failed operation, such as creating a name that exists, changes nothing.
    let _ = match (dice.roll(13), old_file, any) {
        (0 | 1, ..) => fs::create_dir(new),
        (2 | 3, Some(old), _) => fs::write(old, bytes),
        (4, Some(old), _) => fs::hard_link(old, new),
        (5, _, Some(old)) => fs::remove_file(&old).or_else(|_| fs::remove_dir_all(&old)),
        (6, _, Some(old)) => fs::rename(old, new),
        (7, ..) => {
            symlink([&outside, Path::new("../../../../../../../../anna2")][dice.roll(2) as usize], new)
        }
        (8, ..) => fs::File::create_new(new).and_then(|sparse| sparse.write_all_at(&bytes, 1 << 20)),
        _ => fs::File::create_new(&new).and_then(|_| fs::write(new, bytes)),
    };
}

struct History {
    world: World,
    /// The snapshots that have the folder, oldest first.
    days: Vec<(String, State)>,
    others: Vec<String>,
}

impl History {
    fn new(seed: u64) -> Self {
        let (world, mut dice) = (World::new(), Dice::new(seed));
        let (root, outside) = (world.path("home/anna"), world.path("home/anna2"));
        for folder in [&root, &outside, &world.path(SECRET)] {
            fs::create_dir_all(folder).unwrap();
        }
        fs::write(root.join("both"), "has two names").unwrap();
        fs::hard_link(root.join("both"), world.path(SECRET).join(SECRET)).unwrap();
        let (mut days, mut others) = (Vec::new(), Vec::new());
        for day in 1..=4 {
            (0..if day == 1 { 20 } else { dice.roll(9) }).for_each(|_| change(&root, &mut dice));
            for name in ["file", &format!("{SECRET}{day}")] {
                fs::write(outside.join(name), SECRET.repeat(day)).unwrap();
            }
            let time = format!("2025-{:02}-15 12:00", day * 2);
            days.push((
                backup(&world, &["home", SECRET, "--host", "pc", "--tag", SECRET, "--time", &time]),
                state_of(&root),
            ));
        }
        fs::write(root.join(SECRET), SECRET).unwrap();
        others.push(backup(&world, &["home", "--host", SECRET]));
        fs::remove_dir_all(&root).unwrap();
        symlink("anna2", &root).unwrap();
        others.push(backup(&world, &["home", "--host", "pc"]));
        Self { world, days, others }
    }

    fn share(&self) -> Portal {
        Portal::new(&self.world, &["--only", &format!("pc:{}", self.world.path("home/anna").display())])
    }

    /// The day and the path that a URL refers to.
    fn day_and_path(&self, href: &str) -> Option<(usize, PathBuf)> {
        let id = field(href, "s")?;
        let day = self.days.iter().position(|day| day.0.as_bytes() == id).unwrap();
        Some((day, OsString::from_vec(field(href, "path").unwrap_or("/".into())).into()))
    }

    /// Where the first link of each row leads.
    fn rows(&self, page: &str) -> BTreeSet<(usize, PathBuf)> {
        between(page, "<tr><td>", "</tr>")
            .iter()
            .filter_map(|row| self.day_and_path(links(row).first()?))
            .collect()
    }

    fn verify_page(&self, portal: &Portal, href: &str, page: &str) {
        let Some((day, path)) = self.day_and_path(href) else { return };
        let node = |day: usize, path: &Path| {
            if path == "/" { Some(&Node::Folder) } else { self.days[day].1.get(path) }
        };
        match href.split('?').next().unwrap() {
            "folder" if node(day, &path) == Some(&Node::Folder) => {
                verify_folder(portal, &self.days[day], &path, page)
            }
            "versions" => {
                let is_file = |day: &usize| matches!(node(*day, &path), Some(Node::File(_)));
                let is_new = |day: &usize| *day == 0 || node(day - 1, &path) != node(*day, &path);
                let shown: Vec<_> = self.rows(page).into_iter().map(|row| row.0).filter(is_file).collect();
                assert_eq!(
                    shown,
                    (0..self.days.len()).filter(is_file).filter(is_new).collect::<Vec<_>>(),
                    "{href}"
                );
            }
            "changes" if day > 0 && path == Path::new("/") => {
                let differs = |path: &&PathBuf| {
                    node(day - 1, path) != node(day, path)
                        && [day - 1, day]
                            .iter()
                            .all(|day| node(*day, path.parent().unwrap()) == Some(&Node::Folder))
                };
                let all = self.days[day - 1].1.keys().chain(self.days[day].1.keys()).filter(differs);
                let expected = all.map(|path| (day - usize::from(node(day, path).is_none()), path.clone()));
                assert_eq!(self.rows(page), expected.collect(), "{href}");
            }
            _ => {}
        }
    }
}

fn verify_folder(portal: &Portal, (id, state): &(String, State), path: &Path, page: &str) {
    let boxes = between(page, "name=\"name_\" value=\"", "\"");
    let named = |value: &&str| path.join(OsString::from_vec(percent_decode(value).unwrap()));
    let inside = state.keys().filter(|one| one.parent() == Some(path)).cloned();
    assert_eq!(boxes.iter().map(named).collect::<BTreeSet<_>>(), inside.collect());
    for ticked in [Vec::new(), boxes.iter().copied().step_by(2).collect()] {
        let is_chosen = |one: &Path| {
            one != path && (ticked.is_empty() || ticked.iter().any(|top| one.starts_with(named(top))))
        };
        let below = |(one, node): (&PathBuf, &Node)| {
            Some((Path::new("/").join(one.strip_prefix(path).ok()?), node.clone()))
        };
        let expected: State = state.iter().filter(|(one, _)| is_chosen(one)).filter_map(below).collect();
        let names: String =
            ticked.iter().map(|value| format!("&name_={}", percent_encode(value.as_bytes()))).collect();
        let fetch = |kind| {
            let archive = portal
                .send("POST", "download", &format!("{}&as={kind}{names}", &at("", id, path)[1..]))
                .body()
                .unwrap();
            assert!(!String::from_utf8_lossy(&archive).contains(SECRET));
            state_of(unpack(kind, &archive).unwrap().path())
        };
        assert_eq!(fetch("tar"), expected);
        if !expected.is_empty() && skip::are_there(&["unzip"]) {
            let zipped = fetch("zip");
            assert!(zipped.keys().all(|path| !path.to_str().unwrap().contains(['\\', '\r', '\u{202e}'])));
            assert_eq!(unescaped(zipped), unescaped(expected));
        }
    }
}

/// Reverses the escaping of names in a zip archive, as the manual describes it.
fn unescaped(state: State) -> Vec<(Vec<u8>, Node)> {
    let plain = |path: PathBuf| {
        percent_decode(&percent_encode(path.as_os_str().as_bytes()).replace("%25", "%").replace('~', ""))
            .unwrap()
    };
    let mut all: Vec<_> = state.into_iter().map(|(path, node)| (plain(path), node)).collect();
    all.sort();
    all
}

#[test]
#[ignore = "system"]
fn a_share_shows_and_sends_what_was_there_on_each_day_and_nothing_else() {
    for seed in 0..std::env::var("LIFEBOAT_TEST_SEEDS").map_or(3, |count| count.parse().unwrap()) {
        println!("seed {seed}");
        let history = History::new(seed);
        let portal = history.share();
        let (mut open, mut seen, mut fetched) = (vec![String::new()], BTreeSet::new(), BTreeSet::new());
        while let Some(href) = open.pop() {
            let reply = portal.get(&href);
            assert!(matches!(reply.status, 200 | 404) && reply.header("set-cookie").is_empty(), "{href}");
            if href.starts_with("download") {
                assert!(reply.header("content-disposition").starts_with("attachment; "), "{href}");
                let (day, path) = history.day_and_path(&href).unwrap();
                assert_eq!(file(&reply.body().unwrap()), history.days[day].1[&path], "{href}");
                fetched.insert((day, path));
                continue;
            }
            let page = reply.text();
            for forbidden in [SECRET, "anna2", "<script", "<img", "\u{202e}"] {
                assert!(!page.contains(forbidden), "{forbidden} in {href}");
            }
            history.verify_page(&portal, &href, &page);
            open.extend(links(&page).into_iter().filter(|href| href != "./" && seen.insert(href.clone())));
        }
        let files =
            history.days.iter().flat_map(|day| day.1.values()).filter(|node| matches!(node, Node::File(_)));
        assert_eq!(fetched.len(), files.count());
        for (typed, part) in
            [("*", ""), ("CAF", "caf"), ("u\u{308}ber", "Über"), ("[x]{y,", "[x]"), ("\\", "\\")]
        {
            let all = history
                .days
                .iter()
                .enumerate()
                .flat_map(|(day, one)| one.1.keys().map(move |path| (path, day)));
            let newest: BTreeMap<_, _> =
                all.filter(|(path, _)| path.file_name().unwrap().to_string_lossy().contains(part)).collect();
            let page = portal
                .get(&format!("search?s={}&q={}", history.days[0].0, percent_encode(typed.as_bytes())))
                .text();
            assert_eq!(
                history.rows(&page),
                newest.into_iter().map(|(path, day)| (day, path.clone())).collect(),
                "{typed}"
            );
        }
    }
}

#[test]
fn no_path_link_name_or_id_leads_out_of_a_share() {
    let mut history = History::new(100);
    let (root, outside) = (history.world.path("home/anna"), history.world.path("home/anna2"));
    fs::remove_file(&root).unwrap();
    fs::create_dir(&root).unwrap();
    for (target, name) in
        [(&*outside, "absolute"), (Path::new("../anna2"), "relative"), (Path::new(".."), "up")]
    {
        symlink(target, root.join(name)).unwrap();
    }
    history.days.push((backup(&history.world, &["home", "--host", "pc"]), State::new()));
    let (portal, id) = (history.share(), &history.days[4].0);
    let whole = Portal::new(&history.world, &[]);
    assert!(whole.get(&at("download", id, root.join("relative/file"))).text().contains(SECRET));
    let ways = [
        "../anna2",
        "%2e%2e%2fanna2",
        "%252e%252e%252fanna2",
        "..%5canna2",
        "%00/../anna2",
        "absolute",
        "relative/",
        "up/anna2",
        "2",
        outside.to_str().unwrap(),
    ];
    for page in [
        "folder?",
        "versions?",
        "search?q=*&",
        "changes?",
        "growth?",
        "calendar?",
        "download?",
        "download?as=tar&",
        "download?as=zip&",
    ] {
        for way in ways.iter().flat_map(|way| [way.to_string(), format!("{way}/file")]) {
            for name in ["path", "path_", "name", "from"] {
                let answer = |way: &str| {
                    String::from_utf8_lossy(
                        &portal.get(&format!("{page}s={id}&{name}={way}")).body().unwrap(),
                    )
                    .into_owned()
                };
                let text = answer(&way);
                assert!(!text.contains(SECRET), "{page} {name} {way}");
                // Paths outside the share get the same response whether or not they exist.
                if name == "path" && way.ends_with("/file") {
                    assert!(
                        text == answer(&way.replace("/file", "/qqqq")).replace("qqqq", "file"),
                        "{page} {way}"
                    );
                }
            }
        }
        let unknown = portal.get(&format!("{page}s={}", "0".repeat(id.len()))).text();
        for other in history.others.iter().map(String::as_str).chain(["latest", &id[..8]]) {
            assert!(portal.get(&format!("{page}s={other}")).text() == unknown, "{page} {other}");
        }
    }
    assert_eq!(portal.get(&format!("calendar?host={SECRET}")).status, 404);
}

#[test]
fn the_pages_of_a_large_folder_have_each_name_once_in_both_directions() {
    let (world, mut dice) = (World::new(), Dice::new(1));
    let names: BTreeSet<String> = (0..2900).map(|_| format!("{:x}", dice.roll(u64::MAX)).repeat(9)).collect();
    fs::create_dir(world.path("source")).unwrap();
    names.iter().for_each(|name| fs::write(world.path("source").join(name), "").unwrap());
    let (mut href, portal) = (format!("folder?s={}", backup(&world, &["source"])), Portal::new(&world, &[]));
    for step in [">Next", ">← Previous"] {
        let mut shown = Vec::new();
        loop {
            let page = portal.get(&href).text();
            shown.extend(between(&page, "name=\"name_\" value=\"", "\"").into_iter().map(str::to_owned));
            let Some((before, _)) = page.split_once(step) else { break };
            href = links(before).pop().unwrap();
        }
        shown.sort();
        assert!(shown.iter().eq(&names), "{step}: {} names", shown.len());
    }
}
