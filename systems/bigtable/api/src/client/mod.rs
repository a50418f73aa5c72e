//! A client of Google's API that fails over between servers.

mod connection;

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use bigtable_rows::{Code, Error, Name, Page, Read, Request, Response, Row, RowMutation};
use bytes::Bytes;
use net::{Backoff, Token};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_rustls::rustls::ClientConfig;

use crate::messages::chunks::RowReader;
use crate::messages::responses::mismatch;
use crate::messages::{GET_DATABASE, calls, responses};
use crate::wire::Reader;
use connection::{CONNECT_TIMEOUT, Connection};

/// The bytes after which a page ends. Ending it discards up to a window of 2 MiB that is in flight.
const PAGE_BYTES: usize = 8 << 20;
/// The pauses between attempts.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(1), Duration::from_millis(200));

/// The settings of a [`Client`].
#[derive(Clone)]
pub struct ClientOptions {
    /// The servers as `HOST:PORT`. The client stays with one until it fails.
    pub endpoints: Vec<String>,
    /// The token that every call presents.
    pub token: Option<String>,
    /// The settings of TLS, or none for plain connections.
    pub tls: Option<Arc<ClientConfig>>,
    /// The time for a request or a page, with all its attempts.
    pub timeout: Duration,
}

impl Default for ClientOptions {
    fn default() -> ClientOptions {
        let endpoints = vec!["127.0.0.1:8086".into()];
        ClientOptions { endpoints, token: None, tls: None, timeout: Duration::from_secs(30) }
    }
}

/// A client of Synod or of Google's emulator. Clones share one connection.
///
/// It repeats reads, and writes that have certainly not been executed. Any other write that fails
/// without a refusal has an error for which [`Error::is_unknown_outcome`] holds.
#[derive(Clone)]
pub struct Client(Arc<Shared>);

struct Shared {
    options: ClientOptions,
    token: Option<Token>,
    current: Mutex<Current>,
    /// Lets one caller connect while the others wait.
    connecting: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Current {
    /// The number of endpoints that the client has given up. It selects the current one.
    failures: usize,
    connection: Option<Connection>,
}

/// What the attempts of a call have received.
enum Received {
    Messages(Vec<Bytes>),
    /// Rows, the bytes after which the call ends early, and whether the server has sent all.
    Rows {
        reader: Box<RowReader>,
        page_bytes: usize,
        is_complete: bool,
    },
}

impl Client {
    /// Returns a client that connects when it is first used.
    pub fn new(options: ClientOptions) -> Client {
        Client::with_token(options, None)
    }

    /// Returns a client that follows the changes of a token file. Without one, it presents the
    /// token in the options.
    pub fn with_token(options: ClientOptions, token: Option<Token>) -> Client {
        let token = token.or_else(|| options.token.clone().map(Token::fixed));
        let (current, connecting) = Default::default();
        Client(Arc::new(Shared { options, token, current, connecting }))
    }

    /// Connects now. It fails as soon as every endpoint has refused, with the reasons of all. A
    /// silent server may only be busy, so it gets the whole timeout.
    pub async fn reach(&self) -> Result<(), Error> {
        let deadline = self.deadline();
        loop {
            let (began, mut reasons) = (Instant::now(), Vec::new());
            for _ in 0..self.0.options.endpoints.len().max(1) {
                match self.connect().await {
                    Ok(_) => return Ok(()),
                    Err(error) => reasons.push(error.message),
                }
            }
            if began.elapsed() < CONNECT_TIMEOUT || deadline <= Instant::now() {
                return Err(Error::not_executed(reasons.join(" ")));
            }
        }
    }

    /// Executes a request. A read returns its first page, and the server chooses its seed.
    pub async fn execute(&self, request: Request) -> Result<Response, Error> {
        request.validate()?;
        let deadline = self.deadline();
        match request {
            Request::ReadRows(read) => self.read_page(read, PAGE_BYTES).await.map(Response::Page),
            Request::MutateRows { table, entries } => self.mutate(table, entries, deadline).await,
            request => Ok(self.call_and_decode(&request, deadline).await?.0),
        }
    }

    /// Returns the number that tells the database from all others, unless the server has none.
    pub async fn database(&self) -> Result<Option<u64>, Error> {
        let mut received = Received::Messages(Vec::new());
        match self.attempt(GET_DATABASE, &Bytes::new(), self.deadline(), &mut received).await {
            Err(error) if error.code == Code::Unimplemented => return Ok(None),
            result => result?,
        };
        let Received::Messages(messages) = received else { return Err(mismatch()) };
        let field = Reader::new(messages.first().ok_or_else(mismatch)?).find(1)?;
        field.map(|it| it.int().map(i64::cast_unsigned)).transpose()
    }

    /// Returns all rows of a read.
    pub async fn read_rows(&self, mut read: Read) -> Result<Vec<Row>, Error> {
        let mut rows = Vec::new();
        loop {
            let mut page = self.read_page(read.clone(), usize::MAX).await?;
            let has_more = read.advance(&page);
            rows.append(&mut page.rows);
            if !has_more {
                return Ok(rows);
            }
        }
    }

    async fn read_page(&self, read: Read, page_bytes: usize) -> Result<Page, Error> {
        // The API takes both as the absence of a restriction.
        if read.rows.is_empty() || read.limit == 0 {
            return Ok(Page::default());
        }
        let request = Request::ReadRows(read);
        let mut into = Received::Rows { reader: Box::default(), page_bytes, is_complete: false };
        self.call(&request, self.deadline(), &mut into).await?;
        let (Request::ReadRows(read), Received::Rows { reader, is_complete, .. }) = (request, into)
        else {
            return Err(mismatch());
        };
        let resume = reader.last_key.filter(|_| !is_complete).map(|key| read.boundary_beyond(&key));
        Ok(Page { rows: reader.rows, resume, ..Page::default() })
    }

    /// Writes entries, and repeats those that a server of Synod has not executed.
    async fn mutate(
        &self,
        table: Name,
        entries: Vec<RowMutation>,
        deadline: Instant,
    ) -> Result<Response, Error> {
        let mut results = vec![Ok(()); entries.len()];
        let mut indexes = Vec::from_iter(0..entries.len());
        let mut request = Request::MutateRows { table, entries };
        let mut backoff = BACKOFF;
        for round in 0.. {
            let (latest, is_synod) = match self.call_and_decode(&request, deadline).await {
                Ok((Response::Mutated(latest), is_synod)) => (latest, is_synod),
                Ok(_) => return Err(mismatch()),
                Err(error) if round == 0 => return Err(error),
                Err(error) => (vec![Err(error); indexes.len()], true),
            };
            for (index, result) in indexes.iter().zip(latest) {
                results[*index] = result.map_err(|error| distrust(error, is_synod));
            }
            let is_open =
                |at: &usize| results[*at].as_ref().is_err_and(|it| it.code == Code::Unavailable);
            if let Request::MutateRows { entries, .. } = &mut request {
                let mut flags = indexes.iter().map(is_open);
                entries.retain(|_| flags.next() == Some(true));
            }
            indexes.retain(is_open);
            if indexes.is_empty() || !pause(&mut backoff, deadline).await {
                break;
            }
        }
        Ok(Response::Mutated(results))
    }

    /// Returns the response, and whether it is from Synod.
    async fn call_and_decode(
        &self,
        request: &Request,
        deadline: Instant,
    ) -> Result<(Response, bool), Error> {
        let mut received = Received::Messages(Vec::new());
        let is_synod = self.call(request, deadline, &mut received).await?;
        let Received::Messages(messages) = received else { return Err(mismatch()) };
        Ok((responses::decode(request, &messages).map_err(unreadable)?, is_synod))
    }

    /// Makes attempts until one succeeds or must not be repeated. Returns whether the server is
    /// Synod.
    async fn call(
        &self,
        request: &Request,
        deadline: Instant,
        received: &mut Received,
    ) -> Result<bool, Error> {
        let ClientOptions { endpoints, timeout, .. } = &self.0.options;
        let (path, message) = calls::encode(request)?;
        let message = Bytes::from(message);
        let mut backoff = BACKOFF;
        loop {
            // A read leaves time for another server, in case this one has frozen.
            let may_fail_over = request.is_read_only() && endpoints.len() > 1;
            let limit = Instant::now() + if may_fail_over { *timeout / 2 } else { *timeout };
            let error = match self.attempt(&path, &message, deadline.min(limit), received).await {
                Ok(is_synod) => return Ok(is_synod),
                Err(error) => error,
            };
            let is_transient = matches!(error.code, Code::Unknown | Code::DeadlineExceeded);
            if error.code != Code::Unavailable && !(is_transient && request.is_read_only()) {
                return Err(error);
            }
            match received {
                Received::Rows { reader, .. } if reader.last_key.is_some() => return Ok(false),
                Received::Rows { reader, .. } => **reader = RowReader::default(),
                Received::Messages(messages) => messages.clear(),
            }
            if !pause(&mut backoff, deadline).await {
                return Err(error);
            }
        }
    }

    async fn attempt(
        &self,
        path: &str,
        message: &Bytes,
        deadline: Instant,
        received: &mut Received,
    ) -> Result<bool, Error> {
        let unsent = |_| Error::not_executed("No server has accepted a connection in time.");
        let (connection, failures) =
            timeout_at(deadline, self.connect()).await.map_err(unsent)??;
        let token = self.0.token.as_ref();
        let result = connection.call(path, message.clone(), token, deadline, received).await;
        if let Err(Error {
            code: Code::Unavailable | Code::Unknown | Code::DeadlineExceeded, ..
        }) = result
        {
            let mut current = self.current();
            if current.failures == failures {
                *current = Current { failures: failures + 1, connection: None };
            }
        }
        result
    }

    /// Returns the connection, and the number of failures before it.
    async fn connect(&self) -> Result<(Connection, usize), Error> {
        let options = &self.0.options;
        let _turn = self.0.connecting.lock().await;
        let failures = {
            let mut current = self.current();
            if let Some(connection) = &current.connection {
                return Ok((connection.clone(), current.failures));
            }
            // The attempt counts as a failure until it succeeds, because its caller may give up.
            current.failures += 1;
            current.failures - 1
        };
        let index = failures.checked_rem(options.endpoints.len());
        let index = index.ok_or_else(|| Error::invalid("The client needs an endpoint."))?;
        let connection = Connection::open(&options.endpoints[index], options).await?;
        *self.current() = Current { failures, connection: Some(connection.clone()) };
        Ok((connection, failures))
    }

    fn current(&self) -> MutexGuard<'_, Current> {
        self.0.current.lock().expect("Nothing panics while it holds the lock.")
    }

    fn deadline(&self) -> Instant {
        Instant::now() + self.0.options.timeout
    }
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.0.options.endpoints).finish()
    }
}

/// Waits before another attempt. Returns false at once if no time would be left for it.
async fn pause(backoff: &mut Backoff, deadline: Instant) -> bool {
    let pause = backoff.pause();
    let has_time = Instant::now() + 2 * pause < deadline;
    if has_time {
        sleep(pause).await;
    }
    has_time
}

/// Returns an error as the caller must take it. Only from Synod does `UNAVAILABLE` mean no effect.
fn distrust(error: Error, is_synod: bool) -> Error {
    match error.code {
        Code::Unavailable if !is_synod => Error::unknown_outcome(error.message),
        _ => error,
    }
}

/// Returns the error for a response that cannot be read. The request may have been executed.
fn unreadable(error: Error) -> Error {
    Error::new(Code::Internal, format!("The response cannot be read. {error}"))
}
