//! The pipelines of many clients share one entry of the log, if they arrive together.
//!
//! A node gathers them until its flush, so none waits for that. They become one pipeline, whose
//! replies the node splits. If it ends early, the calls that have not begun get entries of their
//! own.

use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::ops::Range;

use dynamo_types::Reply;
use dynamo_types::commands::{DATABASES, is};

use crate::batch::{Action, Batch, Outcome};

/// The size of the commands that share an entry: about a thousand short ones.
const MAX_BYTES: usize = 128 << 10;

/// Pipelines that will share an entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Gathering {
    batch: Batch,
    members: Vec<Member>,
    bytes: usize,
    /// The database at the end of the batch, unless a member may have selected another one.
    database: Option<u8>,
}

/// The calls that share an entry.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct SharedEntry {
    pub batch: Arc<Batch>,
    members: Vec<Member>,
    /// The number of all writes that this node had applied when it proposed the entry.
    writes_before: u64,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Member {
    call: u64,
    database: u8,
    /// The places of its actions in the batch.
    actions: Range<usize>,
}

/// What has become of one call.
pub(super) enum Share {
    Outcome(Outcome),
    /// None of its commands has run.
    Left(Batch),
}

impl Gathering {
    /// Begins with a batch, or returns that if it needs an entry of its own.
    pub fn begin(call: u64, batch: Batch) -> Result<Gathering, Batch> {
        let bytes = batch.bytes();
        if !may_share(&batch) || bytes >= MAX_BYTES {
            return Err(batch);
        }
        let member = Member { call, database: batch.database, actions: 0..batch.actions.len() };
        Ok(Gathering { database: last_database(&batch), batch, members: [member].into(), bytes })
    }

    /// Appends a batch, or returns it if it cannot join the others.
    pub fn add(&mut self, call: u64, batch: Batch) -> Result<(), Batch> {
        let bytes = self.bytes + batch.bytes();
        if !may_share(&batch) || batch.lacks_room != self.batch.lacks_room || bytes > MAX_BYTES {
            return Err(batch);
        }
        let actions = &mut self.batch.actions;
        if self.database != Some(batch.database) {
            let select = ["select".into(), batch.database.to_string().into()];
            actions.push(Action::Command(select.into()));
        }
        self.bytes = bytes;
        self.database = last_database(&batch);
        let start = actions.len();
        actions.extend(batch.actions);
        self.members.push(Member { call, database: batch.database, actions: start..actions.len() });
        Ok(())
    }

    /// Ends the gathering, given the number of all writes that this node has applied.
    pub fn finish(self, writes_before: u64) -> SharedEntry {
        SharedEntry { batch: Arc::new(self.batch), members: self.members, writes_before }
    }
}

impl SharedEntry {
    /// Returns the call that has arrived last. The entry is wanted for as long as that is.
    pub fn last_call(&self) -> u64 {
        self.members.last().expect("An entry has a member.").call
    }

    pub fn calls(&self) -> impl ExactSizeIterator<Item = u64> {
        self.members.iter().map(|member| member.call)
    }

    /// Iterates over the calls with their shares of the outcome.
    pub fn split(self, outcome: Outcome) -> impl Iterator<Item = (u64, Share)> {
        let (replies, abort) = match outcome {
            Outcome::Done { replies, .. } => (replies, None),
            Outcome::Aborted(reply) => (Vec::new(), Some(reply)),
        };
        let SharedEntry { batch, members, writes_before } = self;
        let mut replies = replies.into_iter();
        let mut taken = 0;
        members.into_iter().map(move |Member { call, database, actions }| {
            if let Some(reply) = &abort {
                return (call, Share::Outcome(Outcome::Aborted(reply.clone())));
            }
            let own: Vec<Reply> =
                replies.by_ref().take(actions.end - taken).skip(actions.start - taken).collect();
            taken = actions.end;
            if own.is_empty() {
                let mut left = Batch::new(database, batch.actions[actions].into());
                left.lacks_room = batch.lacks_room;
                return (call, Share::Left(left));
            }
            // A blocked client waits for the writes after this number, also for those of members.
            (call, Share::Outcome(Outcome::Done { replies: own, writes: writes_before }))
        })
    }
}

/// Returns whether a batch is a pipeline of a client, without scripts.
fn may_share(batch: &Batch) -> bool {
    let is_pipeline = !batch.is_transaction && batch.watches.is_empty();
    let has_only_commands = batch.commands().count() == batch.actions.len();
    is_pipeline && has_only_commands && !batch.actions.is_empty() && batch.database < DATABASES
}

fn last_database(batch: &Batch) -> Option<u8> {
    let selects = batch.commands().any(|words| words.first().is_some_and(|it| is(it, "select")));
    if selects { None } else { Some(batch.database) }
}
