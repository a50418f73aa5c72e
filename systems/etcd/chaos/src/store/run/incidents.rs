//! The incidents that operators meet over the years, one after the other, while clients go on.
//!
//! The faults of a plan follow a clock, and the store stays too small for a checkpoint. An incident
//! instead waits until the cluster has reacted as it must, and some fill the store so that nodes
//! write checkpoints and transfer states. After each, every node must accept writes again.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use api::etcd::etcdserverpb::request_op::Request;
use api::etcd::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest};
use faults::Target;
use faults::served::{Class, DAMAGED_LOG, FAILED, Notice, Run};
use model::{NodeId, NodeSet, Random};
use node::DiskState;
use node::log::damage;
use simulator::timed::Fault;

use super::describe_start_error;
use crate::store::client::{Client, ClientError};
use crate::store::resize::{self, TIMEOUT};
use crate::store::workload::{RETRY_DELAY, Workload, runtime};

/// The number of writes that clients make in each phase of an incident.
const WRITES: usize = 200;

/// The time after which a wait for writes first looks for nodes that have stopped.
const FIRST_PATIENCE: Duration = Duration::from_secs(5);

/// The number and the size of the values that a node misses. 20 MiB are more than the leader keeps
/// in memory, and more than a log holds before its first checkpoint.
const LARGE_VALUES: usize = 320;
const LARGE_VALUE: usize = 64 << 10;

/// The size of a clock's jump in nanoseconds. An idempotency key outlasts it and all retries.
const CLOCK_JUMP: i64 = 10_000_000_000;

/// The time for which a write waits at a node that is cut off: many times what it would take.
const ISOLATED_WRITE: Duration = Duration::from_millis(500);

/// An incident at one node. It fails with a sentence if the cluster does not react as it must.
type Incident = fn(&mut Incidents<'_, '_>, NodeId) -> Result<(), String>;

const INCIDENTS: [(&str, Incident); 12] = [
    ("rolling restart", |run, _| run.restart_in_turn()),
    ("crash of all nodes, twice", |run, _| run.crash_all()),
    ("crashes during and after a state transfer", |run, node| run.fall_behind(node)),
    ("stalled disk", |run, node| run.stall_disk(node)),
    ("full disk", |run, node| run.fill_disk(node)),
    ("failing disk", |run, node| run.fail_disk(node)),
    ("disk that drops an acknowledged write", |run, node| run.drop_write(node)),
    ("damaged files on two nodes", |run, node| run.damage_two(node)),
    ("wiped disk", |run, node| run.wipe(node)),
    ("replaced member, while another one crashes", |run, node| run.replace(node)),
    ("partitions during and after a replacement", |run, node| run.partition_new_member(node)),
    ("clock that jumps forward and back", |run, node| run.jump_clock(node)),
];

struct Incidents<'a, 'b> {
    run: &'a mut Run<'b>,
    workload: &'a Workload,
    random: Random,
    all: NodeSet,
}

/// Causes every incident once, in an order and at nodes that the seed decides.
pub(super) fn perform(run: &mut Run<'_>, workload: &Workload, stop: &AtomicBool) {
    let plan = run.plan;
    let (random, all) = (Random::child(plan.seed, "incidents"), NodeSet::first(plan.nodes));
    let mut this = Incidents { run, workload, random, all };
    let mut left = INCIDENTS.to_vec();
    while !left.is_empty() && this.run.violations.is_empty() && !stop.load(Ordering::Relaxed) {
        let (name, incident) = left.swap_remove(this.random.below(left.len() as u64) as usize);
        let node = NodeId(this.random.below(all.len() as u64) as u16);
        // Nodes sync a slow disk in another way than a fast one.
        let slow: NodeSet = all.iter().filter(|_| this.random.below(2) == 0).collect();
        this.run.report_event(format!("{node}: {name}; slow disks: {slow}"));
        this.run.faults.count += 1;
        let outcome = this.slow_down(slow).and_then(|()| incident(&mut this, node));
        if let Err(why) = outcome.and_then(|()| this.serve(all)) {
            this.run.add_violation(Class::Liveness, format!("{name}: {why}"));
        }
    }
}

impl Incidents<'_, '_> {
    fn slow_down(&self, slow: NodeSet) -> Result<(), String> {
        self.all.iter().try_for_each(|node| {
            let state = if slow.contains(node) { DiskState::Slow } else { DiskState::Healthy };
            self.run.cluster.change_gate(node, |gate| gate.set_disk(state))
        })
    }

    fn restart_in_turn(&mut self) -> Result<(), String> {
        self.all.iter().try_for_each(|node| {
            self.stop(node)?;
            self.run.cluster.restart(node)?;
            self.serve(self.all)
        })
    }

    /// The second start reads the files that the first one has written.
    fn crash_all(&mut self) -> Result<(), String> {
        for _ in 0..2 {
            self.all.iter().for_each(|node| self.run.cluster.kill(node));
            self.all.iter().try_for_each(|node| self.run.cluster.restart(node))?;
            self.serve(self.all)?;
        }
        Ok(())
    }

    fn fall_behind(&mut self, node: NodeId) -> Result<(), String> {
        for is_interrupted in [true, false] {
            self.run.cluster.kill(node);
            let puts = (0..LARGE_VALUES).map(|number| put(number, LARGE_VALUE));
            self.insist(self.next(node), puts, Result::is_ok)?;
            self.run.cluster.restart(node)?;
            if is_interrupted {
                self.crash_soon(node)?;
            }
            self.serve(self.all)?;
            self.crash_soon(node)?;
            self.serve(self.all)?;
        }
        Ok(())
    }

    fn stall_disk(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.change_gate(node, |gate| gate.stall(true))?;
        self.serve(self.others(node))?;
        self.run.cluster.change_gate(node, |gate| gate.stall(false))
    }

    /// The node must refuse puts, and still serve reads and deletes.
    fn fill_disk(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.change_gate(node, |gate| gate.set_disk(DiskState::Full))?;
        self.insist(node, [put(0, 1)], |result| {
            matches!(result, Err(ClientError::Failure(why)) if why.contains("space exceeded"))
        })?;
        let read = RangeRequest { key: "large/0".into(), ..RangeRequest::default() };
        let delete = DeleteRangeRequest { key: read.key.clone(), ..DeleteRangeRequest::default() };
        let requests = [Request::RequestRange(read), Request::RequestDeleteRange(delete)];
        self.insist(node, requests, Result::is_ok)?;
        self.run.cluster.change_gate(node, |gate| gate.set_disk(DiskState::Healthy))
    }

    fn fail_disk(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.change_gate(node, |gate| gate.set_disk(DiskState::Failing))?;
        self.expect_exit(node, FAILED)?;
        self.run.cluster.change_gate(node, |gate| gate.set_disk(DiskState::Healthy))?;
        self.run.cluster.restart(node)
    }

    /// The node must fetch the write from the others.
    fn drop_write(&mut self, node: NodeId) -> Result<(), String> {
        self.serve(self.all)?;
        self.stop(node)?;
        damage::drop_write(&self.run.cluster.log(node)).map_err(|error| error.to_string())?;
        self.run.cluster.restart(node)
    }

    /// One node after the other loses its checkpoint, or else a frame, and crashes during the
    /// repair. Both at once could lose the only copies of a write.
    fn damage_two(&mut self, node: NodeId) -> Result<(), String> {
        for node in [node, self.next(node)] {
            self.serve(self.all)?;
            self.stop(node)?;
            let log = self.run.cluster.log(node);
            if !damage::flip_checkpoint_bit(&log).map_err(|error| error.to_string())? {
                damage::flip_bit(&log, 0).map_err(|error| error.to_string())?;
            }
            self.run.cluster.restart(node)?;
            self.crash_soon(node)?;
        }
        Ok(())
    }

    /// Stops a node between two syncs, so that its log ends with a summary.
    fn stop(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.terminate(node);
        self.expect_exit(node, 0)
    }

    /// A founder must be refused. A node that was started with `--join` joins again by itself.
    fn wipe(&mut self, node: NodeId) -> Result<(), String> {
        self.empty_folder(node)?;
        let cluster = &mut self.run.cluster;
        // Only other founders remember a founder.
        if cluster.joined.is_empty() {
            cluster.restart(node)?;
            self.expect_exit(node, DAMAGED_LOG)?;
        }
        self.run.cluster.join(node)
    }

    fn replace(&mut self, node: NodeId) -> Result<(), String> {
        let (other, cluster) = (self.next(node), &self.run.cluster);
        resize::remove(cluster.clients()[other.index()], cluster.peers()[node.index()])?;
        self.empty_folder(node)?;
        self.run.cluster.join(node)?;
        self.crash_soon(other)
    }

    /// Cuts off an old member while a new one joins, and then the new one.
    fn partition_new_member(&mut self, node: NodeId) -> Result<(), String> {
        self.wipe(node)?;
        self.wait_briefly()?;
        self.while_isolated(self.next(node), Self::wait_briefly)?;
        self.serve(self.all)?;
        self.while_isolated(node, |this| {
            this.serve(this.others(node))?;
            let address = this.run.cluster.clients()[node.index()];
            let write = async {
                Client::new(address, ISOLATED_WRITE).transact(vec![put(0, 1)], None).await
            };
            if runtime().map_err(describe_start_error)?.block_on(write).is_ok() {
                let text = format!("{node} acknowledges a write although it is cut off");
                this.run.add_violation(Class::Safety, text);
            }
            Ok(())
        })
    }

    fn while_isolated(
        &mut self,
        node: NodeId,
        act: impl FnOnce(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        let (from, to) = (NodeSet::from_iter([node]), self.others(node));
        let fault = Fault::Partition { from, to, both: true, span: u64::MAX };
        self.run.faults.inject(&mut self.run.cluster, &fault, true)?;
        act(self)?;
        self.run.faults.inject(&mut self.run.cluster, &fault, false).map(drop)
    }

    fn jump_clock(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.change_gate(node, |gate| gate.move_clock(CLOCK_JUMP))?;
        self.serve(self.all)?;
        self.run.cluster.change_gate(node, |gate| gate.move_clock(-CLOCK_JUMP))
    }

    fn next(&self, node: NodeId) -> NodeId {
        NodeId((node.0 + 1) % self.all.len() as u16)
    }

    fn others(&self, node: NodeId) -> NodeSet {
        self.all.iter().filter(|other| *other != node).collect()
    }

    /// Waits for up to half a second.
    fn wait_briefly(&mut self) -> Result<(), String> {
        let due = Instant::now() + Duration::from_millis(self.random.below(500));
        while self.run.receive(due)? {}
        Ok(())
    }

    fn empty_folder(&mut self, node: NodeId) -> Result<(), String> {
        self.run.cluster.kill(node);
        std::fs::remove_dir_all(self.run.cluster.log(node)).map_err(|error| error.to_string())
    }

    /// Kills a node within the next half second, and starts it again.
    fn crash_soon(&mut self, node: NodeId) -> Result<(), String> {
        self.wait_briefly()?;
        self.run.cluster.kill(node);
        self.run.cluster.restart(node)
    }

    /// Waits until each of these nodes has acknowledged a write. Meanwhile it starts nodes again
    /// that have found no majority to join.
    fn serve(&mut self, nodes: NodeSet) -> Result<(), String> {
        let deadline = Instant::now() + 3 * TIMEOUT;
        let mut patience = FIRST_PATIENCE;
        loop {
            let written = self.workload.wait_for_writes(nodes, WRITES, patience);
            patience += FIRST_PATIENCE;
            while self.run.receive(Instant::now())? {}
            if written.is_ok() || Instant::now() > deadline || !self.run.violations.is_empty() {
                return written;
            }
        }
    }

    /// Waits until a node exits with this code.
    fn expect_exit(&mut self, node: NodeId, code: i32) -> Result<(), String> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match self.run.cluster.receive(deadline).ok_or(format!("{node} does not stop"))? {
                Notice::Exited(who, exit) if who == node && exit.code == Some(code) => {
                    return Ok(());
                }
                Notice::Exited(who, exit) => self.run.handle_exit(who, &exit)?,
                Notice::Listening(_) => {}
            }
        }
    }

    /// Sends each request to a node until it has the expected result.
    fn insist(
        &self,
        node: NodeId,
        requests: impl IntoIterator<Item = Request>,
        is_expected: fn(&Result<(), ClientError>) -> bool,
    ) -> Result<(), String> {
        runtime().map_err(describe_start_error)?.block_on(async {
            let mut client = Client::new(self.run.cluster.clients()[node.index()], TIMEOUT);
            for request in requests {
                let deadline = Instant::now() + TIMEOUT;
                while !is_expected(&client.transact(vec![request.clone()], None).await.map(drop)) {
                    if Instant::now() > deadline {
                        return Err(format!("{node} does not respond as it must"));
                    }
                    tokio::time::sleep(RETRY_DELAY).await;
                }
            }
            Ok(())
        })
    }
}

fn put(number: usize, size: usize) -> Request {
    let (key, value) = (format!("large/{number}").into(), vec![b'x'; size].into());
    Request::RequestPut(PutRequest { key, value, ..PutRequest::default() })
}
