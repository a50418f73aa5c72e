//! `synod story`: replays a story and compares its effects with the recorded ones.

use std::path::{Path, PathBuf};

use clap::Args;
use exhibit::{Entry, Settings};
use serde_json::json;

use crate::failure::{Failure, VIOLATION, conclude};
use crate::file;
use crate::lab::built_in::STORIES;
use crate::lab::variant::Variant;
use crate::lab::{external, legacy, spelling};
use crate::print::{print_json, print_line, print_notice};

/// The story to replay.
#[derive(Args)]
pub struct Story {
    /// The story: commands, and after `---` their recorded effects. Use - for standard input.
    /// In `synod`, it can also be a built-in story, such as paxos/duelling-proposers: see `synod
    /// stories`
    file: PathBuf,
    #[command(flatten)]
    variant: Variant,
    /// Write the effects into the file
    #[arg(long)]
    write: bool,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

impl Story {
    /// Replays the story. Exits with 1 if the effects differ from the recorded ones.
    pub fn run(self) -> Result<(), Failure> {
        if self.write && file::is_standard_input(&self.file) {
            return Err(Failure::new("--write needs a file, not standard input"));
        }
        let text = spelling::in_story(STORIES.read(&self.file)?);
        if self.write && !self.file.exists() {
            let name = self.file.display();
            return Err(Failure::new(format!(
                "--write needs a file. Copy the built-in story: synod stories {name} > my.story"
            )));
        }
        if let Some(protocol) = external::of_story(&text) {
            return protocol.execute_story(&self.file, &text);
        }
        file::can_write_all([self.write.then_some(&*self.file)])?;
        let fail = |why: String| file::fail(&self.file, why);
        let header = simulator::story::header(&text).map_err(|error| fail(error.to_string()))?;
        let entry = exhibit::find(&header.subject).map_err(fail)?;
        let (runs, settings) =
            (entry.runs().map_err(fail)?, self.variant.settings(&header.subject));
        if let Some(nodes) = settings.nodes.filter(|nodes| *nodes != header.nodes) {
            return Err(fail(format!(
                "the story has {} nodes, not {nodes}: leave out --nodes",
                header.nodes
            )));
        }
        let text = adapt(&self.file, entry, &settings, text);
        let now = runs.story(&settings, &text).map_err(fail)?;
        let explanation = runs.explain(&settings, &text).map_err(fail)?;
        let difference = difference(&text, &now);
        match self.json {
            true => print_json(&json!({
                "subject": header.subject, "nodes": header.nodes, "text": now,
                "differs": difference, "explanation": explanation,
            }))?,
            false => {
                print_line(now.trim_end());
                explanation.iter().for_each(|why| print_line(format_args!("\n{why}")));
            }
        }
        print_notices(&self.file, entry, &settings, &text);
        match difference {
            _ if self.write => file::write(&self.file, &now),
            Some(_) if self.json => Err(Failure::verdict(VIOLATION)),
            Some(error) => conclude(VIOLATION, Err(file::fail(&self.file, error))),
            None => Ok(()),
        }
    }
}

/// Reads a story of a protocol.
pub fn read(file: &Path, entry: &Entry, settings: &Settings) -> Result<String, Failure> {
    let text = adapt(file, entry, settings, spelling::in_story(STORIES.read(file)?));
    print_notices(file, entry, settings, &text);
    Ok(text)
}

/// Points out the commands of a story that its author probably did not mean. The caller reports
/// the errors of the story.
fn print_notices(file: &Path, entry: &Entry, settings: &Settings, text: &str) {
    let notices = entry.runs().and_then(|runs| runs.notices(settings, text));
    for notice in notices.unwrap_or_default() {
        print_notice(format_args!("{}: {notice}", file::name(file)));
    }
}

/// Returns the story with the first command that it needs, if an earlier version wrote it.
pub(super) fn adapt(file: &Path, entry: &Entry, settings: &Settings, text: String) -> String {
    let Some(adapted) = entry.runs.and_then(|runs| legacy::adapt(&runs, settings, &text)) else {
        return text;
    };
    if let Ok(header) = simulator::story::header(&adapted) {
        let file = file::name(file);
        print_notice(format_args!("{file}: this story of an earlier version runs as `{header}`"));
    }
    adapted
}

/// Describes the first difference between the recorded effects, if there are any, and the replay.
fn difference(text: &str, now: &str) -> Option<String> {
    if !text.lines().any(|line| line.trim() == "---") {
        return None;
    }
    if let Some(text) = legacy::with_named_successors(text) {
        return difference(&text, now);
    }
    if let Some([text, now]) = legacy::without_former_states(text, now) {
        print_notice("the story records a state in an earlier form, which is not compared");
        return difference(&text, &now);
    }
    if legacy::has_reworded_violation(text, now) {
        print_notice("the story records its violation in other words than this version has");
        let without_violation = |story: &str| {
            let lines = story.lines().filter(|line| !line.trim().starts_with("violation: "));
            lines.collect::<Vec<_>>().join("\n")
        };
        return difference(&without_violation(text), &without_violation(now));
    }
    if !legacy::has_former_effects(text) {
        // An editor may indent lines, and add or remove empty ones at the end.
        let [text, now] = [text, now]
            .map(|story| story.trim_end().lines().map(str::trim).collect::<Vec<_>>().join("\n"));
        return simulator::story::difference(&text, &now).map(|error| error.to_string());
    }
    let [recorded, replayed] = [text, now].map(|it| legacy::comparable_effects(it).join("\n"));
    simulator::story::difference(&recorded, &replayed).map(|error| error.what)
}
