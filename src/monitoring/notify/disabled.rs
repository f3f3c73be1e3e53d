//! Remembers channels whose receiver wants no more messages.
//!
//! Standard Webhooks requires an endpoint that returns 410 (Gone) to be disabled rather than retried with
//! every new message. Each disabled channel has a file in the state directory. The channel stays disabled
//! until `notify test` succeeds on it, or its configuration or address changes.

use std::fs;
use std::path::{Path, PathBuf};

use engine::base::hex::percent_encode_component;
use engine::base::time::Timestamp;
use engine::sys::error::SysError;
use engine::sys::file::{read_json, remove_if_present, sync_dir, write_json};
use serde::{Deserialize, Serialize};

use crate::notify::channel::SecretResolver;
use crate::notify::error::NotifyError;
use crate::notify::model::{ChannelKind, NotifyChannel};

const FILE_MAX_BYTES: u64 = 64 << 10;
/// Domain separation for the fingerprint hash.
const CONTEXT: &str = "lifeboat 2026 notify disabled channel";

/// The record of a disabled channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisabledChannel {
    pub channel: String,
    pub since: Timestamp,
    /// The receiver's response.
    pub why: String,
    /// A hash of the channel's configuration and address when it was disabled.
    pub fingerprint: String,
}

#[derive(Clone, Debug)]
pub struct DisabledChannels {
    dir: PathBuf,
}

impl DisabledChannels {
    /// The disabled channels recorded in the state directory `state_dir`.
    pub(crate) fn of(state_dir: &Path) -> Self {
        Self { dir: state_dir.join("notify").join("disabled") }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.join(format!("{}.json", percent_encode_component(name)))
    }

    /// Disables a channel. The record is durable when this returns.
    pub(crate) fn put(&self, disabled: &DisabledChannel) -> Result<(), NotifyError> {
        Ok(write_json(&self.path(&disabled.channel), disabled)?)
    }

    /// Returns the record if the channel, as now configured, is disabled. If in doubt, returns `None`: a
    /// wasted attempt is better than a lost message.
    pub fn get(
        &self,
        name: &str,
        channel: &NotifyChannel,
        secrets: &dyn SecretResolver,
    ) -> Option<DisabledChannel> {
        let record: DisabledChannel = read_json(&self.path(name), FILE_MAX_BYTES)?;
        (record.channel == name && record.fingerprint == fingerprint(channel, secrets)?).then_some(record)
    }

    /// Enables a channel again; returns whether it was disabled.
    pub fn remove(&self, name: &str) -> Result<bool, NotifyError> {
        let path = self.path(name);
        if !path.exists() {
            return Ok(false);
        }
        remove_if_present(&path)?;
        sync_dir(&self.dir)?;
        Ok(true)
    }

    /// The names of channels with a file here; `get` decides whether each is still disabled.
    pub fn names(&self) -> Result<Vec<String>, NotifyError> {
        let failed = |error| NotifyError::Sys(SysError::at("list", &self.dir, error));
        let entries = match fs::read_dir(&self.dir) {
            Ok(listed) => listed,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(Vec::new()),
            Err(error) => return Err(failed(error)),
        };
        let mut names = Vec::new();
        for item in entries {
            let path = item.map_err(failed)?.path();
            names.extend(read_json::<DisabledChannel>(&path, FILE_MAX_BYTES).map(|one| one.channel));
        }
        names.sort();
        Ok(names)
    }
}

/// A hash of a webhook's configuration and address; `None` for other channels or an unreadable address.
pub(crate) fn fingerprint(channel: &NotifyChannel, secrets: &dyn SecretResolver) -> Option<String> {
    let ChannelKind::Webhook { url, .. } = &channel.kind else { return None };
    let address = secrets.read(url).ok()?;
    let mut hasher = blake3::Hasher::new_derive_key(CONTEXT);
    // State directories hold hashes of this text, so it keeps the names that they were made with.
    let NotifyChannel {
        kind,
        receives_all,
        timeout,
        give_up_after,
        ca_file,
        proxy,
        resend_in_doubt: repeat_in_doubt,
        audience,
    } = channel;
    let text = format!(
        "Channel {{ kind: {kind:?}, every: {receives_all}, timeout: {timeout:?}, give_up_after: {give_up_after:?}, \
         ca_file: {ca_file:?}, proxy: {proxy:?}, repeat_in_doubt: {repeat_in_doubt}, audience: {audience:?} }}"
    );
    hasher.update(text.as_bytes()).update(&[0]).update(address.expose().as_bytes());
    Some(hasher.finalize().to_hex().to_string())
}

#[cfg(test)]
mod tests {
    use engine::base::time::Timestamp;

    use super::{CONTEXT, DisabledChannel, DisabledChannels, fingerprint};
    use crate::notify::fixture::{Open, hook};

    /// Renaming a type or field of a channel would enable every disabled one.
    #[test]
    fn the_fingerprint_is_that_of_release_0_3() {
        let text = "Channel { kind: Webhook { url: Plain(\"http://a/\"), key: None, token: None }, every: false, \
                    timeout: 5s, give_up_after: 86400s, ca_file: None, proxy: None, repeat_in_doubt: false, \
                    audience: Personnel }\0http://a/";
        let expected = blake3::Hash::from(blake3::derive_key(CONTEXT, text.as_bytes()));
        assert_eq!(fingerprint(&hook("http://a/"), &Open), Some(expected.to_hex().to_string()));
    }

    #[test]
    fn a_channel_is_disabled_until_it_is_another_one() {
        let state = tempfile::tempdir().unwrap();
        let channels = DisabledChannels::of(state.path());
        let channel = hook("http://127.0.0.1:1/a");
        assert_eq!((channels.get("hook", &channel, &Open), channels.names().unwrap()), (None, vec![]));
        let disabled = DisabledChannel {
            channel: "hook".into(),
            since: Timestamp { seconds: 7, nanos: 0 },
            why: "answered 410".into(),
            fingerprint: fingerprint(&channel, &Open).unwrap(),
        };
        channels.put(&disabled).unwrap();
        assert_eq!(channels.get("hook", &channel, &Open), Some(disabled));
        assert_eq!(channels.get("other", &channel, &Open), None);
        assert_eq!(channels.get("hook", &hook("http://127.0.0.1:1/b"), &Open), None);
        assert_eq!(channels.names().unwrap(), ["hook"]);
        assert!(channels.remove("hook").unwrap() && !channels.remove("hook").unwrap());
        assert_eq!(channels.get("hook", &channel, &Open), None);
    }
}
