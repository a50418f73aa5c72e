//! The errors that stop a node or prevent its start.

mod peers;

use std::net::SocketAddr;
use std::{error, fmt, io};

use served::Exit;

pub use peers::PeersError;

use crate::log::LogError;

/// An error that stops a node or prevents its start.
#[derive(Debug)]
pub enum Error {
    /// The log could not be opened or written.
    Log(LogError),
    /// The connections to peers could not be set up.
    Peers(PeersError),
    /// The port for clients could not be opened.
    Listen {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The configuration is invalid.
    Config(String),
    /// The process has decided that the node must stop. The reason is never [`Exit::Stopped`].
    Exit(Exit),
    /// The operating system refused a thread, a poll or a runtime.
    System(io::Error),
    /// The event loop panicked because an invariant was violated. The message is on standard error.
    Panicked,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Log(error) => write!(f, "{error}"),
            Error::Peers(error) => write!(f, "{error}"),
            Error::Listen { address, source } if source.kind() == io::ErrorKind::AddrInUse => {
                write!(
                    f,
                    "the client port {address} is in use: stop the program that listens there, or \
                     choose another port"
                )
            }
            Error::Listen { address, source } => {
                write!(f, "cannot listen for clients on {address}: {source}")
            }
            Error::Config(reason) => f.write_str(reason),
            Error::Exit(Exit::Stopped) => f.write_str("this node was asked to stop"),
            Error::Exit(Exit::LostData { by }) => write!(
                f,
                "the data directory is empty or an older copy, but {by} remembers this node. It \
                 must not take part again, because it has forgotten what it promised to others: \
                 put its latest directory back, or empty the directory and join as a new member \
                 with --join"
            ),
            Error::Exit(Exit::FoundedTwice { by }) => write!(
                f,
                "this node has founded a new cluster, but {by} of its earlier one still runs. If \
                 this node has lost its data, empty its directory, and start it with --join. If \
                 you want the new cluster, stop the old members, and start this node again"
            ),
            Error::Exit(Exit::Removed) => f.write_str(
                "this node was removed from the cluster, so it has stopped. To join again, it \
                 needs an empty data directory",
            ),
            Error::System(error) => {
                write!(f, "the operating system refused a thread or a poll: {error}")
            }
            Error::Panicked => f.write_str(
                "the node violated an invariant and stopped; its log is intact up to the last sync",
            ),
        }
    }
}

impl error::Error for Error {}
