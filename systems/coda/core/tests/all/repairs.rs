//! Repairs that two clients make without seeing each other's.

use std::collections::BTreeSet;

use coda::conflict::Side;
use coda::interface::{Command, Reply};
use coda::venus::Keep;
use replica::Machine;

use crate::conflicts::CASES;
use crate::support::{Client, Servers, run, two_clients};

const CHOICES: [Keep; 4] =
    [Keep::Only(Side::Earlier), Keep::Only(Side::Later), Keep::Both, Keep::Merged];

/// Rounds of changes, each as those of the earlier and the later client. They end with two
/// directories of one name. In the second story, one of those has a conflict of its own.
const DIRECTORIES: [&[[&str; 2]]; 2] = [
    &[["mkdir n; mkdir n/s; write n/s/c 1", "mv e n; mkdir n/s; write n/s/c 2"]],
    &[["write d/g 1", "write d/g 2"], ["mv d n", "mv e n"]],
];

/// A conflict, by its place among those of the volume, and the choice for it.
type Repair = (usize, Keep);

fn in_conflict(rounds: &[[&str; 2]]) -> (Servers, [Client; 2]) {
    let (mut servers, mut earlier, mut later) = two_clients();
    for [first, second] in rounds {
        run(&mut earlier, first).and(run(&mut later, second)).unwrap();
        servers.sync(&mut earlier).and(servers.sync(&mut later)).unwrap();
        servers.sync(&mut earlier).unwrap();
    }
    (servers, [earlier, later])
}

/// Returns the volume after a repair by each client, unless one of them is refused.
fn after_repairs(rounds: &[[&str; 2]], repairs: &[Repair]) -> Option<String> {
    let (mut servers, mut clients) = in_conflict(rounds);
    for (client, (place, keep)) in clients.iter_mut().zip(repairs) {
        let object = client.names().in_conflict().nth(*place)?;
        client.repair(object.id, object.conflicts.first()?, *keep, 0).ok()?;
    }
    for client in &mut clients {
        servers.sync(client).unwrap();
    }
    for client in &mut clients {
        servers.sync(client).unwrap();
        assert!(client.names().objects().eq(servers.volume.names().objects()));
    }
    Some(servers.describe())
}

fn contents(volume: &str) -> BTreeSet<&str> {
    volume.split(' ').filter_map(|it| Some(it.split_once('=')?.1.trim_end_matches('!'))).collect()
}

#[test]
fn a_second_repair_of_a_conflict_destroys_nothing_that_the_first_has_kept() {
    let mut compared = 0;
    let cases = Vec::from_iter(CASES.iter().map(|case| [[case[0], case[1]]]));
    let repairs = Vec::from_iter((0..2).flat_map(|place| CHOICES.map(|keep| (place, keep))));
    for rounds in cases.iter().map(|it| &it[..]).chain(DIRECTORIES) {
        for &first in &repairs {
            let Some(alone) = after_repairs(rounds, &[first]) else { continue };
            for keep in CHOICES {
                let second = (first.0, keep);
                let Some(both) = after_repairs(rounds, &[first, second]) else { continue };
                let story = format!("{rounds:?}, {first:?} and {keep:?}: {both}");
                assert!(contents(&alone).is_subset(&contents(&both)), "{story}");
                if first == second {
                    assert_eq!(both, alone, "{story}");
                }
                compared += 1;
            }
        }
    }
    assert!(compared > 0, "Every repair is refused.");
}

#[test]
fn a_removal_by_a_second_repair_gets_one_flag() {
    let tree = [["mkdir n; mkdir n/s; write n/s/c 1", "write n 2"]];
    assert_eq!(
        after_repairs(&tree, &[(0, CHOICES[0]), (0, CHOICES[1])]).unwrap(),
        "d/ d/g=g e/ f=f n/! n/s/ n/s/c=1"
    );
}

#[test]
fn a_commit_of_format_5_replays_by_its_own_rules() {
    let (mut servers, mut clients) = in_conflict(&[["write f 1", "write f 2"]]);
    for (client, keep) in clients.iter_mut().zip([Side::Later, Side::Earlier]) {
        let (id, conflict) = client.conflicts_at(b"f").remove(0);
        client.repair(id, &conflict, Keep::Only(keep), 0).unwrap();
    }
    servers.sync(&mut clients[0]).unwrap();
    let (id, comparisons) = servers.stage(&mut clients[1]);
    let commit = Command::MergeFormat5 { id, comparisons };
    assert_eq!(servers.volume.apply(commit, 0), Reply::Committed);
    assert_eq!(servers.describe(), "d/ d/g=g e/ f=1!");
}
