//! A short history of the served sessions on a model of the map.
//!
//! Most bugs of SQL need a rare combination of statements, and no fault of a range. Without nodes,
//! a transaction costs little more than its statements, and many such histories have many mixes.

use std::collections::VecDeque;

use model::{NodeId, Random};
use simulator::HistoryVerdict;
use simulator::timed::{MILLIS, SECONDS};
use spanner::Reply;

use super::link::SKEW;
use super::map::ModelMap;
use super::mix::{Mix, pick};
use super::replay;
use super::scripted::Scripted;

/// The number of statements after which the faults heal.
const STEPS: usize = 160;

/// The time after which a history is endless. Its slowest transactions take a few seconds.
const TIME_LIMIT: u64 = 600 * SECONDS;

/// Runs and checks the history of a seed. It can keep the lines of a trace.
pub fn run(seed: u64, mut lines: Option<&mut VecDeque<String>>) -> Result<(), String> {
    let mut random = Random::new(seed);
    let mut mix = Mix::draw(&mut random);
    mix.pause = pick(&mut random, &[1, 4, 10, 40]) * MILLIS;
    let counter_keys = usize::from(mix.counter.is_some());
    let clients = pick(&mut random, &[1, 2, 2, 3, 3, 4, 6]);
    let mut level = "serializable";
    if clients == 1 {
        // Without rivals, each level must give the answers of the reference model.
        level = pick(&mut random, &["read committed", "repeatable read", level]);
        mix.deepen();
    }
    let nodes = clients.min(pick(&mut random, &[1, 2, 2, 3]));
    let mut crash_after = random.below(4 * STEPS as u64) as usize;
    let mut time_step = 1;
    if !mix.has_primary_keys() && random.chance(1, 2) {
        // Clocks then often show the same time, from which nodes make the keys of rows. Such steps
        // are too coarse to check how soon an interrupted statement ends.
        time_step = SKEW;
        mix.percent.interrupted = 0;
    }
    let mut map = ModelMap::new(Random::new(random.bits()));
    let mut sessions = Scripted::start(Random::new(random.bits()), mix, nodes, clients, level);
    let shared = sessions.world.clone();
    shared.lock().is_traced = lines.is_some();
    shared.lock().model_inbox = Some(Vec::new());
    let mut now = 0;
    while now < TIME_LIMIT {
        while let Some((node, request)) = sessions.next_request() {
            if let Some(lines) = &mut lines {
                lines.push_back(format!("{} µs, {node}: {request}", now / 1000));
            }
        }
        for (node, id, request) in shared.lock().model_inbox.replace(Vec::new()).unwrap_or_default()
        {
            map.submit(now, node, id, request);
        }
        let count = shared.lock().history.step_count;
        if count > crash_after && count < STEPS {
            crash_after = usize::MAX;
            let node = NodeId(random.below(nodes as u64) as u16);
            sessions.crash(node);
            map.crash(now, node);
            sessions.connect(node);
            continue;
        }
        let mut world = shared.lock();
        world.has_healed = count >= STEPS || world.is_starved;
        let timer = if sessions.have_ended() { None } else { world.clock.next() };
        let Some(next) = timer.into_iter().chain(map.next()).min() else { break };
        now = now.max(next.next_multiple_of(time_step));
        world.clock.advance(now);
        map.serve(now, world.has_healed);
        while let Some((node, id, result)) = map.take_reply(now) {
            let reply = Reply::Keys(result);
            world.trace(node, || format!("#{id} {reply}"));
            world.take_reply(node, id, reply);
        }
    }
    let end = sessions.check_end();
    let has_exact_keys = end.is_ok() && !shared.lock().history.has_batches;
    let keys = has_exact_keys.then(|| map.count_keys().wrapping_sub(counter_keys));
    match replay::check(&shared.lock().history, keys) {
        HistoryVerdict::Violated(violation) => Err(violation),
        HistoryVerdict::Holds | HistoryVerdict::Undecided(_) => end,
    }
}
