//! The hash in which a cluster stores its users. It is in a database that no client can select.

use std::sync::Arc;

use bytes::Bytes;
use dynamo::connection::errors::explain;
use dynamo::key::Key;
use dynamo::node as leaderless;
use dynamo::request::{self, Answer, Consistency, Quorum, Request};
use dynamo_consistent::{Action, Batch, Call, Outcome, Response, Watch};
use dynamo_types::commands::{DATABASES, execute};
use dynamo_types::{Author, Dot, Edit, Object, Reply, Stamp};
use node::Handle;

use super::user::User;
use crate::disk::RingNode;
use crate::redis::cluster::{Cluster, ConsistentNode};
use crate::redis::decoder::{Words, size};
use crate::redis::errors::{explain_refusal, unexpected};

const DATABASE: u8 = DATABASES;
const KEY: Bytes = Bytes::from_static(b"users");

/// Any complete primary of the hash. While there is none, the members that can show that a key is
/// absent do too, such as most founders of a new cluster.
const ONE_PRIMARY: Consistency = Consistency { read: 1, write: 1, quorum: Quorum::Sloppy };

/// A majority of its primaries, with which a read never returns to an earlier value.
const MAJORITY: Consistency = Consistency { read: 1, write: 1, quorum: Quorum::Linearizable };

/// The name and the stored form of each user.
pub type Fields = Vec<(Bytes, Bytes)>;

/// The hash at one moment.
pub struct Snapshot {
    pub fields: Fields,
    /// In the consistent mode, what makes a write fail if another one has come first.
    pub watch: Option<Watch>,
}

/// Reads the hash from a majority.
pub async fn read(cluster: &Cluster) -> Result<Snapshot, Reply> {
    let node = match cluster {
        Cluster::Leaderless(node) => return read_ring(node, MAJORITY).await,
        Cluster::Consistent(node) => node,
    };
    let actions = vec![Action::Version(KEY), Action::Command(command("hgetall", []))];
    let Outcome::Done { replies, writes } = transact(node, actions, None).await? else {
        return Err(unexpected());
    };
    let Ok([Reply::Integer(version), hash]) = <[Reply; 2]>::try_from(replies) else {
        return Err(unexpected());
    };
    let watch = Watch::new(DATABASE, KEY, version as u64, writes);
    Ok(Snapshot { fields: fields(hash)?, watch: Some(watch) })
}

/// Reads the hash from one primary of a leaderless cluster. That knows as much as a node that is
/// cut off while it runs.
pub async fn read_one_primary(cluster: &Cluster) -> Option<Fields> {
    let Cluster::Leaderless(node) = cluster else { return None };
    Some(read_ring(node, ONE_PRIMARY).await.ok()?.fields)
}

/// Runs `HSET` or `HDEL` on a majority. Returns `None` if the watch has stopped it.
pub async fn write(
    cluster: &Cluster,
    name: &'static str,
    arguments: Vec<Bytes>,
    watch: Option<Watch>,
) -> Result<Option<Reply>, Reply> {
    let words = command(name, arguments);
    let reply = match cluster {
        Cluster::Consistent(node) => {
            match transact(node, vec![Action::Command(words)], watch).await? {
                Outcome::Done { mut replies, .. } => replies.swap_remove(0),
                Outcome::Aborted(Reply::NullArray) => return Ok(None),
                Outcome::Aborted(error) => error,
            }
        }
        Cluster::Leaderless(node) => {
            let inspected = node.call(leaderless::Call::Inspect, 0).await;
            let inspected = inspected.map_err(|why| explain_refusal(why, false))?;
            let leaderless::Reply::Overview(overview) = inspected else { return Err(unexpected()) };
            let primaries = overview.partitions.first().map_or(0, |(nodes, _)| nodes.len());
            let majority = (primaries / 2 + 1) as u8;
            let quorums = Consistency { read: majority, write: majority, quorum: Quorum::Strict };
            run(node, words, quorums).await?
        }
    };
    if reply.is_error() { Err(reply) } else { Ok(Some(reply)) }
}

/// Returns each user as `ACL LIST` shows it.
pub fn lines(fields: &Fields) -> Vec<Bytes> {
    fields.iter().map(|(name, stored)| User::decode(name.clone(), stored).line()).collect()
}

/// Returns the lines of the users in a stored key. Only the hash has any.
pub fn users_in(database: u8, name: &Bytes, object: &Object) -> Result<Vec<Bytes>, Reply> {
    if database != DATABASE || *name != KEY {
        return Ok(Vec::new());
    }
    let author = Author { dot: Dot::default(), stamp: Stamp::default(), now: 0 };
    let mut object = Arc::new(object.clone());
    let hash = execute(&command("hgetall", []), &mut Edit::new(&mut object, author));
    Ok(lines(&fields(hash)?))
}

fn command(name: &'static str, arguments: impl IntoIterator<Item = Bytes>) -> Words {
    [name.into(), KEY].into_iter().chain(arguments).collect()
}

fn fields(hash: Reply) -> Result<Fields, Reply> {
    let Reply::Map(pairs) = hash else { return Err(hash) };
    let field = |pair| match pair {
        (Reply::Bulk(name), Reply::Bulk(stored)) => Ok((name, stored)),
        _ => Err(unexpected()),
    };
    pairs.into_iter().map(field).collect()
}

async fn read_ring(node: &Handle<RingNode>, quorums: Consistency) -> Result<Snapshot, Reply> {
    Ok(Snapshot { fields: fields(run(node, command("hgetall", []), quorums).await?)?, watch: None })
}

async fn run(
    node: &Handle<RingNode>,
    words: Words,
    consistency: Consistency,
) -> Result<Reply, Reply> {
    let bytes = size(&words);
    let action = request::Action::Commands(vec![words]);
    let writes = action.writes();
    let request = Request { key: Key::new(DATABASE, KEY), action, consistency, past: None };
    let reply = node.call(leaderless::Call::Execute(Box::new(request)), bytes).await;
    match reply.map_err(|why| explain_refusal(why, writes))? {
        leaderless::Reply::Outcome(Ok(Answer::Replies(mut replies, _))) => {
            replies.pop().ok_or_else(unexpected)
        }
        leaderless::Reply::Outcome(Err(failure)) => Err(explain(failure)),
        _ => Err(unexpected()),
    }
}

async fn transact(
    node: &Handle<ConsistentNode>,
    actions: Vec<Action>,
    watch: Option<Watch>,
) -> Result<Outcome, Reply> {
    let writes = watch.is_some();
    let mut batch = Batch::new(DATABASE, actions);
    batch.is_transaction = true;
    batch.watches.extend(watch);
    let bytes = batch.bytes();
    match node.call(Call::Execute(batch), bytes).await {
        Ok(Response::Outcome(outcome)) => Ok(outcome),
        Ok(_) => Err(unexpected()),
        Err(why) => Err(explain_refusal(why, writes)),
    }
}
