//! `synod story`: replays a story and compares its effects with the recorded ones.

use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use crate::failure::{Failure, VIOLATION, conclude};
use crate::file;
use crate::variant::Variant;

/// The story to replay.
#[derive(Args)]
pub struct Story {
    /// The story: commands, and after `---` their recorded effects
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
        let text = file::read(&self.file)?;
        file::can_write_all([self.write.then_some(&*self.file)])?;
        let fail = |why: String| file::fail(&self.file, why);
        let header = simulator::story::header(&text).map_err(|error| fail(error.to_string()))?;
        let runs = lab::find(&header.subject).and_then(lab::Entry::runs).map_err(fail)?;
        let now = runs.story(&self.variant.settings(), &text).map_err(fail)?;
        let explanation = runs.explain(&self.variant.settings(), &text).map_err(fail)?;
        let has_effects = text.lines().any(|line| line.trim() == "---");
        let difference = simulator::story::difference(&text, &now).filter(|_| has_effects);
        match self.json {
            true => crate::print_json(&json!({
                "subject": header.subject, "nodes": header.nodes, "text": now,
                "differs": difference.as_ref().map(ToString::to_string),
                "explanation": explanation,
            }))?,
            false => {
                crate::print_line(now.trim_end());
                explanation.iter().for_each(|why| crate::print_line(format_args!("\n{why}")));
            }
        }
        match difference {
            _ if self.write => file::write(&self.file, &now),
            Some(_) if self.json => Err(Failure::verdict(VIOLATION)),
            Some(error) => conclude(VIOLATION, Err(file::fail(&self.file, error))),
            None => Ok(()),
        }
    }
}
