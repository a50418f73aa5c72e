//! Sends requests to the nodes of GFS, and repeats them until one answers.
//!
//! All gateways send the requests for a file to the same node, its *home*. That node keeps them in
//! order, so a gateway sees the unstable writes of one that has just been killed.

use std::io::{self, Read};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use gfs_client::{Client, Config, Error, Method};
use gfs_names::inodes::{self, Operation, Outcome, Reply, Request, Scope};
use net::Backoff;
use nfs::{MAX_TRANSFER, Response};
use node::request_queue::lock;

/// The time for which a request is repeated. Linux repeats a call after the same time.
const PATIENCE: Duration = Duration::from_secs(60);

/// The silence after which a request moves to another node. A node fails a command after 7 s.
const TIMEOUT: Duration = Duration::from_secs(15);

/// The time for which a node that has failed is asked last.
const SUSPICION: Duration = Duration::from_secs(5);

/// The pauses after every node has failed once.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

/// The bytes of a reply: 1,000 entries, each with three names and the target of a link.
const MAX_REPLY: usize = 1000 * (5 << 10);

pub struct Link {
    client: Client,
    /// The time of the last failure of each node.
    failures: Mutex<Vec<Option<Instant>>>,
}

/// Returns a client whose nodes have the same order at every gateway.
pub fn client(gfs: &Client) -> Result<Client, String> {
    let mut config = Config { timeout: TIMEOUT, ..gfs.config().clone() };
    config.nodes.sort();
    gfs.with_config(config).map_err(|error| error.to_string())
}

impl Link {
    pub fn new(client: Client) -> Link {
        Link { failures: Mutex::new(vec![None; client.config().nodes.len()]), client }
    }

    /// Executes a request, and passes on its responses. It blocks.
    pub fn execute(&self, request: &Request, data: &[u8], mut respond: impl FnMut(Response)) {
        let began = Instant::now();
        let mut backoff = BACKOFF;
        loop {
            match self.try_all(request, data, &mut respond) {
                Ok(()) => return,
                Err(why) if began.elapsed() >= PATIENCE => {
                    tracing::warn!(event = "gfs", "GFS has not executed `{request}`: {why}");
                    return respond(Response::Failed);
                }
                Err(_) => std::thread::park_timeout(backoff.pause()),
            }
        }
    }

    /// Checks that some node takes requests of this gateway. It changes nothing.
    pub fn probe(&self) -> Result<(), Error> {
        let scope = Scope { caller: gfs_names::Caller::superuser(), top: "/".into(), volume: 0 };
        let operation = Operation::Query(inodes::Read::Attributes);
        self.try_all(&Request { scope, file: 0, operation }, &[], &mut drop)
    }

    /// Tries each node once, from the home of the file on.
    fn try_all(
        &self,
        request: &Request,
        data: &[u8],
        respond: &mut impl FnMut(Response),
    ) -> Result<(), Error> {
        let nodes = &self.client.config().nodes;
        let mut order = Vec::from_iter(0..nodes.len());
        order.rotate_left((request.file % nodes.len() as u64) as usize);
        let failures = lock(&self.failures).clone();
        order.sort_by_key(|node| failures[*node].is_some_and(|since| since.elapsed() < SUSPICION));
        let mut result = Ok(());
        for node in order {
            result = self.try_node(&nodes[node], request, data, respond);
            lock(&self.failures)[node] = result.is_err().then(Instant::now);
            if result.is_ok() {
                break;
            }
        }
        result
    }

    fn try_node(
        &self,
        node: &str,
        request: &Request,
        data: &[u8],
        respond: &mut impl FnMut(Response),
    ) -> Result<(), Error> {
        let encoded = postcard::to_allocvec(request).expect("Every request has an encoding.");
        let call = gfs_client::Request::new(Method::POST, "/", "INODES")
            .with("format", gfs_names::FORMAT)
            .with("request", BASE64URL_NOPAD.encode(&encoded));
        let mut body = self.client.call_node(node, &call, data)?;
        let broken = |why: io::Error| Error::Unknown(format!("{node}: {why}"));
        let mut reply = read_reply(&mut body).map_err(broken)?;
        if reply.result == Ok(Outcome::Accepted) {
            respond(Response::Reply(reply, Bytes::new()));
            reply = read_reply(&mut body).map_err(broken)?;
        }
        let count = if let Operation::Read(_, count) = request.operation { count } else { 0 };
        let mut bytes = Vec::with_capacity(count as usize);
        // A connection returns to the pool once the end of its response is seen.
        body.take(u64::from(MAX_TRANSFER) + 1).read_to_end(&mut bytes).map_err(broken)?;
        if bytes.len() > count as usize || reply.result == Ok(Outcome::Accepted) {
            return Err(Error::Invalid(format!("{node} sends more than the request needs")));
        }
        respond(Response::Reply(reply, bytes.into()));
        Ok(())
    }
}

fn read_reply(body: &mut impl Read) -> io::Result<Box<Reply>> {
    let mut length = [0; 4];
    body.read_exact(&mut length)?;
    let length = u32::from_be_bytes(length) as usize;
    if length > MAX_REPLY {
        return Err(io::Error::other("its reply is too long"));
    }
    let mut bytes = vec![0; length];
    body.read_exact(&mut bytes)?;
    postcard::from_bytes(&bytes).map_err(io::Error::other)
}
