//! The commit from which a program is built, for `--version`.
//!
//! This is a macro because a build script belongs to a whole package: after each commit, Cargo
//! would compile the package's library again. With the macro, only its caller depends on Git.

mod head;

use std::path::Path;

use proc_macro::TokenStream;

/// Expands to the hash of the commit that is checked out, or to `"unknown"` in a tree without Git.
/// Call it only in the `main.rs` of a program, which is then compiled again after each commit.
#[proc_macro]
pub fn hash(_: TokenStream) -> TokenStream {
    // A build folder may be copied to another checkout, so the path is not a constant.
    let package = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default();
    // The search ends at the workspace: a repository around it is not ours.
    let root = Path::new(&package).ancestors().find(|folder| folder.join("Cargo.lock").exists());
    let head = root.and_then(head::read);
    let hash = head.as_ref().map_or("unknown", |head| &head.hash);
    let files = head.iter().flat_map(|head| &head.files).filter_map(|file| file.to_str());
    // Cargo watches included files. An unused constant does not become a part of the program.
    let watched: String =
        files.map(|file| format!("const _: &[u8] = include_bytes!({file:?});")).collect();
    format!("{{ {watched} {hash:?} }}").parse().expect("This is an expression.")
}
