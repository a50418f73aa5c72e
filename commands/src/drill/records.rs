//! The client of a drill. It writes each record once, so no later write can hide a loss.

use std::net::SocketAddr;
use std::pin::Pin;
use std::time::Duration;
use std::{fmt, io};

use serde_json::Value;
use tokio::net::TcpStream;

use crate::cluster::request::{NoResponse, Request};

/// A connection to one node that stores numbered records, such as keys, rows or files.
pub trait Records: Sized + 'static {
    /// Connects to a node's client port.
    fn open(node: SocketAddr) -> impl Future<Output = io::Result<Self>>;

    /// Writes a new record, and returns once the node has acknowledged it.
    fn insert(&mut self, number: u64) -> impl Future<Output = Result<(), RecordError>>;

    /// Returns whether a record exists. One with the wrong content is [`RecordError::Invalid`].
    fn has(&mut self, number: u64) -> impl Future<Output = Result<bool, RecordError>>;
}

/// The reason why a request has no result. A write may still take effect.
#[derive(Debug)]
pub enum RecordError {
    /// The node has answered with an error of its protocol.
    Refused(String),
    /// The connection has failed, or the time is over.
    Unanswered(String),
    /// No correct node gives this response.
    Invalid(String),
}

/// A type of [`Records`] as a value, so that the drill is compiled once for all systems.
#[derive(Clone, Copy)]
pub struct Connector(fn(SocketAddr) -> Pending<'static, Box<dyn ErasedRecords>>);

impl Connector {
    /// Returns the connector that opens an `R`.
    pub fn of<R: Records>() -> Connector {
        Connector(|node| {
            Box::pin(async move { Ok(Box::new(R::open(node).await?) as Box<dyn ErasedRecords>) })
        })
    }
}

/// Posts JSON to a node, and returns the JSON of the response.
///
/// # Errors
/// Fails unless the status is 200.
pub async fn post(node: SocketAddr, path: &str, body: &Value) -> Result<Value, RecordError> {
    request(node, path, Some(body)).await
}

/// Sends a POST, or a GET if there is no body. Fails unless the status is 200.
pub(super) async fn request(
    node: SocketAddr,
    path: &str,
    body: Option<&Value>,
) -> Result<Value, RecordError> {
    let request = Request { host: &node.to_string(), path, token: None, body };
    match request.send(TcpStream::connect(node)).await {
        Ok((200, json)) => Ok(json),
        Ok((status, Value::Null)) => Err(RecordError::Refused(format!("{path} answers {status}"))),
        Ok((status, json)) => Err(RecordError::Refused(format!("{path} answers {status} {json}"))),
        Err(NoResponse::Failed(error)) => Err(error.into()),
        Err(_) => Err(RecordError::Unanswered(format!("{path} does not answer"))),
    }
}

/// The text of a node's metrics.
pub(super) struct Scrape(pub String);

impl Scrape {
    /// Returns the value of a metric without labels.
    pub fn value(&self, name: &str) -> Option<f64> {
        let value = |line: &str| line.strip_prefix(name)?.strip_prefix(' ')?.parse().ok();
        self.0.lines().find_map(value)
    }
}

pub(super) async fn scrape(node: SocketAddr) -> Result<Scrape, RecordError> {
    let request = Request { host: &node.to_string(), path: "/metrics", token: None, body: None };
    match request.fetch(TcpStream::connect(node)).await {
        Ok((_, body)) => Ok(Scrape(String::from_utf8_lossy(&body).into())),
        Err(_) => Err(RecordError::Unanswered("/metrics does not answer".into())),
    }
}

/// Runs a future on a runtime of its own. It does not wait for clients that still block a thread.
pub(super) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let runtime = crate::program::runtime().expect("A drill has files left for a runtime.");
    let output = runtime.block_on(future);
    runtime.shutdown_background();
    output
}

/// A client of one node. It connects again after a failure, so that it never takes a late response
/// for that of the next request.
pub(super) struct Session {
    connector: Connector,
    node: SocketAddr,
    connection: Option<Box<dyn ErasedRecords>>,
}

impl Session {
    pub fn new(connector: Connector, node: SocketAddr) -> Session {
        Session { connector, node, connection: None }
    }

    /// Writes a record. `number` is called only once there is a connection.
    pub async fn insert(&mut self, number: impl FnOnce() -> u64) -> Result<u64, RecordError> {
        let mut connection = self.take_connection().await?;
        let number = number();
        in_time(connection.insert(number)).await?;
        self.connection = Some(connection);
        Ok(number)
    }

    pub async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let mut connection = self.take_connection().await?;
        let exists = in_time(connection.has(number)).await?;
        self.connection = Some(connection);
        Ok(exists)
    }

    async fn take_connection(&mut self) -> Result<Box<dyn ErasedRecords>, RecordError> {
        match self.connection.take() {
            Some(connection) => Ok(connection),
            None => in_time(self.connector.0(self.node)).await,
        }
    }
}

/// The time limit of a request. Nodes give up on theirs after at most 15 s, and say why.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) async fn in_time<T>(request: Pending<'_, T>) -> Result<T, RecordError> {
    let result = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
    result.unwrap_or_else(|_| Err(RecordError::Unanswered("no response in time".into())))
}

pub(super) type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T, RecordError>> + 'a>>;

trait ErasedRecords {
    fn insert(&mut self, number: u64) -> Pending<'_, ()>;
    fn has(&mut self, number: u64) -> Pending<'_, bool>;
}

impl<R: Records> ErasedRecords for R {
    fn insert(&mut self, number: u64) -> Pending<'_, ()> {
        Box::pin(Records::insert(self, number))
    }

    fn has(&mut self, number: u64) -> Pending<'_, bool> {
        Box::pin(Records::has(self, number))
    }
}

impl From<io::Error> for RecordError {
    fn from(error: io::Error) -> RecordError {
        RecordError::Unanswered(error.to_string())
    }
}

impl fmt::Display for RecordError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecordError::Refused(why) | RecordError::Unanswered(why) => f.write_str(why),
            RecordError::Invalid(what) => write!(f, "a response of no correct node: {what}"),
        }
    }
}
