//! All short histories of one counter. Each increment has a bit of its own in the value.

use dynamo_types::commands::execute;
use dynamo_types::{Content, Field, Kind, has_unresolved_reset};

use crate::replica::{Replica, words};

/// The number that `SET` writes. It is above all increments.
const NUMBER: i64 = 1 << 40;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Step {
    Increment,
    Delete,
    Set,
    MergeFrom(usize),
}

#[derive(Clone, Copy)]
struct Write {
    step: Step,
    bit: i64,
    /// The bits of the writes that it has seen.
    seen: i64,
}

#[derive(Clone, Default)]
struct History {
    is_majority: bool,
    steps: Vec<(usize, Step)>,
    replicas: Vec<Replica>,
    /// For each replica, the writes that it has heard of.
    seen: Vec<i64>,
    writes: Vec<Write>,
    /// The increments that no reset has seen.
    allowed: i64,
    /// The increments that are later than all resets.
    required: i64,
}

fn resolve(replica: &mut Replica) {
    if has_unresolved_reset(&replica.object) {
        replica.edit(|edit| edit.resolve_resets());
    }
}

/// Executes a command as a coordinator does during an outage. Each reset may be acknowledged.
fn write(replica: &mut Replica, line: &str, is_majority: bool) {
    resolve(replica);
    replica.edit(|edit| {
        edit.apply_outage_markers();
        edit.enable_flags(is_majority);
        if is_majority {
            edit.enable_outage_markers(true);
        }
        edit.enable_reset_marker(1_000);
        execute(&words(line), edit);
    });
}

/// Returns what a read shows.
fn read(replica: &Replica) -> String {
    replica.clone().edit(|edit| {
        edit.apply_outage_markers();
        execute(&words("get k"), edit).to_string()
    })
}

/// Returns whether increments belong to a value that a concurrent `SET` has made a sibling.
fn has_hidden_sum(replica: &Replica, is_majority: bool) -> bool {
    let mut replica = replica.clone();
    // The marker of a majority removes such values.
    if is_majority {
        resolve(&mut replica);
    }
    let versions = replica.object.versions(&Field::first(Kind::String));
    let values = versions.iter().filter(|it| matches!(it.content, Content::Value(_)));
    let Some(last) = values.map(|it| it.stamp).max() else { return false };
    versions.iter().filter(|base| base.stamp < last).any(|base| {
        versions.iter().any(|it| matches!(it.content, Content::Increments(of, _) if of == base.dot))
    })
}

impl History {
    fn new(count: usize, is_majority: bool) -> History {
        let replicas = (1..=count as u64).map(Replica::new).collect();
        let mut history =
            History { is_majority, replicas, seen: vec![0; count], ..History::default() };
        history.take(0, Step::Increment);
        (1..count).for_each(|at| history.take(at, Step::MergeFrom(0)));
        history
    }

    fn take(&mut self, at: usize, step: Step) {
        // Every other bit stays clear, unless an increment counts twice.
        let bit = 1 << (2 * self.steps.len());
        self.steps.push((at, step));
        if !matches!(step, Step::MergeFrom(_)) {
            self.writes.push(Write { step, bit, seen: self.seen[at] });
            self.seen[at] |= bit;
        }
        match step {
            Step::MergeFrom(from) => {
                let other = self.replicas[from].clone();
                self.replicas[at].merge(&other);
                self.seen[at] |= self.seen[from];
            }
            Step::Increment => {
                self.write(at, &format!("incrby k {bit}"));
                self.allowed |= bit;
                self.required |= bit;
            }
            Step::Delete => self.reset(at, "del k"),
            Step::Set => self.reset(at, &format!("set k {NUMBER}")),
        }
    }

    fn reset(&mut self, at: usize, line: &str) {
        self.write(at, line);
        self.allowed &= !self.seen[at];
        self.required = 0;
    }

    fn write(&mut self, at: usize, line: &str) {
        let replica = &mut self.replicas[at];
        replica.time = 10 * self.steps.len() as u64;
        write(replica, line, self.is_majority);
    }

    /// Returns whether some order of the writes gives a value. Each follows all that it has seen.
    fn is_serial(&self, value: i64) -> bool {
        let (after, before): (Vec<Write>, Vec<Write>) =
            self.writes.iter().partition(|it| value & it.bit != 0);
        let seen = before.iter().fold(0, |all, it| all | it.seen);
        let reset = if value & NUMBER == 0 { Step::Delete } else { Step::Set };
        let has_start = before.iter().any(|it| it.step == reset && seen & it.bit == 0)
            || (before.is_empty() && reset == Step::Delete);
        has_start && after.iter().all(|it| it.step == Step::Increment && seen & it.bit == 0)
    }

    /// Ends the outage, and returns the rule that the result breaks.
    fn violation(&self) -> Option<&'static str> {
        let [mut first, mut last] = [0, self.seen.len() - 1].map(|at| self.replicas[at].clone());
        self.replicas[1..].iter().for_each(|other| first.merge(other));
        self.replicas.iter().rev().skip(1).for_each(|other| last.merge(other));
        let shown = read(&first);
        let value = shown.parse().unwrap_or(0) & !NUMBER;
        if value & !self.allowed != 0 {
            return Some("an increment has returned, or counts twice");
        }
        if !self.is_serial(shown.parse().unwrap_or(0)) {
            return Some("no serial order gives the value");
        }
        // That order may put a value and its increments before a concurrent `SET`.
        if value & self.required != self.required && !has_hidden_sum(&first, self.is_majority) {
            return Some("an increment is lost");
        }
        if first.object.digest() != last.object.digest() {
            return Some("replicas differ");
        }
        resolve(&mut first);
        resolve(&mut last);
        first.merge(&last);
        resolve(&mut first);
        first.edit(|edit| {
            edit.apply_outage_markers();
            edit.remove_outage_markers();
        });
        (first.run("get k") != shown).then_some("the stored value differs from the one shown")
    }

    fn explore(&self, writes: &[Step], depth: usize) {
        assert_eq!(self.violation(), None, "majority: {}, {:?}", self.is_majority, self.steps);
        if depth == 0 {
            return;
        }
        let count = self.replicas.len();
        // The replicas begin alike, so they take their first steps in order.
        let used = self.steps[count..].iter().map(|(at, _)| at + 1).max().unwrap_or(0);
        for at in 0..count.min(used + 1) {
            // The check merges all, so the last step is a write.
            let sources = (0..count).filter(|from| depth > 1 && self.has_news(*from, at));
            for step in writes.iter().copied().chain(sources.map(Step::MergeFrom)) {
                let mut next = self.clone();
                next.take(at, step);
                next.explore(writes, depth - 1);
            }
        }
    }

    fn has_news(&self, from: usize, to: usize) -> bool {
        let mut context = self.replicas[to].context.clone();
        context.join(&self.replicas[from].context);
        context != self.replicas[to].context
    }
}

#[test]
fn resets_end_the_increments_that_they_have_seen_and_no_later_ones() {
    for is_majority in [false, true] {
        History::new(2, is_majority).explore(&[Step::Increment, Step::Delete, Step::Set], 5);
        History::new(3, is_majority).explore(&[Step::Increment, Step::Delete, Step::Set], 4);
    }
}

#[test]
fn a_second_reset_ends_the_increments_of_a_base_that_a_marker_removes() {
    let mut history = History::new(2, true);
    history.take(0, Step::Set);
    history.take(1, Step::Delete);
    history.take(0, Step::Increment);
    history.explore(&[Step::Increment, Step::Delete, Step::Set], 4);
}

#[test]
fn a_reset_that_finds_only_an_abandoned_one_outlasts_concurrent_increments() {
    for (add, abandoned, reset, get, expected) in [
        ("incrby k", "del k", "del k", "get k", "1"),
        ("incrby k", "del k", "set k 50", "get k", "51"),
        ("hincrby k a", "hdel k a", "hdel k a", "hget k a", "1"),
        ("hincrby k a", "hdel k a", "hset k a 50", "hget k a", "51"),
        ("hincrby k a", "hdel k a", "hset k b 50", "hget k a", "8"),
    ] {
        let [mut first, mut second] = [1, 2].map(Replica::new);
        first.run(&format!("{add} 7"));
        second.merge(&first);
        first.run(abandoned);
        write(&mut first, reset, true);
        second.time = 100;
        write(&mut second, &format!("{add} 1"), true);
        first.merge(&second);
        resolve(&mut first);
        assert_eq!(first.run(get), expected, "{reset}");
    }
}

#[test]
fn a_second_reset_ends_what_it_has_seen_of_a_restored_total() {
    for is_shared in [false, true] {
        let mut history = History::new(2, true);
        history.take(1, Step::Increment);
        history.take(0, Step::MergeFrom(1));
        let mut abandoned = Replica::new(3);
        abandoned.merge(&history.replicas[0]);
        abandoned.edit(|edit| {
            edit.enable_flags(true);
            execute(&words("del k"), edit);
        });
        history.take(0, Step::Increment);
        if is_shared {
            history.take(1, Step::MergeFrom(0));
        }
        history.replicas[0].merge(&abandoned);
        resolve(&mut history.replicas[0]);
        history.explore(&[Step::Increment, Step::Delete, Step::Set], 4);
    }
}

#[test]
fn resolutions_agree_with_a_later_deletion() {
    use Step::{Delete, Increment, MergeFrom, Set};
    for (is_majority, steps) in [
        (false, [(0, Delete), (0, Increment), (1, Increment), (0, MergeFrom(1)), (0, Increment)]),
        (true, [(0, Set), (1, Delete), (0, Increment), (0, MergeFrom(1)), (1, Delete)]),
    ] {
        let mut history = History::new(2, is_majority);
        steps.into_iter().for_each(|(at, step)| history.take(at, step));
        history.explore(&[Increment, Delete, Set], 3);
    }
}
