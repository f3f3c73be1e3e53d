//! The common test fixture: a private repository with an identity, and helpers that compare trees.

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use engine::crypto::x25519::Identity;

use crate::program::{Run, Sandbox, finish};
pub use crate::trees::{noise, tree};

/// A sandbox with a repository at `repo` and an identity that opens it as restorer.
pub struct World {
    pub sandbox: Sandbox,
}

impl World {
    /// An empty repository.
    pub fn new() -> Self {
        let sandbox = Sandbox::new();
        let identity = Identity::generate();
        fs::write(sandbox.path("identity"), identity.to_secret_text().expose()).unwrap();
        let world = Self { sandbox };
        let run = world.run(&["init", "--recipient", &identity.to_recipient().to_string()]);
        assert_eq!(run.status, Some(0), "{run:?}");
        world
    }

    pub fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.sandbox.path(name)
    }

    /// The program with the repository and the identity in its environment.
    pub fn command(&self, words: &[&str]) -> Command {
        let mut command = self.sandbox.command(words);
        command.env("LIFEBOAT_REPO", self.path("repo")).env("LIFEBOAT_IDENTITY_FILE", self.path("identity"));
        command.env("LIFEBOAT_STATE_DIR", self.path("state")).env("LIFEBOAT_CACHE_DIR", self.path("cache"));
        command
    }

    pub fn run(&self, words: &[&str]) -> Run {
        finish(self.command(words))
    }

    /// Runs the program, which must succeed, and parses its JSON document.
    pub fn json(&self, words: &[&str]) -> serde_json::Value {
        let run = self.run(words);
        assert_eq!(run.status, Some(0), "{words:?} {run:?}");
        serde_json::from_str(&run.stdout).unwrap()
    }

    /// Restores `path` of the newest snapshot into a fresh directory `name`.
    pub fn restore(&self, path: &Path, name: &str, more: &[&str]) -> Run {
        let source = format!("latest:{}", path.display());
        let target = self.path(name);
        let mut words = vec!["restore", &source, "--target", target.to_str().unwrap()];
        words.extend(more);
        self.run(&words)
    }

    /// Objects below `prefix` in the repository, sorted.
    pub fn objects(&self, prefix: &str) -> Vec<PathBuf> {
        files_below(&self.path("repo").join(prefix))
    }
}

/// The host name that confirms to a command that it may change this machine.
pub fn this_machine() -> String {
    fs::read_to_string("/proc/sys/kernel/hostname").unwrap().trim().to_owned()
}

/// Polls until `is_so` returns true, while a program is running.
pub fn wait_for(what: &str, limit: Duration, mut is_so: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !is_so() {
        assert!(begun.elapsed() < limit, "{what} does not happen within {limit:?}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// All regular files below `dir`, sorted.
pub fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut open = vec![dir.to_owned()];
    while let Some(dir) = open.pop() {
        for entry in fs::read_dir(&dir).into_iter().flatten() {
            let path = entry.unwrap().path();
            // A running restore renames its files.
            let is_dir = fs::symlink_metadata(&path).is_ok_and(|metadata| metadata.is_dir());
            if is_dir { open.push(path) } else { found.push(path) }
        }
    }
    found.sort();
    found
}

/// Fails unless both trees are the same.
pub fn assert_same(one: &Path, other: &Path) {
    let (one, other) = (tree(one), tree(other));
    assert_eq!(one.keys().collect::<Vec<_>>(), other.keys().collect::<Vec<_>>());
    for (path, facts) in &one {
        assert_eq!(facts, &other[path], "{path:?}");
    }
}

/// Creates a small tree with every kind of entry that needs no privileges.
pub fn make_sample(root: &Path) {
    fs::create_dir_all(root.join("dir/empty")).unwrap();
    fs::write(root.join("dir/text"), "some text\n".repeat(1000)).unwrap();
    fs::write(root.join("dir/large"), noise(3 << 20, 1)).unwrap();
    fs::write(root.join("empty"), "").unwrap();
    for number in 0..50 {
        fs::write(root.join(format!("small-{number}")), noise(100 + number, number as u64)).unwrap();
    }
    std::os::unix::fs::symlink("../nowhere", root.join("link")).unwrap();
    fs::hard_link(root.join("dir/text"), root.join("second name")).unwrap();
    fs::write(root.join(std::ffi::OsStr::from_bytes(b"\xff\xfe not text")), "x").unwrap();
}

/// Copies in a child process. If this one had the file open, another thread's child could inherit it for a moment, and
/// starting the copy would fail with "Text file busy".
pub fn copy_program(from: &str, to: impl AsRef<Path>) {
    assert!(Command::new("cp").arg(from).arg(to.as_ref()).status().unwrap().success());
}
