//! Checks a watch stream: each watcher receives exactly the changes that it has asked for.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem;

use super::history::History;
use super::interface::{StreamRequest, View};
use crate::etcd::KeyValue;
use crate::services::{Event, Head, NO_WATCHER, Watch};

/// The client's knowledge of a stream.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct StreamCheck {
    /// The requests to create and cancel watchers, which are answered in order.
    pending: VecDeque<StreamRequest>,
    watchers: BTreeMap<i64, Watcher>,
    assigned_ids: BTreeSet<i64>,
    wants_progress: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Watcher {
    watch: Watch,
    /// The revision at which the client would resume.
    next: i64,
    fragments: Vec<Event>,
    /// Whether a progress interval has ended since its last response.
    is_due: bool,
}

/// The facts against which a response is checked.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    pub history: &'a History,
    /// The state of the stream's node.
    pub view: View,
    pub response_bytes: usize,
}

impl StreamCheck {
    pub fn requested(&mut self, request: &StreamRequest) {
        match request {
            StreamRequest::Create(_) | StreamRequest::Cancel(_) => {
                self.pending.push_back(request.clone());
            }
            StreamRequest::Progress => self.wants_progress = true,
            StreamRequest::Read(_) | StreamRequest::Close => {}
        }
    }

    pub fn check_response(
        &mut self,
        head: &Head,
        events: &[Event],
        facts: Facts<'_>,
    ) -> Result<(), String> {
        let id = head.watcher;
        if head.is_created {
            return self.check_creation(head, facts.view);
        }
        if head.is_canceled {
            return self.check_end(head, facts.view);
        }
        if id == NO_WATCHER {
            if !mem::take(&mut self.wants_progress) {
                return Err("it reports progress that nobody has asked for".into());
            }
            return self.watchers.values_mut().try_for_each(|it| it.reach(head.revision, facts));
        }
        let Some(watcher) = self.watchers.get_mut(&id) else {
            return Err(format!("watcher {id} has a response, but is not open"));
        };
        let Watch { fragment, progress_notify, .. } = watcher.watch;
        if (head.is_fragment && !fragment) || (events.is_empty() && !progress_notify) {
            return Err(format!("watcher {id} has not asked for this kind of response"));
        }
        if avoidable_bytes(events, fragment) >= facts.response_bytes {
            return Err(format!("a response to watcher {id} is too large"));
        }
        watcher.is_due = false;
        watcher.fragments.extend_from_slice(events);
        if head.is_fragment { Ok(()) } else { watcher.reach(head.revision, facts) }
    }

    /// Checks that the node owes nothing to a client that reads.
    pub fn check_idle(&mut self, has_ticked: bool, facts: Facts<'_>) -> Result<(), String> {
        if let Some(request) = self.next_pending() {
            return Err(format!("the client {request}, and gets no response"));
        }
        let revision = facts.view.revision;
        let has_begun = |watcher: &Watcher| watcher.next <= revision + 1;
        if self.wants_progress && self.watchers.values().all(has_begun) {
            return Err("the client asks for progress, and gets no response".into());
        }
        for (id, watcher) in self.watchers.iter_mut().filter(|(_, it)| has_begun(it)) {
            if !watcher.fragments.is_empty() {
                return Err(format!("watcher {id} lacks the last fragment of a response"));
            }
            watcher.reach(revision, facts)?;
            if has_ticked && watcher.is_due && watcher.watch.progress_notify {
                return Err(format!("watcher {id} hears nothing for a whole progress interval"));
            }
            watcher.is_due |= has_ticked;
        }
        Ok(())
    }

    /// Returns the next request that needs a response. The cancellation of an unknown id has none.
    fn next_pending(&mut self) -> Option<StreamRequest> {
        loop {
            match self.pending.pop_front()? {
                StreamRequest::Cancel(id) if !self.watchers.contains_key(&id) => {}
                request => return Some(request),
            }
        }
    }

    fn check_creation(&mut self, head: &Head, view: View) -> Result<(), String> {
        let id = head.watcher;
        let Some(StreamRequest::Create(watch)) = self.next_pending() else {
            return Err(format!("watcher {id} is created out of turn"));
        };
        let is_taken = watch.id.is_some_and(|id| self.watchers.contains_key(&id));
        let is_valid = !is_taken && watch.keys.contains(watch.keys.first());
        match (is_valid, head.is_canceled) {
            (true, false) => {}
            (false, true) => return Ok(()),
            (true, true) => return Err("a valid watcher is refused".into()),
            (false, false) => return Err("an invalid watcher is accepted".into()),
        }
        let is_own_id = match watch.id {
            Some(chosen) => chosen == id,
            None => !self.watchers.contains_key(&id) && self.assigned_ids.insert(id),
        };
        if !is_own_id {
            return Err(format!("a new watcher gets the id {id}, which names another one"));
        }
        if head.revision != view.revision {
            return Err(format!("watcher {id} does not begin at the revision of its node"));
        }
        let next = if watch.start == 0 { head.revision + 1 } else { watch.start };
        self.watchers.insert(id, Watcher { watch, next, fragments: Vec::new(), is_due: false });
        Ok(())
    }

    fn check_end(&mut self, head: &Head, view: View) -> Result<(), String> {
        let id = head.watcher;
        let has_cause = match head.compacted {
            Some(oldest) => {
                oldest == view.compacted
                    && self.watchers.get(&id).is_some_and(|it| it.next < oldest)
            }
            None => self.next_pending() == Some(StreamRequest::Cancel(id)),
        };
        self.watchers.remove(&id);
        if has_cause { Ok(()) } else { Err(format!("watcher {id} ends without a cause")) }
    }
}

impl Watcher {
    /// Checks that the watcher has received all its events up to a revision, and no others.
    fn reach(&mut self, revision: i64, facts: Facts<'_>) -> Result<(), String> {
        let Watcher { watch, next, .. } = &*self;
        let name = || format!("the watcher of {} from revision {next}", watch.keys);
        if !(next - 1..=facts.view.revision).contains(&revision) {
            return Err(format!("{} is told to resume after revision {revision}", name()));
        }
        let mut received = self.fragments.iter();
        for kv in facts.history.changes(*next..=revision) {
            let is_excluded = if kv.version > 0 { !watch.puts } else { !watch.deletes };
            if is_excluded || !watch.keys.contains(&kv.key) {
                continue;
            }
            let Some(event) = received.next().filter(|event| event.kv == *kv) else {
                return Err(format!("{} does not receive {kv} in its place", name()));
            };
            let before = kv.mod_revision - 1;
            let is_created = kv.version == 1;
            let has_previous = watch.prev_kv && !is_created && before >= facts.view.compacted;
            let previous = if has_previous { facts.history.get(&kv.key, before) } else { None };
            if event.previous.as_ref() != previous {
                return Err(format!("{} receives {kv} with a wrong previous pair", name()));
            }
        }
        if let Some(Event { kv, .. }) = received.next() {
            return Err(format!("{} up to {revision} must not receive {kv}", name()));
        }
        self.fragments.clear();
        self.next = revision + 1;
        Ok(())
    }
}

/// Returns the size of a response before the last place at which it could have ended.
fn avoidable_bytes(events: &[Event], has_fragments: bool) -> usize {
    let Some((last, others)) = events.split_last() else { return 0 };
    let is_apart = |it: &&Event| has_fragments || it.kv.mod_revision < last.kv.mod_revision;
    let pairs = others.iter().filter(is_apart).flat_map(|it| it.previous.iter().chain([&it.kv]));
    pairs.map(|kv: &KeyValue| kv.key.len() + kv.value.len()).sum()
}
