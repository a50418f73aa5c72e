//! Counters that were reset during an outage, and not yet merged when their nodes were upgraded.

use std::sync::Arc;

use dynamo_types::Change;

use crate::replica::{Mode, Replica, clean_up, read, write};

/// Pairs of lines. The first has a format, the steps of three replicas of a program with that
/// format, a read, and that program's reply after all have merged. The second has the versions and
/// the context at that time, in hexadecimal.
const SAMPLES: &str = include_str!("../samples/counters.txt");

fn load(hex: &str) -> Replica {
    let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
    let bytes = Vec::from_iter((0..hex.len()).step_by(2).map(byte));
    let (added, context) = postcard::from_bytes(&bytes).unwrap();
    let mut replica = Replica::new(1);
    Arc::make_mut(&mut replica.object).apply(&Change { removed: Vec::new(), added });
    replica.context = context;
    replica.time = 10_000;
    replica
}

#[test]
fn an_unmerged_reset_of_an_earlier_format_gives_the_value_of_that_format() {
    let mut wrong = Vec::new();
    for [story, hex] in Vec::from_iter(SAMPLES.lines()).as_chunks().0 {
        let [_, _, line, expected] = Vec::from_iter(story.split(" | "))[..] else { panic!() };
        let mut replica = load(hex);
        let mut incremented = replica.clone();
        let shown = read(&replica, line);
        clean_up(&mut replica);
        let stored = replica.run(line);
        write(&mut incremented, &(line.replace("get", "incrby") + " 4"), Mode::Witness(0));
        clean_up(&mut incremented);
        let sum = expected.parse().unwrap_or(0) + 4;
        if [&shown, &stored] != [expected; 2]
            || (!line.starts_with("pexpire") && incremented.run(line) != sum.to_string())
        {
            wrong.push(format!("{story}: {shown}, then {stored}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
