//! The further ports of a node. The platform serves one client port, so these have a thread of
//! their own, which also does the node's chores.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;
use std::{io, thread};

use commands::print::print_notice;
use commands::service::open_files::default_clients;
use net::LimitedPort;
use node::admin::MAX_CONNECTIONS;
use tokio::task::{LocalSet, spawn_local};
use tracing::{info, warn};

use crate::access::Port;
use crate::front::Front;
use crate::monitor::{admin_server, checkpoints, meter};
use crate::{connection, formats, upkeep};

/// The clients of a further port that fit into 1,024 open files beside those of the main one.
const USUAL_CLIENTS: u32 = 800;

/// The exit code of a program whose settings are unusable.
const UNUSABLE: i32 = 2;

/// The ports that the flags name.
struct Listeners {
    secure: Option<TcpListener>,
    local: Option<TcpListener>,
    admin_server: Option<TcpListener>,
    metrics: Option<TcpListener>,
}

/// Opens the ports, and serves them until the process ends. It ends at once if that fails, which
/// is as safe for its log as any crash.
pub fn start(front: &Front) {
    let started = open(front).and_then(|listeners| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let front = Arc::new(front.clone());
        thread::Builder::new().name("ports".into()).spawn(move || {
            let Err(error) = LocalSet::new().block_on(&runtime, serve(listeners, front));
            exit(&error)
        })
    });
    if let Err(error) = started {
        exit(&error);
    }
}

fn exit(error: &io::Error) {
    print_notice(error);
    std::process::exit(UNUSABLE);
}

fn open(front: &Front) -> io::Result<Listeners> {
    let flags = &front.flags;
    let open = |address: Option<SocketAddr>, callers: &str, is_needed: bool| {
        let Some(address) = address else { return Ok(None) };
        let failure = |error| format!("cannot listen for {callers} on {address}: {error}");
        match net::bind::port(address, &[]) {
            Ok(listener) => {
                info!(event = "port", "listening for {callers} on {address}");
                Ok(Some(listener))
            }
            Err(error) if is_needed => Err(io::Error::other(failure(error))),
            Err(error) => {
                warn!(event = "port", "{}", failure(error));
                Ok(None)
            }
        }
    };
    let needs_admin_server = !flags.admin_server_if_free;
    Ok(Listeners {
        secure: open(flags.access.secure_listen, "clients with TLS", true)?,
        local: open(flags.also_listen, "further clients", false)?,
        admin_server: open(flags.admin_server, "the AdminServer's commands", needs_admin_server)?,
        metrics: open(flags.metrics_listen, "Prometheus", true)?,
    })
}

async fn serve(listeners: Listeners, front: Arc<Front>) -> io::Result<std::convert::Infallible> {
    let limit = front.flags.max_further_clients.unwrap_or_else(|| default_clients(USUAL_CLIENTS));
    for (listener, kind) in [(listeners.secure, Port::Secure), (listeners.local, Port::Main)] {
        if let Some(listener) = listener {
            let port = LimitedPort::from_std(listener, limit as usize)?;
            spawn_local(serve_clients(port, kind, front.clone()));
        }
    }
    if let Some(listener) = listeners.admin_server {
        let port = LimitedPort::from_std(listener, MAX_CONNECTIONS)?;
        spawn_local(admin_server::serve(port, front.clone()));
    }
    if let Some(listener) = listeners.metrics {
        let port = LimitedPort::from_std(listener, MAX_CONNECTIONS)?;
        spawn_local(admin_server::serve_metrics(port, front.clone()));
    }
    let chores = async {
        tokio::join!(
            upkeep::run(&front),
            formats::upgrade(&front),
            checkpoints::follow(&front),
            meter::time_syncs(&front)
        )
    };
    node::housekeeping(chores).await;
    std::future::pending().await
}

async fn serve_clients(port: LimitedPort, kind: Port, front: Arc<Front>) {
    loop {
        let (stream, Some(permit)) = port.accept().await else {
            front.count(|it| it.rejected_connections += 1);
            continue;
        };
        let front = front.clone();
        spawn_local(async move {
            // A client may leave at any time, so an error of its connection is no event.
            _ = connection::accept(stream, kind, &front).await;
            drop(permit);
        });
    }
}
