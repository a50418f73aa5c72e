//! `synod chaos`: the served store as real processes, under the faults of a plan.

use std::path::PathBuf;

use ::chaos::store::{
    self, Config, Liar, RESIZED_NODES, Scenario, WorkloadConfig, remaining_nodes,
};
use clap::Args;
use clap::builder::PossibleValuesParser;
use commands::cluster::chaos::{ChaosFlags, this_program};
use commands::failure::Failure;
use commands::print::print_line;
use commands::program::asks_for_json;
use commands::watch::interrupt;
use model::{NodeId, NodeSet};
use server::{LIES, StoreOrder};
use simulator::timed::{Conditions, Fault};
use simulator::{Plan, ScheduledFault};

use crate::engines::{crash, exhibit_of};

/// Which faults to inject, and how clients use the store meanwhile.
#[derive(Args)]
#[command(after_help = "\
A plan is a list of faults and their times in nanoseconds. `synod sim store --draw FILE` writes one,
and `synod sim store --plan FILE` simulates it. This command injects its faults into a real cluster
of `synod serve` processes, on free ports and in a directory of its own:

  crash             kill -9, then a restart on the same log
  pause             SIGSTOP, then SIGCONT
  partition         connections between the nodes break and new ones wait, in one direction or both
  blocked link      messages wait until the fault ends
  packet faults,    connections break as often as messages would be lost
    omission
  damaged log       a bit at the end of a stopped node's log flips: the node must refuse to start
  lost frames       the last frames of a stopped node's log disappear (only --without disk); a node
                    that has lost its whole log is refused, and joins again as a new member, or
                    stays away if the engine has fixed members
  stalled disk      every sync of the node waits until the fault ends
  clock jump        the clock of a node jumps forward or back

The report names every part of the plan that cannot be injected into real processes. All the time,
clients get, put and compare-and-swap keys, add to a set, and append to lists in transactions, which
they retry at other nodes. Once the faults have healed, every node of the plan's core
must accept writes again, and no acknowledged write may be lost. The exit code is 0 if nothing is
violated, 1 for safety, 4 for liveness, 5 if a node exits by itself, and 2 if the result is unknown.

With --order pbft or hotstuff, n0 lies during the whole run, also while it leads, and clients use
only the other nodes. A damaged or lost log then becomes a crash, because a second node that is
faulty for good would exceed f.

  synod chaos --seed 6                                  a plan drawn from a seed
  synod sim store --nodes 3 --seed 6 --draw plan.json   the same plan as a file
  synod chaos --plan plan.json --trace
  synod verify synod-history.jsonl --model revisions
  synod chaos --upgrade-from old/synod                  replaces the last release node by node
  synod chaos --resize                                  lets nodes join and leave
  synod chaos --incidents --seed 2 --trace              breaks disks and replaces members
  synod chaos --order pbft --lie twins                  lets the first leader equivocate
")]
pub struct Chaos {
    /// Start every node with this program, such as the previous release, and replace one after the
    /// other by this version, without any other fault
    #[arg(long, value_name = "PROGRAM", conflicts_with = "plan")]
    upgrade_from: Option<PathBuf>,
    /// Start one node, let the cluster grow to three and five nodes, and shrink to three, without
    /// any other fault. The leader is among those that leave
    #[arg(long, conflicts_with_all = ["plan", "nodes", "upgrade_from", "order"])]
    resize: bool,
    /// Cause incidents in a random order instead of the faults of a plan: stalled, full, failing,
    /// lying and wiped disks, clock jumps, restarts, state transfers and replaced members
    #[arg(long, conflicts_with_all = ["plan", "resize", "upgrade_from", "order"])]
    incidents: bool,
    /// The consensus engine
    #[arg(long, default_value_t, value_parser = crate::serve::order())]
    order: StoreOrder,
    /// How one node of a Byzantine engine lies, as for `serve`, or none [default: all]
    #[arg(long, value_name = "KIND", value_parser = lies())]
    lie: Option<String>,
    #[command(flatten)]
    flags: ChaosFlags,
}

impl Chaos {
    /// Runs the cluster, checks what its clients saw, and exits with the verdict's code.
    pub fn run(self) -> Result<(), Failure> {
        let mut plan = self.plan()?;
        let liar = self.choose_liar(&mut plan)?;
        if let Some(Liar { node, lie }) = liar.as_ref().filter(|_| !asks_for_json()) {
            print_line(format_args!("{node} lies: {lie}"));
        }
        let (flags, program) = (&self.flags, this_program()?);
        let workload = WorkloadConfig {
            clients: flags.clients,
            think_time: flags.think_time(),
            timeout: flags.timeout(),
            seed: plan.seed,
        };
        let first_program = self.upgrade_from.clone().unwrap_or_else(|| program.clone());
        let scenario = match (self.resize, self.incidents) {
            (true, _) => Scenario::Resize,
            (_, true) if plan.nodes < 3 => {
                return Err(Failure::new("incidents need at least 3 nodes"));
            }
            (_, true) => Scenario::Incidents,
            _ => Scenario::Plan,
        };
        flags.run(|folder, progress| {
            let (order, folder) = (self.order, folder.to_path_buf());
            let config = Config { plan, workload, program, first_program, order, scenario, folder };
            store::run(liar.as_ref(), &config, interrupt(), progress)
        })
    }

    fn plan(&self) -> Result<Plan, Failure> {
        let store = exhibit_of(self.order).map_err(Failure::new)?;
        let usual = if self.resize { RESIZED_NODES } else { self.order.usual_nodes().into() };
        let plan = self.flags.plan(store, usual)?;
        self.order.check_nodes(plan.nodes).map_err(|error| Failure::new(error.to_string()))?;
        Ok(match self.upgrade_from {
            Some(_) => upgrade(plan),
            None if self.resize => Plan { core: remaining_nodes(), ..without_faults(plan) },
            None if self.incidents => without_faults(plan),
            None => plan,
        })
    }

    /// Returns the node that lies, if any, and adapts the plan to it.
    fn choose_liar(&self, plan: &mut Plan) -> Result<Option<Liar>, Failure> {
        let lie = match (self.lie.as_deref(), self.order.is_byzantine()) {
            (Some(NO_LIE), _) | (None, false) => return Ok(None),
            (lie, true) => lie.unwrap_or("all").to_string(),
            (Some(_), false) => {
                let text =
                    format!("{} tolerates no liar: add --order pbft or hotstuff", self.order);
                return Err(Failure::new(text));
            }
        };
        // The liar may withhold its votes, so every other node must come back.
        for ScheduledFault { fault, .. } in &mut plan.faults {
            if let Fault::DamageLog { node, down, .. } | Fault::LoseFrames { node, down, .. } =
                *fault
            {
                *fault = crash(node, down);
            }
        }
        (plan.core, plan.byzantine) = (NodeSet::first(plan.nodes), NodeSet::EMPTY);
        Ok(Some(Liar { node: NodeId(0), lie }))
    }
}

/// The value of `--lie` with which all nodes are correct.
const NO_LIE: &str = "none";

fn lies() -> PossibleValuesParser {
    PossibleValuesParser::new(LIES.into_iter().chain([NO_LIE]))
}

/// Returns the plan without its faults.
fn without_faults(plan: Plan) -> Plan {
    let (conditions, core) = (Conditions::calm(), NodeSet::first(plan.nodes));
    let (faults, operations, parameters) = Default::default();
    Plan { conditions, byzantine: NodeSet::EMPTY, faults, operations, parameters, core, ..plan }
}

/// Returns a plan in which each node stops once, and starts again a moment later.
fn upgrade(plan: Plan) -> Plan {
    /// The time between two restarts, and the time that each takes, in nanoseconds.
    const PAUSE: u64 = 2_000_000_000;
    const DOWN: u64 = 100_000_000;
    let restart = |node: NodeId| ScheduledFault {
        at: PAUSE * (node.index() as u64 + 1),
        fault: crash(node, DOWN),
        at_leader: false,
    };
    Plan {
        faults: NodeId::first(plan.nodes).map(restart).collect(),
        heal: PAUSE * (plan.nodes as u64 + 2),
        ..without_faults(plan)
    }
}

#[cfg(test)]
mod tests {
    use clap::{Command, FromArgMatches};

    use super::*;

    #[test]
    fn every_drawn_plan_ends_with_the_search_for_lost_writes() {
        exhibit::register(::store::lab::entries().iter().copied());
        for seed in 0..300 {
            let arguments = ["chaos".to_string(), format!("--seed={seed}")];
            let flags = Chaos::augment_args(Command::new("chaos")).get_matches_from(arguments);
            let plan = Chaos::from_arg_matches(&flags).unwrap().plan();
            assert!(plan.is_ok_and(|plan| plan.settle > 0), "seed {seed}");
        }
    }
}
