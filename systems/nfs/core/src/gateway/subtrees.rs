//! A query before a request checks that the caller may search the directories above its files, so
//! that a guessed handle leads past none of them.
//!
//! By default the gateway remembers who has passed. A stream of reads then costs no further query,
//! and goes on after a `chmod` of its directory, as on a local disk.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use gfs_names::FileId;
use gfs_names::inodes::sharing::Request::{Close, Unlock, Withdraw};
use gfs_names::inodes::{Change, Operation, Outcome, Read, Request, Scope};

use super::{Effect, Gateway, Pending, Response, Task};
use crate::exports::SubtreeCheck;

/// The most pairs of a user and a file that a gateway remembers.
const MAX_REACHED: usize = 1 << 20;

/// The most users that it remembers. Each can have hundreds of groups.
const MAX_SCOPES: usize = 1 << 12;

/// The files that have passed the check, for each user of each export.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Reached {
    files: BTreeMap<Scope, BTreeSet<FileId>>,
    /// The number of files in all sets.
    count: usize,
}

impl Reached {
    fn has_all(&self, scope: &Scope, files: &[FileId]) -> bool {
        self.files.get(scope).is_some_and(|known| files.iter().all(|file| known.contains(file)))
    }

    /// Remembers some files. A full table begins again, which only costs queries.
    fn add(&mut self, scope: &Scope, files: &[FileId], max_entries: usize) {
        if self.count >= MAX_REACHED.min(max_entries) || self.files.len() >= MAX_SCOPES {
            *self = Reached::default();
        }
        let known = self.files.entry(scope.clone()).or_default();
        for file in files {
            self.count += usize::from(known.insert(*file));
        }
    }
}

impl Gateway {
    /// Begins a task, with the check of its files if they need one.
    pub(super) fn check_subtree(&mut self, task: Task) {
        if task.plan.subtree_check == SubtreeCheck::Never {
            return self.admit(task);
        }
        let Request { scope, file, .. } = &task.plan.request;
        let files = files_to_check(&task.plan.request);
        let has_passed =
            task.plan.subtree_check == SubtreeCheck::Once && self.reached.has_all(scope, &files);
        if files.is_empty() || has_passed {
            return self.admit(task);
        }
        let operation = Operation::Query(Read::MayReach(files));
        let request = Request { scope: scope.clone(), file: *file, operation };
        let ticket = self.next_number();
        self.pending.insert(ticket, Pending::Check(task.into()));
        self.effects.push(Effect::Send(ticket, request, Bytes::new()));
    }

    /// Continues a task with the result of its check.
    pub(super) fn conclude_check(&mut self, task: Task, response: Response) {
        let Response::Reply(reply, _) = response else {
            return self.advance(task, Response::Failed);
        };
        match reply.result {
            Ok(Outcome::Found(_)) => {
                let request = &task.plan.request;
                let files = files_to_check(request);
                self.reached.add(&request.scope, &files, self.settings.max_entries);
                self.admit(task);
            }
            // The handle is stale, but a file that is created later may get it.
            Ok(_) => self.admit(task),
            Err(_) => self.finish(task, *reply, Bytes::new()),
        }
    }
}

fn files_to_check(Request { file, operation, .. }: &Request) -> Vec<FileId> {
    match operation {
        // A client may always give up what it holds.
        Operation::Change(_, Change::Share(Close(_) | Unlock(..) | Withdraw)) => Vec::new(),
        Operation::Change(_, Change::Rename { directory, .. } | Change::Link { directory, .. }) => {
            vec![*file, *directory]
        }
        _ => vec![*file],
    }
}
