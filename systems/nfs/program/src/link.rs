//! Sends requests to the nodes of GFS, in the steps that the core's router chooses.

use std::io::{self, Read};
use std::sync::Mutex;
use std::time::Instant;

use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use gfs_client::{Client, Config, Error, Method};
use gfs_names::inodes::{self, Operation, Outcome, Reply, Request, Scope};
use model::Random;
use nfs::router::{Router, Step, Timing};
use nfs::{MAX_TRANSFER, Response};
use node::request_queue::lock;

/// The bytes of a reply: 1,000 entries, each with three names and the target of a link.
const MAX_REPLY: usize = 1000 * (5 << 10);

pub struct Link {
    client: Client,
    router: Mutex<Router>,
    /// The zero of the router's clock.
    started: Instant,
}

/// How often a request may ask each node.
#[derive(Clone, Copy, PartialEq)]
enum Rounds {
    One,
    Many,
}

/// Returns a client whose nodes have the same order at every gateway.
pub fn client(gfs: &Client) -> Result<Client, String> {
    let mut config = Config { timeout: Timing::default().timeout, ..gfs.config().clone() };
    config.nodes.sort();
    gfs.with_config(config).map_err(|error| error.to_string())
}

impl Link {
    pub fn new(client: Client) -> Link {
        let router = Mutex::new(Router::new(client.config().nodes.len(), Timing::default()));
        Link { client, router, started: Instant::now() }
    }

    /// Executes a request, and passes on its responses. It blocks.
    pub fn execute(&self, request: &Request, data: &[u8], mut respond: impl FnMut(Response)) {
        if let Err(why) = self.follow_route(request, data, Rounds::Many, &mut respond) {
            tracing::warn!(event = "gfs", "GFS has not executed `{request}`: {why}");
            respond(Response::Failed);
        }
    }

    /// Executes a request that has no bytes. It asks each node at most once.
    pub fn ask_once(&self, request: &Request) -> Result<Box<Reply>, Error> {
        let mut last = None;
        self.follow_route(request, &[], Rounds::One, &mut |response| last = Some(response))?;
        match last {
            Some(Response::Reply(reply, _)) => Ok(reply),
            _ => Err(Error::Unavailable("no node has replied".into())),
        }
    }

    /// Checks that some node takes requests of this gateway. It changes nothing.
    pub fn probe(&self) -> Result<(), Error> {
        let scope = Scope { caller: gfs_names::Caller::superuser(), top: "/".into(), volume: 0 };
        let operation = Operation::Query(inodes::Read::Attributes);
        self.ask_once(&Request { scope, file: 0, operation }).map(drop)
    }

    /// Takes the router's steps until a node answers. Otherwise it returns the last error.
    fn follow_route(
        &self,
        request: &Request,
        data: &[u8],
        rounds: Rounds,
        respond: &mut impl FnMut(Response),
    ) -> Result<(), Error> {
        let mut route = lock(&self.router).begin(request.file, self.started.elapsed());
        let mut result = Ok(());
        loop {
            let step = lock(&self.router).next(&mut route, self.started.elapsed());
            match step {
                Step::Ask(node) => {
                    let address = &self.client.config().nodes[node];
                    result = self.try_node(address, request, data, respond);
                    if result.is_ok() {
                        lock(&self.router).note_success(node);
                        return result;
                    }
                    lock(&self.router).note_failure(node, self.started.elapsed());
                }
                Step::Pause(range) if rounds == Rounds::Many => {
                    let mut random = Random::new(getrandom::u64().unwrap_or_default());
                    std::thread::park_timeout(random.duration(&range));
                }
                Step::Pause(_) | Step::GiveUp => return result,
            }
        }
    }

    fn try_node(
        &self,
        node: &str,
        request: &Request,
        data: &[u8],
        respond: &mut impl FnMut(Response),
    ) -> Result<(), Error> {
        let encoded = postcard::to_vec(request).expect("Every request has an encoding.");
        let call = gfs_client::Request::new(Method::POST, "/", "INODES")
            .with("format", gfs_names::FORMAT)
            .with("request", BASE64URL_NOPAD.encode(&encoded));
        let mut body = self.client.call_node(node, &call, data)?;
        let broken = |why: io::Error| Error::Unknown(format!("{node}: {why}"));
        let mut reply = read_reply(&mut body).map_err(broken)?;
        if reply.result == Err(inodes::Error::Unsupported) {
            return Err(Error::Invalid(node::version::describe_old_peer(node)));
        }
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
    Reply::decode(&bytes).map(Box::new).ok_or_else(|| io::Error::other("its reply is malformed"))
}
