//! The numbers of users and groups. NFS has numbers, and GFS has names.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use gfs_names::limits::MAX_NAME;

/// The number of `nobody`, which clients see for a name that has no number.
pub const NOBODY: u32 = 65534;

/// The names and numbers of `/etc/passwd` or `/etc/group`. Any other number is its own name.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ids {
    names: BTreeMap<u32, String>,
    numbers: BTreeMap<String, u32>,
    /// In a file of groups: the groups that list each user.
    memberships: BTreeMap<String, Vec<u32>>,
    /// In a file of users: the own group of each user.
    own_groups: BTreeMap<u32, u32>,
}

impl Ids {
    /// Parses lines `NAME:ANYTHING:NUMBER`, which may have further fields. The first name of a
    /// number counts, and the first number of a name.
    ///
    /// # Errors
    /// Names the first line that is malformed.
    pub fn parse(text: &str) -> Result<Ids, String> {
        let mut ids = Ids::default();
        for (count, line) in (1..).zip(text.lines().map(str::trim)) {
            // The signs + and - refer to a directory service.
            if line.is_empty() || line.starts_with(['#', '+', '-']) {
                continue;
            }
            let mut fields = line.split(':');
            let name = fields.next().filter(|name| (1..=MAX_NAME).contains(&name.len()));
            let Some((name, number)) = name.zip(fields.nth(1).and_then(|it| it.parse().ok()))
            else {
                return Err(format!("line {count}: write NAME:x:NUMBER"));
            };
            // Such a name would stand for two numbers.
            if name.parse::<u32>().is_ok_and(|own| own != number) {
                return Err(format!("line {count}: the name {name} is another number: rename it"));
            }
            if *ids.numbers.entry(name.into()).or_insert(number) == number {
                ids.names.entry(number).or_insert(name.into());
            }
            match (fields.next(), fields.next()) {
                (Some(members), None) => {
                    for member in members.split(',').map(str::trim).filter(|it| !it.is_empty()) {
                        ids.memberships.entry(member.into()).or_default().push(number);
                    }
                }
                (Some(group), Some(_)) => {
                    if let Ok(group) = group.parse() {
                        ids.own_groups.entry(number).or_insert(group);
                    }
                }
                (None, _) => {}
            }
        }
        Ok(ids)
    }

    /// Returns the name of a number.
    pub fn name(&self, number: u32) -> String {
        self.names.get(&number).cloned().unwrap_or_else(|| number.to_string())
    }

    /// Returns the number of a name. The empty name stands for the superuser.
    pub fn number(&self, name: &str) -> u32 {
        self.find(name).unwrap_or(if name.is_empty() { 0 } else { NOBODY })
    }

    /// Returns the number of a name that has one.
    pub(crate) fn find(&self, name: &str) -> Option<u32> {
        self.numbers.get(name).copied().or_else(|| name.parse().ok())
    }

    /// Returns the groups of one of these users, by a file of groups.
    pub(crate) fn groups_of(&self, user: u32, groups: &Ids) -> Vec<u32> {
        let listing = self.names.get(&user).and_then(|name| groups.memberships.get(name));
        self.own_groups
            .get(&user)
            .into_iter()
            .chain(listing.into_iter().flatten())
            .copied()
            .collect()
    }
}
