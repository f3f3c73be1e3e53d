//! Thirty hosts, of which one dies, one fails, one never starts and one is retired. Every channel and monitor must
//! report exactly the first three.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::Value;

use super::{ADMIN, Fleet};
use crate::monitors::{Server, free_port, get, receive_zabbix_request};
use crate::notify::{mail_python, mail_server, mails};
use crate::skip::are_there;
use crate::world::wait_for;

const DEAD: &str = "node07";
const FAILING: &str = "node13";
const UNSTARTED: &str = "node21";
const RETIRED: &str = "node28";

fn hosts() -> impl Iterator<Item = String> {
    (1..=30).map(|number| format!("node{number:02}"))
}

/// The hosts that `text` mentions.
fn hosts_mentioned(text: &str) -> BTreeSet<String> {
    hosts().filter(|host| text.contains(host)).collect()
}

/// Simulates nine days since all hosts joined. Every third host is weekly, and last ran five days ago.
fn simulate_history(fleet: &Fleet) {
    for (number, host) in hosts().enumerate() {
        fleet.ends(ADMIN, "-10d", &format!("host add {host}"), 0);
        if host == UNSTARTED {
            continue;
        }
        fleet.machine(&host);
        fleet.ends(&host, "-9d", &format!("setup --join ../admin/{host}.join data --schedule never"), 0);
        let (rpo, last) = if number % 3 == 1 { ("8d", "-5d") } else { ("26h", "-3h") };
        let file = fleet.path(&host, "lifeboat.toml");
        fs::write(&file, format!("{}rpo = '{rpo}'\n", fs::read_to_string(&file).unwrap())).unwrap();
        fleet.ends(&host, if host == DEAD || host == RETIRED { "-8d" } else { last }, "backup files", 0);
    }
    fleet.ends(ADMIN, "-7d", &format!("host retire {RETIRED}"), 0);
    let file = fleet.path(FAILING, "lifeboat.toml");
    let hook = "[job.files.hooks]\nbefore = ['exit 42']\n";
    fs::write(&file, fs::read_to_string(&file).unwrap() + hook).unwrap();
    fleet.ends(FAILING, "-1h", "backup files", 1);
}

/// The alerts of a real Prometheus with the shipped rules, once it has evaluated the metrics of `admin`.
fn alerts(fleet: &Fleet) -> String {
    let rules = fleet.ends(ADMIN, "+0d", "monitor prometheus --rules", 0).stdout;
    fs::write(fleet.world.path("rules.yml"), rules).unwrap();
    // Without `faketime`, which would not pass the signal on.
    let mut serve = fleet.world.sandbox.command(&["monitor", "prometheus", "--listen", "127.0.0.1:0"]);
    serve.envs(fleet.command(ADMIN, "+0d", "").get_envs().map(|(name, value)| (name, value.unwrap())));
    let mut served = Server(serve.stderr(Stdio::piped()).spawn().unwrap());
    let mut line = String::new();
    BufReader::new(served.0.stderr.take().unwrap()).read_line(&mut line).unwrap();
    let address = line.trim().rsplit_once("http://").unwrap().1.trim_end_matches("/metrics");
    let config = format!(
        "global: {{scrape_interval: 3s, evaluation_interval: 1s}}\nrule_files: [rules.yml]\n\
         scrape_configs: [{{job_name: lifeboat, static_configs: [{{targets: ['{address}']}}]}}]\n"
    );
    fs::write(fleet.world.path("prometheus.yml"), config).unwrap();
    let (port, mut command) = (free_port(), Command::new("prometheus"));
    command.current_dir(fleet.world.path("")).stdout(Stdio::null()).stderr(Stdio::null());
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
    let _prometheus = Server(command.arg(format!("--web.listen-address=127.0.0.1:{port}")).spawn().unwrap());
    wait_for("three alerts", Duration::from_secs(120), || {
        hosts_mentioned(&get(port, "/api/v1/alerts")).len() >= 3
    });
    get(port, "/api/v1/alerts")
}

/// The problems in the document that Zabbix receives.
fn zabbix(fleet: &Fleet) -> String {
    let trapper = TcpListener::bind("127.0.0.1:0").unwrap();
    let line = format!("monitor zabbix --server {}", trapper.local_addr().unwrap());
    let mut sender = fleet.command(ADMIN, "+0d", &line).spawn().unwrap();
    let sent = receive_zabbix_request(&trapper, "processed: 1; failed: 0; total: 1").1;
    assert!(sender.wait().unwrap().success());
    let status: Value = serde_json::from_str(sent["data"][0]["value"].as_str().unwrap()).unwrap();
    // What the template's triggers look at.
    let hosts = status["hosts"].as_array().unwrap().iter().filter(|host| host["level"] != 0);
    let triggered: String = hosts.map(|host| host["host"].to_string()).collect();
    assert_eq!(hosts_mentioned(&triggered), hosts_mentioned(&status["problems"].to_string()));
    triggered
}

#[test]
#[ignore = "system"]
fn of_thirty_hosts_mail_prometheus_nagios_and_zabbix_report_exactly_the_three_with_problems() {
    let (Some(python), true) = (mail_python(), are_there(&["prometheus"])) else { return };
    let Some(fleet) = Fleet::new("") else { return };
    let (_server, port) = mail_server(&fleet.world, &python, "starttls", "ok");
    fs::write(fleet.path(ADMIN, "password"), "hush\n").unwrap();
    let config = format!(
        "[fleet.all]\nretention = {{ keep_daily = 7 }}\n[[notify.rule]]\nto = ['anna']\n\
         [contact.anna]\nemail = 'anna@example.com'\nchannels = ['mail']\n\
         [channel.mail]\ntype = 'email'\nserver = '127.0.0.1:{port}'\ntls = 'starttls'\n\
         ca_file = '../certificate.pem'\nuser = 'lifeboat'\npassword = 'file:password'\nfrom = 'l@example.com'\n"
    );
    fleet.configure(ADMIN, &config);
    simulate_history(&fleet);
    let troubled = BTreeSet::from([DEAD, FAILING, UNSTARTED].map(String::from));

    fleet.ends(ADMIN, "+0d", "schedule run watch", 5);
    fleet.ends(ADMIN, "+0d", "schedule run watch", 5);
    let sent = mails(&fleet.world);
    assert_eq!((hosts_mentioned(&sent.concat()), sent.len()), (troubled.clone(), 3), "{sent:#?}");
    assert!(sent.iter().any(|mail| mail.contains(FAILING) && mail.contains("42")), "{sent:#?}");

    let nagios = fleet.ends(ADMIN, "+0d", "monitor nagios", 2).stdout;
    assert_eq!(hosts_mentioned(nagios.split('|').next().unwrap()), troubled, "{nagios}");
    let alerts = alerts(&fleet);
    assert_eq!(hosts_mentioned(&alerts), troubled, "{alerts}");
    assert_eq!(hosts_mentioned(&zabbix(&fleet)), troubled);

    // Each alarm is resolved, however its cause goes away.
    fleet.ends(ADMIN, "+0d", &format!("host retire {DEAD}"), 0);
    fleet.machine(UNSTARTED);
    fleet.ends(UNSTARTED, "+0d", &format!("setup --join ../admin/{UNSTARTED}.join data --schedule never"), 0);
    let file = fleet.path(FAILING, "lifeboat.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("exit 42", "true")).unwrap();
    fleet.ends(FAILING, "+0d", "backup files", 0);
    fleet.ends(ADMIN, "+0d", "schedule run watch", 0);
    fleet.ends(ADMIN, "+0d", "monitor nagios", 0);
    let sent = mails(&fleet.world);
    assert_eq!((hosts_mentioned(&sent[3..].concat()), sent.len()), (troubled, 6), "{sent:#?}");
}
