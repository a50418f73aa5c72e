//! MapReduce in the lab: the served master, workers, shuffle and publisher, with jobs that count
//! words.

mod costs;
mod files;
mod interface;
mod node;
mod runner;

use checker::{Bounds, Flushing};
use exhibit::theory::Measure;
use exhibit::{
    Card, Entry, Exhibit, Lab, Pinned, Standalone, exhibit, parameters, shortest, state_space,
};
use model::{NodeId, Random};
use monitors::Monitor;
use simulator::{Scale, SystemModel};

use crate::status::Verdict;
use files::{Shape, WORDS_PER_SPLIT};
use interface::{Ending, Fault, FileError, GROUP, MAX_FAILURES, Request, SIGNATURES, WORDS};
use node::Node;
use runner::SERVER;

/// Returns the exhibits of MapReduce.
#[inline(never)] // Otherwise every caller compiles them again.
pub fn entries() -> &'static [Entry] {
    const { &[exhibit::<Node>()] }
}

parameters! {
    /// The settings of the jobs.
    pub struct Jobs {
        /// Whether stragglers get backup attempts.
        backups: bool = true => [false],
        /// The milliseconds for which an attempt runs before it can get one.
        backup_after: u64 = 0 => [5, 150],
        /// The number of maps of the job in explorations and stories.
        maps: u8 = 1,
        /// The number of its reduces.
        reduces: u8 = 1,
        /// Whether its client may kill it.
        kills: bool = false,
        /// A cap on the tasks in a part of a checkpoint, and on the ended jobs that are kept.
        max_batch: usize = usize::MAX => [1, 2],
    }
}

/// Checks what the client of a job sees at its end. The invariants check the files.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Results;

impl Monitor<Request, Ending> for Results {
    fn indicated(&mut self, _: NodeId, ending: &Ending) -> Result<(), String> {
        let Ending { job, shape, verdict, counters, output, is_hindered } = ending;
        let parts = match (verdict, output) {
            (Verdict::Failed(why) | Verdict::Unknown(why), _)
                if shape.failures < MAX_FAILURES && !is_hindered =>
            {
                return Err(format!("The programs of {job} work, but it fails: {why}."));
            }
            (Verdict::Succeeded, Some(parts)) => parts,
            _ => return Ok(()),
        };
        let words = i64::from(shape.maps) * i64::from(WORDS_PER_SPLIT);
        let signatures: i64 = parts.values().map(|part| i64::from(part.signature) + 1).sum();
        match counters.get(GROUP, WORDS) {
            counted if counted != words => Err(format!(
                "The input of {job} has {words} words, but its counter says {counted}."
            )),
            _ if counters.get(GROUP, SIGNATURES) != signatures => {
                Err(format!("The counters of {job} include an attempt that its output does not."))
            }
            _ => Ok(()),
        }
    }
}

impl Exhibit for Node {
    type Family = Standalone<Results>;
    type Parameters = Jobs;

    const CARD: Card = Card {
        name: "mapreduce",
        what: "jobs whose tasks run again after faults, and whose output appears once",
        file: "systems/mapreduce/core/src/master/job.rs",
        source: "Dean, Ghemawat 2004",
        sizes: (2, 9),
        ..Card::USUAL
    };
    const AIMS_FAULTS: bool = true;
    const PINNED: Pinned = Pinned {
        states: &[
            state_space!(nodes = 3, settings = "timeouts=0", states = 5_102),
            state_space!(nodes = 2, settings = "crashes=1", states = 202_329),
        ],
        steps: &[shortest!(mutant = "both-commit", nodes = 3, settings = "timeouts=0", steps = 38)],
        runs: &[("*", 200)],
        sizes: &[2, 3, 5],
        sound: 100,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let backup_after = lab.own.backups.then_some(lab.own.backup_after);
        Node::new(node, backup_after, lab.own.max_batch, lab.mutant)
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        if lab.own.max_batch == 0 {
            return Err("max_batch takes a number above 0".into());
        }
        if lab.own.maps == 0 { Err("maps takes a number above 0".into()) } else { Ok(()) }
    }

    /// The master must return in the end, because it stands for a majority of its replicas.
    fn model(lab: &Lab<Self>) -> SystemModel {
        SystemModel { core: lab.nodes, ..SystemModel::consensus(lab.nodes) }
    }

    fn requests(lab: &Lab<Self>, node: NodeId) -> Vec<Request> {
        let shape = Shape { maps: lab.own.maps, reduces: lab.own.reduces, failures: 0 };
        let all =
            [Request::Submit(shape)].into_iter().chain(lab.own.kills.then_some(Request::Kill));
        all.filter(|_| node == SERVER).collect()
    }

    fn request(_: &Lab<Self>, node: NodeId, _: u64, random: &mut Random) -> Option<Request> {
        if node != SERVER {
            return random.chance(1, 2).then_some(Request::Damage);
        }
        Some(match random.below(12) {
            0..=2 => Request::Kill,
            3 => Request::Occupy,
            4..=5 => Request::Fail(Fault {
                after: random.below(6) as u8,
                error: [FileError::Unavailable, FileError::Failed][random.below(2) as usize],
                takes_effect: random.chance(1, 2),
            }),
            _ => Request::Submit(Shape {
                maps: 1 + random.below(4) as u8,
                reduces: random.below(3) as u8,
                failures: if random.chance(1, 4) { 1 + random.below(6) as u8 } else { 0 },
            }),
        })
    }

    fn bounds(_: &Lab<Self>) -> Bounds {
        Bounds { flushing: Flushing::Eager, timeouts: Some(1), ..Bounds::default() }
    }

    fn quick() -> (Lab<Self>, Bounds) {
        let lab = Lab::new(Self::CARD.nodes);
        let bounds = Bounds { timeouts: Some(0), ..Self::bounds(&lab) };
        (lab, bounds)
    }

    fn node_name(_: &Lab<Self>, node: NodeId) -> Option<String> {
        Some(if node == SERVER { "master and files" } else { "worker" }.into())
    }

    fn scale() -> Scale {
        Scale { operations: 60, ..Scale::default() }
    }

    const THEORY_SIZES: &'static [usize] = &[3, 5, 9];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
