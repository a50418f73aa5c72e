//! The changes of a `reconfig` that has been decided. Any leader completes them.
//!
//! The intent travels as a [`Command::Configure`] of version 0, which older programs ignore. It
//! holds until the next version of `/zookeeper/config`, so one that such a program has kept from a
//! snapshot does no harm.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use model::NodeId;
use replica::Directory;
use replica::joiner::MemberCall;

use super::{Command, Database, keys};

/// The version that marks an intent. Those of configurations begin at 1.
pub(super) const INTENT: u64 = 0;

impl Command {
    /// Returns the command that decides these promotions and removals, as a text like `+3 -0`.
    pub(crate) fn intend(changes: &[MemberCall]) -> Command {
        let words = changes.iter().filter_map(|change| match change {
            MemberCall::Promote(member) => Some(format!("+{}", member.0)),
            MemberCall::Remove(member) => Some(format!("-{}", member.0)),
            MemberCall::List | MemberCall::Add(_) => None,
        });
        Command::Configure(INTENT, Vec::from_iter(words).join(" "))
    }
}

impl Database {
    pub(super) fn store_intent(&mut self, text: &str) {
        self.insert(keys::INTENT, &self.totals.configuration.to_be_bytes(), text.as_bytes());
    }

    /// Returns the decided changes that these members lack, and that are still possible.
    pub(crate) fn missing_changes(&self, members: &Directory) -> Vec<MemberCall> {
        let Some(intent) = self.entry(keys::INTENT) else { return Vec::new() };
        if intent.attributes != self.totals.configuration.to_be_bytes() {
            return Vec::new();
        }
        let mut after = members.clone();
        let mut missing = Vec::new();
        for call in String::from_utf8_lossy(intent.value).split(' ').filter_map(parse) {
            if let Some(change) = call.change()
                && after.apply(change).is_ok()
            {
                missing.push(call);
            }
        }
        missing
    }
}

fn parse(word: &str) -> Option<MemberCall> {
    let (sign, number) = word.split_at_checked(1)?;
    let member = NodeId(number.parse().ok()?);
    match sign {
        "+" => Some(MemberCall::Promote(member)),
        "-" => Some(MemberCall::Remove(member)),
        _ => None,
    }
}
