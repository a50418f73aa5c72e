//! The page of the console with servers, tablets, files and compactions.

use std::fmt::Write;
use std::time::SystemTime;

use bigtable::{Call, Node, Overview, Reply, ServerStatus, TabletStatus};
use commands::cluster::top::bytes;
use model::NodeId;
use node::Handle;
use node::admin::Measure::Sum;
use node::admin::console::{self, escape, table};
use node::admin::{Page, Profile};

use crate::operator::{Summary, kind_name, table_id};

/// The tablets of a table that get a line, the compactions that do, and the bytes of a row key.
const LISTED_TABLETS: usize = 200;
const LISTED_COMPACTIONS: usize = 8;
const SHOWN_KEY_BYTES: usize = 32;

/// The figures of Bigtable. The counters begin with each server's start.
pub const PROFILE: Profile = Profile::new(
    &[
        ("Tablets", Sum("tablets")),
        ("Rows read", Sum("rows_read")),
        ("Rows written", Sum("rows_written")),
        ("Memtables", Sum("memtable_bytes")),
        ("Block caches", Sum("cache_bytes")),
    ],
    &[],
);

/// The overview, and how it is shown.
struct View<'a> {
    overview: &'a Overview,
}

/// Returns the page.
pub fn page(node: Handle<Node>) -> Page {
    let render = move |_: &str| {
        let node = node.clone();
        Box::pin(async move {
            let error = |why: String| format!("<p class='error'>{}</p>", escape(&why));
            let content = match node.call(Call::Inspect, 0).await {
                Ok(Reply::Overview(mut overview)) => {
                    overview.servers.sort_by_key(|server| server.member.node);
                    View { overview: &overview }.render()
                }
                Ok(Reply::Response(Err(why))) => error(why.message),
                _ => error("The master does not answer.".into()),
            };
            console::styled(include_str!("console.css"), &content)
        }) as _
    };
    Page { name: "tablets", render: Box::new(render) }
}

impl View<'_> {
    fn render(&self) -> String {
        let mut html = String::new();
        if self.overview.tablets.is_empty() {
            html += "<h2>Tables</h2><p class='note'>There is none yet.</p>";
        }
        for tablets in self.overview.tablets.chunk_by(|a, b| a.table == b.table) {
            html += &self.table(tablets);
        }
        if let omitted @ 1.. = self.overview.omitted_tablets {
            _ = write!(html, "<p class='note'>{omitted} further tablets are not shown.</p>");
        }
        html += "<h2>Tablet servers</h2>";
        html += &table(
            "server|name|#tablets|#rows read|#rows written|#cache hits|#write amplification|role",
            self.overview.servers.iter().map(|server| self.server(server)),
        );
        html + &self.compactions()
    }

    fn server(
        &self,
        ServerStatus { member, is_draining, counters: it, .. }: &ServerStatus,
    ) -> Vec<String> {
        let own = self.overview.tablets.iter().filter(|it| it.server == Some(member.node));
        let ratio = |part: u64, whole: u64| (whole > 0).then(|| part as f64 / whole as f64);
        let hits = ratio(it.cache_hits, it.cache_hits + it.cache_misses);
        let stored = it.logged_bytes + it.flushed_bytes + it.compacted_bytes;
        let roles = [(member.is_master, "master"), (*is_draining, "leaving")];
        vec![
            self.label(Some(member.node)),
            escape(&member.description.name),
            own.count().to_string(),
            it.rows_read.to_string(),
            it.rows_written.to_string(),
            hits.map(|share| format!("{:.0} %", 100.0 * share)).unwrap_or_default(),
            ratio(stored, it.written_bytes).map(|it| format!("{it:.1}")).unwrap_or_default(),
            Vec::from_iter(roles.iter().filter(|it| it.0).map(|it| it.1)).join(", "),
        ]
    }

    /// Draws a table as a bar of its tablets, and lists them.
    fn table(&self, tablets: &[TabletStatus]) -> String {
        let summaries = Vec::from_iter(tablets.iter().map(Summary::of));
        let size = |it: &Summary| it.file_bytes + it.memtable_bytes;
        let largest = summaries.iter().map(|it| it.file_bytes).max().unwrap_or(0).max(1);
        let (name, total) = (&tablets[0].table, bytes(summaries.iter().map(size).sum()));
        let (id, name) = (escape(table_id(name)), escape(name));
        let mut html = format!("<h2 title='{name}'>{id}<span class='note'>{total}</span></h2>");
        if tablets.len() > 1 {
            html += "<div class='bar'>";
            for it in &summaries {
                let (size, colour, row) =
                    (size(it).max(1), self.colour(it.server), self.row(&it.start));
                _ = write!(
                    html,
                    "<span title='{row}' style='flex:{size};background:{colour}'></span>"
                );
            }
            html += "</div>";
        }
        let line = |(tablet, it): (&TabletStatus, &Summary)| {
            vec![
                self.row(&it.start),
                self.label(it.server),
                it.load.to_string(),
                bytes(it.memtable_bytes),
                bytes(it.file_bytes),
                runs(tablet, largest),
                it.state.clone(),
            ]
        };
        let titles = "first row|server|#requests/s|#memtable|#SSTables|runs, oldest first|state";
        html += &table(titles, tablets.iter().zip(&summaries).take(LISTED_TABLETS).map(line));
        if tablets.len() > LISTED_TABLETS {
            html += "<p class='note'>The command <code>tablets</code> lists the others.</p>";
        }
        html
    }

    fn compactions(&self) -> String {
        let servers = self.overview.servers.iter();
        let all =
            servers.flat_map(|server| server.compactions.iter().map(|it| (server.member.node, it)));
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(_, it)| std::cmp::Reverse(it.ended_at));
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as u64;
        let lines = all.into_iter().take(LISTED_COMPACTIONS).map(|(node, it)| {
            vec![
                format!("{} s ago", now.saturating_sub(it.ended_at) / 1000),
                kind_name(it.kind).into(),
                self.label(Some(node)),
                escape(table_id(&it.table)),
                self.row(&it.start),
                bytes(it.input_bytes),
                bytes(it.output_bytes),
                format!("{} ms", it.duration),
            ]
        });
        let titles = "#ended|kind|server|table|first row|#read|#written|#time";
        format!("<h2>Last compactions</h2>{}", table(titles, lines))
    }

    fn row(&self, key: &[u8]) -> String {
        let shown = &key[..key.len().min(SHOWN_KEY_BYTES)];
        let rest = if shown.len() < key.len() { "…" } else { "" };
        escape(&format!("{}{rest}", shown.escape_ascii()))
    }

    fn label(&self, server: Option<NodeId>) -> String {
        let label = |node| format!("<i style='background:{}'></i>{node}", self.colour(server));
        server.map(label).unwrap_or_default()
    }

    fn colour(&self, server: Option<NodeId>) -> String {
        match self.overview.servers.iter().position(|it| Some(it.member.node) == server) {
            // Steps of the golden angle keep any number of hues apart.
            Some(index) => format!("oklch(66% 0.14 {})", (255 + 137 * index) % 360),
            None => "var(--faint)".into(),
        }
    }
}

/// Draws each run as a group of its SSTables. The `largest` tablet fills the width.
fn runs(tablet: &TabletStatus, largest: u64) -> String {
    let mut html = String::from("<div class='runs'>");
    for run in &tablet.runs {
        let share = 100.0 * run.iter().map(|file| file.bytes).sum::<u64>() as f64 / largest as f64;
        _ = write!(html, "<span style='width:{share:.1}%'>");
        for file in run {
            let (path, size) = (escape(&file.path), bytes(file.bytes));
            _ = write!(html, "<b title='{path}, {size}' style='flex:{}'></b>", file.bytes);
        }
        html += "</span>";
    }
    html + "</div>"
}
