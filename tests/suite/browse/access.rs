//! Access control of `browse`: who is admitted, under which host names, for how long, and with which key.

use std::fs;

use super::client::{LIMIT, Portal, at, backup, between, request};
use super::downloads::Saved;
use crate::keys;
use crate::trees::tree;
use crate::world::{World, noise, wait_for};

#[test]
fn access_requires_the_link_and_one_of_our_own_host_names() {
    let world = World::new();
    let portal = Portal::new(&world, &["--url", "https://Files.example.org:443/backups/"]);
    let Portal { base, cookie, address, link, .. } = &portal;
    assert!(address.starts_with("127.0.0.1:"));
    let get = |path: &str, headers: &str| request(address, &format!("GET {path} HTTP/1.1\r\n{headers}"), "");
    let entry = link.strip_prefix("https://files.example.org").unwrap();
    let welcome = get(entry, "Host: files.example.org");
    assert_eq!((welcome.status, welcome.header("location")), (303, "./"));
    assert_eq!(welcome.header("set-cookie"), format!("{cookie}; HttpOnly; SameSite=Lax; Secure"));
    for (status, headers) in [
        (200, "Host: localhost:9\r\nOrigin: http://localhost:9"),
        (200, "Host: [::1]\r\nOrigin: https://files.example.org"),
        (403, "Host: example.org"),
        (403, "Host: localhost.example.org"),
        (403, "Host: 192.0.2.1"),
        (403, "Host: localhost\r\nHost: example.org"),
        (403, "Accept: */*"),
        (403, "Host: localhost:9\r\nOrigin: http://localhost:10"),
        (403, "Host: localhost\r\nOrigin: null"),
    ] {
        let reply = get(base, &format!("{headers}\r\nCookie: other=ü; {cookie}"));
        assert_eq!(reply.status, status, "{headers}");
        assert!(reply.header("content-security-policy").starts_with("default-src 'none';"));
        assert_eq!(get(entry, headers).status, if status == 200 { 303 } else { 403 }, "{headers}");
    }
    for (path, cookie) in
        [(&base[..], "lifeboat="), (base, &cookie[..20]), ("/", cookie), (&entry[..entry.len() - 1], "")]
    {
        assert_eq!(get(path, &format!("Host: localhost\r\nCookie: {cookie}")).status, 403, "{path} {cookie}");
    }
    assert_eq!(["PUT", "DELETE", "POST"].map(|method| portal.send(method, "folder", "").status), [405; 3]);
}

#[test]
fn unsafe_or_mistyped_options_are_refused_before_a_link_is_printed() {
    let world = World::new();
    for (words, told) in [
        (["--listen", "192.0.2.1:0"], "--allow-unencrypted"),
        (["--only", "/home"], "absolute path"),
        (["--only", "pc:/home"], "no snapshot of pc"),
        (["--url", "example.org"], "https://"),
    ] {
        let run = world.run(&[&["browse"], &words[..]].concat());
        assert!(run.status == Some(2) && run.stdout.is_empty() && run.stderr.contains(told), "{run:?}");
    }
}

#[test]
fn an_expired_link_admits_nobody_and_the_command_ends_after_the_last_download() {
    let saved = Saved::new();
    let mut portal = Portal::new(&saved.world, &["--expires", "10s"]);
    let download = portal.get(&saved.href(""));
    wait_for("the link to expire", LIMIT, || portal.get("nothing").status == 410);
    for page in ["", &saved.href(""), &portal.cookie.replace("lifeboat", "?token")] {
        assert_eq!(portal.get(page).status, 410);
    }
    assert!(download.body() == Ok(saved.bytes));
    assert_eq!(portal.exit_status(), Some(0));
}

#[test]
fn a_maintainer_lists_and_learns_why_nothing_can_be_downloaded() {
    let world = World::new();
    fs::write(world.path("letter"), "dear").unwrap();
    let id = backup(&world, &["letter"]);
    keys::add(&world, "maintainer", &keys::identity(&world, "maintainer"), &[]);
    let mut command = world.command(&["browse"]);
    command.env("LIFEBOAT_IDENTITY_FILE", world.path("maintainer"));
    let portal = Portal::of(command);
    let page = portal.get(&format!("folder?s={id}")).text();
    assert!(
        page.contains("<bdi>letter") && page.contains("restorer") && !page.contains("\"download"),
        "{page}"
    );
    let refused = portal.get(&at("download", &id, world.path("letter")));
    assert!(refused.status == 403 && refused.text().contains("restorer"));
}

#[test]
fn pages_count_sizes_and_growth_write_nothing_and_show_a_command_that_restores() {
    let world = World::new();
    let folder = world.path("source/it's $HOME");
    fs::create_dir_all(folder.join("deep")).unwrap();
    fs::write(folder.join("old"), noise(2048, 1)).unwrap();
    backup(&world, &["source"]);
    let portal = Portal::new(&world, &[]);
    fs::write(folder.join("deep/new"), noise(5120, 2)).unwrap();
    fs::copy(folder.join("old"), folder.join("copy")).unwrap();
    let id = backup(&world, &["source"]);
    let (stored, saved) = (tree(&world.path("repo")), tree(&folder));
    assert_eq!(portal.get("").status, 200);
    wait_for("the size", LIMIT, || portal.get(&format!("folder?s={id}")).text().contains("<td>9.0 KiB</td>"));
    assert!(portal.get(&at("growth", &id, &folder)).text().contains("5.0 KiB added"));
    let page = portal.get(&at("folder", &id, &folder)).text();
    assert_eq!(tree(&world.path("repo")), stored);
    fs::remove_dir_all(&folder).unwrap();
    let line = between(&page, "<pre>lifeboat", "</pre>")[0].replace("&#39;", "'");
    let words =
        std::process::Command::new("sh").args(["-c", &format!("printf '%s\\n' {line}")]).output().unwrap();
    let run = world.run(&String::from_utf8(words.stdout).unwrap().lines().collect::<Vec<_>>());
    assert_eq!((run.status, tree(&folder)), (Some(0), saved), "{run:?}");
}

#[test]
fn a_share_has_the_history_of_a_former_name_and_nothing_from_after_its_key_was_removed() {
    let world = World::new();
    fs::create_dir(world.path("source")).unwrap();
    fs::write(world.path("source/letter"), "dear").unwrap();
    let save = |host| at("download", &backup(&world, &["source", "--host", host]), "/letter");
    let before = save("old");
    world.json(&["host", "rename", "old", "new", "--json"]);
    let after = save("new");
    keys::add(&world, "restorer", &keys::identity(&world, "second"), &["--label", "second"]);
    let mut command =
        world.command(&["browse", "--only", &format!("new:{}", world.path("source").display())]);
    command.env("LIFEBOAT_IDENTITY_FILE", world.path("second"));
    let portal = Portal::of(command);
    assert_eq!([before, after].map(|href| portal.get(&href).text()), ["dear"; 2]);
    let slot =
        world.objects("keys").into_iter().find(|slot| slot.to_str().unwrap().contains("-second-")).unwrap();
    world.json(&["key", "remove", slot.file_stem().unwrap().to_str().unwrap(), "--json"]);
    assert_eq!(portal.get(&save("new")).status, 404);
}
