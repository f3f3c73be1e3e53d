//! Listings that are complete, or fail.
//!
//! rclone's may be short in three ways. It passes over a folder that it cannot read, and only counts the error. It
//! reports a missing folder and a server's stray 404 alike. And of two folders with one name, which Google Drive allows,
//! it reads one. A remote that can list recursively does so in one call; on others each folder is listed by itself, so
//! that each can be retried.

use std::collections::HashSet;
use std::panic;
use std::sync::Arc;

use serde::Deserialize;
use serde_json::{Value, json};
use tokio::task::JoinSet;

use crate::store::ObjectMeta;
use crate::store::error::StoreError;
use crate::store::key::ObjectKey;
use crate::store::rclone::error::{BROKEN_CONNECTION, ErrorClass, RcloneError};
use crate::store::rclone::session::{RcloneSession, retry_step};
use crate::store::rclone::settings::parse_time;
use crate::sys::parallel::lock;

/// How many folders are listed at a time.
const LISTINGS_MAX: usize = 16;

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct ListedItem {
    pub path: String,
    /// -1 if it is not known.
    size: i64,
    #[serde(default)]
    mod_time: String,
    is_dir: bool,
}

impl ListedItem {
    pub(super) fn into_meta(self, key: ObjectKey) -> ObjectMeta {
        ObjectMeta { key, size: self.size.try_into().unwrap_or(0), modified: parse_time(&self.mod_time) }
    }

    /// `None` for what is no part of a store.
    fn key(&self) -> Option<ObjectKey> {
        ObjectKey::new(self.path.as_str()).ok().filter(|key| !key.is_junk())
    }
}

#[derive(Deserialize)]
struct ListReply {
    list: Vec<ListedItem>,
}

pub(super) async fn list(session: Arc<RcloneSession>, prefix: &str) -> Result<Vec<ObjectMeta>, RcloneError> {
    let top = prefix.trim_end_matches('/');
    if session.has_feature("DuplicateFiles") {
        session.check_ancestors(top).await?;
    }
    let is_recursive = session.has_feature("ListR");
    let (mut objects, mut folders, mut listings) = (Vec::new(), vec![top.to_owned()], JoinSet::new());
    loop {
        while listings.len() < LISTINGS_MAX
            && let Some(folder) = folders.pop()
        {
            let session = Arc::clone(&session);
            listings.spawn(async move { session.list_existing(&folder, is_recursive).await });
        }
        let Some(listing) = listings.join_next().await else { break };
        let items = match listing.map_err(tokio::task::JoinError::try_into_panic) {
            Ok(items) => items?,
            Err(Ok(panic)) => panic::resume_unwind(panic),
            Err(Err(_)) => return Err(RcloneError::Disconnected),
        };
        session
            .refuse_duplicates(items.iter().filter(|item| item.key().is_some()), &[&session.address.fs()])?;
        for item in items {
            match item.key() {
                Some(key) if !item.is_dir => objects.push(item.into_meta(key)),
                Some(_) if !is_recursive => folders.push(item.path),
                _ => {}
            }
        }
    }
    objects.sort_unstable_by(|left, right| left.key.cmp(&right.key));
    objects.dedup_by(|left, right| left.key == right.key);
    Ok(objects)
}

impl RcloneSession {
    pub(super) async fn top_level_names(&self) -> Result<Vec<String>, RcloneError> {
        Ok(self.list_existing("", false).await?.into_iter().map(|item| item.path).collect())
    }

    /// The items in `folder`; none if the folder above confirms that it is missing.
    async fn list_existing(&self, folder: &str, is_recursive: bool) -> Result<Vec<ListedItem>, RcloneError> {
        retry_step(&[ErrorClass::Throttled, ErrorClass::Transient, BROKEN_CONNECTION], || {
            self.try_list_existing(folder, is_recursive)
        })
        .await
    }

    async fn try_list_existing(
        &self,
        folder: &str,
        is_recursive: bool,
    ) -> Result<Vec<ListedItem>, RcloneError> {
        match self.list_folder(self.input(folder), is_recursive).await {
            Err(RcloneError::NotFound) => {}
            result => return result,
        }
        let mut missing = folder;
        while let Some(parent) = parent_of(missing) {
            match self.list_folder(self.input(parent), false).await {
                Err(RcloneError::NotFound) => missing = parent,
                Ok(items) if items.iter().any(|item| item.is_dir && item.path == missing) => {
                    let why = format!("the folder {missing} is listed, but was not found");
                    return Err(RcloneError::Inconsistent(why));
                }
                result => return result.map(|_| Vec::new()),
            }
        }
        Err(RcloneError::Store(StoreError::NoStore { location: self.address.location() }))
    }

    pub(super) async fn list_folder(
        &self,
        mut input: Value,
        is_recursive: bool,
    ) -> Result<Vec<ListedItem>, RcloneError> {
        input["opt"] = json!({ "recurse": is_recursive, "noMimeType": true });
        let (reply, stats) = self.daemon.call_with_stats::<ListReply>("operations/list", input).await?;
        if stats.errors > 0 { Err(RcloneError::Failed(stats.last_error)) } else { Ok(reply.list) }
    }

    /// Refuses duplicates of `folder` and of the folders above it, up to the root of the remote.
    async fn check_ancestors(&self, folder: &str) -> Result<(), RcloneError> {
        let store_path = self.address.path.trim_start_matches('/');
        let full_path = format!("{store_path}/{folder}");
        let mut child = full_path.trim_matches('/');
        while let Some(parent) = parent_of(child) {
            if !lock(&self.checked_folders).contains(child) {
                let below_store = parent.strip_prefix(store_path).map(|rest| rest.trim_start_matches('/'));
                let input = below_store.map_or_else(
                    || json!({ "fs": format!("{}:", self.address.remote), "remote": parent }),
                    |path| self.input(path),
                );
                let items = match self.list_folder(input, false).await {
                    Err(RcloneError::NotFound) => Vec::new(),
                    result => result?,
                };
                if below_store.is_some() {
                    self.refuse_duplicates(
                        items.iter().filter(|item| item.key().is_some()),
                        &[&self.address.fs()],
                    )?;
                } else {
                    // The user's other folders are not the store's concern.
                    let scope = ["--max-depth", "1", &format!("{}:{parent}", self.address.remote)];
                    self.refuse_duplicates(items.iter().filter(|item| item.path == child), &scope)?;
                }
                let names = items.iter().filter_map(|item| item.path.rsplit('/').next());
                let paths = names.map(|name| format!("{parent}/{name}").trim_start_matches('/').to_owned());
                lock(&self.checked_folders)
                    .extend(paths.filter(|path| below_store.is_some() || path == child));
            }
            child = parent;
        }
        Ok(())
    }

    /// `scope` is the arguments with which `rclone dedupe` finds them.
    fn refuse_duplicates<'a>(
        &self,
        items: impl Iterator<Item = &'a ListedItem>,
        scope: &[&str],
    ) -> Result<(), RcloneError> {
        let mut seen = HashSet::new();
        let Some(twin) = items.filter(|item| item.is_dir).find(|item| !seen.insert(&item.path)) else {
            return Ok(());
        };
        let why = format!(
            "there are two folders named {}, and rclone sees only one; merge them with `{}`",
            twin.path.escape_debug(),
            self.daemon.command_line(&[&["dedupe", "--dedupe-mode", "skip"], scope].concat())
        );
        Err(RcloneError::Store(StoreError::Unavailable { location: self.address.location(), why }))
    }
}

/// `None` for the top, which is `""`.
fn parent_of(folder: &str) -> Option<&str> {
    (!folder.is_empty()).then(|| folder.rsplit_once('/').map_or("", |(parent, _)| parent))
}
