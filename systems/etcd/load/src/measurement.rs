//! Clients that send requests for some time, and what they observe.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use measure::{Measurement, Round, run_clients};
use model::Random;

use crate::connection::{Connection, Failure};
use crate::{Access, Operation};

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
                    connection.call(method, &message).await.map_err(text)?;
                }
                Ok(())
            }
        };
        run_clients((0..WRITERS).map(write)).await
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
        let value = Bytes::from(vec![b'x'; load.value_size]);
        let round = Rc::new(Round::new(load.rate, load.warm_up, load.time));
        let client = |client| {
            let (connection, round) = (self.connection(client), round.clone());
            let (load, value) = (load.clone(), value.clone());
            async move { send(connection, client, &load, &value, &round).await }
        };
        run_clients((0..load.clients).map(client)).await?;
        Ok(round.finish())
    }

    fn connection(&self, client: usize) -> Connection {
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
        match connection.call(method, &message).await {
            Ok(()) => round.record(from, Ok(())),
            Err(Failure::Refused(reason)) => round.record(from, Err(reason)),
            Err(Failure::Broken(reason)) => return Err(reason),
        }
    }
    Ok(())
}

fn text(failure: Failure) -> String {
    match failure {
        Failure::Refused(reason) | Failure::Broken(reason) => reason,
    }
}
