//! Clients that send requests for some time, and what they observe.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use model::Random;
use tokio::task::{JoinSet, LocalSet};

use crate::connection::{Connection, Failure};
use crate::{Access, Histogram, Operation};

/// The number of clients that write all keys before a measurement.
const WRITERS: usize = 64;

/// The load of a measurement.
#[derive(Clone, Debug)]
pub struct Load {
    /// The request that they repeat.
    pub operation: Operation,
    /// How many clients there are. Each waits for a response before it sends its next request.
    pub clients: usize,
    /// How many requests are due every second. A request that begins late, because all clients
    /// still wait, counts from the time at which it was due. Without a rate, clients send their
    /// next request at once.
    pub rate: Option<u64>,
    /// The number of keys.
    pub keys: u64,
    /// The size of a value in bytes.
    pub value_size: usize,
    /// The time before the measurement.
    pub warm_up: Duration,
    /// The time of the measurement.
    pub time: Duration,
}

/// The result of a measurement, as its clients have observed it.
#[derive(Clone, Debug, Default)]
pub struct Measurement {
    /// The time that the requests took.
    pub latencies: Histogram,
    /// The measured time.
    pub time: Duration,
    /// The number of requests that the servers have refused.
    pub errors: u64,
    /// Why the first of them was refused.
    pub first_error: Option<String>,
}

impl Measurement {
    /// Returns the number of successful requests in a second.
    pub fn rate(&self) -> f64 {
        self.latencies.count() as f64 / self.time.as_secs_f64().max(f64::MIN_POSITIVE)
    }

    /// Adds another measurement of the same load.
    pub fn merge(&mut self, other: Measurement) {
        self.latencies.merge(&other.latencies);
        self.time += other.time;
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
    }
}

/// Connections to a cluster.
pub struct Cluster {
    connections: Vec<Connection>,
}

impl Cluster {
    /// Connects to every address once. Clients share these connections.
    ///
    /// # Errors
    /// Fails if a server cannot be reached.
    pub async fn connect(addresses: &[String], access: &Access) -> Result<Cluster, String> {
        let mut connections = Vec::new();
        for address in addresses {
            connections.push(Connection::open(address, access).await.map_err(text)?);
        }
        Ok(Cluster { connections })
    }

    /// Writes every key once.
    ///
    /// # Errors
    /// Fails if a write does.
    pub async fn fill(&self, keys: u64, value_size: usize) -> Result<(), String> {
        let value = Bytes::from(vec![b'x'; value_size]);
        let next = Rc::new(Cell::new(0));
        let write = |client| {
            let (connection, next, value) = (self.connection(client), next.clone(), value.clone());
            async move {
                while next.get() < keys {
                    let number = next.replace(next.get() + 1);
                    let (method, message) = Operation::Put.request(number, &value);
                    connection.call(method, &message).await?;
                }
                Ok(())
            }
        };
        run((0..WRITERS).map(write)).await
    }

    /// Deletes all keys that were written.
    ///
    /// # Errors
    /// Fails if a request does.
    pub async fn clean(&self, keys: u64) -> Result<(), String> {
        for (method, message) in Operation::clean(keys) {
            self.connection(0).call(method, &message).await.map_err(text)?;
        }
        Ok(())
    }

    /// Measures a load.
    ///
    /// # Errors
    /// Fails if a connection breaks.
    pub async fn measure(&self, load: &Load) -> Result<Measurement, String> {
        let begin = Instant::now() + load.warm_up;
        let shared = Rc::new(Run {
            load: load.clone(),
            value: Bytes::from(vec![b'x'; load.value_size]),
            start: Instant::now(),
            begin,
            end: begin + load.time,
            sent: Cell::new(0),
            seen: RefCell::default(),
        });
        let client = |client| {
            let (connection, shared) = (self.connection(client), shared.clone());
            async move { shared.client(connection, client).await }
        };
        run((0..load.clients).map(client)).await?;
        let seen = shared.seen.take();
        Ok(Measurement { time: load.time, ..seen })
    }

    fn connection(&self, client: usize) -> Connection {
        self.connections[client % self.connections.len()].clone()
    }
}

/// A measurement that runs.
struct Run {
    load: Load,
    value: Bytes,
    start: Instant,
    begin: Instant,
    end: Instant,
    /// The number of requests that have begun.
    sent: Cell<u64>,
    seen: RefCell<Measurement>,
}

impl Run {
    /// Sends requests until the time is over.
    async fn client(&self, connection: Connection, client: usize) -> Result<(), Failure> {
        let mut random = Random::new(client as u64);
        while let Some(from) = self.next().await {
            let number = random.below(self.load.keys);
            let (method, message) = self.load.operation.request(number, &self.value);
            let result = connection.call(method, &message).await;
            let now = Instant::now();
            if from < self.begin || now > self.end {
                continue;
            }
            let mut seen = self.seen.borrow_mut();
            match result {
                Ok(()) => seen.latencies.add(now - from),
                Err(Failure::Refused(reason)) => {
                    seen.errors += 1;
                    seen.first_error.get_or_insert(reason);
                }
                Err(broken) => return Err(broken),
            }
        }
        Ok(())
    }

    /// Waits until a request is due. Returns the time from which it counts, or `None` at the end.
    async fn next(&self) -> Option<Instant> {
        let now = Instant::now();
        let number = self.sent.replace(self.sent.get() + 1);
        let from = match self.load.rate {
            None => now,
            Some(rate) => {
                let due = self.start + Duration::from_secs_f64(number as f64 / rate as f64);
                if due >= self.end {
                    return None;
                }
                if due <= now {
                    due
                } else {
                    tokio::time::sleep_until(due.into()).await;
                    // The timer may be late, which is not the servers' fault.
                    Instant::now()
                }
            }
        };
        (from < self.end).then_some(from)
    }
}

/// Runs clients on this thread, and returns the first failure.
async fn run<F>(clients: impl Iterator<Item = F>) -> Result<(), String>
where
    F: Future<Output = Result<(), Failure>> + 'static,
{
    let local = LocalSet::new();
    let mut tasks = JoinSet::new();
    clients.for_each(|client| drop(tasks.spawn_local_on(client, &local)));
    let all = async {
        while let Some(ended) = tasks.join_next().await {
            ended.map_err(|error| error.to_string())?.map_err(text)?;
        }
        Ok(())
    };
    local.run_until(all).await
}

fn text(failure: Failure) -> String {
    match failure {
        Failure::Refused(reason) | Failure::Broken(reason) => reason,
    }
}
