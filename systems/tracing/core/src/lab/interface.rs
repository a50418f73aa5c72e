//! The requests, indications, messages, records and timers of the simulated nodes.
//!
//! A trace has a small number as its ID. Each service has one span in it, whose ID is its node's.

use std::fmt::{self, Display};

use files::Image;
use model::NodeId;
use serde::{Deserialize, Serialize};

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Request {
    /// A user's request, which begins this trace.
    Serve(u64),
    /// A read with a number, of a trace.
    Show(u64, u64),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    /// The service handles a request of this trace, from this caller, and records it or not.
    Handled(u64, Option<NodeId>, bool),
    /// A collector has acknowledged the service's span of this trace.
    Exported(u64, Receipt),
    /// A read has found these rows. The collectors may have deleted the receipts before these.
    Shown(u64, Vec<Row>, Vec<Receipt>),
}

/// A collector, and the bytes that it had tried to write. Only the monitor uses it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Receipt(pub NodeId, pub u64);

/// A row of a waterfall.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Row {
    pub service: NodeId,
    pub parent: Option<NodeId>,
    pub times: (u64, u64),
}

/// What a call carries of a trace: the content of W3C's `traceparent`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Context {
    pub trace: u64,
    pub parent: Option<NodeId>,
    pub is_sampled: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Message {
    Call(Context),
    /// A trace, and an export of OTLP.
    Export(u64, Vec<u8>),
    Acknowledge(u64, u64),
    /// A read and its trace.
    Ask(u64, u64),
    /// A read, an export of OTLP, and the bytes before which the collector may have deleted.
    Answer(u64, Vec<u8>, u64),
}

/// What the power cut of a collector would leave, and what it has tried to write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Disk {
    pub image: Image,
    pub attempted: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Timer {
    Retry,
    /// The commit of a collector ends.
    Commit,
}

impl Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Serve(trace) => write!(f, "serve t{trace}"),
            Request::Show(read, trace) => write!(f, "#{read} show t{trace}"),
        }
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Handled(trace, _, true) => write!(f, "records t{trace}"),
            Indication::Handled(trace, _, false) => write!(f, "skips t{trace}"),
            Indication::Exported(trace, _) => write!(f, "exported t{trace}"),
            Indication::Shown(read, rows, _) => {
                write!(f, "#{read} shows")?;
                for Row { service, parent, times: (start, end) } in rows {
                    let sign = if parent.is_some() { " >" } else { "" };
                    write!(f, "{sign} {service} {start}..{end}")?;
                }
                f.write_str(if rows.is_empty() { " nothing" } else { "" })
            }
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Call(Context { trace, parent, is_sampled }) => {
                write!(f, "Call t{trace}")?;
                parent.map_or(Ok(()), |parent| write!(f, " parent={parent}"))?;
                f.write_str(if *is_sampled { " sampled" } else { "" })
            }
            Message::Export(trace, _) => write!(f, "Export t{trace}"),
            Message::Acknowledge(trace, _) => write!(f, "Acknowledge t{trace}"),
            Message::Ask(read, trace) => write!(f, "Ask #{read} t{trace}"),
            Message::Answer(read, export, _) => {
                write!(f, "Answer #{read} spans={}", crate::otlp::spans(export).count())
            }
        }
    }
}

impl Display for Disk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "segments {:?}", Vec::from_iter(self.image.values().map(Vec::len)))
    }
}

impl Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if *self == Timer::Retry { "retry" } else { "commit" })
    }
}
