//! The exhibit of TrueTime.

use std::time::Duration;

use exhibit::theory::Measure;
use exhibit::{Card, Exhibit, Family, Lab, Open, Pinned, Sketch, parameters};
use model::{Moment, NodeId, Random};
use simulator::timed::SECONDS;
use simulator::{MAX_DRIFT_PPM, Probes, Scale, SystemModel};

use super::monitor::OrderedIntervals;
use super::{Request, Timekeeper, costs};
use crate::node::Clock;
use crate::{Drift, Settings, Source, TrueTime};

/// The family of clocks that return intervals.
pub struct IntervalClocks;

impl Family<Timekeeper> for IntervalClocks {
    const NAME: &'static str = "time";

    type Parameters = ();
    type Monitor = OrderedIntervals;
    type Workload = Open;

    fn monitor(_: &Lab<Timekeeper>) -> OrderedIntervals {
        OrderedIntervals::default()
    }

    fn requests(_: &Lab<Timekeeper>, _: NodeId) -> Vec<Request> {
        vec![Request::Now, Request::Rotate]
    }

    fn request(_: &Lab<Timekeeper>, _: NodeId, count: u64, random: &mut Random) -> Option<Request> {
        let rotates = count < Probes::FIRST && random.chance(1, 8);
        Some(if rotates { Request::Rotate } else { Request::Now })
    }
}

parameters! {
    /// The settings of all nodes.
    pub struct Tuning {
        /// The largest drift of a clock, in parts per million.
        drift: u32 = MAX_DRIFT_PPM,
        /// The time from one poll to the next.
        period: Duration = Duration::from_millis(25) => [Duration::from_millis(10)],
        /// The time for which a measurement is valid.
        lease: Duration = Duration::from_millis(200) => [Duration::from_millis(100)],
        /// The number of first voters, or all nodes if there are fewer. Other nodes take turns.
        voters: u16 = 3 => [9],
        /// For stories: the bound of the machines' time service, which is then the source.
        machine: Option<Duration> = None,
    }
}

impl Exhibit for Timekeeper {
    type Family = IntervalClocks;
    type Parameters = Tuning;

    const CARD: Card = Card {
        name: "truetime",
        what: "a clock that returns an interval, from the median of the nodes' clocks",
        file: "systems/spanner/time/src/lib.rs",
        source: "Corbett et al. 2012",
        ..Card::USUAL
    };
    /// The first interval takes more ticks and timeouts than an exploration can afford.
    const EXPLORED: bool = false;
    const NEEDS: &'static [&'static str] = &["disk"];
    const PINNED: Pinned = Pinned {
        // Tests and stories catch the mutants that need a majority's time of day to jump.
        runs: &[
            ("minority", 4),
            ("never-age", 10),
            ("never-expire", 0),
            ("no-wait", 300),
            ("no-ceiling", 0),
        ],
        needs: 30,
        sizes: &[1, 3, 5],
        sound: 8,
        marks_from: 5,
        ..Pinned::USUAL
    };

    fn process(lab: &Lab<Self>, node: NodeId) -> Self {
        let Tuning { drift, period, lease, voters, machine } = lab.own;
        let source = if machine.is_some() { Source::Machine } else { Source::Peers };
        let settings = Settings { source, drift: Drift(drift), period, lease };
        let sizes = (lab.nodes as u16, voters.min(lab.nodes as u16));
        let time = TrueTime::new(node, settings, node.0 < sizes.1, lab.mutant);
        Timekeeper { time, sizes, error: machine.unwrap_or_default(), waiting: 0 }
    }

    fn check_parameters(lab: &Lab<Self>) -> Result<(), String> {
        let Tuning { drift, period, lease, voters, .. } = lab.own;
        if voters == 0 {
            return Err("voters takes a number above 0".into());
        }
        Settings { source: Source::Peers, drift: Drift(drift), period, lease }.check()
    }

    /// Returns the model of consensus. If some nodes are not voters, all recover in the end.
    fn model(lab: &Lab<Self>) -> SystemModel {
        let model = SystemModel::consensus(lab.nodes);
        if lab.nodes > 3 { SystemModel { core: lab.nodes, ..model } } else { model }
    }

    /// The time of day is 100 s at n0, and 2 ms more at each further node.
    fn time_of_day(_: &Lab<Self>, node: NodeId) -> Option<Moment> {
        Some(Moment(100 * SECONDS) + Duration::from_millis(2) * node.0.into())
    }

    fn sketch(&self) -> Sketch {
        let is_hidden = matches!(self.time.clock, Clock::Hidden { .. });
        let ceiling = format!("ceiling {}", self.time.durable.ceiling);
        Sketch::default().badge(Some(if is_hidden { "hidden".to_string() } else { ceiling }))
    }

    fn scale() -> Scale {
        Scale { faults: 3 * SECONDS, settle: 6 * SECONDS, operations: 1_500, max_faults: 40 }
    }

    const THEORY_SIZES: &'static [usize] = &[4, 6];

    fn theory(nodes: usize) -> Vec<Measure> {
        costs::measures(nodes)
    }
}
