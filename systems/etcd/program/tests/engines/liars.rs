//! Clusters whose first leader lies.

use crate::cluster::Cluster;

use super::use_store;

/// Uses the store through the three correct nodes. The clock of the liar must not end a lease.
async fn tolerates(flags: &[&str]) {
    let cluster = Cluster::with_flags(4, flags);
    use_store(&mut cluster.clients().await[1..]).await;
}

#[tokio::test]
async fn pbft_tolerates_a_leader_that_equivocates() {
    tolerates(&["--order=pbft", "--lie=twins"]).await;
}

#[tokio::test]
async fn hotstuff_tolerates_a_leader_that_equivocates() {
    tolerates(&["--order=hotstuff", "--lie=twins", "--scheme=bls"]).await;
}

#[tokio::test]
async fn pbft_tolerates_a_leader_that_tells_all_lies() {
    tolerates(&["--order=pbft", "--lie=all"]).await;
}

#[tokio::test]
async fn hotstuff_tolerates_a_leader_that_tells_all_lies() {
    tolerates(&["--order=hotstuff", "--lie=all"]).await;
}

#[test]
fn only_the_first_node_lies_and_it_says_so() {
    let (folder, port) = (tempfile::tempdir().unwrap(), testkit::free_ports(4));
    let data = folder.path().display();
    let line =
        format!("up --with-parent --order=pbft --lie=clock --base-port={port} --data={data}");
    let mut up =
        testkit::Running::spawn(crate::PROGRAM, &Vec::from_iter(line.split(' ').map(String::from)));
    up.wait_for("Synod: 4 nodes");
    up.wait_for("Ctrl-C");
    up.wait_for("LIES");
    let lines = Vec::from_iter(up.log().lines().filter(|line| line.contains("LIES")));
    assert_eq!(lines, ["n0: this node LIES to its peers, because of --lie clock"]);
    up.stop();
}
