//! The command line of `ssh` for an address.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use crate::store::ssh::SshOptions;
use crate::store::ssh::address::{SshAddress, SshProtocol};
use crate::sys::file::read_bounded;
use crate::sys::quote;

pub const PROGRAM: &str = "ssh";

/// Settings without which the channel would not be clean, or a dead connection would go unnoticed. They take precedence
/// over the user's, which are meant for terminals.
const REQUIRED_SETTINGS: &[&str] = &[
    "RequestTTY=no",
    "RemoteCommand=none",
    "PermitLocalCommand=no",
    "ClearAllForwardings=yes",
    "ForwardAgent=no",
    "ForwardX11=no",
    "LogLevel=ERROR",
    "ConnectTimeout=20",
    "ServerAliveInterval=15",
    "ServerAliveCountMax=4",
];

/// Settings for a non-interactive login. It never becomes a control master, because ssh fails if it cannot create the
/// control socket, and a scheduled run's home is read-only.
const UNATTENDED_SETTINGS: &[&str] = &["BatchMode=yes", "ControlMaster=no"];
const KEY_MAX_BYTES: u64 = 1 << 16;

/// The ssh configuration that `kit open` writes for the machine of `address`. It includes the user's own,
/// and adds what that lacks.
pub fn saved_login_path(logins_dir: &Path, address: &SshAddress) -> PathBuf {
    let mut name = address.authority().replace([':', '[', ']', '%', '\\'], "_");
    // It includes this one configuration, so it must not stand in for another.
    if let Some(config) = &address.ssh_config {
        let hash = blake3::hash(config.as_os_str().as_encoded_bytes()).to_hex();
        name = format!("{name}-{}", &hash[..8]);
    }
    logins_dir.join(name).join("config")
}

/// A path as the value of a setting, in which ssh expands `%`.
pub fn quoted(path: &Path) -> String {
    format!("\"{}\"", path.to_string_lossy().replace('%', "%%"))
}

/// The options that say how to log in at `address`.
pub fn login_options(address: &SshAddress, ssh_options: &SshOptions) -> Vec<OsString> {
    let saved_config = ssh_options
        .logins_dir
        .as_ref()
        .map(|logins| saved_login_path(logins, address))
        .filter(|file| file.exists());
    let mut arguments: Vec<OsString> = Vec::new();
    if let Some(config) = saved_config.or_else(|| address.ssh_config.clone()) {
        arguments.extend(["-F".into(), config.into()]);
    }
    let mut add_setting = |setting: String| arguments.extend(["-o".into(), setting.into()]);
    if let Some(identity) = &address.identity {
        add_setting(format!("IdentityFile={}", quoted(identity)));
        add_setting("IdentitiesOnly=yes".into());
        // A multiplexed connection may have used any key, and ssh offers an agent's keys first. A machine that was
        // recovered lacks the file, and uses whichever key it has.
        if let Some(Ok(key)) = identity.is_file().then(|| read_bounded(identity, KEY_MAX_BYTES)) {
            add_setting("ControlPath=none".into());
            if is_unencrypted_key(&Zeroizing::new(key)) {
                add_setting("IdentityAgent=none".into());
            }
        }
    }
    if ssh_options.disables_multiplexing {
        add_setting("ControlPath=none".into());
    }
    if let Some(known_hosts) = &address.known_hosts {
        add_setting(format!("UserKnownHostsFile={}", quoted(known_hosts)));
    }
    arguments.extend(address.port.into_iter().flat_map(|port| ["-p".into(), port.to_string().into()]));
    arguments.extend(address.user.iter().flat_map(|user| ["-l".into(), user.into()]));
    arguments
}

/// Whether `contents` is a private key without a passphrase.
fn is_unencrypted_key(contents: &[u8]) -> bool {
    let text = str::from_utf8(contents).unwrap_or_default();
    match text.split_once("BEGIN OPENSSH PRIVATE KEY-----") {
        // "openssh-key-v1" and the cipher "none", in Base64.
        Some((_, key)) => key.trim_start().starts_with("b3BlbnNzaC1rZXktdjEAAAAABG5vbmU"),
        None => text.contains("PRIVATE KEY") && !text.contains("ENCRYPTED"),
    }
}

/// The arguments that open a channel to the store.
pub fn arguments(address: &SshAddress, ssh_options: &SshOptions, may_prompt: bool) -> Vec<OsString> {
    let mut arguments = login_options(address, ssh_options);
    let batch_settings = if may_prompt { &[] } else { UNATTENDED_SETTINGS };
    arguments.extend(
        REQUIRED_SETTINGS.iter().chain(batch_settings).flat_map(|setting| ["-o".into(), (*setting).into()]),
    );
    let host = address.host.as_str();
    match address.protocol {
        SshProtocol::Sftp => arguments.extend(["-s", "--", host, "sftp"].map(OsString::from)),
        SshProtocol::Serve => {
            // A forced command overrides this command. Without one, the account can do everything anyway.
            let program = quote::for_script(address.remote_program.as_deref().unwrap_or("lifeboat"));
            let command = format!("{program} serve --role all -- {}", quote::for_script(&address.path));
            arguments.extend(["--", host, command.as_str()].map(OsString::from));
        }
    }
    arguments
}

/// The command with which a person can try the same login.
pub(super) fn manual_command(address: &SshAddress, ssh_options: &SshOptions) -> String {
    let options = login_options(address, ssh_options).into_iter().map(quote::for_display);
    let arguments =
        [PROGRAM.to_owned()].into_iter().chain(options).chain([quote::for_display(&address.host)]);
    arguments.collect::<Vec<_>>().join(" ")
}
