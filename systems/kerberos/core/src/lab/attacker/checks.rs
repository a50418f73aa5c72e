//! Secrecy and authentication, and the exhibit's parameters and pinned results.

use std::collections::{BTreeMap, BTreeSet};

use checker::{Bounds, Flushing, Network};
use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Lab, Pinned, Sketch, Standalone, parameters, shortest, state_space};
use model::{Event, Invariant, Mark, Named, NodeId, Protocol, Random};
use monitors::Monitor;
use replica::Machine;
use simulator::timed::SECONDS;
use simulator::{Links, Scale, SystemModel};

use super::interface::{ALICE, BOB, Indication, KDC, MALLORY, Request};
use super::mallory::Mallory;
use super::{Alice, Party, Role};
use crate::Mutant;
use crate::database::{MAX_SKEW, Query, Recent, Reply};
use crate::kdc::Policy;
use crate::lab::realm::{self, Centre};

parameters! {
    /// The bounds of an exploration. A random run has none.
    pub struct Settings {
        /// How many moves Mallory makes, beside passing messages on. No two are of the same kind.
        moves: u8 = 2,
    }
}

/// Checks that nobody passes for Alice, at the KDC or at Bob, or for Bob.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Authentication {
    has_logged_in: bool,
    /// When Alice has made each authenticator.
    presented: BTreeMap<i64, i64>,
    accepted: BTreeSet<i64>,
}

impl Monitor<Request, Indication> for Authentication {
    fn indicated(&mut self, _: NodeId, indication: &Indication) -> Result<(), String> {
        let violation = match indication {
            Indication::LogsIn => {
                self.has_logged_in = true;
                return Ok(());
            }
            Indication::Presents { number, minute } => {
                self.presented.insert(*number, *minute);
                return Ok(());
            }
            // The body of a login is not protected: only Alice can notice that it was changed.
            Indication::Issued { client, service, is_login } if client == "alice" => match is_login
            {
                true if !self.has_logged_in => "The KDC lets Alice log in, and she has not tried.",
                false if service != "bob" => {
                    "The KDC grants a ticket that Alice has not asked for."
                }
                _ => return Ok(()),
            },
            Indication::Accepts { client, number, minute } if client == "alice" => {
                match self.presented.get(number) {
                    None => "Bob takes Mallory for Alice.",
                    Some(_) if !self.accepted.insert(*number) => "Bob accepts one request twice.",
                    Some(made) if 60 * (minute - made) > MAX_SKEW => "Bob accepts a stale request.",
                    Some(_) => return Ok(()),
                }
            }
            Indication::Trusts { number } if !self.accepted.contains(number) => {
                "Alice takes Mallory for Bob."
            }
            _ => return Ok(()),
        };
        Err(violation.into())
    }
}

impl Protocol for Party {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[Invariant { name: "secrecy", holds: secrecy }];

    const MARKS: &'static [Mark<Self>] = &[
        Mark {
            name: "Alice and Bob have authenticated each other",
            seen: |event, party| {
                let is_done = |it: &Alice| it.authenticators > 0 && it.presented.is_none();
                matches!((event, &party.role), (Event::Message(..), Role::Alice(it)) if is_done(it))
            },
        },
        Mark {
            name: "Mallory has a session key of her own",
            seen: |_, party| matches!(&party.role, Role::Mallory(it) if it.keys.len() > 1),
        },
    ];
}

/// Checks that Mallory knows no long-term key but hers, and no session key that Alice uses.
fn secrecy(parties: &[&Party]) -> Result<(), String> {
    let roles = Vec::from_iter(parties.iter().map(|party| &party.role));
    let [Role::Kdc(centre), Role::Alice(alice), _, Role::Mallory(mallory)] = roles[..] else {
        return Ok(());
    };
    if alice.credentials.iter().any(|it| mallory.keys.contains(&it.key)) {
        return Err("Mallory knows a session key that Alice uses.".into());
    }
    if mallory.keys.len() == 1 {
        return Ok(());
    }
    let Reply::Page(all) = centre.database.query(&Query::List(String::new())) else {
        return Ok(());
    };
    let master = realm::master();
    for (name, principal) in all.iter().filter(|(name, _)| name != "mallory") {
        if master.open(name, &principal.keys).iter().flatten().any(|it| mallory.keys.contains(it)) {
            return Err(format!("Mallory knows the key of {name}."));
        }
    }
    Ok(())
}

impl Exhibit for Party {
    type Family = Standalone<Authentication>;
    type Parameters = Settings;

    const CARD: Card = Card {
        name: "kerberos",
        what: "tickets and authenticators, while an attacker reads, replays and forges messages",
        file: "systems/kerberos/core/src/lab/attacker/mod.rs",
        source: "Needham, Schroeder 1978; RFC 4120; Dolev, Yao 1983",
        nodes: 4,
        sizes: (4, 4),
        ..Card::USUAL
    };
    const GROWING: &'static [&'static str] = &["moves"];
    const PINNED: Pinned = Pinned {
        states: &[state_space!(nodes = 4, settings = "moves=1", states = 7_718)],
        steps: &[
            shortest!(mutant = "no-authenticator", nodes = 4, settings = "moves=1", steps = 10),
            shortest!(mutant = "no-timestamp", nodes = 4, settings = "moves=1", steps = 12),
            shortest!(mutant = "no-replay-cache", nodes = 4, settings = "moves=1", steps = 13),
            shortest!(mutant = "trusts-name", nodes = 4, steps = 5),
            shortest!(mutant = "no-preauthentication", nodes = 4, steps = 2),
            shortest!(mutant = "no-checksum", nodes = 4, settings = "moves=1", steps = 8),
            shortest!(mutant = "trusts-reply", nodes = 4, settings = "moves=1", steps = 6),
        ],
        runs: &[("*", 600)],
        sizes: &[4],
        sound: 10,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Party {
        let role = match node {
            KDC => Role::Kdc(Box::new(Centre::new(Policy::USUAL, lab.mutant))),
            ALICE => Role::Alice(Box::new(Alice::new())),
            BOB => Role::Bob(Recent::default()),
            _ => Role::Mallory(Mallory::new()),
        };
        Party { role, minute: 0, mutant: lab.mutant }
    }

    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { links: Links::FairLoss, ..SystemModel::faultless(lab.nodes) }
    }

    fn requests(_: &Lab<Self>, node: NodeId) -> Vec<Request> {
        match node {
            ALICE => vec![Request::Connect],
            MALLORY => Request::ALL[1..].to_vec(),
            _ => Vec::new(),
        }
    }

    /// Lets Mallory wait rarely, because Alice then has to catch up with the time.
    fn request(_: &Lab<Self>, node: NodeId, _: u64, random: &mut Random) -> Option<Request> {
        let attack = Request::ALL[1 + random.below(Request::ALL.len() as u64 - 1) as usize];
        let attack =
            if attack == Request::Wait && random.chance(2, 3) { Request::Replay } else { attack };
        [(ALICE, Request::Connect), (MALLORY, attack)]
            .into_iter()
            .find(|it| it.0 == node)
            .map(|it| it.1)
    }

    fn within(lab: &Lab<Self>, parties: &[&Self]) -> bool {
        parties.iter().all(|it| !matches!(&it.role, Role::Mallory(it) if it.moves > lab.own.moves))
    }

    /// A message that is lost is, for safety, one that is still in flight.
    fn bounds(_: &Lab<Self>) -> Bounds {
        let network = Network::Reliable { copies: 2 };
        Bounds { network, flushing: Flushing::Eager, ..Bounds::default() }
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(["KDC", "Alice", "Bob", "Mallory"][node.index()].into())
    }

    fn sketch(&self) -> Sketch {
        Sketch::default().badge(match &self.role {
            Role::Alice(alice) => Some(format!("{} tickets", alice.credentials.len())),
            Role::Mallory(mallory) => Some(format!("{} keys", mallory.keys.len())),
            Role::Kdc(_) | Role::Bob(_) => None,
        })
    }

    fn scale() -> Scale {
        Scale { faults: 2 * SECONDS, settle: SECONDS, operations: 120, max_faults: 5 }
    }

    const THEORY_SIZES: &'static [usize] = &[4];

    fn theory(nodes: usize) -> Vec<Measure> {
        super::costs::measures(nodes)
    }
}
