//! A running agent: the core, its timers, and the tasks that carry out its outputs.

mod admin;
mod console;
mod dns;
mod flags;
mod gossip;
mod probe;
mod serve;
pub mod store;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};

use mesh::dns::Zone;
use mesh::gossip::State;
use mesh::{Agent, Command, Input, Output, Reply, StoreRequest, Timer};
use model::{Choices, Effect, Out, Process, Random};
use node::request_queue::lock;
use spans::Context;
use tokio::sync::{Notify, broadcast, mpsc, oneshot};
use tokio::time::{Instant, sleep_until};
use tracing::{info, warn};

pub use flags::AgentFlags;
use gossip::Network;
pub use gossip::join;
pub use serve::{ADMIN, DNS, PORT, Serve};
use store::Store;

/// The changes that a blocking query may miss before it must look at the whole catalogue again.
const CHANGES: usize = 256;

/// An agent with everything that its ports need. All tasks run on one thread.
pub struct Running {
    core: Mutex<Core>,
    pub zone: Zone,
    pub store: Store,
    /// The files and folders that define services.
    pub files: Vec<PathBuf>,
    /// The services whose answers may have changed. `None` stands for all.
    pub changes: broadcast::Sender<Option<String>>,
    /// The numbers of DNS queries, of HTTP requests, and of changes so far.
    pub counts: Counts,
    network: Network,
    /// The queues of the store's writer and of its follower.
    requests: [mpsc::UnboundedSender<(StoreRequest, Option<Context>)>; 2],
    earlier_timer: Notify,
}

#[derive(Default)]
pub struct Counts {
    pub queries: AtomicU64,
    pub requests: AtomicU64,
    pub changes: AtomicU64,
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
        files: Vec<PathBuf>,
        network: Network,
    ) -> Arc<Running> {
        let out = Out::new(Choices::Seeded(Random::new(RandomState::new().hash_one(0))));
        let (deadlines, queue, calls, traced) = Default::default();
        let [(writes, writer), (reads, follower)] = [(); 2].map(|()| mpsc::unbounded_channel());
        let running = Arc::new(Running {
            core: Mutex::new(Core { agent, out, deadlines, queue, calls, last_call: 0, traced }),
            zone,
            store,
            files,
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
        let files = crate::api::files::read(&self.files)?;
        self.read(|agent| agent.check_files(&files))?;
        self.input(Input::Files(files));
        Ok(())
    }

    fn step(self: &Arc<Self>, handler: impl FnOnce(&mut Agent, &mut Out<Agent>)) {
        let core = &mut *lock(&self.core);
        handler(&mut core.agent, &mut core.out);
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
                tokio::spawn(async move {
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
            Output::Changed(service) => {
                self.counts.changes.fetch_add(1, std::sync::atomic::Ordering::Relaxed);
                _ = self.changes.send(service);
            }
            Output::Member(name, State::Failed) => warn!(event = "member", "{name} has failed"),
            Output::Member(name, State::Left) => info!(event = "member", "{name} has left"),
            Output::Member(name, state) => info!(event = "member", "{name} is {}", state.name()),
            Output::Checked(check, health, why) => {
                info!(event = "check", "{check} is {}: {why:?}", health.name());
            }
            Output::Warning(text) => warn!(event = "agent", "{text}"),
        }
    }

    async fn fire_timers(self: Arc<Self>) {
        loop {
            let next = lock(&self.core).queue.first().copied();
            match next {
                Some((due, timer)) if due <= Instant::now() => {
                    lock(&self.core).cancel(timer);
                    self.step(|agent, out| agent.timer(timer, out));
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
    fn cancel(&mut self, timer: Timer) {
        if let Some(due) = self.deadlines.remove(&timer) {
            self.queue.remove(&(due, timer));
        }
    }
}
