//! Several programs follow one cluster, and lose segments. Its change at position N has the time of
//! hour N / 2, and its state at a mark is that position.

use super::*;
use crate::repository::{Batch, Location, Segment};
use crate::{Change, Format, Mark, Writer};

const HISTORY: u64 = 7;

fn mark(position: u64) -> Mark {
    Mark::new(HISTORY, position, hour(position / 2))
}

fn change(position: u64) -> Change {
    Change::new(position, hour(position / 2), vec![position as u8; position as usize])
}

fn store_base(repository: &Repository, mark: Mark) {
    let description = Description { mark: Some(mark), time: mark.time, ..Description::default() };
    let file = file_with(&mark.position.to_le_bytes());
    repository.store(&file, description, Increments::Never, drop).unwrap();
}

fn batch(after: u64, end: u64) -> Batch {
    let mut batch = Batch::new(mark(after)).unwrap();
    (after + 1..=end).for_each(|position| batch.push(&change(position)).unwrap());
    batch.end_at(mark(end)).unwrap();
    batch
}

/// Returns the position that a restore reaches, which must get each change once and in order.
fn restore(repository: &Repository, at: Option<Moment>) -> io::Result<u64> {
    let plan = repository.plan(&repository.catalog()?, at)?;
    let mut position = plan.backup.description.mark.unwrap().position;
    for restored in repository.changes(&plan) {
        position += 1;
        assert_eq!(restored?, change(position));
    }
    Ok(position)
}

#[test]
fn a_moment_has_exactly_its_state_or_is_in_a_gap_also_after_a_clean_up() {
    const LAST: u64 = 40;
    for seed in 0..40 {
        let random = &mut Random::new(seed);
        let (repository, _) = repository(key(), 100);
        let bases = [0, random.below(LAST), random.below(LAST)];
        bases.iter().for_each(|position| store_base(&repository, mark(*position)));
        let mut stored = BTreeSet::new();
        for _program in 0..2 {
            let mut after = random.below(2);
            while after < LAST {
                let middle = LAST.min(after + 1 + random.below(3));
                let end = LAST.min(middle + random.below(3));
                let mut joined = batch(after, middle);
                joined.append(&batch(middle, end)).unwrap();
                if random.chance(3, 4) {
                    repository.store_changes(&joined, None).unwrap();
                    stored.extend(after + 1..=end);
                }
                after = end;
            }
        }
        let is_known = |position| {
            let leads = |base: &u64| (base + 1..=position).all(|it| stored.contains(&it));
            bases.iter().any(|base| *base <= position && leads(base))
        };
        let cutoff = (bases.iter().max().unwrap() / 2).saturating_sub(4);
        for first in [0, cutoff] {
            let windows = repository.windows(&repository.catalog().unwrap().usable).unwrap();
            for time in first..=LAST / 2 {
                let is_listed = windows.iter().any(|it| (it.from..=it.to).contains(&hour(time)));
                assert_eq!(is_listed, is_known(2 * time) || is_known(2 * time + 1), "{seed}");
                let expected = [2 * time + 1, 2 * time].into_iter().find(|it| is_known(*it));
                assert_eq!(restore(&repository, Some(hour(time))).ok(), expected, "{seed} {time}");
            }
            repository.prune(4 * HOUR, hour(LAST)).unwrap();
        }
    }
}

#[test]
fn a_gap_is_named_and_no_other_history_or_forged_name_fills_it() {
    let (repository, memory) = repository(key(), 100);
    store_base(&repository, mark(0));
    repository.store_changes(&batch(0, 4), None).unwrap();
    repository.store_changes(&batch(10, 14), None).unwrap();
    let mut foreign = Batch::new(Mark { history: HISTORY + 1, ..mark(4) }).unwrap();
    foreign.end_at(Mark { history: HISTORY + 1, ..mark(10) }).unwrap();
    repository.store_changes(&foreign, None).unwrap();
    let mut skip = Batch::new(mark(4)).unwrap();
    skip.end_at(mark(10)).unwrap();
    Repository::new(memory, Key::NONE).store_changes(&skip, None).unwrap();

    let why = restore(&repository, None).unwrap_err().to_string();
    assert!(why.contains("follow a gap") && why.ends_with(&hour(2).to_string()), "{why}");
    let why = restore(&repository, Some(hour(6))).unwrap_err().to_string();
    assert!(why.contains(&format!("gap that begins at {}", hour(2))), "{why}");
    store_base(&repository, mark(10));
    assert_eq!(restore(&repository, None).unwrap(), 14);
    let why = restore(&repository, Some(hour(3))).unwrap_err().to_string();
    assert!(why.contains(&format!("between {} and {}", hour(2), hour(5))), "{why}");

    repository.check_history(&repository.catalog().unwrap()).unwrap();
    store_base(&repository, Mark::new(HISTORY + 2, 0, hour(8)));
    let why = repository.check_history(&repository.catalog().unwrap()).unwrap_err().to_string();
    assert!(why.contains(&format!("--at {} for the earlier", hour(7))), "{why}");
}

#[test]
fn an_idle_cluster_adds_no_objects_and_old_changes_are_removed() {
    let (repository, _) = repository(key(), 100);
    store_base(&repository, mark(0));
    let mut last: Segment = repository.store_changes(&batch(0, 2), None).unwrap();
    for time in 2..10 {
        let mut idle = Batch::new(last.end).unwrap();
        idle.end_at(Mark { time: hour(time), ..last.end }).unwrap();
        last = repository.store_changes(&idle, Some(last)).unwrap();
    }
    assert_eq!(repository.segments(hour(0)).unwrap().len(), 2);
    assert_eq!(restore(&repository, Some(hour(5))).unwrap(), 2);

    [5, 9].iter().for_each(|time| store_base(&repository, Mark { time: hour(*time), ..last.end }));
    assert_eq!(repository.prune(HOUR, hour(9)).unwrap(), 1);
    assert_eq!(repository.segments(hour(0)).unwrap(), [last]);
}

/// The sample has a whole base, an increment, and content that takes several objects.
#[test]
fn the_kept_sample_of_format_1_restores() {
    let location = Location::Directory("tests/samples/repository-1".into());
    let repository = Repository::open(&location, "queue", key()).unwrap();
    let backups = repository.catalog().unwrap().usable;
    assert_eq!(Vec::from_iter(backups.iter().map(|it| it.parent.is_some())), [false, true]);
    assert_eq!([1, 2, 9].map(|time| restore(&repository, Some(hour(time))).unwrap()), [3, 5, 8]);
    assert_eq!(fetch(&repository, None).unwrap(), sample_base(4));
}

fn sample_base(position: u64) -> Vec<u8> {
    let mut writer = Writer::new(Vec::new(), &Format::new("queue", 1, 200)).unwrap();
    writer.append(&[position as u8]).unwrap();
    writer.append(&Vec::from_iter(0..150)).unwrap();
    writer.finish(&[]).unwrap()
}
