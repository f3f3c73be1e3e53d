//! Restoring on a machine whose accounts have other ids. The kernel judges who may read.

use crate::skip::{are_there, has_root};
use crate::sources::among_mounts;
use crate::world::World;

const ACCOUNTS: &str = r#"cp /etc/passwd base; cp base passwd; mount --bind passwd /etc/passwd
    accounts() { { cat base; for one; do echo "${one%=*}:x:${one#*=}:100::/:/bin/sh"; done; } > passwd; }
    # readers DIRECTORY: the ids that can read the payroll there.
    readers() { for id in 41001 41002 41003; do
        (cd $1 && setpriv --reuid $id --regid $id --clear-groups cat payroll/list > /dev/null 2>&1) && printf $id || :; done; }
    accounts anna=41001 bob=41002; mkdir -m 755 files; mkdir -m 700 files/payroll; setfacl -m u:anna:rx,d:u:anna:r files/payroll
    echo pay > files/payroll/list
    restore() { $LB restore latest:$PWD/files --target "$@"; }
"#;

fn run_script(script: &str) {
    if has_root()
        && are_there(&["setfacl", "setpriv"])
        && let Some(run) = among_mounts(&World::new(), &["set -x; ", ACCOUNTS, script].concat())
    {
        assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
    }
}

#[test]
#[ignore = "system"]
fn an_acl_follows_its_account_and_never_passes_to_another() {
    run_script(
        r#"$LB backup files; accounts anna=41002 bob=41001
        restore named; test $(readers named) = 41002; getfacl -n named/payroll | grep default:user:41002
        restore numeric --numeric-owner; test $(readers numeric) = 41001
        restore mapped --map-user anna:41003; test $(readers mapped) = 41003
        $LB restore latest:$PWD/files --in-place; test $(readers files) = 41002
        $LB rescue --target rescued --confirm $(hostname); test $(readers rescued$PWD/files) = 41002
        accounts bob=41001; restore without 2> told; test -z "$(readers without)"; grep 'no user anna here.*bob' told
        chown 41003 files/payroll/list; $LB backup files; accounts bob=41003; restore nameless 2> told; grep '41003.*belong to bob' told"#,
    );
}

#[test]
#[ignore = "system"]
fn what_a_private_home_has_protected_stays_private_wherever_it_is_restored() {
    run_script(
        r#"chmod 755 .; mkdir -p home/payroll; echo pay > home/payroll/list; chmod -R a+rX home; chown -R anna home; chmod 700 home
        $LB backup home; from=latest:$PWD/home; mkdir -m 755 new old single renamed renamed/payroll; mkdir -m 700 closed
        for twice in 1 2; do
            $LB restore $from/payroll -t new/payroll; $LB restore $from -t old
            $LB restore $from/payroll/list -t single/payroll; $LB restore $from/payroll/list --to-file renamed/payroll/list
            for place in new old single renamed; do test $(readers $place) = 41001; done
        done
        $LB restore $from/payroll -t closed/payroll; test $(stat -c %a closed/payroll) = 755
        rm -r home/payroll; $LB restore $from/payroll --in-place; test $(stat -c %a home/payroll) = 755
        rm -r home/payroll; chmod 755 home; $LB restore $from/payroll --in-place; test $(readers home) = 41001"#,
    );
}

#[test]
#[ignore = "system"]
fn what_was_closed_after_the_backup_is_reopened_only_with_consent_and_only_as_far_as_it_was_saved() {
    run_script(
        r#"chmod 755 .; setfacl -bR files; mv files/payroll/list files/payroll/old; chmod -R a+rX files; $LB backup files
        echo pay > files/payroll/list; chmod 644 files/payroll/list; chmod 700 files/payroll
        $LB restore latest --in-place && exit 1 || test $? = 13; test $(stat -c %a files/payroll) = 700
        chmod 600 files/payroll/old; echo more >> files/payroll/old
        $LB restore latest --in-place 2>&1 | grep 'payroll/old (permissions)'
        for how in never if-newer keep-both; do
            $LB restore latest --in-place --overwrite $how; test $(stat -c %a files/payroll) = 700
        done
        test $(stat -c %a files/payroll/old.restored-*) = 600
        $LB restore latest --in-place --yes; test $(stat -c %a files/payroll) = 755; test -z "$(readers files)""#,
    );
}

#[test]
#[ignore = "system"]
fn a_user_gives_nothing_to_a_shared_group_that_another_group_had() {
    run_script(
        r#"chmod 755 .; setfacl -bR files; chmod 755 files/payroll; chown 41001:41005 files/payroll/list; chmod 640 files/payroll/list
        $LB backup files; mkdir out; cp $LB lb; chown -R 41001 out repo identity state cache
        setpriv --reuid 41001 --regid 100 --clear-groups ./lb restore latest:$PWD/files --target out
        test $(stat -c %g:%a out/payroll/list) = 100:600"#,
    );
}

#[test]
#[ignore = "system"]
fn a_missing_owner_never_passes_to_the_account_with_its_number() {
    run_script(
        r#"setfacl -bR files; chown -R anna files/payroll; chmod 4700 files/payroll/list; $LB backup files; accounts bob=41001
        restore taken 2> told && exit 1 || test $? = 3; grep 'no user anna here.*bob' told
        test -z "$(readers taken)"; test $(stat -c %u:%a taken/payroll/list) = 0:700
        accounts bob=41001 anna=41003; restore taken; test $(readers taken) = 41003
        accounts; restore free; test $(readers free) = 41001"#,
    );
}

#[test]
#[ignore = "system"]
fn an_acl_of_an_earlier_release_follows_an_owner_and_gets_its_names_with_the_next_backup() {
    if crate::skip::tool("LIFEBOAT_TEST_OLDER", "an earlier release").is_none() {
        return;
    }
    run_script(
        r#"touch files/own; chown anna files/own; sleep 0.1; $OLDER backup files; accounts anna=41002 bob=41001
        restore old; test $(readers old) = 41002
        accounts anna=41001; rm files/own; $LB backup files; accounts anna=41003
        restore new; test $(readers new) = 41003; getfacl -n new/payroll/list | grep user:41003
        $OLDER restore latest:$PWD/files --target older; test $(readers older) = 41001"#
            .replace("$OLDER", &std::env::var("LIFEBOAT_TEST_OLDER").unwrap())
            .as_str(),
    );
}

#[test]
#[ignore = "system"]
fn the_guards_hold_on_a_replacement_with_another_name_and_other_ids() {
    run_script(
        r#"chmod 755 .; setfacl -bR files; echo old > files/notes; echo plan > files/plan; chown -R anna files/payroll
        echo 'a passphrase of a test' > phrase; unset LIFEBOAT_REPO LIFEBOAT_IDENTITY_FILE
        # on HOST ARGUMENTS…: runs the program on a machine with that name, and with a home of its own.
        on() { mkdir -p $1; HOME=$PWD/$1 XDG_CONFIG_HOME=$PWD/$1 LIFEBOAT_CONFIG=$PWD/$1/lifeboat.toml LIFEBOAT_STATE_DIR=$PWD/$1/state \
            LIFEBOAT_CACHE_DIR=$PWD/$1/cache unshare --uts sh -c 'echo $0 > /proc/sys/kernel/hostname; exec $LB "$@"' "$@"; }
        ends() { wanted=$1; shift; "$@" 2> told && exit 1 || test $? = $wanted || { cat told >&2; exit 1; }; }
        quietly='--schedule never --notify nobody --yes'
        on web1 setup $PWD/files --repo $PWD/store --new-passphrase-file phrase --kit kit.tar $quietly
        rm -r web1 files; mkdir -m 755 files; echo new > files/notes; accounts anna=41002 bob=41001

        tar -xf kit.tar; on fresh kit open lifeboat-kit --passphrase-file phrase
        ends 1 on fresh setup $quietly; grep 'lacks most of the files in the last backup of web1' told
        ends 13 on fresh restore latest@web1:$PWD/files --in-place; grep files/notes told
        test $(cat files/notes) = new; test ! -e files/plan
        on fresh restore latest@web1:$PWD/files --in-place --overwrite never
        test $(cat files/notes) = new; test $(readers files) = 41002
        on fresh setup $quietly; on fresh restore latest@web1:$PWD/files --in-place; test $(cat files/notes) = old
        on fresh restore latest --target own 2> told; grep 'replaces is latest@web1' told"#,
    );
}
