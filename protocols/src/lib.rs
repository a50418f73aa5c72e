//! All protocols, each as one state machine. Every family is a crate of its own:
//! - [`link`]: perfect links, links that deliver in causal order, and batching.
//! - [`time`]: physical clocks that are synchronized: Cristian, Berkeley, NTP, PTP; and leases.
//! - [`clock`]: logical clocks: Lamport's, hybrid ones, vectors, differential vectors, matrices.
//! - [`detector`]: failure detectors: heartbeats, increasing timeouts, φ accrual, SWIM.
//! - [`broadcast`]: best-effort, reliable and uniform broadcast, in FIFO, causal and total order.
//! - [`gossip`]: broadcast as an epidemic: rumor mongering, anti-entropy with hash trees.
//! - [`graph`]: the minimum spanning tree of Gallager, Humblet and Spira; broadcast over it.
//! - [`snapshot`]: snapshots of the global state: Chandy and Lamport; Lai and Yang; Acharya and
//!   Badrinath. Termination and deadlock, read from a snapshot.
//! - [`termination`]: termination detection: Dijkstra and Scholten; Safra.
//! - [`mutex`]: mutual exclusion by a server, by timestamps (Lamport; Ricart and Agrawala;
//!   Roucairol and Carvalho), by votes (Maekawa), and by a token (a ring; Suzuki and Kasami;
//!   Raymond).
//! - [`deadlock`]: wait-for graphs, and deadlock detection by probes and by diffusion (Chandy,
//!   Misra and Haas), by labels (Mitchell and Merritt), and by a control site (Ho and Ramamoorthy).
//! - [`election`]: the bully algorithm, rings (Chang and Roberts; Hirschberg and Sinclair), and the
//!   eventual leader detector, Ω.
//! - [`consensus`]: agreement on one value: flooding, Paxos, Ben-Or, a rotating coordinator,
//!   Dwork-Lynch-Stockmeyer, the two generals.
//! - [`commit`]: atomic commit of distributed transactions: two-phase, three-phase, Paxos Commit,
//!   votes in total order; sagas.
//! - [`bft`]: one order of commands despite Byzantine nodes: PBFT and HotStuff.
//! - [`byzantine`]: agreement despite Byzantine nodes: Phase King, and the Byzantine generals with
//!   oral and with signed messages; interactive consistency.
//! - [`incentives`]: Byzantine, altruistic and rational nodes: BAR Gossip.
//! - [`register`]: a shared register: ABD, primary-backup, chain replication, CRAQ, leaderless
//!   quorums; distributed shared memory.
//! - [`crdt`]: data that all nodes change without asking: counters, sets, registers, a map, a text;
//!   operational transformation.
//! - [`partition`]: keys on several nodes: consistent hashing and other rules, Chord.
//! - [`order`]: total order of commands: Raft, Zab, Multi-Paxos and its reconfiguration.
//! - [`viewstamped`]: the same order by Viewstamped Replication, with and without a disk.
//! - [`blockchain`]: Nakamoto consensus by proof of work; Casper FFG by proof of stake.
//!
//! Invariant: a change compiles only its family, and those that build on it.
#![no_std]

pub use protocols_bft as bft;
pub use protocols_blockchain as blockchain;
pub use protocols_broadcast as broadcast;
pub use protocols_byzantine as byzantine;
pub use protocols_clock as clock;
pub use protocols_commit as commit;
pub use protocols_consensus as consensus;
pub use protocols_crdt as crdt;
pub use protocols_deadlock as deadlock;
pub use protocols_detector as detector;
pub use protocols_election as election;
pub use protocols_gossip as gossip;
pub use protocols_graph as graph;
pub use protocols_incentives as incentives;
pub use protocols_link as link;
pub use protocols_mutex as mutex;
pub use protocols_order as order;
pub use protocols_partition as partition;
pub use protocols_register as register;
pub use protocols_snapshot as snapshot;
pub use protocols_termination as termination;
pub use protocols_time as time;
pub use protocols_viewstamped as viewstamped;
