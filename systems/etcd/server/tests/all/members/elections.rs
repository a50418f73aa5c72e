//! Streams of clients that require a leader, while there is none.

use std::time::{Duration, Instant};

use api::etcd::etcdserverpb::watch_client::WatchClient;
use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::etcdserverpb::{WatchCreateRequest, WatchRequest, WatchResponse};
use node::Event;
use tonic::codegen::tokio_stream;
use tonic::transport::Channel;
use tonic::{Request, Status, Streaming};

use super::node::{Node, addresses, config, eventually, found, runtime};

const NO_LEADER: &str = "etcdserver: no leader";

/// The time without a leader after which a watch ends.
const PATIENCE: Duration = Duration::from_secs(3);

/// Opens a watch that requires a leader, and waits until it is created.
async fn watch(channel: Channel) -> Result<Streaming<WatchResponse>, Status> {
    let create = WatchCreateRequest { key: "key".into(), ..WatchCreateRequest::default() };
    let create = WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) };
    let mut request = Request::new(tokio_stream::once(create));
    request.metadata_mut().insert("hasleader", "true".parse().expect("It is a value."));
    let mut responses = WatchClient::new(channel).watch(request).await?.into_inner();
    assert!(responses.message().await?.is_some_and(|response| response.created));
    Ok(responses)
}

#[test]
fn a_watch_outlasts_a_short_election_but_not_a_long_one() {
    assert!((0..20).any(|_| watch_through_elections()), "No watch outlasts an election.");
}

/// Returns whether both watches have outlasted the first election. They must if it was short.
fn watch_through_elections() -> bool {
    let (runtime, data) = (runtime(), tempfile::tempdir().expect("A folder can be created."));
    let members = [addresses(), addresses(), addresses()];
    let mut nodes = Vec::from(found(&members, data.path()));
    nodes[0].put(&runtime, "key");
    let is_leader = |node: &Node| node.leads(&runtime);
    let leader = nodes.remove(eventually("a leader", || nodes.iter().position(is_leader)));
    let (other, survivor) = (nodes.remove(0), nodes.remove(0));
    let had_leader = Instant::now();
    survivor.put(&runtime, "key");
    let channel = runtime.block_on(async { survivor.channel() });
    let mut old = runtime.block_on(watch(channel.clone())).expect("There is a leader.");

    // The watch begins while only one node runs, and the election follows the return of another.
    let number = members.iter().position(|member| *member == other.own).expect("It is a member.");
    survivor.events.try_iter().for_each(drop);
    other.stop().and(leader.stop()).expect("The nodes stop without an error.");
    survivor.wait_for(|event| matches!(event, Event::Leader { leader: None, .. }));
    let again = config(&members, number as u16, data.path());
    let other = std::thread::spawn(|| Node::start(again));
    let new = runtime.block_on(watch(channel.clone()));
    // On a busy machine the election is not short.
    assert!(new.is_ok() || had_leader.elapsed() >= Duration::from_secs(1), "{new:?}");
    let other = other.join().expect("The node starts.");
    let had_leader_again = Instant::now();
    survivor.put(&runtime, "key");
    let next = runtime.block_on(old.message());
    let have_outlasted = new.is_ok() && next.is_ok();
    match next {
        Ok(event) => assert_eq!(event.map(|response| response.events.len()), Some(1)),
        Err(end) => {
            assert!(had_leader.elapsed() >= PATIENCE, "{end}");
            old = runtime.block_on(watch(channel.clone())).expect("There is a leader.");
        }
    }

    other.stop().expect("The node stops without an error.");
    let end = runtime.block_on(old.message()).expect_err("The watch ends.");
    assert_eq!(end.message(), NO_LEADER);
    assert!(had_leader_again.elapsed() >= PATIENCE);
    assert_eq!(runtime.block_on(watch(channel)).expect_err("It is refused.").message(), NO_LEADER);
    survivor.stop().expect("The node stops without an error.");
    have_outlasted
}
