//! The page of the console that shows the tree, as far as everybody may read it.

use std::fmt::Write;

use form_urlencoded::byte_serialize;
use node::Handle;
use node::admin::Measure::{Replicated, Sum};
use node::admin::console::{self, escape};
use node::admin::{Page, Profile};
use zookeeper::path;
use zookeeper::response::{Content, Error, Response, Stat};
use zookeeper::server::{BROWSED_CHILDREN, Call, Reply};

use crate::front::Process;

/// The bytes of data that the page shows.
const SHOWN_BYTES: usize = 16 << 10;

/// The figures of ZooKeeper.
pub const PROFILE: Profile = Profile::new(
    &[
        ("Znodes", Replicated("znodes")),
        ("Ephemeral znodes", Replicated("ephemeral_znodes")),
        ("Sessions", Replicated("sessions")),
        ("Watches", Sum("watches")),
        ("Data", Replicated("state_bytes")),
    ],
    &[],
);

/// Returns the page. Its query has the `path` of a znode, and the name of the `first` child to
/// list.
pub fn page(node: Handle<Process>) -> Page {
    let render = move |query: &str| {
        let find = |name| form_urlencoded::parse(query.as_bytes()).find(|(key, _)| key == name);
        let [path, first] = ["path", "first"].map(|name| find(name).unwrap_or_default().1);
        let path = if path.is_empty() { "/".into() } else { path.into_owned() };
        let (node, call) = (node.clone(), Call::Browse(path.clone(), first.into()));
        Box::pin(async move { html(&path, node.call(call, 0).await.ok()) }) as _
    };
    Page { name: "znodes", render: Box::new(render) }
}

fn html(path: &str, reply: Option<Reply>) -> String {
    let content = match reply {
        Some(Reply::Response(_, Ok(Response::Multi(parts)))) => {
            String::from_iter(parts.iter().flatten().map(|part| section(path, part)))
        }
        Some(Reply::Response(_, Err(Error::NoNode))) => problem("This znode does not exist."),
        Some(Reply::Response(..)) => problem("Its ACL does not let everybody read this znode."),
        _ => problem("The node does not answer."),
    };
    let mut ancestors = Vec::from_iter(path::with_ancestors(path).take(64));
    ancestors.reverse();
    let name =
        |path: &str| escape(path.rsplit('/').next().filter(|it| !it.is_empty()).unwrap_or("root"));
    let trail =
        ancestors.iter().map(|path| format!("<a href='{}'>{}</a>", url(path, ""), name(path)));
    let html = format!(
        "<form class='browse'><input name='path' value='{}' aria-label='Path'>\
         <button>Show</button></form><nav class='trail'>{}</nav>{content}",
        escape(path),
        Vec::from_iter(trail).join(" / "),
    );
    console::styled(include_str!("browser.css"), &html)
}

fn section(path: &str, part: &Response) -> String {
    match part {
        Response::Children(names, stat) => children(path, names, stat.num_children),
        Response::Data(data, stat) => {
            format!("<h2>Data</h2>{}<h2>Stat</h2>{}", bytes(data), table(stat))
        }
        Response::Acl(list, _) => {
            let lines = list.iter().map(|entry| format!("<p>{}</p>", escape(&entry.to_string())));
            format!("<h2>Access control list</h2>{}", String::from_iter(lines))
        }
        _ => String::new(),
    }
}

fn children(path: &str, names: &[String], count: i32) -> String {
    let mut html = format!("<h2>Children: {count}</h2><ul id='children'>");
    for name in names.iter().take(BROWSED_CHILDREN) {
        let child = format!("{}/{name}", path.trim_end_matches('/'));
        _ = write!(html, "<li><a href='{}'>{}</a>", url(&child, ""), escape(name));
    }
    let next = names.get(BROWSED_CHILDREN).map(|first| url(path, first));
    html + "</ul>"
        + &next.map_or(String::new(), |url| format!("<p><a href='{url}'>Next page</a></p>"))
}

fn bytes(data: &Content) -> String {
    let Some(data) = data.as_ref().filter(|data| !data.is_empty()) else {
        return format!("<p class='note'>{}</p>", if data.is_some() { "empty" } else { "null" });
    };
    let mut text = String::new();
    for chunk in data[..data.len().min(SHOWN_BYTES)].utf8_chunks() {
        _ = write!(text, "{}{}", chunk.valid(), chunk.invalid().escape_ascii());
    }
    let rest = data.len().saturating_sub(SHOWN_BYTES);
    let note = if rest > 0 {
        format!("<p class='note'>and {rest} further bytes</p>")
    } else {
        String::new()
    };
    format!("<pre>\n{}</pre>{note}", escape(&text))
}

fn table(stat: &Stat) -> String {
    let time = |millis| format!("<time data-millis='{millis}'>{millis}</time>");
    let rows = [
        ("created", format!("{}, at zxid {:#x}", time(stat.ctime), stat.czxid)),
        ("data set", format!("{}, at zxid {:#x}", time(stat.mtime), stat.mzxid)),
        ("children changed", format!("at zxid {:#x}", stat.pzxid)),
        (
            "versions",
            format!("data {}, children {}, ACL {}", stat.version, stat.cversion, stat.aversion),
        ),
        ("length", format!("{} bytes", stat.data_length)),
        (
            "ephemeral",
            match stat.ephemeral_owner {
                0 => "no".into(),
                session => format!("until session {session:#x} ends"),
            },
        ),
    ];
    format!(
        "<table>{}</table>",
        rows.map(|(name, value)| format!("<tr><th>{name}<td>{value}")).concat()
    )
}

fn problem(text: &str) -> String {
    format!("<p class='error'>{text}</p>")
}

fn url(path: &str, first: &str) -> String {
    let [path, first] =
        [path, first].map(|text| String::from_iter(byte_serialize(text.as_bytes())));
    format!("?path={path}{}{first}", if first.is_empty() { "" } else { "&amp;first=" })
}
