//! The port for clients, their callbacks, and the collection of garbage.

use std::io::{self, ErrorKind};
use std::net::TcpStream;
use std::sync::{Arc, Condvar, Mutex, OnceLock, PoisonError, Weak};
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use coda::Volume;
use coda::interface::{Command, Query, Refusal, Reply};
use coda::object::Piece;
use coda::transaction::{PART_BYTES, TransactionId};
use login::Login;
use node::request_queue::lock;
use replica::{Machine, Operation};
use spans::Span;

use super::blobs::Blobs;
use crate::remote::in_parallel;
use crate::wire::{Request, Response};

/// The time after which a client without a callback hears that its server is alive.
const HEARTBEAT: Duration = Duration::from_secs(2);

/// The time between two looks at the version of the volume, while a client waits for a callback.
const WATCH_INTERVAL: Duration = Duration::from_millis(25);

/// The time between two looks for garbage.
const COLLECTION_INTERVAL: Duration = Duration::from_secs(30);

/// The size of a part beyond which it is refused: the usual one, and a change of 1,000 long names
/// before and after, twice over.
const MAX_PART_BYTES: usize = 6 * PART_BYTES;

/// Executes an operation of the volume. After an error, an update may still take effect.
pub type VolumeCall = Box<dyn Fn(Operation<Command, Query>) -> Result<Reply, String> + Send + Sync>;

/// The state that the connections of a server share.
pub struct Port {
    login: Login,
    blobs: Blobs,
    volume: VolumeCall,
    /// The version that this server has, and the number of clients that wait for a later one.
    watched: Mutex<(u64, usize)>,
    grown: Condvar,
    /// Whether this server has made sure that the folder in GFS is private.
    is_protected: OnceLock<()>,
}

impl Port {
    /// Starts the threads of a server. They end with the port.
    pub fn start(login: Login, blobs: Blobs, volume: VolumeCall) -> Arc<Port> {
        let (watched, grown, is_protected) = Default::default();
        let port = Arc::new(Port { login, blobs, volume, watched, grown, is_protected });
        repeat(Arc::downgrade(&port), WATCH_INTERVAL, Port::call_back);
        repeat(Arc::downgrade(&port), COLLECTION_INTERVAL, |port| {
            if let Err(why) = port.collect() {
                tracing::warn!(event = "collection", "cannot delete old versions of files: {why}");
            }
        });
        port
    }

    /// Serves one connection on the calling thread, until it ends.
    pub fn serve(&self, socket: TcpStream) -> io::Result<()> {
        socket.set_nonblocking(false)?;
        let client = socket.peer_addr()?;
        let mut connection = self.login.accept(socket, &()).inspect_err(|error| {
            if error.kind() == ErrorKind::PermissionDenied {
                tracing::info!(event = "refused", "refused the client {client}: {error}");
            }
        })?;
        loop {
            let request = connection.receive()?;
            let mut span = begin_span(&request);
            let response = span.run(|| self.answer(request));
            if let Err(why) = &response {
                span.fail(why);
            }
            connection.send(&response)?;
        }
    }

    fn answer(&self, request: Request) -> Result<Response, String> {
        match request {
            Request::Call(Operation::Update(Command::Expire | Command::Collected(_))) => {
                Err("only servers collect garbage".into())
            }
            Request::Call(Operation::Update(command))
                if Volume::weight(&command) > MAX_PART_BYTES =>
            {
                Err(format!("a part of a transaction has at most {MAX_PART_BYTES} bytes"))
            }
            Request::Call(operation) => (self.volume)(operation).map(Response::Reply),
            Request::Watch(known) => {
                let mut watched = lock(&self.watched);
                watched.1 += 1;
                let waited = self.grown.wait_timeout_while(watched, HEARTBEAT, |it| it.0 <= known);
                waited.unwrap_or_else(PoisonError::into_inner).0.1 -= 1;
                // A server that is cut off from the others fails here, and its client moves on.
                (self.volume)(Operation::Read(Query::Version)).map(Response::Reply)
            }
            Request::Upload(id, piece, bytes) => self.upload(id, piece, bytes),
            Request::Download(volume, piece) => Ok(self
                .blobs
                .read(volume, piece)
                .map_err(explain)?
                .map_or(Response::Missing, Response::Piece)),
            Request::Compare(volume, [one, other]) => {
                let one = self.blobs.read(volume, one).map_err(explain)?;
                let other = self.blobs.read(volume, other).map_err(explain)?;
                Ok(Response::Compared { is_equal: one.is_some() && one == other })
            }
        }
    }

    /// Stores a piece while its transaction is open. A later upload could bring garbage back.
    fn upload(
        &self,
        id: TransactionId,
        piece: Piece,
        bytes: Option<Bytes>,
    ) -> Result<Response, String> {
        let volume = id.identity.volume;
        match (self.volume)(Operation::Read(Query::Progress(id)))? {
            Reply::Staged(parts) if parts == id.parts.max(1) => {}
            reply => return Ok(Response::Reply(reply)),
        }
        let Some(bytes) = bytes else {
            let is_stored = self.blobs.has(volume, piece).map_err(explain)?;
            return Ok(if is_stored { Response::Stored } else { Response::Missing });
        };
        if bytes.len() != piece.size() || piece.blob.id.client() != id.identity.client {
            return Err("the piece has another size or author than it claims".into());
        }
        match self.protect(volume).and_then(|()| self.blobs.write(volume, piece, &bytes)) {
            Ok(()) => Ok(Response::Stored),
            Err(error) if error.is_full() => Ok(Response::Reply(Reply::Refused(Refusal::Full))),
            Err(error) => Err(explain(error)),
        }
    }

    fn protect(&self, volume: u64) -> Result<(), gfs_client::Error> {
        if self.is_protected.get().is_none() {
            _ = self.is_protected.set(self.blobs.protect(volume)?);
        }
        Ok(())
    }

    fn call_back(&self) {
        let is_awaited = lock(&self.watched).1 > 0;
        if is_awaited
            && let Ok(Reply::Version(version)) = (self.volume)(Operation::LocalRead(Query::Version))
            && std::mem::replace(&mut lock(&self.watched).0, version) < version
        {
            self.grown.notify_all();
        }
    }

    /// Deletes released garbage. Several servers may do the same work, which is harmless.
    fn collect(&self) -> Result<(), String> {
        while let Ok(Reply::Garbage(volume, blobs)) =
            (self.volume)(Operation::LocalRead(Query::Garbage))
            && let Some(&(last, _)) = blobs.last()
        {
            in_parallel(&blobs, |(_, blob)| self.blobs.delete(volume, *blob)).map_err(explain)?;
            (self.volume)(Operation::Update(Command::Collected(last)))?;
        }
        Ok(())
    }
}

/// Begins the span of a request, below which its calls of the volume and of GFS are.
fn begin_span(request: &Request) -> Span {
    match request {
        Request::Call(_) => Span::server("Call", None),
        // It lasts until another client writes, which is no latency.
        Request::Watch(_) => Span::default(),
        Request::Upload(..) => Span::server("Upload", None),
        Request::Compare(..) => Span::server("Compare", None),
        Request::Download(..) => Span::server("Download", None),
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

fn explain(error: gfs_client::Error) -> String {
    format!("GFS fails: {error}")
}
