//! Workers that add, pop and move the jobs of one queue at the same time.
//!
//! No job is lost, unless a pop has lost its reply. No job is duplicated, unless a request has
//! failed, a key has had two coordinators, a command has copied without a claim, or a move says
//! that it has outlasted its claim.

use std::collections::BTreeMap;

use dynamo_types::Reply;
use model::Random;

use super::link::{Link, flatten, words};
use super::port::Port;
use super::tasks::all;
use crate::request::Quorum;

/// The commands of a type of queue. `A`, `B` and `C` stand for keys, and `J` for a new job.
struct Queue {
    add: &'static str,
    read: &'static str,
    takes: &'static [&'static str],
}

const QUEUES: &[Queue] = &[
    Queue {
        add: "rpush A J",
        read: "lrange A 0 -1",
        takes: &["lmove A B left right", "blmove A B left left 1", "lpop A", "blpop B A 1"],
    },
    Queue { add: "sadd A J", read: "smembers A", takes: &["spop A", "smove A B job0"] },
    Queue { add: "zadd A 1 J", read: "zrange A 0 -1", takes: &["zpopmin A", "bzpopmax B A 1"] },
];

const RENAME: &str = "rename A C";

pub async fn run(port: &Port, name: &str, random: &mut Random) -> Result<(), String> {
    let mut generation = 0;
    while port.think(random).await {
        if !compete(port, &format!("{name}-{generation}-"), random).await? {
            generation += 1;
        }
        port.think(random).await;
    }
    Ok(())
}

/// Runs one round on empty keys. Returns whether they are known to be empty again.
async fn compete(port: &Port, prefix: &str, random: &mut Random) -> Result<bool, String> {
    let queue = &QUEUES[random.below(4) as usize % QUEUES.len()];
    let link = Link::new(port, port.choose_server(random).await, Quorum::Strict);
    let send = async |job: usize, line: &str| {
        let line =
            ["A", "B", "C"].iter().fold(line.replace('J', &format!("job{job}")), |it, key| {
                it.replace(key, &format!("{prefix}{key}"))
            });
        link.send(&words(&line)).await
    };
    let mut lines = vec![queue.add, if random.chance(1, 3) { RENAME } else { queue.add }];
    for _ in 0..3 {
        let choice = random.below(queue.takes.len() as u64 + 1) as usize;
        lines.push(queue.takes.get(choice).unwrap_or(&queue.add));
    }
    let first_write = port.writes.borrow().len();
    let began = port.now.get();
    let mut replies = vec![send(0, lines[0]).await];
    let latency = port.now.get() - began;
    let rivals = lines.iter().enumerate().skip(1).map(|(job, line)| {
        let pause = port.sleep(random.below(2 * latency + 1));
        let work = send(job, line);
        async {
            pause.await;
            work.await
        }
    });
    replies.extend(all(rivals).await);
    // An abandoned move can pass these reads only in the direction in which they go.
    let mut found = Vec::new();
    for key in ["A", "B", "C"] {
        found.push(send(0, &queue.read.replace('A', key)).await);
    }
    let results = lines.iter().zip(&replies);
    found.extend(results.clone().filter(|(it, _)| it.contains("pop")).map(|it| it.1.clone()));
    if found.iter().any(Reply::is_error) {
        return Ok(false);
    }
    let found = flatten(&Reply::Array(found));
    let may_duplicate = link.has_failed.get()
        || has_two_coordinators(port, first_write, prefix)
        || (replies.iter().any(Reply::is_error) && port.may_have_lost_claim(prefix))
        || lines.iter().any(|line| *line == RENAME || line.starts_with("smove"));
    for (job, (line, reply)) in results.enumerate() {
        let count = found.matches(&format!("job{job}")).count();
        let is_added = *line == queue.add;
        let least = usize::from(is_added && !reply.is_error());
        let most = if is_added && may_duplicate { usize::MAX } else { usize::from(is_added) };
        if !(least..=most).contains(&count) {
            return Err(format!("{prefix}: job{job} exists {count} times after {lines:?}."));
        }
    }
    send(0, "del A B C").await;
    Ok(!link.has_failed.get())
}

fn has_two_coordinators(port: &Port, first_write: usize, prefix: &str) -> bool {
    let writes = port.writes.borrow();
    let mut coordinators = BTreeMap::new();
    let mut own = writes[first_write..].iter().filter(|write| write.key.starts_with(prefix));
    own.any(|write| *coordinators.entry(&write.key).or_insert(write.node) != write.node)
}
