//! The reasons why a node finds no place, in terms of etcd's flags and tools.

use std::path::Path;
use std::{error, fmt};

use node::Address;
use replica::joiner::{Refusal, Rejection};

use crate::config::member_id;
use crate::error::Error;

/// The ends of the errors for a stranger, for a certificate that names no user, and for a user
/// without the role root.
const NOT_ROOT: [&str; 3] = ["user name is empty", "user name not found", "permission denied"];

/// The reason why a node finds no place.
#[derive(Debug)]
pub enum PlaceError {
    /// It cannot start as an added member.
    Claim(ClaimError),
    /// It cannot found or join a cluster.
    Other(Error),
}

/// The reason why a node cannot start as an added member.
#[derive(Debug)]
pub enum ClaimError {
    /// No member has the node's URL.
    NotAdded {
        /// The URL.
        url: String,
    },
    /// The member with the node's URL has started before.
    HasStarted {
        /// The URL.
        url: String,
        /// The id of the member in etcd's API.
        id: u64,
    },
    /// Too few members have answered. The others have failed for these reasons.
    NoQuorum(Vec<String>),
    /// The data folder cannot be used.
    Folder(Error),
}

impl PlaceError {
    /// Explains the refusal of the node with this folder and this URL for peers.
    pub(crate) fn of(refusal: Refusal, data: &Path, url: &str) -> PlaceError {
        let flags = |text: &str| PlaceError::Other(Error::Config(text.into()));
        match refusal {
            Refusal::NoContacts => {
                Error::Join("the log is gone: name some members with --rejoin".into()).into()
            }
            Refusal::NotAccepted(rejections) => {
                let reasons = rejections.iter().map(|(contact, why)| explain(contact, why, url));
                let reasons = reasons.collect::<Vec<_>>().join("; ");
                Error::Join(format!("no member has accepted this node. {reasons}")).into()
            }
            Refusal::AlreadyAdded => flags(
                "a running cluster has added this node: start it with --initial-cluster-state \
                 existing",
            ),
            Refusal::FixedMembers => {
                flags("no node can join: the members are fixed unless --order is raft or zab")
            }
            Refusal::NoOthers => flags(&format!(
                "{} has no data, and --initial-cluster-state existing needs the other members in \
                 --initial-cluster. Use the list that `etcdctl member add` prints",
                data.display()
            )),
            Refusal::NotAdded(own) => {
                PlaceError::Claim(ClaimError::NotAdded { url: own.join(",") })
            }
            Refusal::HasStarted { own, cluster, node } => {
                let (url, id) = (own.join(","), member_id(cluster, node));
                PlaceError::Claim(ClaimError::HasStarted { url, id })
            }
            Refusal::NoQuorum(reasons) => PlaceError::Claim(ClaimError::NoQuorum(reasons)),
        }
    }
}

fn explain(contact: &str, rejection: &Rejection, url: &str) -> String {
    match rejection {
        Rejection::Failed(reason) if NOT_ROOT.iter().any(|end| reason.ends_with(end)) => {
            format!("{contact} checks users: add --join-user root:PASSWORD")
        }
        Rejection::Failed(reason) if reason == "transport error" => {
            format!("{contact} does not answer as a member's client URL")
        }
        Rejection::Running(name) => format!(
            "{contact}: the member {name} is running at {}: correct \
             --initial-advertise-peer-urls, or stop that member",
            Address::from_url(url).map_or(url.into(), String::from)
        ),
        rejection => format!("{contact}: {rejection}"),
    }
}

impl From<Error> for PlaceError {
    fn from(error: Error) -> PlaceError {
        PlaceError::Other(error)
    }
}

impl From<PlaceError> for Error {
    fn from(error: PlaceError) -> Error {
        match error {
            PlaceError::Claim(error) => Error::Config(error.to_string()),
            PlaceError::Other(error) => error,
        }
    }
}

impl From<PlaceError> for ClaimError {
    fn from(error: PlaceError) -> ClaimError {
        match error {
            PlaceError::Claim(error) => error,
            PlaceError::Other(error) => ClaimError::Folder(error),
        }
    }
}

impl fmt::Display for PlaceError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PlaceError::Claim(error) => error.fmt(f),
            PlaceError::Other(error) => error.fmt(f),
        }
    }
}

impl error::Error for PlaceError {}

impl fmt::Display for ClaimError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClaimError::NotAdded { url } => write!(
                f,
                "cannot join the cluster: it has no member at {url}. Run `etcdctl member add NAME \
                 --peer-urls {url}` first, or start this node with --join"
            ),
            ClaimError::HasStarted { url, id } => write!(
                f,
                "cannot join the cluster: member {id:x} at {url} has already been bootstrapped, \
                 but the data directory is empty. Restore the directory, or run `etcdctl member \
                 remove {id:x}` and `etcdctl member add NAME --peer-urls {url}`, and start this \
                 node again"
            ),
            ClaimError::NoQuorum(reasons) => {
                f.write_str("cannot join the cluster: neither its leader nor a majority answers")?;
                reasons.iter().try_for_each(|reason| write!(f, "; {reason}"))?;
                f.write_str(". Check that the members run, and the URLs and certificates for peers")
            }
            ClaimError::Folder(error) => error.fmt(f),
        }
    }
}

impl error::Error for ClaimError {}
