//! What waits to be written to one connection.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Instant;

use node::request_queue::lock;
use tokio::sync::Notify;
use zookeeper::response::{Event, Outcome, Zxid};

use crate::wire::Header;

/// The memory of the events that may wait for a client, in bytes: 500,000 events with paths of 40
/// bytes. A client that falls further behind is disconnected, and then restores its watches.
const MAX_EVENT_BYTES: usize = 64 << 20;

/// The next thing to write.
pub enum Item {
    /// A response, with the time at which its request was read.
    Response(Header, Zxid, Outcome, Instant),
    Event(Arc<Event>),
    /// The end of the connection.
    End,
}

/// The items of a connection, in order. Its window bounds the responses among them.
#[derive(Default)]
pub struct Outbox {
    waiting: Mutex<Waiting>,
    has_items: Notify,
}

#[derive(Default)]
struct Waiting {
    items: VecDeque<Item>,
    event_bytes: usize,
    has_ended: bool,
}

impl Outbox {
    /// Adds an item, unless the connection has ended.
    pub fn push(&self, mut item: Item) {
        let mut waiting = lock(&self.waiting);
        if waiting.has_ended {
            return;
        }
        if let Item::Event(event) = &item {
            waiting.event_bytes += size_of::<Item>() + event.path.len();
            if waiting.event_bytes > MAX_EVENT_BYTES {
                item = Item::End;
            }
        }
        waiting.has_ended = matches!(item, Item::End);
        waiting.items.push_back(item);
        if waiting.items.len() == 1 {
            self.has_items.notify_one();
        }
    }

    /// Waits for items, and moves them to `items`, which must be empty.
    pub async fn take(&self, items: &mut VecDeque<Item>) {
        while items.is_empty() {
            self.has_items.notified().await;
            let mut waiting = lock(&self.waiting);
            std::mem::swap(&mut waiting.items, items);
            waiting.event_bytes = 0;
        }
    }
}
