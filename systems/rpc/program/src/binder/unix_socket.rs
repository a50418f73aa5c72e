//! The binder at the Unix socket of rpcbind. The C library looks there first, and `rpcinfo` without
//! a host nowhere else.

use std::fs::{self, Permissions};
use std::io;
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::sync::Arc;
use std::time::Duration;

use rpc_runtime::{Caller, tasks};
use tokio::net::{UnixListener, UnixStream};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::MAX_CALL;
use super::ipv6_loopback::PORT;
use super::procedures::{Arrival, Node, SERVED};

const PATH: &str = "/run/rpcbind.sock";

/// The number of connections. Each has a thread, and further ones wait in the kernel.
const MAX_CLIENTS: usize = 64;

/// The time that a connection lasts. The kernel's client keeps one, and connects again.
const LIFETIME: Duration = Duration::from_secs(30);

/// The pause after a failed `accept`, as when descriptors run out.
const PAUSE: Duration = Duration::from_millis(100);

/// Serves that socket too, if the node has port 111 and no other binder has the socket.
pub fn serve(node: &Arc<Node>) {
    if node.listen.port() != PORT || std::os::unix::net::UnixStream::connect(PATH).is_ok() {
        return;
    }
    match open() {
        Ok(listener) => _ = tokio::spawn(accept(listener, node.clone())),
        Err(why) => tracing::warn!("cannot create {PATH}, so give `rpcinfo` a host: {why}"),
    }
}

fn open() -> io::Result<UnixListener> {
    // The socket of a binder that has ended may be left. Otherwise `bind` reports the error.
    _ = fs::remove_file(PATH);
    let listener = UnixListener::bind(PATH)?;
    fs::set_permissions(PATH, Permissions::from_mode(0o666))?;
    Ok(listener)
}

async fn accept(listener: UnixListener, node: Arc<Node>) {
    let clients = Arc::new(Semaphore::new(MAX_CLIENTS));
    while let Ok(permit) = clients.clone().acquire_owned().await {
        let Ok((stream, _)) = listener.accept().await else {
            sleep(PAUSE).await;
            continue;
        };
        let (node, runtime) = (node.clone(), Handle::current());
        spawn_blocking(move || {
            _ = runtime.block_on(async { timeout(LIFETIME, answer(stream, &node)).await });
            drop(permit);
        });
    }
}

async fn answer(stream: UnixStream, node: &Node) -> io::Result<()> {
    let arrival = Arrival::Socket { user: stream.peer_cred()?.uid() };
    let dispatch = async |caller: &Caller, arguments| node.call(caller, arrival, arguments).await;
    tasks::serve_stream(MAX_CALL, stream, (Ipv4Addr::LOCALHOST, 0).into(), SERVED, dispatch).await
}
