//! Collects the connection details of each store for a kit, and installs them on the machine that opens the kit.
//!
//! ssh is queried for how it resolves a name and which keys the server accepts, so a kit contains only those keys.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use context::exit::Failure;
use context::opening::prompts;
use context::{Context, RepositoryChoice};
use engine::base::error_kind::ErrorKind;
use engine::base::secret::SecretText;
use engine::crypto::identities::IdentitySet;
use engine::crypto::recipients::{SlotRecipient, WORK_FACTOR_DEFAULT};
use engine::store::location::{self, StoreLocation};
use engine::store::s3::certificates;
use engine::store::ssh::SshOptions;
use engine::store::ssh::address::SshAddress;
use engine::store::ssh::command::{self, PROGRAM, quoted, saved_login_path};
use engine::sys::child::ExitReason;
use engine::sys::command::{ChildInput, CommandOutput, Invocation};
use engine::sys::file::{atomic_write, create_private_dir, read_bounded};
use engine::sys::mounts::MountTable;
use engine::text::escape;
use zeroize::Zeroizing;

use crate::kit::connection::{SSH_KEYS_FILE, SshServer, StoreConnection};
use crate::kit::{FILE_MAX_BYTES, KitArchive, KitManifest};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of servers in one chain, because jump hosts can form a cycle.
const SERVERS_MAX: usize = 8;

/// Private keys, by their fingerprints.
type SshPrivateKeys = BTreeMap<String, String>;

/// The connection details for the stores of `choice`, and the encrypted SSH login keys. Without the kit's `passphrase`,
/// the keys of the previous kit are reused. Anything missing is added to `omissions`.
pub(crate) fn collect(
    choice: &RepositoryChoice,
    passphrase: Option<&SecretText>,
    previous_kit: Option<&KitArchive>,
    omissions: &mut Vec<String>,
) -> (Vec<StoreConnection>, Option<Vec<u8>>) {
    let (mut connections, mut keys) = (Vec::new(), SshPrivateKeys::new());
    for url in choice.urls() {
        let mut connection = StoreConnection { url: url.to_owned(), ..StoreConnection::default() };
        match location::parse(url) {
            Ok(StoreLocation::Directory(path)) => connection.mounted = describe_mount(&path),
            Ok(StoreLocation::Ssh(address)) => {
                connection.servers = servers(&address, &choice.store_options.ssh);
                let accepted = accepted_keys(&address, &choice.store_options.ssh);
                let location = address.location();
                if connection.servers.is_empty()
                    || connection.servers.iter().any(|server| server.host_keys.is_empty())
                {
                    omissions.push(format!("the host key for {location}: it is not in known_hosts"));
                }
                if accepted.is_empty() {
                    omissions.push(format!(
                        "an SSH login key for {location}: the kit requires a key file without a passphrase, not an agent \
                         or a password; specify one with ?identity=FILE, and run this again"
                    ));
                }
                connection.login_keys = accepted.keys().cloned().collect();
                keys.extend(accepted);
            }
            Ok(StoreLocation::S3(options)) => {
                connection.certificates =
                    certificates::custom_ca_pem(&choice.store_options.apply_to(*options))
            }
            Ok(StoreLocation::Rclone(_)) | Err(_) => {}
        }
        connections.extend(
            (connection.mounted.is_some()
                || !connection.certificates.is_empty()
                || !connection.servers.is_empty())
            .then_some(connection),
        );
    }
    let sealed = match passphrase {
        _ if keys.is_empty() => None,
        Some(passphrase) => seal(&keys, passphrase)
            .map_err(|failure| omissions.push(format!("the SSH keys: {}", failure.message())))
            .ok(),
        None => reuse_keys(&mut connections, previous_kit, omissions),
    };
    (connections, sealed)
}

/// Whether this machine reaches the SSH server of `known` differently now, so that a kit with those details would not.
pub(crate) fn has_changed(known: &StoreConnection, choice: &RepositoryChoice) -> bool {
    let Some(Ok(address)) = SshAddress::parse(&known.url) else { return false };
    servers(&address, &choice.store_options.ssh).iter().zip(&known.servers).any(|(now, then)| {
        let has_other_key =
            !now.host_keys.is_empty() && !now.host_keys.iter().any(|key| then.host_keys.contains(key));
        has_other_key || (&now.host, &now.port, &now.user) != (&then.host, &then.port, &then.user)
    })
}

fn seal(keys: &SshPrivateKeys, passphrase: &SecretText) -> Result<Vec<u8>, Failure> {
    // These types can always be serialised.
    let text = Zeroizing::new(serde_json::to_vec(keys).unwrap_or_default());
    Ok(SlotRecipient::passphrase(passphrase.clone(), WORK_FACTOR_DEFAULT)?.seal_slot(&text, &prompts())?)
}

/// Returns the previous kit's encrypted keys, and drops all other keys from the connection details.
fn reuse_keys(
    connections: &mut [StoreConnection],
    previous_kit: Option<&KitArchive>,
    omissions: &mut Vec<String>,
) -> Option<Vec<u8>> {
    let old_connections = previous_kit.iter().flat_map(|before| &before.manifest.ways);
    let previous_keys: Vec<&String> = old_connections.flat_map(|connection| &connection.login_keys).collect();
    for connection in connections
        .iter_mut()
        .filter(|connection| !connection.login_keys.iter().all(|key| previous_keys.contains(&key)))
    {
        connection.login_keys.retain(|key| previous_keys.contains(&key));
        omissions.push(format!(
            "the current SSH key for {}; to add it, give --kit-passphrase-file, or a new key with --new-passphrase or --shares",
            connection.url
        ));
    }
    previous_kit?.ssh_keys.clone()
}

/// What is mounted at `directory`, unless it is on the root file system.
fn describe_mount(directory: &Path) -> Option<String> {
    let mounts = MountTable::read().ok()?;
    let mount = mounts
        .containing(&directory.canonicalize().ok()?)
        .filter(|mount| mount.mount_point != Path::new("/"))?;
    let mut text = format!("{} ({}", mount.source, mount.fs_type);
    // A disk has another device name on another machine.
    let device = Path::new(&mount.source).canonicalize().ok();
    for (title, folder) in [("label", "/dev/disk/by-label"), ("UUID", "/dev/disk/by-uuid")] {
        let mut links = std::fs::read_dir(folder).into_iter().flatten().flatten();
        if let Some(link) = links.find(|link| device.is_some() && link.path().canonicalize().ok() == device) {
            text += &format!(", {title} {}", link.file_name().to_string_lossy());
        }
    }
    if mount.root != Path::new("/") {
        text += &format!(", its directory {}", mount.root.display());
    }
    Some(format!("{text}) on {}", mount.mount_point.display()))
}

fn run(program: &str, args: impl IntoIterator<Item = impl Into<OsString>>) -> Option<CommandOutput> {
    let invocation = Invocation::new(program, args)
        .with_env("SSH_ASKPASS_REQUIRE", "force")
        .with_env("SSH_ASKPASS", "false");
    invocation.without_secrets().with_timeout(COMMAND_TIMEOUT).run(ChildInput::Nothing, None).ok()
}

/// The server of `address`, and the jump hosts before it.
fn servers(address: &SshAddress, ssh_options: &SshOptions) -> Vec<SshServer> {
    let saved_config = ssh_options
        .logins_dir
        .as_ref()
        .map(|logins| saved_login_path(logins, address))
        .filter(|file| file.exists());
    let ssh_config = saved_config.or_else(|| address.ssh_config.clone());
    let (mut chain, mut pending) = (Vec::new(), vec![address.clone()]);
    while let Some(server) =
        pending.pop().filter(|_| chain.len() < SERVERS_MAX).and_then(|next| resolve(&next, ssh_options))
    {
        let jumps = server.proxy.as_deref().and_then(|proxy| proxy.strip_prefix("ProxyJump "));
        for jump in jumps.into_iter().flat_map(|jumps| jumps.split(',')) {
            let parsed = SshAddress::parse(&format!("ssh://{}/", jump.trim_start_matches("ssh://")));
            pending.extend(
                parsed.and_then(Result::ok).map(|it| SshAddress { ssh_config: ssh_config.clone(), ..it }),
            );
        }
        chain.push(server);
    }
    chain
}

fn resolve(address: &SshAddress, ssh_options: &SshOptions) -> Option<SshServer> {
    let mut args = command::login_options(address, ssh_options);
    args.extend(["-G", "--", address.host.as_str()].map(OsString::from));
    let text = run(PROGRAM, args)?.text();
    let value = |name: &str| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
    let (host, port) = (value("hostname")?, value("port")?);
    let known_hosts_name = if port == "22" { host.to_owned() } else { format!("[{host}]:{port}") };
    let alias = value("hostkeyalias");
    let lists = [value("userknownhostsfile"), value("globalknownhostsfile")];
    // Spaces separate the files, but may also be part of a name.
    let files = lists.into_iter().flatten().flat_map(|list| list.split(' ').chain([list]));
    let look_up = |file: &str| run("ssh-keygen", ["-F", alias.unwrap_or(&known_hosts_name), "-f", file]);
    let names = alias.map_or(known_hosts_name.clone(), |alias| format!("{known_hosts_name},{alias}"));
    let mut host_keys: Vec<String> =
        files.filter_map(look_up).flat_map(|found| with_host_names(&found.text(), &names)).collect();
    if host_keys.is_empty() {
        // This machine logs in without checking the host key, so the kit has to trust the key that the server presents.
        host_keys = with_host_names(
            &run("ssh-keyscan", ["-p", port, "--", host]).map(|it| it.text()).unwrap_or_default(),
            &names,
        );
    }
    host_keys.sort();
    host_keys.dedup();
    let proxy = |name: &str| Some(format!("{name} {}", value(&name.to_lowercase())?));
    Some(SshServer {
        name: address.host.clone(),
        host: host.to_owned(),
        port: port.to_owned(),
        user: value("user")?.to_owned(),
        proxy: proxy("ProxyJump").or_else(|| proxy("ProxyCommand")),
        host_keys,
    })
}

/// Rewrites known_hosts `lines` to use `names` instead of patterns or hashes.
fn with_host_names(lines: &str, names: &str) -> Vec<String> {
    let rename = |line: &str| match line.split_whitespace().collect::<Vec<_>>()[..] {
        ["@cert-authority", _, kind, key, ..] => Some(format!("@cert-authority {names} {kind} {key}")),
        [first, kind, key, ..] if !first.starts_with(['#', '@']) => Some(format!("{names} {kind} {key}")),
        _ => None,
    };
    lines.lines().filter_map(rename).collect()
}

/// The key files that the server accepts in a non-interactive login without an agent.
fn accepted_keys(address: &SshAddress, ssh_options: &SshOptions) -> SshPrivateKeys {
    let no_agent_args = ["-v", "-o", "ControlPath=none", "-o", "IdentityAgent=none"].map(OsString::from);
    let login =
        run(PROGRAM, no_agent_args.into_iter().chain(command::arguments(address, ssh_options, false)));
    // Some servers send no exit status, so ssh exits with status 255 even after a successful login.
    let login = login.filter(|login| {
        matches!(login.exit, ExitReason::Exited(status) if status != 255)
            || login.stderr_tail.contains("Sending subsystem: sftp")
    });
    // ssh logs "Server accepts key: FILE TYPE SHA256:HASH".
    let key = |log_entry: &str| {
        let (file, hash) = log_entry.split_once(" SHA256:")?;
        let text = String::from_utf8(read_bounded(Path::new(file.rsplit_once(' ')?.0), FILE_MAX_BYTES).ok()?)
            .ok()?;
        let hash: String =
            hash.chars().take_while(|c| c.is_ascii_alphanumeric() || "+/".contains(*c)).collect();
        text.contains("PRIVATE KEY").then(|| (format!("SHA256:{hash}"), text))
    };
    login
        .iter()
        .flat_map(|login| login.stderr_tail.split("Server accepts key: ").skip(1))
        .filter_map(key)
        .collect()
}

/// Saves the logins of the kit in `dir` below `~/.ssh/lifeboat`, where every later command finds them.
pub(crate) fn install(
    dir: &Path,
    manifest: &KitManifest,
    passphrase: &SecretText,
    context: &Context,
) -> Result<(), Failure> {
    let (Some(logins), Some(home)) =
        (context.store_options(None).ssh.logins_dir, context.environment.path("HOME"))
    else {
        return Ok(());
    };
    let keys = unseal(&dir.join(SSH_KEYS_FILE), passphrase)?;
    for connection in &manifest.ways {
        let Some(Ok(address)) = SshAddress::parse(&connection.url) else { continue };
        let config = saved_login_path(&logins, &address);
        let folder = config.parent().unwrap_or(&logins);
        create_private_dir(folder)?;
        let mut identities = Vec::new();
        for (number, key) in connection.login_keys.iter().filter_map(|name| keys.get(name)).enumerate() {
            identities.push(folder.join(format!("key-{number}")));
            atomic_write(&identities[number], key.as_bytes())?;
        }
        // Any `IdentityFile` disables ssh's default keys, so list those too.
        identities.extend(["id_ed25519", "id_ecdsa", "id_rsa"].map(|name| home.join(".ssh").join(name)));
        let host_keys: Vec<&str> =
            connection.servers.iter().flat_map(|one| &one.host_keys).map(String::as_str).collect();
        atomic_write(&folder.join("known_hosts"), (host_keys.join("\n") + "\n").as_bytes())?;
        let mut common_options: String =
            identities.iter().map(|file| format!("    IdentityFile {}\n", quoted(file))).collect();
        common_options += &format!("    UserKnownHostsFile {}\n", quoted(&home.join(".ssh/known_hosts")));
        common_options += &format!(
            "    GlobalKnownHostsFile \"{}/known_hosts\" /etc/ssh/ssh_known_hosts\n",
            folder.display()
        );
        atomic_write(&config, ssh_config_text(connection, &address, &home, &common_options).as_bytes())?;
        context.output.note(&format!(
            "wrote the login for {} to {}",
            address.authority(),
            escape::path(folder)
        ));
    }
    Ok(())
}

/// Generates an ssh configuration. ssh uses the first value of each setting, so the user's own file is included first.
fn ssh_config_text(
    connection: &StoreConnection,
    address: &SshAddress,
    home: &Path,
    common_options: &str,
) -> String {
    let user_config = address.ssh_config.clone().unwrap_or_else(|| home.join(".ssh/config"));
    let mut text = format!(
        "# From a Lifeboat kit. Delete this directory once ssh gets there without it.\nInclude \"{}\"\n",
        user_config.display()
    );
    for SshServer { name, host, port, user, proxy, .. } in &connection.servers {
        let (host, proxy) = (host.replace('%', "%%"), proxy.as_deref().unwrap_or_default());
        text += &format!(
            "Host {name}\n    HostName {host}\n    Port {port}\n    User {user}\n    {proxy}\n{common_options}"
        );
    }
    if address.ssh_config.is_none() {
        text += "Host *\n    Include /etc/ssh/ssh_config\n";
    }
    text
}

fn unseal(file: &Path, passphrase: &SecretText) -> Result<SshPrivateKeys, Failure> {
    if !file.exists() {
        return Ok(SshPrivateKeys::new());
    }
    let plaintext =
        IdentitySet::passphrase(passphrase.clone()).open_slot(&read_bounded(file, FILE_MAX_BYTES)?)?;
    plaintext.and_then(|text| serde_json::from_slice(&text).ok()).ok_or_else(|| {
        Failure::new(ErrorKind::Key, "this passphrase does not open the kit").hint(format!(
            "if it was changed after the kit was created, run `lifeboat kit open` with the old one first; then, or to \
             log in with a key of your own, remove {}",
            escape::path(file)
        ))
    })
}
