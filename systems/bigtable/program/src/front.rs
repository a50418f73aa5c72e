//! The port for clients: TLS, and the way from a request of Google's API to the process.

use std::io;
use std::sync::{Arc, Mutex, Once};
use std::time::Duration;

use bigtable::{Call, Node, Reply};
use bigtable_api::{Server, Store};
use bigtable_rows::{Administration, Code, Error, Mutation, Request, Response, Rule};
use net::Token;
use net::tls::Acceptor;
use node::Handle;
use node::request_queue::{MAX_PENDING_BYTES, RequestError, lock};
use node::tls::Credentials;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

use crate::budget::{Budget, adds_data};
use crate::jobs::Jobs;

/// The least that a request counts for. Clients then take 8,192 of the queue's 16,384 places, and
/// the results of jobs always find one.
const MIN_WEIGHT: usize = 8 << 10;

/// The time for which a request waits for room in the queue.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(3);

/// The server of all connections.
pub struct Front {
    server: Server,
    tls: Option<Acceptor>,
}

/// The process as a store.
struct Process {
    node: Handle<Node>,
    /// The bytes of requests that the process may still get.
    room: Arc<Semaphore>,
    budget: Arc<Mutex<Budget>>,
    jobs: Jobs,
}

impl Front {
    pub fn new(
        node: Handle<Node>,
        budget: Arc<Mutex<Budget>>,
        jobs: Jobs,
        token: Option<Token>,
        tls: Option<Arc<Credentials>>,
    ) -> Front {
        let room = Arc::new(Semaphore::new(MAX_PENDING_BYTES));
        let process = Process { node, room, budget, jobs };
        let tls = tls.map(|credentials| credentials.acceptor().offering(&["h2"]));
        Front { server: Server::with_token(process, token, MAX_PENDING_BYTES), tls }
    }

    /// Serves one connection.
    pub async fn serve(&self, stream: TcpStream) -> io::Result<()> {
        let Some(tls) = &self.tls else {
            self.server.serve(stream).await;
            return Ok(());
        };
        let refused = |why: &io::Error| tracing::debug!("a client is refused: {why}");
        let stream = tls.accept(stream).await.inspect_err(refused)?;
        let revocation = tls.revocation(&stream);
        tokio::select! {
            biased;
            () = revocation => {}
            () = self.server.serve(stream) => {}
        }
        Ok(())
    }
}

/// Returns the frames of HTTP/2 that refuse a connection before any request: SETTINGS, and GOAWAY
/// with REFUSED_STREAM and the reason (RFC 9113, 6.5 and 6.8).
pub fn refusal(reason: &str) -> Vec<u8> {
    let header =
        |length: usize, kind: u8| [&(length as u32).to_be_bytes()[1..], &[kind], &[0; 5]].concat();
    [&header(0, 4)[..], &header(8 + reason.len(), 7), &7u64.to_be_bytes(), reason.as_bytes()]
        .concat()
}

impl Store for Process {
    fn database(&self) -> Option<u64> {
        self.jobs.database()
    }

    async fn execute(&self, request: Request) -> Result<Response, Error> {
        let (bytes, is_read_only) = (bytes_of(&request), request.is_read_only());
        if adds_data(&request) && !lock(&self.budget).spend(bytes as u64) {
            return Err(Error::new(Code::ResourceExhausted, format!("{}.", gfs_beside::FULL)));
        }
        note_unused_settings(&request);
        let weight = bytes.clamp(MIN_WEIGHT, MAX_PENDING_BYTES) as u32;
        let permit = match self.room.clone().try_acquire_many_owned(weight) {
            Ok(permit) => Some(permit),
            Err(_) => {
                let waiting = self.room.clone().acquire_many_owned(weight);
                timeout(ADMISSION_TIMEOUT, waiting).await.ok().and_then(Result::ok)
            }
        };
        let queue = self.node.queue();
        if permit.is_none() || queue.is_stopping() {
            return Err(Error::not_executed("This server is overloaded, or stops. Try again."));
        }
        // The permit lasts as long as the process has the request, also if the client has left.
        let (sender, reply) = oneshot::channel();
        queue.submit(Call::Request(request), 0, move |reply| drop((permit, sender.send(reply))));
        match reply.await.unwrap_or(Err(RequestError::Stopping)) {
            Ok(Reply::Response(response)) => response,
            Ok(other) => Err(Error::new(Code::Internal, format!("The server replied: {other}."))),
            Err(why) if is_read_only || !why.may_take_effect() => {
                Err(Error::not_executed(format!("The request has failed: {why}. Try again.")))
            }
            Err(why) => Err(Error::unknown_outcome(format!("The outcome is unknown: {why}."))),
        }
    }
}

/// Logs once that the settings of instances and clusters have no effect.
fn note_unused_settings(request: &Request) {
    static NOTED: Once = Once::new();
    if let Request::Administer { operation, .. } = request
        && matches!(**operation, Administration::PutInstance(_))
    {
        let text = "the settings of instances and clusters, such as zones and numbers of nodes, \
            have no effect: the same servers and the same GFS hold all tables";
        NOTED.call_once(|| tracing::warn!(event = "setting", "{text}"));
    }
}

/// Returns about as many bytes as a request takes in memory.
fn bytes_of(request: &Request) -> usize {
    let size = |mutations: &[Mutation]| mutations.iter().map(Mutation::size).sum::<usize>();
    match request {
        Request::MutateRows { entries, .. } => {
            entries.iter().map(|entry| entry.key.len() + size(&entry.mutations)).sum()
        }
        Request::CheckAndMutateRow { if_matched, otherwise, .. } => {
            size(if_matched) + size(otherwise)
        }
        Request::ReadModifyWriteRow { rules, .. } => {
            let size = |rule: &Rule| match rule {
                Rule::Append { qualifier, suffix, .. } => 16 + qualifier.len() + suffix.len(),
                Rule::Increment { qualifier, .. } => 16 + qualifier.len(),
            };
            rules.iter().map(size).sum()
        }
        Request::ReadRows(read) => read.rows.ranges().iter().map(|it| 64 + it.start.len()).sum(),
        _ => 0,
    }
}
