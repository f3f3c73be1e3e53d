//! The connection details that a kit records for each store. A URL alone may not be enough: a directory may be a
//! mounted share, and a server's name may mean something only in the lost machine's ssh configuration.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use engine::base::time::Timestamp;
use engine::text::format;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};

/// The private keys that log in, as JSON sealed with the kit's passphrase.
pub(crate) const SSH_KEYS_FILE: &str = "ssh-keys.age";

/// How to connect to the store at `url`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoreConnection {
    pub url: String,
    /// A human-readable description of the mount that held the directory.
    pub mounted: Option<String>,
    /// The store's SSH server, and then the jump hosts before it.
    pub servers: Vec<SshServer>,
    /// The fingerprints of the keys that log in there.
    pub login_keys: Vec<String>,
    /// The private CA certificates for a bucket's server, as PEM.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub certificates: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rclone: Option<RcloneLogin>,
}

/// What is no secret about a remote of rclone whose settings the kit holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RcloneLogin {
    /// The type of its backend, such as `onedrive`.
    pub backend: String,
    /// The URL of its server, if that is known.
    pub endpoint: Option<String>,
    /// When the kit's token expires, if it does.
    pub expires: Option<Timestamp>,
    /// The remotes between its name and its backend, in words.
    #[serde(default)]
    pub layers: Vec<String>,
    /// True if one of them is a `crypt`.
    #[serde(default)]
    pub has_own_encryption: bool,
}

/// An SSH server, as ssh's configuration resolved it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SshServer {
    /// The name that ssh is given.
    pub name: String,
    pub host: String,
    pub port: String,
    pub user: String,
    /// Its `ProxyJump` or `ProxyCommand`, as a line of ssh's configuration.
    pub proxy: Option<String>,
    /// Lines for known_hosts.
    pub host_keys: Vec<String>,
}

impl StoreConnection {
    /// Rows for the kit's page.
    pub(crate) fn page_rows(&self) -> Vec<(String, String)> {
        let mut rows: Vec<(&str, String)> =
            self.mounted.iter().map(|what| ("Mounted", what.clone())).collect();
        for (number, server) in self.servers.iter().enumerate() {
            let SshServer { user, host, port, .. } = server;
            let proxy = server.proxy.as_ref().map(|proxy| format!(", {proxy}")).unwrap_or_default();
            let title = if number == 0 { "Server" } else { "Jump host" };
            rows.push((title, format!("{host}, port {port}, account {user}{proxy}")));
            rows.extend(server.host_keys.iter().filter_map(|line| Some(("Host key", fingerprint(line)?))));
        }
        if !self.servers.is_empty() {
            let own_key_advice = "have your own key added to that account's authorized_keys";
            rows.push(match self.login_keys.join(" and ") {
                keys if keys.is_empty() => ("Login", format!("The archive has no key: {own_key_advice}")),
                keys => {
                    ("Login", format!("With {keys} from the archive; without the archive, {own_key_advice}"))
                }
            });
        }
        if let Some(RcloneLogin { backend, endpoint, expires, layers, has_own_encryption }) = &self.rclone {
            let server = endpoint.as_ref().map(|url| format!(" at {url}")).unwrap_or_default();
            let until = expires.map(|time| format!(" until {}", format::utc(time))).unwrap_or_default();
            rows.push(("Remote", format!("{backend}{server}")));
            rows.extend(layers.iter().map(|layer| ("Layer", layer.clone())));
            let otherwise = if *has_own_encryption {
                "it also has the passwords of rclone's crypt, without which NOTHING CAN BE RESTORED: keep the archive, or write them here"
            } else {
                "without the archive, install rclone, and create the remote with `rclone config`"
            };
            rows.push(("Login", format!("From the archive{until}; {otherwise}")));
        }
        rows.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }
}

/// The key of a line of known_hosts, as ssh shows it when it asks whether to trust a server.
fn fingerprint(line: &str) -> Option<String> {
    let mut words = line.rsplit(' ');
    let (key, kind) = (STANDARD.decode(words.next()?).ok()?, words.next()?);
    Some(format!("{kind} SHA256:{}", STANDARD_NO_PAD.encode(digest(&SHA256, &key))))
}
