//! The log of the parameters that have no effect.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The number of names that are logged, and the characters of each. Clients choose both.
const MAX_NAMES: usize = 256;
const MAX_CHARACTERS: usize = 64;

static LOGGED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Logs each of some names, unless this process has done so before.
pub fn log_once(names: &[String]) {
    for name in names {
        let name = String::from_iter(name.chars().take(MAX_CHARACTERS));
        let mut logged = LOGGED.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() < MAX_NAMES && logged.insert(name.clone()) {
            tracing::info!(event = "ignored", "the parameter {name:?} of a request has no effect");
        }
    }
}
