//! Chooses between the quick and the long form of a test.
//!
//! A test that is really a campaign, with thousands of seeds or millions of states, has two forms.
//! Both assert the same property. `cargo test` runs the quick form, and `cargo xtask ci --long` the
//! long one. Tests of real processes, of formats and of past bugs have only one form.

/// The environment variable that chooses the long form if it is 1.
pub const VARIABLE: &str = "SYNOD_LONG";

/// Returns whether tests run in their long form.
///
/// # Panics
/// The variable is neither empty, 0 nor 1.
pub fn is_long() -> bool {
    match std::env::var_os(VARIABLE).unwrap_or_default().to_string_lossy().as_ref() {
        "" | "0" => false,
        "1" => true,
        other => panic!("{VARIABLE} is {other:?}. Set it to 1 for the long tests, or unset it."),
    }
}

/// Returns the size of a test in the form that runs.
pub fn quick_or_long<T>(quick: T, long: T) -> T {
    if is_long() { long } else { quick }
}
