//! Status reporting to people and to monitors, with real Prometheus and Nagios on loopback.

use std::fs;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

pub use crate::ports::free_port;
use crate::program::{Run, finish};
use crate::skip::are_there;
use crate::world::{World, wait_for};

/// Two jobs of which `home` exists, and the objectives.
fn world(objectives: &str) -> World {
    let world = World::new();
    fs::create_dir(world.path("home")).unwrap();
    (0..200).for_each(|number| fs::write(world.path(format!("home/{number}")), "old").unwrap());
    let config = format!(
        "[objectives]\n{objectives}\n[defaults]\nhost = 'web1'\n[repository.main]\nurl = '{}'\n\
         [job.home]\nsources = '{}'\n",
        world.path("repo").display(),
        world.path("home").display()
    );
    fs::write(world.path("lifeboat.toml"), config).unwrap();
    world
}

fn command(world: &World, words: &[&str]) -> Command {
    let mut command = world.command(words);
    command.env("LIFEBOAT_CONFIG", world.path("lifeboat.toml")).env("LIFEBOAT_REPO", "main");
    command
}

fn run(world: &World, words: &[&str]) -> Run {
    finish(command(world, words))
}

/// Kills a server that a test started, when dropped.
pub struct Server(pub Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.0), Signal::TERM);
        let _ = self.0.wait();
    }
}

/// The response body for `path` from a server on loopback. Empty if the server does not respond.
pub fn get(port: u16, path: &str) -> String {
    let Ok(mut stream) = TcpStream::connect(("127.0.0.1", port)) else { return String::new() };
    stream.write_all(format!("GET {path} HTTP/1.0\r\nhost: localhost\r\n\r\n").as_bytes()).unwrap();
    let mut answer = String::new();
    let _ = stream.read_to_string(&mut answer);
    answer.split_once("\r\n\r\n").map(|(_, body)| body.to_owned()).unwrap_or_default()
}

#[test]
fn status_lists_each_problem_with_its_command_without_the_repository() {
    let world = world("rpo = '1d'\ncheck_every = '7d'");
    let before = run(&world, &["status"]);
    assert_eq!(before.status, Some(5), "{before:?}");
    assert!(
        before.stdout.contains("home: there is no backup yet; the limit is 24 h\n    lifeboat backup home\n")
    );
    assert_eq!(run(&world, &["backup", "home"]).status, Some(0));
    // `status` works while the repository is unavailable, and the next backup fails.
    fs::rename(world.path("repo"), world.path("away")).unwrap();
    assert_eq!(run(&world, &["backup", "home"]).status, Some(10));
    let after = run(&world, &["status"]);
    assert_eq!(after.status, Some(0), "{after:?}");
    assert!(
        after.stdout.contains("the items above still need attention.\nFrom this machine's records alone"),
        "{after:?}"
    );
    assert!(after.stdout.contains("home: the last backup,"), "{after:?}");
    assert!(after.stdout.lines().all(|line| line.chars().count() <= 80), "{}", after.stdout);
    // Without local records, the status comes from the repository.
    fs::rename(world.path("away"), world.path("repo")).unwrap();
    fs::remove_dir_all(world.path("state/records")).unwrap();
    assert_eq!(run(&world, &["status"]).status, Some(5));
    assert_eq!(run(&world, &["status", "--refresh"]).status, Some(0));
}

#[test]
fn the_page_is_self_contained_and_shows_every_job() {
    let world = world("rpo = '1d'");
    assert_eq!(run(&world, &["backup", "home"]).status, Some(0));
    let page = run(&world, &["status", "--html"]).stdout;
    assert!(
        page.starts_with("<!DOCTYPE html>")
            && page.contains("A year of home")
            && page.contains("1 of 1 good")
    );
    assert!(
        !["http://", "https://", "<script", "<link", "src="].iter().any(|word| page.contains(word)),
        "{page}"
    );
}

#[test]
#[ignore = "system"]
fn prometheus_scrapes_the_metrics_and_fires_backup_overdue() {
    if !are_there(&["prometheus", "promtool"]) {
        return;
    }
    let world = world("rpo = '1s'");
    assert_eq!(run(&world, &["backup", "home"]).status, Some(0));
    fs::write(world.path("lifeboat.yml"), run(&world, &["monitor", "prometheus", "--rules"]).stdout).unwrap();
    fs::write(world.path("test.yml"), include_str!("monitors-rules.yml")).unwrap();
    let tool = |words: &[&str]| {
        let mut command = Command::new("promtool");
        command.args(words).current_dir(world.sandbox.home.path());
        finish(command)
    };
    for words in [&["check", "rules", "lifeboat.yml"][..], &["test", "rules", "test.yml"]] {
        let tested = tool(words);
        assert_eq!(tested.status, Some(0), "{tested:?}");
    }
    let mut served = command(&world, &["monitor", "prometheus", "--listen", "127.0.0.1:0"]);
    let mut served = Server(served.stderr(Stdio::piped()).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(served.0.stderr.take().unwrap()).read_line(&mut line).unwrap();
    let address =
        line.trim().strip_prefix("metrics are served at http://").unwrap().trim_end_matches("/metrics");
    let config = format!(
        "global: {{scrape_interval: 1s, evaluation_interval: 1s}}\nrule_files: [lifeboat.yml]\n\
         scrape_configs: [{{job_name: lifeboat, static_configs: [{{targets: ['{address}']}}]}}]\n"
    );
    fs::write(world.path("prometheus.yml"), config).unwrap();
    let port = free_port();
    let mut command = Command::new("prometheus");
    command.current_dir(world.sandbox.home.path()).stdout(Stdio::null()).stderr(Stdio::null());
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
    let _prometheus = Server(command.arg(format!("--web.listen-address=127.0.0.1:{port}")).spawn().unwrap());
    wait_for("the alert", Duration::from_secs(60), || {
        let answer: Value = serde_json::from_str(&get(port, "/api/v1/alerts")).unwrap_or_default();
        let alerts = answer["data"]["alerts"].as_array().cloned().unwrap_or_default();
        alerts.iter().any(|alert| {
            let labels = &alert["labels"];
            alert["state"] == "firing"
                && labels["alertname"] == "BackupOverdue"
                && labels["job_name"] == "home"
        })
    });
}

#[test]
#[ignore = "system"]
fn nagios_runs_the_check_and_understands_its_output() {
    let world = world("rpo = '1d'");
    let check = |words: &[&str]| run(&world, &[&["monitor", "nagios"], words].concat());
    let never = check(&[]);
    assert_eq!(never.status, Some(2), "{never:?}");
    assert_eq!(run(&world, &["backup", "home"]).status, Some(0));
    let good = check(&["home", "-w", "24h", "-c", "48h"]);
    assert_eq!(good.status, Some(0), "{good:?}");
    assert!(good.stdout.starts_with("LIFEBOAT OK - home backed up") && good.stdout.lines().count() == 1);
    assert!(good.stdout.contains("s;86400;172800;0 'home size'=600B;;;0"), "{good:?}");
    assert_eq!(check(&["nothing"]).status, Some(3));
    wait_for("a warning", Duration::from_secs(20), || check(&["-w", "0s"]).status == Some(1));
    if !are_there(&["nagios4"]) {
        return;
    }
    let directory = world.sandbox.home.path().display().to_string();
    let variables: String = command(&world, &[])
        .get_envs()
        .filter_map(|(name, value)| Some(format!("{}={} ", name.to_str()?, value?.to_str()?)))
        .collect();
    let program = env!("CARGO_BIN_EXE_lifeboat");
    let fill = |text: &str| {
        let text = text.replace("DIRECTORY", &directory).replace("VARIABLES", variables.trim());
        text.replace("PROGRAM", program)
    };
    fs::write(world.path("nagios.cfg"), fill(NAGIOS)).unwrap();
    fs::write(world.path("objects.cfg"), fill(NAGIOS_OBJECTS)).unwrap();
    let mut nagios = Command::new("nagios4");
    nagios.arg(world.path("nagios.cfg")).stdout(Stdio::null()).stderr(Stdio::null());
    let _nagios = Server(nagios.spawn().unwrap());
    let status = || fs::read_to_string(world.path("status.dat")).unwrap_or_default();
    wait_for("the check by Nagios", Duration::from_secs(60), || {
        status().contains("plugin_output=LIFEBOAT OK - home backed up")
    });
    assert!(status().contains("performance_data='home age'="), "{}", status());
}

/// Responds to one sender as a Zabbix server does, and returns the header and the document received.
pub fn receive_zabbix_request(trapper: &TcpListener, info: &str) -> (Vec<u8>, Value) {
    let (mut stream, _) = trapper.accept().unwrap();
    let mut header = [0; 13];
    stream.read_exact(&mut header).unwrap();
    let length = u32::from_le_bytes(header[5..9].try_into().unwrap());
    let mut body = vec![0; length as usize];
    stream.read_exact(&mut body).unwrap();
    let answer = format!(r#"{{"response":"success","info":"{info}"}}"#);
    let length = u64::try_from(answer.len()).unwrap().to_le_bytes();
    stream.write_all(&[b"ZBXD\x01", &length[..], answer.as_bytes()].concat()).unwrap();
    (header[..5].to_vec(), serde_json::from_slice(&body).unwrap())
}

#[test]
#[ignore = "system"]
fn zabbix_gets_the_same_data_as_from_zabbix_sender_and_both_understand_its_response() {
    if !are_there(&["zabbix_sender"]) {
        return;
    }
    let world = world("rpo = '1d'");
    assert_eq!(run(&world, &["backup", "home"]).status, Some(0));
    let document = run(&world, &["status", "--json"]).stdout;
    // Listen only on IPv4, even if `localhost` has other addresses.
    let trapper = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = trapper.local_addr().unwrap().port().to_string();
    let taken = "processed: 1; failed: 0; total: 1; seconds spent: 0.000055";
    let left = "processed: 0; failed: 1; total: 1; seconds spent: 0.000023";
    for (info, is_taken) in [(taken, true), (left, false)] {
        let mut theirs = Command::new("zabbix_sender");
        theirs.args(["-z", "127.0.0.1", "-p", &port, "-s", "web1", "-k", "lifeboat.status", "-o", &document]);
        let theirs = theirs.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        let expected = receive_zabbix_request(&trapper, info);
        assert_eq!(theirs.wait_with_output().unwrap().status.success(), is_taken);
        let ours = ["monitor", "zabbix", "--server", &format!("localhost:{port}"), "--host", "web1"];
        let ours = command(&world, &ours).stderr(Stdio::null()).spawn().unwrap();
        let sent = receive_zabbix_request(&trapper, info);
        assert_eq!(ours.wait_with_output().unwrap().status.success(), is_taken);
        assert_eq!(sent.0, expected.0);
        let parts = |document: &Value| {
            let data = &document["data"][0];
            let status: Value = serde_json::from_str(data["value"].as_str().unwrap()).unwrap();
            (document["request"].clone(), data["host"].clone(), data["key"].clone(), status["schema"].clone())
        };
        assert_eq!(parts(&sent.1), parts(&expected.1));
    }
}

const NAGIOS: &str = "\
log_file=DIRECTORY/nagios.log
cfg_file=DIRECTORY/objects.cfg
object_cache_file=DIRECTORY/objects.cache
status_file=DIRECTORY/status.dat
status_update_interval=1
nagios_user=root
nagios_group=root
command_file=DIRECTORY/nagios.cmd
lock_file=DIRECTORY/nagios.lock
temp_file=DIRECTORY/nagios.tmp
temp_path=DIRECTORY
check_result_path=DIRECTORY
state_retention_file=DIRECTORY/retention.dat
query_socket=DIRECTORY/nagios.qh
interval_length=1
check_for_updates=0
use_syslog=0
";

const NAGIOS_OBJECTS: &str = "\
define command {
 command_name lifeboat
 command_line /usr/bin/env -i VARIABLES PROGRAM monitor nagios $ARG1$ -w 24h -c 48h
}
define timeperiod {
 timeperiod_name never
 alias never
}
define contact {
 contact_name nobody
 host_notification_period never
 service_notification_period never
 host_notification_commands lifeboat
 service_notification_commands lifeboat
}
define host {
 host_name web1
 address 127.0.0.1
 max_check_attempts 1
 contacts nobody
}
define service {
 host_name web1
 service_description Backups
 check_command lifeboat!home
 max_check_attempts 1
 check_interval 2
 retry_interval 1
 contacts nobody
}
";
