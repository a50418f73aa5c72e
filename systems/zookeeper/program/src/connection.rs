//! One connection of a client: its frames become calls, and the replies become frames.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use zookeeper::acl::{Id, Identity};
use zookeeper::reconfiguration::Reconfiguration;
use zookeeper::request::Request;
use zookeeper::response::Error;
use zookeeper::server::{Call, ConnectionId, Greeting, Reason, Reply};
use zookeeper::window::{self, Window};

use crate::flags::ZooKeeper;
use crate::front::{BYTES_PER_SHARE, Front, SHARES};
use crate::outbox::{Item, Outbox};
use crate::sasl::Exchange;
use crate::wire::{self, Body, Header, Hello, opcode as op};
use crate::{full_disk, reconfig, words};

/// The bytes that are read or written at once, unless one frame has more.
const CHUNK: usize = 16 << 10;

/// The time that a new connection has for its first frame, as in ZooKeeper.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The length of the number before a frame.
const PREFIX: usize = size_of::<u32>();

/// The two ends of a connection, and who is at the other one.
pub struct Socket<R, W> {
    pub reader: R,
    pub writer: W,
    pub local: SocketAddr,
    pub remote: SocketAddr,
    pub identity: Identity,
}

/// Serves a connection until either side ends it.
pub async fn serve<R, W>(system: &ZooKeeper, front: &Front, socket: Socket<R, W>) -> io::Result<()>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let Socket { reader, mut writer, local, remote, identity } = socket;
    let limit = system.max_request_bytes as usize;
    let mut frames = Frames { front, reader, buffer: BytesMut::new(), taken: 0, limit, remote };
    timeout(HANDSHAKE_TIMEOUT, frames.fill(PREFIX)).await??;
    if let Some(word) = frames.buffer.first_chunk().filter(|word| words::is_word(word)) {
        writer.write_all(words::answer(word, system, front, local).await.as_bytes()).await?;
        return frames.linger(writer).await;
    }
    let hello = Hello::decode(timeout(HANDSHAKE_TIMEOUT, frames.next()).await??);
    let hello = hello.map_err(|_| ErrorKind::InvalidData)?;
    let (id, outbox) = front.register(remote);
    let window = RefCell::new(Window::new(window::SHARES, None));
    let (has_room, is_active) = (Notify::new(), Cell::new(true));
    let connection = Connection { system, front, id, outbox, window, has_room, is_active };
    let served = connection.run(hello, identity, &mut frames, &mut writer).await;
    front.unregister(id).await;
    served.and(frames.linger(writer).await)
}

/// Splits input into frames.
struct Frames<'a, R> {
    front: &'a Front,
    reader: R,
    buffer: BytesMut,
    /// The bytes at the front of the buffer that belong to the last frame.
    taken: usize,
    limit: usize,
    remote: SocketAddr,
}

impl<R: AsyncRead + Unpin> Frames<'_, R> {
    async fn fill(&mut self, length: usize) -> io::Result<()> {
        while self.buffer.len() < length {
            self.buffer.reserve(CHUNK / 4);
            if self.reader.read_buf(&mut self.buffer).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
        Ok(())
    }

    async fn next(&mut self) -> io::Result<&[u8]> {
        self.buffer.advance(self.taken);
        if std::mem::take(&mut self.taken) > CHUNK && self.buffer.is_empty() {
            self.buffer = BytesMut::new(); // An idle connection keeps no large buffer.
        }
        self.fill(PREFIX).await?;
        let length = (&self.buffer[..]).get_u32() as usize;
        if length > self.limit {
            let why = format_args!(
                "its request has {length} bytes, and --max-request-bytes is {}",
                self.limit
            );
            self.front.log_refusal(self.remote, why);
            return Err(ErrorKind::InvalidData.into());
        }
        self.fill(PREFIX + length).await?;
        self.taken = PREFIX + length;
        Ok(&self.buffer[PREFIX..self.taken])
    }

    /// Closes the connection. A close with unread input would reset it, and the client could miss
    /// the last responses.
    async fn linger(mut self, mut writer: impl AsyncWrite + Unpin) -> io::Result<()> {
        let close = async {
            writer.shutdown().await?;
            tokio::io::copy(&mut self.reader, &mut tokio::io::sink()).await.map(drop)
        };
        timeout(Duration::from_secs(1), close).await?
    }
}

struct Connection<'a> {
    system: &'a ZooKeeper,
    front: &'a Front,
    id: ConnectionId,
    outbox: Arc<Outbox>,
    window: RefCell<Window>,
    /// Wakes the reader after responses have left the window.
    has_room: Notify,
    /// Whether a request has arrived since the last check.
    is_active: Cell<bool>,
}

impl Connection<'_> {
    async fn run(
        &self,
        mut hello: Hello,
        identity: Identity,
        frames: &mut Frames<'_, impl AsyncRead + Unpin>,
        writer: &mut (impl AsyncWrite + Unpin),
    ) -> io::Result<()> {
        if hello.handshake.session == 0 {
            aws_lc_rs::rand::fill(&mut hello.handshake.password).map_err(|_| ErrorKind::Other)?;
        }
        let has_certificate = !identity.logins.is_empty();
        let (handshake, can_be_read_only) = (hello.handshake.clone(), hello.can_be_read_only);
        let greeting =
            Greeting { handshake, identity, can_be_read_only: can_be_read_only == Some(true) };
        let welcome = match self.front.node.call(Call::Connect(self.id, greeting.into()), 0).await {
            Ok(Reply::Connected(welcome)) => Some(welcome),
            Ok(Reply::Closed(_, Reason::Expired)) => None,
            Ok(Reply::Closed(_, Reason::Behind)) => {
                let why = format_args!(
                    "the cluster waits for `migrate`, or lacks the client's zxid {:#x}",
                    hello.handshake.seen
                );
                self.front.log_refusal(frames.remote, why);
                return Ok(());
            }
            // The protocol has no response for other refusals. The client tries the next node.
            _ => return Ok(()),
        };
        let mut bytes = Vec::new();
        hello.encode_response(welcome, &mut bytes);
        writer.write_all(&bytes).await?;
        writer.flush().await?;
        let Some(welcome) = welcome else { return Ok(()) };
        tokio::select! {
            biased;
            written = self.write(writer) => written,
            () = self.read(frames, has_certificate) => Ok(()),
            () = self.notice_silence(Duration::from_millis(welcome.timeout.into())) => Ok(()),
        }
    }

    /// Submits requests until the input ends, and waits until all have their responses. A client
    /// may close its side right after a last request, which must still take effect.
    async fn read(&self, frames: &mut Frames<'_, impl AsyncRead + Unpin>, has_certificate: bool) {
        let access = &self.system.access;
        let (mut sasl, mut needs_login) = (Exchange::default(), access.require_sasl);
        while let Ok(frame) = frames.next().await
            && let Ok((mut header, body)) = wire::decode_request(frame)
        {
            let request = match body {
                Body::Auth(scheme, secret) => access.authenticate(scheme, secret, has_certificate),
                Body::Sasl(token) => {
                    let (token, request) = access.continue_sasl(&mut sasl, token);
                    header.echo = token;
                    let is_sasl = |ids: &[Id]| matches!(ids.first(), Some(Id::Sasl(_)));
                    needs_login &= !matches!(&request, Request::Login(ids) if is_sasl(ids));
                    request
                }
                Body::Request(_) if needs_login => Request::Refuse(Error::AuthRequired),
                Body::Request(Request::Reconfigure(_)) if !self.system.reconfig_enabled => {
                    Request::Refuse(Error::ReconfigDisabled)
                }
                Body::Request(Request::Reconfigure(wanted)) => {
                    if self.reconfigure(header, wanted).await {
                        continue;
                    }
                    break;
                }
                Body::Request(request) => request,
            };
            let is_fatal = |error| {
                [Error::AuthFailed, Error::AuthRequired, Error::Unimplemented].contains(error)
            };
            let is_last = header.opcode == op::CLOSE_SESSION
                || matches!(&request, Request::Refuse(error) if is_fatal(error));
            self.submit(header, request, frame.len()).await;
            if is_last {
                break;
            }
        }
        while !self.window.borrow().is_empty() {
            self.has_room.notified().await;
        }
    }

    /// Waits until the window takes a request.
    async fn admit(&self, request: &Request, weight: u32) {
        while !self.window.borrow_mut().admit(request, weight) {
            self.has_room.notified().await;
        }
    }

    /// Executes a `reconfig` after all earlier requests. Returns whether the connection goes on.
    async fn reconfigure(&self, header: Header, wanted: Box<Reconfiguration>) -> bool {
        self.admit(&Request::Reconfigure(wanted.clone()), 1).await;
        self.is_active.set(true);
        self.front.traffic.received.update(|count| count + 1);
        let taken = Instant::now();
        let Some(done) = reconfig::reconfigure(self.front, self.id, wanted).await else {
            self.outbox.push(Item::End);
            return false;
        };
        self.outbox.push(Item::Response(header, done.zxid, done.outcome, taken));
        !done.is_node_removed
    }

    async fn submit(&self, header: Header, mut request: Request, bytes: usize) {
        let of_node = (1 + bytes / BYTES_PER_SHARE).min(SHARES) as u32;
        let is_write = matches!(request, Request::Transaction(_));
        self.admit(&request, of_node).await;
        let room = self.front.room.clone().acquire_many_owned(of_node).await;
        self.is_active.set(true);
        self.front.traffic.received.update(|count| count + 1);
        if self.front.node.status().health().check_room().is_err() {
            full_disk::refuse_additions(&mut request);
        }
        let time = if is_write { time_of_day() } else { 0 };
        let (outbox, taken) = (self.outbox.clone(), Instant::now());
        self.front.node.queue().submit(
            Call::Request(self.id, time, request),
            bytes,
            move |reply| {
                drop(room);
                outbox.push(match reply {
                    Ok(Reply::Response(zxid, outcome)) => {
                        Item::Response(header, zxid, outcome, taken)
                    }
                    _ => Item::End,
                });
            },
        );
    }

    /// Writes responses and events until the server ends the connection.
    async fn write(&self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let (mut items, mut bytes, mut responses) = (VecDeque::new(), Vec::new(), 0);
        loop {
            self.outbox.take(&mut items).await;
            let now = Instant::now();
            while bytes.len() < 4 * CHUNK
                && let Some(item) = items.pop_front()
            {
                match item {
                    Item::Response(header, zxid, outcome, since) => {
                        self.front.traffic.add_latency(now.saturating_duration_since(since));
                        wire::encode_response(&header, zxid, &outcome, &mut bytes);
                        responses += 1;
                    }
                    Item::Event(event) => wire::encode_event(&event, &mut bytes),
                    Item::End => return writer.write_all(&bytes).await,
                }
                self.front.traffic.sent.update(|count| count + 1);
            }
            writer.write_all(&bytes).await?;
            writer.flush().await?;
            self.window.borrow_mut().release(std::mem::take(&mut responses));
            self.has_room.notify_one();
            bytes.clear();
            bytes.shrink_to(8 * CHUNK);
        }
    }

    /// Returns once no request has arrived for the timeout of the session.
    async fn notice_silence(&self, timeout: Duration) {
        while self.is_active.replace(false) {
            sleep(timeout).await;
        }
    }
}

fn time_of_day() -> i64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |time| time.as_millis() as i64)
}
