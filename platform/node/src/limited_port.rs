//! A port with a limit on its open connections.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::bind;

/// The pause after the system has refused a connection, usually for lack of file descriptors.
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// A port with a limit on its open connections.
#[derive(Debug)]
pub struct LimitedPort {
    listener: TcpListener,
    places: Arc<Semaphore>,
}

impl LimitedPort {
    /// Opens a port for at most `limit` connections at a time. It needs a current runtime.
    ///
    /// # Errors
    /// Fails if the port is in use, or if the address is not one of this machine.
    pub fn open(address: SocketAddr, limit: usize) -> io::Result<LimitedPort> {
        let listener = TcpListener::from_std(bind::port(address, &[])?)?;
        Ok(LimitedPort { listener, places: Arc::new(Semaphore::new(limit)) })
    }

    /// Returns the next connection with a permit, which counts it until it is dropped. A connection
    /// above the limit has none, and must be closed at once.
    pub async fn accept(&self) -> (TcpStream, Option<OwnedSemaphorePermit>) {
        loop {
            match self.listener.accept().await {
                Ok((stream, _)) => {
                    // Nagle's algorithm would delay small responses. A failure costs only time.
                    let _ = stream.set_nodelay(true);
                    return (stream, self.places.clone().try_acquire_owned().ok());
                }
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                Err(error) => {
                    tracing::warn!(event = "accept", "cannot accept a connection: {error}");
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
        }
    }
}
