//! Sends the state of all backups to Zabbix, like `zabbix_sender`.
//!
//! One item receives the output of `lifeboat status --json`, from which the template extracts all values.

use std::io::{self, Read as _, Write as _};
use std::net::{TcpStream, ToSocketAddrs as _};
use std::time::Duration;

use serde_json::{Value, json};

/// The item that receives the document.
const KEY: &str = "lifeboat.status";
/// The template for hosts that receive values.
pub const TEMPLATE: &str = include_str!("zabbix.yaml");
/// Configuration line for Zabbix agents that run Lifeboat themselves.
pub const USER_PARAMETER: &str = "UserParameter=lifeboat.status,lifeboat status --json\n";
const PORT: u16 = 10051;
const TIMEOUT: Duration = Duration::from_secs(10);
const HEADER: &[u8; 5] = b"ZBXD\x01";
const RESPONSE_MAX_BYTES: u64 = 1 << 20;

/// Sends `document` for `host` to the Zabbix server or proxy at `server`. Errors are human-readable.
pub fn send(server: &str, host: &str, document: &str) -> Result<(), String> {
    let data = json!({"request": "sender data", "data": [{"host": host, "key": KEY, "value": document}]});
    let response = exchange(server, data.to_string().as_bytes()).map_err(|error| error.to_string())?;
    let response: Value =
        serde_json::from_slice(&response).map_err(|_| "it is not a Zabbix server".to_owned())?;
    // The response is `success` even if no item accepted the value.
    let info = response["info"].as_str().unwrap_or_default();
    if response["response"] == "success" && info.contains("failed: 0") {
        return Ok(());
    }
    Err(format!("the server did not accept the value for the item {KEY} of the host {host} ({info})"))
}

/// Tries every address of the server: `localhost` often has two, and the server listens only on one.
fn connect(server: &str) -> io::Result<TcpStream> {
    let addresses = server.to_socket_addrs().or_else(|_| (server, PORT).to_socket_addrs())?;
    let mut result = Err(io::Error::other("the host name resolves to no address"));
    for address in addresses {
        result = TcpStream::connect_timeout(&address, TIMEOUT);
        if result.is_ok() {
            break;
        }
    }
    result
}

fn exchange(server: &str, body: &[u8]) -> io::Result<Vec<u8>> {
    let mut stream = connect(server)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let length = u32::try_from(body.len()).map_err(io::Error::other)?;
    stream.write_all(&[HEADER, &length.to_le_bytes()[..], &[0; 4], body].concat())?;
    let mut response = Vec::new();
    stream.take(RESPONSE_MAX_BYTES).read_to_end(&mut response)?;
    let body = response.strip_prefix(HEADER).and_then(|rest| rest.get(8..));
    body.map(<[u8]>::to_vec).ok_or_else(|| io::Error::other("it is not a Zabbix server"))
}
