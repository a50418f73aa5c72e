//! An agent that a test drives by hand.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use mesh::Timer;
use mesh::gossip::Member;
use mesh::{Agent, Command, Input, Instance, Output, Reply, Settings, StoreRequest, StoreResponse};
use model::{Choices, Effect, Moment, Out, Process, Random};

pub struct Driven {
    pub agent: Agent,
    /// The timers that are set, with their durations.
    pub timers: BTreeMap<Timer, Duration>,
    /// The instances that a claim finds.
    pub stored: Vec<Instance>,
    /// The instances of the last write.
    pub written: Vec<Instance>,
    /// Whether writes get no response.
    pub is_store_silent: bool,
    /// The time of day.
    pub now: Moment,
    pub revision: u64,
}

pub fn member(name: &str, host: u8) -> Member {
    let (meta, versions) = Default::default();
    Member { name: name.into(), address: address(host), meta, versions }
}

pub fn address(host: u8) -> SocketAddr {
    ([10, 0, 0, host], 8501).into()
}

pub fn instance(id: &str, address: &str, port: u16) -> Instance {
    let (id, service, address) = (id.into(), "Web".into(), address.into());
    Instance { id, service, address, port, weights: [3, 1], ..Instance::default() }
}

impl Driven {
    /// Returns the agent `me`, which has not started. Its store answers at once.
    pub fn new(seeds: &[&str]) -> Driven {
        let (me, seeds) = (member("me", 1), seeds.iter().map(|it| it.to_string()).collect());
        let (period, update_interval) = (Duration::from_secs(1), Duration::from_secs(300));
        let settings = Settings { me, seeds, period, retention: 100, update_interval };
        Driven {
            agent: Agent::new(settings, None),
            timers: BTreeMap::new(),
            stored: Vec::new(),
            written: Vec::new(),
            is_store_silent: false,
            now: Moment::ZERO,
            revision: 0,
        }
    }

    pub fn started(seeds: &[&str]) -> Driven {
        let mut driven = Driven::new(seeds);
        driven.start();
        driven
    }

    pub fn start(&mut self) {
        self.run(|agent, out| agent.start(out));
    }

    pub fn input(&mut self, input: Input) -> Vec<Output> {
        self.run(|agent, out| agent.request(input, out))
    }

    pub fn fire(&mut self, timer: Timer) -> Vec<Output> {
        assert!(self.timers.remove(&timer).is_some(), "{timer} is not set");
        self.run(|agent, out| agent.timer(timer, out))
    }

    pub fn call(&mut self, command: Command) -> Reply {
        let mut outputs = self.input(Input::Call(1, command)).into_iter();
        outputs
            .find_map(|it| if let Output::Reply(_, reply) = it { Some(reply) } else { None })
            .unwrap()
    }

    pub fn register(&mut self, instance: Instance) {
        assert_eq!(self.call(Command::Register { instance, keeps_checks: true }), Reply::Done);
    }

    fn run(&mut self, handler: impl FnOnce(&mut Agent, &mut Out<Agent>)) -> Vec<Output> {
        let (mut out, mut outputs) = (Out::new(Choices::Seeded(Random::new(1))), Vec::new());
        out.set_time_of_day(self.now);
        handler(&mut self.agent, &mut out);
        for effect in Vec::from_iter(out.drain()) {
            self.revision += 1;
            let response = match effect {
                Effect::Indicate(Output::Store(request)) => match request {
                    StoreRequest::Claim => {
                        StoreResponse::Claimed(self.revision, self.stored.clone())
                    }
                    StoreRequest::Write { .. } if self.is_store_silent => continue,
                    StoreRequest::Write { changes, .. } => {
                        self.written = changes.into_iter().filter_map(|(_, it)| it).collect();
                        StoreResponse::Written(self.revision)
                    }
                    StoreRequest::Leave(_) => StoreResponse::Written(self.revision),
                    StoreRequest::Follow(None) => StoreResponse::Snapshot(0, Vec::new()),
                    StoreRequest::Follow(Some(_)) => continue,
                },
                other => {
                    match other {
                        Effect::Indicate(output) => outputs.push(output),
                        Effect::Set(timer, time) => _ = self.timers.insert(timer, time.start),
                        Effect::Cancel(timer) => _ = self.timers.remove(&timer),
                        _ => {}
                    }
                    continue;
                }
            };
            outputs.extend(self.input(Input::Store(response)));
        }
        outputs
    }
}
