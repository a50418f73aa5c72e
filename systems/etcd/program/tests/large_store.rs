//! Stores that are large enough for checkpoints, long transfers and huge responses.

use std::fs;

use etcd_client::{Client, GetOptions, Txn, TxnOp};

use crate::cluster::{Cluster, eventually};

/// Writes this many keys of 64 KiB each.
async fn fill(client: &mut Client, keys: usize) {
    for key in 0..keys {
        client.put(format!("key{key}"), vec![b'x'; 64 << 10], None).await.unwrap();
    }
}

/// Returns the number of keys at a node, once it has caught up.
async fn count(cluster: &Cluster, node: u16) -> i64 {
    let options = GetOptions::new().with_prefix().with_count_only();
    let get = async || cluster.client(node).await.get("key", Some(options.clone())).await.ok();
    eventually("a read", get).await.count()
}

/// A checkpoint once replaced the first parts of a transfer, and the node could not start again.
#[tokio::test]
async fn a_node_restarts_after_each_of_two_long_transfers() {
    let mut cluster = Cluster::new(3);
    // The node misses 10 and 9 MiB, more than the 8 MiB that the others keep in their logs. With
    // this flag, a checkpoint is due in the middle of each transfer.
    let flags = [format!("--checkpoint-bytes={}", 2 << 20)];
    for keys in [160, 144] {
        cluster.kill(2);
        fill(&mut cluster.client(0).await, keys).await;
        for is_last in [false, true] {
            cluster.restart_with(2, &flags).unwrap_or_else(|exit| panic!("{exit}"));
            assert_eq!(count(&cluster, 2).await, 160);
            if !is_last {
                cluster.kill(2);
            }
        }
    }
}

/// A compaction once went on only with later writes, and only they caused the next checkpoint.
#[tokio::test]
async fn a_compaction_frees_memory_and_disk_without_further_writes() {
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    let puts = (0..100).map(|key| TxnOp::put(format!("key{key}"), vec![b'x'; 4000], None));
    let txn = Txn::new().and_then(puts.collect::<Vec<_>>());
    for _ in 0..150 {
        client.txn(txn.clone()).await.unwrap();
    }
    client.compact(151, None).await.unwrap();
    let is_small = async || {
        let files = fs::read_dir(cluster.node_data(0)).unwrap().flatten();
        let folder: u64 = files.flat_map(|file| file.metadata()).map(|file| file.len()).sum();
        (client.status().await.unwrap().db_size() < 1 << 20 && folder < 48 << 20).then_some(())
    };
    eventually("free space", is_small).await;
}

/// The responses have 1 GiB in all, and a node once encoded all of them before it sent the first.
#[tokio::test]
async fn many_huge_ranges_at_once_need_bounded_memory() {
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    fill(&mut client, 64).await;
    let read = |_| {
        let (mut client, all) = (client.clone(), Some(GetOptions::new().with_prefix()));
        tokio::spawn(async move { client.get("key", all).await.map(|range| range.kvs().len()) })
    };
    let mut served = 0;
    for read in (0..256).map(read).collect::<Vec<_>>() {
        match read.await.unwrap() {
            Ok(pairs) => {
                assert_eq!(pairs, 64);
                served += 1;
            }
            // A slow machine may not send that much in time.
            Err(error) => assert!(error.to_string().contains("Timeout"), "{error}"),
        }
    }
    assert!(served > 0, "Every range has timed out.");
    let status = fs::read_to_string(format!("/proc/{}/status", cluster.pids()[&0])).unwrap();
    let peak = status.split("VmHWM:").nth(1).and_then(|rest| rest.split_whitespace().next());
    let peak: u64 = peak.unwrap().parse().unwrap();
    assert!(peak < 512 << 10, "The node has used {peak} KiB.");
}

/// Four such clients once held all memory for responses as long as they were connected.
#[tokio::test]
async fn clients_that_do_not_read_make_room_for_others() {
    /// A message of gRPC that asks for the keys from `k` to `l`.
    const RANGE: &[u8] = b"\0\0\0\0\x06\x0a\x01k\x12\x01l";
    let cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    fill(&mut client, 60).await;
    let mut unread = Vec::new();
    for _ in 0..4 {
        let stream = tokio::net::TcpStream::connect(cluster.endpoint(0)).await.unwrap();
        let (mut sender, connection) = h2::client::handshake(stream).await.unwrap();
        tokio::spawn(connection);
        // 17 responses of 3.75 MiB fill the 64 MiB of a connection.
        for _ in 0..17 {
            let request = http::Request::post("http://synod/etcdserverpb.KV/Range").body(());
            sender = sender.ready().await.unwrap();
            let (response, mut body) = sender.send_request(request.unwrap(), false).unwrap();
            body.send_data(RANGE.into(), true).unwrap();
            unread.push(response.await.unwrap());
        }
    }
    let get = async || client.get("key", Some(GetOptions::new().with_prefix())).await.ok();
    assert_eq!(eventually("a large read", get).await.kvs().len(), 60);
}
