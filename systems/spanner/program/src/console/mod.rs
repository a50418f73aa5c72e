//! The parts of the console that only Spanner has.

pub mod database;
pub mod ranges;
pub mod visibility;

use std::time::Duration;

use node::Handle;
use node::admin::Measure::{Replicated, Sum};
use node::admin::{Alert, Finding, Inspection, Profile, Severity};
use spanner::{Call, Reply, StoredNode};

/// The wait for a lock from which an operator should look at its holder.
const LONG_WAIT: Duration = Duration::from_secs(5);

/// The figures and the troubles of Spanner. The counters begin with each node's start.
pub const PROFILE: Profile = Profile::new(
    &[
        ("Commits", Sum("commits")),
        ("Aborts", Sum("aborts")),
        ("Waits for locks", Sum("lock_waits")),
        ("Ranges", Replicated("ranges")),
        ("All replicas", Sum("range_bytes")),
    ],
    &[
        Alert::new(
            Sum("ranges_short"),
            Severity::Warning,
            "Replicas of ranges that lack a live replica or a leader: {count}.",
            "They may not survive another failure. Stop no node until every member is up:",
            "{program} members {peers}",
        ),
        Alert::new(
            Sum("damaged_files"),
            Severity::Warning,
            "Damaged data files on {nodes}: {count}.",
            "Other replicas repair them. Stop no node meanwhile, and check that disk:",
            "dmesg --level=err",
        ),
    ],
)
.counting("Statements");

/// Returns the search for long waits in the ranges that this node leads.
pub fn inspection(node: Handle<StoredNode>) -> Inspection {
    Box::new(move || {
        let node = node.clone();
        Box::pin(async move {
            match node.call(Call::Overview, 0).await {
                Ok(Reply::Overview(it)) if it.waits.iter().any(|wait| wait.time >= LONG_WAIT) => {
                    vec![long_wait()]
                }
                _ => Vec::new(),
            }
        })
    })
}

fn long_wait() -> Finding {
    let query = "SELECT pid, pg_blocking_pids(pid), query FROM pg_stat_activity \
        WHERE wait_event_type = 'Lock';";
    Finding::new(Severity::Warning, "A statement has waited more than 5 s for a lock.")
        .suggest("Find its blocker, and let that commit or end it:", query)
        .link("database")
}
