//! A project started by real Compose is lost with its machine, and is restored and running on another.

use std::path::PathBuf;
use std::process::Command;

use crate::program::finish;
use crate::skip::{are_there, has_root, skip};
use crate::world::World;

/// The service `web` exits unless it sees all its data, so a successful start verifies the data.
const SCRIPT: &str = r#"
    mkdir shop outside photos notes; echo notes > notes/a
    echo GREETING=hello > outside/web.env
    cat > outside/more.yml <<END
services:
  db:
    image: localhost/databases
    command: [sh, /entry/postgres]
    environment: [POSTGRES_USER=clerk]
    network_mode: none
    container_name: db
    volumes: [rows:/var/lib/postgresql/data]
volumes: {rows: {}}
END
    cat > shop/compose.yml <<END
include: [../outside/more.yml]
services:
  web:
    image: localhost/databases
    command: [sh, -c, 'test \$\$GREETING = hello && test -n "\$\$KEY" && { test -e /new/here || cat /pages/a /photos/a /uploads/a; } && exec sleep 900']
    env_file: ../outside/web.env
    environment: ['MOOD=\${MOOD:-calm}', "KEY=it's\nlong"]
    network_mode: none
    container_name: web
    depends_on: [db]
    volumes: [/pages, photos:/photos, uploads:/uploads, ./new:/new]
volumes:
  uploads: {}
  photos: {driver_opts: {type: none, o: bind, device: $PWD/photos}}
END
    printf '%s\n' '[job.shop]' 'compose = "./shop"' "sources = ['$PWD/notes']" 'database = [{ name = "db", engine = "postgres", container = "db" }]' > lifeboat.toml
    export LIFEBOAT_CONFIG=$PWD/lifeboat.toml
    pg() { $runtime exec db psql -XAtq -U clerk "$@"; }
    spare() { $runtime run --rm --network none -v shop_spare:/spare localhost/databases sh -c "$1"; }
    seen() {
        pg -d shop -c 'TABLE orders'
        $runtime exec web sh -c 'cat /pages/a /photos/a /uploads/a /new/a; ls -ldn /pages /uploads | cut -d " " -f 1,3,4'
        spare 'cat /spare/a'; cat notes/a
    }

    start old; mkdir far; ln -s ../far shop/new; touch far/here; echo far > far/a
    docker-compose -f shop/compose.yml up -d
    $runtime volume create --label com.docker.compose.project=shop shop_spare; spare 'echo spare > /spare/a'
    $runtime exec web sh -c 'for one in pages photos uploads; do echo $one > /$one/a; done; chown 33:44 /pages /uploads; chmod 750 /uploads'
    rm shop/new/here
    for _ in $(seq 120); do pg -d postgres -c 'CREATE DATABASE shop' && break; sleep 1; done
    pg -d shop -c 'CREATE TABLE orders AS SELECT generate_series(1, 50)'
    seen > before
    $runtime stop -t 0 web; ends 0 $LB backup shop --tag stopped
    $LB ls latest --recursive | grep "^$PWD/photos/a\|photos/a"
    $runtime start web; ends 0 $LB backup shop

    ends 0 $LB drill; $LB drill show --format junit | grep project/start
    test $($runtime ps -aq | wc -l) = 2
    ends 0 $LB restore latest:$PWD/shop --in-place; grep 'anonymous volume at /pages of web' told

    stop; rm -r old shop outside photos notes far
    start new
    ends 0 $LB rescue --target / --confirm $(uname -n); cat told
    seen | diff before -
    test $($runtime volume ls -q | wc -l) = 5
    # A repeated rescue leaves the running project alone, and so does compose.
    ends 0 $LB rescue --target / --confirm $(uname -n)
    docker-compose -f shop/compose.yml up -d
    seen | diff before -

    # A value that only the shell had is missed.
    MOOD=glad docker-compose -f shop/compose.yml up -d -t 0; ends 0 $LB backup shop
    $runtime stop -t 0 web
    ends 3 $LB rescue --target / --replace --confirm $(uname -n); grep 'web now has other values of MOOD' told

    # A service that cannot start from its backup fails the drill.
    mv photos/a photos/b; ends 0 $LB backup shop
    ends 3 $LB drill; grep 'web does not stay up' told
"#;

/// No project creates a network that several projects share, for example with a reverse proxy.
const SHARED_NETWORK: &str = r#"
    mkdir site
    cat > site/compose.yml <<END
services:
  web: {image: localhost/databases, command: [sleep, '900'], container_name: web, networks: [default, proxy]}
networks: {proxy: {external: true}}
END
    printf '%s\n' '[job.site]' 'compose = "./site"' > lifeboat.toml; export LIFEBOAT_CONFIG=$PWD/lifeboat.toml
    seen() { docker network inspect --format '{{.Internal}} {{.IPAM.Config}} {{len .Containers}}' proxy; }
    start old
    docker network create --internal --subnet 10.7.0.0/24 --gateway 10.7.0.9 proxy
    docker-compose -f site/compose.yml up -d; seen > before
    ends 0 $LB backup site
    stop; rm -r old site
    for link in $(ip -o link | grep -o 'br-[0-9a-f]*' | sort -u); do ip link delete $link; done
    start new
    ends 0 $LB rescue --target / --confirm $(uname -n)
    seen | diff before -
"#;

/// The project is reached through a symlink. It counts as restored only if the service is healthy on its original
/// volume.
const CHANGED: &str = r#"
    mkdir release; ln -s release site
    cat > site/compose.yml <<END
services:
  web:
    image: localhost/databases
    command: [sleep, '900']
    container_name: web
    network_mode: none
    volumes: ['old:/data']
    healthcheck: {test: [CMD, cat, /data/a], interval: 1s, retries: 2}
volumes: {old: {}, new: {}}
END
    printf '%s\n' '[job.site]' 'compose = "./site"' > lifeboat.toml; export LIFEBOAT_CONFIG=$PWD/lifeboat.toml
    lose() { ends 0 $LB backup site; test $(grep -c 'only the link' told) = 0; stop; rm -r $store site release; start $1; }
    back() { ends $1 $LB rescue --target / --confirm $(uname -n); }
    start first; docker-compose -f $PWD/site/compose.yml up -d
    lose second; back 3; grep 'web fails its health check' told
    $runtime exec web sh -c 'echo a > /data/a'; lose third; back 0
    echo 'services: {gone: {image: localhost/databases, command: [sleep, "900"], network_mode: none}}' > more.yml
    docker-compose -f $PWD/site/compose.yml -f more.yml up -d gone; rm more.yml
    lose fourth; back 3; grep 'no compose file defines its service' told; $runtime exec web cat /data/a
    sed -i "s#sleep, '900'#sh, -c, exit#" site/compose.yml; lose fifth; back 3; grep 'web does not stay up' told
    sed -i s#old:/#new:/# site/compose.yml; lose sixth; back 3; grep 'web had the volume site_old at /data' told
"#;

pub fn play(runtime: &str, script: &str) {
    if !has_root() || !are_there(&["podman", "runc", "pg_ctlcluster", "mariadbd", "unshare", "ip", "pgrep"]) {
        return;
    }
    let Some(tools) = std::env::var_os("LIFEBOAT_TEST_DOCKER").map(PathBuf::from) else {
        return skip("LIFEBOAT_TEST_DOCKER does not name a directory with Docker and compose; see .ci/run");
    };
    let Some(new_tools) = std::env::var_os("LIFEBOAT_TEST_NEW_DOCKER") else {
        return skip("LIFEBOAT_TEST_NEW_DOCKER does not name a directory with Docker 28; see .ci/tools.sh");
    };
    let world = World::new();
    let program = world.command(&[]);
    let script = format!("ip link set lo up\n{}\nset -x\n{script}", include_str!("../support/compose.sh"));
    let mut shell = Command::new("unshare");
    shell.args(["--mount", "--net", "--uts", "sh", "-c", &script]).current_dir(world.path("")).env_clear();
    shell.envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
    shell.env("LB", program.get_program()).env("PATH", "/usr/bin:/usr/sbin:/bin");
    shell.env("IMAGE", concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/container-image"));
    shell.env("RUNTIME", runtime).env("TOOLS", tools).env("NEW_TOOLS", new_tools);
    let run = finish(shell);
    assert_eq!(run.status, Some(0), "{}\n{}", run.stdout, run.stderr);
}

#[test]
#[ignore = "system"]
fn on_podman_a_project_is_restored_and_running_with_every_kind_of_volume() {
    play("podman", SCRIPT);
}

#[test]
#[ignore = "system"]
fn on_docker_a_project_is_restored_and_running() {
    play("docker", SCRIPT);
}

#[test]
#[ignore = "system"]
fn a_project_does_not_count_as_restored_if_it_is_unhealthy_or_on_another_volume() {
    play("podman", CHANGED);
}

#[test]
#[ignore = "system"]
fn an_external_network_is_recreated_as_it_was() {
    play("docker", SHARED_NETWORK);
}

#[test]
#[ignore = "system"]
fn a_project_is_restored_through_the_docker_client_on_the_podman_socket() {
    play("podman-socket", SCRIPT);
}
