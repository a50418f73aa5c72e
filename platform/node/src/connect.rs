//! Connects to a host that may have several addresses, of which only some work.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use tokio::net::{TcpStream, lookup_host};
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::address::Address;

/// The time after which the next address is tried while an attempt has no result, as RFC 8305
/// recommends. An address that drops packets would otherwise use up the caller's time limit.
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);

/// Returns a connection to the first address that accepts one.
pub async fn connect(address: &Address) -> io::Result<TcpStream> {
    let addresses = match address.all_known() {
        Some(known) => known,
        None => lookup_host((&*address.host, address.port)).await?.collect(),
    };
    let stream = connect_to_any(addresses).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let (mut waiting, mut attempts, mut first_error) =
        (addresses.into_iter(), JoinSet::new(), None);
    loop {
        if let Some(address) = waiting.next() {
            attempts.spawn(TcpStream::connect(address));
        }
        match timeout(ATTEMPT_DELAY, attempts.join_next()).await {
            Ok(Some(result)) => match result? {
                Ok(stream) => return Ok(stream),
                Err(error) => _ = first_error.get_or_insert(error),
            },
            Ok(None) => return Err(first_error.unwrap_or(io::Error::other("it has no address"))),
            Err(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use socket2::{Domain, Socket, Type};

    use super::*;

    #[tokio::test]
    async fn addresses_that_refuse_or_stay_silent_are_passed_over() {
        let bound = || {
            let socket = Socket::new(Domain::IPV4, Type::STREAM, None).expect("There is a socket.");
            socket.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).expect("A port is free.");
            let address = socket.local_addr().ok().and_then(|address| address.as_socket());
            (socket, address.expect("It has an address."))
        };
        let (refusing, silent, working) = (bound(), bound(), bound());
        // A listener whose queue is full drops further attempts.
        silent.0.listen(0).and(working.0.listen(1)).expect("They listen.");
        let _queued = TcpStream::connect(silent.1).await.expect("The queue has one place.");
        let stream = connect_to_any(vec![refusing.1, silent.1, working.1]).await;
        assert_eq!(stream.and_then(|stream| stream.peer_addr()).ok(), Some(working.1));
        let refused = connect_to_any(vec![refusing.1]).await.map_err(|error| error.kind());
        assert_eq!(refused.err(), Some(io::ErrorKind::ConnectionRefused));
    }
}
