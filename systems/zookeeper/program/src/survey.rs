//! The questions with which servers compare their files at the peer ports.

use std::sync::{Arc, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use node::peers::Access;
use node::tls::Credentials;
use node::{Address, Config, Engine, Protocol};
use replica::joiner::{Inquiry, Response, Roster};
use zookeeper::server_list::ServerList;

/// The protocol of the peer ports.
pub const PROTOCOL: Protocol = Protocol::Zab;

/// The question that a node answers with its [`ServerList`] in JSON, or with `null`.
pub const LIST: &[u8] = &[5];

/// The question that a node answers with the latest format of the database that it knows. A leader
/// of release 5 ignores a new member until it has the answer.
pub const FORMAT: &[u8] = &[6];

/// A question that only those may ask who may join. No node understands it.
const MAY_JOIN: &[u8] = br#""may-join""#;

/// The reason for which a standalone server refuses another machine.
pub const STANDALONE: &str = "it is a standalone server, which other machines cannot join. Add \
    the lines of all servers to its zoo.cfg, or start it with --peer-token-file or \
    --open-peer-port";

/// The time in which all servers must answer. Each does so without asking others.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The credentials with which a server calls the others.
#[derive(Clone)]
pub struct Caller {
    pub engine: Engine,
    pub tls: Option<Arc<Credentials>>,
    pub access: Access,
}

/// A server that runs.
pub struct Answer {
    pub address: Address,
    pub cluster: u64,
    pub node: model::NodeId,
    /// The members that it knows, once it serves.
    pub roster: Option<Roster>,
    /// Its list, if it has started from `zoo.cfg`.
    pub list: Option<ServerList>,
}

impl Caller {
    pub fn of(config: &Config) -> Caller {
        Caller {
            engine: config.engine,
            tls: config.tls.clone(),
            access: config.peer_access.clone(),
        }
    }

    /// Asks the servers at these peer addresses all at once, and blocks for a limited time.
    pub fn ask_all(&self, addresses: impl IntoIterator<Item = Address>) -> Vec<Answer> {
        let deadline = Instant::now() + TIMEOUT;
        let (sender, answers) = mpsc::channel();
        for address in addresses {
            let caller = self.clone();
            let sender = sender.clone();
            // The look-up of a name has no time limit, so nothing waits for the thread.
            _ = thread::Builder::new().spawn(move || _ = sender.send(caller.ask(address)));
        }
        drop(sender);
        let next = || answers.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok();
        std::iter::from_fn(next).flatten().collect()
    }

    /// Returns whether a server would refuse this one because it is standalone, or `None` without
    /// an answer. It blocks.
    pub fn is_refused_by_standalone(&self, address: &Address) -> Option<bool> {
        let answer = serde_json::from_slice(&self.exchange(address, MAY_JOIN)?);
        Some(matches!(answer, Ok(Response::Failed(why)) if why == STANDALONE))
    }

    fn exchange(&self, address: &Address, question: &[u8]) -> Option<Vec<u8>> {
        self.access.ask(address, self.tls.as_deref(), self.engine, question, TIMEOUT).ok()
    }

    fn ask(&self, address: Address) -> Option<Answer> {
        let exchange = |question: &[u8]| self.exchange(&address, question);
        let inquire = |inquiry: Inquiry| -> Option<Response> {
            serde_json::from_slice(&exchange(&serde_json::to_vec(&inquiry).ok()?)?).ok()
        };
        let Response::Identity { cluster, node, .. } = inquire(Inquiry::Identity)? else {
            return None;
        };
        let roster = match inquire(Inquiry::Roster) {
            Some(Response::Roster(roster)) => Some(roster),
            _ => None,
        };
        let list = exchange(LIST).and_then(|answer| serde_json::from_slice(&answer).ok());
        Some(Answer { address, cluster, node, roster, list })
    }
}

/// Returns whether a question is one of this file. Neither changes or shows any data.
pub fn is_question(question: &[u8]) -> bool {
    question == LIST || question == FORMAT
}
