//! The binder over UDP.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use bytes::Bytes;
use model::Moment;
use rpc::binder::{datagram_limit, may_register};
use rpc::message::{AuthError, BadCall, Call, Refusal, Reply};
use rpc::server::{Admission, CallId, Fingerprint, Limits, Server};
use rpc_runtime::{Caller, MAX_DATAGRAM, Transport};
use tokio::net::UdpSocket;
use tokio::sync::Semaphore;
use xdr::Encoded;

use super::MAX_CALL;
use super::procedures::{Arrival, Node, SERVED};

/// The number of calls that run at once. Further ones wait in the kernel, which drops them.
const MAX_CALLS: usize = 256;

struct Port {
    socket: UdpSocket,
    node: Arc<Node>,
    /// A late duplicate of UNSET must not remove what the following SET has added.
    changes: Mutex<Server<Result<Encoded, Refusal>>>,
    started: Instant,
}

pub fn open(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = std::net::UdpSocket::bind(address)?;
    socket.set_nonblocking(true)?;
    UdpSocket::from_std(socket)
}

pub async fn serve(socket: UdpSocket, node: Arc<Node>) {
    let changes = Mutex::new(Server::new(0, Limits::default(), None));
    let port = Arc::new(Port { socket, node, changes, started: Instant::now() });
    let (calls, mut buffer) = (Arc::new(Semaphore::new(MAX_CALLS)), [0; MAX_CALL]);
    while let Ok(permit) = calls.clone().acquire_owned().await {
        let Ok((size, client)) = port.socket.recv_from(&mut buffer).await else { continue };
        let (port, message) = (port.clone(), Bytes::copy_from_slice(&buffer[..size]));
        tokio::spawn(async move {
            let limit = datagram_limit(client.ip(), size).min(MAX_DATAGRAM);
            if let Some((xid, result)) = port.answer(message, client).await {
                let reply = Reply::encode(xid, &result, limit).to_vec();
                if reply.len() <= limit {
                    // The client repeats a call whose reply is lost.
                    _ = port.socket.send_to(&reply, client).await;
                }
            }
            drop(permit);
        });
    }
}

impl Port {
    async fn answer(
        &self,
        message: Bytes,
        client: SocketAddr,
    ) -> Option<(u32, Result<Encoded, Refusal>)> {
        let (call, arguments) = match Call::decode(message) {
            Ok(call) => call,
            Err(BadCall::Refused(xid, refusal)) => return Some((xid, Err(refusal))),
            Err(BadCall::NotACall) => return None,
        };
        if call.stamp.is_some() {
            return Some((call.xid, Err(Refusal::Auth(AuthError::RejectedCredential))));
        }
        if let Err(refusal) = call.find(SERVED) {
            return Some((call.xid, Err(refusal)));
        }
        let is_change = matches!(call.procedure, 1 | 2) && may_register(client.ip());
        let id = is_change.then(|| CallId::Plain(Fingerprint::new(client, &call, &arguments)));
        let changes = || self.changes.lock().expect("No holder of the lock panics.");
        let now = || Moment::ZERO + self.started.elapsed();
        let caller = Caller::new(client, Transport::Udp, call);
        let result = match id.map(|id| changes().admit(id, now(), Duration::MAX, true)) {
            Some(Admission::Running | Admission::Drop) => return None,
            Some(Admission::Repeat(result)) => result,
            Some(Admission::Forgotten) => Err(Refusal::SystemError),
            Some(Admission::Execute) | None => {
                let arrival = Arrival::Network(self.node.listen.ip());
                let result = self.node.call(&caller, arrival, arguments).await;
                id.into_iter().for_each(|id| changes().finish(id, result.clone(), 128, now()));
                result
            }
        };
        Some((caller.xid, result))
    }
}
