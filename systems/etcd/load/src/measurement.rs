//! Clients that send requests for some time, and what they observe.

use std::cell::Cell;
use std::pin::Pin;
use std::rc::Rc;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use measure::{Measurement, Round, run_clients};
use model::Random;
use store_client::{Access, Connection, Failure};

use crate::Operation;

/// The number of clients that write all keys before a measurement, or revoke leases after it.
pub(crate) const WRITERS: usize = 64;

/// Work of many clients on the current thread.
///
/// The body of an `async fn` is compiled in the crate that polls it, which may not be optimised.
/// Functions that are never inlined and return a box keep the clients' loops in this crate.
pub type Task<'a, T> = Pin<Box<dyn Future<Output = Result<T, String>> + 'a>>;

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

/// The times of a measurement of watchers or leases.
#[derive(Clone, Copy, Debug)]
pub struct Pace {
    /// How many writes or grants are due every second; see [`Load::rate`].
    pub rate: Option<u64>,
    /// The time before the measurement.
    pub warm_up: Duration,
    /// The time of the measurement.
    pub time: Duration,
}

impl Pace {
    pub(crate) fn start(self) -> Round {
        Round::new(self.rate, self.warm_up, self.time)
    }
}

/// Connections to a cluster.
pub struct Cluster {
    pub(crate) connections: Vec<Connection>,
    /// The leases that were granted and not yet revoked.
    pub(crate) leases: Mutex<Vec<i64>>,
}

impl Cluster {
    /// Connects to every address once. Clients share these connections.
    ///
    /// # Errors
    /// Fails if a server cannot be reached.
    pub async fn connect(addresses: &[String], access: &Access) -> Result<Cluster, String> {
        let mut connections = Vec::new();
        for address in addresses {
            connections.push(Connection::open(address, access).await?);
        }
        Ok(Cluster { connections, leases: Mutex::default() })
    }

    /// Writes every key once.
    ///
    /// # Errors
    /// Fails if a write does.
    pub async fn fill(&self, keys: u64, value_size: usize) -> Result<(), String> {
        self.write_all(keys, value_size).await
    }

    #[inline(never)]
    fn write_all(&self, keys: u64, value_size: usize) -> Task<'_, ()> {
        let value = Bytes::from(vec![b'x'; value_size]);
        let next = Rc::new(Cell::new(0));
        let write = move |client| {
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
        Box::pin(run_clients((0..WRITERS).map(write)))
    }

    /// Deletes all keys that were written.
    ///
    /// # Errors
    /// Fails if a request does.
    pub async fn clean(&self, keys: u64) -> Result<(), String> {
        for (method, message) in Operation::clean(keys) {
            self.connection(0).call(method, &message).await?;
        }
        Ok(())
    }

    /// Measures a load.
    ///
    /// # Errors
    /// Fails if a connection breaks.
    pub async fn measure(&self, load: &Load) -> Result<Measurement, String> {
        let round = Rc::new(Round::new(load.rate, load.warm_up, load.time));
        self.send_all(load, &round).await?;
        Ok(round.finish())
    }

    #[inline(never)]
    fn send_all<'a>(&'a self, load: &'a Load, round: &'a Rc<Round>) -> Task<'a, ()> {
        let value = Bytes::from(vec![b'x'; load.value_size]);
        let client = move |client| {
            let (connection, round) = (self.connection(client), round.clone());
            let (load, value) = (load.clone(), value.clone());
            async move { send(connection, client, &load, &value, &round).await }
        };
        Box::pin(run_clients((0..load.clients).map(client)))
    }

    pub(crate) fn connection(&self, client: usize) -> Connection {
        self.connections[client % self.connections.len()].clone()
    }
}

/// Sends requests until the time is over.
async fn send(
    connection: Connection,
    client: usize,
    load: &Load,
    value: &Bytes,
    round: &Round,
) -> Result<(), String> {
    let mut random = Random::new(client as u64);
    while let Some(from) = round.next().await {
        let (method, message) = load.operation.request(random.below(load.keys), value);
        record(round, from, connection.call(method, &message).await)?;
    }
    Ok(())
}

/// Counts a request that was answered or refused. Fails if its connection is broken.
pub(crate) fn record(
    round: &Round,
    from: Instant,
    result: Result<(), Failure>,
) -> Result<(), String> {
    match result {
        Ok(()) => round.record(from, Ok(())),
        Err(Failure::Refused(reason)) => round.record(from, Err(reason)),
        Err(Failure::Broken(reason)) => return Err(reason),
    }
    Ok(())
}
