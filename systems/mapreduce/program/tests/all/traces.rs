//! Traces through tasks into GFS, in a real collector.

use testkit::{Cluster, Collector, wait_for};

use crate::cluster::Site;
use crate::support::{Folder, PROGRAM, result, start_gfs};

#[test]
fn a_trace_follows_a_task_into_gfs() {
    let (collector, folder) = (Collector::beside(PROGRAM), Folder::new());
    let export = collector.flag();
    let gfs = start_gfs(&[&export]);
    folder.write("token", "the secret of this test");
    let token = format!("--token-file={}", folder.path("token").display());
    let nodes = format!("--gfs={}", gfs.endpoint(0));
    let flags = [&token, &nodes, "--gfs-user=root", &export, "--trace-one-in=1"];
    let site = Site { cluster: Cluster::prepared(PROGRAM, 1, &flags, |_| {}), folder };
    site.folder.write("in", "a line\n");
    result(&mut site.command("run|-input|in|-output|gfs:///out|-mapper|cat|-reducer|cat"));
    wait_for("a reduce with a span of GFS", || collector.find("reduce task", ("service", "gfs")));
    wait_for("its shuffle", || collector.find("reduce task", ("name", "shuffle")));
}
