//! `CONFIG`. Its settings hold at one node, except for the notifications of a consistent cluster.

use bytes::Bytes;
use dynamo_consistent::{Call, Notifications, Response};
use dynamo_types::Reply;
use dynamo_types::commands::{is, keyword};

use super::info::gauge;
use super::statistics::Statistics;
use crate::redis::catalog::misuse;
use crate::redis::cluster::Cluster;
use crate::redis::errors::{explain_refusal, unexpected};
use crate::redis::front::Front;
use crate::redis::mailbox::lock;

/// Executes `CONFIG`.
pub async fn execute(front: &Front, arguments: &[Bytes]) -> Result<Reply, Reply> {
    const SUBCOMMANDS: [&str; 3] = ["get", "set", "resetstat"];
    let (pairs, odd) = arguments[1..].as_chunks();
    match (keyword(&arguments[0], &SUBCOMMANDS), &arguments[1..]) {
        ("get", patterns @ [_, ..]) => {
            read_notifications(front).await?;
            Ok(lock(&front.settings).get(&front.limits, patterns))
        }
        ("set", [_, ..]) if odd.is_empty() => set(front, pairs).await,
        ("resetstat", []) => {
            let expired = front.cluster.census().await.map_or(0, |census| census.expired);
            let evicted = gauge(front.cluster.report().await.as_ref(), "evicted_keys");
            let mut statistics = lock(&front.statistics);
            *statistics = Statistics::default();
            statistics.earlier_expired = expired;
            statistics.earlier_evicted = evicted;
            Ok(Reply::ok())
        }
        _ if is(&arguments[0], "rewrite") => {
            Err(Reply::Error("ERR The server is running without a config file".into()))
        }
        _ => Err(misuse("config", &arguments[0], &SUBCOMMANDS)),
    }
}

async fn set(front: &Front, pairs: &[[Bytes; 2]]) -> Result<Reply, Reply> {
    if pairs.iter().any(|[name, _]| is(name, Notifications::NAME)) {
        read_notifications(front).await?;
        let mut changed = lock(&front.settings).clone();
        changed.set(&front.limits, pairs)?;
        if let Some(notifications) = changed.notifications {
            front.cluster.store_setting(Notifications::NAME, notifications.to_string()).await?;
        }
    }
    lock(&front.settings).set(&front.limits, pairs)
}

/// Copies the setting from this node's replica, which answers also while it is cut off.
async fn read_notifications(front: &Front) -> Result<(), Reply> {
    let Cluster::Consistent(node) = &front.cluster else { return Ok(()) };
    let response = node.call(Call::Census, 0).await.map_err(|why| explain_refusal(why, false))?;
    let Response::Census(census) = response else { return Err(unexpected()) };
    lock(&front.settings).notifications = Some(census.notifications);
    Ok(())
}
