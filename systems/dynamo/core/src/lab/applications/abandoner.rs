//! An application whose write gets no reply, and which goes on with the same key.
//!
//! In the end the key must be as if the abandoned write had run before the later ones, or never.

use std::sync::Arc;

use dynamo_types::{Author, Dot, Edit, Reply, Stamp, commands};
use model::{NodeId, Random};
use simulator::timed::MILLIS;

use super::link::{Link, Words, flatten, words};
use super::pick;
use super::port::{Port, until};
use super::tasks::{beside, within};
use crate::connection::errors::is_refusal;
use crate::key::Key;
use crate::request::{Consistency, Quorum};

/// The first write, the abandoned one, the later ones, and a read. `K` stands for the key, and `T`
/// for a time beyond the run. `&` joins the commands of a transaction.
const STORIES: &[[&str; 4]] = &[
    ["set K a", "set K b", "del K", "get K"],
    ["set K a", "set K b", "set K c", "get K"],
    ["set K a", "set K b pxat T", "del K", "get K"],
    ["set K a", "set K b pxat T", "set K c", "pexpiretime K"],
    ["set K a", "append K b", "set K c; getdel K", "get K"],
    ["set K a", "pexpireat K T", "persist K", "pexpiretime K"],
    ["set K a", "del K", "set K b", "get K"],
    ["del K", "setnx K a", "del K", "get K"],
    ["del K", "incr K", "del K", "get K"],
    ["set K 10", "del K", "incr K; incr K", "get K"],
    ["incrby K 10", "getset K 5", "incr K", "get K"],
    ["set K 10", "getset K a", "incr K", "get K"],
    ["set K 10", "incrby K 100", "del K", "get K"],
    ["set K 10", "incrby K 100", RESET, "get K"],
    ["incrby K 10", "incrby K 100", RESET, "get K"],
    ["hset K a 10", "hset K a 5", "hincrby K a 1", "hget K a"],
    ["hset K a 10 b 1", "del K", "hincrby K a 1", "hgetall K"],
    ["hset K a 10 b 1", "hincrby K a 100", "hdel K a", "hgetall K"],
    ["hset K a 1 b 1", "hset K a 2 c 2", "hdel K a", "hgetall K"],
    ["sadd K a", "sadd K b", "sadd K c; srem K b", "smembers K"],
    ["sadd K a", "sadd K a b", "del K; sadd K c", "smembers K"],
    ["zadd K 1 a", "zincrby K 1 a", "zpopmin K", "zrange K 0 -1"],
    ["zadd K 9 a", "zadd K 5 x 6 y", "zremrangebyscore K 0 5; zadd K 1 b", "zrange K 0 -1"],
    ["zadd K 0 a", "zadd K 0 x 0 y", "zremrangebylex K (a [x", "zrange K 0 -1"],
    ["zadd K 9 a", "zadd K 5 x", "zremrangebyrank K 0 -2", "zrange K 0 -1"],
    ["rpush K a", "rpush K b", "lrem K 0 b", "lrange K 0 -1"],
    ["rpush K a", "rpush K b", "del K", "lrange K 0 -1"],
    ["rpush K a b", "rpush K x", "ltrim K 0 1; lpop K", "lrange K 0 -1"],
    ["rpush K a b", "lpush K x", "lpush K c & ltrim K 0 1", "llen K"],
    ["rpush K a b", "lpush K x", "ltrim K -2 -1; lpush K c", "lrange K 0 -1"],
    ["rpush K a b", "lset K 0 x", "lpop K", "lrange K 0 -1"],
    ["del K", "sadd K x", "rpush K a", "type K"],
    ["del K", "set K x pxat T", "sadd K a", "pexpiretime K"],
    ["set K a", "set K b", RENAME, "get K"],
    ["sadd K a", "sadd K a", SMOVE, "smembers K"],
    // The later write seems to change nothing.
    ["set K a", "set K b", "set K a", "get K"],
    ["set K a", "del K", "set K a", "get K"],
    ["sadd K a b", "srem K a", "sadd K a", "smembers K"],
    ["hset K a 1 b 1", "hdel K a", "hset K a 1", "hgetall K"],
    ["zadd K 1 a 1 b", "zrem K a", "zadd K 1 a", "zcard K"],
    ["set K a pxat T", "persist K", "pexpireat K T", "pexpiretime K"],
];

const RENAME: &str = "rename K K-moved";
const SMOVE: &str = "smove K K-moved a";

/// The reset after which the stranded coordinator takes an increment of another client.
const RESET: &str = "set K 50";

/// The time within which nodes notice a silent one. A muted node is silent for twice as long.
const NOTICE_NANOS: u64 = 500 * MILLIS;

/// One story on a key of its own.
struct Trial<'a> {
    port: &'a Port,
    key: String,
    story: &'static [&'static str; 4],
    /// The reply to the abandoned write, if it has one after all.
    reply: Option<Reply>,
    /// The number of its writes, if the client has failed over. Only stamps order those.
    unfenced_writes: Option<usize>,
    /// Whether the client has given up on a sloppy write that its node may have acknowledged.
    may_be_missed: bool,
}

pub async fn run(port: &Port, name: &str, random: &mut Random) -> Result<(), String> {
    let mut trials = Vec::new();
    let mut count = 0;
    while port.think(random).await {
        count += 1;
        let key = format!("{name}-{count}");
        let story = pick(STORIES, random);
        let mut trial =
            Trial { port, key, story, reply: None, unfenced_writes: None, may_be_missed: false };
        if trial.play(random).await.is_some() {
            trials.push(trial);
        }
    }
    port.calm().await;
    for trial in trials {
        trial.check(random).await?;
    }
    Ok(())
}

impl Trial<'_> {
    /// Sends the writes. Returns nothing if the manual makes no promise about their result.
    async fn play(&mut self, random: &mut Random) -> Option<()> {
        let [first, abandoned, later, _] = *self.story;
        let port = self.port;
        let mut link = Link::new(port, port.choose_server(random).await, Quorum::Strict);
        self.write(&link, first).await?;
        if random.chance(1, 3) {
            return self.give_up_early(&mut link, random).await;
        }
        port.strand_next_write(&self.key);
        if abandoned.starts_with("lset") || random.chance(2, 3) {
            link.consistency.quorum = *pick(&[Quorum::Sloppy, Quorum::Strict], random);
            let reply = link.send(&self.commands(abandoned)[0]).await;
            self.reply = (!reply.is_error() || is_refusal(&reply)).then_some(reply);
            if random.chance(1, 4) {
                // The later writes may have another quorum than the fence.
                port.mute(port.choose_server(random).await.node);
                port.sleep(NOTICE_NANOS).await;
            }
        } else {
            let timeout = async {
                until(|| self.stamps().len() > 1).await;
                port.sleep(NOTICE_NANOS).await;
            };
            within(timeout, link.send(&self.commands(abandoned)[0]))
                .await
                .is_none()
                .then_some(())?;
            link.server = port.choose_server(random).await;
            self.unfenced_writes = Some(2 + later.split("; ").count());
        }
        self.write(&link, later).await?;
        if later == RESET && self.unfenced_writes.is_none() {
            self.increment_at_stranded_node().await;
        }
        if later == "del K" && random.chance(1, 2) {
            self.repeat_without_reply(&link).await;
        }
        (!link.has_missed.get()).then_some(())
    }

    /// Deletes the key once more, and lets the origin abandon that deletion after it has run.
    async fn repeat_without_reply(&mut self, link: &Link<'_>) {
        let Some(count) = self.unfenced_writes else { return };
        self.unfenced_writes = Some(count + 1);
        let fault = async {
            within(self.port.sleep(NOTICE_NANOS), until(|| self.stamps().len() > count)).await;
            if let Some((node, _)) = self.stamps().get(count) {
                self.port.end_connection(link.server.node, *node, 100);
            }
        };
        beside(fault, self.write(link, "del K")).await;
    }

    /// Gives up on a write after any time, and goes on at the same node.
    async fn give_up_early(&mut self, link: &mut Link<'_>, random: &mut Random) -> Option<()> {
        let [_, abandoned, later, _] = *self.story;
        let port = self.port;
        match random.below(4) {
            0 => {
                // The write waits for a rename.
                let key = Key::new(0, self.key.clone().into());
                let hold = vec!["delete copied".into(), key.name.clone(), "outdated".into()];
                link.execute(key, vec![hold]).await.ok()?;
            }
            1 | 2 => {
                // The usual coordinator may return between the two writes.
                let (usual, _) = *self.stamps().first()?;
                let others = port.others(usual);
                let is_remote = others.contains(&link.server.node);
                for node in others.into_iter().filter(|it| !is_remote || *it == link.server.node) {
                    port.end_connection(usual, node, random.below(200));
                }
                port.sleep(random.below(300 * MILLIS)).await;
            }
            _ => {}
        }
        if random.chance(1, 3) {
            port.strand_next_write(&self.key);
        }
        if random.chance(1, 3) {
            link.consistency.quorum = Quorum::Sloppy;
            self.may_be_missed = true;
        }
        let longest = *pick(&[MILLIS, 20 * MILLIS, 300 * MILLIS, 5 * NOTICE_NANOS], random);
        let timeout = port.sleep(random.below(longest));
        if within(timeout, link.send(&self.commands(abandoned)[0])).await.is_some() {
            return None;
        }
        self.write(link, later).await?;
        (!link.has_missed.get()).then_some(())
    }

    /// Sends some writes, and returns nothing unless all succeed.
    async fn write(&self, link: &Link<'_>, lines: &str) -> Option<()> {
        for line in lines.split("; ") {
            if link.transaction(&self.commands(line)).await.iter().any(Reply::is_error) {
                return None;
            }
        }
        Some(())
    }

    /// Adds nothing to the sum with the abandoned increment, at a node that has missed the reset.
    async fn increment_at_stranded_node(&self) {
        let Some((node, _)) = self.stamps().get(1).copied() else { return };
        let Some(server) = self.port.server_at(node) else { return };
        self.port.mute(node);
        self.port.sleep(NOTICE_NANOS).await;
        let mut link = Link::new(self.port, server, Quorum::Sloppy);
        link.consistency = Consistency { read: 1, write: 1, quorum: Quorum::Sloppy };
        link.send(&self.commands("incrby K 0")[0]).await;
    }

    async fn check(&self, random: &mut Random) -> Result<(), String> {
        let stamps = Vec::from_iter(self.stamps().into_iter().map(|(_, stamp)| stamp));
        if self.unfenced_writes.is_some_and(|count| stamps.len() != count || !stamps.is_sorted()) {
            return Ok(());
        }
        // A retry of the abandoned write has run, and the repeated deletion has not.
        let [first, abandoned, later, read] = *self.story;
        if self.unfenced_writes.is_some() && later == "del K" && !self.ends_with_deletion() {
            return Ok(());
        }
        // The sloppy quorum of another coordinator can miss an acknowledged write.
        if self.may_be_missed && self.stamps().windows(2).any(|pair| pair[0].0 != pair[1].0) {
            return Ok(());
        }
        let link = Link::new(self.port, self.port.choose_server(random).await, Quorum::Strict);
        let reply = link.send(&self.commands(read)[0]).await;
        let mut allowed = Vec::new();
        if self.reply.as_ref().is_none_or(|reply| !is_refusal(reply)) {
            allowed.extend(self.result_of(&[first, abandoned, later, read]));
        }
        if self.reply.as_ref().is_none_or(is_refusal) {
            allowed.extend(self.result_of(&[first, later, read]));
        }
        if link.has_failed.get() || allowed.contains(&flatten(&reply)) {
            return Ok(());
        }
        Err(format!("{} ends with {reply}, not one of {allowed:?}: {:?}.", self.key, self.story))
    }

    /// Returns the last reply of some commands on one machine, unless one fails.
    fn result_of(&self, lines: &[&str]) -> Option<String> {
        let mut object = Arc::default();
        let mut reply = Reply::Null;
        let all = lines.iter().flat_map(|it| it.split("; "));
        let all = all.flat_map(|line| self.commands(effect_on_key(line)));
        for (count, words) in (1..).zip(all) {
            let dot = Dot { count, ..Dot::default() };
            let author = Author { dot, stamp: Stamp { time: count, tag: count }, now: 0 };
            reply = commands::execute(&words, &mut Edit::new(&mut object, author));
            if reply.is_error() {
                return None;
            }
        }
        Some(flatten(&reply))
    }

    /// Returns the coordinators and the stamps of the writes that have run.
    fn stamps(&self) -> Vec<(NodeId, u64)> {
        let writes = self.port.writes.borrow();
        writes.iter().filter(|it| it.key == self.key).map(|it| (it.node, it.stamp)).collect()
    }

    fn ends_with_deletion(&self) -> bool {
        let writes = self.port.writes.borrow();
        writes.iter().rfind(|it| it.key == self.key).is_some_and(|it| it.verb == "del")
    }

    fn commands(&self, line: &str) -> Vec<Words> {
        line.replace('K', &self.key).replace('T', "9999999999").split(" & ").map(words).collect()
    }
}

/// Returns a command on `K` alone that changes it as a line does.
fn effect_on_key(line: &str) -> &str {
    match line {
        RENAME => "del K",
        SMOVE => "srem K a",
        _ => line,
    }
}
