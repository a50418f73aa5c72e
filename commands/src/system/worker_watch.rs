//! Tells the console which workers are registered, and which have failed.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use model::NodeId;
use node::Handle;
use node::admin::{Content, Departures, Finding, MemberState, Severity};
use node::request_queue::lock;
use replica::workers::{HasWorkers, Registration, WorkerReply};
use replica::{Operation, ReplicatedQuery, ReplicatedReply};
use served::Served;

use super::join::OperationOf;
use super::over_order::ThreadSafeMachine;
use super::workers::execute;

/// The time between two looks at the numbers of workers.
const INTERVAL: Duration = Duration::from_secs(2);

/// The time after which the list is read although those numbers are the same.
const MAX_AGE: Duration = Duration::from_secs(20);

/// The addresses that a finding lists.
const LISTED: usize = 5;

#[derive(Default)]
struct Workers {
    registered: Vec<(NodeId, Registration)>,
    departures: Arc<Mutex<Departures>>,
}

/// Keeps the workers of a console current until the node stops, and takes the console's inspection.
/// It is for [`System::extend_console`](super::System::extend_console).
pub fn watch_workers<M, P>(console: &mut Content, node: &Handle<P>, system: &'static str)
where
    M: HasWorkers + ThreadSafeMachine + 'static,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
    P: Send + 'static,
{
    let workers = Arc::new(Mutex::new(Workers::default()));
    tokio::spawn(node::housekeeping(follow::<M, P>(node.clone(), workers.clone())));
    let shared = workers.clone();
    console.workers = Some(Box::new(move || lock(&shared).members()));
    // Otherwise a dead worker stays registered, so one that has left was removed.
    if !M::KEEPS_EXPIRED {
        console.departures = Some(lock(&workers).departures.clone());
        console.inspect = Some(Box::new(move || {
            Box::pin(std::future::ready(Vec::from_iter(lock(&workers).failures(system))))
        }));
    }
}

async fn follow<M, P>(node: Handle<P>, workers: Arc<Mutex<Workers>>)
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    // A worker has no such gauges, so only the members with a seat read the list.
    let mut known_counts = [0, 0];
    let mut last_read = Instant::now();
    while !node.queue().is_stopping() {
        if let Some(report) = node.report().await {
            let gauge = |name| report.gauges.iter().find(|it| it.0 == name).map_or(0, |it| it.2);
            let counts = ["registered_workers", "expired_workers"].map(gauge);
            let is_old = counts != [0, 0] && last_read.elapsed() > MAX_AGE;
            if (counts != known_counts || is_old)
                && let Some(registered) = read::<M, P>(&node).await
            {
                lock(&workers).replace(registered);
                known_counts = counts;
                last_read = Instant::now();
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Returns the workers as this node knows them, which needs no quorum.
async fn read<M, P>(node: &Handle<P>) -> Option<Vec<(NodeId, Registration)>>
where
    M: HasWorkers,
    P: Served<Call: From<OperationOf<M>>, Reply: TryInto<ReplicatedReply<M::Reply>>>,
{
    let mut registered = Vec::new();
    let mut next = Some(NodeId(0));
    while let Some(first) = next {
        let query = Operation::LocalRead(ReplicatedQuery::Machine(M::worker_query(first)));
        let Ok(WorkerReply::Page(page, rest)) = execute::<M, P>(query, node).await else {
            return None;
        };
        registered.extend(page);
        next = rest;
    }
    Some(registered)
}

impl Workers {
    fn replace(&mut self, registered: Vec<(NodeId, Registration)>) {
        let addresses = registered.iter().map(|(_, it)| it.member.clients.concat());
        lock(&self.departures).observe(addresses.collect(), Instant::now());
        self.registered = registered;
    }

    fn members(&self) -> Vec<MemberState> {
        let describe = |(number, it): &(NodeId, Registration)| MemberState {
            number: *number,
            name: it.member.name.clone(),
            role: "worker".into(),
            clients: it.member.clients.clone(),
            peers: it.member.peers.clone(),
            is_connected: !it.is_expired,
            silence: None,
        };
        let departures = lock(&self.departures);
        let now = Instant::now();
        let all = self.registered.iter().map(describe);
        all.filter(|worker| !departures.has_stopped(&worker.clients.concat(), now)).collect()
    }

    fn failures(&self, system: &str) -> Option<Finding> {
        let departures = lock(&self.departures);
        let addresses = departures.failures(Instant::now());
        let listed = match addresses.len() {
            0 => return None,
            1..=LISTED => addresses.join(", "),
            all => format!("{} and {} more", addresses[..LISTED].join(", "), all - LISTED),
        };
        let summary = format!("Workers that have left unexpectedly in the last 15 min: {listed}.");
        Some(Finding::new(Severity::Warning, summary).suggest(
            "The others do their work. Start them again:",
            format!("systemctl start synod-{system}"),
        ))
    }
}
