//! The text of `--version`: the release, the commit, and the versions of the formats.

/// Notes the commit from which this program is built. Only the first call has an effect.
///
/// The `main` of a program calls this, so that no library changes with each commit.
pub fn set_commit(hash: &'static str) {
    node::program::set_commit(hash);
}

/// Returns what `--version` prints after the name of the program. The first line is that of `-V`.
/// The formats of a node come before those of its system.
pub fn describe(system_formats: &[(&str, u64)]) -> String {
    let node_formats = [
        ("log format", node::log::VERSION.into()),
        // A checkpoint has the header, and so the version, of a segment of the log.
        ("checkpoint format", node::log::VERSION.into()),
        ("peer protocol", node::peers::VERSION.into()),
    ];
    describe_without_log(&[&node_formats[..], system_formats].concat())
}

/// Returns what `--version` prints after the name of a program that has neither a log nor peers.
pub fn describe_without_log(formats: &[(&str, u64)]) -> String {
    let commit = node::program::commit();
    let lines: String =
        formats.iter().map(|(name, version)| format!("\n{name}: {version}")).collect();
    format!("{}\ncommit: {commit}{lines}", env!("CARGO_PKG_VERSION"))
}
