//! The name and the commit of the running program, for the hints of libraries and for the console.

use std::sync::OnceLock;

static NAME: OnceLock<String> = OnceLock::new();
static COMMIT: OnceLock<&str> = OnceLock::new();

/// Sets the name of this program. Only the first call has an effect.
pub fn set_name(name: &str) {
    _ = NAME.set(name.into());
}

/// Returns the name of this program, or `synod` if it has set none.
pub fn name() -> &'static str {
    NAME.get().map_or("synod", String::as_str)
}

/// Notes the commit from which this program is built. Only the first call has an effect.
pub fn set_commit(hash: &'static str) {
    _ = COMMIT.set(hash);
}

/// Returns that commit, or `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get().unwrap_or(&"unknown")
}
