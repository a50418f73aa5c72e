//! The messages of TrueTime, and the growth of ε between two polls, with the served settings.
//!
//! Each node polls every voter but itself. Between two polls its measurements age: each oscillator
//! may drift by ρ, and the measured clock may slew by 3ρ. So ε grows by 5ρ of the time that passes.

use std::time::Duration;

use exhibit::Lab;
use exhibit::theory::Measure;
use model::NodeId;
use simulator::AnySubject;
use simulator::timed::{Conditions, MILLIS, SECONDS, Simulation};

use super::Timekeeper;
use crate::Settings;

/// A time at which all nodes serve. The replies to a poll have just arrived.
const START: u64 = 2 * SECONDS + 10 * MILLIS;

/// A time that ends before the next poll.
const AGE: u64 = 30 * MILLIS;

/// The periods in which messages are counted.
const PERIODS: u64 = 10;

/// The microseconds by which ε may differ from its formula. Its interval is rounded to whole ones.
const ROUNDING: f64 = 1.0;

/// Returns the costs for 2 to 9 nodes. The last one is no voter, so it has only measurements.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    let Settings { drift, period, lease, .. } = Settings::USUAL;
    let (drift, voters) = (drift.0, nodes - 1);
    let tuning = format!("drift={drift} period={period:?} lease={lease:?} voters={voters}");
    let subject: AnySubject = Lab::<Timekeeper>::new(nodes).with(&tuning).into();
    let mut simulation = Simulation::new(&subject, 1, Conditions::calm(), 1, 0);
    let observer = NodeId(voters as u16);
    simulation.run(START);
    let (sent, fresh) = (simulation.messages(), epsilon(&simulation, observer));
    simulation.run(START + AGE);
    let growth = epsilon(&simulation, observer).saturating_sub(fresh).as_nanos() as f64 / 1e3;
    simulation.run(START + PERIODS * period.as_nanos() as u64);
    assert_eq!(simulation.violation(), None);
    let messages = (simulation.messages() - sent) as f64 / PERIODS as f64;
    let polls = ("2(n-1)²", (2 * voters * voters) as f64);
    let aging = ("5ρt", 5.0 * (f64::from(drift) / 1e6) * (AGE as f64 / 1e3));
    let between_polls = "ρ = 200 ppm, t = 30 ms between two polls; at a node that is no voter";
    vec![
        Measure::exact(nodes, "messages per period", "n-1 nodes are voters", messages, polls),
        Measure::exact(nodes, "growth of ε in µs", between_polls, growth, aging).within(ROUNDING),
    ]
}

fn epsilon(simulation: &Simulation<'_>, node: NodeId) -> Duration {
    let time = simulation.process(node).expect::<Timekeeper>().time();
    time.now(simulation.clock(node)).expect("A node without faults has the time.").epsilon()
}
