//! The invariants and marks of the exhibit. They compare the proxy's counts with the calls that
//! `front` really has in flight.

use model::{Event, Invariant, Mark, NodeId, Protocol};

use super::Node;
use super::front::Front;
use super::interface::{Message, Service};
use crate::upstream::Instance;
use crate::{BreakerState, Call, Mutant, Outcome, Upstream};

impl Protocol for Node {
    type Mutant = Mutant;

    const INVARIANTS: &'static [Invariant<Self>] = &[
        Invariant { name: "isolation", holds: |nodes| for_each_service(nodes, isolation) },
        Invariant { name: "no leak", holds: |nodes| for_each_service(nodes, no_leak) },
        Invariant { name: "one probe", holds: |nodes| for_each_service(nodes, one_probe) },
        Invariant { name: "retry budget", holds: |nodes| for_each_service(nodes, retry_budget) },
    ];

    const MARKS: &'static [Mark<Self>] = &[
        Mark { name: "a breaker opens", seen: |_, node| has_breaker(node, "open") },
        Mark { name: "a probe is in flight", seen: |_, node| has_breaker(node, "half-open") },
        Mark {
            name: "a probe closes a breaker",
            seen: |_, node| {
                instances(node).any(|it| it.breaker.is_closed() && it.breaker.generation > 0)
            },
        },
        Mark {
            name: "a request is retried",
            seen: |event, _| {
                matches!(
                    event,
                    Event::Message(
                        _,
                        Message::Reply { attempt: 2.., outcome: Outcome::Success, .. }
                    )
                )
            },
        },
    ];

    /// Checks that only the success of a probe closes a breaker.
    fn check_step(before: &Self, after: &Self) -> Result<(), String> {
        let Some(front) = &before.front else { return Ok(()) };
        for old in instances(before).filter(|old| !old.breaker.is_closed()) {
            let is_same =
                |new: &&Instance<NodeId>| (new.address, new.number) == (old.address, old.number);
            let has_closed =
                instances(after).find(is_same).is_some_and(|it| it.breaker.is_closed());
            if has_closed && leases(front, old).is_empty() {
                return Err(format!("The breaker of {} closes without a probe.", old.address));
            }
        }
        Ok(())
    }
}

type Check = fn(&Front, Service, &Upstream<NodeId>) -> Result<(), String>;

fn for_each_service(nodes: &[&Node], check: Check) -> Result<(), String> {
    let Some(front) = nodes.iter().find_map(|node| node.front.as_ref()) else { return Ok(()) };
    let mut services = [Service::Catalog, Service::Reviews].into_iter().zip(&front.upstreams);
    services.try_for_each(|(service, upstream)| check(front, service, upstream))
}

/// Checks that calls to one service never hold all workers while a request for the other waits.
fn isolation(front: &Front, service: Service, _: &Upstream<NodeId>) -> Result<(), String> {
    match front.waiting.iter().find(|job| job.service == service) {
        Some(job) if calls(front, service).next().is_none() => {
            Err(format!("#{} needs only {service}, but its neighbour holds every worker.", job.id))
        }
        _ => Ok(()),
    }
}

fn no_leak(front: &Front, service: Service, upstream: &Upstream<NodeId>) -> Result<(), String> {
    let (counted, real) = (upstream.in_flight() as usize, calls(front, service).count());
    if counted != real {
        return Err(format!("The bulkhead of {service} counts {counted} calls, but has {real}."));
    }
    for Instance { number, address, in_flight, .. } in &upstream.instances {
        let real = calls(front, service).filter(|call| call.instance == Some(*number)).count();
        if *in_flight as usize != real {
            return Err(format!(
                "The proxy counts {in_flight} calls to {address}, but has {real}."
            ));
        }
    }
    Ok(())
}

/// Checks that a half-open breaker has its probe, and that an earlier one has had its time.
fn one_probe(front: &Front, _: Service, upstream: &Upstream<NodeId>) -> Result<(), String> {
    for instance in &upstream.instances {
        let (leases, address) = (leases(front, instance), instance.address);
        if leases.windows(2).any(|pair| pair[1] - pair[0] < upstream.policy.probe_lease()) {
            return Err(format!("The breaker of {address} admits two probes at once."));
        }
        let state = instance.breaker.state;
        if matches!(state, BreakerState::HalfOpen { until } if !leases.contains(&until)) {
            return Err(format!("The breaker of {address} waits for a probe that has ended."));
        }
    }
    Ok(())
}

fn retry_budget(front: &Front, service: Service, to: &Upstream<NodeId>) -> Result<(), String> {
    let (requests, retries) = front.sent[service as usize];
    let share = requests * u64::from(to.policy.retry_percent) / 100;
    match retries <= u64::from(to.policy.retry_reserve) + share {
        true => Ok(()),
        false => Err(format!("{service} gets {retries} retries for {requests} requests.")),
    }
}

fn calls(front: &Front, service: Service) -> impl Iterator<Item = &Call> {
    front.running.values().filter(move |it| it.job.service == service).map(|it| &it.call)
}

/// Returns when the leases of the probes end that a breaker has admitted since it last opened.
fn leases(front: &Front, instance: &Instance<NodeId>) -> Vec<model::Moment> {
    let is_catalog = instance.address == super::interface::CATALOG;
    let calls = calls(front, if is_catalog { Service::Catalog } else { Service::Reviews });
    let permits = calls.filter(|it| it.instance == Some(instance.number)).flat_map(|it| it.permit);
    let current = permits.filter(|permit| permit.generation == instance.breaker.generation);
    let mut leases = Vec::from_iter(current.flat_map(|permit| permit.lease));
    leases.sort();
    leases
}

pub fn instances(node: &Node) -> impl Iterator<Item = &Instance<NodeId>> {
    node.front.iter().flat_map(|front| &front.upstreams).flat_map(|upstream| &upstream.instances)
}

fn has_breaker(node: &Node, state: &str) -> bool {
    instances(node).any(|instance| instance.breaker.state.name() == state)
}
