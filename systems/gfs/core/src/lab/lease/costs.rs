//! The costs of a version and of a mutation, and the master's share in a write (§3.1).

use exhibit::Lab;
use exhibit::theory::{Measure, scripted_run};
use simulator::trace::EventKind;

use super::node::{FIRST_SERVER, LeaseNode};
use super::wire::MASTER;

/// The bytes of the measured write. Each is one mutation.
const MUTATIONS: u8 = 4;

/// Measures the first write to a chunk that has a replica at each of the r chunkservers.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let replicas = nodes - FIRST_SERVER;
    let lab = Lab::<LeaseNode>::new(nodes).with(&format!("replicas={replicas}"));
    let trace = scripted_run(&lab.into(), &format!("request n1 #1 write 0..{MUTATIONS}\nsettle\n"));
    let sent = |names: &[&str]| names.iter().map(|name| trace.messages_called(name)).sum::<u64>();
    let at_master = trace.events.iter().map(|event| match event.node {
        Some(MASTER) => {
            event.sends.len() + usize::from(matches!(event.kind, EventKind::Deliver { .. }))
        }
        _ => 0,
    });
    let r = replicas as f64;
    vec![
        Measure::exact(
            nodes,
            "messages per version",
            "r = n-3 replicas; Offer and Taken",
            sent(&["Offer", "Taken"]) as f64,
            ("2r", 2.0 * r),
        ),
        Measure::exact(
            nodes,
            "messages per mutation",
            "r = n-3 replicas; between the client and the primary, and from there to secondaries",
            sent(&["Write", "Apply", "Applied", "Ack"]) as f64 / f64::from(MUTATIONS),
            ("2 + 2(r-1)", 2.0 + 2.0 * (r - 1.0)),
        ),
        // The master takes part in the lease and its version, but in no mutation.
        Measure::exact(
            nodes,
            "messages at the master per write",
            "r = n-3 replicas; sent or received, for four mutations under a new lease",
            at_master.sum::<usize>() as f64,
            ("2 + 2r", 2.0 + 2.0 * r),
        ),
    ]
}
