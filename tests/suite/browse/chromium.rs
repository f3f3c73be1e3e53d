//! A real browser, with scripts turned off, driven through WebDriver.

use std::ffi::OsStr;
use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};

use chrono::{Datelike as _, Days, Utc, Weekday};
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::{Value, json};

use super::client::{LIMIT, Portal, backup, request, unpack};
use super::histories::NAMES;
use crate::skip;
use crate::world::{World, files_below, noise, wait_for};

const TAB: &str = "\u{e004}";
const ENTER: &str = "\u{e007}";

struct Browser {
    driver: Child,
    address: String,
    session: String,
    downloads: PathBuf,
}

impl Browser {
    fn start(world: &World) -> Self {
        let mut command = Command::new("chromedriver");
        command
            .arg("--port=0")
            .env_clear()
            .env("PATH", "/usr/bin:/bin")
            .env("HOME", world.path(""))
            .env("TMPDIR", world.path(""));
        let driver = command.process_group(0).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        let mut browser = Self {
            driver,
            address: String::new(),
            session: "/session".into(),
            downloads: world.path("downloads"),
        };
        let mut lines = BufReader::new(browser.driver.stdout.as_mut().unwrap()).lines().map(Result::unwrap);
        let port = lines.find_map(|line| Some(line.split_once("successfully on port ")?.1.replace('.', "")));
        browser.address = format!("127.0.0.1:{}", port.unwrap());
        let options = json!({
            "args": ["--headless", "--no-sandbox", "--disable-gpu", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
            "prefs": {"download.default_directory": browser.downloads, "profile.managed_default_content_settings.javascript": 2},
        });
        let wanted = json!({"goog:chromeOptions": options, "timeouts": {"implicit": 60_000}});
        let made = browser.post("", json!({"capabilities": {"alwaysMatch": wanted}}));
        browser.session = format!("/session/{}", made["sessionId"].as_str().unwrap());
        browser
    }

    fn post(&self, path: &str, body: Value) -> Value {
        let head = format!("POST {}{path} HTTP/1.1\r\nHost: {}", self.session, self.address);
        let reply = request(&self.address, &head, &body.to_string());
        let (status, text) = (reply.status, reply.text());
        assert_eq!(status, 200, "{path} {body}: {text}");
        serde_json::from_str::<Value>(&text).unwrap()["value"].take()
    }

    /// Evaluates `expression`. WebDriver scripts run even though page scripts are disabled.
    fn value(&self, expression: &str, arguments: &[&Value]) -> Value {
        self.post("/execute/sync", json!({"script": format!("return {expression}"), "args": arguments}))
    }

    /// Waits for an element, and checks that its page has its style and fits both screens.
    fn find(&self, xpath: &str) -> Value {
        let element = self.post("/element", json!({"using": "xpath", "value": xpath}));
        for width in [400, 1100] {
            let screen = json!({"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": false});
            self.post(
                "/goog/cdp/execute",
                json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": screen}),
            );
            wait_for("the new width", LIMIT, || self.value("innerWidth", &[]) == width);
            let facts = "[document.documentElement.scrollWidth <= innerWidth, getComputedStyle(document.body).margin]";
            assert_eq!(self.value(facts, &[]), json!([true, "0px"]), "{xpath} at {width} px");
        }
        element
    }

    fn click(&self, xpath: &str) {
        let element = self.find(xpath);
        let id = element.as_object().unwrap().values().next().unwrap().as_str().unwrap();
        self.post(&format!("/element/{id}/click"), json!({}));
    }

    fn press(&self, keys: &str) {
        let actions: Vec<Value> = keys
            .chars()
            .flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})))
            .collect();
        self.post("/actions", json!({"actions": [{"type": "key", "id": "keys", "actions": actions}]}));
    }

    fn tab_to_and_press(&self, xpath: &str, keys: &str) {
        let element = self.find(xpath);
        let is_reached = (0..100).any(|_| {
            self.press(TAB);
            self.value("document.activeElement === arguments[0]", &[&element]) == true
        });
        assert!(is_reached, "{xpath}");
        self.press(keys);
    }

    fn downloaded(&self, name: &str) -> Vec<u8> {
        let path = self.downloads.join(name);
        wait_for(name, LIMIT, || path.metadata().is_ok_and(|file| file.len() > 0));
        fs::read(path).unwrap()
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        let _ = kill_process_group(Pid::from_child(&self.driver), Signal::KILL);
        let _ = self.driver.wait();
    }
}

#[test]
#[ignore = "system"]
fn clicks_lead_from_the_link_to_last_tuesdays_file_and_keys_to_a_deleted_one() {
    if !skip::are_there(&["chromium", "chromedriver", "unzip"]) {
        return;
    }
    let world = World::new();
    let folder = world.path("source/letters");
    fs::create_dir_all(&folder).unwrap();
    for name in NAMES.into_iter().chain([&b"deleted.txt"[..]]) {
        fs::write(folder.join(OsStr::from_bytes(name)), name).unwrap();
    }
    let today = Utc::now().date_naive();
    let days: Vec<_> = (1..=8).rev().map(|back| today - Days::new(back)).collect();
    for day in &days {
        fs::write(folder.join("offer.html"), noise(900_000, day.ordinal().into())).unwrap();
        backup(&world, &["source", "--host", "files1", "--time", &format!("{day} 12:00")]);
        let _ = fs::remove_file(folder.join("deleted.txt"));
    }
    let tuesday = *days.iter().rfind(|day| day.weekday() == Weekday::Tue).unwrap();
    let (portal, browser) = (Portal::new(&world, &[]), Browser::start(&world));
    browser.post("/url", json!({"url": portal.link}));
    assert_eq!(browser.value("location.search", &[]), "");
    browser.click("//a[.='files1']");
    browser.click(&format!("//a[starts-with(@title, 'Tuesday {tuesday}')]"));
    browser.click("//a[.='letters/']");
    browser.click("//a[.='offer.html']");
    browser.click("//p/a[.='Download']");
    assert!(browser.downloaded("offer.html") == noise(900_000, tuesday.ordinal().into()));

    for view in ["Changes", "Growth", "Files"] {
        browser.click(&format!("//a[.='{view}']"));
        browser.find(&format!("//a[@aria-current and .='{view}']"));
    }
    let monday = tuesday - Days::new(1);
    browser.click("//a[.='← Earlier']");
    browser.find(&format!("//nav//a[contains(., '{monday}')]"));
    browser.tab_to_and_press("//input[starts-with(@value, 'a%0D%0A')]", " ");
    browser.click("//input[@value='caf%E9']");
    browser.click("//button[.='As zip']");
    let unpacked = unpack("zip", &browser.downloaded(&format!("letters-{monday}.zip"))).unwrap();
    assert!(
        files_below(unpacked.path())
            .iter()
            .map(|file| fs::read(file).unwrap())
            .eq(NAMES[2..4].iter().copied())
    );

    browser.tab_to_and_press("//input[@name='q']", &format!("deleted{ENTER}"));
    browser.tab_to_and_press("//table[contains(., 'Last saved')]//a[.='Download']", ENTER);
    assert_eq!(browser.downloaded("deleted.txt"), b"deleted.txt");
}
