//! Gives the files of a rootless project to the subordinate ids that had them.
//!
//! Its owner restores all files as their own, and then changes their owners inside the runtime's user namespace.

use std::collections::BTreeMap;
use std::path::Path;

use engine::browse::browse_context::root_of;
use engine::browse::ls::list;
use engine::browse::path::SnapPath;
use engine::browse::walk::look_up_no_follow;
use engine::repo::snapshot::Snapshot;
use engine::sys::exact_path::bytes_of;
use machine::action::CommandLine;
use machine::container::record::{ProjectRecord, outermost};

use crate::plan::files::new_browse_context;
use crate::rescue::context::RescueContext;
use crate::rescue::project::files::ProjectLayout;
use crate::rescue::project::steps::ComposeCommands;

/// The id that a user namespace shows for the accounts that it lacks.
const UNMAPPED_ID: u32 = 65534;

#[derive(Default)]
pub(crate) struct SubordinateOwners {
    /// The paths on this machine, one to a line, of each owner and group other than the namespace's root.
    paths: BTreeMap<(u32, u32), String>,
    /// The files with setuid or setgid, which a change of owner clears.
    modes: Vec<(String, u32)>,
    /// A file whose name cannot be listed, so that it keeps the wrong owner.
    pub unnamed: Option<String>,
}

impl SubordinateOwners {
    pub(crate) fn read(
        context: &RescueContext<'_>,
        snapshot: &Snapshot,
        record: &ProjectRecord,
        layout: &ProjectLayout,
    ) -> Result<Self, String> {
        let (browse_context, mut owners) =
            (new_browse_context(context.indexed, context.interrupt), Self::default());
        let root = root_of(snapshot).map_err(|error| error.to_string())?;
        let mut unnamed = None;
        for top in outermost(record.mounted_paths().filter(|path| record.saves(path))) {
            let start = SnapPath::parse(bytes_of(&top)).map_err(|error| error.to_string())?;
            let Ok(Some(entry)) = look_up_no_follow(&browse_context, &root, &start) else { continue };
            // Where no container writes, such an owner is an account of the lost machine.
            let is_written = record.writable_paths().iter().any(|path| path.starts_with(&top));
            let mut add = |path: &[u8], (uid, gid): (u32, u32), mode: u32| {
                if (uid, gid) == (0, 0) || !is_written && uid == UNMAPPED_ID {
                    return;
                }
                match str::from_utf8(path).ok().filter(|path| !path.contains('\n')).map(Path::new) {
                    Some(path) if layout.preserves(path) => {}
                    Some(path) => {
                        let path = layout.destination_of(record, path).display().to_string();
                        *owners.paths.entry((uid, gid)).or_default() += &format!("{path}\n");
                        owners.modes.extend((mode & 0o6000 != 0).then_some((path, mode)));
                    }
                    None => unnamed = Some(String::from_utf8_lossy(path).into_owned()),
                }
            };
            add(bytes_of(&top), (entry.uid, entry.gid), entry.mode);
            let listed = list(&browse_context, snapshot, &start, true, &mut |row| {
                // An invalid byte stands for a name that is not UTF-8.
                let mark: &[u8] = if row.path_base64.is_some() { b"\xff" } else { b"" };
                add(&[row.path.as_bytes(), mark].concat(), (row.uid, row.gid), row.mode);
                Ok(())
            });
            listed.map_err(|error| error.to_string())?;
        }
        owners.unnamed = unnamed;
        Ok(owners)
    }

    /// The calls that let the owner of the runtime write to those of the files that exist.
    pub(crate) fn take_back_calls(&self, commands: &ComposeCommands<'_>) -> Vec<CommandLine> {
        let call = |paths: &String| commands.call_on_files(["own_listed", "0:0"]).with_stdin(paths);
        self.paths.values().map(call).collect()
    }

    pub(crate) fn give_calls(&self, commands: &ComposeCommands<'_>) -> Vec<CommandLine> {
        let own = |((uid, gid), paths): (&(u32, u32), &String)| {
            commands.call_on_files(["own_listed", &format!("{uid}:{gid}")]).with_stdin(paths)
        };
        let set_mode =
            |(path, mode): &(String, u32)| commands.call_on_files(["set_mode", &format!("{mode:o}"), path]);
        self.paths.iter().map(own).chain(self.modes.iter().map(set_mode)).collect()
    }
}
