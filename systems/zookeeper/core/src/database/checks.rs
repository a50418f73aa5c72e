//! The invariants of a database, for the simulator.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;

use super::{Database, Totals, Znode, keys, quota};

impl Database {
    /// Checks that the totals and the indexes list exactly the znodes and sessions that exist.
    pub(crate) fn check(&self) -> Result<(), String> {
        let mut totals = Totals { znodes: 0, ephemerals: 0, sessions: 0, quotas: 0, ..self.totals };
        let mut needed = BTreeSet::new();
        let mut listed = BTreeSet::new();
        for entry in self.entries(&[]).take_while(|it| it.name < keys::INTENT) {
            if entry.name < keys::ALL_SESSIONS {
                let (path, znode) = (keys::path(entry.name), Znode::decode(&entry));
                totals.znodes += 1;
                totals.quotas += u64::from(quota::is_limit(&path));
                needed.extend(znode.deadline().map(|time| keys::deadline(time, entry.name)));
                if znode.has_large_data() {
                    needed.insert(keys::large_data(entry.name));
                }
                if znode.owner != 0 {
                    totals.ephemerals += 1;
                    needed.insert(keys::ephemeral(znode.owner, &path));
                }
            } else if let Some(id) = keys::session_id(entry.name)
                && let Some(session) = self.session(id)
            {
                totals.sessions += 1;
                needed.insert(match self.hold_of(id) {
                    Some(hold) => keys::held(hold.node, id),
                    None => keys::deadline(session.deadline, entry.name),
                });
            } else {
                listed.insert(entry.name.to_vec());
            }
        }
        for node in self.holders() {
            listed.extend(self.entries(&keys::held_by(node)).map(|entry| entry.name.to_vec()));
        }
        if let Some(key) = needed.symmetric_difference(&listed).next() {
            return Err(format!("The index entry {} is missing or stale.", key.escape_ascii()));
        }
        if totals != self.totals {
            return Err(format!("The database counts {:?}, but has {totals:?}.", self.totals));
        }
        if self.entries(keys::JOURNAL).skip(1).count() as u64 != self.journal_length() {
            return Err("A transfer of the state has lost an entry.".into());
        }
        Ok(())
    }
}
