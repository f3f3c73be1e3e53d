//! Puts AES-GCM before ssh's usual first choice, ChaCha20, if the CPU has AES instructions.
//!
//! Only the order changes: ssh is asked which ciphers the user's configuration allows.

use std::ffi::OsString;
use std::process::Stdio;
use std::time::Duration;

use tokio::process::Command;

use crate::store::ssh::SshOptions;
use crate::store::ssh::address::SshAddress;
use crate::store::ssh::command::{self, PROGRAM};
use crate::sys::secret_variables::secret_variables;

/// A `Match exec` in the configuration may run anything.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

/// The options for ssh; none if there is nothing to gain, or if ssh does not report its ciphers.
pub(crate) async fn options(address: &SshAddress, ssh_options: &SshOptions) -> Vec<OsString> {
    if !has_hardware_aes() {
        return Vec::new();
    }
    let mut ssh = Command::new(PROGRAM);
    ssh.args(command::login_options(address, ssh_options)).args(["-G", "--", address.host.as_str()]);
    for name in secret_variables() {
        ssh.env_remove(name);
    }
    let query = ssh.stdin(Stdio::null()).kill_on_drop(true).output();
    let Ok(Ok(output)) = tokio::time::timeout(QUERY_TIMEOUT, query).await else { return Vec::new() };
    let settings = String::from_utf8_lossy(&output.stdout);
    let ciphers = settings.lines().find_map(|line| line.strip_prefix("ciphers ")).and_then(prefer_gcm);
    ciphers.map(|ciphers| vec![OsString::from("-c"), OsString::from(ciphers)]).unwrap_or_default()
}

fn prefer_gcm(ciphers: &str) -> Option<String> {
    let (fast, others): (Vec<&str>, Vec<&str>) = ciphers.split(',').partition(|name| name.contains("-gcm"));
    (ciphers.starts_with("chacha20") && !fast.is_empty()).then(|| [fast, others].concat().join(","))
}

fn has_hardware_aes() -> bool {
    #[cfg(target_arch = "x86_64")]
    return std::arch::is_x86_feature_detected!("aes");
    #[cfg(target_arch = "aarch64")]
    return std::arch::is_aarch64_feature_detected!("aes");
    #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
    return false;
}

#[cfg(test)]
mod tests {
    use super::prefer_gcm;

    #[test]
    fn no_cipher_is_added_and_a_choice_of_the_user_stands() {
        let usual = "chacha20-poly1305,aes128-ctr,aes128-gcm";
        assert_eq!(prefer_gcm(usual).as_deref(), Some("aes128-gcm,chacha20-poly1305,aes128-ctr"));
        assert_eq!([prefer_gcm("chacha20-poly1305"), prefer_gcm("aes256-ctr,aes256-gcm")], [None, None]);
    }
}
