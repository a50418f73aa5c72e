//! The clients of a random run.
//!
//! One history runs on the simulated nodes, while the plan's operations split, merge and move the
//! ranges. Before it, each operation also stands for some short histories without nodes. A run
//! whose clients mix isolation levels has none of those.

use std::collections::VecDeque;

use model::{NodeId, NodeSet, Random};
use served::Output;
use simulator::{Clients, DrawRequest, HistoryVerdict, InterfaceEvent, Operation, Plan, Workload};
use spanner::{Advice, Call, Reply};

use super::host::Request;
use super::levels::Levels;
use super::link::Shared;
use super::mix::{Mix, pick};
use super::scripted::Scripted;
use super::sessions::Sessions;
use super::short;

/// The short histories of each operation. They then take most of the time of a run.
const SHORT_HISTORIES: u64 = 3;

/// Clients with served sessions on all nodes.
#[derive(Default)]
pub struct SqlClients {
    /// The percentage of runs whose clients mix isolation levels.
    pub levels: u64,
}

struct RunClients {
    sessions: Sessions,
    seed: u64,
    /// The time at which faults heal. A later call of `healed` begins a lasting fault.
    heal: u64,
    nodes: usize,
    operations: VecDeque<Operation>,
}

/// Puts the lines of a short history that has failed into the run's trace.
struct FailedHistory {
    violation: String,
    lines: VecDeque<String>,
}

impl Workload<Request, Output<Reply>> for SqlClients {
    fn clients<'a>(
        &self,
        plan: &Plan,
        _: DrawRequest<'a, Request>,
    ) -> Box<dyn Clients<Request, Output<Reply>> + 'a> {
        let mut random = Random::child(plan.seed, "levels");
        if random.chance(self.levels, 100) {
            let count = plan.nodes.max(pick(&mut random, &[3, 4, 6]));
            let world = Shared::new(random);
            let levels = Levels::draw(&world, count);
            let count = levels.count_clients(plan.nodes);
            return RunClients::start(Sessions::start(world, levels, plan.nodes, count), plan);
        }
        for operation in &plan.operations {
            let mut seeds = Random::child(plan.seed, &format!("histories {}", operation.count));
            for seed in (0..SHORT_HISTORIES).map(|_| seeds.bits()) {
                if let Err(violation) = short::run(seed, None) {
                    let mut lines = VecDeque::new();
                    _ = short::run(seed, Some(&mut lines));
                    let violation = format!("{violation} This is a short history, without nodes.");
                    return Box::new(FailedHistory { violation, lines });
                }
            }
        }
        let mut random = Random::child(plan.seed, "sessions");
        let mix = Mix::draw(&mut random);
        let count = plan.nodes.max(pick(&mut random, &[3, 4, 6]));
        RunClients::start(Scripted::start(random, mix, plan.nodes, count, "serializable"), plan)
    }
}

impl Clients<Request, Output<Reply>> for RunClients {
    fn next(&self) -> Option<u64> {
        let has_work = self.sessions.has_work();
        let clock = &self.sessions.world.lock().clock;
        if has_work {
            // A time at which the clients have already acted would cost them a millisecond.
            return Some(clock.now + 1);
        }
        clock.next().into_iter().chain(self.operations.front().map(|it| it.at)).min()
    }

    fn act(&mut self, now: u64, _: NodeSet) -> Option<(NodeId, Request)> {
        self.sessions.world.lock().clock.advance(now);
        while let Some(operation) = self.operations.pop_front_if(|it| it.at <= now) {
            self.change_range(operation);
        }
        self.sessions.next_request()
    }

    fn listens(&self) -> bool {
        true
    }

    fn observe(&mut self, now: u64, event: InterfaceEvent<Request, Output<Reply>>) {
        self.sessions.world.lock().clock.advance(now);
        match event {
            InterfaceEvent::Indication(node, Output::Reply { id, reply }) => {
                self.sessions.world.lock().take_reply(node, id, reply);
            }
            InterfaceEvent::Crash(node) => self.sessions.crash(node),
            InterfaceEvent::Restart(node) => self.sessions.connect(node),
            _ => {}
        }
    }

    fn healed(&mut self, now: u64, _: NodeSet) {
        let mut world = self.sessions.world.lock();
        world.has_healed = true;
        world.healed_at = Some(now);
        world.is_impaired = now > self.heal;
    }

    fn check_history(&self) -> HistoryVerdict {
        self.sessions.check_history()
    }

    fn settled(&self) -> Result<(), String> {
        self.sessions.check_end()
    }
}

impl RunClients {
    fn start(sessions: Sessions, plan: &Plan) -> Box<RunClients> {
        let operations = plan.operations.iter().copied().collect();
        Box::new(RunClients {
            sessions,
            seed: plan.seed,
            heal: plan.heal,
            nodes: plan.nodes,
            operations,
        })
    }

    fn change_range(&mut self, operation: Operation) {
        let mut random = Random::child(self.seed, &format!("range {}", operation.count));
        let node = NodeId(random.below(self.nodes as u64) as u16);
        let mut world = self.sessions.world.lock();
        let key = world.last_key.clone();
        let call = match random.below(6) {
            0 => Call::Advise(key, Advice::Merge),
            1 => Call::Advise(key, Advice::MoveTo(node)),
            2 | 3 => Call::Advise(key, Advice::LeadAt(node)),
            _ => spanner_keys::Request::Split(key).into(),
        };
        world.send(node, call);
    }
}

impl Clients<Request, Output<Reply>> for FailedHistory {
    fn next(&self) -> Option<u64> {
        self.lines.front().map(|_| 0)
    }

    fn act(&mut self, _: u64, up: NodeSet) -> Option<(NodeId, Request)> {
        Some((up.iter().next()?, Request::Line(self.lines.pop_front()?)))
    }

    fn check_history(&self) -> HistoryVerdict {
        HistoryVerdict::Violated(self.violation.clone())
    }
}
