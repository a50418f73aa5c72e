//! Protocols of this project as Maelstrom nodes.
//!
//! Each protocol has a `Service`, in a file of its own, which turns the requests of Maelstrom's
//! clients into requests of the protocol, and the protocol's indications into responses. Nodes
//! exchange messages of type `synod`. Maelstrom's network loses messages, so a protocol that
//! assumes perfect links runs on top of this project's own perfect links, whose messages have type
//! `link`.

mod broadcast;
mod event_loop;
mod instance;
mod registers;
mod service;
mod standalone;
mod store;

use std::io::{self, BufRead};
use std::sync::mpsc::{self, Receiver};
use std::thread;

use model::Named;
use protocols::broadcast::batched::Batched;
use protocols::broadcast::causal::Causal;
use protocols::broadcast::eager::Eager;
use protocols::broadcast::majority::Majority;

use crate::{Message, Workload};
use broadcast::{BroadcastService, Update};
use registers::RegisterService;
use service::Identity;
use standalone::StandaloneService;
use store::StoreService;

/// A protocol that can be a node.
#[derive(Clone, Copy)]
pub struct Protocol {
    /// Its name in the lab.
    pub name: &'static str,
    /// What it does for clients, as a phrase.
    pub description: &'static str,
    /// The workloads that it serves.
    pub workloads: &'static [Workload],
    run: fn(&Message, Identity, &Receiver<Message>) -> io::Result<()>,
}

/// The workloads that a node serves without communication.
const STANDALONE: &[Workload] = &[Workload::Echo, Workload::UniqueIds];

/// The workloads that a broadcast serves.
const BROADCAST: &[Workload] = &[
    Workload::Echo,
    Workload::UniqueIds,
    Workload::Broadcast,
    Workload::GSet,
    Workload::GCounter,
    Workload::PnCounter,
    Workload::TxnRwRegister,
];

/// The workloads that registers serve; of lin-kv, reads and writes.
const REGISTERS: &[Workload] = &[Workload::Echo, Workload::UniqueIds, Workload::LinKv];

/// All protocols that can be nodes.
pub static PROTOCOLS: &[Protocol] = &[
    Protocol {
        name: "store",
        description: "the served store: an etcd machine on Raft; linearizable while a majority is \
                      connected",
        workloads: Workload::ALL,
        run: event_loop::run::<StoreService>,
    },
    Protocol {
        name: "abd",
        description: "an atomic register per key, replicated on a majority; no compare-and-set \
                      (error 10)",
        workloads: REGISTERS,
        run: event_loop::run::<RegisterService>,
    },
    Protocol {
        name: "eager-broadcast",
        description: "each node responds from what it has delivered; transactions are \
                      read-committed",
        workloads: BROADCAST,
        run: event_loop::run::<BroadcastService<Eager<Update>>>,
    },
    Protocol {
        name: "uniform-broadcast",
        description: "like eager-broadcast, but additions are acknowledged by a majority",
        workloads: BROADCAST,
        run: event_loop::run::<BroadcastService<Majority<Update>>>,
    },
    Protocol {
        name: "causal-broadcast",
        description: "like eager-broadcast, but deliveries respect causality",
        workloads: BROADCAST,
        run: event_loop::run::<BroadcastService<Causal<Update>>>,
    },
    Protocol {
        name: "batched-broadcast",
        description: "like eager-broadcast, but in batches through one node: fewer messages, more \
                      latency",
        workloads: BROADCAST,
        run: event_loop::run::<BroadcastService<Batched<Update>>>,
    },
    Protocol {
        name: "standalone",
        description: "nodes that never communicate",
        workloads: STANDALONE,
        run: event_loop::run::<StandaloneService>,
    },
];

/// Returns the protocol with this name.
///
/// # Errors
/// No protocol has this name; the text lists all names.
pub fn find(name: &str) -> Result<&'static Protocol, String> {
    PROTOCOLS.iter().find(|protocol| protocol.name == name).ok_or_else(|| {
        let names: Vec<&str> = PROTOCOLS.iter().map(|protocol| protocol.name).collect();
        format!("{name:?} cannot be a Maelstrom node; choose one of {}", names.join(", "))
    })
}

impl Protocol {
    /// Runs a node of this protocol on standard input and output, until the input ends.
    /// `is_counter` says whether clients add to a counter or to a set, which Maelstrom's messages
    /// do not show.
    ///
    /// # Errors
    /// Standard output is closed, or the first message is not `init`.
    pub fn run(&self, is_counter: bool) -> io::Result<()> {
        let (sender, inputs) = mpsc::channel();
        thread::spawn(move || {
            for line in io::stdin().lock().lines().map_while(Result::ok) {
                match serde_json::from_str::<Message>(&line) {
                    Ok(message) => {
                        if sender.send(message).is_err() {
                            return;
                        }
                    }
                    Err(error) => eprintln!("this line is not a message ({error}): {line}"),
                }
            }
        });
        let Ok(init) = inputs.recv() else {
            return Ok(());
        };
        let identity = Identity::from_init(&init, is_counter).map_err(io::Error::other)?;
        (self.run)(&init, identity, &inputs)
    }

    /// Returns the arguments with which this program is a node of this protocol for a workload.
    pub fn arguments(&self, workload: Workload) -> Vec<String> {
        let mut arguments = vec!["maelstrom", "node", "--protocol", self.name];
        arguments.extend(workload.is_counter().then_some("--counter"));
        arguments.into_iter().map(str::to_string).collect()
    }

    /// Returns whether the protocol serves a workload.
    pub fn serves(&self, workload: Workload) -> bool {
        self.workloads.contains(&workload)
    }
}
