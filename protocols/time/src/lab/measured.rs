//! Readings in simulated runs, compared with the clock that they should show.

use exhibit::theory::Measure;
use exhibit::{Exhibit, Lab};
use model::{NodeId, NodeSet, Process};
use simulator::any::AnyValue;
use simulator::timed::{Conditions, Fault, MICROS, MILLIS, SECONDS, Simulation, Spread};
use simulator::{AnySubject, InterfaceEvent};

use crate::{ReadClock, Reading, SERVER, difference};

/// A reading in a simulated run.
pub struct MeasuredReading {
    /// By how much it was too late, in milliseconds; negative if it was too early.
    pub wrong_by: f64,
    /// The error that the node claimed, in milliseconds.
    pub error: f64,
}

/// The delay of a message in runs in which all take equally long, in nanoseconds.
const EVEN_DELAY: u64 = 200 * MICROS;

/// How much longer a reply takes than its request in an asymmetric network, in nanoseconds.
const ASYMMETRY: u64 = MILLIS;

/// Lets a node read the time `count` times, every tenth of a second, after the nodes had a second
/// to synchronize. If `is_asymmetric`, each reply of the server takes longer than its request.
pub fn readings<P>(
    lab: &Lab<P>,
    node: NodeId,
    (conditions, is_asymmetric): (Conditions, bool),
    count: u64,
) -> Vec<MeasuredReading>
where
    P: Exhibit + Process<Request = ReadClock, Indication = Reading>,
{
    let subject: AnySubject = lab.clone().into();
    let mut simulation = Simulation::new(&subject, 1, conditions, u32::MAX, 0);
    let mut readings = Vec::new();
    simulation.listen();
    for number in 0..count {
        simulation.run(SECONDS + number * SECONDS / 10);
        if is_asymmetric {
            let (from, to) = (NodeSet::from_iter([SERVER]), NodeSet::first(lab.nodes));
            simulation.inject(&Fault::Block { from, to, span: EVEN_DELAY + ASYMMETRY });
        }
        simulation.request(node, AnyValue::new(ReadClock));
        simulation.run(simulation.now() + SECONDS / 20);
        for event in simulation.client_events() {
            let InterfaceEvent::Indication(_, reading) = event else { continue };
            let Reading { time, error, .. } = *reading.expect::<Reading>();
            let nanos = difference(time, simulation.clock(SERVER));
            let millis = |nanos: f64| nanos / MILLIS as f64;
            readings.push(MeasuredReading {
                wrong_by: millis(nanos as f64),
                error: millis(error.as_nanos() as f64),
            });
        }
    }
    assert_eq!(simulation.violation(), None, "{}", subject.name());
    assert_eq!(readings.len() as u64, count, "{} has not returned all readings", subject.name());
    readings
}

/// Returns conditions in which all messages take equally long.
pub fn even() -> Conditions {
    Conditions { delay: Spread { least: EVEN_DELAY, most: EVEN_DELAY }, ..Conditions::calm() }
}

/// Compares the error of a reading with half of the asymmetry.
pub fn half_of_asymmetry<P>(lab: &Lab<P>) -> Measure
where
    P: Exhibit + Process<Request = ReadClock, Indication = Reading>,
{
    let readings = readings(lab, NodeId(1), (even(), true), 1);
    Measure::exact(
        lab.nodes,
        "error with asymmetric delays, in ms",
        "the reply takes 1 ms longer than the request; the clock seems to be behind",
        -readings[0].wrong_by,
        ("half of the asymmetry", ASYMMETRY as f64 / MILLIS as f64 / 2.0),
    )
}

/// Compares the largest error of a hundred readings of the last node with the largest that a node
/// claims.
pub fn largest_error<P>(lab: &Lab<P>, formula: &'static str) -> Measure
where
    P: Exhibit + Process<Request = ReadClock, Indication = Reading>,
{
    let last = NodeId(lab.nodes as u16 - 1);
    let readings = readings(lab, last, (Conditions::calm(), false), 100);
    let largest =
        |value: fn(&MeasuredReading) -> f64| readings.iter().map(value).fold(0.0, f64::max);
    Measure::exact(
        lab.nodes,
        "largest error, in ms",
        "100 readings of the last node; messages take 0.1 to 0.3 ms",
        largest(|reading| reading.wrong_by.abs()),
        (formula, largest(|reading| reading.error)),
    )
    .at_most()
}
