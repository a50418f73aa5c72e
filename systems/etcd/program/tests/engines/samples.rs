//! The folders that `synod up` has written with each order: logs, checkpoints and keys.
//! The keys protect nothing but these samples.
//!
//! A sample never changes. For a new format, add a generation here, and write its missing samples
//! with `SYNOD_BLESS=1 cargo test -p synod-etcd engines::samples`.

use std::fs;
use std::path::{Path, PathBuf};

use server::StoreOrder;

use super::{ORDERS, assert_content, keys_flag, rewrite_a_key, start};
use crate::cluster::eventually;

const GENERATIONS: [&str; 1] = ["v1"];

#[tokio::test]
async fn the_sample_of_each_order_is_served() {
    for (order, generation) in ORDERS.into_iter().flat_map(|it| GENERATIONS.map(|v| (it, v))) {
        let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../server/tests/clusters");
        let sample: PathBuf = samples.join(format!("{order}-{generation}"));
        if std::env::var_os("SYNOD_BLESS").is_some() && !sample.exists() {
            write_sample(order, &sample).await;
        }
        let cluster = start(order, |data| copy(&sample, data));
        let mut clients = cluster.clients().await;
        assert_content(&mut clients, "5: a b c d").await;
        clients[1].put("e", "", None).await.unwrap();
        assert_content(&mut clients, "6: a b c d e").await;
        eventually("all members to announce their upgrade", async || {
            (rewrite_a_key(&mut clients[1]).await.len() == 2).then_some(())
        })
        .await;
    }
}

/// Runs a cluster whose leader changes, and in which n0 writes a checkpoint.
async fn write_sample(order: StoreOrder, sample: &Path) {
    let mut cluster = start(order, |_| {});
    let mut client = cluster.client(2).await;
    client.put("a", "1", None).await.unwrap();
    assert_content(&mut cluster.clients().await, "2: a").await;
    cluster.kill(0);
    client.put("b", vec![b'b'; 5000], None).await.unwrap();
    let flags = [keys_flag(&cluster), vec!["--checkpoint-bytes=4096".into()]].concat();
    cluster.restart_with(0, &flags).unwrap_or_else(|exit| panic!("{exit}"));
    cluster.client(0).await.put("c", "3", None).await.unwrap();
    testkit::wait_for("a checkpoint", || {
        let mut files = fs::read_dir(cluster.node_data(0)).unwrap().map(|it| it.unwrap().path());
        files.find(|file| file.extension().is_some_and(|it| it == "checkpoint"))
    });
    client.put("d", "4", None).await.unwrap();
    cluster.stop();
    copy(&cluster.data(), sample);
}

/// Copies a folder, without the space that its logs have prepared.
fn copy(from: &Path, to: &Path) {
    node::private::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let (from, to) = (entry.path(), to.join(entry.file_name()));
        match from.extension().and_then(|it| it.to_str()) {
            _ if from.is_dir() => copy(&from, &to),
            Some("log") => {
                let bytes = fs::read(from).unwrap();
                let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
                let kept = (used + 4096).next_multiple_of(4096).min(bytes.len());
                node::private::write(to, &bytes[..kept]).unwrap();
            }
            Some("next") => {}
            _ => node::private::write(to, fs::read(from).unwrap()).unwrap(),
        }
    }
}
