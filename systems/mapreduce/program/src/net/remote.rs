//! A client of a cluster. It moves on to the next node when one fails.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::thread;
use std::time::{Duration, Instant};

use mapreduce::interface::Reply;
use net::{Backoff, Failover};

use super::connection::{Connection, Dialer};
use super::wire::{GfsAccount, Request};

/// The time after which a node counts as hung. It fails a request by itself after 7 s.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which a request is repeated: enough for all nodes to start again.
const PATIENCE: Duration = Duration::from_secs(60);

/// The pauses after every node has failed once.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

/// A cluster.
pub struct Remote {
    pub dialer: Dialer,
    /// The GFS of the node that has answered first.
    pub gfs: GfsAccount,
    nodes: Vec<String>,
    failover: Failover,
    connection: Option<Connection>,
}

impl Remote {
    /// Connects to the first node that answers.
    pub fn connect(nodes: Vec<String>, dialer: Dialer) -> Result<Remote, String> {
        let mut errors = Vec::new();
        let failover = Failover::new(nodes.len());
        for index in failover.round() {
            match dialer.connect(&nodes[index], TIMEOUT) {
                Ok((it, gfs)) => {
                    return Ok(Remote { dialer, gfs, nodes, failover, connection: Some(it) });
                }
                Err(error) => errors.push(format!("{}: {error}", nodes[index])),
            }
            failover.note_failure(index);
        }
        Err(format!(
            "cannot use the cluster ({}); check --endpoints and --token-file",
            errors.join("; ")
        ))
    }

    /// Sends a request until a node replies, or `gives_up` says so. After an error, the request may
    /// still take effect.
    pub fn call(
        &mut self,
        request: &Request,
        gives_up: impl Fn() -> bool,
    ) -> Result<Reply, String> {
        let deadline = Instant::now() + PATIENCE;
        let mut backoff = BACKOFF.across(self.nodes.len());
        // While a token is replaced node by node, only some nodes refuse it.
        let mut refusers = BTreeSet::new();
        loop {
            let error = match self.call_once(request) {
                Ok(reply) => return Ok(reply),
                Err(error) => error,
            };
            if error.kind() == ErrorKind::PermissionDenied {
                refusers.insert(self.failover.current());
            }
            if Instant::now() > deadline || gives_up() || refusers.len() == self.nodes.len() {
                return Err(format!("the cluster does not answer ({}: {error})", self.node()));
            }
            self.failover.note_failure(self.failover.current());
            thread::park_timeout(backoff.pause());
        }
    }

    fn node(&self) -> &str {
        &self.nodes[self.failover.current()]
    }

    fn call_once(&mut self, request: &Request) -> io::Result<Reply> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => self.dialer.connect(self.node(), TIMEOUT)?.0,
        };
        connection.send(request)?;
        let reply = connection.receive::<Result<Reply, String>>()?.map_err(io::Error::other)?;
        self.connection = Some(connection);
        Ok(reply)
    }
}
