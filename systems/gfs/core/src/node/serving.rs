//! What the platform needs to serve a node. No command runs on another thread, because the master
//! must see each version that it has logged before it offers the next.

use model::order::Order;
use model::{Never, NodeId};
use served::{Progress, Report, Served};

use super::{Call, Member, Message, Node, Ordered, Reply};

impl<O: Order<Command = Ordered, Record: Send, Base: Send>> Served for Node<O> {
    type Call = Call;
    type Reply = Reply;
    type Work = Never;

    fn report(&self) -> Report {
        let (mut report, server) = (self.role.report(), &self.roles.chunkserver);
        let tasks = self.roles.agent.task_count();
        report.gauges.extend([
            ("replicas", "The replicas on this node.", server.replicas.len() as i64),
            ("damaged_replicas", "The damaged ones since its start.", server.damages as i64),
            ("copies", "The replicas that it is copying.", server.copy_count() as i64),
            ("pushed_bytes", "The bytes that wait for a primary.", server.pushed_bytes as i64),
            ("tasks", "The reads and writes of its clients.", tasks as i64),
        ]);
        if let Some(master) = &self.roles.master {
            report.gauges.extend(master.gauges(self.metadata().table.totals.chunks));
        }
        if !self.roles.readiness.is_ready() {
            report.problem = Some("this node does not hold its share of the replicas yet");
        }
        report
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static> {
        self.role.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.role.can_checkpoint()
    }

    fn progress(&self) -> Progress {
        self.role.progress()
    }

    fn is_commit_notice(message: &Self::Message) -> bool {
        matches!(message, Message::Member(message) if Member::<O>::is_commit_notice(message))
    }

    fn awaits_commit(message: &Self::Message) -> bool {
        matches!(message, Message::Member(message) if Member::<O>::awaits_commit(message))
    }

    fn check_recovered(&self) -> Result<(), alloc::string::String> {
        self.role.check_recovered()
    }

    fn leader(&self) -> Option<NodeId> {
        self.role.leader()
    }
}
