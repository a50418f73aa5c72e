//! Reports to a leaderless process which commands clients use although they are not atomic.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dynamo::connection::Hazard;
use dynamo::node::Call;
use node::Handle;

use crate::disk::RingNode;
use crate::redis::mailbox::lock;

/// The time for which uses are collected, so that a busy client causes few calls.
const DELAY: Duration = Duration::from_millis(100);

/// The uses that the process does not know yet.
#[derive(Default)]
pub struct Hazards(Arc<Mutex<BTreeMap<Hazard, u64>>>);

impl Hazards {
    pub fn count(&self, hazard: Hazard, node: &Handle<RingNode>) {
        let mut uses = lock(&self.0);
        if uses.is_empty() {
            tokio::spawn(node::housekeeping(report(self.0.clone(), node.clone())));
        }
        *uses.entry(hazard).or_default() += 1;
    }
}

async fn report(uses: Arc<Mutex<BTreeMap<Hazard, u64>>>, node: Handle<RingNode>) {
    tokio::time::sleep(DELAY).await;
    let uses = std::mem::take(&mut *lock(&uses));
    // An overloaded node misses these uses, and warns at a later one.
    _ = node.call(Call::Hazards(uses.into_iter().collect()), 0).await;
}
