//! `synod trace`: one run, event by event or as a diagram.

use std::path::{Path, PathBuf};

use clap::{Args, value_parser};
use draw::Options;
use exhibit::{Entry, RunSource, Settings};
use simulator::trace::{EventKind, Trace};

use crate::failure::Failure;
use crate::file;
use crate::lab::variant::{Saved, Variant, with_bandwidth};
use crate::print::{json_line, print_json, print_line, print_notice};

/// The run, and how to show it.
#[derive(Args)]
pub struct Show {
    /// A protocol of `synod list`
    pub(super) protocol: String,
    #[command(flatten)]
    variant: Variant,
    /// The seed of the run; there are no faults without --faults
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Simulated seconds of a run without faults
    #[arg(long, default_value_t = 2)]
    seconds: u64,
    /// Inject the faults that the seed draws, as synod sim does
    #[arg(long)]
    faults: bool,
    /// Let each link transmit at this rate, such as 10Mbit/s [default: no limit]
    #[arg(long, value_name = "RATE", conflicts_with = "story")]
    bandwidth: Option<simulator::Bandwidth>,
    /// Show the run of a story: a file, or a name that `synod stories` lists
    #[arg(
        long,
        value_name = "FILE",
        conflicts_with_all = ["faults", "plan", "seed", "seconds"]
    )]
    pub(super) story: Option<PathBuf>,
    /// Show the run of a plan or a saved failure
    #[arg(long, value_name = "FILE", conflicts_with_all = ["faults", "seed", "seconds"])]
    plan: Option<PathBuf>,
    /// Show the same run of the sound protocol (without the mutant) beside it
    #[arg(long, requires = "diagram")]
    beside_sound: bool,
    /// Show the run of another seed beside it
    #[arg(long, value_name = "SEED", requires = "diagram", conflicts_with_all = ["story", "plan"])]
    beside_seed: Option<u64>,
    /// Maximum number of events; earlier ones are left out
    #[arg(long, default_value_t = 100_000, value_parser = value_parser!(u32).range(1..))]
    events: u32,
    /// Write a diagram to this file: .html (an interactive page), .svg (a picture), .shiviz (a log
    /// for ShiViz) or .json (the data)
    #[arg(long, value_name = "FILE")]
    diagram: Option<PathBuf>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

impl Show {
    /// Shows the run.
    pub fn run(self) -> Result<(), Failure> {
        let entry = exhibit::find(&self.protocol).map_err(Failure::new)?;
        can_draw(self.diagram.as_deref())?;
        let (settings, source) = self.source(entry)?;
        let events = self.events as usize;
        let runs = entry.runs().map_err(Failure::new)?;
        let record = |settings: &Settings, source: &RunSource| -> Result<Trace, Failure> {
            let mut trace = runs.trace(settings, source).map_err(Failure::new)?;
            trace.keep_last(events);
            Ok(trace)
        };
        let mut traces = vec![record(&settings, &source)?];
        let mut sides = Vec::new();
        if self.beside_sound {
            let (mutant, source) = match &source {
                RunSource::Story(text) => {
                    let (named, sound) = without_mutant(text);
                    (settings.mutant.clone().or(named), RunSource::Story(sound))
                }
                source => (settings.mutant.clone(), source.clone()),
            };
            let Some(mutant) = mutant else {
                let why = "without --mutant this already is the sound protocol";
                return Err(Failure::new(format!("--beside-sound: {why}")));
            };
            let sound = Settings { mutant: None, ..settings.clone() };
            traces.push(record(&sound, &source)?);
            sides = vec![mutant, "sound".to_string()];
        }
        if let Some(seed) = self.beside_seed {
            traces.push(record(&settings, &self.seeded(seed))?);
            match sides.first_mut() {
                Some(first) => first.push_str(&format!(", seed {}", self.seed)),
                None => sides.push(format!("seed {}", self.seed)),
            }
            sides.push(format!("seed {seed}"));
        }
        // The names distinguish runs that are shown side by side.
        for (trace, side) in traces.iter_mut().zip(&sides) {
            trace.subject = format!("{} ({side})", trace.subject);
        }
        match (&self.diagram, self.json, &traces[0]) {
            (Some(file), _, trace) => {
                write_all(&traces, page_options(trace), file)?;
                // Standard output stays empty, as scripts expect.
                print_notice(format_args!("wrote {}", file.display()));
                Ok(())
            }
            (None, true, trace) => print_json(trace),
            (None, false, trace) => {
                trace.lines().iter().for_each(print_line);
                Ok(())
            }
        }
    }

    /// Returns the variant of the protocol, and where the run comes from.
    fn source(&self, entry: &Entry) -> Result<(Settings, RunSource), Failure> {
        let settings = with_bandwidth(self.variant.settings(&self.protocol), self.bandwidth);
        if let Some(file) = &self.story {
            let story = crate::lab::story::read(file, entry, &settings)?;
            return Ok((settings, RunSource::Story(story)));
        }
        let Some(file) = &self.plan else {
            return Ok((settings, self.seeded(self.seed)));
        };
        let Saved { plan, settings, check_every, .. } = Saved::read(file, entry, &settings)?;
        Ok((settings, RunSource::Plan(Box::new(plan), check_every, self.events as usize)))
    }

    /// Returns the source of a run that is drawn from a seed.
    fn seeded(&self, seed: u64) -> RunSource {
        match self.faults {
            true => RunSource::Seed(seed, self.events as usize),
            false => RunSource::WithoutFaults(seed, self.seconds),
        }
    }
}

/// Returns the mutant that the first command of a story names, and the story without that name.
fn without_mutant(story: &str) -> (Option<String>, String) {
    let mut mutant = None;
    let mut without = |line: &str| {
        let is_other = |word: &&str| match word.strip_prefix("mutant=") {
            Some(name) => {
                mutant = Some(name.to_string());
                false
            }
            None => true,
        };
        line.split(' ').filter(is_other).collect::<Vec<_>>().join(" ")
    };
    let header = story.lines().find(|line| line.starts_with("nodes ")).unwrap_or_default();
    let sound = story.replacen(header, &without(header), 1);
    (mutant, sound)
}

/// Returns an error if no diagram can be written to this file. Called before long work.
pub fn can_draw(file: Option<&Path>) -> Result<(), Failure> {
    file.map_or(Ok(()), |file| format_of(file).map(drop))?;
    file::Output::Drawing.check(file)
}

/// The formats of a diagram, by file extension.
#[derive(Clone, Copy)]
enum Format {
    Page,
    Picture,
    ShiViz,
    Json,
}

fn format_of(file: &Path) -> Result<Format, Failure> {
    match file.extension().and_then(|extension| extension.to_str()) {
        Some("html") => Ok(Format::Page),
        Some("svg") => Ok(Format::Picture),
        Some("shiviz") => Ok(Format::ShiViz),
        Some("json") => Ok(Format::Json),
        _ => Err(file::fail(file, "a diagram needs the extension .html, .svg, .shiviz or .json")),
    }
}

/// Writes a trace in the format that the file extension names.
pub fn write(trace: &Trace, file: &Path) -> Result<(), Failure> {
    write_all(std::slice::from_ref(trace), page_options(trace), file)
}

/// Writes a trace like [`write`], but a page begins with a row for every event.
pub fn write_unfolded(trace: &Trace, file: &Path) -> Result<(), Failure> {
    let options = Options { is_unfolded: true, ..Options::default() };
    write_all(std::slice::from_ref(trace), options, file)
}

/// Writes several traces: a page shows them side by side, other formats only the first.
fn write_all(traces: &[Trace], options: Options, file: &Path) -> Result<(), Failure> {
    let trace = &traces[0];
    let text = match format_of(file)? {
        Format::Page => draw::page(traces, &options),
        Format::Picture => draw::svg(&draw::without_internal(trace), &Options::default()),
        Format::ShiViz => draw::shiviz(trace),
        Format::Json => json_line(trace)?,
    };
    file::write(file, text)
}

/// Returns the options with which a page opens at the violation, if there is one.
fn page_options(trace: &Trace) -> Options {
    let violation = trace.events.iter().position(|event| event.kind == EventKind::Violation);
    violation.map_or_else(Options::default, |event| Options::default().around(event))
}
