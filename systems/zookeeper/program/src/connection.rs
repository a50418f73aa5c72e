//! One connection of a client: its frames become calls, and the replies become frames.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::pending;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use node::request_queue::{RequestError, lock};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use zookeeper::acl::{Id, Identity};
use zookeeper::reconfiguration::Reconfiguration;
use zookeeper::request::Request;
use zookeeper::response::{Error, Response, SessionId};
use zookeeper::server::{Call, ConnectionId, Greeting, Reason, Reply};
use zookeeper::window::{self, Window};

use crate::access::{Accepted, Port};
use crate::frames::{CHUNK, Frames, PREFIX};
use crate::front::{BYTES_PER_SHARE, Front, Link, SHARES};
use crate::login::Logins;
use crate::monitor::responses::count_response;
use crate::monitor::statistics::time_of_day;
use crate::monitor::words;
use crate::outbox::Item;
use crate::records::{Buffered, write_separately};
use crate::wire::{self, Body, Header, Hello, opcode as op};
use crate::{audit, full_disk, reconfig};

/// The time that a new connection has for its first frame, as in ZooKeeper.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time for which a new session at the main port waits until the node is ready.
const READY_TIMEOUT: Duration = Duration::from_secs(7);

/// The time between two comparisons of a connection's passwords with the JAAS file.
const REVOCATION_INTERVAL: Duration = Duration::from_secs(1);

/// The client at the other end of a connection.
struct Peer {
    port: Port,
    remote: SocketAddr,
    is_secure: bool,
    subject: Option<Id>,
    /// Whether it may open a session. Otherwise it may only send a word.
    is_welcome: bool,
}

/// Serves a new connection until either side ends it.
pub async fn accept(stream: TcpStream, port: Port, front: &Front) -> io::Result<()> {
    establish(stream, port, true, front).await
}

/// Ends a connection for which the main port has no room, but answers its word.
pub async fn refuse(stream: TcpStream, front: &Front) -> io::Result<()> {
    front.count(|it| it.rejected_connections += 1);
    establish(stream, Port::Main, false, front).await
}

async fn establish(
    stream: TcpStream,
    port: Port,
    is_welcome: bool,
    front: &Front,
) -> io::Result<()> {
    let remote = stream.peer_addr()?;
    let remote = SocketAddr::new(remote.ip().to_canonical(), remote.port());
    let Some(_place) = front.admit(remote.ip()) else {
        front.count(|it| it.rejected_connections += 1);
        front.log_refusal(remote, "its address has as many as --max-clients-per-address allows");
        return Ok(());
    };
    match secure(stream, port, front).await {
        Ok(Accepted::Plain(mut stream)) => {
            let (reader, writer) = stream.split();
            let peer = Peer { port, remote, is_secure: false, subject: None, is_welcome };
            serve(front, peer, pending(), reader, writer).await
        }
        Ok(Accepted::Tls(stream, subject, revocation)) => {
            let (reader, writer) = tokio::io::split(Buffered(stream));
            let peer = Peer { port, remote, is_secure: true, subject, is_welcome };
            let revoked = async {
                revocation.await;
                front.log_refusal(remote, "the CA of its certificate is no longer trusted");
            };
            serve(front, peer, revoked, reader, writer).await
        }
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            front.count(|it| it.failed_tls_handshakes += 1);
            front.log_refusal(remote, error);
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// Establishes TLS if the client begins with it.
async fn secure(stream: TcpStream, port: Port, front: &Front) -> io::Result<Accepted> {
    /// A handshake that counts as open until it is dropped.
    struct Open<'a>(&'a Front);

    impl Drop for Open<'_> {
        fn drop(&mut self) {
            self.0.count(|it| it.open_tls_handshakes -= 1);
        }
    }

    let chosen = timeout(HANDSHAKE_TIMEOUT, front.flags.access.choose(&stream, port)).await??;
    let Some(tls) = chosen else { return Ok(Accepted::Plain(stream)) };
    front.count(|it| it.open_tls_handshakes += 1);
    let _open = Open(front);
    Accepted::with_tls(stream, tls).await
}

/// Serves a word or a session. The connection of a session ends when `revoked` returns.
async fn serve<R, W>(
    front: &Front,
    peer: Peer,
    revoked: impl Future<Output = ()>,
    reader: R,
    mut writer: W,
) -> io::Result<()>
where
    R: AsyncRead + Unpin,
    W: AsyncWrite + Unpin,
{
    let mut frames = Frames::new(front, reader, peer.remote);
    let late = |_| {
        front.count(|it| it.connections_without_session += 1);
        ErrorKind::TimedOut
    };
    let word = timeout(HANDSHAKE_TIMEOUT, frames.peek()).await.map_err(late)??;
    if words::is_word(&word) {
        let mut mask = None;
        if &word == words::SET_TRACE_MASK {
            let [_, _, _, _, bytes @ ..] =
                timeout(HANDSHAKE_TIMEOUT, frames.peek::<12>()).await??;
            mask = Some(i64::from_be_bytes(bytes));
        }
        writer.write_all(words::answer(&word, mask, front).await.as_bytes()).await?;
        writer.flush().await?;
        return frames.linger(writer).await;
    }
    if peer.is_welcome && matches!(peer.port, Port::Main) {
        _ = timeout(READY_TIMEOUT, front.node.ready()).await;
    }
    if !peer.is_welcome || !front.node.status().is_ready() {
        front.count(|it| it.early_connections += u64::from(!front.node.status().is_ready()));
        return Ok(());
    }
    let hello = Hello::decode(timeout(HANDSHAKE_TIMEOUT, frames.next()).await.map_err(late)??);
    let hello = hello.map_err(|_| ErrorKind::InvalidData)?;
    front.count(|it| {
        it.handshakes += 1;
        it.resumed_sessions += u64::from(hello.handshake.session != 0);
        match (&peer.subject, peer.remote.ip().is_loopback()) {
            (Some(_), _) => {}
            (None, true) => it.local_without_certificate += 1,
            (None, false) => it.remote_without_certificate += 1,
        }
    });
    let (id, link) = front.register(peer.remote, peer.is_secure);
    let connection = Connection {
        front,
        id,
        link,
        window: RefCell::new(Window::new(window::SHARES, None)),
        has_room: Notify::new(),
        is_active: Cell::new(true),
    };
    let identity =
        Identity { address: Some(peer.remote.ip()), logins: Vec::from_iter(peer.subject) };
    let logins = Logins::new(&front.flags.access.login, identity);
    let served = connection.run(hello, logins, revoked, &mut frames, &mut writer).await;
    front.unregister(id).await;
    served.and(frames.linger(writer).await)
}

struct Connection<'a> {
    front: &'a Front,
    id: ConnectionId,
    link: Arc<Link>,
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
        logins: Logins<'_>,
        revoked: impl Future<Output = ()>,
        frames: &mut Frames<'_, impl AsyncRead + Unpin>,
        writer: &mut (impl AsyncWrite + Unpin),
    ) -> io::Result<()> {
        if hello.handshake.session == 0 {
            aws_lc_rs::rand::fill(&mut hello.handshake.password).map_err(|_| ErrorKind::Other)?;
        }
        let greeting = Greeting {
            handshake: hello.handshake.clone(),
            identity: logins.identity.clone(),
            can_be_read_only: hello.can_be_read_only == Some(true),
        };
        let welcome = match self.front.node.call(Call::Connect(self.id, greeting.into()), 0).await {
            Ok(Reply::Connected(welcome)) => Some(welcome),
            Ok(Reply::Closed(_, Reason::Expired)) => None,
            Ok(Reply::Closed(_, Reason::Behind)) => {
                let why = format_args!(
                    "the cluster waits for `migrate`, or lacks the client's zxid {:#x}",
                    hello.handshake.seen
                );
                self.front.log_refusal(self.link.address, why);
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
        let logins = RefCell::new(logins);
        tokio::select! {
            biased;
            // These two come first, so that a busy client cannot starve them.
            () = revoked => Ok(()),
            () = self.notice_revocation(&logins) => Ok(()),
            written = self.write(writer) => written,
            () = self.read(frames, &logins, welcome.session) => Ok(()),
            () = self.notice_silence(Duration::from_millis(welcome.timeout.into())) => Ok(()),
        }
    }

    /// Submits requests until the input ends, and waits until all have their responses. A client
    /// may close its side right after a last request, which must still take effect.
    async fn read(
        &self,
        frames: &mut Frames<'_, impl AsyncRead + Unpin>,
        logins: &RefCell<Logins<'_>>,
        session: SessionId,
    ) {
        while let Ok(frame) = frames.next().await.inspect_err(|error| self.note_failed_read(error))
            && let Ok((mut header, body)) = wire::decode_request(frame)
        {
            let request = self.interpret(body, &mut header, &mut logins.borrow_mut());
            let mut audited = None;
            if self.front.flags.audit {
                audited = audit::Entry::of(&request, session, &logins.borrow().identity);
            }
            if let Request::Reconfigure(wanted) = request {
                if self.reconfigure(header, wanted, frame.len(), audited).await {
                    continue;
                }
                break;
            }
            let is_fatal = |error| {
                [Error::AuthFailed, Error::AuthRequired, Error::Unimplemented].contains(error)
            };
            let is_last = header.opcode == op::CLOSE_SESSION
                || matches!(&request, Request::Refuse(error) if is_fatal(error));
            self.submit(header, request, frame.len(), audited).await;
            if is_last {
                break;
            }
        }
        while !self.window.borrow().is_empty() {
            self.has_room.notified().await;
        }
    }

    /// Counts the connection as dropped, unless this node has refused its input.
    fn note_failed_read(&self, error: &io::Error) {
        if error.kind() != ErrorKind::InvalidData {
            self.front.count(|it| it.dropped_connections += 1);
        }
    }

    /// Returns the request that the server gets for a frame.
    fn interpret(&self, body: Body<'_>, header: &mut Header, logins: &mut Logins<'_>) -> Request {
        match body {
            Body::Auth(scheme, secret) => {
                let request = logins.authenticate(scheme, secret);
                self.front.count(|it| {
                    it.failed_logins += u64::from(matches!(request, Request::Refuse(_)))
                });
                request
            }
            Body::Sasl(token) => {
                let step = logins.continue_sasl(token);
                header.echo = step.token;
                if let Some(why) = step.failure {
                    self.front.count(|it| it.failed_logins += 1);
                    if matches!(step.request, Request::Refuse(_)) {
                        self.front.log_refusal(
                            self.link.address,
                            format_args!("its login has failed: {why}"),
                        );
                    }
                }
                step.request
            }
            Body::Request(_) if !logins.is_admitted() => Request::Refuse(Error::AuthRequired),
            Body::Request(Request::Reconfigure(_)) if !self.front.flags.reconfig_enabled => {
                Request::Refuse(Error::ReconfigDisabled)
            }
            Body::Request(request) => request,
        }
    }

    /// Waits until the window takes a request.
    async fn admit(&self, request: &Request, weight: u32) {
        while !self.window.borrow_mut().admit(request, weight) {
            self.has_room.notified().await;
        }
    }

    fn note_request(&self, bytes: usize) {
        self.is_active.set(true);
        lock(&self.link.activity).traffic.received += 1;
        self.front.count(|it| {
            it.traffic.received += 1;
            it.received_bytes += (PREFIX + bytes) as u64;
        });
    }

    /// Executes a `reconfig` after all earlier requests. Returns whether the connection goes on.
    async fn reconfigure(
        &self,
        header: Header,
        wanted: Box<Reconfiguration>,
        bytes: usize,
        audited: Option<audit::Entry>,
    ) -> bool {
        self.admit(&Request::Reconfigure(wanted.clone()), 1).await;
        self.note_request(bytes);
        let taken = Instant::now();
        let done = reconfig::reconfigure(self.front, self.id, wanted).await;
        if let Some(entry) = audited {
            entry.write(done.as_ref().map(|done| &done.outcome));
        }
        count_response(header.opcode, done.as_ref().map(|done| &done.outcome), false);
        let Some(done) = done else {
            self.link.outbox.push(Item::End);
            return false;
        };
        self.link.outbox.push(Item::Response(header, done.zxid, done.outcome, taken));
        !done.is_node_removed
    }

    async fn submit(
        &self,
        header: Header,
        mut request: Request,
        bytes: usize,
        audited: Option<audit::Entry>,
    ) {
        let of_node = (1 + bytes / BYTES_PER_SHARE).min(SHARES) as u32;
        let is_write = matches!(request, Request::Transaction(_));
        self.admit(&request, of_node).await;
        let room = self.front.room.clone().acquire_many_owned(of_node).await;
        self.note_request(bytes);
        let lacks_room = self.front.node.status().health().check_room().is_err();
        if lacks_room {
            full_disk::refuse_additions(&mut request);
        }
        let time = if is_write { time_of_day() } else { 0 };
        let link = self.link.clone();
        let taken = Instant::now();
        let node = self.front.node.clone();
        let max_data_bytes = self.front.flags.max_data_bytes;
        self.front.node.queue().submit(
            Call::Request(self.id, time, request),
            bytes,
            move |reply| {
                drop(room);
                if reply == Err(RequestError::Closed) {
                    // The connection ends with the node, after the responses to earlier requests.
                    return;
                }
                let response = match reply {
                    Ok(Reply::Response(zxid, outcome)) => Some((zxid, outcome)),
                    _ => None,
                };
                if let Some(entry) = audited {
                    entry.write(response.as_ref().map(|(_, outcome)| outcome));
                }
                let outcome = response.as_ref().map(|(_, outcome)| outcome);
                let is_full = is_write && node.status().size() >= max_data_bytes;
                count_response(header.opcode, outcome, lacks_room || is_full);
                link.outbox.push(match response {
                    Some((zxid, outcome)) => Item::Response(header, zxid, outcome, taken),
                    None => Item::End,
                });
            },
        );
    }

    /// Writes responses and events until the server ends the connection.
    async fn write(&self, writer: &mut (impl AsyncWrite + Unpin)) -> io::Result<()> {
        let mut items = VecDeque::new();
        let mut bytes = Vec::new();
        loop {
            self.link.outbox.take(&mut items).await;
            let responses = self.encode(&mut items, &mut bytes);
            if self.link.is_secure {
                write_separately(writer, &bytes).await?;
            } else {
                writer.write_all(&bytes).await?;
            }
            writer.flush().await?;
            let Some(responses) = responses else { return Ok(()) };
            self.window.borrow_mut().release(responses);
            self.has_room.notify_one();
            bytes.clear();
            bytes.shrink_to(8 * CHUNK);
        }
    }

    /// Encodes and counts the first items. Returns the number of responses among them, or `None` if
    /// the connection ends after them.
    fn encode(&self, items: &mut VecDeque<Item>, bytes: &mut Vec<u8>) -> Option<usize> {
        let now = Instant::now();
        let time = time_of_day();
        let mut statistics = lock(&self.front.statistics);
        let mut activity = lock(&self.link.activity);
        let mut responses = 0;
        while bytes.len() < 4 * CHUNK
            && let Some(item) = items.pop_front()
        {
            let before = bytes.len();
            match item {
                Item::Response(header, zxid, mut outcome, since) => {
                    if let Ok(Response::Identity(identity)) = &mut outcome
                        && self.front.flags.access.login.skip_acl
                    {
                        identity.logins.retain(|id| *id != Id::Super);
                    }
                    wire::encode_response(&header, zxid, &outcome, bytes);
                    let latency = now.saturating_duration_since(since);
                    statistics.add_response(header.opcode, latency, bytes.len() - before - PREFIX);
                    activity.add_response(&header, zxid, latency, time);
                    responses += 1;
                }
                Item::Event(event) => {
                    wire::encode_event(&event, bytes);
                    statistics.event_bytes += (bytes.len() - before) as u64;
                    statistics.traffic.sent += 1;
                    activity.traffic.sent += 1;
                }
                Item::End => return None,
            }
        }
        Some(responses)
    }

    /// Returns once the JAAS file lacks a password that the client has proven. Logins end with
    /// their connection, so the client can resume its session with a new password.
    async fn notice_revocation(&self, logins: &RefCell<Logins<'_>>) {
        while let Some(users) = self.front.flags.access.login.current_users() {
            if let Some(user) = logins.borrow().proven.find_revoked(&users) {
                let why = format_args!("the password of {user:?} is revoked");
                return self.front.log_refusal(self.link.address, why);
            }
            sleep(REVOCATION_INTERVAL).await;
        }
        pending().await
    }

    /// Returns once no request has arrived for the timeout of the session.
    async fn notice_silence(&self, timeout: Duration) {
        while self.is_active.replace(false) {
            sleep(timeout).await;
        }
    }
}
