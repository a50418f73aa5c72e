//! A running agent: the core, its timers, and the tasks that carry out its outputs.

mod admin;
mod console;
mod dns;
mod flags;
mod follower;
mod gossip;
mod probe;
mod secure_probe;
mod serve;
pub mod shared;
pub mod store;
mod threads;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::UNIX_EPOCH;

use mesh::dns::Zone;
use mesh::gossip::State;
use mesh::{Agent, Command, Input, Output, Reply, StoreRequest, Timer};
use model::{Choices, Effect, Moment, Out, Process, Random};
use node::request_queue::lock;
use spans::Context;
use tokio::sync::{Notify, broadcast, mpsc, oneshot};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

use crate::api::files::Sources;
pub use flags::AgentFlags;
pub use follower::Progress;
use gossip::Network;
pub use gossip::join;
pub use serve::{ADMIN, DNS, PORT, Serve};
use shared::Shared;
pub use shared::catch_up;
use store::Store;
use threads::Threads;

/// The changes that a blocking query may miss before it must look at the whole catalogue again.
const CHANGES: usize = 256;

/// An agent with everything that its ports need.
pub struct Running {
    core: Mutex<Core>,
    pub zone: Zone,
    pub store: Store,
    pub shared: Shared,
    pub threads: Threads,
    files: Sources,
    pub changes: broadcast::Sender<Topic>,
    /// The request of a client that the agent stop.
    pub stop: Notify,
    /// The numbers of DNS queries, of HTTP requests, and of changes so far.
    pub counts: Counts,
    network: Network,
    /// The queues of the store's writer and of its follower.
    requests: [mpsc::UnboundedSender<(StoreRequest, Option<Context>)>; 2],
    earlier_timer: Notify,
}

/// The answers that may have changed.
#[derive(Clone)]
pub enum Topic {
    All,
    Service(String),
    Sessions,
}

#[derive(Default)]
pub struct Counts {
    pub queries: AtomicU64,
    pub requests: AtomicU64,
    pub changes: AtomicU64,
    /// The answers that were drawn from the copies. Watchers of one query share each.
    pub drawn: AtomicU64,
    /// The latencies of the API's changes. A query may block for as long as its client asks.
    pub durations: node::Histogram,
}

struct Core {
    agent: Agent,
    out: Out<Agent>,
    deadlines: BTreeMap<Timer, Instant>,
    queue: BTreeSet<(Instant, Timer)>,
    calls: BTreeMap<u64, oneshot::Sender<Reply>>,
    last_call: u64,
    /// A call whose trace continues in the next write. A write has the changes of many calls.
    traced: Option<(u64, Context)>,
}

impl Running {
    /// Starts the agent on the current runtime.
    fn start(
        agent: Agent,
        zone: Zone,
        store: Store,
        files: Sources,
        network: Network,
        threads: Threads,
    ) -> Arc<Running> {
        let out = Out::new(Choices::Seeded(Random::new(RandomState::new().hash_one(0))));
        let (deadlines, queue, calls, traced) = Default::default();
        let [(writes, writer), (reads, follower)] = [(); 2].map(|()| mpsc::unbounded_channel());
        let first = mesh::store::Client::new(agent.name().into(), store.nodes.len(), None).node();
        let running = Arc::new(Running {
            core: Mutex::new(Core { agent, out, deadlines, queue, calls, last_call: 0, traced }),
            zone,
            shared: Shared::new(&store, first),
            store,
            threads,
            files,
            stop: Notify::new(),
            changes: broadcast::Sender::new(CHANGES),
            counts: Counts::default(),
            network,
            requests: [writes, reads],
            earlier_timer: Notify::new(),
        });
        tokio::spawn(store::serve(running.clone(), writer));
        tokio::spawn(store::serve(running.clone(), follower));
        tokio::spawn(running.clone().fire_timers());
        running.step(|agent, out| agent.start(out));
        running.threads.api.spawn(shared::follow(running.clone()));
        running.threads.api.spawn(shared::watch_size(running.clone()));
        running.threads.api.spawn(shared::watch_nodes(running.clone()));
        running
    }

    /// Looks at the agent.
    pub fn read<T>(&self, look: impl FnOnce(&Agent) -> T) -> T {
        look(&lock(&self.core).agent)
    }

    pub fn input(self: &Arc<Self>, input: Input) {
        self.step(|agent, out| agent.request(input, out));
    }

    /// Executes a command. The core replies within a few seconds.
    pub async fn call(self: &Arc<Self>, command: Command) -> Reply {
        let (sender, reply) = oneshot::channel();
        let call = {
            let core = &mut *lock(&self.core);
            core.last_call += 1;
            core.calls.insert(core.last_call, sender);
            if core.traced.is_none_or(|(_, context)| !context.is_sampled) {
                core.traced = spans::current().map(|context| (core.last_call, context));
            }
            core.last_call
        };
        self.input(Input::Call(call, command));
        reply.await.unwrap_or(Reply::Unconfirmed)
    }

    /// Reads the files of services again. An invalid one changes nothing.
    pub fn reload(self: &Arc<Self>) -> Result<(), String> {
        let files = self.files.read()?;
        self.read(|agent| agent.check_files(&files))?;
        self.input(Input::Files(files));
        Ok(())
    }

    fn step(self: &Arc<Self>, handler: impl FnOnce(&mut Agent, &mut Out<Agent>)) {
        let core = &mut *lock(&self.core);
        core.read_clock();
        handler(&mut core.agent, &mut core.out);
        self.drain(core);
    }

    /// Fires a timer, unless another thread has just set it again or cancelled it.
    fn fire(self: &Arc<Self>, due: Instant, timer: Timer) {
        let core = &mut *lock(&self.core);
        if core.deadlines.get(&timer) == Some(&due) {
            core.cancel(timer);
            core.read_clock();
            core.agent.timer(timer, &mut core.out);
            self.drain(core);
        }
    }

    fn drain(self: &Arc<Self>, core: &mut Core) {
        for effect in Vec::from_iter(core.out.drain()) {
            match effect {
                Effect::Indicate(output) => self.carry_out(output, core),
                Effect::Set(timer, range) => {
                    let due = Instant::now() + range.start;
                    core.cancel(timer);
                    core.deadlines.insert(timer, due);
                    core.queue.insert((due, timer));
                    if core.queue.first() == Some(&(due, timer)) {
                        self.earlier_timer.notify_one();
                    }
                }
                Effect::Cancel(timer) => core.cancel(timer),
            }
        }
    }

    /// Carries an output out without waiting. A receiver may be gone, so errors are ignored.
    fn carry_out(self: &Arc<Self>, output: Output, core: &mut Core) {
        match output {
            Output::Reply(call, reply) => {
                core.traced.take_if(|(traced, _)| *traced == call);
                _ = core.calls.remove(&call).map(|it| it.send(reply));
            }
            Output::Packet(to, messages) => self.network.send(to, &messages),
            Output::Exchange(to) => gossip::exchange_later(self.clone(), to),
            Output::Probe(number, target, timeout) => {
                let running = self.clone();
                self.threads.probes.spawn(async move {
                    let (health, why) = probe::run(&target, timeout).await;
                    running.input(Input::Probed(number, health, why));
                });
            }
            Output::Store(request) => {
                let traced = core.traced.take_if(|_| matches!(request, StoreRequest::Write { .. }));
                let queue = &self.requests[usize::from(matches!(request, StoreRequest::Follow(_)))];
                _ = queue.send((request, traced.map(|(_, context)| context)));
            }
            Output::Recovered => {}
            Output::Changed(service) => self.announce(service.map_or(Topic::All, Topic::Service)),
            Output::SessionsChanged => self.announce(Topic::Sessions),
            Output::Chore(chore) => shared::do_chore(self, chore),
            Output::Member(name, State::Failed) => warn!(event = "member", "{name} has failed"),
            Output::Member(name, State::Left) => info!(event = "member", "{name} has left"),
            Output::Member(name, state) => info!(event = "member", "{name} is {}", state.name()),
            Output::Checked(check, health, why) => {
                info!(event = "check", "{check} is {}: {why:?}", health.name());
            }
            Output::Warning(text) => warn!(event = "agent", "{text}"),
        }
    }

    fn announce(&self, topic: Topic) {
        self.counts.changes.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
        _ = self.changes.send(topic);
    }

    async fn fire_timers(self: Arc<Self>) {
        loop {
            let next = lock(&self.core).queue.first().copied();
            match next {
                Some((due, timer)) if due <= Instant::now() => {
                    self.fire(due, timer);
                    tokio::task::consume_budget().await;
                }
                Some((due, _)) => tokio::select! {
                    () = sleep_until(due) => {}
                    () = self.earlier_timer.notified() => {}
                },
                None => self.earlier_timer.notified().await,
            }
        }
    }
}

impl Core {
    fn read_clock(&mut self) {
        self.out.set_time_of_day(Moment::ZERO + UNIX_EPOCH.elapsed().unwrap_or_default());
    }

    fn cancel(&mut self, timer: Timer) {
        if let Some(due) = self.deadlines.remove(&timer) {
            self.queue.remove(&(due, timer));
        }
    }
}
