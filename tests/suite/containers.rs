//! Databases in podman containers, and running servers whose files are inside a source. The oracle is the server's
//! query results before the backup and after the recovery.

use std::fs;
use std::process::Command;

use crate::databases::{PG_PROGRAMS, pg_new};
use crate::program::finish;
use crate::skip::{are_there, skip};
use crate::world::World;

/// Sets up a private podman, and defines `up`, which starts a project as `docker compose up` would.
const PROJECT: &str = r#"
    set -eu
    cat > containers.conf <<END
[containers]
default_ulimits = ["nofile=1024:1024", "nproc=1024:1024"]
netns = "none"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "none"
lock_type = "file"
tmp_dir = "$PWD/pod/tmp"
END
    printf '[storage]\ndriver = "overlay"\ngraphroot = "%s"\nrunroot = "%s"\n' $PWD/pod/graph $PWD/pod/run > storage.conf
    export CONTAINERS_CONF=$PWD/containers.conf CONTAINERS_STORAGE_CONF=$PWD/storage.conf DOCKER_HOST=unix://$PWD/none
    trap 'podman rm -a -f -t 0 > /dev/null; umount pod/graph/overlay 2> /dev/null || true' EXIT
    "$IMAGE" > /dev/null
    ends() {
        wanted=$1; shift; status=0; "$@" > out 2>&1 || status=$?
        [ $status = $wanted ] || { echo "$*: $status, not $wanted"; cat out; exit 1; }
    }
    pg() { podman exec db psql -XAtq -U clerk "$@"; }
    maria() { podman exec -e MYSQL_PWD=sesame maria mariadb -NBe "$1"; }
    up() {
        run="podman run -d --label com.docker.compose.project=shop --label com.docker.compose.project.working_dir=$PWD/shop"
        mkdir -p shop/maria
        $run --name db -e POSTGRES_USER=clerk -v rows:/var/lib/postgresql/data -v uploads:/uploads \
            -v /proc:/host/proc:ro localhost/databases sh /entry/postgres
        $run --name maria -e MARIADB_ROOT_PASSWORD=sesame -v $PWD/shop/maria:/var/lib/mysql localhost/databases sh /entry/mariadb
        tries=0
        until { pg -d postgres -c 'SELECT 1' && maria 'SELECT 1'; } > /dev/null 2>&1; do
            tries=$((tries + 1)); [ $tries -lt 600 ] || { podman logs db; podman logs maria; exit 1; }; sleep 0.3
        done
    }
    contents() { pg -d shop -c 'TABLE orders'; maria 'SELECT * FROM shop.orders'; podman exec db cat /uploads/a; cat shop/compose.yml; }
    cat > lifeboat.toml <<END
[job.shop]
compose = "./shop"
database = [
  { name = "db", engine = "postgres", container = "db" },
  { name = "maria", engine = "mariadb", container = "maria" },
]
END
    export LIFEBOAT_CONFIG=$PWD/lifeboat.toml
    set -x
"#;

#[test]
#[ignore = "system"]
fn a_compose_project_is_backed_up_drilled_lost_and_recovered() {
    if !rustix::process::geteuid().is_root() {
        return skip("containers need root");
    }
    if !are_there(&["podman", "runc", "pg_ctlcluster", "mariadbd"]) {
        return;
    }
    let script = r#"
        mkdir shop; echo 'services: {}' > shop/compose.yml
        ends 1 $LB backup shop; grep 'compose project' out
        up
        pg -d postgres -c 'CREATE DATABASE shop'
        pg -d shop -c "CREATE TABLE orders AS SELECT n, md5(n::text) FROM generate_series(1, 500) n"
        maria 'CREATE DATABASE shop; CREATE TABLE shop.orders (n INT PRIMARY KEY, t TEXT); INSERT INTO shop.orders VALUES (1, "one")'
        podman exec db sh -c 'echo picture > /uploads/a'
        contents > before

        ends 0 $LB backup shop; if grep 'was running' out; then exit 1; fi
        $LB ls latest --recursive > listed; grep uploads/_data/a listed
        if grep -e PG_VERSION -e ibdata1 -e ^/proc listed; then exit 1; fi
        ends 0 $LB database restore latest maria --replace --dry-run; grep 'podman exec -i' out
        if grep sesame out; then exit 1; fi

        # Without compose, a drill can only load the dumps. It starts containers of its own, and leaves none behind.
        ends 3 $LB drill; grep 'compose is not installed' out; grep '2 database dumps' out
        test $(podman ps -aq | wc -l) = 2
        $LB plan init latest > /dev/null

        podman rm -a -f -t 0; podman volume rm -a -f; rm -r shop
        ends 0 $LB restore latest:$PWD --in-place
        ends 1 $LB database restore latest db; grep 'container' out
        up
        ends 0 $LB database restore latest db --replace
        ends 0 $LB database restore latest maria --replace
        contents | diff before -
    "#;
    run_script(script);
}

#[test]
#[ignore = "system"]
fn a_cluster_in_a_container_is_recovered_to_a_point_in_time() {
    if !rustix::process::geteuid().is_root() {
        return skip("containers need root");
    }
    if !are_there(&["podman", "runc", "pg_ctlcluster", "mariadbd"]) {
        return;
    }
    let script = r#"
        printf '[[job.j.database]]\nname = "db"\nengine = "postgres"\ncontainer = "db"\npoint_in_time = "1d"\n' > lifeboat.toml
        ask() { pg -d postgres -c "$1"; }
        wait_for() { tries=0; until "$@" > /dev/null 2>&1; do tries=$((tries + 1)); [ $tries -lt 300 ]; sleep 0.2; done; }
        start() {
            podman run -d --name db -e POSTGRES_USER=clerk -v rows:/var/lib/postgresql/data -v $PWD/cold:/cold "$@" \
                localhost/databases sh /entry/postgres
            wait_for ask 'SELECT 1'
        }
        install -d -o postgres cold
        start
        ends 2 $LB wal setup --apply; grep 'recreate the container' out
        podman rm -f -t 5 db; start -v $PWD/repo:/backups
        ends 1 $LB wal setup --apply; sh -c "$(sed -n 's/.*write to the repository: //p' out)"
        ends 13 $LB wal setup --apply
        podman restart -t 1 db; wait_for ask 'SELECT 1'
        ends 0 $LB wal setup
        if podman exec db grep -rl signing_seed /var/lib/postgresql/data; then exit 1; fi
        # A new container lacks the archiver, and gets it back with the same key.
        $LB key list > keys
        podman rm -f -t 5 db; start -v $PWD/repo:/backups
        ends 0 $LB wal archive j; ends 0 $LB wal setup
        ends 0 $LB backup j
        $LB key list | diff keys -
        ask "CREATE TABLESPACE cold LOCATION '/cold'"
        ask 'CREATE TABLE t TABLESPACE cold AS SELECT 1 AS n'
        moment=$(ask 'SELECT clock_timestamp()')
        ask 'INSERT INTO t VALUES (2)'
        ends 0 $LB wal setup
        ends 0 $LB drill

        ends 0 $LB database restore db --at "$moment" --to copy
        copy=$(sh -c "$(sed -n 's/^start it with: //p' out)")
        wait_for podman exec $copy psql -U clerk postgres -c ''
        test "$(podman exec $copy psql -XAtq -U clerk postgres -c 'TABLE t')" = 1

        ends 1 $LB database restore db --at "$moment" --replace; grep 'a server is running' out
        podman stop -t 1 db
        ends 0 $LB database restore db --at "$moment" --replace
        sh -c "$(sed -n 's/^start it with: //p' out)"; wait_for ask 'SELECT 1'
        test "$(ask 'TABLE t')" = 1
        ends 0 $LB backup j
    "#;
    run_script(script);
}

/// Runs `script` after `PROJECT`.
fn run_script(script: &str) {
    let world = World::new();
    let program = world.command(&[]);
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!("{PROJECT}{script}")]).current_dir(world.path("")).env_clear();
    shell.envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("LB", program.get_program()).env("PATH", "/usr/bin:/usr/sbin:/bin");
    shell.env("IMAGE", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/container-image"));
    let run = finish(shell);
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}

#[test]
#[ignore = "system"]
fn a_server_running_inside_a_source_is_reported_until_it_is_dumped() {
    if !are_there(PG_PROGRAMS) {
        return;
    }
    let world = World::new();
    let _server = pg_new(&world.path("source"));
    let data = world.path("source/data").display().to_string();
    let said = |words: &[&str]| {
        let run = world.run(words);
        // The server may write to a file while it is read.
        assert!(matches!(run.status, Some(0 | 3)), "{run:?}");
        run.stdout + &run.stderr
    };
    assert!(
        said(&["backup", "source"]).contains(&format!("{data}: these files were copied while PostgreSQL"))
    );
    said(&["drill"]);
    assert!(said(&["drill", "show"]).contains("no dump for it"));
    let setup =
        ["setup", "source", "--notify", "nobody", "--schedule", "never", "--no-kit", "--yes", "--config"];
    let text = said(&[&setup[..], &["dumps.toml"]].concat());
    assert!(!text.contains("was running"), "{text}");
    assert!(fs::read_to_string(world.path("dumps.toml")).unwrap().contains("engine = \"postgres\""));
    assert!(said(&["ls", "latest:/.lifeboat/databases/postgres"]).contains("globals.sql"));
}
