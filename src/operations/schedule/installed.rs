//! Remembers which tasks were installed on this machine, so that a deleted timer or cron line is noticed.
//!
//! Each task has an empty file in the state directory, which only `schedule remove` and `schedule install` delete.
//! Errors are ignored: every scheduled run records the tasks again.

use std::fs;
use std::path::PathBuf;

use context::Context;
use engine::sys::file::create_private_dir;

fn marker_dir(context: &Context) -> Option<PathBuf> {
    Some(context.state_dir().ok()?.join("scheduled"))
}

pub(crate) fn is_recorded(task: &str, context: &Context) -> bool {
    marker_dir(context).is_some_and(|dir| dir.join(task).exists())
}

pub(crate) fn record(task: &str, context: &Context) {
    if let Some(dir) =
        marker_dir(context).filter(|dir| !is_recorded(task, context) && create_private_dir(dir).is_ok())
    {
        let _ = fs::write(dir.join(task), "");
    }
}

/// Forgets the tasks that are `is_chosen`, and returns their names.
pub(crate) fn forget(is_chosen: impl Fn(&str) -> bool, context: &Context) -> Vec<String> {
    let files = marker_dir(context).and_then(|dir| fs::read_dir(dir).ok()).into_iter().flatten().flatten();
    let removed = files.filter_map(|file| {
        let task = file.file_name().into_string().ok().filter(|task| is_chosen(task))?;
        fs::remove_file(file.path()).ok().map(|()| task)
    });
    removed.collect()
}
