//! The second client of a drill. A *slot* is a numbered place, such as a key, a row or a file,
//! whose value is replaced again and again. So the data can be large, or keep its size.

use std::io;
use std::net::SocketAddr;

use model::Random;

use super::records::{Pending, RecordError, in_time};

/// The characters of values. They need no quoting, and quick compression gains nothing on them.
const ALPHABET: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/// A connection to one node that stores values in slots. A value has up to 256 KiB of ASCII
/// letters, digits, `-` and `_`.
pub trait Slots: Sized + 'static {
    /// Whether a write that fails can leave its slot without a value, or with an empty one.
    const REPLACES_IN_STEPS: bool = false;

    /// Connects to a node's client port.
    fn open(node: SocketAddr) -> impl Future<Output = io::Result<Self>>;

    /// Replaces or deletes the value of a slot. The system must not keep the old one for long.
    fn set(
        &mut self,
        slot: u64,
        value: Option<&str>,
    ) -> impl Future<Output = Result<(), RecordError>>;

    /// Returns the value of a slot.
    fn get(&mut self, slot: u64) -> impl Future<Output = Result<Option<String>, RecordError>>;
}

/// A type of [`Slots`] as a value, so that the drill is compiled once for all systems.
#[derive(Clone, Copy)]
pub struct SlotConnector(fn(SocketAddr) -> Pending<'static, Box<dyn ErasedSlots>>);

/// A connection whose requests have a time limit. After a failure it must be dropped, so that no
/// late response is taken for that of the next request.
pub(super) struct SlotClient(Box<dyn ErasedSlots>);

impl SlotConnector {
    /// Returns the connector that opens an `S`.
    pub fn of<S: Slots>() -> SlotConnector {
        SlotConnector(|node| {
            Box::pin(async move { Ok(Box::new(S::open(node).await?) as Box<dyn ErasedSlots>) })
        })
    }

    pub(super) async fn connect(self, node: SocketAddr) -> Result<SlotClient, RecordError> {
        in_time(self.0(node)).await.map(SlotClient)
    }
}

impl SlotClient {
    pub fn replaces_in_steps(&self) -> bool {
        self.0.replaces_in_steps()
    }

    pub async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        in_time(self.0.set(slot, value)).await
    }

    pub async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        in_time(self.0.get(slot)).await
    }
}

/// Returns a random value.
pub(super) fn draw_value(length: u64, random: &mut Random) -> String {
    (0..length).map(|_| char::from(ALPHABET[random.bits() as usize % ALPHABET.len()])).collect()
}

trait ErasedSlots {
    fn replaces_in_steps(&self) -> bool;
    fn set<'a>(&'a mut self, slot: u64, value: Option<&'a str>) -> Pending<'a, ()>;
    fn get(&mut self, slot: u64) -> Pending<'_, Option<String>>;
}

impl<S: Slots> ErasedSlots for S {
    fn replaces_in_steps(&self) -> bool {
        S::REPLACES_IN_STEPS
    }

    fn set<'a>(&'a mut self, slot: u64, value: Option<&'a str>) -> Pending<'a, ()> {
        Box::pin(Slots::set(self, slot, value))
    }

    fn get(&mut self, slot: u64) -> Pending<'_, Option<String>> {
        Box::pin(Slots::get(self, slot))
    }
}
