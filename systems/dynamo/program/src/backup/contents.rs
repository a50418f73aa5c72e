//! Counts what a backup has.

use std::io;

use bytes::Bytes;
use commands::backup::{Origin, Summary};

use super::file::{Destination, Label, Record};

/// The numbers of keys and users, and what is missing.
#[derive(Clone, Default)]
pub struct Contents {
    pub keys: u64,
    pub users: u64,
    /// The siblings that the file or the cluster cannot hold.
    pub lost_siblings: u64,
    pub warnings: Vec<String>,
    /// The number of a leaderless cluster. A consistent one is named by its feed.
    pub cluster: Option<String>,
}

impl Contents {
    pub fn count(&mut self, record: &Record) {
        match record {
            Record::Key(..) => self.keys += 1,
            Record::Piece(_) | Record::Sibling(_) => {}
            Record::User(_) => self.users += 1,
        }
    }

    /// Writes a key and counts it, unless it has no pieces because it has ended.
    pub fn put_key(
        &mut self,
        file: &mut dyn Destination,
        label: &Label,
        pieces: &[Bytes],
    ) -> io::Result<()> {
        if pieces.is_empty() {
            return Ok(());
        }
        self.keys += 1;
        file.put_key(label, pieces)
    }

    /// Writes the siblings of the last key, given all its values with the latest first.
    pub fn put_siblings(&mut self, file: &mut dyn Destination, values: &[Bytes]) -> io::Result<()> {
        for value in values.iter().skip(1) {
            self.lost_siblings += u64::from(!file.put_sibling(value)?);
        }
        Ok(())
    }

    pub fn put_users(&mut self, file: &mut dyn Destination, lines: &[Bytes]) -> io::Result<()> {
        for line in lines {
            self.users += u64::from(file.put_user(line)?);
        }
        if self.users < lines.len() as u64 {
            self.warnings.push("an RDB file has no users. ACL LIST shows them".into());
        }
        Ok(())
    }

    pub fn describe(&self) -> Summary {
        let Contents { keys, users, lost_siblings, warnings, cluster } = self;
        let mut warnings = warnings.clone();
        if *lost_siblings > 0 {
            warnings.push(format!(
                "{lost_siblings} siblings are left out, because only a leaderless cluster and its \
                 own backups can hold them. Each key has the value that GET returns"
            ));
        }
        let mut summary = match users {
            0 => Summary::new(format!("{keys} keys")),
            _ => Summary::new(format!("{keys} keys and {users} users")).with("users", *users),
        };
        if cluster.is_some() {
            let origin = Origin { cluster: cluster.clone(), progress: None, is_empty: *keys == 0 };
            summary = summary.with_origin(&origin);
        }
        summary.with("keys", *keys).warn(warnings)
    }
}
