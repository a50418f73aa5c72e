//! The figures and the troubles that the console shows, and its pages with the exports and the
//! clients. The console of GFS has the files.

use std::sync::Arc;

use gfs_names::inodes::sharing::Summary;
use nfs::exports::{Exports, Options};
use node::admin::Measure::Sum;
use node::admin::console::{escape, table};
use node::admin::{Alert, Page, Profile, Severity, SurveyCache, Window};

use crate::driver::Driver;
use crate::holders;

/// The rules of exports, and the clients, that get a row.
const SHOWN: usize = 500;

pub const PROFILE: Profile = Profile::new(
    &[
        ("Calls", Sum("calls")),
        ("Requests in flight to GFS", Sum("gfs_requests")),
        ("Unstable writes", Sum("unstable_writes")),
    ],
    &[Alert::new(
        Sum("lost_writes"),
        Severity::Warning,
        "Unstable writes that have failed since the start of {nodes}: {count}.",
        "Their clients must retry them. Check GFS:",
        "synod-gfs servers",
    )],
)
.counting("Calls")
.without_removal();

/// Returns the page with the exports of this gateway. Any client may list them.
pub fn exports_page(driver: Arc<Driver>) -> Page {
    let render =
        move |_: &str| Box::pin(std::future::ready(exports(&driver.access.exports()))) as _;
    Page { name: "exports", render: Box::new(render) }
}

/// Returns the page with the clients of all gateways. GFS logs each listing as a change, so the
/// overview must not show it, and all browsers share one.
pub fn clients_page(driver: Arc<Driver>) -> Page {
    let last = Arc::new(SurveyCache::default());
    let render = move |_: &str| {
        let (driver, last) = (driver.clone(), last.clone());
        let listing = async move {
            tokio::task::spawn_blocking(move || clients(&driver)).await.unwrap_or_default()
        };
        Box::pin(async move { last.get_or_run(Window::from_query(""), listing).await }) as _
    };
    Page { name: "clients", render: Box::new(render) }
}

fn exports(exports: &Exports) -> String {
    let rules = exports.all().iter().flat_map(|it| it.rules.iter().map(move |rule| (it, rule)));
    let rows = rules.clone().take(SHOWN).map(|(export, rule)| {
        let options = &rule.options;
        vec![
            escape(&export.path),
            escape(&rule.clients),
            if options.is_writable { "read and write" } else { "read only" }.into(),
            squashing(options),
            if options.needs_root_port { "below 1024" } else { "any" }.into(),
        ]
    });
    let mut html = String::from("<h2>Exports of this gateway</h2>");
    html += &table("path in GFS|clients|access|users|source port", rows);
    if let rest @ 1.. = rules.count().saturating_sub(SHOWN) {
        html += &format!("<p class='note'>and {rest} more</p>");
    }
    for warning in exports.warnings().iter().take(SHOWN) {
        html += &format!("<p class='note'>{}</p>", escape(warning));
    }
    html
}

fn squashing(options: &Options) -> String {
    let anonymous = format!("{}:{}", options.anonymous_uid, options.anonymous_gid);
    if options.squashes_all {
        format!("all act as {anonymous}")
    } else if options.squashes_root {
        format!("root acts as {anonymous}")
    } else {
        "as the client says, also root".into()
    }
}

/// Lists the first clients. It blocks.
fn clients(driver: &Driver) -> String {
    let mut all: Vec<Summary> = Vec::new();
    while all.len() <= SHOWN {
        match holders::list(&driver.link, all.last().map_or(0, |last| last.client)) {
            Ok(batch) if batch.is_empty() => break,
            Ok(batch) => all.extend(batch),
            Err(why) => return format!("<p class='error'>{}</p>", escape(&why.to_string())),
        }
    }
    let row = |summary: &Summary| {
        let (address, version, name) = holders::describe(summary);
        let silence = summary.silence.map_or("–".into(), |millis| format!("{} s", millis / 1000));
        let (id, states) = (summary.client.to_string(), summary.states.to_string());
        vec![address, escape(&name), version.into(), states, silence, id]
    };
    let titles = "address|name|version|#opens and locks|#silent for|ID";
    let note = match all.len() {
        0 => "There are none. A client of version 3 shows only once it takes a lock.",
        1..=SHOWN => "<code>synod-nfs clients --revoke ID</code> frees the locks of a dead client.",
        _ => "<code>synod-nfs clients</code> lists the others.",
    };
    let rows =
        if all.is_empty() { String::new() } else { table(titles, all.iter().take(SHOWN).map(row)) };
    format!("<h2>Clients with sessions or locks</h2>{rows}<p class='note'>{note}</p>")
}
