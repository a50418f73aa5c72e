//! An application that counts and resets, and fails over as soon as a reset is slow. Some of its
//! resets race with an increment at a second coordinator.
//!
//! An acknowledged increment stays unless a reset has run after it began, or has a later stamp.
//! It does not return after an acknowledged reset, and never counts twice.

use model::{NodeId, Random};
use simulator::timed::MILLIS;

use super::link::{Link, flatten, words};
use super::pick;
use super::port::{Port, Server, until};
use super::tasks::{beside, within};
use crate::key::Key;
use crate::request::{Action, Answer, Quorum};

/// The increments of one counter. Each adds a power of four, so each has a digit of the value.
const MAX_INCREMENTS: usize = 31;

/// The milliseconds for which a connection ends: briefly, or until a reset is repeated late.
const SHORT_BREAK: u64 = 100;
const LONG_BREAK: u64 = 1_800;

/// The commands of a type of counter, with `K` for its key.
struct Commands {
    increment: &'static str,
    read: &'static str,
    resets: [&'static str; 2],
}

const TYPES: [Commands; 2] = [
    Commands { increment: "incrby K", read: "get K", resets: ["del K", "set K 0"] },
    Commands { increment: "hincrby K f", read: "hget K f", resets: ["hdel K f", "hset K f 0"] },
];

struct Counter<'a> {
    port: &'a Port,
    key: String,
    commands: &'static Commands,
    /// For each acknowledged increment, the number of the run's writes before it began.
    increments: Vec<Option<usize>>,
    /// The number of increments before the last acknowledged reset.
    erased: usize,
}

pub async fn run(port: &Port, name: &str, random: &mut Random) -> Result<(), String> {
    let mut counters = Vec::new();
    while port.think(random).await {
        let key = format!("{name}-{}", counters.len());
        let commands = &TYPES[random.below(2) as usize];
        let mut counter = Counter { port, key, commands, increments: Vec::new(), erased: 0 };
        // A further reset would hide what an abandoned one or a race has done.
        let mut may_reset = true;
        while counter.increments.len() < MAX_INCREMENTS && port.think(random).await {
            match random.below(7) {
                0 => counter.check(random).await?,
                1 if !may_reset => break,
                1 | 2 if may_reset => may_reset = counter.reset(random).await,
                3 if may_reset && counter.increments.len() > counter.erased => {
                    counter.race(random).await;
                    may_reset = false;
                }
                _ => counter.increment(random).await,
            }
        }
        counters.push(counter);
    }
    port.calm().await;
    for counter in counters {
        counter.check(random).await?;
        counter.check_put(random).await?;
    }
    Ok(())
}

impl Counter<'_> {
    /// Sends a command to any node, and returns its reply unless it fails.
    async fn send(&self, line: &str, random: &mut Random) -> Option<String> {
        self.send_to(self.port.choose_server(random).await, line).await
    }

    async fn send_to(&self, server: Server, line: &str) -> Option<String> {
        let link = Link::new(self.port, server, Quorum::Strict);
        let reply = link.send(&words(&line.replace('K', &self.key))).await;
        (!link.has_failed.get()).then(|| flatten(&reply))
    }

    fn next_increment(&self) -> String {
        format!("{} {}", self.commands.increment, 1u64 << (2 * self.increments.len()))
    }

    async fn increment(&mut self, random: &mut Random) {
        let line = self.next_increment();
        let began = self.port.writes.borrow().len();
        let reply = self.send(&line, random).await;
        self.increments.push(reply.and(Some(began)));
    }

    /// Returns whether the reset is acknowledged.
    async fn reset(&mut self, random: &mut Random) -> bool {
        if !self.increments.is_empty() && random.chance(1, 4) {
            // The coordinator may have lost another node by then.
            self.port.mute(self.port.choose_server(random).await.node);
            self.port.sleep(random.below(900 * MILLIS)).await;
            self.port.strand_next_write(&self.key);
        }
        let began = self.port.writes.borrow().len();
        let timeout = async {
            until(|| self.port.writes.borrow()[began..].iter().any(|it| it.key == self.key)).await;
            self.port.sleep(150 * MILLIS).await;
        };
        let line = self.commands.resets[random.below(2) as usize];
        let is_acknowledged = within(timeout, self.send(line, random)).await.flatten().is_some();
        if is_acknowledged {
            self.erased = self.increments.len();
        }
        is_acknowledged
    }

    /// Resets at the usual coordinator, and increments at a rival before the reset is replicated.
    async fn race(&mut self, random: &mut Random) {
        let port = self.port;
        let first = self.coordinators_from(0).last().and_then(|node| port.server_at(*node));
        let Some(first) = first else { return };
        let others = port.others(first.node);
        if others.is_empty() {
            return;
        }
        let Some(other) = port.server_at(*pick(&others, random)) else { return };
        let began = port.writes.borrow().len();
        let reset = self.commands.resets[random.below(2) as usize];
        let mut reply = None;
        let increment = async {
            self.next_coordinator().await;
            for node in others {
                port.end_connection(node, first.node, SHORT_BREAK);
            }
            let line = self.next_increment();
            reply =
                beside(self.cut_off_rival(first.node, random), self.send_to(other, &line)).await;
        };
        port.strand_next_write(&self.key);
        if beside(increment, self.send_to(first, reset)).await.is_some() {
            self.erased = self.increments.len();
        }
        self.increments.push(reply.and(Some(began)));
    }

    /// Strands the next increment. The replicas then hear the usual coordinator again.
    async fn cut_off_rival(&self, first: NodeId, random: &mut Random) {
        let Some(rival) = self.next_coordinator().await.filter(|it| *it != first) else { return };
        self.port.mute(rival);
        if random.chance(1, 2) {
            self.port.end_connection(first, rival, LONG_BREAK);
        }
    }

    /// Waits briefly for its next write, and returns the coordinator of that.
    async fn next_coordinator(&self) -> Option<NodeId> {
        let position = self.port.writes.borrow().len();
        let next = || self.coordinators_from(position).first().copied();
        within(self.port.sleep(SHORT_BREAK * MILLIS), until(|| next().is_some())).await;
        next()
    }

    /// Returns the coordinators of its writes, from a position among the run's writes on.
    fn coordinators_from(&self, position: usize) -> Vec<NodeId> {
        let writes = self.port.writes.borrow();
        writes[position..].iter().filter(|it| it.key == self.key).map(|it| it.node).collect()
    }

    async fn check(&self, random: &mut Random) -> Result<(), String> {
        let Some(reply) = self.send(self.commands.read, random).await else { return Ok(()) };
        let key = &self.key;
        let value = format!("0{reply}").parse::<u64>().map_err(|_| format!("{key} is {reply}."))?;
        for (digit, began) in self.increments.iter().enumerate() {
            let amount = 1 << (2 * digit);
            let problem = match (value / amount % 4, began) {
                (0, Some(began)) if digit >= self.erased && self.follows_resets(*began) => {
                    "is lost, although it has followed all resets"
                }
                (1, Some(_)) if digit < self.erased => "has returned after a reset",
                (2.., _) => "counts twice",
                _ => continue,
            };
            return Err(format!("{key} is {value}: the increment by {amount} {problem}."));
        }
        Ok(())
    }

    /// Checks that a string stays as a sibling of a put that has not seen it.
    async fn check_put(&self, random: &mut Random) -> Result<(), String> {
        let link = Link::new(self.port, self.port.choose_server(random).await, Quorum::Strict);
        let key = Key::new(0, self.key.clone().into());
        let Ok(Answer::Siblings(mut expected, _)) = link.call(key.clone(), Action::Siblings).await
        else {
            return Ok(());
        };
        expected.insert(0, "put".into());
        let put = link.call(key.clone(), Action::Put(Default::default(), "put".into())).await;
        match (put, link.call(key, Action::Siblings).await) {
            (Ok(_), Ok(Answer::Siblings(values, _))) if values.get(..2) != expected.get(..2) => {
                Err(format!("{} has {values:?} after a put, instead of {expected:?}.", self.key))
            }
            _ => Ok(()),
        }
    }

    /// Returns whether all writes from a position on are increments, stamped after all resets.
    fn follows_resets(&self, position: usize) -> bool {
        let writes = self.port.writes.borrow();
        let resets = writes.iter().filter(|it| it.key == self.key && !it.verb.ends_with("incrby"));
        let last_reset = resets.map(|reset| reset.stamp).max();
        writes[position..].iter().all(|it| it.key != self.key || Some(it.stamp) > last_reset)
    }
}
