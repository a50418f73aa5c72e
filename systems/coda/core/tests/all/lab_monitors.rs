//! Coda's version vectors, checked by the monitor of the lab's vector clocks.
//!
//! An event appends its number to a file or to one of its conflict copies, and receives the number
//! that was last there. Its timestamp is the vector that Venus gives to the new version.
//!
//! Coda never joins two vectors, and keeps [`MAX_WRITERS`] entries. They are thus vector clocks
//! only for that many clients, and while each writes on versions that have its own last write.

use std::cmp::Ordering;
use std::fmt::{self, Display};

use coda::Mutant;
use coda::interface::Command;
use coda::venus::{Error, OpenMode, Settings};
use coda::version::{Id, MAX_WRITERS, VersionVector};
use model::{NodeId, Random};
use monitors::{CausalTimestamps, Monitor};
use replica::Machine;
use serde::{Deserialize, Serialize};

use crate::support::{self, Client, Servers};

/// The number of each write is one ASCII byte in its file.
const WRITES: u8 = 24;

/// The most runs that the search for a violation takes.
const SEARCHED_RUNS: u64 = 20;

/// The number of a write, that of the write on which it is based, and the timestamp.
type Event = (Option<u8>, Option<u8>, Timestamp);

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
struct Timestamp(VersionVector);

/// The sides of a conflict on which a client goes on writing.
#[derive(Clone, Copy, PartialEq)]
enum Sides {
    Own,
    Any,
}

#[test]
fn the_vectors_of_a_file_and_its_conflict_copies_are_vector_clocks() {
    let mut copies = 0;
    for seed in 1..=budget::quick_or_long(4, 100) {
        copies += run(seed, Sides::Own, None).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    }
    assert!(copies > 0, "No run has a conflict.");
}

#[test]
fn the_monitor_catches_a_version_that_claims_an_unseen_write() {
    assert_caught("did not happen before", Sides::Own, Some(Mutant::RebasesOpenFile));
}

#[test]
fn a_client_that_changes_sides_drops_a_part_of_its_causal_past() {
    assert_caught("not comparable", Sides::Any, None);
}

#[track_caller]
fn assert_caught(words: &str, sides: Sides, mutant: Option<Mutant>) {
    let is_caught = |seed| run(seed, sides, mutant).is_err_and(|why| why.contains(words));
    assert!((1..=SEARCHED_RUNS).any(is_caught), "No run has a violation with `{words}`.");
}

/// Returns the number of conflict copies at the end of a run.
fn run(seed: u64, sides: Sides, mutant: Option<Mutant>) -> Result<usize, String> {
    let mut random = Random::new(seed);
    let monitor = &mut CausalTimestamps::<u8, Timestamp>::new();
    let mut servers = Servers::default();
    servers.volume.apply(Command::Upgrade, 0);
    let mut creator = servers.client();
    support::run(&mut creator, "create f").unwrap();
    servers.sync(&mut creator).unwrap();
    let settings = || Settings { mutant, ..Settings::new(1 << 20) };
    let mut clients = Vec::from_iter((0..MAX_WRITERS).map(|_| servers.client_with(settings())));
    let mut last_writes = [None; MAX_WRITERS];
    for number in 0..WRITES {
        let node = NodeId(random.below(MAX_WRITERS as u64) as u16);
        let client = &mut clients[node.index()];
        let mut maybe_sync = |servers: &mut Servers, client: &mut Client| {
            if random.chance(5, 6) {
                servers.sync(client).unwrap();
            }
        };
        maybe_sync(&mut servers, client);
        let own = last_writes[node.index()].replace(number);
        let (file, base) =
            find_file(&servers, client, if sides == Sides::Own { own } else { None });
        client.open(file, OpenMode::Write, 0).unwrap();
        maybe_sync(&mut servers, client);
        client.write(file, None, &[number], 0).unwrap();
        client.close(file, OpenMode::Write).unwrap();
        let timestamp = Timestamp(client.attributes(file).unwrap().contents.version);
        if base.is_none() {
            Monitor::<(), Event>::requested(monitor, node, &());
        }
        Monitor::<(), Event>::indicated(monitor, node, &(Some(number), base, timestamp))?;
        maybe_sync(&mut servers, client);
    }
    Ok(servers.volume.names().objects().filter(|it| !it.is_folder()).count() - 1)
}

/// Returns a file and its last write. The file has `write` too, if that is given.
fn find_file(servers: &Servers, client: &mut Client, write: Option<u8>) -> (Id, Option<u8>) {
    for file in Vec::from_iter(client.names().objects().filter(|it| !it.is_folder())) {
        let path = client.names().path(file.links.first().unwrap()).escape_ascii().to_string();
        if let Err(Error::NotCached { .. }) = support::read(client, &path) {
            servers.download(client, &path).unwrap();
        }
        let writes = support::read(client, &path).unwrap().into_bytes();
        if write.is_none_or(|it| writes.contains(&it)) {
            return (file.id, writes.last().copied());
        }
    }
    panic!("No file has the write {write:?}.");
}

impl PartialOrd for Timestamp {
    fn partial_cmp(&self, other: &Timestamp) -> Option<Ordering> {
        let is_after = self.0.descends_from(&other.0);
        let is_before = other.0.descends_from(&self.0);
        (is_after || is_before).then_some(is_after.cmp(&is_before))
    }
}

impl Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
