//! Several coordinators merge one counter with its reset.

use dynamo_types::Kind;
use dynamo_types::commands::execute;
use model::Random;

use crate::replica::{Replica, words};

/// Executes a command as a coordinator does during an outage.
fn write(replica: &mut Replica, line: &str, is_majority: bool) {
    replica.edit(|edit| edit.resolve_resets());
    replica.edit(|edit| {
        edit.enable_flags(is_majority);
        edit.enable_outage_markers(is_majority);
        edit.enable_reset_marker(10);
        execute(&words(line), edit);
    });
}

/// Returns replicas that share a counter, and one that has reset it before their next writes.
fn beside_reset(add: &str, reset: &str, is_majority: bool) -> ([Replica; 3], Replica) {
    let (mut replicas, mut resetter) = ([1, 2, 3].map(Replica::new), Replica::new(4));
    replicas[0].run(&format!("{add} 3; {add} 4"));
    resetter.merge(&replicas[0]);
    for replica in &mut replicas {
        replica.merge(&resetter);
        replica.time += 100;
    }
    write(&mut resetter, reset, is_majority);
    (replicas, resetter)
}

#[test]
fn resolutions_that_have_seen_different_increments_keep_all() {
    // Increments of a majority undo a reset that can no longer be acknowledged.
    for (is_majority, expected) in [(false, "1110"), (true, "1117")] {
        let (mut replicas, resetter) = beside_reset("incrby k", "del k", is_majority);
        let mut early = resetter.clone();
        let mut late = resetter.clone();
        for (replica, amount) in replicas.iter_mut().zip([10, 100, 1000]) {
            write(replica, &format!("incrby k {amount}"), is_majority);
            early.merge(replica);
            replica.merge(&resetter);
            replica.edit(|edit| edit.resolve_resets());
            late.merge(replica);
        }
        early.edit(|edit| edit.resolve_resets());
        assert_eq!([early.run("get k"), late.run("get k")], [expected; 2]);
    }
}

#[test]
fn each_increment_counts_once_in_any_order_of_merges_and_resolutions() {
    for (add, reset, read, is_majority, start) in [
        ("incrby k", "del k", "get k", false, 0),
        ("incrby k", "set k 50", "get k", false, 50),
        ("hincrby k a", "hset k a 50", "hget k a", false, 50),
        ("incrby k", "del k", "get k", true, 7),
        ("incrby k", "set k 50", "get k", true, 7),
        ("hincrby k a", "hdel k a", "hget k a", true, 7),
        ("hincrby k a", "hdel k a", "hget k a", false, 0),
    ] {
        for seed in 0..30 {
            let (mut replicas, mut all) = beside_reset(add, reset, is_majority);
            let mut random = Random::new(seed);
            let mut sent = vec![all.clone(); 2];
            let mut expected = start;
            for step in 0..16 {
                let replica = &mut replicas[if step < 3 { step } else { random.below(3) as usize }];
                replica.time = 200 + 10 * step as u64;
                if step >= 3 {
                    replica.merge(&sent[random.below(sent.len() as u64) as usize]);
                }
                let amount = random.below(2000) as i64 - 1000;
                write(replica, &format!("{add} {amount}"), is_majority);
                expected += amount;
                sent.push(replica.clone());
            }
            replicas.iter().for_each(|replica| all.merge(replica));
            all.edit(|edit| edit.resolve_resets());
            all.edit(|edit| edit.remove_outage_markers());
            assert_eq!(all.run(read), expected.to_string(), "{reset}, {is_majority}, seed {seed}");
            all.run(reset);
            assert!(all.object.iter().all(|(field, _)| field.kind != Kind::Expiry));
        }
    }
}

#[test]
fn a_restored_total_keeps_the_increments_of_a_counter_that_began_concurrently() {
    let (mut replicas, mut all) = ([1, 2].map(Replica::new), Replica::new(3));
    for replica in &mut replicas {
        write(replica, "incrby k 0", true);
        all.merge(replica);
    }
    write(&mut all, "del k", true);
    for (replica, amount) in replicas.iter_mut().zip([100, 1000]) {
        replica.time += amount;
        write(replica, &format!("incrby k {amount}"), true);
        all.merge(replica);
    }
    all.edit(|edit| edit.resolve_resets());
    assert_eq!(all.run("get k"), "1100");
}

#[test]
fn a_second_reset_ends_a_concurrent_resolution_unless_it_is_abandoned() {
    for (add, reset, read) in
        [("incrby k", "del k", "get k"), ("hincrby k a", "hdel k a", "hget k a")]
    {
        for (is_majority, time, expected) in
            [(false, 205, "1"), (true, 205, "1"), (true, 300, "18")]
        {
            let ([_, mut second, _], mut first) = beside_reset(add, reset, is_majority);
            write(&mut second, &format!("{add} 10"), is_majority);
            first.merge(&second);
            second.time = 200;
            write(&mut second, reset, is_majority);
            first.time = time;
            write(&mut first, &format!("{add} 1"), is_majority);
            first.merge(&second);
            first.edit(|edit| edit.resolve_resets());
            assert_eq!(first.run(read), expected, "{reset}, {is_majority}, {time}");
        }
    }
}
