//! A machine that `setup` has configured, with its stores in its home directory.

use std::fs;
use std::process::Command;

use crate::program::{Run, Sandbox};
use crate::world::files_below;

pub const CONFIG: &str = ".config/lifeboat/lifeboat.toml";

pub struct Site(pub Sandbox);

impl Site {
    pub fn set_up(options: &str) -> Self {
        let site = Self(Sandbox::new());
        for folder in ["data", "more"] {
            fs::create_dir(site.0.path(folder)).unwrap();
            site.write(&format!("{folder}/file.txt"), folder);
        }
        site.ends(
            0,
            &format!("setup data --repo repo --notify nobody --schedule never --no-kit --yes {options}"),
        );
        site
    }

    pub fn ends(&self, status: i32, line: &str) -> Run {
        let run = self.0.run(&Vec::from_iter(
            line.replace("@/", &format!("{}/", self.0.home.path().display())).split_whitespace(),
        ));
        assert_eq!(run.status, Some(status), "{line}\n{}{}", run.stdout, run.stderr);
        run
    }

    pub fn change(&self, status: i32, options: &str) -> String {
        self.ends(status, &format!("setup --no-kit --yes {options}")).stderr
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path(name)).unwrap()
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path(name), text).unwrap();
    }

    pub fn rename(&self, from: &str, to: &str) {
        fs::rename(self.0.path(from), self.0.path(to)).unwrap();
    }

    pub fn copy(&self, from: &str, to: &str) {
        assert!(
            Command::new("cp")
                .arg("-a")
                .args([from, to].map(|name| self.0.path(name)))
                .status()
                .unwrap()
                .success()
        );
    }

    /// Zeroes the large packs of `store`.
    pub fn damage_packs(&self, store: &str) {
        for pack in files_below(&self.0.path(format!("{store}/packs"))) {
            let size = fs::metadata(&pack).unwrap().len();
            if size > 200_000 {
                fs::remove_file(&pack).unwrap();
                fs::write(&pack, vec![0; size.try_into().unwrap()]).unwrap();
            }
        }
    }

    /// Loses the configuration and the state, and opens `kit.tar`.
    pub fn start_from_kit(&self) -> Run {
        self.rename(".config", "lost-config");
        self.rename(".local", "lost-state");
        tar::Archive::new(fs::File::open(self.0.path("kit.tar")).unwrap()).unpack(self.0.path("")).unwrap();
        self.ends(0, "kit open lifeboat-kit")
    }

    pub fn snapshot_count(&self, options: &str) -> usize {
        let listed: serde_json::Value =
            serde_json::from_str(&self.ends(0, &format!("snapshots --json {options}")).stdout).unwrap();
        listed["snapshots"].as_array().unwrap().len()
    }
}
