//! Sends the state of all backups to Zabbix, like `zabbix_sender`.
//!
//! One item receives the output of `lifeboat status --json`, from which the template extracts all values.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use serde_json::{Value, json};

/// The item that receives the document.
pub const KEY: &str = "lifeboat.status";
/// The template for hosts that receive values.
pub const TEMPLATE: &str = include_str!("zabbix.yaml");
/// Configuration line for Zabbix agents that run Lifeboat themselves.
pub const USER_PARAMETER: &str = "UserParameter=lifeboat.status,lifeboat status --json\n";
const PORT: u16 = 10051;
const LIMIT: Duration = Duration::from_secs(10);
const HEADER: &[u8; 5] = b"ZBXD\x01";
const ANSWER_MAX_BYTES: u64 = 1 << 20;

/// Sends `document` for `host` to the Zabbix server or proxy at `server`. Errors are human-readable.
pub fn send(server: &str, host: &str, document: &str) -> Result<(), String> {
    let data = json!({"request": "sender data", "data": [{"host": host, "key": KEY, "value": document}]});
    let answer = exchange(server, data.to_string().as_bytes()).map_err(|error| error.to_string())?;
    let answer: Value =
        serde_json::from_slice(&answer).map_err(|_| "it is not a Zabbix server".to_owned())?;
    // The response is `success` even if no item accepted the value.
    let info = answer["info"].as_str().unwrap_or_default();
    if answer["response"] == "success" && info.contains("failed: 0") {
        return Ok(());
    }
    Err(format!("it did not accept the value for the item {KEY} of the host {host} ({info})"))
}

/// Tries every address of the server: `localhost` often has two, and the server listens only on one.
fn connect(server: &str) -> io::Result<TcpStream> {
    let addresses = server.to_socket_addrs().or_else(|_| (server, PORT).to_socket_addrs())?;
    let mut result = Err(io::Error::other("its name has no address"));
    for address in addresses {
        result = TcpStream::connect_timeout(&address, LIMIT);
        if result.is_ok() {
            break;
        }
    }
    result
}

fn exchange(server: &str, body: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = connect(server)?;
    stream.set_read_timeout(Some(LIMIT))?;
    stream.set_write_timeout(Some(LIMIT))?;
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    stream.write_all(&[HEADER, &length.to_le_bytes()[..], &[0; 4], body].concat())?;
    let mut answer = Vec::new();
    stream.take(ANSWER_MAX_BYTES).read_to_end(&mut answer)?;
    let body = answer.strip_prefix(HEADER).and_then(|rest| rest.get(8..));
    body.map(<[u8]>::to_vec).ok_or_else(|| io::Error::other("it is not a Zabbix server"))
}
