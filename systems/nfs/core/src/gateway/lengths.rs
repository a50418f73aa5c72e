//! The attributes of the files that a call finds in a directory.
//!
//! A node of GFS knows only the unstable writes of the files whose home it is. It waits for those
//! in a lookup or a listing, but not in a change. The gateway asks the home of every other regular
//! file again, with one request for each home.
//!
//! A lookup whose file is gone by then begins again. A listing does not, or a directory that is
//! being emptied would never be listed. It shows that file with a stale handle, and with a length
//! that may lack the writes that were unstable just before the removal.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use bytes::Bytes;
use gfs_names::FileId;
use gfs_names::inodes::{Attributes, Operation, Outcome, Read, Reply, Request, Type};

use super::{Effect, Gateway, Pending, Response, Task};
use crate::requests::Role;
use crate::router::home;

/// A task whose reply waits for the homes of its files.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Refresh {
    task: Task,
    reply: Reply,
    /// The number of homes that have yet to respond.
    missing: usize,
}

impl Gateway {
    /// Finishes a task, once the files that it has found have current attributes.
    pub(super) fn refresh_and_finish(&mut self, task: Task, mut reply: Reply) {
        let mut homes = BTreeMap::<usize, Vec<FileId>>::new();
        for &mut Attributes { file, ref kind, .. } in reply.found() {
            if *kind == Type::File && self.may_have_missed_write(&task, file) {
                homes.entry(home(file, self.settings.gfs_nodes)).or_default().push(file);
            }
        }
        if homes.is_empty() {
            return self.finish(task, reply, Bytes::new());
        }
        let missing = homes.len();
        for files in homes.into_values() {
            let (ticket, scope) = (self.next_number(), task.plan.request.scope.clone());
            let (file, operation) = (files[0], Operation::Query(Read::AttributesOf(files)));
            self.pending.insert(ticket, Pending::Attributes(task.number));
            let request = Request { scope, file, operation };
            self.effects.push(Effect::Send(ticket, request, Bytes::new()));
        }
        self.refreshes.insert(task.number, Refresh { task, reply, missing });
    }

    /// Takes the response of one home for the call with a number.
    pub(super) fn take_attributes(&mut self, number: u64, response: Response) {
        let Some(mut refresh) = self.refreshes.remove(&number) else { return };
        let Response::Reply(reply, _) = response else {
            return self.advance(refresh.task, Response::Failed);
        };
        if let Ok(Outcome::Attributes(all)) = reply.result {
            let operation = &refresh.task.plan.request.operation;
            if all.is_empty() && matches!(operation, Operation::Query(Read::Lookup(_))) {
                return self.submit(refresh.task);
            }
            let current = BTreeMap::from_iter(all.into_iter().map(|it| (it.file, it)));
            for attributes in refresh.reply.found() {
                if let Some(new) = current.get(&attributes.file) {
                    attributes.clone_from(new);
                }
            }
        }
        refresh.missing -= 1;
        if refresh.missing == 0 {
            self.finish(refresh.task, refresh.reply, Bytes::new());
        } else {
            self.refreshes.insert(number, refresh);
        }
    }

    /// Returns whether the reply to a task may lack an answered write of a file that it has found.
    fn may_have_missed_write(&self, task: &Task, found: FileId) -> bool {
        let Request { file, operation, .. } = &task.plan.request;
        let nodes = self.settings.gfs_nodes;
        let has_waited = match operation {
            Operation::Query(_) => home(found, nodes) == home(*file, nodes),
            _ => found == *file,
        };
        !has_waited && task.plan.role != Role::NamesOnly
    }
}
