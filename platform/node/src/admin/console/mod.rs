//! The console of any node, and the style and the script that all consoles share.

/// Returns a console that loads nothing else. Its script can use the functions of `shared.js`.
pub fn page(html: &str, script: &str) -> String {
    let (style, shared) = (include_str!("page.css"), include_str!("shared.js"));
    format!("{html}<style>{style}</style><script>{shared}{script}</script>")
}

/// Returns a [`page`] whose script can also draw an [`activity`](super::activity).
pub fn page_with_activity(html: &str, script: &str) -> String {
    let (style, activity) = (include_str!("activity.css"), include_str!("activity.js"));
    page(html, &format!("{activity}{script}")) + &format!("<style>{style}</style>")
}

/// Returns the console of a system that has none of its own, with a link to its further page.
pub(super) fn own_page(further: Option<&str>) -> String {
    let link = further.map(|name| format!("<a href=\"{name}\">{name}</a>")).unwrap_or_default();
    page_with_activity(
        &include_str!("status.html").replace("</header>", &(link + "</header>")),
        include_str!("status.js"),
    )
}

/// Returns text as it stands in an element or in a quoted attribute.
pub fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}
