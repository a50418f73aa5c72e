//! One trace through a gateway into GFS, in a real collector.

use testkit::{Cluster, Collector, wait_for};

use crate::support::{Client, PROGRAM, gfs_program, place};

#[test]
fn a_trace_follows_a_call_into_gfs() {
    let collector = Collector::beside(PROGRAM);
    let export = collector.flag();
    let flags = ["--trust-user-name", "--superuser=root", &export];
    let gfs = Cluster::prepared(gfs_program(), 1, &flags, |_| {});
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flags = [&nodes, "--gfs-user=root", &export, "--trace-one-in=1"];
    let gateway = Cluster::prepared(PROGRAM, 1, &flags, |_| {});
    let (mut client, mut looks) = (Client::new(&gateway.endpoint(0)), 0..);
    wait_for("a CREATE with a span of GFS", || {
        // The collector may not have started yet, so further calls follow.
        if let Some(look) = looks.next().filter(|look| look % 100 == 0) {
            client.create(place(&client.root, &look.to_string()));
        }
        collector.find("CREATE", ("service", "gfs"))
    });
}
