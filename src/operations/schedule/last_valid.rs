//! Keeps a copy of the last valid configuration, so that a scheduled run can report a broken one.
//!
//! The copy is used only for notifications. No task runs from it, because its policy may be out of date.

use context::Context;
use engine::sys::file::{atomic_write, create_private_dir};

const FILE: &str = "last-valid.toml";

/// Saves the configuration if it is valid. Callers may ignore a failure: every scheduled run tries again.
pub(crate) fn save(context: &Context) -> Option<()> {
    let path = config::locate(context.global.config.as_deref(), &context.environment)?;
    let (text, state) = (config::read(&path).ok()?, context.state_dir().ok()?);
    if config::read(&state.join(FILE)).is_ok_and(|saved| saved == text) {
        return Some(());
    }
    config::check::check(&text).ok()?;
    create_private_dir(&state).and_then(|()| atomic_write(&state.join(FILE), text.as_bytes())).ok()
}

/// Makes `context` use the saved copy, if there is one. Every unit and cron file names the state directory.
pub(crate) fn load(context: &Context) -> Option<()> {
    let path = config::locate(context.global.config.as_deref(), &context.environment)?;
    let text = config::read(&context.environment.path("LIFEBOAT_STATE_DIR")?.join(FILE)).ok()?;
    context.use_fallback_settings(config::parse(&text, &path, &context.environment).ok()?);
    Some(())
}
