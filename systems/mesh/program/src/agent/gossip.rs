//! The port for gossip: packets over UDP, and exchanges of whole lists over TCP.

use std::io::{self, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream, ToSocketAddrs, UdpSocket};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use mesh::Input;
use mesh::gossip::Message;
use node::LimitedPort;
use node::request_queue::lock;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::Running;
use crate::memberlist::{Exchange, Wire};

/// The maximum number of exchanges in each direction. Each has a thread.
pub const MAX_CONNECTIONS: usize = 64;

/// The time limit of an exchange. It is memberlist's.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The time between two warnings about other members, which would repeat in every period.
const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// The sending side of the port.
pub struct Network {
    socket: UdpSocket,
    wire: Wire,
    exchanges: Semaphore,
    last_warning: Mutex<Option<Instant>>,
}

/// A connection that fails at a deadline, however slowly its bytes arrive.
struct Timed(TcpStream, Instant);

impl Network {
    /// Opens the port for packets, and also returns its receiving side.
    pub fn open(address: SocketAddr, wire: Wire) -> io::Result<(Network, tokio::net::UdpSocket)> {
        let socket = UdpSocket::bind(address)?;
        socket.set_nonblocking(true)?;
        let receiver = socket.try_clone()?.try_into()?;
        let exchanges = Semaphore::new(MAX_CONNECTIONS);
        Ok((Network { socket, wire, exchanges, last_warning: Mutex::default() }, receiver))
    }

    pub fn send(&self, to: SocketAddr, messages: &[Message]) {
        for packet in self.wire.encode_packets(messages) {
            _ = self.socket.send_to(&packet, canonical(to)); // SWIM tolerates a lost packet.
        }
    }

    fn warn(&self, text: std::fmt::Arguments) {
        let last = &mut *lock(&self.last_warning);
        if last.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!(event = "gossip", "{text}");
        }
    }
}

pub async fn receive_packets(running: Arc<Running>, socket: tokio::net::UdpSocket) {
    let mut packet = vec![0; 1 << 16];
    loop {
        let Ok((length, from)) = socket.recv_from(&mut packet).await else { continue };
        match running.network.wire.decode_packet(&packet[..length]) {
            Ok(messages) => running.input(Input::Packet(from, messages)),
            Err(why) => running.network.warn(format_args!("drops a packet of {from}: {why}")),
        }
    }
}

/// Answers the exchanges that other members begin.
pub async fn accept(running: Arc<Running>, port: LimitedPort) {
    loop {
        let (stream, Some(permit)) = port.accept().await else { continue };
        let (Ok(from), Ok(stream)) = (stream.peer_addr(), stream.into_std()) else { continue };
        let running = running.clone();
        tokio::spawn(async move {
            let (reader, mut stream) = (running.clone(), Timed::new(stream));
            let read = move || (stream.receive(&reader.network.wire), stream);
            let Ok((Some(request), mut stream)) = spawn_blocking(read).await else { return };
            let response = respond(&running, request).unwrap_or_else(|why| {
                running.network.warn(format_args!("refuses a request of {from}: {why}"));
                Exchange::Error(why)
            });
            _ = spawn_blocking(move || stream.send(&running.network.wire, &response)).await;
            drop(permit);
        });
    }
}

fn respond(running: &Arc<Running>, request: Result<Exchange, String>) -> Result<Exchange, String> {
    match request? {
        Exchange::List(list) => {
            running.input(Input::List(list));
            Ok(Exchange::List(running.read(|agent| agent.gossip().list())))
        }
        Exchange::Ping(number, name) if running.read(|it| name.is_empty() || name == it.name()) => {
            Ok(Exchange::Ack(number))
        }
        _ => Err("it is neither a list nor a ping for this member".into()),
    }
}

/// Begins an exchange that the core has asked for. A member that is down is no news.
pub fn exchange_later(running: Arc<Running>, to: String) {
    tokio::spawn(async move {
        if let Err(Some(why)) = exchange(&running, &to).await {
            running.network.warn(format_args!("cannot exchange lists with {to}: {why}"));
        }
    });
}

/// Joins the group of the member at `HOST:PORT`.
pub async fn join(running: &Arc<Running>, to: &str) -> Result<(), String> {
    exchange(running, to).await.map_err(|why| why.unwrap_or("it cannot be reached".into()))
}

/// Fails without a reason if the member does not answer.
async fn exchange(running: &Arc<Running>, to: &str) -> Result<(), Option<String>> {
    let _permit = running.network.exchanges.try_acquire().map_err(|_| None)?;
    let request = Exchange::List(running.read(|agent| agent.gossip().list()));
    let (caller, to) = (running.clone(), to.to_string());
    let response = spawn_blocking(move || {
        let connect = |it| TcpStream::connect_timeout(&canonical(it), TIMEOUT / 4).ok();
        let mut stream = Timed::new(to.to_socket_addrs().ok()?.take(4).find_map(connect)?);
        stream.send(&caller.network.wire, &request).ok()?;
        stream.receive(&caller.network.wire)
    });
    match response.await.ok().flatten().ok_or(None)? {
        Ok(Exchange::List(list)) => running.input(Input::List(list)),
        Ok(Exchange::Error(why)) => return Err(Some(format!("it refuses: {why:?}"))),
        Ok(_) => return Err(Some("its response is no list".into())),
        Err(why) => return Err(Some(format!("its response is invalid: {why}"))),
    }
    Ok(())
}

/// Returns an address of IPv4 as such, also if a member has advertised it in 16 bytes.
fn canonical(address: SocketAddr) -> SocketAddr {
    (address.ip().to_canonical(), address.port()).into()
}

impl Timed {
    fn new(stream: TcpStream) -> Timed {
        // A failure shows in the first read or write.
        _ = stream.set_nonblocking(false).and(stream.set_write_timeout(Some(TIMEOUT)));
        Timed(stream, Instant::now() + TIMEOUT)
    }

    fn send(&mut self, wire: &Wire, exchange: &Exchange) -> io::Result<()> {
        self.0.write_all(&wire.encode_exchange(exchange))
    }

    /// Returns `None` if no byte arrives.
    fn receive(&mut self, wire: &Wire) -> Option<Result<Exchange, String>> {
        let mut reader = BufReader::new(self);
        io::BufRead::fill_buf(&mut reader).ok()?.first()?;
        Some(wire.read_exchange(&mut reader))
    }
}

impl Read for Timed {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let left = self.1.checked_duration_since(Instant::now()).ok_or(io::ErrorKind::TimedOut)?;
        self.0.set_read_timeout(Some(left))?;
        self.0.read(buffer)
    }
}
