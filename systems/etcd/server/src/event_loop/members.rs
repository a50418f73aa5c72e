//! Makes connections and voters follow the members in the replicated state.
//!
//! The members are a part of the state, so a change of them is a command like any other. Each node
//! then connects to the current members, and the leader asks the order to change its voters. Both
//! repeat what may have been lost, so no step needs an answer.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use model::order::Order;
use model::{Event, NodeId, NodeSet, Process};
use node::{Address, Resolver};
use replica::joiner::has_same_founder;
use store::{Directory, Machine, Member, MemberChange, Operation, Replica, Request};

use super::EventLoop;
use super::address_book::AddressBook;
use crate::config::Config;
use crate::error::Error;
use crate::event::NodeEvent;
use crate::forced;
use crate::peers::{Route, Target};
use crate::place::Place;
use crate::urls::Urls;

/// The interval at which requests are repeated that may have been lost with a leader.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// What this node does about the members.
#[derive(Debug)]
pub struct Members {
    /// This node as a member.
    own: Member,
    /// The founders of the cluster; empty if this node has joined it.
    founders: Vec<Member>,
    /// The other members in the configuration. They count until the replicated state has any.
    configured: Vec<(NodeId, Member)>,
    /// Other addresses at which this node reaches some peers.
    routes: BTreeMap<String, SocketAddr>,
    /// The number of the cluster, if this node has drawn it; see `sole_founder.rs`.
    sole_founder_of: Option<u64>,
    resolver: Resolver,
    address_book: AddressBook,
    /// The members in the address book when this node started.
    saved: Option<Directory>,
    /// The number of changed addresses that this node has followed.
    resolved: u64,
    /// Whether the configuration has the current addresses of the founders. One with names never
    /// changes, because the cluster's number is derived from it.
    has_current_addresses: bool,
    /// The URLs of the members when this node started. Current addresses in the configuration count
    /// until the members publish new ones.
    at_start: Option<Directory>,
    /// Whether the directory has had this node's own URLs since it started. If a client changes
    /// them later, they are what this node will have after its next start.
    is_published: bool,
    /// The members that this node has removed by force; see `forced.rs`.
    forced_out: NodeSet,
    /// The number of changes of the directory that this node has followed.
    followed: u64,
    /// The changes, the term, the leader and the voters at the last requests.
    requested: (u64, u64, Option<NodeId>, Option<NodeSet>),
    /// The time at which requests are repeated.
    repeat_at: Instant,
}

impl Members {
    /// Prepares a node with this configuration.
    ///
    /// # Errors
    /// Fails if the node is not one of its members.
    pub fn new(config: &Config, resolver: Resolver) -> Result<Members, Error> {
        let own = config.as_member(config.me, config.own_addresses()?);
        // A configuration has only one URL of each member.
        let place = Place::load(&config.data).ok().flatten().filter(|place| place.is_of(config));
        let members = config.members.iter().map(|(node, addresses)| {
            let member = config.as_member(*node, addresses);
            let urls = place.as_ref().and_then(|place| place.urls(*node));
            (*node, Member { peers: urls.map_or(member.peers, <[_]>::to_vec), ..member })
        });
        let founders = members.clone().filter(|_| !config.has_joined);
        let address_book = AddressBook::new(&config.data);
        Ok(Members {
            own,
            saved: address_book.load(),
            address_book,
            founders: founders.map(|(_, member)| member).collect(),
            configured: members.filter(|(node, _)| *node != config.me).collect(),
            routes: config.routes.clone(),
            resolver,
            sole_founder_of: config.is_sole_founder().then_some(config.cluster),
            resolved: 0,
            is_published: false,
            forced_out: forced::removed_members(&config.data),
            has_current_addresses: config.names.is_empty(),
            at_start: None,
            followed: 0,
            requested: (0, 0, None, None),
            repeat_at: Instant::now(),
        })
    }

    /// Makes this node publish the advertised URLs.
    pub(crate) fn with_urls(mut self, config: &Config, urls: &Urls) -> Members {
        urls.advertise(config, &mut self.own);
        self
    }

    /// Returns where the other members in the configuration are, as far as that is known.
    pub fn configured(&self) -> Vec<(NodeId, Target)> {
        let first = |(node, route): (_, Route)| Some((node, route.targets.into_iter().next()?.0));
        self.configured_routes().into_iter().filter_map(first).collect()
    }

    /// Returns all addresses of the other members in the configuration.
    pub(crate) fn configured_routes(&self) -> Vec<(NodeId, Route)> {
        self.configured.iter().map(|(node, member)| (*node, self.route(*node, member))).collect()
    }

    /// Returns where another member is, as far as that is known.
    fn route(&self, node: NodeId, member: &Member) -> Route {
        let is_unchanged = |known: &Member| known.peers == member.peers;
        let at_start = self.at_start.as_ref().and_then(|directory| directory.get(node));
        let configured = self.founders.get(node.index()).filter(|_| self.has_current_addresses);
        let configured = configured.filter(|_| at_start.is_none_or(is_unchanged));
        Route::new(&configured.unwrap_or(member).peers, |address| {
            let names = [node.0.to_string(), address.to_string()];
            let proxy = names.iter().find_map(|name| self.routes.get(name));
            proxy.map_or_else(|| self.resolver.resolve_all(address), |proxy| vec![*proxy])
        })
    }

    /// Returns what this node asks for, if its own URLs or the founders are not in the directory.
    fn missing_change(
        &mut self,
        me: NodeId,
        directory: &Directory,
        leads: bool,
    ) -> Option<MemberChange> {
        match directory.get(me) {
            Some(known) if !self.is_published => {
                let own = own_entry(known, &self.own, self.has_current_addresses);
                self.is_published = *known == own;
                if self.is_published && !own.peers.iter().any(|url| self.own.peers.contains(url)) {
                    let (listed, given) = (own.peers.join(","), self.own.peers.join(","));
                    tracing::warn!(
                        event = "peer-urls",
                        "the log has this node at {listed}, not at {given}. If it has moved, and \
                         `etcdctl member list` still shows the old URL, run: etcdctl member update \
                         ID --peer-urls {given}"
                    );
                }
                (!self.is_published).then_some(MemberChange::Publish(me, own))
            }
            None if leads && directory.is_empty() && !self.founders.is_empty() => {
                Some(MemberChange::Found(self.founders.clone()))
            }
            _ => None,
        }
    }
}

/// Returns the entry that a node publishes when it starts. As in etcd, only a client can move a
/// node with a name: its flags may be old or missing. It does know whether its own port has TLS.
fn own_entry(known: &Member, own: &Member, may_move: bool) -> Member {
    let current = |url: &String| {
        let is_same = |own: &&String| Address::from_url(own) == Address::from_url(url);
        own.peers.iter().find(is_same).unwrap_or(url).clone()
    };
    // A node that joins with `--join` has added only its first URL.
    let is_incomplete =
        known.name.is_empty() && known.peers.iter().all(|url| own.peers.contains(&current(url)));
    let peers = match may_move || is_incomplete {
        true => own.peers.clone(),
        false => known.peers.iter().map(current).collect(),
    };
    Member { peers, is_learner: known.is_learner, ..own.clone() }
}

impl<M, O> EventLoop<O, M>
where
    M: Machine<Command: Send, Query: Send, Reply: Send, Part: Send> + Send,
    O: Order<Command = store::Command<M::Command>, Record: Send, Base: Send>,
    Replica<O, M>: Process<
            Request = Request<M::Command, M::Query>,
            Indication = store::Indication<M::Reply>,
            Message = store::Message<O::Message, M::Command, O::Base, M::Part>,
            Timer = store::Timer<O::Timer>,
        >,
{
    /// Connects to the current members, if they have changed.
    pub(super) fn follow_members(&mut self) {
        let replica = self.host.process();
        let Some(directory) = replica.machine().directory() else { return };
        self.members
            .saved
            .take_if(|saved| saved.changes() <= directory.changes() || !replica.is_repairing());
        let directory = self.members.saved.as_ref().unwrap_or(directory);
        let resolved = self.members.resolver.changes();
        let has_changed = directory.changes() != self.members.followed;
        if !has_changed && resolved == self.members.resolved {
            return;
        }
        self.members.resolved = resolved;
        if directory.is_empty() {
            let peers = self.members.configured_routes();
            return self.environment.peers.set_routes(peers);
        }
        self.members.followed = directory.changes();
        self.members.at_start.get_or_insert_with(|| directory.clone());
        let others = directory.members().filter(|(node, _)| *node != self.me);
        let peers = others.map(|(node, member)| (node, self.members.route(node, member)));
        self.environment.peers.set_routes(peers.collect());
        if !has_changed {
            return;
        }
        _ = self.members.address_book.save(directory); // The log notices a disk that fails.
        self.status.set_directory(directory.clone());
        let (voters, learners) = (directory.voters(), directory.learners());
        // The receiver may be gone; ignore the error.
        let _ = self.events.send(NodeEvent::Members { voters, learners });
    }

    /// Marks this node as ready once its state shows that it has started. Such a state has the
    /// founders, and all users and roles from before this node joined.
    pub(super) fn notice_readiness(&self) {
        if self.status.is_ready() {
            return;
        }
        let replica = self.host.process();
        let has_started =
            self.status.directory().get(self.me).is_some_and(|me| !me.name.is_empty());
        if has_started && replica.serves_local_reads() {
            self.status.set_ready();
            self.report(NodeEvent::Ready);
        }
    }

    /// Fails if the connections show that this node was removed, or that it has lost its data.
    fn check_own_place(&self) -> Result<(), Error> {
        let (replica, peers) = (self.host.process(), &self.environment.peers);
        if let Some(by) = peers.removed_by().filter(|_| replica.leader().1.is_none()) {
            return Err(if replica.order().last_slot() == 0 {
                Error::LostData { by }
            } else {
                Error::Removed
            });
        }
        // A member of a cluster that this node has founded earlier still counts on it.
        if let Some((own, (other, by))) = self.members.sole_founder_of.zip(peers.last_foreigner())
            && has_same_founder(own, other)
            && self.status.directory().members().count() <= 1
        {
            return Err(Error::FoundedTwice { by });
        }
        Ok(())
    }

    /// Requests the changes that are still missing: of the directory, and of the order's voters.
    ///
    /// # Errors
    /// Fails if this node was removed from the cluster, and no leader needs it any more.
    pub(super) fn advance_members(&mut self) -> Result<(), Error> {
        self.follow_members();
        self.check_own_place()?;
        self.notice_readiness();
        if let Some(successor) = self.status.take_transfer() {
            self.step(Event::Request(Request::Transfer(successor)));
            self.flush()?;
        }
        let (replica, now) = (self.host.process(), self.environment.now);
        let Some(directory) = replica.machine().directory() else { return Ok(()) };
        let (term, leader) = replica.leader();
        let settled = replica.order().settled_voters();
        let state = (directory.changes(), term, leader, settled);
        if state == self.members.requested && now < self.members.repeat_at {
            return Ok(());
        }
        let is_first = self.members.requested.0 == 0;
        (self.members.requested, self.members.repeat_at) = (state, now + RETRY_INTERVAL);
        // A removed node may be needed to commit its own removal from the voters.
        if let Some(voters) = settled {
            let gone: NodeSet =
                directory.removed().iter().filter(|node| !voters.contains(*node)).collect();
            if gone.contains(self.me) && leader.is_none() {
                return Err(Error::Removed);
            }
            self.environment.peers.set_removed(gone);
        } else if is_first {
            let gone = directory.removed().intersection(self.members.forced_out);
            self.environment.peers.set_removed(gone);
        }
        let Some(leader) = leader else { return Ok(()) };
        // A member that has not started yet could delay other changes for ever.
        let unstarted = directory.unstarted();
        let voters: NodeSet =
            directory.voters().iter().filter(|node| !unstarted.contains(*node)).collect();
        let (leads, learners) = (leader == self.me, directory.learners().union(unstarted));
        let missing = self.members.missing_change(self.me, directory, leads);
        if leads && !voters.is_empty() {
            self.step(Event::Request(Request::Change { voters, learners }));
        }
        if let Some(command) = missing.and_then(M::member_change) {
            self.queue.submit(Operation::Update(command), 0, |_| {}); // It is repeated if it fails.
        }
        self.flush()
    }

    /// Asks another voter to take over if this node leads, so that its stop costs no election
    /// timeout. Returns whether this node must go on until then.
    pub(super) fn hand_over(&mut self) -> bool {
        let replica = self.host.process();
        let voters = replica.machine().directory().map(Directory::voters).unwrap_or_default();
        let peers = &self.environment.peers;
        let others = voters.iter().filter(|node| peers.is_connected(*node));
        // In a rolling restart, the node before this one may still be catching up.
        let successor = others.max_by_key(|node| replica.order().last_slot_of(*node));
        let (true, Some(successor)) = (replica.leader().1 == Some(self.me), successor) else {
            return false;
        };
        self.step(Event::Request(Request::Transfer(successor)));
        true
    }
}
