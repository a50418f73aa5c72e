//! The load that the proxy puts on a service whose instances all fail.

use exhibit::Lab;
use exhibit::theory::{Measure, even_run};
use simulator::timed::MILLIS;

use super::Node;
use super::interface::{FRONT, Request, Service};
use crate::Policy;

/// The requests of a run, and the time between two. Each ends before the next begins, and the last
/// one before an open breaker admits a probe.
const REQUESTS: u64 = 50;
const INTERVAL: u64 = 4 * MILLIS;

const RETRIES: u8 = 2;
const RESERVE: u8 = 4;
const FAILURES: u8 = 3;

/// Returns the attempts that reach the `nodes - 2` instances of `reviews`, with each protection.
pub(super) fn measures(nodes: usize) -> Vec<Measure> {
    // The first request finds the budget full, and so adds nothing to it.
    let earned = (REQUESTS - 1) * u64::from(Policy::default().retry_percent) / 100;
    vec![
        Measure::exact(
            nodes,
            "attempts, retries only",
            "m = 50 GETs all fail, and each may have r = 2 retries",
            count_attempts(nodes, RETRIES, u8::MAX, 0),
            ("m(1 + r)", (REQUESTS * u64::from(1 + RETRIES)) as f64),
        ),
        Measure::exact(
            nodes,
            "attempts, retry budget",
            "m = 50 GETs all fail; the budget holds b = 4 retries, and a request adds p = 0.2",
            count_attempts(nodes, RETRIES, RESERVE, 0),
            ("m + b + floor(p(m - 1))", (REQUESTS + u64::from(RESERVE) + earned) as f64),
        ),
        Measure::exact(
            nodes,
            "attempts, breakers",
            "m = 50 GETs all fail, without retries; a breaker opens after f = 3 failures",
            count_attempts(nodes, 0, RESERVE, FAILURES),
            ("f(n - 2)", (usize::from(FAILURES) * (nodes - 2)) as f64),
        ),
    ]
}

/// Counts the attempts of a run with these settings. With 0 `failures`, no breaker opens.
fn count_attempts(nodes: usize, retries: u8, reserve: u8, failures: u8) -> f64 {
    let mut lab = Lab::<Node>::new(nodes);
    lab.own.outage = true;
    lab.own.pause = u8::MAX;
    lab.own.retries = retries;
    lab.own.reserve = reserve;
    lab.own.failures = failures;
    let get = |id| Request::Call { id, service: Service::Reviews, is_idempotent: true };
    let requests = Vec::from_iter((1..=REQUESTS).map(|id| (id * INTERVAL, FRONT, get(id))));
    even_run(&lab, &requests, 1).messages_called("GET") as f64
}
