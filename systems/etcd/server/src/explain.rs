//! Says why a node does not start, in terms of etcd's flags and tools.

use node::log::LogError;
use node::{Address, Error};
use replica::joiner::{Refusal, Rejection};
use served::Exit;

use crate::config::{Config, member_id};
use crate::order::StoreOrder;

/// The ends of the errors for a stranger, for a certificate that names no user, and for a user
/// without the role root.
const NOT_ROOT: [&str; 3] = ["user name is empty", "user name not found", "permission denied"];

/// Returns the text of an error of a node with this order.
pub fn explain_error(error: &Error, order: StoreOrder) -> String {
    match (error, order.why_fixed()) {
        (Error::Log(LogError::WrongOwner { file, found, expected }), _) => format!(
            "{} belongs to {found}, but this is {expected}: start this node with its own \
             directory and --order, and with the --initial-cluster of its first start",
            file.display()
        ),
        (Error::Exit(Exit::LostData { by }), Some(why)) => format!(
            "the data directory is empty or an older copy, but {by} remembers this node. It must \
             not take part again, because it has forgotten what it promised to others, and {why}. \
             Put its latest directory back, or begin a new cluster with a backup"
        ),
        (Error::Exit(Exit::LostData { .. }), None) => format!(
            "{error}. `etcdctl member remove` and `member add` work too: then empty the \
             directory, and start with --initial-cluster-state existing"
        ),
        _ => error.to_string(),
    }
}

/// Returns why the node with this configuration finds no place.
pub fn explain_refusal(refusal: &Refusal, config: &Config) -> String {
    let why = match refusal {
        Refusal::AlreadyAdded => {
            return format!("{refusal}: start it with --initial-cluster-state existing");
        }
        Refusal::FixedMembers => {
            return "no node can join: the members are fixed unless --order is raft or zab".into();
        }
        Refusal::NoOthers => {
            return format!(
                "{} has no data, and --initial-cluster-state existing needs the other members in \
                 --initial-cluster. Use the list that `etcdctl member add` prints",
                config.data.display()
            );
        }
        Refusal::NoContacts => "the log is gone: name some members with --rejoin".into(),
        Refusal::NotAccepted(rejections) => {
            let reasons = rejections.iter().map(|(at, why)| explain_rejection(at, why, config));
            format!("no member has accepted this node. {}", Vec::from_iter(reasons).join("; "))
        }
        Refusal::NotAdded(own) => format!(
            "it has no member at {url}. Run `etcdctl member add NAME --peer-urls {url}` first, or \
             start this node with --join",
            url = own.join(",")
        ),
        Refusal::HasStarted { own, cluster, node } => format!(
            "member {id:x} at {url} has already been bootstrapped, but the data directory is \
             empty. Restore the directory, or run `etcdctl member remove {id:x}` and `etcdctl \
             member add NAME --peer-urls {url}`, and start this node again",
            id = member_id(*cluster, *node),
            url = own.join(",")
        ),
        Refusal::NoQuorum(reasons) => format!(
            "neither its leader nor a majority answers{}. Check that the members run, and the \
             URLs and certificates for peers",
            String::from_iter(reasons.iter().map(|reason| format!("; {reason}")))
        ),
    };
    format!("cannot join the cluster: {why}")
}

fn explain_rejection(contact: &str, rejection: &Rejection, config: &Config) -> String {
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
            config.urls.peer_address().map(Address::to_string).unwrap_or_default()
        ),
        rejection => format!("{contact}: {rejection}"),
    }
}
