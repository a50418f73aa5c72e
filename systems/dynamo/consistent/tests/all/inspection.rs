//! The checks of a simulated node accept valid calls that the simulated clients never make.

use dynamo_consistent::{Action, Batch, Notifications};
use dynamo_types::commands::DATABASES;
use model::NodeId;

use crate::cluster::{Cluster, HOUR, NODES, pipeline};

#[test]
fn commands_outside_the_specification_are_no_violation() {
    let mut cluster = Cluster::new([HOUR; NODES], &[]);
    let setting = format!("set {} KEA", Notifications::NAME);
    cluster.call_together(NodeId(0), vec![pipeline(DATABASES, &setting)]);
    for line in ["flushall async", "scan 0", "ping x", "PING", "select x", "echo hello", "DEL k"] {
        cluster.call_together(NodeId(0), vec![pipeline(0, &format!("set k v; {line}"))]);
        assert_eq!(cluster.check_invariants(), Ok(()), "{line}");
    }
    let script = Action::Script(["calls", "scan", "0"].map(Into::into).into(), "".into());
    cluster.call_together(NodeId(0), vec![Batch::new(0, vec![script])]);
    assert_eq!(cluster.check_invariants(), Ok(()));
}

#[test]
fn a_call_may_be_offered_again_while_it_is_open() {
    for node in NodeId::first(NODES) {
        let mut cluster = Cluster::new([HOUR; NODES], &[]);
        cluster.offer(node, 100, pipeline(0, "incr n"));
        cluster.offer(node, 100, pipeline(0, "incr n"));
        cluster.run();
        assert_eq!(cluster.ask(node, "get n"), "2");
        assert_eq!(cluster.check_invariants(), Ok(()));
    }
}
