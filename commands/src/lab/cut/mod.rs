//! `synod cut`: checks a cut of a run, or compares two of its events.

mod events;
mod order;
mod verdict;

use std::path::PathBuf;

use clap::Args;
use exhibit::{RunSource, Settings};
use model::NodeSet;
use simulator::trace::Trace;

use crate::failure::{Failure, VIOLATION};
use crate::file;
use crate::lab::built_in::STORIES;
use crate::lab::{external, spelling, story};
use crate::print::{print_notice, print_report};
use events::Events;
use order::Order;
use verdict::Verdict;

/// The examples of `synod cut`.
pub const HELP: &str = "\
A cut takes the first events of each node. It is consistent if every message that it receives is
also sent in it. Starts, flushes and syncs count as events only if they send or output something.
The exit code is 1 if the cut is not consistent.

  synod cut vector-clock/three-processes                    number the events
  synod cut vector-clock/three-processes 1 2 1              is this cut consistent?
  synod cut vector-clock/three-processes --order n0:2 n2:1  ordered or concurrent?
  synod trace raft --json | synod cut - 4 2 2               cut a simulated run
";

/// The run, and the question about it.
#[derive(Args)]
pub struct Cut {
    /// A story, a name that `synod stories` lists, or a trace from `synod trace --json`. Use - for
    /// standard input
    run: PathBuf,
    /// How many events of each node the cut contains, n0 first [default: list the events]
    #[arg(value_name = "EVENTS", value_delimiter = ',')]
    counts: Vec<u32>,
    /// Say whether one of two events happened before the other. n0:2 is the second event of n0;
    /// the name of a node works too, as in P1:2
    #[arg(long, num_args = 2, value_name = "EVENT", conflicts_with = "counts")]
    #[arg(action = clap::ArgAction::Set)]
    order: Vec<String>,
    /// Print one line of JSON
    #[arg(long)]
    json: bool,
}

impl Cut {
    /// Answers the question. Exits with 1 if the cut is not consistent.
    pub fn run(self) -> Result<(), Failure> {
        let text = STORIES.read(&self.run)?;
        if let Some(protocol) = external::of_story(&text) {
            return protocol.execute_story(&self.run, &text);
        }
        let trace = self.read_trace(text)?;
        if trace.omitted > 0 {
            let omitted = trace.omitted;
            print_notice(format_args!(
                "the trace lacks its first {omitted} events, and their messages"
            ));
        }
        let events = Events::of(trace);
        if let [first, second] = &self.order[..] {
            let order = Order::of(&events, first, second).map_err(Failure::new)?;
            return print_report(&order, self.json);
        }
        if self.counts.is_empty() {
            return print_report(&events, self.json);
        }
        let verdict = Verdict::of(&events, self.counts).map_err(Failure::new)?;
        print_report(&verdict, self.json)?;
        if verdict.consistent { Ok(()) } else { Err(Failure::verdict(VIOLATION)) }
    }

    fn read_trace(&self, text: String) -> Result<Trace, Failure> {
        let fail = |why: String| file::fail(&self.run, why);
        if text.trim_start().starts_with('{') {
            let trace: Trace = serde_json::from_str(&text)
                .map_err(|error| fail(format!("this is not a trace: {error}")))?;
            let most = NodeSet::CAPACITY;
            return match (1..=most).contains(&trace.nodes) {
                true => Ok(trace),
                false => Err(fail(format!("a trace has 1 to {most} nodes, not {}", trace.nodes))),
            };
        }
        let text = spelling::in_story(text);
        let header = simulator::story::header(&text).map_err(|error| fail(error.to_string()))?;
        let entry = exhibit::find(&header.subject).map_err(fail)?;
        let settings = Settings::default();
        let source = RunSource::Story(story::adapt(&self.run, entry, &settings, text));
        entry.runs().and_then(|runs| runs.trace(&settings, &source)).map_err(fail)
    }
}
