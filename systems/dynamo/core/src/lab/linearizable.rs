//! The check of a register whose requests ask for linearizability.

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_types::Text;
use exhibit::linearizability::{MAX_WORK, check_history};
use histories::{Model, Recorder};
use simulator::HistoryVerdict;

/// When a request began, what it writes, and when it ended with which value.
pub type Access = (usize, Option<Bytes>, Option<(usize, Option<Bytes>)>);

/// Checks that one order of all accesses explains what the reads return.
pub fn check(accesses: impl Iterator<Item = Access>) -> HistoryVerdict {
    let accesses = Vec::from_iter(accesses);
    if has_disjoint_zones(&accesses) {
        return HistoryVerdict::Holds;
    }
    let is_read = |value: &Option<Bytes>| {
        value.is_some() && accesses.iter().any(|it| it.2.as_ref().is_some_and(|it| it.1 == *value))
    };
    let mut events = Vec::new();
    // A request without a reply matters only if a read shows its value.
    for (client, (began, written, end)) in
        (0..).zip(&accesses).filter(|(_, it)| it.2.is_some() || is_read(&it.1))
    {
        events.push((*began, client, true, written.clone()));
        events.extend(end.clone().map(|(ended, read)| (ended, client, false, read)));
    }
    events.sort();
    let mut recorder = Recorder::new();
    for (at, (_, client, is_call, value)) in (1..).zip(events) {
        let recorded = if is_call {
            recorder.invoke(at, client, value)
        } else {
            recorder.ok(at, client, value)
        };
        recorded.expect("Each client has one request.");
    }
    check_history(&Register, &recorder, MAX_WORK)
}

/// Returns whether each write has a value of its own, and the accesses are linearizable (Gibbons
/// and Korach, "Testing Shared Memories", 1997). Unlike a search, this is quick however many
/// requests overlap.
///
/// The *zone* of a value lies between the first end and the last start of its accesses. If the end
/// comes first, the register has that value throughout. Otherwise it has it at some moment.
fn has_disjoint_zones(accesses: &[Access]) -> bool {
    // The empty register is written before all requests.
    let mut zones = BTreeMap::from([(None, (0, 0))]);
    let mut write_starts = BTreeMap::new();
    for (began, written, end) in accesses.iter().filter(|it| it.1.is_some()) {
        let ended = end.as_ref().map_or(usize::MAX, |(ended, _)| *ended);
        if zones.insert(written.as_ref(), (ended, *began)).is_some() {
            return false;
        }
        write_starts.insert(written.as_ref(), *began);
    }
    for (began, _, end) in accesses.iter().filter(|it| it.1.is_none()) {
        let Some((ended, read)) = end else { continue };
        let Some((first_end, last_start)) = zones.get_mut(&read.as_ref()) else { return false };
        if write_starts.get(&read.as_ref()).is_some_and(|start| ended < start) {
            return false;
        }
        *first_end = *ended.min(first_end);
        *last_start = *began.max(last_start);
    }
    // Two values collide if an access of each ends before one of the other starts.
    let zones = Vec::from_iter(zones.into_values());
    zones.iter().enumerate().all(|(index, (end, start))| {
        zones[..index].iter().all(|(other_end, other_start)| end > other_start || other_end > start)
    })
}

struct Register;

impl Model for Register {
    type State = Option<Bytes>;
    type Input = Option<Bytes>;
    type Output = Option<Bytes>;
    type Key = ();

    fn initial(&self) -> Option<Bytes> {
        None
    }

    fn step(
        &self,
        state: &Self::State,
        written: &Self::Input,
        read: Option<&Self::Output>,
    ) -> Option<Self::State> {
        if written.is_some() {
            Some(written.clone())
        } else {
            read.filter(|it| *it == state).cloned()
        }
    }

    fn is_read_only(&self, written: &Self::Input, _: Option<&Self::Output>) -> bool {
        written.is_none()
    }

    fn describe_input(&self, written: &Self::Input) -> String {
        written.as_ref().map_or("get".into(), |value| format!("set {}", Text(value)))
    }

    fn describe_output(&self, written: &Self::Input, read: &Self::Output) -> String {
        let other = if written.is_some() { "OK" } else { "nil" };
        read.as_ref().map_or(other.into(), |value| Text(value).to_string())
    }
}
