//! The settings of a remote and of those that it is built on, as another machine or account needs them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::Path;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::base::time::Timestamp;
use crate::store::rclone::address::is_remote_name;
use crate::sys::error::SysResult;
use crate::sys::file::read_bounded;
use crate::sys::home::HomeDir;

const FILE_MAX_BYTES: u64 = 256 << 10;
const TOKEN: &str = "token";
const CONFIG_DIR: &str = "${RCLONE_CONFIG_DIR}";
const CERTIFICATE_KEYS: [&str; 3] = ["override.ca_cert", "override.client_cert", "override.client_key"];
const DAY: Duration = Duration::from_secs(86_400);

/// The keys and values of one remote.
type Section = BTreeMap<String, String>;

/// How long the copy of a token stays valid while this machine goes on renewing its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TokenValidity {
    /// There is no token, or the service keeps accepting the same one.
    Unlimited,
    Until(Timestamp),
    /// The service replaces the token at each use, so the copy and the original would lock each other out.
    SingleUse,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteSettings {
    sections: BTreeMap<String, Section>,
    /// The contents of the files that `embed_files` has read, by their names beside the configuration.
    files: BTreeMap<String, Vec<u8>>,
}

impl fmt::Debug for RemoteSettings {
    /// Names only: values may be secret.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.sections.keys()).finish()
    }
}

impl RemoteSettings {
    /// The remote `name` and those below it, from rclone's configuration and `variables`. The error is the name of a
    /// remote that is missing.
    pub(super) fn select(
        name: &str,
        configured: &BTreeMap<String, Section>,
        variables: &[(String, String)],
    ) -> Result<Self, String> {
        let (mut sections, mut pending) = (BTreeMap::new(), vec![name.to_owned()]);
        while let Some(name) = pending.pop() {
            let overrides = |prefix: String| {
                let prefix = format!("RCLONE_{}_", prefix.to_uppercase());
                let key = move |variable: &String| variable.strip_prefix(&prefix).map(str::to_lowercase);
                variables.iter().filter_map(move |(variable, value)| Some((key(variable)?, value.clone())))
            };
            let own = Section::from_iter(overrides(format!("CONFIG_{name}")));
            let mut section = configured.get(&name).cloned().unwrap_or_default();
            let backend =
                own.get("type").or(section.get("type")).ok_or_else(|| name.clone())?.replace(' ', "");
            section.extend(overrides(backend).chain(own));
            let below = Vec::from_iter(wrapped_paths(&section).filter_map(remote_of).map(str::to_owned));
            sections.insert(name, section);
            pending.extend(below.into_iter().filter(|name| !sections.contains_key(name)));
        }
        Ok(Self { sections, files: BTreeMap::new() })
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.sections.keys()
    }

    pub fn extend(&mut self, other: Self) {
        self.sections.extend(other.sections);
        self.files.extend(other.files);
    }

    pub fn remove(&mut self, name: &str) {
        self.sections.remove(name);
        self.files.retain(|file, _| !file.starts_with(&file_prefix(name)));
    }

    /// The types of the backends that hold the data, such as `drive` below a `crypt`.
    pub fn backend_types(&self) -> BTreeSet<&str> {
        let mut types = BTreeSet::new();
        for section in self.sections.values() {
            let mut wrapped = wrapped_paths(section).peekable();
            types.extend(wrapped.peek().is_none().then(|| section.get("type")).flatten().map(String::as_str));
            types.extend(wrapped.filter(|path| remote_of(path).is_none()).map(|path| {
                path.strip_prefix(':').and_then(|rest| rest.split([',', ':']).next()).unwrap_or("local")
            }));
        }
        types
    }

    /// The remote that logs in with OAuth, if one does.
    pub fn token_remote(&self) -> Option<&String> {
        self.sections.iter().find(|(_, section)| section.contains_key(TOKEN)).map(|(name, _)| name)
    }

    /// By the services' documentation, as rclone's manual cites it.
    pub fn token_validity(&self) -> TokenValidity {
        let Some(section) = self.token_remote().map(|name| &self.sections[name]) else {
            return TokenValidity::Unlimited;
        };
        let token: serde_json::Value = serde_json::from_str(&section[TOKEN]).unwrap_or_default();
        let has_refresh_token = token["refresh_token"].as_str().is_some_and(|text| !text.is_empty());
        // That of the access token, which is about an hour after the refresh token was issued.
        let expiry = token["expiry"].as_str().and_then(parse_time).filter(|time| time.seconds > 0);
        match (section.get("type").map(String::as_str), expiry) {
            _ if section.get("client_credentials").is_some_and(|value| value == "true") => {
                TokenValidity::Unlimited
            }
            (Some("box" | "jottacloud"), _) if has_refresh_token => TokenValidity::SingleUse,
            (Some("onedrive"), Some(expiry)) if has_refresh_token => {
                TokenValidity::Until(expiry.plus(DAY * 89))
            }
            _ => TokenValidity::Unlimited,
        }
    }

    /// Text that changes with the settings or with a new login, but not when a token is renewed. It holds secrets.
    pub fn login_identity(&self) -> String {
        let keeps_refresh_token =
            |section: &&Section| section.get("type").is_some_and(|name| name == "drive" || name == "dropbox");
        let tokens = self.sections.values().filter(keeps_refresh_token).filter_map(|section| {
            serde_json::from_str::<serde_json::Value>(section.get(TOKEN)?)
                .ok()
                .map(|token| token["refresh_token"].to_string())
        });
        self.clone().without_tokens().config_text() + &String::from_iter(tokens)
    }

    /// rclone asks for a login then.
    pub fn without_tokens(mut self) -> Self {
        self.sections.values_mut().filter_map(|section| section.get_mut(TOKEN)).for_each(String::clear);
        self
    }

    /// The URL of the server that holds the data, without a login or a query, if it is known.
    pub fn endpoint(&self) -> Option<String> {
        self.sections.values().find_map(|section| {
            let setting = |key: &str| section.get(key).filter(|value| !value.is_empty()).cloned();
            let on_port = |default: &str| {
                Some(format!("tcp://{}:{}", setting("host")?, setting("port").unwrap_or(default.into())))
            };
            let url = match section.get("type")?.as_str() {
                "drive" => Some("https://www.googleapis.com".into()),
                "onedrive" => Some("https://graph.microsoft.com".into()),
                "dropbox" => Some("https://api.dropboxapi.com".into()),
                "sftp" => on_port("22"),
                "smb" => on_port("445"),
                "ftp" => on_port("21"),
                "azureblob" => setting("endpoint")
                    .or_else(|| setting("sas_url"))
                    .or_else(|| Some(format!("https://{}.blob.core.windows.net", setting("account")?))),
                _ => setting("url").or_else(|| setting("endpoint")),
            }?;
            let (scheme, rest) = url.split_once("://").unwrap_or(("https", &url));
            Some(format!("{scheme}://{}", rest.split(['/', '?']).next()?.rsplit('@').next()?))
        })
    }

    /// Reads the files that the settings name, such as a service account's key, and refers to copies beside the
    /// configuration instead. `config_dir` is where the configuration is now.
    pub fn embed_files(mut self, home: &HomeDir, config_dir: &Path) -> SysResult<Self> {
        for (name, section) in &mut self.sections {
            for (key, value) in
                section.iter_mut().filter(|(key, value)| key.ends_with("_file") && !value.is_empty())
            {
                let path = value.replace(CONFIG_DIR, &config_dir.to_string_lossy());
                let file = format!("{}{key}", file_prefix(name));
                let contents = read_bounded(&home.resolve_argument(path.as_ref()), FILE_MAX_BYTES)?;
                *value = format!("{CONFIG_DIR}/{file}");
                self.files.insert(file, contents);
            }
        }
        Ok(self)
    }

    /// Like `embed_files`, for certificates. rclone expands no variable in their paths, so `locate_files` has to follow.
    pub fn embed_certificates(mut self) -> SysResult<Self> {
        for (name, section) in &mut self.sections {
            for (key, value) in section.iter_mut().filter(|(key, _)| CERTIFICATE_KEYS.contains(&key.as_str()))
            {
                let file = format!("{}{key}", file_prefix(name));
                self.files.insert(file.clone(), read_bounded(Path::new(value), FILE_MAX_BYTES)?);
                *value = format!("{CONFIG_DIR}/{file}");
            }
        }
        Ok(self)
    }

    /// Refers to the embedded files by their paths in `config_dir`.
    pub fn locate_files(&mut self, config_dir: &Path) {
        for value in self.sections.values_mut().flat_map(Section::values_mut) {
            *value = value.replace(CONFIG_DIR, &config_dir.to_string_lossy());
        }
    }

    /// How the remotes above the backend are built, such as `crypt on dav:vault`.
    pub fn layers(&self) -> Vec<String> {
        let describe = |(name, section): (&String, &Section)| {
            // A connection string may hold a password.
            let paths = Vec::from_iter(
                wrapped_paths(section).map(|path| if path.contains([',', '=']) { "…" } else { path }),
            );
            let kind = section.get("type").filter(|_| !paths.is_empty())?;
            Some(format!("{name} is {kind} on {}", paths.join(" and ")))
        };
        self.sections.iter().filter_map(describe).collect()
    }

    /// Whether rclone encrypts the objects again, with passwords that only these settings have.
    pub fn has_own_encryption(&self) -> bool {
        self.sections.values().any(|section| section.get("type").is_some_and(|name| name == "crypt"))
    }

    /// The names and contents of the files that belong beside the configuration.
    pub fn files(&self) -> impl Iterator<Item = (&String, &Vec<u8>)> {
        self.files.iter().filter(|(name, _)| !name.contains('/'))
    }

    /// The sections as text for rclone.conf.
    pub fn config_text(&self) -> String {
        let mut text = String::new();
        for (name, section) in &self.sections {
            text += &format!("[{name}]\n");
            // Only JSON has line breaks, where they mean nothing.
            text.extend(section.iter().map(|(key, value)| format!("{key} = {}\n", value.replace('\n', " "))));
            text += "\n";
        }
        text
    }
}

pub(super) fn parse_time(text: &str) -> Option<Timestamp> {
    let time = chrono::DateTime::parse_from_rfc3339(text).ok()?;
    Some(Timestamp { seconds: time.timestamp(), nanos: time.timestamp_subsec_nanos() })
}

fn file_prefix(remote: &str) -> String {
    format!("lifeboat.{remote}=")
}

/// What an alias, crypt, chunker, union or combine is built on.
fn wrapped_paths(section: &Section) -> impl Iterator<Item = &str> {
    let upstreams = section.get("upstreams").into_iter().flat_map(|list| list.split_whitespace());
    // combine writes `FOLDER=REMOTE:PATH`.
    let upstreams = upstreams.filter_map(|word| word.trim_matches('"').rsplit('=').next());
    section
        .get("remote")
        .map(String::as_str)
        .into_iter()
        .chain(upstreams.filter(|word| word.contains([':', '/'])))
}

/// The name of the remote in `REMOTE:PATH`; `None` for a local path, or a backend without a section.
fn remote_of(path: &str) -> Option<&str> {
    path.split_once(':')?.0.split(',').next().filter(|name| is_remote_name(name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn select(name: &str, variables: &[(&str, &str)]) -> Result<RemoteSettings, String> {
        let token = r#"{"refresh_token":"r","expiry":"2027-01-01T01:00:00.5+01:00"}"#;
        let configured = json!({
            "secret": { "type": "crypt", "remote": "one:Backups" },
            "one": { "type": "onedrive", "token": token },
            "google": { "type": "drive", "token": token },
            "box": { "type": "box", "token": token },
            "dav": { "type": "webdav", "url": "https://me:pw@cloud.example:8443/dav?x", "pass": "file" },
            "pool": { "type": "union", "upstreams": "dav:a /mnt/disk:nc" },
            "dangling": { "type": "alias", "remote": "gone:" },
            "circle": { "type": "alias", "remote": "circle:" },
        });
        let variables =
            Vec::from_iter(variables.iter().map(|(name, value)| ((*name).into(), (*value).into())));
        RemoteSettings::select(name, &serde_json::from_value(configured).unwrap(), &variables)
    }

    #[test]
    fn a_remote_comes_with_those_below_it_and_with_no_other() {
        for (name, names, types) in [
            ("secret", &["one", "secret"][..], &["onedrive"][..]),
            ("pool", &["dav", "pool"], &["local", "webdav"]),
            ("circle", &["circle"], &[]),
        ] {
            let settings = select(name, &[]).unwrap();
            assert_eq!(Vec::from_iter(settings.names()), names);
            assert_eq!(Vec::from_iter(settings.backend_types()), types);
        }
        assert_eq!(select("dangling", &[]).unwrap_err(), "gone");
        assert_eq!(select("secret", &[]).unwrap().layers(), ["secret is crypt on one:Backups"]);
    }

    #[test]
    fn variables_define_and_override_settings_as_in_rclone() {
        let variables = [("RCLONE_WEBDAV_PASS", "backend"), ("RCLONE_CONFIG_NEW_TYPE", "webdav")];
        assert_eq!(
            select("new", &variables).unwrap().config_text(),
            "[new]\npass = backend\ntype = webdav\n\n"
        );
        let settings = select("dav", &[("RCLONE_CONFIG_DAV_PASS", "own"), variables[0]]).unwrap();
        assert!(settings.config_text().contains("pass = own\n"));
        assert_eq!(settings.endpoint().unwrap(), "https://cloud.example:8443");
    }

    #[test]
    fn a_copied_token_lasts_as_long_as_its_service_says() {
        let validity = |name| select(name, &[]).unwrap().token_validity();
        let end = parse_time("2027-03-31T00:00:00.5Z").unwrap();
        assert_eq!(validity("secret"), TokenValidity::Until(end));
        assert_eq!(validity("box"), TokenValidity::SingleUse);
        assert_eq!([validity("google"), validity("dav")], [TokenValidity::Unlimited; 2]);
    }
}
