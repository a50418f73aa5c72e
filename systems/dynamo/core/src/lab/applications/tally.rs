//! An application that counts and resets, and fails over as soon as a reset is slow.
//!
//! An acknowledged increment stays unless a reset has run after it began, or has a later stamp.
//! It does not return after an acknowledged reset, and never counts twice.

use model::Random;
use simulator::timed::MILLIS;

use super::link::{Link, flatten, words};
use super::port::{Port, until};
use super::tasks::within;
use crate::key::Key;
use crate::request::{Action, Answer, Quorum};

/// The increments of one counter. Each adds a power of four, so each has a digit of the value.
const MAX_INCREMENTS: usize = 31;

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
        // A further reset would hide what an abandoned one has done.
        let mut has_abandoned = false;
        while counter.increments.len() < MAX_INCREMENTS && port.think(random).await {
            match random.below(6) {
                0 => counter.check(random).await?,
                1 if has_abandoned => break,
                1 | 2 if !has_abandoned => has_abandoned = !counter.reset(random).await,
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
        let link = Link::new(self.port, self.port.choose_server(random).await, Quorum::Strict);
        let reply = link.send(&words(&line.replace('K', &self.key))).await;
        (!link.has_failed.get()).then(|| flatten(&reply))
    }

    async fn increment(&mut self, random: &mut Random) {
        let line = format!("{} {}", self.commands.increment, 1u64 << (2 * self.increments.len()));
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
