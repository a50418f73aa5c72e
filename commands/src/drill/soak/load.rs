//! The clients of a soak. Each writes, deletes and reads slots of its own, at one node.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{fmt, mem};

use model::{NodeId, Random};
use node::request_queue::lock;

use crate::drill::cluster::{FOUNDERS, Step};
use crate::drill::records::RecordError;
use crate::drill::slots::{SlotClient, SlotConnector, draw_value};

/// The slots of one client, and the largest value. The live data has about 2 MB.
const SLOTS: u64 = 200;
const MAX_VALUE_BYTES: u64 = 8 << 10;

/// The pause between two requests. Three clients write up to 1 GB in an hour.
const THINK_TIME: Duration = Duration::from_millis(20);

/// The pause after a failure.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// The mean number of requests on one connection. A node that leaks for each one then grows.
const REQUESTS_PER_CONNECTION: u64 = 50;

/// The results of the clients' requests.
#[derive(Default)]
pub struct Tally {
    answered: u64,
    failed: u64,
    written_bytes: u64,
    /// The latencies since the last sample.
    latencies: Vec<Duration>,
    /// The nodes that have answered since the last round.
    serving: BTreeSet<NodeId>,
    /// The first response that no correct node gives.
    violation: Option<String>,
}

pub struct Client {
    node: NodeId,
    address: SocketAddr,
    connector: SlotConnector,
    connection: Option<SlotClient>,
    slots: BTreeMap<u64, Expectation>,
    random: Random,
}

/// The values that a read of a slot may return.
#[derive(Default)]
struct Expectation {
    acknowledged: Option<String>,
    /// The values that a failed write may leave, at any later time.
    possible: BTreeSet<Option<String>>,
}

impl Tally {
    /// Fails if a client has got a wrong response.
    pub fn check(&self) -> Step {
        self.violation.clone().map_or(Ok(()), Err)
    }

    pub fn take_latencies(&mut self) -> Vec<Duration> {
        mem::take(&mut self.latencies)
    }

    /// Returns whether all nodes have answered since the last call.
    pub fn take_progress(&mut self) -> bool {
        mem::take(&mut self.serving).len() == FOUNDERS.len()
    }
}

impl Client {
    pub fn new(node: NodeId, address: SocketAddr, connector: SlotConnector) -> Client {
        let random = Random::new(node.0.into());
        let slots = BTreeMap::new();
        Client { node, address, connector, connection: None, slots, random }
    }

    pub async fn run(mut self, tally: &Mutex<Tally>, is_over: &AtomicBool) {
        while !is_over.load(Ordering::Relaxed) {
            let began = Instant::now();
            let result = self.request().await;
            let pause = if result.is_ok() { THINK_TIME } else { RETRY_DELAY };
            self.count(result, began.elapsed(), &mut lock(tally));
            tokio::time::sleep(pause).await;
        }
    }

    fn count(&self, result: Result<usize, RecordError>, latency: Duration, tally: &mut Tally) {
        match result {
            Ok(bytes) => {
                tally.answered += 1;
                tally.written_bytes += bytes as u64;
                tally.latencies.push(latency);
                tally.serving.insert(self.node);
            }
            Err(error @ RecordError::Invalid(_)) => {
                tally.violation.get_or_insert(format!("{} gave {error}", self.node));
            }
            Err(_) => tally.failed += 1,
        }
    }

    /// Makes a random request, and returns the bytes that it has written.
    async fn request(&mut self) -> Result<usize, RecordError> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.connector.connect(self.address).await?,
        };
        let slot = u64::from(self.node.0) * SLOTS + self.random.below(SLOTS);
        let expectation = self.slots.entry(slot).or_default();
        let mut bytes = 0;
        if self.random.chance(1, 2) {
            expectation.check(slot, &connection.get(slot).await?)?;
        } else {
            let length = 1 + self.random.below(MAX_VALUE_BYTES);
            let deletes = self.random.chance(1, 5);
            let value = if deletes { None } else { Some(draw_value(length, &mut self.random)) };
            bytes = value.as_ref().map_or(0, String::len);
            let result = connection.set(slot, value.as_deref()).await;
            expectation.note_write(value, result.is_ok());
            if result.is_err() && connection.replaces_in_steps() {
                expectation.possible.extend([None, Some(String::new())]);
            }
            result?;
        }
        if !self.random.chance(1, REQUESTS_PER_CONNECTION) {
            self.connection = Some(connection);
        }
        Ok(bytes)
    }
}

impl Expectation {
    fn note_write(&mut self, value: Option<String>, is_acknowledged: bool) {
        if is_acknowledged {
            self.acknowledged = value;
        } else {
            self.possible.insert(value);
        }
    }

    fn check(&self, slot: u64, value: &Option<String>) -> Result<(), RecordError> {
        if *value == self.acknowledged || self.possible.contains(value) {
            return Ok(());
        }
        Err(RecordError::Invalid(format!("slot {slot} without its acknowledged value")))
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Tally { answered, failed, .. } = self;
        let megabytes = self.written_bytes / 1_000_000;
        write!(f, "{answered} requests answered, {failed} failed, {megabytes} MB written")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_returns_the_last_acknowledged_value_or_that_of_a_failed_write() {
        let mut slot = Expectation::default();
        let allowed = |slot: &Expectation| {
            let values = [None, Some("old"), Some("new"), Some("failed")];
            values.map(|value| slot.check(0, &value.map(String::from)).is_ok())
        };
        slot.note_write(Some("old".into()), true);
        assert_eq!(allowed(&slot), [false, true, false, false]);
        slot.note_write(Some("failed".into()), false);
        slot.note_write(Some("new".into()), true);
        assert_eq!(allowed(&slot), [false, false, true, true]);
    }
}
