//! The transport of gRPC: compression, sizes, deadlines, nesting and the end of a connection.

use std::io::{Read, Write};

use api::etcd::etcdserverpb::watch_request::RequestUnion;
use api::etcd::etcdserverpb::{
    RequestOp, TxnRequest, WatchCreateRequest, WatchRequest, WatchResponse, request_op,
};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;

use super::*;

const GZIP: Headers<'_> = &[("grpc-encoding", "gzip")];

fn gzipped(message: &[u8]) -> Bytes {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(message).unwrap();
    with_header(1, &encoder.finish().unwrap())
}

fn gunzipped<M: Message + Default>(message: &[u8]) -> M {
    assert_eq!(message[0], 1, "The response is compressed.");
    let mut plain = Vec::new();
    GzDecoder::new(&message[5..]).read_to_end(&mut plain).unwrap();
    M::decode(&plain[..]).unwrap()
}

fn put() -> PutRequest {
    PutRequest { key: "a".into(), value: "b".into(), ..PutRequest::default() }
}

fn watch() -> WatchRequest {
    let create = WatchCreateRequest { key: "a".into(), ..WatchCreateRequest::default() };
    WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }
}

#[tokio::test]
async fn a_client_that_compresses_gets_compressed_responses() {
    let node = Node::new();
    let client = node.client().await;
    let (events, _watch) =
        client.begin(WATCH, GZIP, gzipped(&watch().encode_to_vec()), false).await;
    let mut events = events.await.unwrap().into_body();
    assert!(gunzipped::<WatchResponse>(&events.data().await.unwrap().unwrap()).created);
    // A large event has two frames before it is compressed.
    let put = PutRequest { value: vec![b'v'; 100_000].into(), ..put() };
    assert_eq!(client.call(PUT, GZIP, gzipped(&put.encode_to_vec())).await.status, ok());
    let event: WatchResponse = gunzipped(&events.data().await.unwrap().unwrap());
    assert_eq!(event.events[0].kv.as_ref().unwrap().value, put.value);
    let range = client.call(RANGE, GZIP, framed(&all_keys())).await;
    assert_eq!(range.headers["grpc-encoding"], "gzip");
    assert_eq!(gunzipped::<RangeResponse>(&range.content).kvs[0].value, put.value);
    let grant = gzipped(&LeaseGrantRequest { id: 1, ttl: 60 }.encode_to_vec());
    assert_eq!(client.call(GRANT, GZIP, grant).await.status, ok());
}

#[tokio::test]
async fn every_kind_of_method_refuses_bad_messages_alike() {
    let node = Node::with(|config| config.limits.request_bytes = 1000);
    let client = node.client().await;
    let (exhausted, zeros) = (Code::ResourceExhausted, vec![0; 600_000]);
    let cases: [(Headers<'_>, Bytes, Code, &str); 5] = [
        (
            &[],
            with_header(0, &zeros),
            exhausted,
            "received message larger than max (600000 vs. 525288)",
        ),
        (
            GZIP,
            gzipped(&zeros),
            exhausted,
            "received message after decompression larger than max 525288",
        ),
        (
            &[],
            with_header(1, b""),
            Code::Internal,
            "compressed flag set with identity or empty encoding",
        ),
        (&[], with_header(2, b""), Code::Internal, "received unexpected payload format 2"),
        (
            &[("grpc-encoding", "snappy")],
            with_header(0, b""),
            Code::Unimplemented,
            "Decompressor is not installed for grpc-encoding \"snappy\"",
        ),
    ];
    let streams = ["/etcdserverpb.Lease/LeaseKeepAlive", "/etcdserverpb.KV/RangeStream", WATCH];
    for path in [PUT, GRANT, "/etcdserverpb.Auth/UserAdd"].into_iter().chain(streams) {
        for (headers, content, code, text) in cases.clone() {
            let outcome = client.call(path, headers, content).await;
            assert_eq!(outcome.status, (code, format!("grpc: {text}")), "{path}");
            if code == Code::Unimplemented {
                assert_eq!(outcome.headers["grpc-accept-encoding"], "identity,gzip");
            }
        }
    }
}

#[tokio::test]
async fn a_request_with_wrong_headers_is_not_executed() {
    let node = Node::new();
    let client = node.client().await;
    for (header, http, code) in [
        (("content-type", "application/json"), 415, Code::InvalidArgument),
        (("content-type", "application/grpc-web"), 415, Code::InvalidArgument),
        ((":method", "PUT"), 405, Code::Internal),
        (("grpc-timeout", "5"), 400, Code::Internal),
        (("grpc-timeout", "123456789S"), 400, Code::Internal),
        (("grpc-timeout", "0m"), 200, Code::DeadlineExceeded),
    ] {
        for path in [PUT, GRANT] {
            let outcome = client.call(path, &[header], framed(&put())).await;
            assert_eq!((outcome.http, outcome.status.0), (http, code), "{path} {header:?}");
        }
    }
    assert!(client.keys().await.is_empty());
    let headers = [("content-type", "application/grpc+proto"), ("grpc-timeout", "99999999H")];
    assert_eq!(client.call(PUT, &headers, framed(&put())).await.status, ok());
    for (path, text) in [
        ("/etcdserverpb.KV/No", "unknown method No for service etcdserverpb.KV"),
        ("/a.B/C", "unknown service a.B"),
    ] {
        let outcome = client.call(path, &[], framed(&put())).await;
        assert_eq!(outcome.status, status(Code::Unimplemented, text));
    }
}

#[tokio::test]
async fn a_call_ends_at_its_deadline_whatever_it_waits_for() {
    let (data, members) = (tempfile::tempdir().unwrap(), members(2));
    let start = |me: u16| {
        let folder = data.path().join(me.to_string());
        Node::start(founder(NodeId(me), 7, members.clone(), folder))
    };
    let soon = &[("grpc-timeout", "200m")];
    let exceeded = status(Code::DeadlineExceeded, "context deadline exceeded");
    let node = start(0);
    let client = node.client().await;
    assert_eq!(client.call(PUT, soon, framed(&put())).await.status, exceeded, "Not ready.");
    let other = start(1);
    client.keys().await;
    for (path, content) in [(PUT, framed(&put()).slice(..6)), (WATCH, framed(&watch()))] {
        let (response, _stream) = client.begin(path, soon, content, false).await;
        assert_eq!(finish(response).await.status, exceeded, "{path}");
    }
    client.wait_for_watchers(0).await;
    drop(other);
    for path in [PUT, RANGE] {
        assert_eq!(client.call(path, soon, framed(&put())).await.status, exceeded, "No quorum.");
    }
}

/// Returns a put inside this many transactions.
fn nested(levels: usize) -> TxnRequest {
    let around = |request| TxnRequest {
        success: vec![RequestOp { request: Some(request) }],
        ..TxnRequest::default()
    };
    let innermost = around(request_op::Request::RequestPut(put()));
    (1..levels).fold(innermost, |txn, _| around(request_op::Request::RequestTxn(txn)))
}

#[tokio::test]
async fn the_deepest_transaction_passes_through_peers_and_logs() {
    let (data, members) = (tempfile::tempdir().unwrap(), members(2));
    let start = |me: u16| {
        let folder = data.path().join(me.to_string());
        let mut config = founder(NodeId(me), 7, members.clone(), folder);
        config.limits.txn_operations = 1000;
        Node::start(config)
    };
    let nodes = [0, 1].map(start);
    for node in &nodes {
        let (client, path) = (node.client().await, "/etcdserverpb.KV/Txn");
        let key = [("idempotency-key", "k")];
        assert_eq!(client.call(path, &key, framed(&nested(128))).await.status, ok());
        let refused =
            status(Code::InvalidArgument, "etcdserver: too many operations in txn request");
        assert_eq!(client.call(path, &[], framed(&nested(129))).await.status, refused);
    }
    drop(nodes);
    let nodes = [0, 1].map(start);
    assert_eq!(nodes[1].client().await.keys().await, ["a"]);
}

#[test]
fn a_connection_gets_its_limit_of_streams_pings_and_goaway() {
    const SETTINGS: u8 = 4;
    const PING: u8 = 6;
    const GOAWAY: u8 = 7;
    let node = Node::with(|config| {
        config.max_streams = Some(9);
        config.keepalive_interval = Some(Duration::from_millis(10));
    });
    let mut stream = std::net::TcpStream::connect(node.address).unwrap();
    stream.set_read_timeout(Some(DEADLINE)).unwrap();
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").unwrap();
    let mut next = |kind| loop {
        let mut header = [0; 9];
        stream.read_exact(&mut header).expect("The frame comes before the end.");
        let mut payload = vec![0; usize::from(u16::from_be_bytes([header[1], header[2]]))];
        stream.read_exact(&mut payload).unwrap();
        if header[3] == kind {
            return payload;
        }
    };
    assert!(next(SETTINGS).chunks(6).any(|setting| setting == [0, 3, 0, 0, 0, 9]));
    next(PING);
    drop(node);
    assert_eq!(next(GOAWAY)[4..], [0; 4], "There is no error.");
}
