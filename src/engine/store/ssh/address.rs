//! Parses `sftp://USER@HOST:PORT/PATH`, restic's `sftp:USER@HOST:PATH`, and `ssh://USER@HOST:PORT/PATH`.
//!
//! The path of a URL is absolute, as in RFC 3986. `/~/` or `/./` before it means the account's home directory.

use std::path::PathBuf;

use crate::base::hex::percent_decode;

/// Hosted storage allows about ten connections for an account, and a second command may be running.
const CONNECTIONS_DEFAULT: usize = 5;
const CONNECTIONS_MAX: usize = 32;
const PASSWORD_ERROR: &str = "the address must not contain a password; log in with a key";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SshProtocol {
    Sftp,
    /// The protocol of `lifeboat serve`.
    Serve,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SshAddress {
    pub protocol: SshProtocol,
    pub user: Option<String>,
    /// A name, an address without brackets, or a `Host` of ssh's configuration.
    pub host: String,
    pub port: Option<u16>,
    /// Absolute, or relative to the home directory, which is `.`. Without a final slash, except for `/`.
    pub path: String,
    pub identity: Option<PathBuf>,
    pub known_hosts: Option<PathBuf>,
    pub ssh_config: Option<PathBuf>,
    /// Lifeboat's program on the server, if the key has no forced command.
    pub remote_program: Option<String>,
    pub connections_max: usize,
}

impl SshAddress {
    /// `None` if `url` is not an address of this kind; the error says what is wrong with it.
    pub fn parse(url: &str) -> Option<Result<Self, String>> {
        let (base, options) = url.split_once('?').unwrap_or((url, ""));
        let (protocol, parts) = match base.split_once(':')? {
            ("sftp", rest) if !rest.starts_with("//") => (SshProtocol::Sftp, split_scp_style(rest)),
            ("sftp", rest) => (SshProtocol::Sftp, split_url(&rest[2..])),
            ("ssh", rest) => (SshProtocol::Serve, split_url(rest.strip_prefix("//")?)),
            _ => return None,
        };
        Some(parts.and_then(|(machine, path)| {
            let mut address = Self::new(protocol, machine, &path)?;
            options
                .split('&')
                .filter(|option| !option.is_empty())
                .try_for_each(|one| address.set_option(one))?;
            Ok(address)
        }))
    }

    fn new(protocol: SshProtocol, authority: &str, path: &str) -> Result<Self, String> {
        let (user, server) =
            authority.rsplit_once('@').map_or((None, authority), |(user, at)| (Some(user), at));
        if user.is_some_and(|user| user.contains(':')) {
            return Err(PASSWORD_ERROR.into());
        }
        let user = user.map(decode).transpose()?;
        let (host, port) = split_host(server);
        let port = port.filter(|port| !port.is_empty()).map(|port| {
            let number = port.parse::<u16>().ok().filter(|number| *number > 0);
            number.ok_or_else(|| format!("`{port}` is not a valid port; use USER@HOST:PORT/PATH"))
        });
        // ssh passes both names to the shell of a ProxyCommand, and treats a leading dash as an option.
        let is_valid_name = |name: &str, extra_chars: &str| {
            let is_allowed = |c: char| c.is_alphanumeric() || extra_chars.contains(c);
            !name.is_empty() && !name.starts_with('-') && name.chars().all(is_allowed)
        };
        if !is_valid_name(host, "._-:%") {
            return Err("the host name is missing or invalid; use USER@HOST:PORT/PATH".into());
        }
        if user.as_ref().is_some_and(|user| !is_valid_name(user, "._-@+=\\")) {
            return Err("the user name is empty or invalid".into());
        }
        Ok(Self {
            protocol,
            user,
            host: host.to_owned(),
            port: port.transpose()?,
            path: normalise(path)?,
            identity: None,
            known_hosts: None,
            ssh_config: None,
            remote_program: None,
            connections_max: CONNECTIONS_DEFAULT,
        })
    }

    fn set_option(&mut self, option: &str) -> Result<(), String> {
        let (name, value) = option.split_once('=').unwrap_or((option, ""));
        let value = decode(value)?;
        let file = || {
            let is_safe_path = value.starts_with('/') && !value.contains(['"', '\\', '$', '\n']);
            let why = || format!("`{name}` must be an absolute path without quotes, backslashes or `$`");
            is_safe_path.then(|| Some(PathBuf::from(&value))).ok_or_else(why)
        };
        match name {
            "identity" => self.identity = file()?,
            "known-hosts" => self.known_hosts = file()?,
            "ssh-config" => self.ssh_config = file()?,
            "program" if self.protocol == SshProtocol::Serve && !value.is_empty() => {
                self.remote_program = Some(value.clone());
            }
            "connections" => {
                let number = value.parse().ok().filter(|number| (1..=CONNECTIONS_MAX).contains(number));
                self.connections_max = number
                    .ok_or_else(|| format!("`connections` must be a number from 1 to {CONNECTIONS_MAX}"))?;
            }
            _ => {
                return Err(format!(
                    "unknown option `{name}`; valid options are identity, known-hosts, ssh-config, connections \
                     and, for ssh://, program=PATH"
                ));
            }
        }
        Ok(())
    }

    /// `USER@HOST:PORT`, with the parts that were given.
    pub fn authority(&self) -> String {
        let user = self.user.as_ref().map(|user| format!("{user}@")).unwrap_or_default();
        let port = self.port.map(|port| format!(":{port}")).unwrap_or_default();
        let (open, close) = if self.host.contains(':') { ("[", "]") } else { ("", "") };
        format!("{user}{open}{}{close}{port}", self.host)
    }

    /// The canonical form of the address, without options.
    pub fn location(&self) -> String {
        let scheme = match self.protocol {
            SshProtocol::Sftp => "sftp",
            SshProtocol::Serve => "ssh",
        };
        let path = match self.path.as_str() {
            "." => "/~".to_owned(),
            path if path.starts_with('/') => path.to_owned(),
            path => format!("/~/{path}"),
        };
        format!("{scheme}://{}{}", self.authority(), path.replace('%', "%25").replace('?', "%3F"))
    }

    /// Whether both evidently name the same directory, by either protocol.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        let is_same_account = self.path.starts_with('/') || self.user == other.user;
        (&self.host, self.port.unwrap_or(22), &self.path)
            == (&other.host, other.port.unwrap_or(22), &other.path)
            && is_same_account
    }
}

/// Splits `MACHINE/PATH`.
fn split_url(rest: &str) -> Result<(&str, String), String> {
    let path_start = rest
        .find('/')
        .ok_or("the directory is missing: add /PATH, or /~/PATH for a path in the home directory")?;
    let path = decode(&rest[path_start..])?;
    let home_relative = ["/~", "/."].iter().find_map(|home| path.strip_prefix(home));
    let home_relative = home_relative.filter(|below| below.is_empty() || below.starts_with('/'));
    Ok((&rest[..path_start], home_relative.map_or_else(|| path.clone(), |below| format!(".{below}"))))
}

/// Splits `MACHINE:PATH`, where the path is taken as it is written.
fn split_scp_style(rest: &str) -> Result<(&str, String), String> {
    let search_start = rest.split('/').next().and_then(|first| first.find(']')).unwrap_or(0);
    let colon = search_start
        + rest[search_start..].find(':').ok_or("expected sftp://USER@HOST/PATH, or sftp:USER@HOST:PATH")?;
    let path = &rest[colon + 1..];
    let server = path.split('/').next().and_then(|first| first.rsplit_once('@'));
    if !rest[..colon].contains('@') && server.is_some_and(|(_, server)| server.contains(':')) {
        return Err(PASSWORD_ERROR.into());
    }
    let home_relative = path.strip_prefix('~').filter(|below| below.is_empty() || below.starts_with('/'));
    Ok((&rest[..colon], home_relative.map_or_else(|| path.to_owned(), |below| format!(".{below}"))))
}

/// Splits `HOST:PORT` or `[ADDRESS]:PORT`.
fn split_host(server: &str) -> (&str, Option<&str>) {
    match server.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((host, port)) => (host, Some(port.strip_prefix(':').unwrap_or(port))),
        None => server.split_once(':').map_or((server, None), |(host, port)| (host, Some(port))),
    }
}

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode(text).and_then(|bytes| String::from_utf8(bytes).ok());
    decoded.ok_or_else(|| "invalid percent-encoding; use %25 for a literal `%`".into())
}

fn normalise(path: &str) -> Result<String, String> {
    if path.contains(char::is_control) {
        return Err("the path contains a control character".into());
    }
    let names: Vec<&str> = path.split('/').filter(|name| !matches!(*name, "" | ".")).collect();
    Ok(match names.join("/") {
        names if path.starts_with('/') => format!("/{names}"),
        names if names.is_empty() => ".".into(),
        names => names,
    })
}

#[cfg(test)]
mod tests {
    use super::SshAddress;

    fn parse(url: &str) -> Result<SshAddress, String> {
        SshAddress::parse(url).unwrap()
    }

    #[test]
    fn every_spelling_of_a_place_has_one_location_which_means_the_same() {
        for (typed, location) in [
            ("sftp://u@nas:2222/srv/repo/", "sftp://u@nas:2222/srv/repo"),
            ("sftp://u@nas:2222//srv/repo", "sftp://u@nas:2222/srv/repo"),
            ("sftp://nas:/srv?connections=2", "sftp://nas/srv"),
            ("sftp:u@nas:/srv/repo", "sftp://u@nas/srv/repo"),
            ("sftp:u@nas:repo", "sftp://u@nas/~/repo"),
            ("sftp:nas:~/repo", "sftp://nas/~/repo"),
            ("sftp:nas:", "sftp://nas/~"),
            ("sftp:nas:/a:b/100%", "sftp://nas/a:b/100%25"),
            ("sftp:u@corp@[::1]:/r", "sftp://u@corp@[::1]/r"),
            ("sftp://[::1]:23/./r", "sftp://[::1]:23/~/r"),
            ("sftp://nas/.hidden/a%20b", "sftp://nas/.hidden/a b"),
            ("ssh://u@nas/~/r?program=/opt/lifeboat", "ssh://u@nas/~/r"),
        ] {
            let address = parse(typed).unwrap();
            assert_eq!(address.location(), location, "{typed}");
            assert!(parse(location).unwrap().is_same(&address), "{typed}");
        }
    }

    #[test]
    fn what_ssh_could_take_for_something_else_is_refused() {
        for wrong in [
            "sftp://-oProxyCommand=x/r",
            "sftp://-l@nas/r",
            "sftp://a;b/r",
            "sftp://u%20v@nas/r",
            "sftp://u:secret@nas/r",
            "sftp://nas:r/s",
            "sftp://nas:0/r",
            "sftp://nas",
            "sftp:///r",
            "sftp:nas",
            "sftp://nas/a%0Ab",
            "sftp://nas/r?identity=relative",
            "sftp://nas/r?program=x",
            "ssh://nas/r?connections=0",
            "ssh://nas/r?identy=/k",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
        assert!(["/sftp:a:b", "ssh:nas:/r", "s3://b"].iter().all(|other| SshAddress::parse(other).is_none()));
    }
}
