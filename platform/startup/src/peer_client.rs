//! Asks other nodes at their peer ports, without being a member.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use model::NodeId;
use node::tls::{Credentials, Tls};
use node::{Config, Engine, Protocol, Url, peers};
use replica::Member;
use replica::joiner::{Denial, Inquiry, Listing, MemberCall, Response, Roster};

/// The time limit of a call: an election and the commit of a change.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit of a question that a node answers alone.
pub const LOCAL_TIMEOUT: Duration = Duration::from_secs(2);

/// The question that a node answers with the name of its [`Protocol`].
pub const PROTOCOL_QUESTION: &[u8] = br#""protocol""#;

/// The system whose nodes answer only the empty question, with their [`Roster`]. Its clients change
/// its members.
const STORE: u8 = 0;

/// The way to the ports for peers of a system's nodes.
#[derive(Clone)]
pub struct PeerClient {
    /// The system.
    pub engine: Engine,
    /// This node's certificates for peers.
    pub tls: Option<Arc<Credentials>>,
    /// The secrets that it proves.
    pub access: peers::Access,
}

impl PeerClient {
    /// Returns the client with the credentials of a node.
    pub fn of(config: &Config) -> PeerClient {
        PeerClient {
            engine: config.engine,
            tls: config.tls.clone(),
            access: config.peer_access.clone(),
        }
    }

    /// Returns the protocol of the node with this URL for peers, if it answers.
    pub fn protocol_at(&self, url: &str) -> Option<Protocol> {
        let answer = self.exchange(url, PROTOCOL_QUESTION, LOCAL_TIMEOUT).ok()?;
        Protocol::named(str::from_utf8(&answer).ok()?)
    }

    /// Lists or changes the members through the node with this URL for peers. It blocks.
    ///
    /// # Errors
    /// Returns why the call was refused or has no answer. In the second case it may take effect.
    pub fn call(&self, contact: &str, call: &MemberCall) -> Result<Listing, String> {
        self.call_cluster(contact, None, call)
    }

    /// Calls as [`PeerClient::call`] does. A node of another cluster than a given one refuses.
    ///
    /// # Errors
    /// Fails as that method does.
    pub fn call_cluster(
        &self,
        contact: &str,
        cluster: Option<u64>,
        call: &MemberCall,
    ) -> Result<Listing, String> {
        match self.ask(contact, &Inquiry::Call { cluster, call: call.clone() }, CALL_TIMEOUT)? {
            Response::Members(listing) => Ok(listing),
            _ => Err("its answer has no members".into()),
        }
    }

    /// Returns a URL at which a node of another cluster than this one runs, if there is one.
    pub fn find_stranger(&self, cluster: u64, urls: &[String]) -> Option<String> {
        let strangers =
            ask_all(urls, |url| match self.ask(url, &Inquiry::Identity, LOCAL_TIMEOUT) {
                Ok(Response::Identity { cluster: its, .. }) if its != cluster => {
                    Some(url.to_string())
                }
                _ => None,
            });
        strangers.into_iter().flatten().next()
    }

    /// Returns the last slot that a member has applied, if exactly this member answers.
    pub fn progress_of(&self, cluster: u64, node: NodeId, member: &Member) -> Option<u64> {
        member.peers.iter().find_map(|url| match self.ask(url, &Inquiry::Identity, LOCAL_TIMEOUT) {
            Ok(Response::Identity { cluster: its_cluster, node: its_node, applied }) => {
                ((its_cluster, its_node) == (cluster, node)).then_some(applied)
            }
            _ => None,
        })
    }

    /// Returns the members that a node of this cluster knows. That needs no majority.
    pub fn members_at(&self, cluster: u64, url: &str) -> Option<BTreeMap<NodeId, Member>> {
        let listing = match self.inquire(url, &Inquiry::Roster, LOCAL_TIMEOUT).ok()? {
            Response::Roster(roster) => Listing::of(roster.cluster, &roster.directory, None),
            Response::Failed(why) if why == Denial::NotReady.to_string() => return None,
            // A system without a log of members has no roster, and each node lists them alone.
            _ => self.call(url, &MemberCall::List).ok()?,
        };
        (listing.cluster == cluster).then_some(listing.members)
    }

    /// Returns whether members may lie. One false answer could then keep this node from starting.
    pub(crate) fn distrusts_members(&self) -> bool {
        self.tls.as_ref().is_some_and(|own| own.pins().is_some())
    }

    /// Returns the roster of each node, or why it has given none.
    pub(crate) fn rosters(&self, urls: &[String]) -> Vec<Result<Roster, String>> {
        if self.distrusts_members() {
            return vec![Err("it is not asked".into()); urls.len()];
        }
        ask_all(urls, |url| match self.ask(url, &Inquiry::Roster, LOCAL_TIMEOUT)? {
            Response::Roster(roster) => Ok(roster),
            _ => Err("its answer has no roster".into()),
        })
    }

    /// Sends a question to the node with this URL for peers, and returns its answer. It blocks.
    ///
    /// # Errors
    /// Returns why there is no answer.
    pub fn exchange(
        &self,
        url: &str,
        question: &[u8],
        timeout: Duration,
    ) -> Result<Vec<u8>, String> {
        let url: Url = url.parse()?;
        let address = url.address().ok_or("it is not the URL of a port")?;
        self.access
            .ask(address, self.tls.as_deref(), self.engine, question, timeout)
            .map_err(|error| error.to_string())
    }

    /// Sends an inquiry as [`PeerClient::exchange`] does.
    ///
    /// # Errors
    /// Returns why the node has refused it, or why there is no answer.
    pub fn ask(&self, url: &str, inquiry: &Inquiry, timeout: Duration) -> Result<Response, String> {
        match self.inquire(url, inquiry, timeout)? {
            Response::Failed(reason) => Err(reason),
            response => Ok(response),
        }
    }

    fn inquire(&self, url: &str, inquiry: &Inquiry, timeout: Duration) -> Result<Response, String> {
        if self.engine.system == STORE {
            let roster = self.ask_empty_question(url, timeout)?;
            let Roster { cluster, node, applied, .. } = roster;
            return Ok(match inquiry {
                Inquiry::Identity => Response::Identity { cluster, node, applied },
                Inquiry::Roster => Response::Roster(roster),
                Inquiry::Call { .. } => Response::Failed("it takes calls only from clients".into()),
            });
        }
        let question = serde_json::to_vec(inquiry).expect("An inquiry is valid JSON.");
        let answer = self.exchange(url, &question, timeout)?;
        serde_json::from_slice(&answer).map_err(|error| format!("its answer is invalid: {error}"))
    }

    /// Asks for a roster with the one question that needs no token.
    fn ask_empty_question(&self, url: &str, timeout: Duration) -> Result<Roster, String> {
        let url: Url = url.parse()?;
        let address = url.address().ok_or("it is not the URL of a port")?;
        let ask = |own: Option<&_>| peers::ask(address, own, self.engine, &[], timeout);
        let answer = match self.tls.as_deref() {
            None if url.is_secure() => return Err("it needs TLS: add --peer-cert-file".into()),
            // As for all connections to peers, an `http` URL may lead to a port with TLS.
            Some(own) if url.has_tls == Some(false) && own.policy().allows_plain_peers => {
                ask(Some(own)).or_else(|_| ask(None))
            }
            own => ask(own),
        };
        let answer = answer.map_err(|error| Tls::explain(&error))?;
        serde_json::from_slice(&answer).map_err(|error| format!("its answer is invalid: {error}"))
    }
}

/// Asks all URLs at once, and returns their answers in the same order.
pub(crate) fn ask_all<T: Send>(urls: &[String], ask: impl Fn(&str) -> T + Sync) -> Vec<T> {
    thread::scope(|scope| {
        let threads = Vec::from_iter(urls.iter().map(|url| scope.spawn(|| ask(url))));
        threads.into_iter().map(|it| it.join().expect("An inquiry does not panic.")).collect()
    })
}
