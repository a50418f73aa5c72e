//! Nodes that stop or crash while clients write or hold leases.

use std::time::{Duration, Instant};

use etcd_client::{Client, PutOptions};

use crate::cluster::{Cluster, eventually};

/// Writes until the first error. Returns the number of responses.
async fn write(mut client: Client) -> i64 {
    let mut acknowledged = 0;
    loop {
        match client.put("n", "", None).await {
            Ok(_) => acknowledged += 1,
            Err(error) => {
                assert!(!error.to_string().contains("etcdserver"), "{error}");
                return acknowledged;
            }
        }
    }
}

async fn version(client: &mut Client) -> Option<i64> {
    Some(client.get("n", None).await.ok()?.kvs().first()?.version())
}

#[tokio::test]
async fn after_sigterm_every_write_gets_a_response_or_has_no_effect() {
    for distance in [0, 1] {
        let mut cluster = Cluster::new(3);
        let node = (cluster.leader_after(0).node + distance) % 3;
        let mut observer = cluster.client((node + 1) % 3).await;
        let client = cluster.client(node).await;
        let writers = [(); 16].map(|()| tokio::spawn(write(client.clone())));
        eventually("some writes", async || version(&mut observer).await.filter(|it| *it > 100))
            .await;
        cluster.terminate(node);
        let mut acknowledged = 0;
        for writer in writers {
            acknowledged += writer.await.unwrap();
        }
        assert_eq!(eventually("a read", async || version(&mut observer).await).await, acknowledged);
    }
}

#[tokio::test]
async fn a_lease_ends_although_its_node_restarts_more_often_than_it_lasts() {
    const UPTIME: Duration = Duration::from_secs(2);
    let mut cluster = Cluster::new(1);
    let mut client = cluster.client(0).await;
    let lease = client.lease_grant(4, None).await.unwrap().id();
    client.put("n", "", Some(PutOptions::new().with_lease(lease))).await.unwrap();
    for _ in 0..10 {
        let began = Instant::now();
        let mut client = cluster.client(0).await;
        let is_gone = eventually("the next restart", async || {
            let is_gone = client.get("n", None).await.ok()?.count() == 0;
            (is_gone || began.elapsed() > UPTIME).then_some(is_gone)
        });
        if is_gone.await {
            return;
        }
        cluster.kill(0);
        cluster.restart(0).unwrap();
    }
    panic!("A lease of 4 s has outlived ten starts of 2 s.");
}
