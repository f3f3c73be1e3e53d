//! Deferred warnings about non-fatal failures, such as a state file that was not saved or a mode that was not set.
//!
//! They happen in destructors and deep inside stores, where no error can be returned. The command line prints
//! them as warnings when the command ends. An error may be dropped instead only if it costs nothing but time,
//! or if a later step reports its effect.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::{Mutex, PoisonError};

use crate::base::error_kind::chain;

/// Maps each consequence to the first error that caused it.
static WARNINGS: Mutex<BTreeMap<&'static str, String>> = Mutex::new(BTreeMap::new());

/// If `result` is an error, records it with its `consequence` for the user.
pub fn record<T>(result: Result<T, impl Error + 'static>, consequence: &'static str) {
    if let Err(error) = result {
        WARNINGS
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(consequence)
            .or_insert_with(|| chain(&error));
    }
}

/// One sentence for each consequence that was recorded since the last call.
pub fn take() -> Vec<String> {
    let warnings = std::mem::take(&mut *WARNINGS.lock().unwrap_or_else(PoisonError::into_inner));
    warnings.into_iter().map(|(consequence, cause)| format!("{cause}; {consequence}")).collect()
}
