//! A running `browse`, and an HTTP client that sends requests verbatim and detects a truncated body.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use engine::base::hex::{percent_decode, percent_encode};
use rustix::process::{Pid, Signal, kill_process};

use crate::world::{World, wait_for};

pub const LIMIT: Duration = Duration::from_secs(180);

/// A response whose body has not been read.
pub struct Reply {
    pub status: u16,
    head: String,
    stream: BufReader<TcpStream>,
}

pub fn request(address: &str, head: &str, body: &str) -> Reply {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    stream.write_all(format!("{head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes()).unwrap();
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while stream.read_line(&mut head).unwrap() > 2 {}
    Reply { status: head[9..12].parse().unwrap(), head, stream }
}

impl Reply {
    pub fn header(&self, name: &str) -> &str {
        let mut fields = self.head.lines().filter_map(|line| line.split_once(':'));
        fields.find(|field| field.0.eq_ignore_ascii_case(name)).map_or("", |field| field.1.trim())
    }

    /// Reads the body. If it is truncated, the error contains the part that arrived.
    pub fn body(mut self) -> Result<Vec<u8>, Vec<u8>> {
        let (length, mut body) = (self.header("content-length").parse::<u64>().ok(), Vec::new());
        loop {
            let Some(len) = length.or_else(|| {
                let line = (&mut self.stream).lines().map_while(Result::ok).find(|line| !line.is_empty())?;
                u64::from_str_radix(&line, 16).ok()
            }) else {
                return Err(body);
            };
            if (&mut self.stream).take(len).read_to_end(&mut body).ok() != Some(len as usize) {
                return Err(body);
            }
            if length.is_some() || len == 0 {
                return Ok(body);
            }
        }
    }

    pub fn text(self) -> String {
        String::from_utf8(self.body().unwrap()).unwrap()
    }
}

pub struct Portal {
    child: Child,
    log: tempfile::NamedTempFile,
    pub link: String,
    pub address: String,
    /// The path of the start page.
    pub base: String,
    pub cookie: String,
}

impl Portal {
    pub fn new(world: &World, words: &[&str]) -> Self {
        Self::of(world.command(&[&["browse"], words].concat()))
    }

    pub fn of(mut command: Command) -> Self {
        let log = tempfile::NamedTempFile::new().unwrap();
        let mut child =
            command.arg("--json").stdout(Stdio::piped()).stderr(File::create(&log).unwrap()).spawn().unwrap();
        let told = serde_json::Deserializer::from_reader(child.stdout.take().unwrap()).into_iter().next();
        let told: serde_json::Value = told.unwrap().unwrap();
        assert_eq!(told["schema"], "lifeboat.browse/1", "{told}");
        let [link, address] = ["link", "address"].map(|name| told[name].as_str().unwrap().to_owned());
        let (base, token) = link.splitn(4, '/').last().unwrap().split_once("?token=").unwrap();
        Self { base: format!("/{base}"), cookie: format!("lifeboat={token}"), child, log, link, address }
    }

    pub fn send(&self, method: &str, page: &str, body: &str) -> Reply {
        let Self { base, address, cookie, .. } = self;
        request(
            address,
            &format!("{method} {base}{page} HTTP/1.1\r\nHost: {address}\r\nCookie: {cookie}"),
            body,
        )
    }

    pub fn get(&self, page: &str) -> Reply {
        self.send("GET", page, "")
    }

    pub fn log(&self) -> String {
        fs::read_to_string(&self.log).unwrap()
    }

    pub fn interrupt(&self) {
        kill_process(Pid::from_child(&self.child), Signal::TERM).unwrap();
    }

    pub fn exit_status(&mut self) -> Option<i32> {
        wait_for("the end of browse", LIMIT, || self.child.try_wait().unwrap().is_some());
        self.child.wait().unwrap().code()
    }
}

impl Drop for Portal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Runs a backup, and returns its snapshot's id.
pub fn backup(world: &World, words: &[&str]) -> String {
    let run = world.run(&[&["backup", "--json"], words].concat());
    let told: serde_json::Value = serde_json::from_str(&run.stdout).unwrap();
    told["snapshot"].as_str().unwrap_or_else(|| panic!("{run:?}")).to_owned()
}

pub fn at(page: &str, id: &str, path: impl AsRef<Path>) -> String {
    format!("{page}?s={id}&path={}", percent_encode(path.as_ref().as_os_str().as_bytes()))
}

/// Each substring of `text` between `start` and `end`.
pub fn between<'a>(text: &'a str, start: &str, end: &str) -> Vec<&'a str> {
    text.split(start).skip(1).map(|rest| rest.split(end).next().unwrap()).collect()
}

pub fn links(page: &str) -> Vec<String> {
    between(page, "href=\"", "\"").iter().map(|href| href.replace("&amp;", "&")).collect()
}

pub fn field(href: &str, name: &str) -> Option<Vec<u8>> {
    href.split(['?', '&']).find_map(|field| percent_decode(field.strip_prefix(name)?.strip_prefix('=')?))
}

/// Unpacks into a new directory. Returns `None` if the unpacker reports an error.
pub fn unpack(kind: &str, archive: &[u8]) -> Option<tempfile::TempDir> {
    let (file, out) = (tempfile::NamedTempFile::new().unwrap(), tempfile::tempdir().unwrap());
    fs::write(&file, archive).unwrap();
    let (program, option) = if kind == "zip" { ("unzip", "-q") } else { ("tar", "-xf") };
    let done = Command::new(program)
        .arg(option)
        .arg(file.path())
        .env("LC_ALL", "C.UTF-8")
        .current_dir(&out)
        .output();
    done.unwrap().status.success().then_some(out)
}
