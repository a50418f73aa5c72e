//! The port for clients, and the threads that carry out the steps of the core's server.

use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use coda::interface::{Command, Query, Refusal, Reply};
use coda::server::{Callbacks, Failure, FailureKind, Job, Outcome, Server, Step};
use coda::volume::FORMAT;
use login::Login;
use node::request_queue::lock;
use replica::Operation;
use spans::{Span, responses};

use super::blobs::Blobs;
use crate::wire::{Request, Response, Welcome};

/// The time after which a client without a callback hears that its server is alive.
const HEARTBEAT: Duration = Duration::from_secs(2);

/// The time between two looks at the version of the volume, while a client waits for a callback.
const WATCH_INTERVAL: Duration = Duration::from_millis(25);

/// The time between two looks for garbage.
const COLLECTION_INTERVAL: Duration = Duration::from_secs(30);

/// Executes an operation of the volume. After an error, an update may still take effect.
pub type VolumeCall = Box<dyn Fn(Operation<Command, Query>) -> Result<Reply, String> + Send + Sync>;

/// The state that the connections of a server share.
pub struct Port {
    login: Login,
    blobs: Blobs,
    volume: VolumeCall,
    server: Mutex<Server>,
    callbacks: Mutex<Callbacks>,
    /// Signals that a callback is due.
    grown: Condvar,
}

impl Port {
    /// Starts the threads of a server. They end with the port.
    pub fn start(login: Login, blobs: Blobs, volume: VolumeCall) -> Arc<Port> {
        let server = Mutex::new(Server::new(blobs.paths().clone()));
        let (callbacks, grown) = Default::default();
        let port = Arc::new(Port { login, blobs, volume, server, callbacks, grown });
        repeat(Arc::downgrade(&port), WATCH_INTERVAL, Port::call_back);
        repeat(Arc::downgrade(&port), COLLECTION_INTERVAL, |port| {
            let collection = lock(&port.server).collect();
            if let Err(why) = port.run(collection) {
                tracing::warn!(event = "collection", "cannot delete old versions of files: {why}");
            }
        });
        port
    }

    /// Serves one connection on the calling thread, until it ends.
    pub fn serve(&self, socket: TcpStream) -> io::Result<()> {
        socket.set_nonblocking(false)?;
        let client = socket.peer_addr()?;
        let mut connection = self.login.accept(socket, &Welcome(FORMAT)).inspect_err(|error| {
            if error.kind() == ErrorKind::PermissionDenied {
                tracing::info!(event = "refused", "refused the client {client}: {error}");
            }
        })?;
        loop {
            let request = connection.receive()?;
            let operation = name(&request);
            // The calls of the volume and of GFS are below this span.
            let mut span = operation.map(|name| Span::server(name, None)).unwrap_or_default();
            let response = span.run(|| self.answer(request));
            operation.inspect(|name| responses::count(name, outcome(&response)));
            if let Err(why) = &response {
                span.fail(why);
            }
            connection.send(&response)?;
        }
    }

    fn answer(&self, request: Request) -> Result<Response, String> {
        let nonce = u64::from_le_bytes(login::random());
        let begun = lock(&self.server).begin(request, nonce);
        self.run(begun)
    }

    /// Takes the steps of a job until it ends.
    fn run(&self, (mut job, mut step): (Job, Step)) -> Result<Response, String> {
        loop {
            let result = match step {
                Step::Respond(response) => return response,
                Step::Volume(operation) => (self.volume)(operation)
                    .map(Outcome::Reply)
                    .map_err(|why| Failure { kind: FailureKind::Other, why }),
                Step::Files(call) => self.blobs.execute(call),
                Step::AwaitVersion(known) => {
                    self.await_version(known);
                    Ok(Outcome::Done)
                }
            };
            step = lock(&self.server).resume(&mut job, result);
        }
    }

    fn await_version(&self, known: u64) {
        let mut callbacks = lock(&self.callbacks);
        if let Some(ticket) = callbacks.watch(known) {
            let waited =
                self.grown.wait_timeout_while(callbacks, HEARTBEAT, |it| !it.is_due(ticket));
            waited.unwrap_or_else(PoisonError::into_inner).0.end(ticket);
        }
    }

    fn call_back(&self) {
        let is_awaited = lock(&self.callbacks).is_awaited();
        if is_awaited
            && let Ok(Reply::Version(version)) = (self.volume)(Operation::LocalRead(Query::Version))
            && !lock(&self.callbacks).note_version(version).is_empty()
        {
            self.grown.notify_all();
        }
    }
}

/// Returns the name of a request in traces and metrics.
fn name(request: &Request) -> Option<&'static str> {
    match request {
        Request::Call(_) => Some("Call"),
        // It lasts until another client writes, which is no latency.
        Request::Watch(_) => None,
        Request::Upload(..) => Some("Upload"),
        Request::Compare(..) => Some("Compare"),
        Request::Download(..) | Request::DownloadLayer(..) => Some("Download"),
    }
}

fn outcome(response: &Result<Response, String>) -> responses::Outcome {
    match response {
        Err(_) | Ok(Response::Reply(Reply::Refused(Refusal::Full))) => responses::Outcome::Failed,
        Ok(Response::Reply(Reply::Refused(_))) => responses::Outcome::Rejected,
        Ok(_) => responses::Outcome::Ok,
    }
}

fn repeat(port: Weak<Port>, interval: Duration, work: fn(&Port)) {
    thread::spawn(move || {
        thread::park_timeout(interval);
        while port.upgrade().map(|port| work(&port)).is_some() {
            thread::park_timeout(interval);
        }
    });
}
