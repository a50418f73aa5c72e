//! The console of any node, and the style and the script that all consoles share.

/// Returns a console that loads nothing else. Its script can use the functions of `shared.js`.
pub fn page(html: &str, script: &str) -> String {
    let (style, shared) = (include_str!("page.css"), include_str!("shared.js"));
    format!("{html}<style>{style}</style><script>{shared}{script}</script>")
}

/// Returns the console of a system that has none of its own.
pub(super) fn own_page() -> String {
    page(include_str!("status.html"), include_str!("status.js"))
}
