//! Sessions: how one begins, and how its locks are released when it ends.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::draft::Draft;
use super::keys::{self, Content};
use super::rows::{Key, Select, Value};
use crate::instance::Health;

/// The ID of the check that says whether an agent is alive.
pub const LIVENESS: &str = "serfHealth";

/// The longest lock delay. It is Consul's, and a longer one counts as this one.
const MAX_DELAY: Duration = Duration::from_secs(60);

/// The entries that one commit releases.
pub(super) const BATCH: usize = 40;

/// The bytes after which such a commit is full. With one more value of 512 KiB, it stays below the
/// store's limit of 1.5 MiB.
const FULL_BYTES: usize = 256 << 10;

/// The holder of locks. The store has it as JSON, so its names are a format.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
pub struct Session {
    /// Its name for people.
    pub name: String,
    /// The node whose checks it depends on.
    pub node: String,
    /// Whether that node is external. Otherwise it is an agent.
    pub is_external: bool,
    /// The checks of the node. The session ends when one is critical or removed.
    pub node_checks: Vec<String>,
    /// The checks of the node's instances, which have the same effect.
    pub service_checks: Vec<String>,
    /// The time for which its entries cannot be locked after its end.
    pub lock_delay: Duration,
    /// Whether its end deletes its entries. Otherwise it releases them.
    pub deletes: bool,
    /// The time within which it must be renewed, and that time as the client has written it.
    pub ttl: Option<(Duration, String)>,
    /// The lease that the store has granted for that time.
    pub lease: Option<u64>,
}

impl Session {
    /// Iterates over the IDs of its checks.
    pub fn checks(&self) -> impl Iterator<Item = &str> {
        self.node_checks.iter().chain(&self.service_checks).map(String::as_str)
    }

    /// Returns the time for which it outlives its last renewal: twice its TTL, as in Consul.
    /// Clients such as Patroni ask for half of the time that they count on.
    pub(super) fn lifetime(&self) -> Option<Duration> {
        self.ttl.as_ref().map(|(ttl, _)| *ttl * 2)
    }

    /// Checks that all its checks exist and none is critical, given the result of each ID.
    pub(crate) fn check(&self, health: impl Fn(&str) -> Option<Health>) -> Result<(), String> {
        self.checks().try_for_each(|id| match health(id) {
            None => Err(format!("Missing check '{id}' registration")),
            Some(Health::Critical) => Err(format!("Check '{id}' is in critical state")),
            Some(_) => Ok(()),
        })
    }
}

pub(super) fn create(draft: &mut Draft, id: &str, session: Session) {
    // The agent that serves the request has found the node alive, so a suspicion is outdated.
    if session.checks().any(|check| check == LIVENESS) {
        draft.delete(Key::Suspect(&session.node).alone());
    }
    draft.put_leased(Key::Alive(id), Value::Mark, session.lease);
    draft.put(Key::Session(id), Value::Session(Box::new(session)));
}

/// Returns a session with its revision, even if it has ended.
pub(super) fn get(draft: &mut Draft, id: &str) -> Option<(u64, Session)> {
    let row = draft.get(Key::Session(id))?;
    let Value::Session(session) = row.value else { return None };
    Some((row.revision, *session))
}

/// Ends a session, and releases up to `batch` of its entries. Returns whether none is left.
pub(super) fn end(draft: &mut Draft, id: &str, has_delay: bool, batch: usize) -> bool {
    let span = Key::Held { session: id, entry: "" }.tree();
    let held = draft.scan(Select { span, limit: Some(batch), has_values: false });
    let Some((_, session)) = get(draft, id) else { return true };
    draft.delete(Key::Alive(id).alone());
    let mut bytes = 0;
    for row in &held {
        let Some(mark @ Key::Held { entry: key, .. }) = Key::parse(&row.key) else { continue };
        if bytes >= FULL_BYTES {
            return false;
        }
        draft.delete(mark.alone());
        let entry = keys::get(draft, key).filter(|it| it.content.session.as_deref() == Some(id));
        let Some(entry) = entry else { continue };
        if has_delay && !session.lock_delay.is_zero() {
            draft.put(Key::Delay(key), Value::Delay(session.lock_delay.min(MAX_DELAY)));
        }
        if session.deletes {
            keys::delete(draft, &entry);
        } else {
            let released = Content { session: None, ..entry.content.clone() };
            bytes += released.value.len();
            keys::put(draft, key, Some(entry), released);
        }
    }
    let is_complete = held.len() < batch;
    if is_complete {
        draft.delete(Key::Session(id).alone());
    }
    is_complete
}
