//! The name of the running program, for the hints in the errors of libraries.

use std::sync::OnceLock;

static NAME: OnceLock<String> = OnceLock::new();

/// Sets the name of this program. Only the first call has an effect.
pub fn set_name(name: &str) {
    _ = NAME.set(name.into());
}

/// Returns the name of this program, or `synod` if it has set none.
pub fn name() -> &'static str {
    NAME.get().map_or("synod", String::as_str)
}
