//! Clients that block at one node, and a producer at another that pushes a job for each.
//!
//! While nothing fails, they get the jobs in the order in which they have blocked.

use std::cell::RefCell;

use dynamo_types::Reply;
use model::Random;
use simulator::timed::{MILLIS, SECONDS};

use super::link::{Link, Words, command, flatten, words};
use super::pick;
use super::port::{Port, until};
use super::tasks::{all, within};
use crate::connection::blocking::{Next, after_retry};
use crate::connection::queues::{Queues, queues_of};
use crate::request::{Action, Quorum};

const CLIENTS: usize = 3;

/// The push of all jobs, and a pop. `K` stands for the prefix of the keys.
const QUEUES: &[[&str; 2]] = &[
    ["rpush Ka job0 job1 job2", "blpop Kb Ka 0"],
    ["lpush Ka job0 job1 job2", "blmove Ka Kb right left 0"],
    ["zadd Ka 0 job0 1 job1 2 job2", "bzpopmin Ka Kb 0"],
];

pub async fn run(port: &Port, name: &str, random: &mut Random) -> Result<(), String> {
    let mut count = 0;
    while port.think(random).await {
        count += 1;
        let prefix = format!("{name}-{count}");
        let [push, pop] = pick(QUEUES, random).map(|line| words(&line.replace('K', &prefix)));
        let producer = Link::new(port, port.choose_server(random).await, Quorum::Strict);
        let link = Link::new(port, port.choose_server(random).await, Quorum::Strict);
        let queues = RefCell::default();
        let pause = random.below(100 * MILLIS);
        let produce_and_wait = async {
            port.sleep(pause).await;
            if !producer.send(&push).await.is_error() {
                port.sleep(2 * SECONDS).await;
            }
        };
        let clients = all((0..CLIENTS).map(|_| consume(port, &link, &queues, &pop)));
        let Some(replies) = within(produce_and_wait, clients).await else { continue };
        let is_in_order = |(rank, reply)| flatten(reply).contains(&format!("job{rank}"));
        let has_lost_claim =
            replies.iter().any(Reply::is_error) && port.may_have_lost_claim(&prefix);
        if !link.has_failed.get() && !has_lost_claim && !replies.iter().enumerate().all(is_in_order)
        {
            return Err(format!("The blocked clients of {prefix} get {}.", Reply::Array(replies)));
        }
    }
    Ok(())
}

/// Waits for its turn, and repeats a pop until that has a reply.
async fn consume(port: &Port, link: &Link<'_>, queues: &RefCell<Queues<()>>, pop: &Words) -> Reply {
    let places = queues.borrow_mut().join(queues_of(command(pop), pop, 0), &());
    let reply = loop {
        until(|| !queues.borrow().leading(&places).is_empty()).await;
        let keys = queues.borrow().leading(&places);
        let mut waits = keys.into_iter().map(|key| link.call(key, Action::Wait));
        let first = waits.next().expect("It is the first in a queue.");
        match waits.next() {
            Some(second) => _ = within(first, second).await,
            None => _ = first.await,
        }
        match after_retry(command(pop), link.run(pop).await) {
            Next::Reply(reply) => break reply,
            Next::Wait | Next::Pause => port.sleep(MILLIS).await,
        }
    };
    queues.borrow_mut().leave(&places);
    reply
}
