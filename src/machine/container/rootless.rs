//! The files of a rootless runtime, which belong to the subordinate ids of its owner.
//!
//! The owner can read them, and give files to those ids, only inside the runtime's user namespace. A backup that runs
//! there records the ids that the containers see, which stay right on a machine with another range of subordinate ids.

use std::ops::Range;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use engine::sys::command::{ChildInput, Invocation};
use engine::sys::meta::owners::OwnerCache;
use engine::sys::process;

use crate::container::{ContainerRuntime, QUERY_TIMEOUT};
use crate::script;

const SCRIPT: &str = script!("rootless.sh");

/// The words that run a command in the user namespace of `runtime`; `None` for root, and if there is no such namespace.
pub fn namespace_prefix(runtime: ContainerRuntime) -> Option<Vec<String>> {
    if process::is_root() {
        return None;
    }
    // Rootless Docker maps the same ids as this does, and its socket works from any namespace.
    let words: &[&str] = if runtime.is_podman() {
        &["podman", "unshare"]
    } else {
        &["unshare", "--map-auto", "--map-root-user"]
    };
    let trial = Invocation::new(words[0], words[1..].iter().chain(&["true"])).with_timeout(QUERY_TIMEOUT);
    let works = trial.without_secrets().run(ChildInput::Nothing, None).is_ok_and(|done| done.is_success());
    works.then(|| words.iter().map(|word| (*word).to_owned()).collect())
}

/// Like [`namespace_prefix`], for Lifeboat itself, and only if subordinate ids own anything in `paths`.
pub fn backup_prefix(runtime: ContainerRuntime, paths: Vec<PathBuf>) -> Option<Vec<String>> {
    let (uid, gid) = process::uid_and_gid();
    let name = OwnerCache::new().user_name(uid).map(|name| name.to_string()).unwrap_or_default();
    let [uids, gids] = ["/etc/subuid", "/etc/subgid"]
        .map(|file| ranges(&std::fs::read_to_string(file).unwrap_or_default(), &name, uid));
    let is_in = |ranges: &[Range<u32>], id: u32| ranges.iter().any(|range| range.contains(&id));
    let mut pending = if uids.is_empty() { Vec::new() } else { paths };
    while let Some(path) = pending.pop() {
        let Ok(found) = path.symlink_metadata() else { continue };
        if is_in(&uids, found.uid()) || is_in(&gids, found.gid()) {
            let wrapper = ["sh", "-c", SCRIPT, "sh", &uid.to_string(), &gid.to_string()].map(str::to_owned);
            return Some([namespace_prefix(runtime)?, wrapper.into()].concat());
        }
        if found.is_dir() {
            pending.extend(path.read_dir().into_iter().flatten().flatten().map(|entry| entry.path()));
        }
    }
    None
}

/// Whether this process is root only inside a user namespace, in which root is an ordinary account of the machine.
pub fn is_in_namespace() -> bool {
    let map = std::fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    process::is_root()
        && matches!(map.split_whitespace().collect::<Vec<_>>()[..], ["0", outside, "1", _, ..] if outside != "0")
}

/// The ranges that the text of /etc/subuid or /etc/subgid gives to an account.
fn ranges(text: &str, name: &str, uid: u32) -> Vec<Range<u32>> {
    let range = |line: &str| match line.trim().split(':').collect::<Vec<_>>()[..] {
        [owner, first, count] if owner == name || owner.parse() == Ok(uid) => {
            let first: u32 = first.parse().ok()?;
            Some(first..first.saturating_add(count.parse().ok()?))
        }
        _ => None,
    };
    text.lines().filter_map(range).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn subordinate_ids_are_given_by_name_or_by_number() {
        let text = "bob:100:10\nanna:200:10\n1234:300:10\nanna:bad";
        assert_eq!(super::ranges(text, "anna", 1234), [200..210, 300..310]);
    }
}
