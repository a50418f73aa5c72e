//! Makes a gateway known at port 111, for clients that cannot be given its port.
//!
//! The gateway answers there itself. If another port mapper has that port, it registers with that
//! one. It tries both every second, so it takes the place of a gateway that has ended.

use std::io;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::time::Duration;

use bytes::Bytes;
use nfs::wire::{Mapping, PORTMAP_PROGRAM, PORTMAP_V2, PortmapV2Call, TCP};
use node::LimitedPort;
use rpc_runtime::{CallError, Caller, Refusal, Semantics, tasks};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::timeout;

use crate::driver::PROGRAMS;
use crate::stubs::portmap_v2;

const PORT: u16 = 111;

/// The time between two attempts.
const INTERVAL: Duration = Duration::from_secs(1);

/// The time that a client has for its questions, and another port mapper for an answer.
const TIMEOUT: Duration = Duration::from_secs(10);

const MAX_CLIENTS: usize = 64;

/// The bytes of a call, with the largest credentials.
const MAX_CALL: usize = 1024;

/// Announces the gateway with this address for as long as the process runs. It blocks.
pub fn announce(gateway: SocketAddr) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let (runtime, mut has_warned) = (runtime.expect("A runtime can be created."), false);
    loop {
        let unbound = LocalSet::new().block_on(&runtime, serve(gateway));
        if let (Err(why), false) = (register(gateway), has_warned) {
            has_warned = true;
            tracing::warn!(
                event = "setting",
                "--portmap has no effect yet: cannot open port {PORT} ({unbound}), and cannot \
                 register there ({why}). Run rpcbind, or give this gateway CAP_NET_BIND_SERVICE"
            );
        }
        std::thread::park_timeout(INTERVAL);
    }
}

/// Answers at port 111 forever, or returns why it cannot.
async fn serve(gateway: SocketAddr) -> io::Error {
    let port = match LimitedPort::open((gateway.ip(), PORT).into(), MAX_CLIENTS) {
        Ok(port) => port,
        Err(error) => return error,
    };
    loop {
        let (stream, Some(permit)) = port.accept().await else { continue };
        spawn_local(async move {
            let dispatch = async |caller: &Caller, bytes| answer(caller, bytes, gateway.port());
            let served =
                tasks::serve_within(MAX_CALL, stream, &[(PORTMAP_PROGRAM, PORTMAP_V2)], dispatch);
            _ = timeout(TIMEOUT, served).await;
            drop(permit);
        });
    }
}

fn answer(caller: &Caller, arguments: Bytes, port: u16) -> Result<xdr::Encoded, Refusal> {
    let call = PortmapV2Call::decode(caller.procedure, &mut xdr::Decoder::new(arguments));
    let result =
        match call.ok_or(Refusal::ProcedureUnavailable)?.or(Err(Refusal::GarbageArguments))? {
            PortmapV2Call::Null => xdr::encode(&()),
            PortmapV2Call::Set(_) | PortmapV2Call::Unset(_) => xdr::encode(&false),
            PortmapV2Call::Getport(it) => {
                let is_served = it.protocol == TCP && PROGRAMS.contains(&(it.number, it.release));
                xdr::encode(&if is_served { u32::from(port) } else { 0 })
            }
        };
    result.or(Err(Refusal::SystemError))
}

/// Registers both programs, unless the port mapper names a server that runs.
fn register(gateway: SocketAddr) -> Result<(), String> {
    let client = rpc_runtime::Client::tcp((Ipv4Addr::LOCALHOST, PORT).into());
    let mut mapper =
        portmap_v2::Client(client.with_semantics(Semantics::Maybe).with_timeout(TIMEOUT));
    let explain = |error: CallError| error.to_string();
    for (number, release) in PROGRAMS {
        let mapping = Mapping { number, release, protocol: TCP, port: gateway.port().into() };
        let known =
            SocketAddr::new(gateway.ip(), mapper.getport(&mapping).map_err(explain)? as u16);
        if known == gateway || TcpStream::connect_timeout(&known, INTERVAL).is_ok() {
            continue;
        }
        if !mapper.unset(&mapping).and_then(|_| mapper.set(&mapping)).map_err(explain)? {
            return Err("it refuses".into());
        }
    }
    Ok(())
}
