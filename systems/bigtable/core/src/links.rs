//! Flow control for large messages, so that they never overflow the 8 MiB that a node queues for
//! a peer. It repeats nothing. A row that is too large for one message travels in parts.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use core::fmt::{self, Display};

use bigtable_rows::Cell;
use model::{Moment, NodeId};
use serde::{Deserialize, Serialize};

use crate::message::Message;

/// A message below this size need not wait. A thousand of them fill half of the peer's queue.
const SMALL_BYTES: usize = 4 << 10;

/// The number of parts that fill a window. A part has at most 1 MiB, unless it is a single cell.
const PARTS_PER_WINDOW: usize = 3;

/// The size of a page above which its last row travels in parts, in windows: 48 MiB.
const MAX_WHOLE_WINDOWS: usize = 16;

/// What one node sends to another.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Packet(pub(crate) Content);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
pub(crate) enum Content {
    /// A message. A large one has a number, which the receiver acknowledges.
    Message(Option<u64>, Message),
    Received(u64),
    /// A part of a message, with a number like that of a large message.
    Part(u64, Part),
}

/// A part of a page with a large last row. Parts leave in order, and a gap loses the whole page.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(crate) struct Part {
    /// The number that all parts of the page share.
    page: u64,
    /// The cells in the earlier parts.
    offset: usize,
    cells: Vec<Cell>,
    /// In the last part, the message without the cells of that row.
    rest: Option<Box<Message>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(crate) struct Links {
    window_bytes: usize,
    links: BTreeMap<NodeId, Link>,
    last_number: u64,
    /// The packets that may leave.
    pub ready: Vec<(NodeId, Packet)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
struct Link {
    /// The size of each message in flight, and the time at which it counts as lost.
    in_flight: BTreeMap<u64, (usize, Moment)>,
    queue: VecDeque<(usize, Moment, Queued)>,
    /// The page that is arriving in parts, with its cells so far.
    arriving: Option<(u64, Vec<Cell>)>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant)] // Most values are of the large variant.
enum Queued {
    Whole(Message),
    Part(Part),
}

impl Links {
    pub fn new(window_bytes: usize) -> Links {
        Links { window_bytes, links: BTreeMap::new(), last_number: 0, ready: Vec::new() }
    }

    /// Sends a message, or queues it until the deadline.
    pub fn send(&mut self, to: NodeId, mut message: Message, deadline: Moment) {
        let window = self.window_bytes;
        // The platform drops what follows a message that fills the peer's queue by itself.
        let is_full = self.links.get(&to).is_some_and(|link| link.bytes() >= 2 * window);
        match message.size() {
            size if size < SMALL_BYTES.min(window) && !is_full => {
                self.ready.push((to, Packet(Content::Message(None, message))))
            }
            size => {
                let link = self.links.entry(to).or_default();
                match message.last_cells() {
                    Some(cells) if size > MAX_WHOLE_WINDOWS * window => {
                        self.last_number += 1;
                        link.queue_parts(
                            self.last_number,
                            core::mem::take(cells),
                            message,
                            deadline,
                            window / PARTS_PER_WINDOW,
                        );
                    }
                    _ => link.queue.push_back((size, deadline, Queued::Whole(message))),
                }
                self.pump(to);
            }
        }
    }

    /// Returns the message of a packet.
    pub fn receive(&mut self, from: NodeId, Packet(content): Packet) -> Option<Message> {
        match content {
            Content::Message(number, message) => {
                self.ready.extend(number.map(|number| (from, Packet(Content::Received(number)))));
                Some(message)
            }
            Content::Part(number, part) => {
                self.ready.push((from, Packet(Content::Received(number))));
                self.links.entry(from).or_default().assemble(part)
            }
            Content::Received(number) => {
                // A connection keeps the order, so all earlier messages have arrived or are lost.
                self.links.get_mut(&from)?.in_flight.retain(|sent, _| *sent > number);
                self.pump(from);
                None
            }
        }
    }

    /// Forgets the messages that are too old, or whose receiver is not connected.
    pub fn expire(&mut self, now: Moment, connected: &[NodeId]) {
        self.links.retain(|node, _| connected.contains(node));
        for node in connected {
            let Some(link) = self.links.get_mut(node) else { continue };
            link.in_flight.retain(|_, (_, deadline)| now < *deadline);
            link.queue.retain(|(_, deadline, _)| now < *deadline);
            self.pump(*node);
        }
    }

    fn pump(&mut self, to: NodeId) {
        let Some(link) = self.links.get_mut(&to) else { return };
        while link.bytes() < self.window_bytes
            && let Some((size, deadline, queued)) = link.queue.pop_front()
        {
            self.last_number += 1;
            link.in_flight.insert(self.last_number, (size, deadline));
            let content = match queued {
                Queued::Whole(message) => Content::Message(Some(self.last_number), message),
                Queued::Part(part) => Content::Part(self.last_number, part),
            };
            self.ready.push((to, Packet(content)));
        }
    }
}

impl Link {
    fn queue_parts(
        &mut self,
        page: u64,
        cells: Vec<Cell>,
        rest: Message,
        deadline: Moment,
        part_bytes: usize,
    ) {
        let part_at = |offset| Part { page, offset, cells: Vec::new(), rest: None };
        let mut part = part_at(0);
        let mut bytes = 0;
        for (offset, cell) in cells.into_iter().enumerate() {
            let size = size_of::<Cell>() + cell.qualifier.len() + cell.value.len();
            if bytes > 0 && bytes + size > part_bytes {
                self.queue.push_back((bytes, deadline, Queued::Part(part)));
                part = part_at(offset);
                bytes = 0;
            }
            bytes += size;
            part.cells.push(cell);
        }
        bytes += rest.size();
        part.rest = Some(Box::new(rest));
        self.queue.push_back((bytes, deadline, Queued::Part(part)));
    }

    /// Takes a part, and returns the message that it completes.
    fn assemble(&mut self, part: Part) -> Option<Message> {
        let mut cells = match self.arriving.take() {
            _ if part.offset == 0 => Vec::new(),
            Some((page, cells)) if page == part.page && cells.len() == part.offset => cells,
            _ => return None,
        };
        cells.extend(part.cells);
        let Some(mut message) = part.rest else {
            self.arriving = Some((part.page, cells));
            return None;
        };
        *message.last_cells()? = cells;
        Some(*message)
    }

    fn bytes(&self) -> usize {
        self.in_flight.values().map(|(size, _)| size).sum()
    }
}

impl Display for Packet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Content::Message(_, message) => message.fmt(f),
            Content::Part(_, part) => write!(f, "Part from cell {}", part.offset),
            Content::Received(_) => f.write_str("Received"),
        }
    }
}
