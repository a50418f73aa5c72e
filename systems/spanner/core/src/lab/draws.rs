//! The random choice of transactions.

use std::collections::BTreeSet;
use std::ops::Range;

use model::Random;
use spanner_keys::Lock;

use super::script::{Change, KEYS, Key, Mode, REGISTERS, Script, Step, Waiting};

impl Script {
    /// Draws a transaction.
    pub fn draw(random: &mut Random) -> Script {
        let mode = match random.below(12) {
            0..5 => Mode::Locked(Lock::Shared),
            5..7 => Mode::Locked(Lock::Exclusive),
            7..11 => Mode::Strong,
            _ => Mode::Past(1 << random.below(13)),
        };
        let is_locked = matches!(mode, Mode::Locked(_));
        let most = if random.chance(1, 4) { 6 } else { 3 };
        let steps = random.below(most) + u64::from(!is_locked);
        let steps = Vec::from_iter((0..steps).map(|_| draw_step(mode, random)));
        let count = match random.below(8) {
            _ if !is_locked => 0,
            0 if !steps.is_empty() => 0,
            1 => 4 + random.below(8),
            _ => 1 + random.below(3),
        };
        let mut script = Script::new(mode, steps, Vec::new());
        script.changes.extend((0..count).map(|_| draw_change(random)));
        if is_locked && random.chance(1, 12) {
            script.steps.push(Step::RollBack);
        }
        script.pause = [0, 0, 5, 50, 500][random.below(5) as usize];
        script.is_cancelled = is_locked && random.chance(1, 16);
        if is_locked {
            script.is_patient = random.chance(1, 4);
            script.waiting = match random.below(16) {
                0 => Waiting::Skips,
                1 if !script.is_cancelled => Waiting::Withdraws,
                _ => Waiting::Waits,
            };
        }
        script.sometimes_in_parts(random)
    }

    /// Draws a small transaction that begins within some keys, and may return to them.
    pub fn draw_within(keys: &Range<Key>, random: &mut Random) -> Script {
        let [one, other] = [(); 2].map(|()| keys.start + random.below(keys.len() as u64) as Key);
        let far = random.below(KEYS.into()) as Key;
        let gets = |keys: &[Key]| keys.iter().map(|key| Step::Get(vec![*key])).collect();
        let locked = Mode::Locked(Lock::Shared);
        match random.below(5) {
            0 => Script::new(Mode::Strong, gets(&[one]), Vec::new()),
            1 => Script::new(locked, Vec::new(), vec![Change::Put(one), Change::Put(far)]),
            2 => Script::new(locked, Vec::new(), vec![Change::Insert(one), Change::Put(far)]),
            3 => Script::new(locked, gets(&[one]), vec![Change::Put(other)]),
            _ => Script {
                pause: 700,
                ..Script::new(locked, gets(&[one, other, far, one]), Vec::new())
            },
        }
    }

    /// Draws a transaction that locks a key again after it has released or downgraded that lock.
    pub(super) fn draw_return(random: &mut Random) -> Script {
        let key = draw_key(random);
        let back = if random.chance(1, 2) { Step::Undo } else { Step::Downgrade };
        let steps = vec![back(vec![key]), Step::Get(vec![key])];
        let script = Script::new(Mode::Locked(Lock::Exclusive), steps, vec![Change::Put(key)]);
        Script { pause: 100, ..script }
    }

    /// Draws a transaction whose locks grow over several calls, and which then confirms them.
    pub(super) fn draw_reader(random: &mut Random) -> Script {
        let mode = Mode::Locked(if random.chance(1, 4) { Lock::Exclusive } else { Lock::Shared });
        let mut steps = Vec::new();
        for _ in 0..2 + random.below(3) {
            let count = [1, 1, 2, 7][random.below(4) as usize];
            let keys = draw_keys(0, random);
            steps.push(match random.below(4) {
                0 => Step::Scan { keys, limit: 3, is_reversed: false, is_filtered: false },
                _ => Step::Get(keys.take(count).collect()),
            });
        }
        steps.push(Step::Get(Vec::new()));
        let changes = vec![Change::Put(draw_key(random))];
        Script { pause: 50, is_patient: random.chance(1, 2), ..Script::new(mode, steps, changes) }
    }

    /// Draws a transaction that sets two or three far keys without reading, so that it often
    /// commits in one round.
    pub(super) fn draw_spread(random: &mut Random) -> Script {
        let third = KEYS / 3;
        let mut keys =
            Vec::from_iter((0..3).map(|it| it * third + random.below(third.into()) as Key));
        if random.chance(1, 3) {
            keys.remove(random.below(3) as usize);
        }
        Script::new(
            Mode::Locked(Lock::Shared),
            Vec::new(),
            keys.into_iter().map(Change::Put).collect(),
        )
    }

    /// Draws a gate, as a change of a table takes it.
    pub(super) fn draw_gate(random: &mut Random) -> Script {
        let steps = vec![Step::Get(vec![draw_key(random), draw_key(random)]), Step::RollBack];
        let script = Script::new(Mode::Locked(Lock::Exclusive), steps, Vec::new());
        Script { pause: 300, is_patient: true, is_gate: true, ..script }
    }

    /// Draws a transaction that inserts some keys without reading them, or that frees them again.
    pub fn draw_inserts(random: &mut Random) -> Script {
        let change = if random.chance(1, 2) { Change::Insert } else { Change::Delete };
        let step = 1 + random.below(4) as usize;
        let changes = draw_keys(REGISTERS, random).step_by(step).take(4).map(change).collect();
        Script::new(Mode::Locked(Lock::Shared), Vec::new(), changes).sometimes_in_parts(random)
    }

    /// Draws a transaction that writes one of the keys of this one, if there are any. It also
    /// writes a far key, so that it often has two phases.
    pub fn draw_rival(&self, random: &mut Random) -> Option<Script> {
        let keys = Vec::from_iter(self.writes(0).into_keys());
        let shared = *keys.get(random.below(keys.len().max(1) as u64) as usize)?;
        let far = random.below(KEYS.into()) as Key;
        let change = if random.chance(1, 3) { Change::Insert } else { Change::Put };
        let changes = vec![change(shared), Change::Put(far)];
        Some(Script::new(Mode::Locked(Lock::Shared), Vec::new(), changes))
    }

    /// Draws a poll of a continuous backup. The longest ones begin before the horizon.
    pub fn draw_poll(random: &mut Random) -> Script {
        let keys = if random.chance(1, 2) { 0..KEYS } else { draw_keys(0, random) };
        let step = Step::Changes { keys, millis: 100 << random.below(7) };
        Script::new(Mode::Past(1 << random.below(9)), vec![step], Vec::new())
    }

    /// Draws a transaction that removes a key. A few set many keys instead.
    pub fn draw_removal(random: &mut Random) -> Script {
        if random.chance(1, 5) {
            return Script::draw_load(random);
        }
        let key = REGISTERS + random.below((KEYS - REGISTERS).into()) as Key;
        Script::new(Mode::Locked(Lock::Shared), Vec::new(), vec![Change::Delete(key)])
    }

    /// Draws a transaction that fills a span, and may clear it first. Its writes are often staged,
    /// and the last ones before a flush.
    pub fn draw_load(random: &mut Random) -> Script {
        let keys = if random.chance(1, 2) { REGISTERS..KEYS } else { draw_keys(REGISTERS, random) };
        let clear = random.chance(1, 2).then(|| Change::Clear(keys.clone()));
        let changes = clear.into_iter().chain(keys.map(Change::Put)).collect();
        Script::new(Mode::Locked(Lock::Shared), Vec::new(), changes).sometimes_in_parts(random)
    }

    /// Lets one in three commits have parts, if its writes allow that: spans come first, no key
    /// is written twice, and no insert follows a span.
    fn sometimes_in_parts(mut self, random: &mut Random) -> Script {
        let (first, rest) = self.changes.split_at(self.changes.len().min(1));
        let has_span = first.iter().any(|it| it.key().is_none());
        let mut keys = BTreeSet::from_iter(first.iter().filter_map(Change::key));
        let may_follow = |change: &Change| {
            let is_insert = matches!(change, Change::Insert(_));
            change.key().is_some_and(|key| keys.insert(key)) && !(is_insert && has_span)
        };
        if !rest.is_empty() && rest.iter().all(may_follow) && random.chance(1, 3) {
            self.part_size = 1 + random.below(rest.len() as u64) as u8;
        }
        self
    }
}

/// Draws a key. Half of them are among three, so that transactions conflict.
fn draw_key(random: &mut Random) -> Key {
    match random.chance(1, 2) {
        true => [1, REGISTERS - 1, KEYS - 3][random.below(3) as usize],
        false => random.below(KEYS.into()) as Key,
    }
}

pub(super) fn draw_keys(first: Key, random: &mut Random) -> Range<Key> {
    let start = first + random.below((KEYS - first).into()) as Key;
    start..start + 1 + random.below((KEYS - start).into()) as Key
}

fn draw_step(mode: Mode, random: &mut Random) -> Step {
    match mode {
        Mode::Locked(_) if random.chance(1, 5) => {
            let step = if random.chance(2, 3) { Step::Undo } else { Step::Downgrade };
            return step((0..=random.below(3)).map(|_| draw_key(random)).collect());
        }
        Mode::Locked(_) if random.chance(1, 8) => return Step::GetPresent(draw_key(random)),
        Mode::Locked(_) if random.chance(1, 8) => {
            return Step::Glance(vec![draw_key(random), draw_key(random)]);
        }
        Mode::Past(_) if random.chance(1, 2) => {
            let millis = 100 << random.below(5);
            if random.chance(1, 3) {
                return Step::Unchanged { key: draw_key(random), millis };
            }
            return Step::Feed { keys: draw_keys(0, random), millis };
        }
        _ => {}
    }
    if random.chance(2, 3) {
        // A call without keys confirms the locks, and one with many exceeds an answer.
        let count = [0, 1, 1, 1, 2, 2, 3, 10][random.below(8) as usize];
        return Step::Get((0..count).map(|_| draw_key(random)).collect());
    }
    Step::Scan {
        keys: if random.chance(1, 3) { 0..KEYS } else { draw_keys(0, random) },
        limit: [1, 3, 100, 100][random.below(4) as usize],
        is_reversed: random.chance(1, 3),
        is_filtered: random.chance(1, 6),
    }
}

fn draw_change(random: &mut Random) -> Change {
    let key = draw_key(random);
    match random.below(32) {
        0 => Change::Fence(draw_keys(0, random)),
        1 => Change::Clear(draw_keys(REGISTERS, random)),
        2..6 => Change::Insert(key),
        6..13 if key >= REGISTERS => Change::Delete(key),
        _ => Change::Put(key),
    }
}
