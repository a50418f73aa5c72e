//! Compares what the server reads from the machine beside replies: the events of watches, the next
//! command of the machine itself, permissions, and the parts of the state for other nodes.

use std::collections::BTreeSet;

use bytes::Bytes;
use replica::Machine;

use super::reference::Reference;
use super::validity;
use crate::etcd::{
    COMPACTED_AT_ONCE, Command, Compact, DeleteRange, Etcd, KeyValue, Keys, LeaseCommand, Put,
    Query, ROOT, Range, Reply, Txn, nested_limit,
};

/// The size of the parts in which the lab transfers a state. The usual size would hold everything.
pub const PART_SIZE: usize = 64;

/// A time at which all kept replies have expired, in milliseconds.
const FAR_FUTURE: u64 = 1 << 50;

/// The names of users whose permissions are compared.
const USERS: [&str; 3] = [ROOT, "ann", "bob"];

/// The number of revisions before the current one from which a watch may begin.
const WATCHED_REVISIONS: usize = 5;

/// Compares the machine with the reference after the command with this number.
///
/// # Panics
/// They differ.
pub fn compare(etcd: &Etcd, reference: &Reference, command: &Command, number: usize) {
    assert_eq!(command.check(), validity::check(command), "The check of {command} is wrong.");
    let due = etcd.due().map(|(at, _)| at as i64);
    let expected = if etcd.is_compacting() { Some(0) } else { reference.next_expiry() };
    assert_eq!(due, expected, "The time of the next expiry is wrong.");
    let after = reference.revision() - (number % WATCHED_REVISIONS) as i64;
    compare_changes(etcd, reference, after.max(1));
    compare_users(etcd, reference, command);
    if let Command::Txn(txn) = command {
        check_low_limit(txn);
    }
    let directory = etcd.directory().expect("The machine has a directory.");
    assert!(reference.members.equal(directory), "The members differ after {command}.");
}

/// Checks a transaction as a server does that has a lower limit for its clients. The machine's own
/// limit is too high for a run to reach it.
fn check_low_limit(txn: &Txn) {
    const LIMIT: usize = 1;
    let lengths = [txn.compare.len(), txn.success.len(), txn.failure.len()];
    let is_accepted = nested_limit(LIMIT, lengths[0], lengths[1], lengths[2]).is_ok();
    let fits = lengths.iter().all(|length| *length <= LIMIT);
    assert_eq!(is_accepted, fits, "The limit of operations is checked wrongly.");
}

/// Checks that a range without options is linearizable, and returns all current pairs in full.
///
/// # Panics
/// It does not.
pub fn check_plain_range(etcd: &Etcd, reference: &Reference) {
    let query = Query::Range(Range::new(Keys::From("\0".into())));
    let expected = reference.live(&Keys::all(), reference.revision());
    let is_right = matches!(etcd.query(&query), Reply::Range(reply) if reply.kvs == expected);
    assert!(is_right && !query.serializable(), "A range without options is wrong.");
}

/// Compares the events of a watch that begins after a revision.
fn compare_changes(etcd: &Etcd, reference: &Reference, after: i64) {
    let until = reference.revision();
    let is_compacted = after + 1 < reference.compacted();
    let changes = match etcd.changes(after, until) {
        Ok(changes) if !is_compacted => changes.collect::<Vec<KeyValue>>(),
        result => {
            let is_refused = result.is_err();
            assert!(is_refused && is_compacted, "The changes after revision {after} are wrong.");
            return;
        }
    };
    let changed = changes.iter().map(|kv| kv.mod_revision);
    assert!(changed.is_sorted(), "The changes after revision {after} are not in order.");
    let earlier = changes.iter().filter(|kv| after < kv.mod_revision && kv.mod_revision < until);
    let is_bounded = etcd.changes(after, until - 1).is_ok_and(|found| found.eq(earlier.cloned()));
    assert!(is_bounded, "The changes between revisions {after} and {until} are wrong.");
    assert_eq!(changes, reference.events(after), "A watch sees wrong changes after {after}.");
    for kv in &changes {
        let (key, revision) = (&kv.key, kv.mod_revision);
        let previous = reference.previous(key, revision);
        assert_eq!(etcd.previous(key, revision), previous, "The pair before {kv} is wrong.");
    }
}

/// Compares the users, and what they may do.
fn compare_users(etcd: &Etcd, reference: &Reference, command: &Command) {
    let (auth, users) = (etcd.auth(), &reference.users);
    assert!(users.equal(auth), "The users or roles differ after {command}.");
    if auth.users.is_empty() {
        return;
    }
    for user in USERS {
        let is_permitted = auth.check_command(user, command).is_ok();
        let expected = users.may_change(user, command);
        assert_eq!(is_permitted, expected, "Whether {user} may do this is wrong: {command}.");
        if let Command::Txn(txn) = command {
            let query = Query::Txn(txn.clone());
            let is_permitted = auth.check_query(user, &query).is_ok();
            let expected = users.may_read(user, &query);
            assert_eq!(is_permitted, expected, "Whether {user} may ask this is wrong: {query}.");
        }
        let sees_all = etcd.check_all_leases(user).is_ok();
        let may_read = |key| users.may_use(user, &Keys::One(key), false);
        let expected = reference.leased_keys().all(may_read);
        assert_eq!(sees_all, expected, "Whether {user} may see all leases is wrong.");
    }
}

/// Checks that the parts of the state make the same state again, and that a part which is full
/// after one item has no more.
///
/// # Panics
/// The parts are wrong.
pub fn check_parts(etcd: &Etcd, reference: &Reference) {
    let (copy, parts) = copy_by_items(etcd);
    assert!(copy == *etcd, "A node that receives this state has another one.");
    let changes = etcd.changes(etcd.compacted().max(1) - 1, etcd.revision());
    // A key has one version for each revision, however many events it has there.
    let changes = changes.into_iter().flatten().map(|kv| (kv.mod_revision, kv.key));
    let changes = BTreeSet::from_iter(changes).len();
    let versions = reference.count(&Keys::all()).max(changes);
    let items = versions + changes + reference.leases().count();
    assert!(parts >= items, "A state with {items} items or more has only {parts} parts.");
    assert!(etcd.size() >= items as u64, "The size of the state is too small.");
}

/// Checks that a compaction releases memory: after all other keys and all leases are deleted, and
/// all replies have expired, only one version and one change of the last key are left.
///
/// # Panics
/// More is left.
pub fn check_release(etcd: &Etcd, reference: &Reference) {
    if etcd.steps().per_write == 0 {
        return; // Only further changes would complete the compaction.
    }
    let delete = |keys| Command::DeleteRange(DeleteRange { keys, prev_kv: false });
    let revocations = reference.leases().map(|id| Command::Lease(LeaseCommand::Revoke { id }));
    let put = Command::Put(Put::new("last".into(), Bytes::new()));
    // A command with an idempotency key removes expired replies, even if it is refused.
    let mut etcd = etcd.clone();
    for _ in 0..reference.kept_replies() {
        let command = Command::Compact(Compact { revision: i64::MAX }).into();
        etcd.apply(Command::Once { key: "last".into(), command }, FAR_FUTURE);
    }
    for command in revocations.chain([delete(Keys::From("\0".into())), put]) {
        etcd.apply(command, 0);
    }
    etcd.apply(Command::Compact(Compact { revision: etcd.revision() }), 0);
    // Small steps leave the rest of the compaction to later writes.
    let mut size = u64::MAX;
    while etcd.steps().at_once < COMPACTED_AT_ONCE && etcd.size() < size {
        size = etcd.size();
        etcd.apply(delete(Keys::One("missing".into())), 0);
    }
    assert_eq!(copy_by_items(&etcd).1, 2, "A compaction leaves items that nobody can read.");
}

/// Transfers a state in parts of one item. Returns the copy and the number of parts.
fn copy_by_items(etcd: &Etcd) -> (Etcd, usize) {
    let (mut copy, mut places) = (Etcd::default(), BTreeSet::new());
    let mut place = Some(Bytes::new());
    while let Some(from) = place {
        let (part, next) = etcd.part_of_size(&from, 1);
        assert!(places.insert(from), "The parts of the state repeat.");
        copy.add_part(part);
        place = next;
    }
    (copy, places.len())
}
