//! The port for DNS, over UDP and TCP.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use mesh::dns::Transport;
use model::Random;
use node::LimitedPort;
use spans::Span;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpStream, UdpSocket};
use tokio::time::timeout;

use super::Running;

/// The maximum number of connections. Resolvers use one only after a truncated response.
pub const MAX_CONNECTIONS: usize = 128;

/// The time in which a connection must send a query and take its response (RFC 7766, 6.2.3).
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);

pub async fn serve_udp(running: Arc<Running>, socket: UdpSocket) {
    let mut query = vec![0; 1 << 16];
    loop {
        let Ok((length, client)) = socket.recv_from(&mut query).await else { continue };
        if let Some(response) = respond(&running, &query[..length], Transport::Udp) {
            _ = socket.send_to(&response, client).await; // The client asks again.
        }
    }
}

pub async fn serve_tcp(running: Arc<Running>, port: LimitedPort) {
    loop {
        let (stream, Some(permit)) = port.accept().await else { continue };
        let (running, mut stream) = (running.clone(), BufReader::new(stream));
        tokio::spawn(async move {
            while let Ok(Ok(())) = timeout(IDLE_TIMEOUT, answer(&running, &mut stream)).await {}
            drop(permit);
        });
    }
}

async fn answer(running: &Running, stream: &mut BufReader<TcpStream>) -> io::Result<()> {
    let mut query = vec![0; stream.read_u16().await?.into()];
    stream.read_exact(&mut query).await?;
    let response = respond(running, &query, Transport::Tcp).ok_or(io::ErrorKind::InvalidData)?;
    stream.write_all(&[&(response.len() as u16).to_be_bytes(), &response[..]].concat()).await
}

fn respond(running: &Running, query: &[u8], transport: Transport) -> Option<Vec<u8>> {
    let _span = Span::server("DNS query", None);
    // A client that asks for A and AAAA in turns would see only every other value of a count.
    let turn = Random::new(running.counts.queries.fetch_add(1, Relaxed)).bits() as usize;
    running.read(|agent| running.zone.respond(agent, query, transport, turn))
}
