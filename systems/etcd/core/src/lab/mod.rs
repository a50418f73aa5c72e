//! The store in the lab.
//!
//! The simulations and the checker have these gaps:
//!
//! - The queues, flow control and timeouts of watches and locks are not simulated, nor are tokens.
//! - Simulated runs that both repair logs and change the members check only safety.
//! - `store-members` has no damaged logs, moved members, restored or forced clusters, or
//!   authentication. Its operator wipes at most as many nodes as the cluster tolerates, and waits
//!   until every founder has been ready.
//! - etcd's state machine and leader leases have too many states for the checker. There, no request
//!   meets a leader change, no node restarts from a checkpoint, and no disk is lost.

mod services;
mod store;
mod watches;

use exhibit::{Entry, Exhibit, exhibit};
use protocols_bft::{HotStuff, Pbft};
use protocols_order::multi_paxos::MultiPaxos;
use protocols_order::zab::Zab;
use protocols_viewstamped::Viewstamped;
use replica::lab::servers::{Application, Server};

use self::services::ServiceNode;
pub use self::store::{Compared, Grammar, Reference, ServedStore, Store, served_store};
use self::store::{Ordered, StoreOver, StoreServers};

/// Returns the entries of this crate.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const {
        &[
            exhibit::<Store>().with_companions(&[StoreServers::CARD.name]),
            exhibit::<Server<StoreServers>>(),
            exhibit::<StoreOver<MultiPaxos<Ordered>>>(),
            exhibit::<StoreOver<Zab<Ordered>>>(),
            exhibit::<StoreOver<Viewstamped<Ordered>>>(),
            exhibit::<StoreOver<Pbft<Ordered>>>(),
            exhibit::<StoreOver<HotStuff<Ordered>>>(),
            exhibit::<watches::Watched>().with_companions(&[ServiceNode::CARD.name]),
            exhibit::<ServiceNode>(),
        ]
    }
}
