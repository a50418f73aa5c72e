//! Explains why a run makes no progress: the requests without an answer, and what would have to
//! happen at the nodes that wait.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use model::{Moment, NodeId, NodeSet};
use monitors::{InterfaceEvent, Monitor};
use serde::{Deserialize, Serialize};

use super::{Fact, MAX_INTERFACE_EVENTS};
use crate::any::{AnyInterfaceEvent, AnySubject};
use crate::timed::{NodeAtEnd, Standstill};
use crate::trace::{Clock, EventKind, Fate, Trace, TraceEvent};

/// The reasons why a run makes no progress.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Stagnation {
    /// The requests without an answer, at most [`MAX_REQUESTS`].
    pub requests: Vec<Fact>,
    /// The nodes that wait.
    pub nodes: Vec<WaitingNode>,
    /// The messages in flight.
    pub in_flight: Vec<String>,
    /// The last event that changed anything: after it, no node saved, output or received a request.
    pub last_change: Option<Fact>,
    /// The time at which the run ended, in nanoseconds.
    pub ended: u64,
}

/// A node that waits.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct WaitingNode {
    /// The node, its timers and its state.
    pub at_end: NodeAtEnd,
    /// The last message to each other node, and what became of it.
    pub sent: Vec<String>,
    /// The last message that arrived.
    pub received: Option<Fact>,
    /// The events that could end the wait but no longer happen, as sentences: timers that the node
    /// has stopped setting, and lost messages to or from it that nobody repeats.
    #[serde(default)]
    pub missing: Vec<String>,
}

/// The maximum number of requests that are listed.
const MAX_REQUESTS: usize = 5;

/// The maximum number of missing timers, and of missing messages, that are listed for a node.
const MAX_MISSING: usize = 3;

/// The number of events after the last change that a trace shows.
const EVENTS_AFTER_CHANGE: usize = 10;

impl Stagnation {
    /// Explains a run that ends in `end` because of the violation `why`.
    pub(super) fn of(
        subject: &AnySubject,
        trace: &Trace,
        interface: &[(u64, AnyInterfaceEvent)],
        why: &str,
        end: &Standstill,
    ) -> Stagnation {
        let correct: NodeSet = end.nodes.iter().map(|at_end| at_end.node).collect();
        let is_named = |node: &NodeId| {
            let name = node.to_string();
            why.split(|c: char| !c.is_alphanumeric()).any(|word| word == name)
        };
        let named: NodeSet = correct.iter().filter(is_named).collect();
        let waiting = if named.is_empty() { correct } else { named };
        let mut requests = unanswered_requests(subject, interface, correct, why);
        if requests.is_empty() {
            requests =
                waiting.iter().filter_map(|node| first_since_output(interface, node)).collect();
        }
        let requests = requests.into_iter().take(MAX_REQUESTS).map(|(at, event)| Fact {
            node: event.node(),
            at: *at,
            clock: Clock::Nanoseconds,
            text: event.to_string(),
        });
        let nodes = end.nodes.iter().filter(|at_end| waiting.contains(at_end.node));
        Stagnation {
            requests: requests.collect(),
            nodes: nodes.map(|at_end| WaitingNode::of(trace, at_end)).collect(),
            in_flight: end.in_flight.clone(),
            last_change: last_change(trace).map(|index| Fact::of(&trace.events[index], trace)),
            ended: end.at,
        }
    }
}

/// Returns the requests without which the monitor would report no violation, or another one.
fn unanswered_requests<'e>(
    subject: &AnySubject,
    interface: &'e [(u64, AnyInterfaceEvent)],
    correct: NodeSet,
    why: &str,
) -> Vec<&'e (u64, AnyInterfaceEvent)> {
    let judge_without = |omitted: Option<usize>| {
        let mut monitor = subject.monitor();
        for (index, (_, event)) in interface.iter().enumerate() {
            if Some(index) != omitted {
                monitor.observe(event).ok()?;
            }
        }
        // Without an answered request, its answer would have been a violation above.
        Some(monitor.check_liveness(correct).err())
    };
    let is_same = |verdict: Option<Option<String>>| {
        verdict.is_none_or(|violation| violation.as_deref() == Some(why))
    };
    let is_found_by_monitor = judge_without(None) == Some(Some(why.to_string()));
    if interface.len() > MAX_INTERFACE_EVENTS || !is_found_by_monitor {
        return Vec::new();
    }
    let requests = interface.iter().enumerate().filter(|(_, (_, event))| is_request(event));
    requests.filter(|(index, _)| !is_same(judge_without(Some(*index)))).map(|(_, r)| r).collect()
}

/// Returns the first request at a node since its last output.
fn first_since_output(
    interface: &[(u64, AnyInterfaceEvent)],
    node: NodeId,
) -> Option<&(u64, AnyInterfaceEvent)> {
    let at_node = interface.iter().rev().filter(|(_, event)| event.node() == Some(node));
    at_node.take_while(|(_, event)| is_request(event)).last()
}

fn is_request(event: &AnyInterfaceEvent) -> bool {
    matches!(event, InterfaceEvent::Request(..))
}

/// Returns the index of the last event that changed anything: it saved or output something, or came
/// from outside.
fn last_change(trace: &Trace) -> Option<usize> {
    let is_change = |event: &TraceEvent| {
        use EventKind::{Crash, Fault, Request, Start};
        let comes_from_outside = matches!(event.kind, Crash | Fault | Request | Start);
        comes_from_outside || !event.saves.is_empty() || !event.indications.is_empty()
    };
    trace.events.iter().rposition(is_change)
}

/// Replaces the events at the end of a trace that only show that the run goes on without progress
/// by one event that says how many they were.
pub(crate) fn cut_repetition(trace: &mut Trace) {
    let violation = trace.events.pop_if(|event| event.kind == EventKind::Violation);
    let end = last_change(trace).map_or(0, |index| index + 1) + EVENTS_AFTER_CHANGE;
    if let Some(at) = trace.events.get(end).map(|event| event.at) {
        let text = format!("{} more events change nothing", trace.events.len() - end);
        trace.events.truncate(end);
        trace.events.push(TraceEvent::new(at, None, EventKind::Fault, text));
    }
    trace.events.extend(violation);
}

impl WaitingNode {
    fn of(trace: &Trace, at_end: &NodeAtEnd) -> WaitingNode {
        let node = at_end.node;
        let of_node = || trace.events.iter().rev().filter(|event| event.node == Some(node));
        let is_message = |event: &&TraceEvent| matches!(event.kind, EventKind::Deliver { .. });
        let others = NodeId::first(trace.nodes).filter(|&other| other != node);
        let last_to = |other: NodeId| {
            let mut sent = of_node()
                .flat_map(|event| event.sends.iter().rev().map(move |message| (event.at, message)));
            let (at, message) = sent.find(|(_, message)| message.to == other)?;
            let fate = match message.fate {
                Fate::Lost => "lost",
                _ => fate_of(trace, message.message),
            };
            Some(format!("{} to {other} (at {}, {fate})", message.text, Moment(at)))
        };
        WaitingNode {
            at_end: at_end.clone(),
            sent: others.filter_map(last_to).collect(),
            received: of_node().find(is_message).map(|event| Fact::of(event, trace)),
            missing: [stopped_timers(trace, at_end), unrepeated_messages(trace, node)].concat(),
        }
    }
}

/// Describes the timers that a node has used but that are not set at the end, the latest first.
fn stopped_timers(trace: &Trace, at_end: &NodeAtEnd) -> Vec<String> {
    let mut seen: BTreeSet<&str> = at_end.timers.iter().map(String::as_str).collect();
    let mut stopped = Vec::new();
    for event in trace.events.iter().rev().filter(|event| event.node == Some(at_end.node)) {
        let changes = event.timers.iter().rev().filter_map(|text| match text.split_once(' ')? {
            ("sets", rest) => Some((rest.rsplit_once(' ')?.0, "was last set")),
            (_, timer) => Some((timer, "was cancelled")),
        });
        let fired = (event.kind == EventKind::Timer).then_some((event.text.as_str(), "fired"));
        for (timer, fate) in changes.chain(fired).filter(|(timer, _)| seen.insert(timer)) {
            let at = Moment(event.at);
            stopped.push(format!("The timer {timer} {fate} at {at}, and was not set again."));
        }
    }
    stopped.truncate(MAX_MISSING);
    stopped
}

/// Describes the lost messages to or from a node that were the last of their kind on their link,
/// the latest first.
fn unrepeated_messages(trace: &Trace, node: NodeId) -> Vec<String> {
    let mut last = BTreeMap::new();
    for event in &trace.events {
        let Some(from) = event.node else { continue };
        for sent in event.sends.iter().filter(|sent| from == node || sent.to == node) {
            last.insert((from, sent.to, sent.text.split(' ').next()), (event.at, from, sent));
        }
    }
    let mut lost: Vec<_> = last.into_values().collect();
    lost.retain(|(.., sent)| sent.fate == Fate::Lost || fate_of(trace, sent.message) == "lost");
    lost.sort_by_key(|(at, ..)| *at);
    let described = lost.iter().rev().take(MAX_MISSING).map(|(at, from, sent)| {
        let (text, to, at) = (&sent.text, sent.to, Moment(*at));
        format!("{from} sent {text} to {to} at {at}. It was lost, and never sent again.")
    });
    described.collect()
}

/// Returns what became of a message that was not lost when it was sent.
fn fate_of(trace: &Trace, number: u64) -> &'static str {
    let fate = trace.events.iter().find_map(|event| match event.kind {
        EventKind::Deliver { message, .. } if message == number => Some("arrived"),
        EventKind::Lost { message } if message == number => Some("lost"),
        _ => None,
    });
    fate.unwrap_or("not arrived")
}

impl Display for Stagnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.requests.is_empty() {
            f.write_str("\nRequests without an answer:")?;
        }
        self.requests.iter().try_for_each(|request| write!(f, "\n  {request}"))?;
        self.nodes.iter().try_for_each(|node| write!(f, "\n{node}"))?;
        match self.in_flight.is_empty() {
            true => f.write_str("\nNo message is in flight.")?,
            false => write!(f, "\nMessages in flight: {}", self.in_flight.join("; "))?,
        }
        match &self.last_change {
            None => Ok(()),
            Some(change) => write!(
                f,
                "\nUntil the run ended at {}, nothing changed after: {change}",
                Moment(self.ended)
            ),
        }
    }
}

impl Display for WaitingNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NodeAtEnd { node, timers, state } = &self.at_end;
        match timers.is_empty() {
            true => write!(f, "{node} has set no timer, so it waits for a message or a request.")?,
            false => write!(f, "{node} waits for a message or its timers: {}.", timers.join(", "))?,
        }
        self.missing.iter().try_for_each(|missing| write!(f, "\n  missing: {missing}"))?;
        self.sent.iter().try_for_each(|sent| write!(f, "\n  last sent: {sent}"))?;
        if let Some(received) = &self.received {
            write!(f, "\n  last received: {received}")?;
        }
        write!(f, "\n  state: {state}")
    }
}
