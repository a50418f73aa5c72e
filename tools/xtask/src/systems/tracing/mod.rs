//! Tracing: the collector, and the spans that the other systems send.

mod bench;
mod checks;
mod collector;
mod cost;
mod jaeger;
mod systems;

use crate::system::System;

/// The chores of tracing.
pub const SYSTEM: System = System {
    name: "tracing",
    package: "synod-tracing",
    tested_program: "synod-tracing",
    generators: &[],
    conformance: &[checks::PYTHON_SDK, checks::PAGE, checks::JAEGER],
    suite: Some(systems::send_to_jaeger),
    peer_name: "jaeger",
    peer: jaeger::install,
    benchmarks: &[bench::INTAKE, bench::GROWTH, cost::COST],
    promises: &[],
    train: bench::train,
};
