//! The invariants that hold across all nodes.

use std::collections::BTreeMap;

use bytes::Bytes;
use groups::Machine;
use model::Invariant;
use spanner_keys::Lock;

use super::audit::{LockedRead, Reign};
use super::decisions::commits_are_kept;
use super::disk::{Drive, are_equal};
use super::entries::forgotten;
use super::rehearsals::rehearse;
use super::server::Server;
use crate::leader::Leader;
use crate::names::{CommitId, TransactionId};
use crate::range::Target;
use crate::spans::{Key, Keys};
use crate::{Node, Range, RangeId};

/// A broken state lasts for many steps, so one tick in this many is enough to find it.
const SAMPLING: u64 = 5;
/// The period in ticks of the checks that read many files. The damage that they find lasts seconds.
const SPARSE_SAMPLING: u64 = 17;
/// The period in ticks of all sampled checks while the servers are at rest, and hardly change.
const RESTING_SAMPLING: u64 = 61;

type Check = fn(&[&Server]) -> Result<(), String>;

pub(super) const ALL: &[Invariant<Server>] = &[
    Invariant { name: "replicas agree", holds: |it| sparse(it, replicas_agree) },
    Invariant { name: "ranges forget nothing", holds: |it| sampled(it, ranges_forget_nothing) },
    Invariant { name: "parts rebuild a state", holds: |it| sparse(it, parts_rebuild_states) },
    Invariant { name: "outcomes agree", holds: |it| sampled(it, outcomes_agree) },
    Invariant { name: "locks exclude", holds: |it| sampled(it, locks_exclude) },
    Invariant { name: "checked inserts hold", holds: checked_inserts_hold },
    Invariant { name: "learners have no clocks", holds: |it| sampled(it, learners_have_no_clocks) },
    Invariant { name: "leaders keep promises", holds: leaders_keep_promises },
    Invariant {
        name: "savepoints keep other locks",
        holds: |it| sampled(it, savepoints_keep_locks),
    },
    Invariant { name: "commits are kept", holds: commits_are_kept },
    Invariant { name: "rehearsals succeed", holds: |it| sampled(it, rehearse) },
];

fn sampled(servers: &[&Server], check: Check) -> Result<(), String> {
    if is_due(servers, SAMPLING) { check(servers) } else { Ok(()) }
}

fn sparse(servers: &[&Server], check: Check) -> Result<(), String> {
    if is_due(servers, SPARSE_SAMPLING) { check(servers) } else { Ok(()) }
}

fn is_due(servers: &[&Server], period: u64) -> bool {
    let ticks: u64 = nodes(servers).map(|node| node.local.now).sum();
    let is_resting = servers.iter().all(|server| server.is_resting);
    ticks.is_multiple_of(if is_resting { RESTING_SAMPLING } else { period })
}

/// Replicas that have applied the same slot have the same state.
fn replicas_agree(servers: &[&Server]) -> Result<(), String> {
    let mut seen = BTreeMap::new();
    for server in servers {
        let Some(node) = &server.node else { continue };
        let me = node.member.id();
        for (id, slot, range) in node.replicas() {
            let own = (range, &server.drive);
            let (other, first) = *seen.entry((id, slot)).or_insert((me, own));
            if other != me && !are_equal(first, own) {
                return Err(format!("{other} and {me} differ in {id} after slot {slot}."));
            }
        }
    }
    Ok(())
}

/// A transfer loses nothing. Those of a run rarely meet a commit in progress.
fn parts_rebuild_states(servers: &[&Server]) -> Result<(), String> {
    for server in servers {
        let Server { drive, deployment, .. } = server;
        for (id, _, _, range) in
            leaders(core::slice::from_ref(server)).filter(|(.., it)| !it.prepared.is_empty())
        {
            let mut copy = Range::default();
            let parts = range.read_parts(deployment.settings.groups.part_bytes, &drive.view());
            parts.map_err(|why| why.to_string())?.iter().for_each(|part| copy.add_part(part));
            if !are_equal((&copy, drive), (range, drive)) {
                return Err(format!("The parts of {id} make another state."));
            }
        }
    }
    Ok(())
}

/// A later state of some keys has all that an earlier one has promised, across splits and merges.
fn ranges_forget_nothing(servers: &[&Server]) -> Result<(), String> {
    let replicas = nodes(servers).flat_map(Node::replicas);
    let states =
        BTreeMap::from_iter(replicas.map(|(id, slot, it)| ((it.head.generation, id, slot), it)));
    for (place @ (_, id, slot), old) in &states {
        for ((_, heir, _), new) in states.range(place..).skip(1) {
            if old.span().overlaps(new.span())
                && let Some(what) = forgotten(old, new)
            {
                return Err(format!("{heir} has lost {what} that {id} had after slot {slot}."));
            }
        }
    }
    Ok(())
}

/// A commit has one outcome everywhere, which no range drops while the gateway may ask for it.
fn outcomes_agree(servers: &[&Server]) -> Result<(), String> {
    let mut open = Vec::new();
    for Node { local, gateway, .. } in nodes(servers) {
        let name = |&sequence| CommitId { gateway: local.me, boot: local.boot, sequence };
        open.extend(gateway.commits.keys().map(name));
    }
    let mut seen = BTreeMap::new();
    for (id, _, range) in nodes(servers).flat_map(Node::replicas) {
        let outcomes = &range.head.outcomes;
        for (commit, at) in &outcomes.recent {
            let is_aborted = || servers.iter().any(|it| it.audit.aborted.contains(commit));
            let mut announced = servers.iter().filter_map(|it| it.audit.announced.get(commit));
            let is_disputed = at.is_some_and(|at| is_aborted() || announced.any(|it| *it != at));
            if *seen.entry(commit).or_insert(at) != at || is_disputed {
                return Err(format!("{id} has another outcome of {commit} than others have."));
            }
        }
        if let Some(commit) = open.iter().find(|it| outcomes.get(**it) != outcomes.recorded(**it)) {
            return Err(format!("{id} takes {commit} for settled, but its gateway still runs it."));
        }
    }
    Ok(())
}

/// No two locks conflict, and every prepared write has one until its outcome is known. With hashed
/// locks, a span that a patient transaction had at an earlier leader may stand for a few keys.
fn locks_exclude(servers: &[&Server]) -> Result<(), String> {
    let has_hashes = nodes(servers).any(|node| node.local.settings.hashed_locks > 0);
    let led = servers.chunks(1).flat_map(|one| leaders(one).map(|it| (it, one[0])));
    for ((id, _, leader, range), Server { drive, audit, .. }) in led {
        let mut held = Vec::new();
        for (name, owner) in leader.locks.owners.iter().filter(|(name, _)| !name.is_gate()) {
            for (target, mode) in &owner.locks {
                if leader.locks.conflicts(target, Lock::Exclusive).all(|it| it != *name) {
                    return Err(format!("A lock of {name} in {id} excludes nobody."));
                }
                if has_hashes && audit.may_stand_for_hashes(id, *name, target) {
                    continue;
                }
                if let Target::Key(key) = target
                    && range.span().contains(key)
                    && leader.locks.hashed.iter().any(|it| {
                        it.owner != *name
                            && !it.owner.is_gate()
                            && it.mode.max(*mode) == Lock::Exclusive
                            && it.may_overlap(target)
                    })
                {
                    return Err(format!("The lock of {name} in {id} conflicts with a hashed one."));
                }
                held.extend(target.to_span().intersect(range.span()).map(|it| (name, it, *mode)));
            }
        }
        for (writer, span, _) in held.iter().filter(|(.., mode)| *mode == Lock::Exclusive) {
            if let Some((other, ..)) =
                held.iter().find(|(name, it, _)| name != writer && it.overlaps(span))
            {
                return Err(format!("The locks of {writer} and {other} conflict in {id}."));
            }
        }
        for (commit, prepared) in &range.prepared {
            let is_safe = leader.locks.owners.get(&prepared.owner.id).is_some_and(|owner| {
                let mut changes = drive.prepared_changes(range, *commit).into_iter();
                owner.promise.as_ref().is_some_and(|promise| promise.at <= prepared.at)
                    && changes.all(|it| holds(leader, prepared.owner.id, &it.key, Lock::Exclusive))
            });
            if !is_safe && !leader.released.contains_key(commit) {
                return Err(format!("The leader of {id} does not protect the prepared {commit}."));
            }
        }
    }
    Ok(())
}

/// A key has no value while an insert waits that has found it without one.
fn checked_inserts_hold(servers: &[&Server]) -> Result<(), String> {
    for server in servers {
        for (id, _, leader, range) in leaders(core::slice::from_ref(server)) {
            let mut keys = leader.checked_inserts().filter(|key| range.span().contains(key));
            let has_value = |key: &Bytes| {
                let state = leader.with_released(range, |it| it.has_key(key));
                server.drive.written_at(&state, key).is_some()
            };
            if let Some(key) = keys.find(has_value) {
                return Err(format!("{id} would insert {}, which has a value.", Key(&key)));
            }
        }
    }
    Ok(())
}

/// A learner may be lost at any time, so the time must not need it.
fn learners_have_no_clocks(servers: &[&Server]) -> Result<(), String> {
    for node in nodes(servers) {
        for (id, member) in node.member.directory().iter().flat_map(|it| it.members()) {
            if member.is_learner && node.registry().clocks.nodes.contains(&id) {
                return Err(format!("The clock of the learner {id} votes."));
            }
        }
    }
    Ok(())
}

/// A leader writes after all reads of its predecessors, and honours the tokens that it accepts.
fn leaders_keep_promises(servers: &[&Server]) -> Result<(), String> {
    let led = servers.chunks(1).flat_map(|one| leaders(one).map(|it| (it, &one[0].drive)));
    for ((id, reign, leader, range), drive) in led {
        let promises = leader.locks.owners.values().filter_map(|it| Some(it.promise.as_ref()?.at));
        let mut times =
            promises.chain(leader.released.values().copied()).chain([range.head.closed]);
        if times.any(|at| leader.floor < at) {
            return Err(format!("{id} may still write before one of its commits."));
        }
        for audit in servers.iter().map(|server| &server.audit) {
            for ((earlier, span), at) in &audit.served {
                if leader.floor < *at && *earlier <= reign && span.overlaps(range.span()) {
                    return Err(format!("{id} may still write at {}, which was read.", at.0));
                }
            }
            if leader.locks.owners.is_empty() {
                continue;
            }
            let mut reads = audit.locked.iter().filter(|read| read.reign <= reign);
            if let Some(LockedRead { owner, key, .. }) =
                reads.find(|it| is_broken(it, servers, leader, range, drive))
            {
                return Err(format!(
                    "{id} vouches for a lock that {owner} has lost on {}.",
                    Key(key)
                ));
            }
        }
    }
    Ok(())
}

fn is_broken(
    read: &LockedRead,
    servers: &[&Server],
    leader: &Leader,
    range: &Range,
    drive: &Drive,
) -> bool {
    let Some(owner) = leader.locks.owners.get(&read.owner) else { return false };
    if owner.token != read.token || !range.span().contains(&read.key) {
        return false;
    }
    let Some(mode) = read.needed_lock(servers) else { return false };
    let excludes_writers = owner.promise.is_none() && !read.owner.is_gate();
    let has_changed = excludes_writers && {
        let state = leader.with_released(range, |it| it.has_key(&read.key));
        drive.written_at(&state, &read.key) != read.written_at
    };
    // The next leader would accept the token too.
    let mut inherited = range.head.inherited.iter().filter(|it| it.token == read.token).peekable();
    let is_handed_over =
        inherited.peek().is_none() || inherited.any(|it| has_lock(&it.locks, &read.key, mode));
    // After an early release, a late copy of a read may lock keys that the entry lacks.
    let is_logged = read.is_late
        || range.prepared.iter().all(|(commit, it)| {
            it.owner.id != read.owner
                || leader.released.contains_key(commit)
                || has_lock(&it.locks, &read.key, mode)
        });
    has_changed || !is_handed_over || !is_logged || !holds(leader, read.owner, &read.key, mode)
}

/// The lock of a call outlasts a late request of any earlier call, and the return to any later
/// savepoint. Each is tried on a copy of the leader.
fn savepoints_keep_locks(servers: &[&Server]) -> Result<(), String> {
    for (id, reign, leader, range) in leaders(servers).filter(|it| !it.2.locks.owners.is_empty()) {
        for read in servers.iter().flat_map(|server| &server.audit.locked) {
            let LockedRead { owner, call, key, token, .. } = read;
            let is_held = read.reign <= reign
                && leader.locks.owners.get(owner).is_some_and(|it| it.token == *token);
            if !is_held || !range.span().contains(key) || !read.is_accepted(servers) {
                continue;
            }
            let Some(mode) = read.needed_lock(servers) else { continue };
            let mut copy = leader.clone();
            copy.locks.downgrade(*owner, 0..*call);
            copy.locks.release_calls(*owner, 0..*call);
            copy.locks.release_calls(*owner, call + 1..u64::MAX);
            if holds(leader, *owner, key, mode) && !holds(&copy, *owner, key, mode) {
                return Err(format!("A savepoint could take {} from {owner} in {id}.", Key(key)));
            }
        }
    }
    Ok(())
}

pub(super) fn holds(leader: &Leader, id: TransactionId, key: &Bytes, mode: Lock) -> bool {
    let mut hashed = leader.locks.hashed.iter().filter(|it| it.owner == id && it.mode >= mode);
    has_lock(&leader.locks.owners[&id].locks, key, mode)
        || hashed.any(|it| it.may_overlap(&Target::Key(key.clone())))
}

fn has_lock(locks: &[(Target, Lock)], key: &[u8], mode: Lock) -> bool {
    locks.iter().filter(|(_, held)| *held >= mode).any(|(target, _)| match target {
        Target::Key(own) => own == key,
        Target::Span(span) => span.contains(key),
    })
}

pub(super) fn nodes<'a>(servers: &[&'a Server]) -> impl Iterator<Item = &'a Node> {
    servers.iter().filter_map(|server| server.node.as_ref())
}

pub(super) fn leaders<'a>(
    servers: &[&'a Server],
) -> impl Iterator<Item = (RangeId, Reign, &'a Leader, &'a Range)> {
    nodes(servers).flat_map(|node| {
        node.leaders.iter().map(|(id, leader)| {
            let group = node.groups.get(*id).expect("A leader has a replica.");
            (*id, (group.machine().head.generation, group.last().0), leader, group.machine())
        })
    })
}
