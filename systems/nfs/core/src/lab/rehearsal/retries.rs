//! The nodes that a router asks, with any times and any failures.

use std::time::Duration;

use model::Random;

use super::{Checked, pick};
use crate::lab::ensure;
use crate::router::{Router, Step, Timing};

const REQUESTS: usize = 30;

pub fn rehearse(random: &mut Random, log: &mut Vec<String>) -> Checked {
    let nodes = 1 + random.below(5) as usize;
    let timing =
        Timing { patience: Duration::from_secs(pick(&[1, 20, 60], random)), ..Timing::default() };
    let mut router = Router::new(nodes, timing);
    let (mut now, mut failures) = (Duration::ZERO, vec![None::<Duration>; nodes]);
    for _ in 0..REQUESTS {
        now += Duration::from_secs(random.below(4));
        let (file, began, successes) = (random.below(20), now, random.below(4));
        log.push(format!("a request for f{file} begins at {now:?}"));
        let mut route = router.begin(file, now);
        // The nodes that are left in this round, in the order that all gateways must share.
        let (mut round, mut attempts) = (None::<Vec<usize>>, 0);
        let mut last_pause = Duration::ZERO;
        loop {
            let step = router.next(&mut route, now);
            log.push(format!("{step:?} at {now:?}"));
            let must_end = attempts >= nodes && now - began >= timing.patience;
            ensure!(must_end == (step == Step::GiveUp), "it gives up at the wrong time");
            let left = round.get_or_insert_with(|| {
                let from_home = (0..nodes).map(|index| (file as usize + index) % nodes);
                let is_trusted =
                    |it: &usize| failures[*it].is_none_or(|at| now >= at + timing.suspicion);
                let (trusted, suspected): (Vec<usize>, Vec<usize>) =
                    from_home.partition(is_trusted);
                [trusted, suspected].concat()
            });
            match step {
                Step::GiveUp => break,
                Step::Pause(range) => {
                    ensure!(left.is_empty(), "it pauses before it has asked {left:?}");
                    let grows = range.end > last_pause || range.end == timing.longest_pause;
                    let is_short = !range.start.is_zero() && range.end <= timing.longest_pause;
                    ensure!(grows && is_short, "its pauses do not back off");
                    last_pause = range.end;
                    now += range.end;
                    round = None;
                }
                Step::Ask(node) => {
                    ensure!(left.first() == Some(&node), "it must ask the first of {left:?}");
                    left.remove(0);
                    attempts += 1;
                    if random.chance(successes, 4) {
                        router.note_success(node);
                        failures[node] = None;
                        break;
                    }
                    now += pick(&[Duration::ZERO, Duration::from_secs(1), timing.timeout], random);
                    router.note_failure(node, now);
                    failures[node] = Some(now);
                }
            }
        }
    }
    Ok(())
}
