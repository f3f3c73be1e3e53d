//! The container image under Docker, and the manifests that are printed for it. The scripts are in `container_image/`.

use std::fs;

use engine::sys::quote::for_script;

use crate::compose::play;
use crate::program::{Run, finish};
use crate::skip::{are_there, can_confine, skip};
use crate::world::World;

#[test]
#[ignore = "system"]
fn the_printed_compose_file_backs_up_prunes_and_drills_on_schedule_and_stops_cleanly() {
    let Ok(inputs) = std::env::var("LIFEBOAT_TEST_IMAGE_INPUTS") else {
        return skip("LIFEBOAT_TEST_IMAGE_INPUTS does not name a base system and a mirror; see .ci/tools.sh");
    };
    if let Some(rclone) = crate::rclone::program().filter(|_| are_there(&["busybox", "faketime", "sshd"])) {
        let rclone = for_script(rclone.to_str().unwrap());
        let file = for_script(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/Containerfile"));
        let script = include_str!("container_image/docker.sh");
        play(
            "docker",
            &format!("INPUTS={} CONTAINERFILE={file} RCLONE={rclone}\n{script}", for_script(&inputs)),
        );
    }
}

#[test]
#[ignore = "system"]
fn a_real_api_server_accepts_the_printed_cronjobs_and_rejects_broken_ones() {
    let Some(programs) = std::env::var_os("LIFEBOAT_TEST_KUBERNETES") else {
        return skip(
            "LIFEBOAT_TEST_KUBERNETES does not name a directory with kube-apiserver; see .ci/tools.sh",
        );
    };
    if !can_confine() || !are_there(&["ip", "openssl"]) {
        return;
    }
    let world = World::new();
    // The servers end with the script, which is the first process of their namespace.
    let words = ["--net", "--pid", "--kill-child", "sh", "-c", include_str!("container_image/kubernetes.sh")];
    let mut shell = world.sandbox.command_of("unshare".as_ref(), &words);
    shell.env("KUBERNETES", programs).env("LB", env!("CARGO_BIN_EXE_lifeboat"));
    shell.env("PATH", "/usr/bin:/usr/sbin:/bin");
    let run = finish(shell);
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}

fn print(format: &str, job: &str) -> Run {
    let world = World::new();
    let text = format!(
        "[defaults]\nhost = 'nas'\n[repository.main]\nurl = '/backup/repo'\npassphrase_file = '/keys/main'\n\
         [job.a]\nschedule = 'hourly'\n{job}"
    );
    fs::write(world.path("lifeboat.toml"), text).unwrap();
    world.run(&["--config", "lifeboat.toml", "schedule", "print", "--with", format, "--image", "lifeboat"])
}

#[test]
fn only_repositories_and_sqlite_files_are_mounted_for_writing_and_secrets_are_only_named() {
    let run = print(
        "compose",
        "sources = ['/srv', '/etc/nginx']\ndatabase = [{ name = 'a', engine = 'sqlite', path = '/srv/app/db' }, \
         { name = 'b', engine = 'mariadb', socket = '/run/mysqld/socket', password_env = 'DB' }]",
    );
    assert_eq!(run.status, Some(0), "{run:?}");
    for (path, is_read_only) in [
        ("/srv", true),
        ("/etc/nginx", true),
        ("/keys/main", true),
        ("/run/mysqld", true),
        ("/srv/app", false),
        ("/backup/repo", false),
    ] {
        let mount =
            format!("source: \"{path}\"\n        target: \"{path}\"\n        read_only: {is_read_only}\n");
        assert!(run.stdout.contains(&mount), "{path}: {}", run.stdout);
    }
    assert!(run.stdout.contains("\"DB\": \"${DB:?}\""), "{}", run.stdout);
}

#[test]
fn nothing_is_printed_for_a_job_that_cannot_work_in_the_image() {
    for (job, why) in [
        ("sources = ['/etc']", "cannot mount /etc"),
        ("sources = ['/']", "cannot mount /"),
        ("sources = ['/srv']\nsystem = true", "`system`"),
        ("compose = 'shop'\npause = true", "`compose`"),
        ("database = [{ name = 'db', engine = 'postgres' }]", "`host` or `socket`"),
    ] {
        for format in ["compose", "cronjob"] {
            let run = print(format, job);
            assert!(run.status == Some(2) && run.stdout.is_empty() && run.stderr.contains(why), "{run:?}");
        }
    }
}
