//! What a configuration's tasks need from outside their container: paths, secret files and variables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use config::database::DatabaseSettings;
use config::environment;
use config::model::JobSettings;
use config::notify::channel::ChannelSettings;
use config::repository::RepositorySettings;
use context::Context;
use context::exit::Failure;
use engine::store::location::{self, StoreLocation};
use engine::text::escape;
use monitoring::notify::model::SecretSource;
use support::schedule::files::ScheduledTask;

use crate::schedule::manifest::{CACHE_VOLUME, STATE_VOLUME};
use crate::schedule::{normalized_path, rclone};

/// A mount at or above one of these would break the image, or be hidden by a mount of the runtime.
const IMAGE_PATHS: [&str; 19] = [
    "/bin",
    "/dev",
    "/etc/alternatives",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/resolv.conf",
    "/lib",
    "/lib64",
    "/proc",
    "/sbin",
    "/sys",
    "/tmp",
    "/usr/bin",
    "/usr/lib",
    "/usr/local/bin/lifeboat",
    "/usr/share/zoneinfo",
    "/var/tmp",
    STATE_VOLUME,
    CACHE_VOLUME,
];
const ACCESS_KEY_VARIABLES: [&str; 2] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];
/// Passed on if the printing shell has them.
const BUCKET_VARIABLES: [&str; 5] =
    ["AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_REGION", "AWS_DEFAULT_REGION", "AWS_PROFILE"];

#[derive(Debug, Default)]
pub(super) struct Requirements {
    pub config_file: PathBuf,
    /// Sources, repositories and sockets, each with whether it is written to.
    pub data: BTreeMap<PathBuf, bool>,
    /// The configuration, and the keys and other small files that it names.
    pub files: BTreeSet<PathBuf>,
    /// Variables with their values, none of them secret.
    pub variables: BTreeMap<&'static str, String>,
    /// Variables whose values come from outside, each with whether it is required.
    pub secret_variables: BTreeMap<String, bool>,
    pub uses_localhost: bool,
    /// The drills that load a dump into a server, which runs in namespaces of its own.
    pub sandboxed_tasks: BTreeSet<String>,
    pub warnings: Vec<String>,
    home: Option<PathBuf>,
}

impl Requirements {
    pub(super) fn collect(tasks: &[ScheduledTask], context: &Context) -> Result<Self, Failure> {
        let settings = context.settings()?;
        let config_file = config::locate(context.global.config.as_deref(), &context.environment);
        let mut all = Self {
            config_file: normalized_path(&config_file.unwrap_or_default()),
            home: context.environment.path("HOME"),
            ..Self::default()
        };
        all.files.insert(all.config_file.clone());
        for name in tasks.iter().filter_map(ScheduledTask::job) {
            all.add_job(name, &settings.job[name])?;
        }
        let has_dump = |name: &String| settings.job.get(name).is_some_and(|job| !job.database.is_empty());
        let drills = tasks.iter().filter(|task| task.arguments[0] == "drill");
        let loading = drills
            .filter(|task| task.arguments[1..].iter().take_while(|word| *word != "--repo").any(has_dump));
        all.sandboxed_tasks = loading.map(|task| task.name.clone()).collect();
        if !all.sandboxed_tasks.is_empty() && context.environment.is_root {
            all.warnings.push(
                "drills load dumps, so the container gets SYS_ADMIN and NET_ADMIN, and its image needs their servers".into(),
            );
        } else if !std::mem::take(&mut all.sandboxed_tasks).is_empty() {
            all.warnings.push(
                "only root can drill a dump, so the drills will be partial; print this as root, or drill on another machine"
                    .into(),
            );
        }
        if tasks.iter().any(|task| task.arguments.iter().any(|word| word == "--boot")) {
            all.warnings.push("`boot_every` needs QEMU, which the image lacks by default".into());
        }
        for name in tasks.iter().map(|task| &task.repository).collect::<BTreeSet<_>>() {
            all.add_repository(name, &settings.repository[name])?;
            all.add_rclone(&settings.repository[name], context);
        }
        for (name, channel) in &settings.channel {
            all.add_channel(name, channel.clone())?;
        }
        all.variables.insert("LIFEBOAT_CONFIG", all.config_file.display().to_string());
        // `~` in the configuration means HOME, and ssh looks at the home of the passwd entry that libnss-unknown makes.
        for name in ["HOME", "NSS_UNKNOWN_HOME"] {
            all.variables.extend(all.home.as_ref().map(|home| (name, home.display().to_string())));
        }
        all.data.keys().chain(&all.files).try_for_each(|path| ensure_mountable(path))?;
        Ok(all)
    }

    fn add_data(&mut self, path: &Path, is_written: bool) {
        *self.data.entry(normalized_path(path)).or_default() |= is_written;
    }

    fn add_files<'p>(&mut self, paths: impl IntoIterator<Item = &'p PathBuf>) {
        self.files.extend(paths.into_iter().map(|path| normalized_path(path)));
    }

    /// Adds the regular files of a directory in the user's home that `is_wanted` accepts; false if there is none.
    fn add_home_files(&mut self, dir: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
        let entries = self.home.iter().filter_map(|home| home.join(dir).read_dir().ok()).flatten().flatten();
        let wanted = entries.filter(|entry| entry.file_name().to_str().is_some_and(&is_wanted));
        let paths: Vec<PathBuf> = wanted.map(|entry| entry.path()).filter(|path| path.is_file()).collect();
        self.add_files(&paths);
        !paths.is_empty()
    }

    fn note_address(&mut self, address: &str) {
        self.uses_localhost |= ["localhost", "127.0.0.1", "[::1]"].iter().any(|name| address.contains(name));
    }

    fn note_commands(&mut self, table: &str, has_commands: bool) {
        let text =
            format!("the commands of [{table}] run in the container; add the programs and files they need");
        if has_commands && !self.warnings.contains(&text) {
            self.warnings.push(text);
        }
    }

    fn add_job(&mut self, name: &str, job: &JobSettings) -> Result<(), Failure> {
        let has_database = |is_so: fn(&DatabaseSettings) -> bool| job.database.iter().any(is_so);
        let host_only = [
            ("system", job.system == Some(true)),
            ("compose", job.compose.is_some()),
            ("snapshot", job.snapshot.is_some()),
            ("freeze", job.freeze.is_some()),
            ("container", job.container.is_some() || has_database(|one| one.container.is_some())),
            ("run_as", has_database(|one| one.run_as.is_some())),
            ("point_in_time", has_database(|one| one.point_in_time.is_some() && !one.archives_binlog())),
        ];
        if let Some((key, _)) = host_only.iter().find(|(_, is_set)| *is_set) {
            return Err(Failure::usage(format!("job {name} has `{key}`, which needs the host itself"))
                .hint("remove that key, or run the job on the host with `lifeboat schedule install`"));
        }
        job.sources.iter().for_each(|path| self.add_data(path, false));
        self.add_files(job.exclude_files.iter().chain(&job.files_from));
        if !job.files_from.is_empty() {
            self.warnings.push(format!("add a mount for each path in the `files_from` of job {name}"));
        }
        let (table, hooks) =
            (format!("job.{name}"), [&job.hooks.before, &job.hooks.after, &job.hooks.on_failure]);
        self.note_commands(&table, job.stream.is_some() || hooks.iter().any(|commands| !commands.is_empty()));
        job.database.iter().try_for_each(|database| self.add_database(&table, database))
    }

    fn add_database(&mut self, table: &str, database: &DatabaseSettings) -> Result<(), Failure> {
        self.add_files(database.password_file.iter().chain(&database.credentials_file));
        self.secret_variables.extend(database.password_env.clone().map(|name| (name, true)));
        self.note_commands(table, database.password_command.is_some() || !database.program.is_empty());
        // Whole directories, because SQLite writes files beside its own, and a server creates its socket anew.
        match (&database.path, &database.socket, &database.host) {
            (Some(file), ..) => self.add_data(file.parent().unwrap_or(file), true),
            (_, Some(dir), _) if database.engine == "postgres" => self.add_data(dir, false),
            (_, Some(socket), _) => self.add_data(socket.parent().unwrap_or(socket), false),
            (.., Some(host)) => self.note_address(host),
            _ if !database.program.is_empty() => {}
            _ => {
                let text = format!("a container cannot find the server of the database {}", database.name);
                return Err(Failure::usage(text).hint(format!("set its `host` or `socket` in [{table}]")));
            }
        }
        Ok(())
    }

    fn add_repository(&mut self, name: &str, repository: &RepositorySettings) -> Result<(), Failure> {
        self.add_files(repository.identity_file.iter().chain(&repository.passphrase_file));
        if !repository.has_key_source() {
            self.secret_variables.insert("LIFEBOAT_PASSPHRASE".into(), true);
        }
        self.note_commands(&format!("repository.{name}"), repository.passphrase_command.is_some());
        for url in repository.replica.iter().map(|replica| &replica.url).chain([&repository.url]) {
            self.note_address(url);
            match location::parse(url)? {
                StoreLocation::Directory(dir) => self.add_data(&dir, true),
                StoreLocation::S3(options) => {
                    self.add_files(&options.ca_bundle);
                    self.add_home_files(".aws", |file| file == "config");
                    let has_file = self.add_home_files(".aws", |file| file == "credentials");
                    let is_set = |name: &&str| environment::named(name).is_some();
                    // They are optional, because an instance or a pod may have a role instead.
                    let key = ACCESS_KEY_VARIABLES.into_iter().filter(|name| !has_file || is_set(name));
                    let names = key.chain(BUCKET_VARIABLES.into_iter().filter(is_set));
                    self.secret_variables.extend(names.map(|name| (name.to_owned(), false)));
                }
                StoreLocation::Rclone(_) => {}
                StoreLocation::Ssh(address) => {
                    self.add_files(
                        address.identity.iter().chain(&address.known_hosts).chain(&address.ssh_config),
                    );
                    self.add_home_files(".ssh", |file| match file {
                        "config" => address.ssh_config.is_none(),
                        "known_hosts" => address.known_hosts.is_none(),
                        file => address.identity.is_none() && file.starts_with("id_"),
                    });
                    if address.identity.is_none() || address.known_hosts.is_none() {
                        self.warnings.push(format!(
                            "the url of [repository.{name}] lacks identity= or known-hosts=, so ssh has only the \
                             config, known_hosts and id_* of ~/.ssh"
                        ));
                    }
                }
            }
        }
        Ok(())
    }

    fn add_rclone(&mut self, repository: &RepositorySettings, context: &Context) {
        if !rclone::is_used_by(repository) {
            return;
        }
        let file =
            context::rclone::config_file(&context.environment).and_then(|file| file.canonicalize().ok());
        if let Some((file, dir)) = file.zip(rclone::config_dir(repository, context)) {
            // The whole directory, because rclone replaces the file when it renews a token.
            self.add_data(&dir, true);
            self.variables.insert("RCLONE_CONFIG", file.display().to_string());
        }
        self.secret_variables.extend(rclone::shell_variables(context).into_iter().map(|name| (name, true)));
        let warning = "the image needs rclone: build it with the program in its build context".to_owned();
        if !self.warnings.contains(&warning) {
            self.warnings.push(warning);
        }
    }

    fn add_channel(&mut self, name: &str, mut channel: ChannelSettings) -> Result<(), Failure> {
        let table = format!("channel.{name}");
        self.add_files(&channel.ca_file);
        channel.socket.iter().for_each(|socket| self.add_data(socket, false));
        channel.server.iter().chain(&channel.url).for_each(|address| self.note_address(address));
        self.note_commands(&table, !channel.program.is_empty());
        for source in channel.secrets_mut().filter_map(|text| SecretSource::parse(text)) {
            match source {
                SecretSource::File(path) => self.add_files([&path]),
                SecretSource::Variable(variable) => self.secret_variables.extend([(variable, true)]),
                SecretSource::Command(_) | SecretSource::Program(_) => self.note_commands(&table, true),
                SecretSource::Credential(_) => {
                    return Err(Failure::usage(format!("[{table}] uses a credential of systemd"))
                        .hint("refer to the secret as \"file:PATH\" or \"env:NAME\""));
                }
                SecretSource::Plain(_) => {}
            }
        }
        Ok(())
    }
}

pub(super) fn ensure_mountable(path: &Path) -> Result<(), Failure> {
    let shown = escape::path(path);
    if path.to_str().is_none_or(|text| text.contains(char::is_control)) {
        return Err(Failure::usage(format!("cannot mount {shown}: it is not printable text")));
    }
    if IMAGE_PATHS.iter().any(|own| Path::new(own).starts_with(path)) {
        return Err(Failure::usage(format!(
            "cannot mount {shown} at its own path: the container needs its own"
        ))
        .hint(
            "name directories below it instead, or run Lifeboat on the host with `lifeboat schedule install`",
        ));
    }
    Ok(())
}
