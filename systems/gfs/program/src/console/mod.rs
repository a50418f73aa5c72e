//! The page of the console that browses folders, and draws the chunks of a file on their servers.

mod picture;

use std::fmt::Write;

use gfs_names::path::{SNAPSHOTS, child};
use gfs_names::{Caller, Query, Read, Reply, Status};
use node::admin::Measure::{Replicated, Sum};
use node::admin::console::{self, escape};
use node::admin::{Alert, Page, Profile, Severity};

use crate::cluster::FileSystem;
use crate::units::{count, minute, permissions, size};

/// The chunks on one page: 4 GiB of a usual file.
const CHUNKS_PER_PAGE: usize = 64;

/// The figures and the troubles of GFS. Only the master counts chunks that lack replicas.
pub const PROFILE: Profile = Profile::new(
    &[
        ("Files", Replicated("files")),
        ("Directories", Replicated("directories")),
        ("Chunks", Replicated("chunks")),
        ("Under-replicated", Sum("endangered_chunks")),
        ("Missing", Sum("missing_chunks")),
    ],
    &[
        Alert::new(
            Sum("missing_chunks"),
            Severity::Critical,
            "Chunks without a live replica: {count}.",
            "Their files cannot be read. Start the nodes that are down, and remove none. This \
             command names the files:",
            FSCK,
        ),
        Alert::new(
            Sum("endangered_chunks"),
            Severity::Warning,
            "Under-replicated chunks: {count}.",
            "After --repair-delay, the master copies them to other servers with room. Stop no \
             further node. This command names the files:",
            FSCK,
        ),
        Alert::new(
            Sum("uncounted_chunks"),
            Severity::Warning,
            "Chunks whose replicas the new master has not counted yet: {count}.",
            "It waits until each node has reported, or has been silent for --repair-delay. Until \
             then, any chunk may lack replicas, so remove no node. This command looks now:",
            FSCK,
        ),
        Alert::new(
            Sum("damaged_replicas"),
            Severity::Warning,
            "Replicas with a wrong checksum since the start of {nodes}: {count}.",
            "The master replaces them from sound replicas. Check that disk, and then all files:",
            FSCK,
        ),
    ],
);

const FSCK: &str = "{program} fsck --endpoints {clients}";

/// Returns the page. It shows what `caller` may see.
pub fn page(files: FileSystem, caller: Caller) -> Page {
    let render = move |query: &str| {
        let parameter = |name: &str| {
            let mut pairs = form_urlencoded::parse(query.as_bytes());
            pairs.find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
        };
        let path = parameter("path").unwrap_or_else(|| "/".into());
        let after = parameter("after").unwrap_or_default();
        let view = View { files: files.clone(), caller: caller.clone(), path, after };
        Box::pin(view.render()) as _
    };
    Page { name: "files", render: Box::new(render) }
}

struct View {
    files: FileSystem,
    caller: Caller,
    path: String,
    /// Where the page continues: after a name in a folder, or at an offset in a file.
    after: String,
}

impl View {
    async fn render(self) -> String {
        let content = self.content().await;
        let content =
            content.unwrap_or_else(|why| format!("<p class='error'>{}</p>", escape(&why)));
        let html = format!(
            "<form class='browse'><input name='path' value='{}' aria-label='Path'>\
             <button>Show</button></form><nav class='trail'>{}</nav>{content}",
            escape(&self.path),
            self.trail(),
        );
        console::styled(include_str!("page.css"), &html)
    }

    async fn content(&self) -> Result<String, String> {
        let servers = self.files.servers().await.map_err(|why| why.to_string())?;
        let status = self.status(Read::Status).await?;
        if let Some(special) = &status.special {
            return Ok(format!("<h2>Special file</h2><p>{}</p>", escape(&special.to_string())));
        }
        let Some(layout) = status.layout else {
            return Ok(self.folder(&status).await? + &picture::racks(&servers, &[], 1));
        };
        let Status { file, length, owner, group, mode, has_acl, modified, .. } =
            self.status(Read::OpenToRead).await?;
        let start = self.after.parse().unwrap_or(0).min(length);
        let mut chunks =
            self.files.locate(file, start..length).await.map_err(|it| it.to_string())?;
        let next = chunks.get(CHUNKS_PER_PAGE).map(|next| next.start.to_string());
        chunks.truncate(CHUNKS_PER_PAGE);
        let more = next.map(|next| link(&self.path, &next, "Further chunks")).unwrap_or_default();
        Ok(format!(
            "<h2>File</h2><p>{} in chunks of {}, with {}</p>\
             <p class='note'>{} {} {}, changed {} UTC</p>{}{}{}<p>{more}</p>",
            size(length),
            size(layout.chunk_size),
            count(layout.replication.into(), "replica"),
            permissions(false, mode, has_acl),
            escape(name_of(&owner)),
            escape(&group),
            minute(modified),
            picture::file(&chunks, layout.chunk_size),
            picture::racks(&servers, &chunks, layout.chunk_size),
            picture::table(&chunks, layout.chunk_size),
        ))
    }

    async fn folder(&self, status: &Status) -> Result<String, String> {
        let Reply::Listing(entries, remaining) = self.ask(Read::List(self.after.clone())).await?
        else {
            return Err("The directory has no listing.".into());
        };
        let mut html = String::from(
            "<h2>Directory</h2><div class='wide'><table><tr><th>name<th class='number'>length\
             <th class='number'>replicas<th>permissions<th>owner<th>group<th>changed (UTC)",
        );
        for it in &entries {
            let (name, length, replicas) = match it.layout {
                Some(layout) => (it.name.clone(), size(it.length), layout.replication.to_string()),
                None if it.special.is_some() => (it.name.clone(), String::new(), String::new()),
                None => (format!("{}/", it.name), String::new(), String::new()),
            };
            _ = write!(
                html,
                "<tr><td class='name'>{}<td class='number'>{length}<td class='number'>{replicas}\
                 <td><code>{}</code><td>{}<td>{}<td>{}",
                link(&child(&self.path, &it.name), "", &name),
                permissions(it.is_directory(), it.mode, it.has_acl),
                escape(name_of(&it.owner)),
                escape(&it.group),
                minute(it.modified),
            );
        }
        html += "</table></div>";
        if entries.is_empty() {
            html = "<h2>Directory</h2><p class='note'>It is empty.</p>".into();
        }
        if let Some(last) = entries.last().filter(|_| remaining > 0) {
            _ = write!(
                html,
                "<p>{}</p>",
                link(&self.path, &last.name, &format!("{remaining} more"))
            );
        }
        if status.is_snapshottable {
            _ = write!(html, "<p>{}</p>", link(&child(&self.path, SNAPSHOTS), "", "Snapshots"));
        }
        Ok(html)
    }

    /// Returns links to the folders above the path.
    fn trail(&self) -> String {
        let (mut html, mut path) = (link("/", "", "root"), String::new());
        for name in gfs_names::path::split(&self.path).unwrap_or_default() {
            path = child(&path, name);
            _ = write!(html, " / {}", link(&path, "", name));
        }
        html
    }

    async fn status(&self, read: Read) -> Result<Status, String> {
        match self.ask(read).await? {
            Reply::Status(status) => Ok(status),
            _ => Err("The path has no status.".into()),
        }
    }

    async fn ask(&self, read: Read) -> Result<Reply, String> {
        let query = Query { caller: self.caller.clone(), path: self.path.clone(), read };
        match self.files.query(query).await.map_err(|why| why.to_string())? {
            Reply::Refused(refusal) => Err(refusal.to_string()),
            reply => Ok(reply),
        }
    }
}

fn name_of(owner: &str) -> &str {
    if owner.is_empty() { "superuser" } else { owner }
}

fn link(path: &str, after: &str, text: &str) -> String {
    let pairs = [("path", path), ("after", after)].into_iter().filter(|(_, it)| !it.is_empty());
    let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish();
    format!("<a href=\"?{}\">{}</a>", escape(&query), escape(text))
}
