//! A client of the servers. It moves on to the next server when one fails.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use coda::interface::{BlobPair, Command, Founding, Query, Reply};
use coda::layout::Summary;
use coda::object::{Access, Blob, Piece, Time};
use coda::transaction::{Identity, Transaction, TransactionId};
use commands::failure::Failure;
use login::{Connection, Login, Token};
use net::{Backoff, Failover};
use node::request_queue::lock;
use node::tls::Credentials;
use replica::Operation;

use crate::wire::{Request, Response, SERVICE, Welcome};

/// The variable that names the token's file.
pub const TOKEN_VARIABLE: &str = "SYNOD_CODA_TOKEN_FILE";

/// The file that `up` writes without flags.
pub const USUAL_TOKEN_FILE: &str = "synod-coda-data/token";

/// The servers of `up` without flags.
pub const USUAL_SERVERS: &str = "127.0.0.1:2432,127.0.0.1:2442,127.0.0.1:2452";

/// The time for each step of a login.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(3);

/// The time after which a server counts as hung. It fails a request by itself after 7 s, and a
/// write to GFS after 30 s. A program waits for a download, so that has the shorter time.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(40);

/// The pauses after every server has failed once.
pub const BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_millis(400));

/// The number of pieces in flight. Each small one mostly waits for the disks of GFS.
pub const TRANSFERS: usize = 8;

/// The size from which a client asks whether GFS has a piece before it sends it.
const LARGE_PIECE: usize = 256 << 10;

/// The flags with which a command reaches the servers.
#[derive(clap::Args)]
#[command(next_help_heading = "Servers")]
pub struct ServerFlags {
    /// The client addresses of some servers. With several, the client goes on when one fails
    #[arg(id = "endpoints", long = "endpoints", value_name = "ADDRESSES",
        env = "SYNOD_CODA_SERVERS", value_delimiter = ',', default_value = USUAL_SERVERS,
        value_parser = gfs_beside::address)]
    pub servers: Vec<String>,
    /// The file with the servers' token. `up` writes it into its directory
    #[arg(long, value_name = "FILE", env = TOKEN_VARIABLE, default_value = USUAL_TOKEN_FILE)]
    pub token_file: PathBuf,
    /// Reach the servers with TLS, and trust the authorities in this file
    #[arg(long, value_name = "FILE")]
    pub trusted_ca_file: Option<PathBuf>,
    /// The certificate of this client, if the servers demand one
    #[arg(long, value_name = "FILE", requires_all = ["key_file", "trusted_ca_file"])]
    pub cert_file: Option<PathBuf>,
    /// The key of that certificate
    #[arg(long, value_name = "FILE", requires = "cert_file")]
    pub key_file: Option<PathBuf>,
}

/// The servers. Any thread may call them.
pub struct Remote {
    login: Login,
    servers: Vec<String>,
    failover: Failover,
    /// Connections that no thread uses, each with the index of its server.
    idle: Mutex<Vec<(usize, Connection)>>,
}

impl ServerFlags {
    /// Reads the files that the flags name. It connects to nothing yet.
    pub fn remote(&self) -> Result<Remote, Failure> {
        let token = Token::read(&self.token_file).map_err(|why| {
            Failure::new(format!(
                "{why}. Name the file that `up` prints with --token-file or {TOKEN_VARIABLE}"
            ))
        })?;
        let tls = Credentials::for_caller(&self.cert_file, &self.key_file, &self.trusted_ca_file);
        let login = Login { service: &SERVICE, token, tls: tls.map_err(Failure::new)? };
        Ok(Remote {
            login,
            servers: self.servers.clone(),
            failover: Failover::new(self.servers.len()),
            idle: Mutex::default(),
        })
    }
}

impl Remote {
    /// Sends a request to one server after another. After an error, it may still take effect.
    pub fn send(&self, request: &Request) -> Result<Response, String> {
        let mut errors = Vec::new();
        for index in self.failover.round() {
            match self.send_to(index, request) {
                Ok(response) => return Ok(response),
                Err(error) if is_timeout(&error) => {
                    errors.push(format!("{}: no response", self.servers[index]))
                }
                Err(error) => errors.push(format!("{}: {error}", self.servers[index])),
            }
            self.failover.note_failure(index);
        }
        errors.sort();
        Err(errors.join("; "))
    }

    /// Executes an operation of the volume.
    pub fn call(&self, operation: Operation<Command, Query>) -> Result<Reply, String> {
        self.ask(&Request::Call(operation))
    }

    /// Sends a request whose response is a reply of the volume. A refusal is an error.
    pub fn ask(&self, request: &Request) -> Result<Reply, String> {
        match self.send(request)? {
            Response::Reply(Reply::Refused(refusal)) => Err(refusal.to_string()),
            Response::Reply(reply) => Ok(reply),
            _ => Err(unexpected()),
        }
    }

    /// Gets the identity of a new client. The first one owns the root.
    pub fn register(&self) -> Result<Identity, String> {
        let volume = u64::from_le_bytes(login::random());
        let founding = Founding { volume, access: own_access(0o755), now: now() };
        match self.call(Operation::Update(Command::Register(founding)))? {
            Reply::Registered(identity) => Ok(identity),
            _ => Err(unexpected()),
        }
    }

    /// Stores a piece or its layer in GFS, unless it is there. `size` is that of its bytes. Returns
    /// the volume's reply if it wants none.
    pub fn upload(
        &self,
        id: TransactionId,
        piece: Piece,
        size: usize,
        read: impl FnOnce() -> Result<Bytes, String>,
    ) -> Result<Option<Reply>, String> {
        let mut response = Response::Missing;
        if size >= LARGE_PIECE {
            response = self.send(&Request::Upload(id, piece, None))?;
        }
        if matches!(response, Response::Missing) {
            response = self.send(&Request::Upload(id, piece, Some(read()?)))?;
        }
        match response {
            Response::Stored => Ok(None),
            Response::Reply(reply) => Ok(Some(reply)),
            _ => Err(unexpected()),
        }
    }

    /// Returns a piece, unless GFS no longer has it.
    pub fn download(&self, volume: u64, piece: Piece) -> Result<Option<Bytes>, String> {
        match self.send(&Request::Download(volume, piece))? {
            Response::Piece(bytes) => Ok(Some(bytes)),
            Response::Missing => Ok(None),
            _ => Err(unexpected()),
        }
    }

    /// Returns whether two blobs have the same bytes. The servers read them.
    pub fn compare(&self, volume: u64, [one, other]: BlobPair) -> Result<bool, String> {
        let mut indexes = BTreeSet::from([0]);
        if one.piece_count() > 1 {
            let writers = |blob| {
                let all = summaries(blob, &|query| self.call(Operation::Read(query)))?;
                Ok::<_, String>(BTreeMap::from_iter(all.iter().map(|it| (it.index, it.writer))))
            };
            let (first, second) = (writers(one)?, writers(other)?);
            // Holes and the pieces of one write are equal.
            indexes = first.keys().chain(second.keys()).copied().collect();
            indexes.retain(|index| first.get(index) != second.get(index));
        }
        for index in indexes {
            let pieces = [one, other].map(|blob| Piece { blob, index });
            match self.send(&Request::Compare(volume, pieces))? {
                Response::Compared { is_equal: true } => {}
                Response::Compared { is_equal: false } => return Ok(false),
                _ => return Err(unexpected()),
            }
        }
        Ok(true)
    }

    /// Stages a transaction, lets `upload` store its blobs, and commits it.
    pub fn commit(
        &self,
        transaction: &Transaction,
        upload: impl FnOnce() -> Result<(), String>,
    ) -> Result<(), String> {
        for stage in (0..).map_while(|index| transaction.stage(index)) {
            self.call(Operation::Update(stage))?;
        }
        upload()?;
        match self.call(Operation::Update(Command::Commit(transaction.id)))? {
            Reply::Committed => Ok(()),
            _ => Err(unexpected()),
        }
    }

    fn connect(&self, index: usize) -> io::Result<Connection> {
        let server = &self.servers[index];
        let (connection, Welcome(format)) = self.login.connect(server, LOGIN_TIMEOUT)?;
        if format < coda::volume::FORMAT {
            return Err(io::Error::other(node::version::describe_old_peer(server)));
        }
        Ok(connection)
    }

    fn send_to(&self, index: usize, request: &Request) -> io::Result<Response> {
        let is_upload = matches!(request, Request::Upload(..));
        let exchange = |mut connection: Connection| {
            connection.set_timeout(if is_upload { UPLOAD_TIMEOUT } else { CALL_TIMEOUT })?;
            connection.send(request)?;
            let response = connection.receive::<Result<Response, String>>()?;
            let mut idle = lock(&self.idle);
            idle.retain(|(server, _)| *server == index);
            if idle.len() < 2 * TRANSFERS {
                idle.push((index, connection));
            }
            Ok(response)
        };
        let kept = lock(&self.idle).pop_if(|(server, _)| *server == index);
        // A server closes a connection that has been idle for a minute.
        let outcome =
            kept.map(|(_, it)| exchange(it)).filter(|it| it.as_ref().err().is_none_or(is_timeout));
        let response = outcome.unwrap_or_else(|| exchange(self.connect(index)?));
        response
            .inspect_err(|_| lock(&self.idle).retain(|it| it.0 != index))?
            .map_err(io::Error::other)
    }
}

/// Returns all pieces of a blob that are no holes. `ask` queries the volume.
pub fn summaries(
    blob: Blob,
    ask: &impl Fn(Query) -> Result<Reply, String>,
) -> Result<Vec<Summary>, String> {
    let (mut all, mut next) = (Vec::new(), Some(0));
    while let Some(from) = next {
        let Reply::Layout(more, after) = ask(Query::Layout(blob, from))? else {
            return Err(unexpected());
        };
        all.extend(more);
        next = after;
    }
    Ok(all)
}

/// Does some work for every item on several threads, until the first error.
pub fn in_parallel<T: Sync, E: Send>(
    items: &[T],
    work: impl Fn(&T) -> Result<(), E> + Sync,
) -> Result<(), E> {
    let next = AtomicUsize::new(0);
    let run = || {
        while let Some(item) = items.get(next.fetch_add(1, Relaxed)) {
            work(item).inspect_err(|_| next.store(items.len(), Relaxed))?;
        }
        Ok(())
    };
    thread::scope(|scope| {
        let others = Vec::from_iter((1..items.len().min(TRANSFERS)).map(|_| scope.spawn(run)));
        let join = |it: thread::ScopedJoinHandle<_>| {
            it.join().unwrap_or_else(|it| std::panic::resume_unwind(it))
        };
        let own = run();
        others.into_iter().map(join).fold(own, Result::and)
    })
}

pub fn now() -> Time {
    to_time(SystemTime::now())
}

/// Returns the nearest time from 1677 to 2262.
pub fn to_time(time: SystemTime) -> Time {
    let nanos = |span: Duration| Time::try_from(span.as_nanos()).unwrap_or(Time::MAX);
    time.duration_since(UNIX_EPOCH).map_or_else(|before| -nanos(before.duration()), nanos)
}

/// Returns these permissions with the user and the group of this process.
pub fn own_access(mode: u16) -> Access {
    Access {
        mode,
        owner: rustix::process::geteuid().as_raw(),
        group: rustix::process::getegid().as_raw(),
    }
}

pub fn unexpected() -> String {
    "the response does not fit the request".into()
}

fn is_timeout(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut)
}
