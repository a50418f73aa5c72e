//! `synod explore`: a page in the browser on which the user chooses every event of a run.
//!
//! The page is that of `synod trace`, with the next events below the run. It keeps the commands
//! that the user has tried, and its address has those of the current run. After each choice it
//! sends the story so far, and the server responds with the run and what can happen next. The
//! server itself has no state.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;

use clap::Args;
use exhibit::explore::View;
use exhibit::{Entry, RunSource, Settings};
use serde_json::{Value, json};

use crate::failure::Failure;
use crate::lab::http::{self, Request, Response};
use crate::lab::variant::Variant;
use crate::print::{print_json, print_line};

/// What to explore.
#[derive(Args)]
pub struct Explore {
    /// A protocol of `synod list`
    pub(super) protocol: String,
    #[command(flatten)]
    variant: Variant,
    /// Begin at the end of this story, for example a counterexample of `synod check --story`
    #[arg(long, value_name = "FILE")]
    story: Option<PathBuf>,
    /// The local port of the page; 0 for any
    #[arg(long, default_value_t = 0)]
    port: u16,
    /// Only print the address, without opening a browser
    #[arg(long)]
    no_browser: bool,
    /// Print the address of the page as one line of JSON
    #[arg(long)]
    json: bool,
}

impl Explore {
    /// Serves the page until the program is stopped.
    pub fn run(self) -> Result<(), Failure> {
        let entry = exhibit::find(&self.protocol).map_err(Failure::new)?;
        let settings = self.variant.settings(&self.protocol);
        let story = match &self.story {
            Some(file) => crate::lab::story::read(file, entry, &settings)?,
            None => String::new(),
        };
        // Reports an impossible story here, not on an empty page.
        let page = page(entry, &settings, &story).map_err(Failure::new)?;
        let address = SocketAddr::from(([127, 0, 0, 1], self.port));
        let listener = TcpListener::bind(address)
            .map_err(|error| Failure::new(format!("cannot listen on {address}: {error}")))?;
        let address = listener.local_addr().map_err(|error| Failure::new(error.to_string()))?;
        let (name, url) = (entry.card.name, format!("http://{address}/"));
        match self.json {
            true => print_json(&json!({ "protocol": name, "page": url }))?,
            false => print_line(format_args!("{name}: {url}  (Ctrl-C stops)")),
        }
        crate::print::check_output()?;
        if !self.no_browser && !self.json {
            http::open_browser(&url);
        }
        http::serve(&listener, &address.to_string(), |request| match request {
            Request::Get("/") => Response::Html(page.clone()),
            Request::Post("/view", body) => Response::Json(respond(entry, &settings, body)),
            Request::Get(_) | Request::Post(..) => Response::not_found(),
        })
        .map_err(|error| Failure::new(format!("{address}: {error}")))
    }
}

/// Returns the page, which begins at the end of a story.
///
/// # Errors
/// The protocol has no runs, or the story is impossible.
pub fn page(entry: &Entry, settings: &Settings, story: &str) -> Result<String, String> {
    let view = entry.runs()?.explore(settings, story)?;
    let begin = json!({
        "protocol": entry.card.name, "description": entry.card.what, "story": story,
        "view": describe(&view), "variables": variables(entry, settings),
    });
    // The text of an end tag inside the data would end the script early.
    let begin = begin.to_string().replace('<', "\\u003c");
    let script = format!("const BEGIN = {begin};\n{CHOICES}{SCRIPT}");
    let extension = draw::Extension { style: STYLE, header: HEADER, script: &script };
    Ok(draw::extended_page(&[view.trace], &draw::Options::default(), &extension))
}

const STYLE: &str = include_str!("page.css");
const HEADER: &str = include_str!("header.html");
const CHOICES: &str = include_str!("choices.js");
const SCRIPT: &str = include_str!("page.js");

/// Returns the state that a story leads to as JSON, or why the story is impossible.
pub fn respond(entry: &Entry, settings: &Settings, story: &str) -> String {
    let view = entry.runs().and_then(|runs| runs.explore(settings, story));
    match view {
        Ok(view) => {
            let runs =
                draw::page_data(std::slice::from_ref(&view.trace), &draw::Options::default());
            format!("{{\"view\":{},\"data\":{runs}}}", describe(&view))
        }
        Err(why) => json!({ "error": why }).to_string(),
    }
}

/// Returns the names of the fields that change in a short run. The page leaves out all others,
/// which are constants of the protocol.
fn variables(entry: &Entry, settings: &Settings) -> BTreeSet<String> {
    let source = RunSource::WithoutFaults(1, 1);
    let trace = entry.runs().and_then(|runs| runs.trace(settings, &source));
    let mut seen = BTreeSet::new();
    let mut variables = BTreeSet::new();
    for change in trace.iter().flat_map(|trace| &trace.states) {
        for (name, _) in &change.fields {
            if !seen.insert((change.node, name)) {
                variables.insert(name.clone());
            }
        }
    }
    variables
}

/// Returns what the page shows besides the run.
fn describe(view: &View) -> Value {
    json!({ "story": view.story, "choices": view.choices, "properties": view.properties })
}
