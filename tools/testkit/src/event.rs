//! Processes of the program under test, whose output and exits are events.

use std::fmt;
use std::path::Path;
use std::sync::mpsc::Sender;

use children::{Exit, Output, Process};
use serde_json::Value;

/// Which process an event comes from.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Source {
    /// `up`, the parent of all nodes.
    Up,
    /// A node that was restarted without `up`.
    Node(u16),
}

/// Something that a process did.
#[derive(Debug)]
pub enum Event {
    /// It printed a line, which is JSON.
    Line(Source, Value),
    /// It exited.
    Exited(Source, Exit),
}

/// Starts the program under test and sends its events.
pub fn spawn(
    program: &Path,
    source: Source,
    arguments: &[String],
    events: Sender<Event>,
) -> Process {
    let process = Process::spawn(program, arguments, move |output| {
        // The receiver is gone once the cluster has been dropped.
        let _ = events.send(match output {
            Output::Line(line) => {
                let value = serde_json::from_str(&line).unwrap_or(Value::String(line));
                Event::Line(source, value)
            }
            Output::Exited(exit) => Event::Exited(source, exit),
        });
    });
    process.expect("The program under test was built.")
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Source::Up => f.write_str("up"),
            Source::Node(node) => write!(f, "n{node}"),
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Line(source, value) => write!(f, "{source}: {value}"),
            Event::Exited(source, exit) => write!(f, "{source} exited: {exit}"),
        }
    }
}
