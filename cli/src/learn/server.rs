//! The pages of the site by their paths, with the explorer of each lesson.

use clap::Parser;
use commands::lab::explore;
use commands::lab::http::{Request, Response};
use commands::lab::variant::Variant;
use lab::{Entry, Settings};

use super::lesson::Lesson;
use super::pages::{self, EXPLORERS};
use super::topics;

/// Answers a browser.
pub fn respond(request: Request<'_>) -> Response {
    let response = match request {
        Request::Get(path) => get(path.trim_start_matches('/')).map(Response::Html),
        Request::Post(path, story) => post(path.trim_start_matches('/'), story).map(Response::Json),
    };
    response.unwrap_or_else(Response::NotFound)
}

fn get(path: &str) -> Result<String, String> {
    let page = match path.strip_prefix(EXPLORERS) {
        Some(lesson) => {
            let (entry, settings) = explored(topics::find(lesson.trim_end_matches('/'))?)?;
            Some(explore::page(entry, &settings, "")?)
        }
        None => pages::page(if path.is_empty() { "index.html" } else { path }, true)?,
    };
    page.ok_or_else(|| "This page does not exist.".into())
}

/// Answers the explorer, which sends the story so far and gets the state that it leads to.
fn post(path: &str, story: &str) -> Result<String, String> {
    let lesson = path.strip_prefix(EXPLORERS).and_then(|path| path.strip_suffix("/view"));
    let (entry, settings) = explored(topics::find(lesson.ok_or("This page does not exist.")?)?)?;
    Ok(explore::respond(entry, &settings, story))
}

/// What a lesson lets the reader explore, in the words of `synod explore`.
#[derive(Parser)]
#[command(no_binary_name = true)]
struct Explored {
    protocol: String,
    #[command(flatten)]
    variant: Variant,
}

/// Returns the protocol that a lesson lets the reader explore, and its variant.
///
/// # Errors
/// There is no such protocol or flag.
pub fn explored(lesson: &Lesson) -> Result<(&'static Entry, Settings), String> {
    let explored = Explored::try_parse_from(&lesson.explore).map_err(|error| error.to_string())?;
    Ok((lab::find(&explored.protocol)?, explored.variant.settings(&explored.protocol)))
}
