//! The cut that a snapshot makes through a run, computed from the trace alone. Tests compare it
//! with what the nodes have recorded.

use std::collections::BTreeMap;

use model::NodeId;
use simulator::trace::{Causality, Cut, EventKind, Trace, TraceEvent};

/// A snapshot with its cut: an event of a node is inside the cut if it happened before the node
/// recorded its state.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Recorded {
    /// Its number.
    pub snapshot: u64,
    /// The events inside the cut.
    pub cut: Cut,
    /// The part that each node indicated, in the order of nodes.
    pub parts: Vec<String>,
    /// The messages in flight at the cut, by sender and receiver, oldest first: they were sent
    /// inside and did not arrive inside.
    pub in_flight: BTreeMap<(NodeId, NodeId), Vec<String>>,
    /// For each node, the messages that arrived inside the cut, and those that were sent inside it.
    pub inside: Vec<(Vec<String>, Vec<String>)>,
}

/// Returns the complete snapshots of a trace: those of which every node has indicated its part.
/// `recorded` returns the snapshots for which a node records its state in an event. This event is
/// the node's first outside the cut. `is_control` distinguishes the messages of the snapshot layer
/// from those of the application.
///
/// # Errors
/// A cut is not consistent: an event inside depends on one outside.
pub fn cuts(
    trace: &Trace,
    recorded: impl Fn(&TraceEvent) -> Vec<u64>,
    is_control: impl Fn(&str) -> bool,
) -> Result<Vec<Recorded>, String> {
    let order = Causality::of(trace);
    let positions = positions(trace);
    // For each snapshot, the number of events inside the cut at each node.
    let mut sizes: BTreeMap<u64, Vec<Option<u32>>> = BTreeMap::new();
    for (event, position) in trace.events.iter().zip(&positions) {
        let Some((node, number)) = *position else { continue };
        for snapshot in recorded(event) {
            let sizes = sizes.entry(snapshot).or_insert_with(|| vec![None; trace.nodes]);
            sizes[node.index()].get_or_insert(number - 1);
        }
    }
    let mut found = Vec::new();
    for (snapshot, sizes) in sizes {
        let parts = parts(trace, snapshot);
        let Some(sizes) = sizes.into_iter().collect::<Option<Vec<u32>>>() else { continue };
        if parts.len() < trace.nodes {
            continue;
        }
        let cut = Cut(sizes);
        order.check(&cut).map_err(|(event, sender)| {
            let (event, sender) = (&trace.events[event], &trace.events[sender]);
            format!("Snapshot #{snapshot}: {event} is inside the cut, but depends on {sender}.")
        })?;
        let (in_flight, inside) = messages(trace, &positions, &cut, &is_control);
        found.push(Recorded { snapshot, cut, parts, in_flight, inside });
    }
    Ok(found)
}

/// Returns for each event its node and its number at that node, counted from 1, or `None` for an
/// event that happens at no node.
fn positions(trace: &Trace) -> Vec<Option<(NodeId, u32)>> {
    let mut counts = vec![0; trace.nodes];
    let position = |event: &TraceEvent| {
        let node = event.node.filter(|_| !matches!(event.kind, EventKind::Lost { .. }))?;
        counts[node.index()] += 1;
        Some((node, counts[node.index()]))
    };
    trace.events.iter().map(position).collect()
}

/// Returns the part of a snapshot that each node indicated, in the order of nodes.
fn parts(trace: &Trace, snapshot: u64) -> Vec<String> {
    let prefix = format!("recorded #{snapshot}: ");
    let mut found: Vec<(Option<NodeId>, String)> = Vec::new();
    for event in &trace.events {
        let parts =
            event.indications.iter().filter_map(|indication| indication.strip_prefix(&prefix));
        found.extend(parts.map(|part| (event.node, part.to_string())));
    }
    found.sort();
    found.into_iter().map(|(_, part)| part).collect()
}

type Messages = (BTreeMap<(NodeId, NodeId), Vec<String>>, Vec<(Vec<String>, Vec<String>)>);

/// Returns the messages in flight at the cut, and those that arrived and were sent inside it at
/// each node.
fn messages(
    trace: &Trace,
    positions: &[Option<(NodeId, u32)>],
    Cut(cut): &Cut,
    is_control: &impl Fn(&str) -> bool,
) -> Messages {
    let mut in_flight: BTreeMap<(NodeId, NodeId), Vec<(u64, String)>> = BTreeMap::new();
    let mut inside_of = vec![(Vec::new(), Vec::new()); trace.nodes];
    for (event, position) in trace.events.iter().zip(positions) {
        let Some((node, number)) = *position else { continue };
        if number > cut[node.index()] {
            continue;
        }
        let own = event.sends.iter().filter(|sending| !is_control(&sending.text));
        for sending in own {
            let channel = in_flight.entry((node, sending.to)).or_default();
            channel.push((sending.message, sending.text.clone()));
            inside_of[node.index()].1.push(sending.text.clone());
        }
        if let EventKind::Deliver { message, from } = event.kind
            && !is_control(&event.text)
        {
            let channel = in_flight.entry((from, node)).or_default();
            channel.retain(|(sent, _)| *sent != message);
            inside_of[node.index()].0.push(event.text.clone());
        }
    }
    let texts = |list: Vec<(u64, String)>| list.into_iter().map(|(_, text)| text).collect();
    let in_flight = in_flight.into_iter().map(|(channel, list)| (channel, texts(list)));
    (in_flight.collect(), inside_of)
}
