//! The reasons why the connections to peers cannot be set up.

use std::net::SocketAddr;
use std::{error, fmt, io};

use model::NodeId;

/// An error of [`Peers::new`](crate::peers::Peers::new).
#[derive(Debug)]
pub enum PeersError {
    /// The port could not be opened.
    Listen {
        /// The address.
        address: SocketAddr,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The range of tokens is shorter than [`super::Peers::REQUIRED_TOKENS`].
    TooFewTokens {
        /// The length of the range.
        given: usize,
        /// The required length.
        needed: usize,
    },
    /// The list of peers contains this node, or another one twice.
    InvalidPeer(NodeId),
}

impl fmt::Display for PeersError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PeersError::Listen { address, source } if source.kind() == io::ErrorKind::AddrInUse => {
                write!(
                    f,
                    "the peer port {address} is in use: stop the program that listens there, or \
                     choose another port"
                )
            }
            PeersError::Listen { address, source } => {
                write!(f, "cannot listen for peers on {address}: {source}")
            }
            PeersError::TooFewTokens { given, needed } => {
                write!(f, "{needed} poll tokens are needed, but only {given} were given")
            }
            PeersError::InvalidPeer(node) => {
                write!(f, "the list of peers contains {node} twice, or {node} is this node itself")
            }
        }
    }
}

impl error::Error for PeersError {
    fn source(&self) -> Option<&(dyn error::Error + 'static)> {
        match self {
            PeersError::Listen { source, .. } => Some(source),
            _ => None,
        }
    }
}
