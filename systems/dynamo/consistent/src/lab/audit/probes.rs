//! Asks a store what clients and leaders ask only now and then, at the moments that matter.

use std::collections::BTreeSet;

use bytes::Bytes;
use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, type_name};
use dynamo_types::eviction::{Criterion, Policy};
use model::{NodeId, Random};
use replica::Machine;

use super::specification::{Key, Specification};
use super::{adopt_error, compare, replies_of, text};
use crate::keyspace::Search;
use crate::lab::commands::action;
use crate::lab::engine;
use crate::{Action, Answer, Batch, Command, Notifications, Outcome, Query, Store, Watch};

/// The reads whose replies change only when a key or a field expires. K is a key.
const READS: &[&str] = &[
    "exists K",
    "mget K missing",
    "hlen K",
    "watch K",
    "dbsize",
    "keys *",
    "scan 0 count 1000",
    "randomkey",
    "ping",
];

/// The keys up to which a sample for an eviction has them all.
const SAMPLED_KEYS: usize = 64;

/// The size of the data up to which it is turned into objects, which takes long.
const CONVERTED_BYTES: u64 = 8 << 10;

/// The milliseconds in the queue after which a script does not run.
const MAX_DELAY: u64 = 7_000;

/// Runs some probes. They change nothing.
pub fn run(store: &Store, expected: &mut Specification, random: &mut Random) -> Result<(), String> {
    check_tombstones(store, expected)?;
    check_sweep(store, expected)?;
    let keys = Vec::from_iter(expected.keys.keys().filter(|key| key.0 < DATABASES));
    let key = match expected.next_deadline() {
        Some((_, key)) if random.chance(1, 2) => key.clone(),
        _ if keys.is_empty() => return Ok(()),
        _ => keys[random.below(keys.len() as u64) as usize].clone(),
    };
    check_read(store, expected, &key, random)?;
    match random.below(8) {
        0 => check_scan(store, expected, &key),
        1 => check_victims(store, expected, random),
        2 => check_census(store, expected),
        3 => check_delay(store),
        _ => Ok(()),
    }
}

/// Checks that `WATCH` of a missing key would notice its last write.
fn check_tombstones(store: &Store, expected: &Specification) -> Result<(), String> {
    for (key, write) in expected.last_writes.iter().filter(|(key, _)| expected.get(key).is_none()) {
        let watch = Watch::new(key.0, key.1.bytes.clone(), 0, write - 1);
        if !store.keyspace().has_changed(&watch) {
            return Err(format!("a watch misses the last write of {:?}", key.1.bytes));
        }
    }
    Ok(())
}

fn check_sweep(store: &Store, expected: &Specification) -> Result<(), String> {
    let first = match expected.position() {
        Some(_) => expected.keys.values().filter_map(|slot| slot.value.expiry()).min(),
        None => expected.keys.keys().filter_map(|key| expected.deadline(key)).min(),
    };
    let Some(first) = first else { return Ok(()) };
    let needs = [first, first + 1].map(|now| store.needs_sweep(now));
    compare("needs for a sweep", &needs, &[false, true])
}

/// Checks that a read outside the log has the replies of the log, whatever its clock shows.
fn check_read(
    store: &Store,
    expected: &mut Specification,
    key: &Key,
    random: &mut Random,
) -> Result<(), String> {
    let logged = expected.clock.now;
    let last = expected.deadline(key).unwrap_or(logged);
    let now = [0, last, last + 1][random.below(3) as usize];
    let line = READS[random.below(READS.len() as u64) as usize].replace('K', text(&key.1.bytes));
    let mut batch = Batch::new(key.0, vec![action(&line)]);
    let refusal = expected.refusal_of_follower(&batch);
    let mut must_doubt = batch.commands().any(|it| !expected.missed_keys(key.0, it).is_empty());
    if let Some(slot) = expected.get(key)
        && line == "ping"
    {
        let since = expected.clock.writes;
        batch.is_transaction = true;
        batch.watches.push(Watch::new(key.0, key.1.bytes.clone(), slot.version, since));
        must_doubt = expected.deadline(key).is_some_and(|last| last < now);
    }
    let action = batch.actions[0].clone();
    let outcome = match store.query(&Query { batch, now, seed: random.below(u64::MAX) }) {
        Answer::Outcome(outcome) => outcome,
        _ if must_doubt || now > logged => return Ok(()),
        // Fields outlast their times while the cluster follows a Redis, and until the next entry.
        _ if expected.keys.values().any(|it| it.value.has_expired_field(logged)) => return Ok(()),
        answer => return Err(format!("the read {line} is {answer} without a reason")),
    };
    if let (Some(refusal), Outcome::Aborted(actual)) = (&refusal, &outcome) {
        return compare("refusals", actual, &adopt_error(refusal.clone(), Some(actual)));
    }
    if must_doubt || refusal.is_some() {
        return Err(format!("the read {line} at {now} gets a reply without the log"));
    }
    let reply = match &action {
        Action::Command(words) => {
            expected.run(&mut key.0.clone(), words, replies_of(Some(&outcome)).first())
        }
        _ => expected.version(key.0, &key.1.bytes),
    };
    let done = Outcome::Done { replies: vec![reply], writes: expected.clock.writes };
    compare(&format!("outcomes of {line} at {now}"), &outcome, &done)
}

/// Checks that small pages of `SCAN` have each key of a type once.
fn check_scan(store: &Store, expected: &Specification, key: &Key) -> Result<(), String> {
    let kind_of = |key: &Key| expected.keys[key].value.kind(expected.clock.now);
    let Some(kind) = kind_of(key) else { return Ok(()) };
    let mut cursor = "0".to_owned();
    let mut found = Vec::new();
    for _ in 0..expected.keys.len() {
        let line = format!("scan {cursor} count 2 type {}", type_name(Some(kind)));
        let query = Query { batch: Batch::new(key.0, vec![action(&line)]), now: 0, seed: 0 };
        let Answer::Outcome(outcome) = store.query(&query) else { return Ok(()) };
        let [Reply::Array(page)] = replies_of(Some(&outcome)) else { return Ok(()) };
        let [Reply::Bulk(next), Reply::Array(names)] = &page[..] else { break };
        found.extend(names.iter().cloned());
        cursor = text(next).to_owned();
        if cursor == "0" {
            break;
        }
    }
    let all = expected.keys.keys().filter(|it| it.0 == key.0 && kind_of(it) == Some(kind));
    let all = Reply::bulks(Vec::<Bytes>::from_iter(all.map(|key| key.1.bytes.clone())));
    compare("keys of a scan", &Reply::Array(found), &all)
}

/// Checks that the first victims are the keys of least merit that a policy allows.
fn check_victims(
    store: &Store,
    expected: &Specification,
    random: &mut Random,
) -> Result<(), String> {
    let (_, policy) = Policy::ALL[1 + random.below(Policy::ALL.len() as u64 - 1) as usize];
    let now = expected.clock.now;
    let mut candidates = Vec::new();
    for ((database, name), slot) in expected.keys.iter().filter(|(key, _)| key.0 < DATABASES) {
        let expiry = slot.value.expiry();
        if expiry.is_some() || matches!(policy, Policy::AllKeys(_)) {
            let merit = policy.merit(name.hash, slot.usage, expiry, now);
            candidates.push((merit, (*database, name.hash), slot.version));
        }
    }
    let keyspace = store.keyspace();
    compare("evictable keys", &keyspace.count_evictable(policy), &candidates.len())?;
    if candidates.len() > SAMPLED_KEYS && policy != Policy::Volatile(Criterion::Expiry) {
        return Ok(());
    }
    candidates.sort_unstable();
    let mut doomed = BTreeSet::new();
    for (_, place, version) in candidates.into_iter().take(2) {
        let search = Search { policy, excess: 1, doomed: &doomed, now, random: Random::new(now) };
        let victims = keyspace.choose_victims(search, |_| false);
        let victims = Vec::from_iter(victims.iter().map(|it| (it.place, it.version)));
        compare("victims", &victims, &vec![(place, version)])?;
        doomed.insert(place);
    }
    Ok(())
}

fn check_census(store: &Store, expected: &Specification) -> Result<(), String> {
    let mut counts = vec![(0, 0); DATABASES.into()];
    for ((database, _), slot) in expected.keys.iter().filter(|(key, _)| key.0 < DATABASES) {
        let (keys, expiring) = &mut counts[usize::from(*database)];
        *keys += 1;
        *expiring += u64::from(slot.value.expiry().is_some());
    }
    let census = store.census();
    compare("censuses", &census.databases, &counts)?;
    let shown = Notifications::parse(census.notifications.to_string().as_bytes());
    compare("settings", &shown, &Ok(census.notifications))?;
    let is_loading = expected.position().is_some_and(|it| it.starts_with("loading"));
    compare("refusals of a snapshot", &store.check_loaded().is_err(), &is_loading)?;
    if store.data_bytes() < CONVERTED_BYTES {
        compare("numbers of objects", &store.keys().count(), &expected.keys.len())?;
    }
    let listed = store.values().map(|(database, name, _)| (database, name));
    let all = expected.keys.keys().map(|(database, name)| (*database, name.bytes.clone()));
    compare("lists of all keys", &Vec::from_iter(listed), &Vec::from_iter(all))
}

/// Checks that a script is refused for its delay only once its client has stopped waiting.
fn check_delay(store: &Store) -> Result<(), String> {
    let Some(entry) = store.queue().front() else { return Ok(()) };
    for delay in [MAX_DELAY, MAX_DELAY + 1] {
        let rehearsal = store.rehearsal(engine::of(NodeId(0)), entry.stamp.now + delay);
        if let Command::Rehearsed { performances, .. } = rehearsal.run()
            && let Some(first) = performances.first().and_then(|own| own.first())
            && first.reply.to_string().contains("too long") != (delay > MAX_DELAY)
        {
            return Err(format!("a script replies {} after {delay} ms", first.reply));
        }
    }
    Ok(())
}
