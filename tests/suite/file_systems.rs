//! File systems with quirks, as sources, targets and repositories. The oracle is `diff -r` against the source.

use std::path::Path;
use std::process::Command;

use crate::skip::{are_there, has_loop_devices};
use crate::sources::among_mounts;
use crate::world::World;

/// Shell functions. `odd QUIRK…` mounts `behind` at `odd`. `ends STATUSES COMMAND…` expects one of the exit statuses.
/// `build DIR TEXT` creates a tree whose sizes and times depend only on the length of TEXT.
const TOOLS: &str = r#"
    trap 'umount -l odd 2> /dev/null || true' EXIT
    odd() {
        mkdir -p odd behind; umount odd 2> /dev/null || true
        /usr/bin/python3 "$ODD_FS" behind odd "$@"
    }
    ends() {
        wanted=$1; shift; status=0; "$@" > out 2>&1 || status=$?
        case " $wanted " in *" $status "*) ;; *) echo "$*: $status, not $wanted"; cat out; exit 1 ;; esac
    }
    build() {
        mkdir -p "$1/Dir/deep"; : > "$1/empty"
        for name in File Dir/one Dir/deep/two; do echo "$name $2" > "$1/$name"; done
        find "$1" -type f -exec touch -d '1985-10-26 08:15:01.5' {} +
    }
    set -x
"#;

/// The quirks that `tests/support/odd_fs.py` simulates, singly and combined.
const QUIRKS: [&str; 5] = ["one-case", "steps", "no-links", "no-modes", "one-case steps no-links no-modes"];

fn run_script(script: &str) {
    let odd_fs = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/odd_fs.py");
    let Some(run) = among_mounts(&World::new(), &format!("ODD_FS='{odd_fs}'\n{TOOLS}\n{script}")) else {
        return;
    };
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}

pub fn has_fuse() -> bool {
    let import = Command::new("/usr/bin/python3").args(["-c", "import fusepy"]).output();
    let is_there = Path::new("/dev/fuse").exists() && import.is_ok_and(|import| import.status.success());
    if !is_there {
        crate::skip::skip("FUSE or python3-fusepy is missing");
    }
    is_there
}

/// Runs `script` with `odd` as each of the file systems.
fn run_on_each_file_system(script: &str) {
    if has_fuse() {
        QUIRKS.iter().for_each(|habits| run_script(&format!("odd {habits}\n{script}")));
    }
    if has_loop_devices() && are_there(&["mkfs.exfat", "mount.exfat-fuse"]) {
        run_script(&format!(
            "mkdir odd; truncate -s 64M image; mkfs.exfat image > out; loop=$(losetup --find --show image)
            mount.exfat-fuse $loop odd > out 2>&1 || echo not mounted; losetup -d $loop; mountpoint odd
            {script}"
        ));
    }
}

#[test]
#[ignore = "system"]
fn a_backup_has_the_bytes_of_the_source_even_if_they_change_within_one_timestamp_tick() {
    run_on_each_file_system(
        "for text in 1 2; do
            build odd/src $text; echo $text > odd/src/recent; sleep 0.1; ends 0 $LB backup odd/src
        done
        ends 0 $LB restore latest:$PWD/odd/src -t back; diff -r odd/src back",
    );
}

#[test]
#[ignore = "system"]
fn a_restore_reproduces_the_bytes_and_names_of_the_source_over_any_existing_files() {
    run_on_each_file_system(
        "build src 1; ln src/File src/link; ends 0 $LB backup src
        ends '0 3' $LB restore latest:$PWD/src -t odd/t; diff -r src odd/t
        test $(date -r odd/t/Dir/one +%Y) = 1985
        build src 2; ends 0 $LB backup src
        ends '0 3' $LB restore latest:$PWD/src -t odd/t; diff -r src odd/t
        cd odd/t; mv File x; mv x fILE; mv Dir x; mv x dir; echo stray | tee stray > dir/stray; cd ../..
        ends '0 3' $LB restore latest:$PWD/src -t odd/t --delete; diff -r src odd/t",
    );
}

#[test]
#[ignore = "system"]
fn a_repository_on_each_file_system_restores_the_source() {
    run_on_each_file_system(
        "cp -r repo odd/repo; export LIFEBOAT_REPO=$PWD/odd/repo
        for text in 1 2; do build src $text; ends 0 $LB backup src; done
        ends 0 $LB forget --keep-last 1 --prune; ends 0 $LB check --read-data
        ends 0 $LB restore latest:$PWD/src -t back; diff -r src back",
    );
}

#[test]
#[ignore = "system"]
fn a_repository_on_an_rclone_mount_has_no_conditional_writes_and_restores_the_source() {
    if has_fuse() && are_there(&["rclone"]) {
        run_script(
            "mkdir odd behind; rclone mount --config /dev/null --daemon behind odd
            export LIFEBOAT_REPO=$PWD/odd/repo
            recipient=$(age-keygen -y identity); ends 0 $LB init --recipient $recipient --json
            grep '\"exclusive_create\": *false' out
            for text in 1 2; do build src $text; ends 0 $LB backup src; done
            ends 0 $LB forget --keep-last 1 --prune; ends 0 $LB check --read-data --repo behind/repo
            ends 0 $LB restore latest:$PWD/src -t back; diff -r src back",
        );
    }
}

#[test]
#[ignore = "system"]
fn names_that_collide_at_the_target_never_silently_replace_each_other() {
    if has_fuse() {
        run_script(
            "odd one-case; mkdir src; echo upper > src/NAME; echo lower > src/name; echo A > src/A
            echo 0 > src/0; ln src/0 src/a; ends 0 $LB backup src
            for run in 1 2 3; do
                ends '1 3' $LB restore latest:$PWD/src -t odd/t --delete; grep -i odd/t/name out
                test $(ls behind/t | wc -l) = 3
                for name in $(ls behind/t); do cmp src/$name behind/t/$name; done
            done",
        );
    }
}

#[test]
#[ignore = "system"]
fn a_write_that_fails_only_at_close_or_fsync_is_an_error() {
    for call in ["close", "fsync"].into_iter().filter(|_| has_fuse()) {
        run_script(&format!(
            "mkdir small large; head -c 9000000 /dev/urandom > large/file
            for name in 1 2 3 4; do head -c 30000 /dev/urandom > small/$name; done
            mkdir behind; cp -r repo behind/repo; ends 0 $LB backup small large
            for tree in small large; do
                odd {call}=70000; ends 1 $LB restore latest:$PWD/$tree -t odd/$tree; grep odd/$tree/ out
                for name in $(ls behind/$tree); do cmp $tree/$name behind/$tree/$name; done
                odd; ends 0 $LB restore latest:$PWD/$tree -t odd/$tree; diff -r $tree behind/$tree
            done
            export LIFEBOAT_REPO=$PWD/odd/repo LIFEBOAT_STATE_DIR=$PWD/s LIFEBOAT_CACHE_DIR=$PWD/c
            odd {call}=3000000; ends 1 $LB backup large
            odd; ends 0 $LB backup large; ends 0 $LB check --read-data"
        ));
    }
}

#[test]
#[ignore = "system"]
fn a_mounted_file_is_overwritten_even_in_a_read_only_directory() {
    run_script(
        "mkdir src; echo good > outside; : > src/file; mount --bind outside src/file; ends 0 $LB backup src
        for text in bad 'much worse' ''; do
            echo $text > outside; chmod 666 outside; ends 0 $LB restore latest:$PWD/src --in-place --yes
            test \"$(cat outside) $(stat -c %a outside) $(ls -A src)\" = 'good 644 file'
        done
        $LB backup src; mount --rbind src src; mount -o remount,bind,ro src
        echo bad > outside; ends 0 $LB restore latest:$PWD/src --in-place --yes; test $(cat outside) = good",
    );
}

#[test]
#[ignore = "system"]
fn a_file_is_read_unless_it_is_known_to_be_the_one_that_was_saved_or_restored() {
    if are_there(&["strace"]) {
        run_script(
            r#"unread() { ends 0 strace -f -o calls -e trace=openat "$@"; test $(grep -c '"two"' calls) = 0; }
            build src 1; build other 3; sleep 0.1; ends 0 $LB backup src
            unread $LB restore latest:$PWD/src --in-place; unread $LB diff latest live:
            mkdir standby; ends 0 $LB restore latest:$PWD/src -t standby
            for run in 1 2; do unread $LB restore latest:$PWD/src -t standby; done
            build standby 4; ends 0 $LB restore latest:$PWD/src -t standby --yes; diff -r src standby
            build src 2; build next 5; sleep 0.1; ends 0 $LB backup src
            ends 0 $LB restore latest:$PWD/src -t standby; diff -r src standby
            rm -r standby/Dir; mv other/Dir standby; ends 0 $LB restore latest:$PWD/src -t standby --yes
            diff -r src standby
            mv src/Dir gone; mv next/Dir src; ends 0 $LB diff latest live:; grep Dir/deep/two out
            ends 0 $LB restore latest:$PWD/src --in-place --yes; diff -r src standby"#,
        );
    }
}

#[test]
#[ignore = "system"]
fn the_difference_to_the_live_tree_is_the_difference_to_the_next_backup() {
    run_script(
        r#"save() { ends '0 3' $LB backup src src/cache/kept 'back\slash' file gone -x -e cache -e '*.tmp'; }
        build src 1; build src/cache 1; build src/cache/kept 1; build 'back\slash' 1; build gone 1
        echo 1 > file; echo '*.log' > src/.lifeboatignore; mkdir src/disk src/later
        mount -t tmpfs none src/disk; build src/disk 1; save
        test -z "$($LB diff latest live:)"
        for tree in src src/cache src/cache/kept 'back\slash' src/disk; do build "$tree" 2; done
        touch src/new.tmp src/Dir/new.log src/Dir/new; echo 2 > file; rm -r gone src/File; mkdir src/File
        mount -t tmpfs none src/later; build src/later 2
        $LB diff latest live: | sort > live; $LB diff latest:$PWD/src/Dir live: | sort > part
        $LB snapshots --json | grep -oE '[0-9a-f]{32}' | head -1 > first; save
        $LB diff $(cat first) latest | sort > next; test $(wc -l < next) -gt 15
        diff live next; grep /src/Dir/ next | diff part -"#,
    );
}

#[test]
#[ignore = "system"]
fn on_ext4_redundant_copies_are_far_from_their_objects_and_a_bad_inode_loses_no_file() {
    if has_loop_devices() && are_there(&["mkfs.ext4", "debugfs"]) {
        run_script(
            r#"mkdir odd; truncate -s 20G image; mkfs.ext4 -q -J size=4 image; mount -o loop,noinit_itable image odd
            mkdir -p odd/backups/repo; cp -a repo/config repo/keys odd/backups/repo; export LIFEBOAT_REPO=$PWD/odd/backups/repo
            build src 1; ends 0 $LB backup src; cd $LIFEBOAT_REPO
            for path in $(find snapshots packs/0?); do
                [ $(($(stat -c %i $path) / 8192)) != $(($(stat -c %i parity/$path) / 8192)) ]
            done
            inodes=$(stat -c %i snapshots/*/* packs/0?/* parity/index/*); cd "$OLDPWD"; umount odd
            for inode in $inodes; do debugfs -w -R "clri <$inode>" image; done
            mount -o loop,ro image odd; rm -r cache state
            ends 0 $LB restore latest:$PWD/src -t back; diff -r src back
            ends 4 $LB check; grep '3 findings of damage, which can be repaired' out"#,
        );
    }
}
