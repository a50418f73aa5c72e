//! Sends requests, and moves on when a node fails.

use std::collections::BTreeMap;
use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use net::{Backoff, Failover, Token};
use serde::de::DeserializeOwned;
use serde_json::Value;
use ureq::http::uri::Authority;
use ureq::{AsSendBody, Body, SendBody};

use crate::config::Config;
use crate::error::Error;
use crate::request::{Method, Request};
use crate::room::RESERVE_HEADER;
use crate::status::Server;
use crate::transport;

/// The largest response that is read into memory. A batch of a listing has 1,000 entries of at most
/// 2 KiB, and the longest response, a difference of snapshots, has 100,000 paths.
const MAX_RESPONSE_BYTES: u64 = 256 << 20;

/// The pauses after every node has failed once.
pub(crate) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_secs(1));

/// How long the client remembers the addresses of servers, and that one of them has failed.
const MEMORY: Duration = Duration::from_secs(30);

/// A client of one cluster. Clones share their connections, and any thread may use them.
///
/// Every path is absolute. A change is durable when its function returns `Ok`.
#[derive(Clone)]
pub struct Client {
    shared: Arc<Shared>,
    /// The token that takes the place of the one in the settings.
    token: Option<Token>,
    uses_reserve: bool,
    umask: Option<u16>,
}

struct Shared {
    config: Config,
    agent: ureq::Agent,
    failover: Failover,
    /// Whether any node has ever responded. Until then, a wrong address fails at once.
    has_met_cluster: AtomicBool,
    servers: Mutex<Option<(Instant, Vec<Server>)>>,
    /// The time at which each server last failed to deliver a replica.
    failures: Mutex<BTreeMap<u64, Instant>>,
}

impl Client {
    /// Returns a client. It connects with its first request.
    pub fn new(config: Config) -> Result<Client, Error> {
        let is_address = |node: &&String| {
            !node.contains('@') && node.parse::<Authority>().is_ok_and(|it| it.port().is_some())
        };
        if let Some(node) = config.nodes.iter().find(|node| !is_address(node)) {
            return Err(Error::Invalid(format!("{node:?} is no address: write HOST:PORT")));
        }
        if config.nodes.is_empty() || config.timeout.is_zero() {
            return Err(Error::Invalid("a client needs a node, and a timeout above 0".into()));
        }
        let shared = Arc::new(Shared {
            agent: transport::agent(&config),
            failover: Failover::new(config.nodes.len()),
            config,
            has_met_cluster: AtomicBool::new(false),
            servers: Mutex::default(),
            failures: Mutex::default(),
        });
        Ok(Client { shared, token: None, uses_reserve: false, umask: None })
    }

    /// Returns a client that sends this token, and so follows the changes of its file.
    #[must_use]
    pub fn with_token(self, token: Option<Token>) -> Client {
        Client { token, ..self }
    }

    /// Returns a client with other settings and its own connections. It follows the same token.
    pub fn with_config(&self, config: Config) -> Result<Client, Error> {
        Ok(Client { shared: Client::new(config)?.shared, ..self.clone() })
    }

    /// Returns a clone whose writes go on when the cluster is full, in half of its reserve. That
    /// is meant for the few bytes without which a program can neither delete data nor restart.
    #[must_use]
    pub fn using_reserve(&self) -> Client {
        Client { uses_reserve: true, ..self.clone() }
    }

    /// Returns a clone whose new files and directories lack these permission bits, in place of
    /// 0o022. As in HDFS, a default ACL of their parent overrides that.
    #[must_use]
    pub fn with_umask(&self, umask: u16) -> Client {
        Client { umask: Some(umask), ..self.clone() }
    }

    /// Adds the permission bits to a request that creates something, if there is a umask.
    pub(crate) fn add_mode(&self, request: Request, unmasked: u16) -> Request {
        let Some(umask) = self.umask else { return request };
        request
            .with("permission", format_args!("{:o}", unmasked & !umask))
            .with("unmaskedpermission", format_args!("{unmasked:o}"))
    }

    /// Returns the settings.
    pub fn config(&self) -> &Config {
        &self.shared.config
    }

    /// Sends any request without a body. Returns its JSON, or null for an empty response.
    pub fn call(&self, request: &Request) -> Result<Value, Error> {
        self.upload(request, &[])
    }

    /// Sends a request to one node, once, and returns the body of its response as it arrives.
    pub fn call_node(
        &self,
        node: &str,
        request: &Request,
        body: &[u8],
    ) -> Result<impl Read + use<>, Error> {
        self.send(node, request, body).map(Body::into_reader)
    }

    /// Returns all chunkservers, dead ones included.
    pub fn servers(&self) -> Result<Vec<Server>, Error> {
        let servers: Vec<Server> =
            self.fetch(&Request::new(Method::GET, "/", "GETSERVERS"), "/Servers")?;
        *lock(&self.shared.servers) = Some((Instant::now(), servers.clone()));
        Ok(servers)
    }

    /// Starts or stops moving all replicas away from a server. Only the superuser may.
    pub fn drain(&self, node: u64, drains: bool) -> Result<(), Error> {
        let request = Request::new(Method::PUT, "/", "DRAIN").with("node", node);
        self.call(&request.with("drain", drains).repeatable()).map(drop)
    }

    /// Sends a request, and returns the part of its response at a JSON pointer.
    pub(crate) fn fetch<T: DeserializeOwned>(
        &self,
        request: &Request,
        pointer: &str,
    ) -> Result<T, Error> {
        extract(&mut self.call(request)?, pointer)
    }

    pub(crate) fn upload(&self, request: &Request, body: &[u8]) -> Result<Value, Error> {
        let response = self.retry(request.is_repeatable, |node| match request.method {
            Method::GET | Method::DELETE => json(node, self.send(node, request, ())?),
            _ => json(node, self.send(node, request, body)?),
        });
        if request.method == Method::GET {
            response.map_err(Error::without_effect)
        } else {
            response
        }
    }

    /// Sends a body of unknown length. The node can refuse before any of it is read.
    pub(crate) fn stream(
        &self,
        node: &str,
        request: &Request,
        body: &mut dyn Read,
    ) -> Result<(), Error> {
        let head = self.head(node, request)?.header("expect", "100-continue");
        json(node, self.exchange(node, head, SendBody::from_reader(body))?).map(drop)
    }

    /// Sends a request to one node, once. Returns the body of a successful response.
    pub(crate) fn send(
        &self,
        node: &str,
        request: &Request,
        body: impl AsSendBody,
    ) -> Result<Body, Error> {
        self.exchange(node, self.head(node, request)?, body)
    }

    /// Makes attempts at one node after another, until one has an outcome or the patience ends.
    /// `may_repeat` tells whether another attempt may follow an unknown outcome.
    pub(crate) fn retry<T>(
        &self,
        may_repeat: bool,
        mut attempt: impl FnMut(&str) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let Shared { config, failover, has_met_cluster, .. } = &*self.shared;
        let mut backoff = BACKOFF;
        let (mut first_failure, mut unknown) = (None, None);
        loop {
            let mut reasons = Vec::new();
            for index in failover.round() {
                let outcome = attempt(&config.nodes[index]);
                if let Err(Error::Unavailable(_) | Error::Unknown(_)) = outcome {
                    failover.note_failure(index);
                    first_failure.get_or_insert_with(Instant::now);
                }
                match outcome {
                    Err(Error::Unavailable(why)) => reasons.push(why),
                    Err(Error::Unknown(why)) if may_repeat => unknown = Some(why),
                    outcome => return outcome,
                }
            }
            let is_late = first_failure.is_some_and(|since| since.elapsed() >= config.patience);
            if is_late || !has_met_cluster.load(Relaxed) {
                reasons.dedup();
                return Err(unknown.map_or(Error::Unavailable(reasons.join("; ")), Error::Unknown));
            }
            std::thread::park_timeout(backoff.pause());
        }
    }

    /// Returns the servers among `nodes` that have not failed lately. The client's own node is
    /// first, since it is probably the nearest.
    pub(crate) fn holders(&self, nodes: &[u64]) -> Result<Vec<Server>, Error> {
        let known =
            lock(&self.shared.servers).clone().filter(|(since, _)| since.elapsed() < MEMORY);
        let servers = known.map_or_else(|| self.servers(), |(_, servers)| Ok(servers))?;
        let mut failures = lock(&self.shared.failures);
        failures.retain(|_, since| since.elapsed() < MEMORY);
        let sound = nodes.iter().filter(|node| !failures.contains_key(node));
        let found = sound.filter_map(|node| servers.iter().find(|it| it.node == *node).cloned());
        let mut holders = Vec::from_iter(found);
        let own = &self.shared.config.nodes[self.shared.failover.current()];
        holders.sort_by_key(|server| server.address != *own);
        Ok(holders)
    }

    pub(crate) fn note_failure(&self, node: u64) {
        lock(&self.shared.failures).insert(node, Instant::now());
    }

    fn head(&self, node: &str, request: &Request) -> Result<ureq::http::request::Builder, Error> {
        if !request.path.starts_with('/') {
            return Err(Error::Invalid(format!("the path {:?} must begin with /", request.path)));
        }
        let Config { user, token, tls, .. } = &self.shared.config;
        let scheme = if tls.is_some() { "https" } else { "http" };
        let request = request.clone().with_some("user.name", user.as_ref());
        let current = self.token.as_ref().map(Token::current);
        let request = request.with_some("delegation", current.as_ref().or(token.as_ref()));
        let url = format!("{scheme}://{node}{}", request.target());
        let head = ureq::http::Request::builder().method(request.method).uri(url);
        Ok(if self.uses_reserve { head.header(RESERVE_HEADER, "true") } else { head })
    }

    fn exchange(
        &self,
        node: &str,
        mut head: ureq::http::request::Builder,
        body: impl AsSendBody,
    ) -> Result<Body, Error> {
        let mut span = spans::Span::here("request to GFS", spans::Kind::Client);
        span.set("server.address", node);
        if let Some(context) = span.context() {
            head = head.header(spans::HEADER, context.to_string());
        }
        let response = head.body(body).map_err(Into::into).and_then(|it| self.shared.agent.run(it));
        let response = response.map_err(|failure| transport::explain(node, failure));
        let response = response.inspect_err(|error| span.fail(error))?;
        self.shared.has_met_cluster.store(true, Relaxed);
        match response.status() {
            status if status.is_success() => Ok(response.into_body()),
            status => Err(Error::from_response(status.as_u16(), &all(node, response.into_body())?)),
        }
    }
}

/// Takes the part of a response at a JSON pointer.
pub(crate) fn extract<T: DeserializeOwned>(json: &mut Value, pointer: &str) -> Result<T, Error> {
    let part = json.pointer_mut(pointer).map(Value::take).unwrap_or_default();
    T::deserialize(part)
        .map_err(|why| Error::Invalid(format!("the response has no valid {pointer}: {why}")))
}

/// Reads and parses the body of a response.
pub(crate) fn json(node: &str, body: Body) -> Result<Value, Error> {
    match all(node, body)? {
        bytes if bytes.is_empty() => Ok(Value::Null),
        bytes => serde_json::from_slice(&bytes)
            .map_err(|_| Error::Invalid(format!("{node} does not speak WebHDFS"))),
    }
}

fn all(node: &str, body: Body) -> Result<Vec<u8>, Error> {
    let bytes = body.into_with_config().limit(MAX_RESPONSE_BYTES).read_to_vec();
    bytes.map_err(|why| Error::Unknown(format!("{node}: {why}")))
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
