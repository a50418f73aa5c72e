//! The numbers of users and groups. NFS has numbers, and GFS has names.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};

use gfs_names::limits::MAX_NAME;

/// The number of `nobody`, which clients see for a name that has no number.
pub const NOBODY: u32 = 65534;

/// The names and numbers of `/etc/passwd` or `/etc/group`. Any other number is its own name.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Ids {
    names: BTreeMap<u32, String>,
    numbers: BTreeMap<String, u32>,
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
        }
        Ok(ids)
    }

    /// Returns the name of a number.
    pub fn name(&self, number: u32) -> String {
        self.names.get(&number).cloned().unwrap_or_else(|| number.to_string())
    }

    /// Returns the number of a name. The empty name stands for the superuser.
    pub fn number(&self, name: &str) -> u32 {
        let unknown = || name.parse().unwrap_or(if name.is_empty() { 0 } else { NOBODY });
        self.numbers.get(name).copied().unwrap_or_else(unknown)
    }
}
