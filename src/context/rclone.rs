//! How this machine runs rclone: where the program and its configuration are, and which variables it gets.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use config::environment::{self, ProcessEnvironment};
use engine::store::client::Client;
use engine::store::rclone::RcloneStore;
use engine::store::rclone::address::RcloneAddress;
use engine::store::rclone::config_text::{ENCRYPTED_MARK, with_working_remotes};
use engine::store::rclone::program::RcloneOptions;
use engine::store::rclone::settings::RemoteSettings;
use engine::sys::error::SysError;
use engine::sys::file::{absolute, atomic_write, read_json, remove_if_present, write_json};
use engine::text::escape;
use machine::programs::PATH;

use crate::exit::Failure;
use crate::{Context, RepositoryChoice};

const CONFIG_BELOW_HOME: &str = ".config/rclone/rclone.conf";
/// Where `kit open` leaves its rclone, and where `schedule install` links to one that later commands would not find
/// otherwise. They are apart, because a rescue may restore the link without its target.
const PROGRAM_BELOW_HOME: &str = ".local/lib/lifeboat/rclone";
const LINK_BELOW_HOME: &str = ".local/lib/lifeboat/rclone-link";

/// Where `schedule install` saves this shell's `SAVED_VARIABLES`, for scheduled runs and later shells.
const VARIABLES_BELOW_HOME: &str = ".local/lib/lifeboat/rclone-variables.json";
/// They say where the configuration is, and how to open it.
pub const SAVED_VARIABLES: [&str; 2] = [CONFIG_VARIABLE, PASSWORD_COMMAND_VARIABLE];
const CONFIG_VARIABLE: &str = "RCLONE_CONFIG";
const PASSWORD_COMMAND_VARIABLE: &str = "RCLONE_PASSWORD_COMMAND";
const FILE_MAX_BYTES: u64 = 1 << 20;

/// rclone takes a variable for each of its flags, and a filter or `--dry-run` would lose data. So only those pass that say
/// how to reach a remote: `RCLONE_` with one of these words, alone or before `_`.
const FORWARDED_WORDS: &str = "CONFIG PASSWORD_COMMAND CA_CERT CLIENT_CERT CLIENT_KEY CLIENT_PASS NO_CHECK_CERTIFICATE \
    BIND BWLIMIT TPSLIMIT TIMEOUT CONTIMEOUT USER_AGENT HTTP_PROXY DISABLE_HTTP2 ALIAS AZUREBLOB AZUREFILES B2 BOX CHUNKER \
    CRYPT DRIVE DROPBOX FTP GCS HIDRIVE JOTTACLOUD KOOFR MAILRU MEGA ONEDRIVE OOS OPENDRIVE PCLOUD PROTONDRIVE S3 SEAFILE \
    SFTP SMB STORJ SWIFT UNION WEBDAV YANDEX ZOHO";

/// Whether rclone gets the variable `name`. `RCLONE_CONFIG` is not among them, because Lifeboat sets it.
pub fn is_forwarded(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("RCLONE_").filter(|rest| *rest != "CONFIG") else { return false };
    let begins_with =
        |word| rest.strip_prefix(word).is_some_and(|end: &str| end.is_empty() || end.starts_with('_'));
    FORWARDED_WORDS.split(' ').any(begins_with)
}

pub fn saved_program_path(environment: &ProcessEnvironment) -> Option<PathBuf> {
    environment.path("HOME").map(|home| home.join(PROGRAM_BELOW_HOME))
}

pub fn program_link_path(environment: &ProcessEnvironment) -> Option<PathBuf> {
    environment.path("HOME").map(|home| home.join(LINK_BELOW_HOME))
}

/// Whether every account and every scheduler finds `program` by itself.
pub fn is_system_program(program: &Path) -> bool {
    PATH.split(':').any(|dir| program == Path::new(dir).join("rclone"))
}

fn saved_variables(environment: &ProcessEnvironment) -> BTreeMap<String, String> {
    let path = environment.path("HOME").map(|home| home.join(VARIABLES_BELOW_HOME));
    path.and_then(|path| read_json(&path, FILE_MAX_BYTES)).unwrap_or_default()
}

fn saved_variable(name: &str, environment: &ProcessEnvironment) -> Option<String> {
    saved_variables(environment).remove(name)
}

/// What a process with no variable but `HOME` lacks to use the same configuration.
fn needed_variables(options: RcloneOptions, environment: &ProcessEnvironment) -> BTreeMap<String, String> {
    let file = options.config_file.filter(|file| Some(file) != default_config_file(environment).as_ref());
    let mut variables = BTreeMap::from_iter(
        options.variables.into_iter().filter(|(name, _)| name == PASSWORD_COMMAND_VARIABLE),
    );
    variables.extend(file.map(|file| (CONFIG_VARIABLE.into(), file.to_string_lossy().into_owned())));
    variables
}

pub fn are_variables_saved(options: RcloneOptions, environment: &ProcessEnvironment) -> bool {
    needed_variables(options, environment) == saved_variables(environment)
}

pub fn save_variables(options: RcloneOptions, environment: &ProcessEnvironment) -> Result<(), Failure> {
    let Some(path) = environment.path("HOME").map(|home| home.join(VARIABLES_BELOW_HOME)) else {
        return Ok(());
    };
    let variables = needed_variables(options, environment);
    if variables.is_empty() {
        remove_if_present(&path)?;
        return Ok(());
    }
    Ok(write_json(&path, &variables)?)
}

/// The configuration that rclone itself would choose, or else the one that scheduled runs use.
pub fn config_file(environment: &ProcessEnvironment) -> Option<PathBuf> {
    let xdg = environment.path("XDG_CONFIG_HOME").map(|dir| dir.join("rclone/rclone.conf"));
    let chosen = || first_existing(xdg.into_iter().chain(config_files_in_home(environment)).collect());
    let saved =
        || saved_variable(CONFIG_VARIABLE, environment).map(PathBuf::from).filter(|file| file.exists());
    environment.path("RCLONE_CONFIG").or_else(saved).or_else(chosen).map(absolute)
}

/// The configuration that a process would choose whose only variable is `HOME`.
pub fn default_config_file(environment: &ProcessEnvironment) -> Option<PathBuf> {
    first_existing(config_files_in_home(environment).collect()).map(absolute)
}

fn config_files_in_home(environment: &ProcessEnvironment) -> impl Iterator<Item = PathBuf> {
    environment
        .path("HOME")
        .into_iter()
        .flat_map(|home| [home.join(CONFIG_BELOW_HOME), home.join(".rclone.conf")])
}

/// The first of `paths` that exists, or else the first.
fn first_existing(paths: Vec<PathBuf>) -> Option<PathBuf> {
    paths.iter().find(|path| path.exists()).or(paths.first()).cloned()
}

impl Context {
    pub fn rclone_options(&self) -> RcloneOptions {
        let environment = &self.environment;
        let programs = match environment.path("LIFEBOAT_RCLONE") {
            Some(program) => vec![absolute(program)],
            None => {
                let own_path = environment::named("PATH").unwrap_or_default();
                let dirs = std::env::split_paths(&own_path).chain(std::env::split_paths(PATH));
                let programs = dirs.filter(|dir| dir.is_absolute()).map(|dir| dir.join("rclone"));
                programs
                    .chain(program_link_path(environment))
                    .chain(saved_program_path(environment))
                    .collect()
            }
        };
        let names = environment::variable_names().filter_map(|name| name.into_string().ok());
        let (forwarded, removed): (Vec<String>, Vec<String>) = names
            .filter(|name| {
                ["RCLONE_", "LIFEBOAT_", "RESTIC_", "LISTEN_"].iter().any(|start| name.starts_with(start))
            })
            .partition(|name| is_forwarded(name));
        let with_value =
            |name: String| environment::named(&name)?.into_string().ok().map(|value| (name, value));
        let saved = saved_variable(PASSWORD_COMMAND_VARIABLE, environment);
        let mut variables =
            BTreeMap::from_iter(saved.map(|command| (PASSWORD_COMMAND_VARIABLE.to_owned(), command)));
        variables.extend(forwarded.into_iter().filter_map(with_value));
        RcloneOptions {
            programs,
            config_file: config_file(environment),
            variables: variables.into_iter().collect(),
            removed_variables: removed.into_iter().map(Into::into).collect(),
            work_dirs: self
                .cache_dir()
                .ok()
                .into_iter()
                .chain(environment.path("TMPDIR"))
                .chain(["/tmp".into()])
                .collect(),
        }
    }
}

impl RepositoryChoice {
    /// The addresses of the stores that rclone reaches, each as it is written and as it is read.
    pub fn rclone_addresses(&self) -> impl Iterator<Item = (&str, RcloneAddress)> {
        self.urls().filter_map(|url| Some((url, RcloneAddress::parse(url)?.ok()?)))
    }

    /// Runs `restore`, which may bring back an older rclone.conf, and keeps the logins that work now.
    pub fn keeping_logins<T>(&self, context: &Context, restore: impl FnOnce() -> T) -> T {
        let options = &self.store_options.rclone;
        let file = self.rclone_addresses().next().and(options.config_file.as_ref());
        let (working, result) = (file.and_then(|file| fs::read_to_string(file).ok()), restore());
        if let Some(Err(failure)) = working.map(|working| keep_logins(&working, options, context)) {
            context.output.warning(&format!("rclone may now have an old login: {}", failure.message()));
        }
        result
    }

    /// Warns if the key alone does not open a store, because rclone encrypts it again.
    pub fn warn_of_crypt(&self, client: &Client, context: &Context) {
        for (url, address) in self.rclone_addresses() {
            let store = RcloneStore::new(address, &self.store_options.rclone, false);
            if client.block_on(store.settings()).is_ok_and(|settings| settings.has_own_encryption()) {
                context.output.warning(&format!(
                    "nothing can be restored from {url} without the passwords of rclone's crypt; keep them with the \
                     key, or keep a kit of this repository"
                ));
            }
        }
    }

    /// The settings of the remote of `address`, with the files that they name. The lookup runs on the runtime of `client`.
    pub fn remote_settings(
        &self,
        address: RcloneAddress,
        client: &Client,
        context: &Context,
    ) -> Result<RemoteSettings, Failure> {
        let options = &self.store_options.rclone;
        let settings = client.block_on(RcloneStore::new(address, options, false).settings())?;
        let config_dir = options.config_file.as_deref().and_then(Path::parent).unwrap_or(Path::new(""));
        Ok(settings.embed_files(&context.environment.home(), config_dir)?)
    }
}

/// Makes later commands use the remotes of `working`, which was the configuration of `options` before a restore.
fn keep_logins(working: &str, options: &RcloneOptions, context: &Context) -> Result<(), Failure> {
    // The restore may have changed which file is used, too.
    let Some(mut file) = config_file(&context.environment) else { return Ok(()) };
    let restored = fs::read_to_string(&file).unwrap_or_default();
    if restored != working && [&restored, working].iter().any(|text| text.contains(ENCRYPTED_MARK)) {
        file.set_file_name("lifeboat-rclone.conf");
        atomic_write(&file, working.as_bytes())?;
        save_variables(
            RcloneOptions { config_file: Some(file.clone()), ..options.clone() },
            &context.environment,
        )?;
    } else if let Some(merged) = with_working_remotes(&restored, working) {
        // In place, so that it keeps its restored owner and mode.
        fs::write(&file, merged).map_err(|error| SysError::at("write", &file, error))?;
    } else {
        return Ok(());
    }
    context.output.note(&format!("kept this machine's remotes in {}", escape::path(&file)));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_variable_reaches_rclone_that_changes_what_it_lists_or_writes() {
        for name in
            ["CONFIG_PASS", "CONFIG_MY_TYPE", "DRIVE_USE_TRASH", "TPSLIMIT", "TPSLIMIT_BURST", "CA_CERT"]
        {
            assert!(is_forwarded(&format!("RCLONE_{name}")), "{name}");
        }
        for name in [
            "DRY_RUN",
            "EXCLUDE",
            "MAX_AGE",
            "MAX_DEPTH",
            "IGNORE_EXISTING",
            "RC_ADDR",
            "BACKUP_DIR",
            "CONFIG",
        ] {
            assert!(!is_forwarded(&format!("RCLONE_{name}")), "{name}");
        }
    }
}
