//! What a connection asks for, and what it gets. Logs store these types, so new variants go at the
//! end.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use bytes::Bytes;
use dynamo_types::{Reply, Text};
use serde::{Deserialize, Serialize};

/// The name and the arguments of a command.
pub type Words = Vec<Bytes>;

/// The memory that a word takes besides its bytes.
const WORD_BYTES: usize = size_of::<Bytes>();

/// Consecutive commands of one connection. Nothing else runs between them.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Batch {
    /// The database in which it begins.
    pub database: u8,
    /// Its commands.
    #[serde(deserialize_with = "crate::words::deserialize_actions")]
    pub actions: Vec<Action>,
    /// Whether it is a transaction, which runs whole or not at all. Of a pipeline, only a first
    /// part may run.
    pub is_transaction: bool,
    /// The keys whose change aborts it.
    pub watches: Vec<Watch>,
    /// Whether a disk is too full for commands that add data.
    pub lacks_room: bool,
}

/// One command of a batch.
// `words.rs` reads the variants too.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Action {
    /// A command on keys, or one for which [`has_command`](crate::has_command) is true.
    Command(Words),
    /// A command for the [`Engine`](crate::Engine) of scripts, and the rights of its user in a form
    /// that only the engine reads.
    Script(Words, Bytes),
    /// Replies with the version of this key, or with 0 if it does not exist.
    Version(Bytes),
}

/// A key as `WATCH` has seen it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Watch {
    /// Its database.
    pub database: u8,
    /// Its name.
    pub name: Bytes,
    /// The reply to [`Action::Version`].
    pub version: u64,
    /// The number of writes in the outcome with that reply.
    pub since: u64,
}

/// The result of a batch.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Outcome {
    /// It has run.
    Done {
        /// The replies to its first actions: at least one, and all of a transaction. The other
        /// actions have not run.
        replies: Vec<Reply>,
        /// The number of all writes so far.
        writes: u64,
    },
    /// A transaction has not run, and this is the reply to `EXEC`.
    Aborted(Reply),
}

impl Batch {
    /// Returns a pipeline.
    pub fn new(database: u8, actions: Vec<Action>) -> Batch {
        Batch { database, actions, is_transaction: false, watches: Vec::new(), lacks_room: false }
    }

    /// Returns its approximate size in memory.
    pub fn bytes(&self) -> usize {
        let watches = self.watches.iter().map(|watch| size_of::<Watch>() + watch.name.len());
        self.actions.iter().map(Action::bytes).chain(watches).sum()
    }

    /// Iterates over the words of its commands, without those of scripts.
    pub fn commands(&self) -> impl Iterator<Item = &Words> {
        self.actions.iter().filter_map(|action| match action {
            Action::Command(words) => Some(words),
            Action::Script(..) | Action::Version(_) => None,
        })
    }

    pub(crate) fn has_script(&self) -> bool {
        self.actions.iter().any(|action| matches!(action, Action::Script(..)))
    }
}

impl Action {
    /// Returns its approximate size in memory.
    pub fn bytes(&self) -> usize {
        match self {
            Action::Command(words) => size(words),
            Action::Script(words, rights) => size(words) + rights.len(),
            Action::Version(name) => WORD_BYTES + name.len(),
        }
    }
}

impl Watch {
    /// Returns the watch of a key, given what [`Action::Version`] has found.
    pub fn new(database: u8, name: Bytes, version: u64, since: u64) -> Watch {
        Watch { database, name, version, since }
    }
}

/// Returns the approximate size of a command in memory.
pub(crate) fn size(words: &[Bytes]) -> usize {
    words.iter().map(|word| WORD_BYTES + word.len()).sum()
}

impl Display for Batch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.is_transaction { "multi" } else { "run" })?;
        self.watches.iter().try_for_each(|it| write!(f, " watch {};", Text(&it.name)))?;
        for action in &self.actions {
            match action {
                Action::Command(words) | Action::Script(words, _) => {
                    words.iter().try_for_each(|word| write!(f, " {}", Text(word)))?;
                }
                Action::Version(name) => write!(f, " version {}", Text(name))?,
            }
            f.write_str(";")?;
        }
        Ok(())
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Done { replies, writes } => {
                replies.iter().try_for_each(|reply| write!(f, "{reply} "))?;
                write!(f, "at {writes}")
            }
            Outcome::Aborted(reply) => write!(f, "aborted: {reply}"),
        }
    }
}
