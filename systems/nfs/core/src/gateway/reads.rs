//! Reads, and their use of the blocks that are read ahead.

use alloc::vec::Vec;

use bytes::Bytes;
use gfs_names::inodes::{Operation, Reply, Request};

use super::{Effect, Gateway, Mutant, Pending, Response, Task};
use crate::read_ahead::{Block, MAX_STREAMS};

impl Gateway {
    pub(super) fn find_block(&mut self, request: &Request) -> Option<Block> {
        let Operation::Read(offset, count) = request.operation else { return None };
        let max_streams = MAX_STREAMS.min(self.settings.max_entries);
        self.read_ahead.begin(request.file, offset, count, max_streams)
    }

    /// Continues a read. If it has a block, the reply has only the attributes.
    pub(super) fn advance_read(&mut self, mut task: Task, reply: Reply, mut data: Bytes) {
        let Request { file, operation: Operation::Read(offset, count), .. } = task.plan.request
        else {
            return;
        };
        let Some(now) = reply.own.after.as_ref().filter(|_| reply.result.is_ok()) else {
            return self.finish(task, reply, data);
        };
        let (length, is_careless) = (now.length, self.mutant == Some(Mutant::StaleReadAhead));
        if let Some(block) = &task.block {
            match block.slice(offset, count) {
                Some((changed, bytes)) if changed == now.changed || is_careless => data = bytes,
                None if self.pending.contains_key(&block.ticket) => {
                    task.first = Some(reply);
                    let ticket = self.next_number();
                    self.pending.insert(ticket, Pending::Task(task.into()));
                    return;
                }
                _ => {
                    self.read_ahead.forget(file);
                    return self.submit(Task { block: None, ..task });
                }
            }
        }
        let size = self.settings.block;
        while let Some(range) =
            self.read_ahead.next((file, offset), length, size, self.last_number + 1)
        {
            let ticket = self.next_number();
            let operation = Operation::Read(range.start, (range.end - range.start) as u32);
            let request = Request { operation, ..task.plan.request.clone() };
            self.pending.insert(ticket, Pending::Block);
            self.effects.push(Effect::Send(ticket, request, Bytes::new()));
        }
        self.finish(task, reply, data);
    }

    /// Stores a block, and continues the reads that have waited only for it.
    pub(super) fn take_block(&mut self, ticket: u64, response: Response) {
        let content = match response {
            Response::Reply(reply, data) if reply.result.is_ok() => {
                reply.own.after.map(|attributes| (attributes.changed, data))
            }
            _ => None,
        };
        self.read_ahead.arrive(ticket, content.as_ref());
        let mut ready = Vec::new();
        for (waiter, pending) in &mut self.pending {
            if let Pending::Task(task) = pending
                && let Some(block) = task.block.as_mut().filter(|block| block.ticket == ticket)
            {
                block.content.clone_from(&content);
                ready.extend(task.first.take().map(|reply| (*waiter, reply)));
            }
        }
        for (waiter, reply) in ready {
            self.respond(waiter, Response::Reply(reply.into(), Bytes::new()));
        }
    }
}
