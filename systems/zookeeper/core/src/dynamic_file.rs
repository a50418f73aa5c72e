//! Carries the changes of `/zookeeper/config` into a server's `dynamicConfigFile`.
//!
//! The server finds the others there at its next start, and the scripts of operators read its role
//! from it. Only changes are applied, so an edit that waits for a restart stays.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;

use crate::reconfiguration::{Line, parse};
use crate::server_list::{ServerList, server_id};

/// The difference between two versions of the configuration, as the server `own` sees it.
pub struct Update<'a> {
    own: u64,
    old: BTreeMap<u64, (Line<'a>, &'a str)>,
    new: BTreeMap<u64, (Line<'a>, &'a str)>,
}

impl<'a> Update<'a> {
    /// Compares two texts of the configuration.
    pub fn new(own: u64, old: &'a str, new: &'a str) -> Update<'a> {
        let lines = |text: &'a str| {
            let parsed = text.lines().filter_map(|text| Some((parse(text)?, text)));
            parsed.map(|(line, text)| (line.id, (line, text))).collect()
        };
        Update { own, old: lines(old), new: lines(new) }
    }

    /// Returns the text of a file after the change.
    pub fn apply(&self, file: &str) -> String {
        let mut added = BTreeMap::from_iter(self.changed());
        let mut text = String::new();
        for written in file.lines() {
            let key = written.trim_start().split(['=', ':', ' ', '\t']).next();
            let Some(id) = key.and_then(server_id) else {
                text += &format!("{written}\n");
                continue;
            };
            text += &match added.remove(&id) {
                Some((_, whole)) if self.has_moved(id) => format!("{whole}\n"),
                Some((line, _)) if line.is_observer => with_role(written, ":observer"),
                Some(_) => with_role(written, ":participant"),
                None if !self.has_left(id) => format!("{written}\n"),
                None if id != self.own => String::new(),
                // A server needs its line to start, but no script may take it for a voter.
                None => format!("{}\n", written.replace(":participant", "")),
            };
        }
        text.extend(added.values().map(|(_, whole)| format!("{whole}\n")));
        text
    }

    /// Makes the same change to the list that was read from that file.
    pub fn apply_to_list(&self, list: &mut ServerList) {
        list.servers.retain(|id, _| *id == self.own || !self.has_left(*id));
        for (id, (line, _)) in self.changed() {
            if self.has_moved(id) || !list.servers.contains_key(&id) {
                list.servers.insert(id, line.address.into());
            }
        }
    }

    fn changed(&self) -> impl Iterator<Item = (u64, &(Line<'a>, &'a str))> {
        let new = self.new.iter().map(|(id, new)| (*id, new));
        new.filter(|(id, (line, _))| self.old.get(id).is_none_or(|(old, _)| old != line))
    }

    fn has_left(&self, id: u64) -> bool {
        self.old.contains_key(&id) && !self.new.contains_key(&id)
    }

    /// Returns whether another server has a new address. This one keeps its own spelling.
    fn has_moved(&self, id: u64) -> bool {
        let both = self.old.get(&id).zip(self.new.get(&id));
        id != self.own && both.is_some_and(|((old, _), (new, _))| old.address != new.address)
    }
}

/// Returns a line with another role. Its addresses end with the digits of a port.
fn with_role(line: &str, role: &str) -> String {
    let (server, clients) = line.split_at(line.find(';').unwrap_or(line.len()));
    let addresses = server.trim_end_matches(|it: char| !it.is_ascii_digit());
    format!("{addresses}{role}{clients}\n")
}
