//! What a node needs to serve a server. No work goes to other threads, because the connections must
//! see every change before the next read.

use model::order::Order;
use model::{Never, NodeId};
use replica::Machine;
use served::{Progress, Report, Served};

use super::interface::{Call, Reply};
use super::{Member, Ordered, Server};

impl<O: Order<Command = Ordered, Record: Send, Base: Send>> Served for Server<O> {
    type Call = Call;
    type Reply = Reply;
    type Work = Never;

    fn report(&self) -> Report {
        let mut report = self.member.report();
        let (connections, watches) = (self.connections.len(), self.watches.counts().2);
        let limit = self.settings.max_size.try_into().unwrap_or(i64::MAX);
        let size = self.database().size().try_into().unwrap_or(i64::MAX);
        report.gauges.extend([
            ("connections", "The number of clients of this node.", connections as i64),
            ("watches", "The number of their watches.", watches as i64),
            ("max_data_bytes", "The size from which it refuses growth.", limit),
            ("data_bytes", "The size that counts for that limit.", size),
            ("data_full", "Whether it refuses growth for that reason.", (size >= limit).into()),
        ]);
        if self.lacks_import() {
            report.problem = Some("this node waits for `migrate` to finish");
        }
        report
    }

    fn checkpoint(&self) -> Option<impl Iterator<Item = Self::Record> + Send + 'static> {
        self.member.checkpoint()
    }

    fn can_checkpoint(&self) -> bool {
        self.member.can_checkpoint()
    }

    fn progress(&self) -> Progress {
        self.member.progress()
    }

    fn is_commit_notice(message: &Self::Message) -> bool {
        Member::<O>::is_commit_notice(message)
    }

    fn awaits_commit(message: &Self::Message) -> bool {
        Member::<O>::awaits_commit(message)
    }

    fn check_recovered(&self) -> Result<(), alloc::string::String> {
        self.member.check_recovered()
    }

    fn leader(&self) -> Option<NodeId> {
        self.member.leader()
    }
}
