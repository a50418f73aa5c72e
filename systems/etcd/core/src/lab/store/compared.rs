//! The etcd machine side by side with its naive model.

use std::fmt::{self, Display};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use ::model::Fingerprint;
use bytes::Bytes;
use replica::Machine;
use serde::{Deserialize, Serialize};

use super::observed::{self, PART_SIZE};
use super::reference::Reference;
use super::{estimates, validity};
use crate::etcd::{self, Command, Etcd, Query, Reply};

/// The fingerprint covers the complete state of the machine after this many commands, because that
/// takes much longer than a command. Otherwise it covers the size.
const COMPLETE_EVERY: usize = 16;

/// The etcd machine as the lab runs it. It executes every request on the naive model, too, and
/// panics at the first difference. The simulator reports a panic as a violation. It also compares
/// what the server reads without a request.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Compared {
    etcd: Etcd,
    /// Rules copy a machine far more often than they change it, so copies share the model.
    reference: Arc<Reference>,
    /// Every command, with a fingerprint of its reply, the machine and all earlier entries. Equal
    /// fingerprints thus mean that everything before was equal, too.
    applied: Applied,
    /// Whether the machine has the bug that a snapshot lacks the kept replies.
    pub(super) loses_replies: bool,
}

/// Commands with fingerprints. Copies of a machine share the commands.
type Applied = Arc<Vec<(Arc<Command>, u64)>>;

/// A part of the machine's state. The last one holds the complete state of the naive model, and the
/// commands.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Part {
    etcd: etcd::Part,
    reference: Option<(Arc<Reference>, Applied)>,
    loses_replies: bool,
}

impl Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.etcd.fmt(f)
    }
}

impl Compared {
    /// Checks that the machines of several nodes went through the same states: one may have applied
    /// fewer commands than another, but not different ones. This covers nodes that have replayed
    /// their log after a restart.
    ///
    /// # Errors
    /// Returns the first command after which two machines differ, as a sentence. Nodes are numbered
    /// in the order of the machines.
    pub fn check_agreement(machines: &[&Compared]) -> Result<(), String> {
        let longest = (0..machines.len()).max_by_key(|&node| machines[node].applied.len());
        let Some(longest) = longest else { return Ok(()) };
        let other = &machines[longest].applied;
        for (node, Compared { applied, .. }) in machines.iter().enumerate() {
            let is_equal = |index: usize| applied[index].1 == other[index].1;
            if applied.len().checked_sub(1).is_none_or(is_equal) {
                continue;
            }
            let first = (0..applied.len()).find(|&index| !is_equal(index)).unwrap_or(0);
            let (number, here, there) = (first + 1, &applied[first].0, &other[first].0);
            return Err(match here == there {
                true => format!(
                    "The machines of n{node} and n{longest} differ after command {number}, {here}, \
                     although they were equal before it."
                ),
                false => format!(
                    "Command {number} of the machine is {here} at n{node}, but {there} at \
                     n{longest}."
                ),
            });
        }
        Ok(())
    }
}

impl From<Etcd> for Compared {
    /// Compares an empty machine with the naive model.
    fn from(etcd: Etcd) -> Compared {
        Compared { etcd, ..Compared::default() }
    }
}

impl Machine for Compared {
    type Command = Command;
    type Query = Query;
    type Reply = Reply;
    type Part = Part;

    fn part(&self, from: &Bytes) -> (Part, Option<Bytes>) {
        let (etcd, next) = self.etcd.part_of_size(from, PART_SIZE);
        let is_last = next.is_none();
        let reference = is_last.then(|| (self.reference.clone(), self.applied.clone()));
        (Part { etcd, reference, loses_replies: self.loses_replies }, next)
    }

    fn add_part(&mut self, part: Part) {
        self.etcd.add_part(part.etcd);
        self.loses_replies = part.loses_replies;
        if self.loses_replies {
            self.etcd.forget_replies();
        }
        if let Some(reference) = part.reference {
            (self.reference, self.applied) = reference;
        }
    }

    fn apply(&mut self, command: Command, time: u64) -> Reply {
        let before = self.reference.revision();
        estimates::check(&self.etcd, &self.reference, &command);
        let reply = self.etcd.apply(command.clone(), time);
        let expected = Arc::make_mut(&mut self.reference).apply(&command, time);
        assert!(reply == expected, "{}", difference(&command, before, &reply, &expected));
        estimates::check_reply(&reply);
        let numbers = (self.etcd.revision(), self.etcd.compacted());
        let expected = (self.reference.revision(), self.reference.compacted());
        assert!(
            numbers == expected,
            "After {command}, the machine has revision {} and is compacted to {}, but the \
             reference has {} and {}.",
            numbers.0,
            numbers.1,
            expected.0,
            expected.1
        );
        observed::compare(&self.etcd, &self.reference, &command, self.applied.len());
        let earlier = self.applied.last().map_or(0, |&(_, earlier)| earlier);
        let mut fingerprint = Fingerprint::default();
        (earlier, &command, &reply, self.etcd.size()).hash(&mut fingerprint);
        if self.applied.len().is_multiple_of(COMPLETE_EVERY) {
            self.etcd.hash(&mut fingerprint);
            observed::check_plain_range(&self.etcd, &self.reference);
            observed::check_parts(&self.etcd, &self.reference);
            observed::check_release(&self.etcd, &self.reference);
        }
        Arc::make_mut(&mut self.applied).push((Arc::new(command), fingerprint.finish()));
        reply
    }

    fn query(&self, query: &Query) -> Reply {
        estimates::check_query(&self.etcd, &self.reference, query);
        assert_eq!(
            query.serializable(),
            validity::may_be_stale(query),
            "Whether {query} may be stale is wrong."
        );
        let reply = self.etcd.query(query);
        let expected = self.reference.query(query);
        let revision = self.reference.revision();
        assert!(reply == expected, "{}", difference(query, revision, &reply, &expected));
        estimates::check_reply(&reply);
        reply
    }

    fn is_long(&self, command: &Command) -> bool {
        self.etcd.is_long(command)
    }

    fn is_long_read(&self, query: &Query) -> bool {
        self.etcd.is_long_read(query)
    }

    fn due(&self) -> Option<(u64, Command)> {
        self.etcd.due()
    }

    fn weight(command: &Command) -> usize {
        Etcd::weight(command)
    }

    fn size(&self) -> u64 {
        Machine::size(&self.etcd)
    }
}

/// Describes two different replies to a request at a revision.
fn difference(request: &impl Display, revision: i64, reply: &Reply, expected: &Reply) -> String {
    let (request, short) = (request.to_string(), (reply.to_string(), expected.to_string()));
    // The short form leaves out versions, and all but the first keys.
    let (reply, expected) = match short.0 == short.1 {
        true => (format!("{reply:?}"), format!("{expected:?}")),
        false => short,
    };
    format!(
        "At revision {revision}, the machine replies to {request}: {reply}. The reference replies: \
         {expected}."
    )
}
