//! The errors that stop a node or prevent its start.

use std::net::SocketAddr;
use std::{error, fmt, io};

use model::NodeId;
use node::log::LogError;
use node::peers::PeersError;
use served::Exit;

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
    /// The node has lost its data: another one knows it from before.
    LostData {
        /// The other node.
        by: NodeId,
    },
    /// The node has founded a cluster alone, and one that it founded earlier still runs.
    FoundedTwice {
        /// A member of the earlier cluster.
        by: NodeId,
    },
    /// The node could not join the cluster, for this reason.
    Join(String),
    /// A backup could not be read or restored, for this reason.
    Backup(String),
    /// The node was removed from the cluster.
    Removed,
    /// The operating system refused a thread, a poll or a runtime.
    System(io::Error),
    /// The event loop panicked because an invariant was violated. The message is on standard error.
    Panicked,
}

impl Error {
    /// Returns the refusal of something that needs the feature `all-engines`.
    pub(crate) fn not_built(what: &str) -> Error {
        Error::Config(format!(
            "this build leaves out {what}, so that it compiles sooner. Build it with `cargo build \
             --release -p synod-etcd --features all-engines`, or use the program `synod`"
        ))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Log(LogError::WrongOwner { file, found, expected }) => write!(
                f,
                "{} belongs to {found}, but this is {expected}: start this node with its own \
                 directory and --order, and with the --initial-cluster of its first start",
                file.display()
            ),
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
            Error::Config(reason) | Error::Backup(reason) => f.write_str(reason),
            Error::LostData { by } => write!(
                f,
                "{}. `etcdctl member remove` and `member add` work too: then empty the directory, \
                 and start with --initial-cluster-state existing",
                node::Error::Exit(Exit::LostData { by: *by })
            ),
            Error::FoundedTwice { by } => node::Error::Exit(Exit::FoundedTwice { by: *by }).fmt(f),
            Error::Join(reason) => write!(f, "cannot join the cluster: {reason}"),
            Error::Removed => node::Error::Exit(Exit::Removed).fmt(f),
            Error::System(error) => {
                write!(f, "the operating system refused a thread or a poll: {error}")
            }
            Error::Panicked => node::Error::Panicked.fmt(f),
        }
    }
}

impl error::Error for Error {}

impl From<node::Error> for Error {
    fn from(error: node::Error) -> Error {
        match error {
            node::Error::Log(error) => Error::Log(error),
            node::Error::Peers(error) => Error::Peers(error),
            node::Error::Listen { address, source } => Error::Listen { address, source },
            node::Error::Config(reason) => Error::Config(reason),
            node::Error::Exit(Exit::LostData { by }) => Error::LostData { by },
            node::Error::Exit(Exit::FoundedTwice { by }) => Error::FoundedTwice { by },
            node::Error::Exit(Exit::Removed) => Error::Removed,
            node::Error::Exit(Exit::Stopped) => unreachable!("A requested stop is no error."),
            node::Error::System(error) => Error::System(error),
            node::Error::Panicked => Error::Panicked,
        }
    }
}
