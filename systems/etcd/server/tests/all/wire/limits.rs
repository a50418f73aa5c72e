//! The limits of a node hold for every service, and an abandoned call leaves nothing behind.

use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::etcdserverpb::{
    AuthRoleAddRequest, CompactionRequest, LeaseLeasesResponse, MemberAddRequest,
    WatchCreateRequest, WatchRequest, WatchResponse,
};
use api::etcd::v3electionpb::{CampaignRequest, CampaignResponse, LeaderRequest, ProclaimRequest};
use api::etcd::v3lockpb::{LockRequest, UnlockRequest};
use bytes::BytesMut;
use futures_util::future::{join_all, select_all};
use tokio::io::AsyncWriteExt;

use super::*;

const LOCK: &str = "/v3lockpb.Lock/Lock";
const CAMPAIGN: &str = "/v3electionpb.Election/Campaign";
const PROCLAIM: &str = "/v3electionpb.Election/Proclaim";

fn campaign(name: &'static str, lease: i64, bytes: usize) -> CampaignRequest {
    CampaignRequest { name: name.into(), lease, value: vec![b'v'; bytes].into() }
}

#[tokio::test]
async fn every_write_obeys_the_size_of_requests_and_the_quota() {
    let node = Node::with(|config| (config.limits.request_bytes, config.quota) = (50_000, 60_000));
    let client = node.client().await;
    client.grant(1).await;
    let won = client.succeed(CAMPAIGN, &campaign("first", 1, 40_000)).await;
    let leader = CampaignResponse::decode(won).unwrap().leader;
    let writes = |bytes| {
        let value = Bytes::from(vec![b'v'; bytes]);
        [
            (CAMPAIGN, framed(&campaign("second", 1, bytes))),
            (PROCLAIM, framed(&ProclaimRequest { leader: leader.clone(), value: value.clone() })),
            (LOCK, framed(&LockRequest { name: value, lease: 1 })),
        ]
    };
    let (large, full) =
        ("etcdserver: request is too large", "etcdserver: mvcc: database space exceeded");
    for (bytes, text) in [(50_001, large), (30_000, full)] {
        for (path, request) in writes(bytes) {
            assert_eq!(client.call(path, &[], request).await.status, status(Code::Unknown, text));
        }
    }
    let name = "n".repeat(50_001);
    let member = MemberAddRequest { peer_ur_ls: vec![name.clone()], is_learner: true };
    for (path, request) in [
        ("/etcdserverpb.Auth/RoleAdd", framed(&AuthRoleAddRequest { name })),
        ("/etcdserverpb.Cluster/MemberAdd", framed(&member)),
    ] {
        let outcome = client.call(path, &[], request).await;
        assert_eq!(outcome.status, status(Code::InvalidArgument, large));
    }
    assert_eq!(client.keys().await, ["first/1"]);
    let empty = client.call("/v3lockpb.Lock/Unlock", &[], framed(&UnlockRequest::default())).await;
    assert_eq!(empty.status, status(Code::Unknown, "etcdserver: key is not provided"));
}

#[tokio::test]
async fn a_candidate_that_is_given_up_withdraws() {
    let node = Node::new();
    let client = node.client().await;
    client.grant(1).await;
    client.grant(2).await;
    client.succeed(LOCK, &LockRequest { name: "l".into(), lease: 1 }).await;
    let expect = async |keys: &[&str]| {
        client.wait_for_keys(keys).await;
        client.wait_for_watchers(keys.len() - 1).await;
    };
    for (path, json_path) in [(LOCK, "lock/lock"), (CAMPAIGN, "election/campaign")] {
        let request = framed(&campaign("l", 2, 0));
        let (_response, mut stream) = client.begin(path, &[], request.clone(), true).await;
        expect(&["l/1", "l/2"]).await;
        stream.send_reset(h2::Reason::CANCEL);
        expect(&["l/1"]).await;

        let late = client.call(path, &[("grpc-timeout", "300m")], request).await;
        assert_eq!(late.status.0, Code::DeadlineExceeded);
        expect(&["l/1"]).await;

        let json = r#"{"name": "bA==", "lease": 2}"#;
        let head = format!("POST /v3/{json_path} HTTP/1.1\r\nContent-Length: {}", json.len());
        let mut connection = TcpStream::connect(node.address).await.unwrap();
        connection.write_all(format!("{head}\r\n\r\n{json}").as_bytes()).await.unwrap();
        expect(&["l/1", "l/2"]).await;
        drop(connection);
        expect(&["l/1"]).await;
    }
    let without_lease = client.begin(LOCK, &[], framed(&campaign("l", 0, 0)), true).await;
    client.wait_for_watchers(1).await;
    drop(without_lease);
    expect(&["l/1"]).await;
    eventually(async || {
        let leases = client.succeed("/etcdserverpb.Lease/LeaseLeases", &()).await;
        LeaseLeasesResponse::decode(leases).unwrap().leases.len() == 2
    })
    .await;
}

#[tokio::test]
async fn a_leader_that_proclaims_without_a_lease_keeps_its_own() {
    let node = Node::new();
    let client = node.client().await;
    client.grant(1).await;
    let won = client.succeed(CAMPAIGN, &campaign("e", 1, 0)).await;
    let mut leader = CampaignResponse::decode(won).unwrap().leader;
    leader.as_mut().unwrap().lease = 0;
    client.succeed(PROCLAIM, &ProclaimRequest { leader, value: "v".into() }).await;
    let keys = RangeResponse::decode(client.succeed(RANGE, &all_keys()).await).unwrap();
    assert_eq!((&keys.kvs[0].value[..], keys.kvs[0].lease), (&b"v"[..], 1));
}

/// Tokio has at most 512 threads for work that blocks.
#[tokio::test]
async fn unread_streams_take_no_threads_from_other_clients() {
    let node = Node::new();
    let (idle, client) = (node.client().await, node.client().await);
    for number in 0..8 {
        client.put(&format!("key{number}"), vec![b'v'; 500_000]).await;
    }
    let ranges = ("/etcdserverpb.KV/RangeStream", framed(&all_keys()));
    let snapshot = ("/etcdserverpb.Maintenance/Snapshot", framed(&()));
    let mut unread = Vec::new();
    for (path, request) in [&ranges, &snapshot].into_iter().cycle().take(1040) {
        unread.push(idle.begin(path, &[], request.clone(), true).await.0);
    }
    let unread = join_all(unread).await;
    for (path, request) in [(RANGE, ranges.1.clone()), ranges, snapshot] {
        let outcome = client.call(path, &[], request).await;
        assert_eq!(outcome.status, ok(), "{path}");
        assert!(outcome.content.len() > 4_000_000, "{path}");
    }
    drop(unread);
}

#[tokio::test]
async fn large_responses_of_every_service_wait_for_unread_ones() {
    let node = Node::new();
    let (idle, client) = (node.client().await, node.client().await);
    client.succeed(CAMPAIGN, &campaign("e", 0, 1_500_000)).await;
    let (path, request) = ("/v3electionpb.Election/Leader", LeaderRequest { name: "e".into() });
    // These fill the 64 MiB of a connection.
    let mut unread = Vec::new();
    for _ in 0..44 {
        unread.push(idle.begin(path, &[], framed(&request), true).await.0.await.unwrap());
    }
    for path in [path, "/v3electionpb.Election/Observe"] {
        let late = idle.call(path, &[("grpc-timeout", "500m")], framed(&request)).await;
        assert_eq!((late.status.0, late.content.len()), (Code::DeadlineExceeded, 0), "{path}");
    }
    client.succeed(path, &request).await;
    drop(unread);
    idle.succeed(path, &request).await;
}

#[tokio::test]
async fn half_sent_requests_of_a_connection_have_a_limit() {
    let node = Node::new();
    let (slow, client) = (node.client().await, node.client().await);
    let half = with_header(0, &vec![0; 2_000_000]).slice(..1_900_000);
    let (mut responses, mut streams) = (Vec::new(), Vec::new());
    for path in [PUT, GRANT, WATCH].into_iter().cycle().take(42) {
        let (response, stream) = slow.begin(path, &[], half.clone(), false).await;
        responses.push(Box::pin(finish(response)));
        streams.push(stream);
    }
    let refused = select_all(responses).await.0.status;
    assert_eq!(refused, status(Code::ResourceExhausted, "etcdserver: too many requests"));
    client.put("key", vec![0; 1_000_000]).await;
}

/// Reads the responses of a watch up to the next one with events, or one that ends the watcher.
async fn next_events(body: &mut h2::RecvStream, bytes: &mut BytesMut) -> WatchResponse {
    loop {
        while let Some(message) = api::etcd::gateway::take_message(bytes) {
            let response = WatchResponse::decode(message).unwrap();
            if !response.created {
                return response;
            }
        }
        let chunk = tokio::time::timeout(DEADLINE, body.data()).await.unwrap().unwrap().unwrap();
        body.flow_control().release_capacity(chunk.len()).unwrap();
        bytes.extend_from_slice(&chunk);
    }
}

/// A watcher whose events wait in the store, rather than in the connection, loses them to a
/// compaction.
#[tokio::test]
async fn the_events_of_unread_watches_wait_in_the_store() {
    let node = Node::new();
    let (idle, client) = (node.client().await, node.client().await);
    for _ in 0..3 {
        client.put("a", vec![0; 1_400_000]).await;
    }
    let create = WatchCreateRequest { key: "a".into(), start_revision: 1, ..Default::default() };
    let request =
        framed(&WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) });
    let mut unread = Vec::new();
    for _ in 0..120 {
        let (response, _) = idle.begin(WATCH, &[], request.clone(), true).await;
        unread.push((response.await.unwrap().into_body(), BytesMut::new()));
    }
    client.wait_for_watchers(120).await;
    // This watcher is served after the others.
    let mut other = client.begin(WATCH, &[], request, true).await.0.await.unwrap().into_body();
    next_events(&mut other, &mut BytesMut::new()).await;
    let compaction = CompactionRequest { revision: 4, physical: false };
    client.succeed("/etcdserverpb.KV/Compact", &compaction).await;
    let (mut last, mut last_bytes) = unread.pop().unwrap();
    let (mut first, mut first_bytes) = unread.swap_remove(0);
    drop(unread);
    assert_eq!(next_events(&mut last, &mut last_bytes).await.compact_revision, 4);
    assert_eq!(next_events(&mut first, &mut first_bytes).await.events.len(), 1);
    assert_eq!(next_events(&mut first, &mut first_bytes).await.compact_revision, 4);
}
