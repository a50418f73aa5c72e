//! The frame that all consoles share, with its style and its scripts.
//!
//! A console says first whether the system is healthy, what is wrong and what helps. Then it shows
//! the data of clients, and the load. Internals have a view of their own.

use std::fmt::Write;

use serde_json::Value;

use super::content::Content;

/// The label and the URL of a link in the header. A URL with `#NAME` shows the elements whose
/// `data-view` is that name.
pub type Tab<'a> = (&'a str, &'a str);

/// A note in place of the data of clients.
pub const HIDDEN: &str = "<p class='note locked'>Clients must log in, so the console hides their \
    data. Start the node with <code>--console-password-file</code> to see it.</p>";

/// Returns a page without the frame that loads nothing else. Its script can use the functions of
/// `shared.js`.
pub fn page(html: &str, script: &str) -> String {
    let (style, shared) = (include_str!("page.css"), include_str!("shared.js"));
    format!("{html}<style>{style}</style><script>{shared}{script}</script>")
}

/// Returns a [`page`] whose script can also draw an [`activity`](super::activity).
pub fn page_with_activity(html: &str, script: &str) -> String {
    let (style, activity) = (include_str!("activity.css"), include_str!("activity.js"));
    page(html, &format!("{activity}{script}")) + &format!("<style>{style}</style>")
}

/// Returns a console in the frame. Its script can also use the functions of `frame.js`, `charts.js`
/// and `cluster.js`, and must call `showHealth` or `showCluster`.
pub fn frame(system: &str, tabs: &[Tab<'_>], body: &str, script: &str) -> String {
    let link = |(label, url): &Tab<'_>| format!("<a href='{}'>{}</a>", escape(url), escape(label));
    let head = include_str!("frame.html")
        .replace("{tabs}", &String::from_iter(tabs.iter().map(link)))
        .replace("{system}", &escape(system));
    let style = include_str!("frame.css");
    let scripts =
        concat!(include_str!("frame.js"), include_str!("charts.js"), include_str!("cluster.js"));
    page_with_activity(&format!("{head}<style>{style}</style>{body}"), &[scripts, script].concat())
}

/// Returns a console without a script of its own. The browser fetches it again and again. `health`
/// has a `summary`, the [`findings`](super::Finding), and `figures` with a `label` and a `value`.
/// If it also has a [`load`](super::Load::to_json), the browser names its window in the query.
pub fn rendered(system: &str, tabs: &[Tab<'_>], health: &Value, html: &str) -> String {
    let load = if health["load"].is_null() { "" } else { "<div id='load' data-view=''></div>" };
    let health = escape(&health.to_string());
    let body = format!("<main><div id='content' data-health='{health}'>{html}</div>{load}</main>");
    frame(system, tabs, &body, include_str!("content.js"))
}

/// Returns the content of a page with its style. The overview may show it too, so the rules must
/// select only its own elements.
pub fn styled(style: &str, html: &str) -> String {
    format!("<style>{style}</style>{html}")
}

/// Returns a table, given the HTML of its cells. `|` separates the titles, and `#` begins that of a
/// column of numbers.
pub fn table(titles: &str, rows: impl Iterator<Item = Vec<String>>) -> String {
    let class = |title: &str| if title.starts_with('#') { " class='number'" } else { "" };
    let mut html = String::from("<div class='wide'><table><tr>");
    for title in titles.split('|') {
        _ = write!(html, "<th{}>{}", class(title), title.trim_start_matches('#'));
    }
    for row in rows {
        html += "<tr>";
        for (title, cell) in titles.split('|').zip(row) {
            _ = write!(html, "<td{}>{cell}", class(title));
        }
    }
    html + "</table></div>"
}

/// Returns text as it stands in an element or in a quoted attribute.
pub fn escape(text: &str) -> String {
    let text = text.replace('&', "&amp;").replace('<', "&lt;");
    text.replace('"', "&quot;").replace('\'', "&#39;")
}

/// Returns the console of a node. Its script fetches the first page, which needs more rights.
pub(super) fn overview(system: &str, content: &Content) -> String {
    let first = match content.pages.first() {
        Some(page) => format!("<div id='content' data-page='{}'></div>", escape(page.name)),
        None if content.hides_pages => HIDDEN.into(),
        None => String::new(),
    };
    let body = include_str!("status.html").replace("{content}", &first);
    frame(system, &tabs(content), &body, include_str!("status.js"))
}

/// Puts a page of a node into the frame, unless it is a whole document.
pub(super) fn framed_page(system: &str, content: &Content, html: String) -> String {
    if html.starts_with("<!") {
        return html;
    }
    let body = format!("<main><div id='content'>{html}</div></main>");
    frame(system, &tabs(content), &body, include_str!("content.js"))
}

fn tabs(content: &Content) -> Vec<Tab<'static>> {
    let mut tabs = vec![("Overview", "./#")];
    tabs.extend(content.pages.iter().map(|page| (page.name, page.name)));
    tabs.push(("Internals", "./#internals"));
    tabs
}
