//! Asks all other members one question.

use std::collections::BTreeMap;
use std::time::Duration;

use model::NodeId;
use node::{Config, Handle};
use served::Served;
use startup::PeerClient;

/// The time limit of each answer. A node gives it without asking others.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns whether every other member gives an accepted answer at its peer port.
pub async fn all_members_answer<P: Served>(
    node: &Handle<P>,
    config: &Config,
    question: &'static [u8],
    accepts: fn(&[u8]) -> bool,
) -> bool {
    let Some(report) = node.report().await else { return false };
    let me = config.me;
    let client = PeerClient::of(config);
    let ask_all = move || {
        let agrees =
            |url: &String| client.exchange(url, question, TIMEOUT).is_ok_and(|it| accepts(&it));
        let mut others = report.members.iter().filter(|member| member.number != me);
        others.all(|member| member.peers.iter().any(agrees))
    };
    tokio::task::spawn_blocking(ask_all).await.unwrap_or(false)
}

/// Returns the answers of those other members that give one at their peer ports.
pub async fn ask_members<P: Served>(
    node: &Handle<P>,
    config: &Config,
    question: &'static [u8],
) -> BTreeMap<NodeId, Vec<u8>> {
    let Some(report) = node.report().await else { return BTreeMap::new() };
    let me = config.me;
    let client = PeerClient::of(config);
    let ask_all = move || {
        let ask = |url: &String| client.exchange(url, question, TIMEOUT).ok();
        let others = report.members.iter().filter(|member| member.number != me);
        others.filter_map(|it| Some((it.number, it.peers.iter().find_map(ask)?))).collect()
    };
    tokio::task::spawn_blocking(ask_all).await.unwrap_or_default()
}
