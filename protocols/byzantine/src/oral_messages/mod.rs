//! Oral messages, OM(m): the Byzantine generals agree on an order although `m` of them are traitors
//! (Lamport, Shostak and Pease, "The Byzantine Generals Problem", 1982, section 3; cited as `LSP`).
//!
//! Messages are *oral*: they have no signatures, so a traitor can lie about what he was told. The
//! algorithm is recursive. In OM(0), each lieutenant simply uses the order that he receives.
//!
//! The commander, `n0`, sends his order to all lieutenants. They cannot tell whether he has sent
//! the same order to everybody. So each of them acts as the commander in OM(m-1) and sends the
//! order that he has received to all others, who do the same in OM(m-2), and so on. An order thus
//! arrives with its *path*: "n2 says that n1 says that the commander says: attack". In the end, a
//! lieutenant knows for each path what the last general on it claims to have received. He takes the
//! majority, from the longest paths back to the commander.
//!
//! Why it is safe with more than `3m` generals, by the two conditions of *interactive consistency*:
//! - IC2, a loyal commander is obeyed: at every level of the recursion, the loyal lieutenants are
//!   the majority, and all of them relay what the commander has sent.
//! - IC1, all obey the same order, even if the commander is a traitor: then at most `m - 1` of the
//!   lieutenants are traitors, so OM(m-1) gives all loyal lieutenants the same list of claims, and
//!   they take the same majority.
//!
//! Why `3m` generals are not enough: with three generals, a lieutenant who hears "attack" from the
//! commander and "he said retreat" from the other lieutenant cannot know which of them lies.
//! Larger groups reduce to that case: each of the three simulates a third of the generals.
//!
//! Cost: (n-1) + (n-1)(n-2) + … + (n-1)(n-2)…(n-1-m) messages: exponential in `m`. There are m+1
//! rounds. [Phase King](super::phase_king) needs more nodes, but few messages.
//!
//! Model: synchronous, perfect links that show the true sender, at most `m < n/3` Byzantine nodes.
//! Loyal generals do not crash, so plain `send` is enough for every message. Quorum: a majority of
//! the claims at each level.
//!
//! A missing order counts as *retreat*, as the paper says, and so does a tie.
//!
//! Left out: networks in which not all generals can reach each other (LSP §5).

mod checks;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::time::Duration;

use model::{Never, NodeId, NodeSet, Out, Process, named};
use protocols_consensus::{Decide, Propose};
use serde::{Deserialize, Serialize};

use super::{COMMANDER, Order, RoundEnds, Rounds};

/// An order with the generals who have relayed it: first the commander, last the sender.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Claim {
    /// The generals on the way of the order.
    pub path: Vec<NodeId>,
    /// The order.
    pub order: Order,
}

/// One general.
///
/// Invariant: every path in `claims` begins with the commander, names no general twice, and does
/// not name this one.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct OralMessages {
    me: NodeId,
    generals: NodeSet,
    rounds: Rounds,
    /// The commander's order, if this node is the commander and has one.
    own_order: Option<Order>,
    /// The orders that have arrived, by path.
    claims: BTreeMap<Vec<NodeId>, Order>,
    mutant: Option<Mutant>,
}

impl Process for OralMessages {
    type Request = Propose<Order>;
    type Indication = Decide<Order>;
    type Message = Claim;
    type Timer = RoundEnds;
    type Record = Never;

    fn start(&mut self, out: &mut Out<Self>) {
        self.rounds.start(out);
    }

    fn request(&mut self, Propose(order): Propose<Order>, _: &mut Out<Self>) {
        if self.me == COMMANDER && self.rounds.current() == 0 {
            self.own_order.get_or_insert(order);
        }
    }

    /// Notes a claim. A message that no loyal general can have sent in this round is a traitor's,
    /// and of two different claims with one path, the first counts.
    fn message(&mut self, from: NodeId, Claim { path, order }: Claim, _: &mut Out<Self>) {
        // It may arrive shortly before this node begins the round.
        let round = self.rounds.current();
        let is_timely = path.len() == round || path.len() == round + 1;
        let is_path = path.first() == Some(&COMMANDER) && path.last() == Some(&from);
        let generals: NodeSet = path.iter().copied().collect();
        let is_simple = generals.len() == path.len() && !generals.contains(self.me);
        if is_timely && is_path && is_simple && generals.intersection(self.generals) == generals {
            self.claims.entry(path).or_insert(order);
        }
    }

    fn timer(&mut self, RoundEnds: RoundEnds, out: &mut Out<Self>) {
        let ended = self.rounds.current();
        self.rounds.end(out);
        if self.rounds.have_ended() {
            return out.indicate(Decide(self.decide()));
        }
        if self.me == COMMANDER {
            // LSP §3, OM(m) 1: the commander sends his order to every lieutenant.
            if let Some(order) = self.own_order.filter(|_| ended == 0) {
                self.send(Vec::new(), order, out);
            }
            return;
        }
        // LSP §3, OM(m) 2: each lieutenant acts as the commander in OM(m-1).
        let arrived = self.claims.iter().filter(|(path, _)| path.len() == ended);
        for (path, &order) in arrived {
            self.send(path.clone(), order, out);
        }
    }
}

impl OralMessages {
    /// Returns general `me` of `n0` to `n(nodes-1)`, of whom at most `max_traitors` are traitors. A
    /// round must last longer than a message takes; see [`Rounds::new`].
    pub fn new(
        me: NodeId,
        nodes: usize,
        max_traitors: usize,
        round_length: Duration,
        mutant: Option<Mutant>,
    ) -> OralMessages {
        let rounds = Rounds::new(max_traitors + 1, round_length);
        let generals = NodeSet::first(nodes);
        OralMessages { me, generals, rounds, own_order: None, claims: BTreeMap::new(), mutant }
    }

    /// Returns whether the commander has missed the beginning: the first round has begun, and he
    /// has no order.
    pub fn lacks_order(&self) -> bool {
        self.me == COMMANDER && self.rounds.current() > 0 && self.own_order.is_none()
    }

    fn is_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }

    /// Sends an order that has come on this path to all generals who are not on it.
    fn send(&self, mut path: Vec<NodeId>, order: Order, out: &mut Out<Self>) {
        path.push(self.me);
        for node in self.generals.iter().filter(|node| !path.contains(node)) {
            out.send(node, Claim { path: path.clone(), order });
        }
    }

    /// Returns the order to obey, after the last round.
    fn decide(&self) -> Order {
        match self.own_order {
            Some(order) => order,
            None if self.me == COMMANDER => Order::Retreat,
            None if self.is_mutant(Mutant::TrustCommander) => self.claim(&[COMMANDER]),
            None => self.majority(&[COMMANDER]),
        }
    }

    fn claim(&self, path: &[NodeId]) -> Order {
        self.claims.get(path).copied().unwrap_or(Order::Retreat)
    }

    /// Returns what the last general on a path has ordered, as far as this one can tell (LSP §3,
    /// OM(m) 3): the majority of what he told this general and what he told the others, according
    /// to them. No path is longer than the number of rounds.
    fn majority(&self, path: &[NodeId]) -> Order {
        let own = self.claim(path);
        if path.len() >= self.rounds.count() {
            return own;
        }
        let others = self.generals.iter().filter(|node| *node != self.me && !path.contains(node));
        let relayed = others.map(|node| self.majority(&[path, &[node]].concat()));
        let own = (!self.is_mutant(Mutant::IgnoreOwnClaim)).then_some(own);
        let (mut attack, mut all) = (0, 0);
        for order in relayed.chain(own) {
            attack += usize::from(order == Order::Attack);
            all += 1;
        }
        if 2 * attack > all { Order::Attack } else { Order::Retreat }
    }
}

named! {
    /// A deliberate bug. Each variant breaks one rule of the protocol.
    pub enum Mutant {
        /// A lieutenant obeys what the commander has told him, and ignores the others.
        TrustCommander,
        /// A lieutenant counts what others claim to have received, but not what he has received
        /// himself.
        IgnoreOwnClaim,
    }
}

impl Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} by", self.order)?;
        self.path.iter().try_for_each(|node| write!(f, " {node}"))
    }
}
