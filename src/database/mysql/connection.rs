//! How every program that Lifeboat starts connects to a server: with the job's address, options and password.
//!
//! MariaDB's clients take a password in `MYSQL_PWD` for no password, and then stop verifying the server's certificate.
//! So over a network the password reaches them in an option file, on a pipe.

use engine::repo::snapshot::attachment::Attachment;
use engine::sys::command::Invocation;
use machine::script;

use crate::spec::ServerConnection;

/// Runs the program `$0`, with the password of `MYSQL_PWD` in an option file.
const WITH_PASSWORD: &str = script!("connection/password.sh");

/// The detail of a dump with its job's connection options, one on each line.
const OPTIONS_KEY: &str = "connection_options";

/// The options that choose the option files. The programs accept them only before all others.
const FILE_OPTIONS: [&str; 5] =
    ["no-defaults", "defaults-file", "defaults-extra-file", "defaults-group-suffix", "login-path"];
const OPTIONS_WITH_VALUE: [&str; 21] = [
    "host",
    "port",
    "socket",
    "user",
    "protocol",
    "bind-address",
    "default-auth",
    "plugin-dir",
    "server-public-key-path",
    "compression-algorithms",
    "zstd-compression-level",
    "ssl-ca",
    "ssl-capath",
    "ssl-cert",
    "ssl-key",
    "ssl-cipher",
    "ssl-crl",
    "ssl-crlpath",
    "ssl-mode",
    "ssl-fp",
    "tls-version",
];
const OTHER_OPTION_PREFIXES: [&str; 6] =
    ["ssl", "tls", "compress", "password", "get-server-public-key", "cleartext-plugin"];

/// A job's `options`, divided by which programs get them. Each has its value in the same word.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct JobOptions {
    pub files: Vec<String>,
    pub connection: Vec<String>,
    /// Those that only the dump program knows.
    pub dump: Vec<String>,
}

/// The name of a long option, without the prefixes that every option may have.
fn bare_name(option: &str) -> Option<String> {
    let name = option.strip_prefix("--")?.split('=').next()?.replace('_', "-");
    let prefixes = ["loose-", "skip-", "disable-", "enable-"];
    Some(
        prefixes
            .iter()
            .fold(name.as_str(), |name, prefix| name.strip_prefix(prefix).unwrap_or(name))
            .to_owned(),
    )
}

impl JobOptions {
    pub(crate) fn of(options: &[String]) -> Self {
        let (mut divided, mut words) = (Self::default(), options.iter());
        while let Some(word) = words.next() {
            let short = [
                ("-h", "host"),
                ("-P", "port"),
                ("-S", "socket"),
                ("-u", "user"),
                ("-p", "password"),
                ("-C", "compress"),
            ];
            let long = short.iter().find_map(|(flag, name)| {
                word.strip_prefix(flag)
                    .map(|value| format!("--{name}{}{value}", if value.is_empty() { "" } else { "=" }))
            });
            let mut option = long.unwrap_or_else(|| word.clone());
            let name = bare_name(&option).unwrap_or_default();
            let takes_value = OPTIONS_WITH_VALUE.contains(&name.as_str());
            if takes_value && !option.contains('=') {
                option.extend(words.next().map(|value| format!("={value}")));
            }
            let list = if FILE_OPTIONS.contains(&name.as_str()) {
                &mut divided.files
            } else if takes_value || OTHER_OPTION_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
                &mut divided.connection
            } else {
                &mut divided.dump
            };
            list.push(option);
        }
        divided
    }

    /// Stores with `dump` what a load into the same server needs. A password is never stored.
    pub(crate) fn record_in(&self, dump: &mut Attachment) {
        let is_public = |option: &&String| !bare_name(option).is_some_and(|name| name.contains("pass"));
        let lines: Vec<&str> =
            self.files.iter().chain(&self.connection).filter(is_public).map(String::as_str).collect();
        dump.details.extend((!lines.is_empty()).then(|| (OPTIONS_KEY.to_owned(), lines.join("\n"))));
    }

    pub(crate) fn recorded_in(dump: &Attachment) -> Self {
        Self::of(&Vec::from_iter(
            dump.details.get(OPTIONS_KEY).into_iter().flat_map(|all| all.lines()).map(str::to_owned),
        ))
    }

    /// The tables of `database` that the dump program's option `name` is given for.
    pub(crate) fn tables_after(&self, name: &str, database: &str) -> Vec<String> {
        let next_words = self.dump.iter().skip(1).map(String::as_str).chain([""]);
        let options =
            self.dump.iter().zip(next_words).filter(|(word, _)| bare_name(word).as_deref() == Some(name));
        let values = options.map(|(word, next)| word.split_once('=').map_or(next, |(_, value)| value));
        values
            .filter_map(|value| value.strip_prefix(database)?.strip_prefix('.'))
            .map(str::to_owned)
            .collect()
    }

    /// Whether the programs may connect over a network, to `host` or to one that is named elsewhere.
    pub(crate) fn may_use_network(&self, host: Option<&str>, has_credentials_file: bool) -> bool {
        host.is_some() || has_credentials_file || !self.files.is_empty() || !self.connection.is_empty()
    }
}

/// The arguments of `sh` that precede a program and its arguments, which then gets the password safely.
pub(crate) fn password_wrapper() -> [&'static str; 2] {
    ["-c", WITH_PASSWORD]
}

/// The address and user of `server`, and the options that say how to connect to it.
pub(crate) fn address_arguments(server: &ServerConnection) -> Vec<String> {
    let socket = server.socket.as_ref().map(|socket| format!("--socket={}", socket.display()));
    let host = server.host.as_ref().map(|host| format!("--host={host}"));
    let port = server.port.map(|port| format!("--port={port}"));
    let user = server.user.as_ref().map(|user| format!("--user={user}"));
    [socket, host, port, user]
        .into_iter()
        .flatten()
        .chain(JobOptions::of(&server.options).connection)
        .collect()
}

/// Adds the password of `server`, if the job has one.
pub(crate) fn with_password(invocation: Invocation, server: &ServerConnection) -> Invocation {
    server
        .password
        .iter()
        .fold(invocation, |invocation, password| invocation.with_env("MYSQL_PWD", password.expose()))
}

/// Builds an invocation of `program`, with the connection options before `arguments`.
pub(crate) fn server_invocation(server: &ServerConnection, program: &str, arguments: &[&str]) -> Invocation {
    let options = JobOptions::of(&server.options);
    let credentials =
        server.credentials_file.as_ref().map(|file| format!("--defaults-extra-file={}", file.display()));
    let words = credentials.into_iter().chain(options.files.clone()).chain(address_arguments(server));
    let mut invocation =
        server.invocation(program, words.chain(arguments.iter().map(|word| (*word).to_owned())));
    let has_password = server.password.is_some() || server.container.is_some();
    if has_password && options.may_use_network(server.host.as_deref(), server.credentials_file.is_some()) {
        let program = std::mem::replace(&mut invocation.program, "sh".into());
        invocation.arguments.splice(..0, password_wrapper().map(Into::into).into_iter().chain([program]));
    }
    with_password(invocation, server)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connection_options_are_found_however_they_are_spelled_and_no_password_is_recorded() {
        let words = "--ssl-ca ca.pem --skip_ssl_verify_server_cert -C -h db -psecret --ignore-table=a.b \
                     --loose-ssl-mode=REQUIRED --login-path=backup --skip-comments";
        let options = JobOptions::of(&words.split(' ').map(str::to_owned).collect::<Vec<_>>());
        assert_eq!(options.files, ["--login-path=backup"]);
        assert_eq!(options.dump, ["--ignore-table=a.b", "--skip-comments"]);
        let mut dump = Attachment::default();
        options.record_in(&mut dump);
        assert_eq!(
            JobOptions::recorded_in(&dump).connection.join(" "),
            "--ssl-ca=ca.pem --skip_ssl_verify_server_cert --compress --host=db --loose-ssl-mode=REQUIRED"
        );
        assert!(options.connection.contains(&"--password=secret".to_owned()));
    }
}
