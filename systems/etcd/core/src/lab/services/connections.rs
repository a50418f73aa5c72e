//! The simulated flow control of watch streams.

use std::collections::BTreeMap;

use crate::services::{Event, Head, StreamId, Transport};

/// The open streams of a node, with the responses of the current turn.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Connections {
    pub windows: BTreeMap<StreamId, Window>,
    pub sent: Vec<(StreamId, Head, Vec<Event>)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Window {
    /// The number of responses after which the client must read.
    room: u32,
    /// Whether it had no room when this turn began.
    was_full: bool,
    /// Whether the dispatcher waits until the client has read.
    pub is_awaited: bool,
}

impl Window {
    pub fn new(room: u32) -> Window {
        Window { room, was_full: false, is_awaited: false }
    }
}

impl Connections {
    pub fn begin_turn(&mut self) {
        for window in self.windows.values_mut() {
            window.was_full = window.room == 0;
        }
    }

    pub fn stalled(&self) -> Vec<StreamId> {
        self.windows.iter().filter(|(_, window)| window.is_awaited).map(|(id, _)| *id).collect()
    }
}

impl Transport<StreamId> for Connections {
    type Events = Vec<Event>;

    fn encode(events: Vec<Event>) -> Vec<Event> {
        events
    }

    fn is_full(&mut self, stream: &StreamId) -> bool {
        let Some(window) = self.windows.get_mut(stream) else { return false };
        window.is_awaited = window.room == 0;
        window.is_awaited
    }

    fn send(&mut self, stream: &StreamId, head: Head, events: Option<&mut Vec<Event>>) {
        let Some(window) = self.windows.get_mut(stream) else { return };
        assert!(events.is_none() || !window.was_full, "Events pile up for a slow client.");
        window.room = window.room.saturating_sub(1);
        self.sent.push((*stream, head, events.cloned().unwrap_or_default()));
    }
}
