//! The sessions of a node, by the keys that cancel their statements.

use std::collections::BTreeMap;
use std::sync::Mutex;

use model::NodeId;
use node::request_queue::lock;
use spanner_sql::Canceller;

use crate::protocol::CancelKey;
use crate::scram::random;

/// The bits of a session's number that count on its node: enough for the most that `--max-clients`
/// allows. The eleven bits above them are the lowest of the node's number.
const COUNTER_BITS: u32 = 20;

/// The open sessions.
pub struct Sessions {
    me: NodeId,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    counter: i32,
    open: BTreeMap<i32, (i32, Option<Canceller>)>,
}

/// The entry of a session. Dropping it removes the entry.
pub struct Registration<'a> {
    pub key: CancelKey,
    sessions: &'a Sessions,
}

impl Sessions {
    /// Returns the sessions of a node that starts.
    pub fn new(me: NodeId) -> Sessions {
        Sessions { me, state: Mutex::default() }
    }

    /// Returns a new key.
    pub fn register(&self) -> Registration<'_> {
        let State { counter, open } = &mut *lock(&self.state);
        let mut numbers = std::iter::repeat_with(|| {
            *counter = *counter % ((1 << COUNTER_BITS) - 1) + 1;
            prefix(self.me) << COUNTER_BITS | *counter
        });
        let session = numbers.find(|it| !open.contains_key(it)).expect("The numbers have no end.");
        let key = CancelKey { session, secret: i32::from_ne_bytes(random()) };
        open.insert(session, (key.secret, None));
        Registration { key, sessions: self }
    }

    /// Cancels the running statement of the session with this key, if there is one.
    pub fn cancel(&self, key: CancelKey) {
        if let Some((secret, Some(canceller))) = lock(&self.state).open.get(&key.session)
            && *secret == key.secret
        {
            canceller.cancel();
        }
    }
}

impl Registration<'_> {
    /// Sets what the key cancels.
    pub fn attach(&mut self, canceller: Canceller) {
        let entry = (self.key.secret, Some(canceller));
        lock(&self.sessions.state).open.insert(self.key.session, entry);
    }
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        lock(&self.sessions.state).open.remove(&self.key.session);
    }
}

/// Returns whether a member may have given out this key.
pub fn may_own(member: NodeId, key: CancelKey) -> bool {
    key.session >> COUNTER_BITS == prefix(member)
}

fn prefix(member: NodeId) -> i32 {
    i32::from(member.0) & (i32::MAX >> COUNTER_BITS)
}
