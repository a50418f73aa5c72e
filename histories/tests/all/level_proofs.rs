//! Reads the printed proof of each violated level as a student would, and checks every step against
//! the level's definition. It shares no code with the search.

use std::collections::BTreeMap;

use histories::{Level, Verdict};

use crate::levels::{
    COMPARED, Op, Relation, Store, accesses, close, in_session, random_store_history, reads_from,
    relation, sequential_history, timeless_history, verdict,
};
use crate::random_histories::Rng;

/// A printed fact: its words, and the operations that it names.
struct Sentence<'a> {
    text: &'a str,
    named: Vec<usize>,
}

impl<'a> Sentence<'a> {
    fn parse(text: &'a str, ops: &[Op]) -> Sentence<'a> {
        let find = |rest: &str| {
            let line = rest.split(|it: char| !it.is_ascii_digit()).find(|it| !it.is_empty());
            ops.iter().position(|op| op.called.to_string() == line.unwrap()).unwrap()
        };
        Sentence { text, named: text.split("(line").skip(1).map(find).collect() }
    }

    fn says(&self, words: &str) -> bool {
        self.text.contains(words)
    }
}

/// Returns the order that a level requires in the view of one client.
fn required(level: Level, ops: &[Op], viewer: u64) -> Relation {
    let is_own_read = |op: &Op| op.writes.is_none() && op.process == viewer;
    let is_in_view = |op: &Op| op.writes.is_some() || op.process == viewer;
    close(relation(ops, |a, b| match level {
        Level::Pram => is_in_view(a) && is_in_view(b) && (in_session(a, b) || reads_from(a, b)),
        Level::MonotonicReads => {
            is_own_read(b) && (reads_from(a, b) || (is_own_read(a) && in_session(a, b)))
        }
        Level::WritesFollowReads => reads_from(a, b) || (a.writes.is_none() && in_session(a, b)),
        _ => in_session(a, b) || reads_from(a, b),
    }))
}

/// Returns whether two facts are true in one client's view, and contradict each other.
fn proves(level: Level, ops: &[Op], viewer: u64, first: &Sentence, second: &Sentence) -> bool {
    let given = required(level, ops, viewer);
    let has_views = matches!(level, Level::Causal | Level::Pram | Level::MonotonicReads);
    let overwrites = |write: usize, read: usize| {
        let is_seen = !has_views || ops[read].process == viewer;
        let is_pair = ops[write].writes.is_some() && ops[read].writes.is_none();
        is_seen
            && is_pair
            && ops[write].key == ops[read].key
            && !reads_from(&ops[write], &ops[read])
    };
    let mut known = given.clone();
    if first.says("so the third comes before the second") || first.says("then the next three") {
        for step in first.named.chunks(3) {
            let &[read, source, other] = step else { return false };
            let premises = if level == Level::CausalConvergence { &given } else { &known };
            let is_read = reads_from(&ops[source], &ops[read]);
            if !(is_read && overwrites(other, read) && premises[other][read]) {
                return false;
            }
            known[other][source] = true;
            known = close(known);
        }
    }
    let (chain, subject) = (&second.named, *first.named.last().unwrap());
    if first.says("The second operation read") && !reads_from(&ops[first.named[0]], &ops[subject]) {
        return false;
    }
    if second.says("No client writes that value") {
        let read = &ops[subject];
        return !read.reads.is_empty() && !ops.iter().any(|write| reads_from(write, read));
    }
    let (start, end) = (chain[0], chain[chain.len() - 1]);
    if second.says("One client called both") {
        let is_later = ops[start].process == ops[end].process && start < end;
        return is_later && reads_from(&ops[end], &ops[start]);
    }
    if first.says("One client called both") {
        let own = first.named[0];
        let is_older = reads_from(&ops[start], &ops[end]) && in_session(&ops[start], &ops[own]);
        let follows = end == subject && in_session(&ops[own], &ops[end]) && overwrites(own, end);
        return follows && (is_older || ops[end].reads.is_empty());
    }
    let order = if second.says("With that") { &known } else { &given };
    let is_stale = chain.iter().any(|&write| overwrites(write, end))
        && (ops[end].reads.is_empty() || reads_from(&ops[start], &ops[end]));
    chain.windows(2).all(|pair| order[pair[0]][pair[1]]) && (known[end][start] || is_stale)
}

/// Checks the proofs about a history, and counts them by the words of their second fact.
fn check(history: &Store, kinds: &mut BTreeMap<String, usize>) {
    let ops = accesses(history);
    for level in COMPARED {
        let Verdict::Violated { violation, .. } = verdict(level, history) else { continue };
        let [first, second] = [0, 1].map(|index| Sentence::parse(&violation.facts[index], &ops));
        // This is the verdict itself, which `levels.rs` compares with a trial of all orders.
        if second.says("No order that respects") {
            continue;
        }
        let is_proof = ops.iter().any(|op| proves(level, &ops, op.process, &first, &second));
        assert!(is_proof, "{level}: {:#?} about {ops:?}", violation.facts);
        if let Some((words, _)) = second.text.split_once(':') {
            *kinds.entry(words.into()).or_default() += 1;
        }
    }
}

#[test]
fn every_printed_step_follows_from_the_level() {
    let mut kinds = BTreeMap::new();
    let stories: [&[&str]; 3] = [
        &["0 put a 5", "0 put a 6", "1 get a 6", "1 get a 5"],
        &["0 get a 1", "0 put a 1"],
        // The read of z misses a write that only the last read puts before it.
        &["0 put z 1", "0 put x 1", "0 put y 1", "1 put x 2", "1 get z", "1 get y 1", "1 get x 2"],
    ];
    for lines in stories {
        check(&sequential_history(lines), &mut kinds);
    }
    let mut rng = Rng(34);
    for _ in 0..150 {
        check(&random_store_history(&mut rng, 3, 14, 50), &mut kinds);
        check(&timeless_history(&mut rng, 3, 10), &mut kinds);
    }
    assert_eq!(kinds.len(), 7, "Every form of a proof occurs: {kinds:#?}");
}

#[test]
fn a_proof_of_divergence_names_final_reads() {
    let mut rng = Rng(35);
    let mut forms = [0; 3];
    for _ in 0..300 {
        let history = random_store_history(&mut rng, 3, 10, 0);
        let Verdict::Violated { violation, .. } = verdict(Level::Convergence, &history) else {
            continue;
        };
        let ops = accesses(&history);
        let returned = |op: &Op| {
            let recorded = history.operations().iter().find(|it| it.called == op.called);
            recorded.unwrap().returned().unwrap()
        };
        let is_final = |read: &Op| {
            ops.iter().filter(|op| op.key == read.key).all(|op| match op.writes {
                Some(_) => returned(op) < read.called,
                None => !in_session(read, op),
            })
        };
        let [first, second] = [0, 1].map(|index| Sentence::parse(&violation.facts[index], &ops));
        let read = &ops[first.named[0]];
        let is_proof = if second.says("can have led to that output") {
            forms[0] += 1;
            !read.reads.is_empty() && !ops.iter().any(|write| reads_from(write, read))
        } else if second.says("the initial value") {
            forms[1] += 1;
            let write = &ops[second.named[0]];
            is_final(read)
                && read.reads.is_empty()
                && write.writes.is_some()
                && write.key == read.key
        } else {
            forms[2] += 1;
            let other = &ops[second.named[0]];
            is_final(read) && is_final(other) && other.key == read.key && other.reads != read.reads
        };
        assert!(is_proof, "{:#?} about {ops:?}", violation.facts);
    }
    assert!(!forms.contains(&0), "{forms:?}");
}
