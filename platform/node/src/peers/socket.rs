//! The options of the sockets between peers.

use std::io;
use std::time::Duration;

use mio::net::TcpStream;
use socket2::{SockRef, TcpKeepalive};

/// The time after which unacknowledged bytes end a connection. Peers send heartbeats all the time,
/// so such a delay means that the other machine or the path to it has failed.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Disables the batching of small packets, and enables the detection of dead hosts. A slow
/// link gets at least `min_timeout`.
pub(super) fn configure(stream: &TcpStream, min_timeout: Duration) -> io::Result<()> {
    let timeout = ACKNOWLEDGEMENT_TIMEOUT.max(min_timeout);
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    let keepalive = TcpKeepalive::new().with_time(timeout).with_interval(timeout);
    socket.set_tcp_keepalive(&keepalive)?;
    #[cfg(target_os = "linux")]
    socket.set_tcp_user_timeout(Some(timeout))?;
    Ok(())
}
