//! Keeps the backups of other clusters out of a repository.
//!
//! The *owner* of a repository is the cluster of its last backup that names one. So the first
//! backup chooses the owner, and a backup that skips this check changes it.

use std::io;

use super::backups::{Backup, Catalog};
use crate::origin::Origin;

impl Catalog {
    /// Returns the name of the cluster to which the repository belongs.
    pub fn owner(&self) -> Option<String> {
        self.usable.iter().rev().find_map(Backup::cluster)
    }

    /// Checks that a new backup continues the earlier ones.
    ///
    /// # Errors
    /// Says how its cluster differs from the owner.
    pub fn check_origin(&self, new: &Origin) -> io::Result<()> {
        let refuse = |why: String| Err(io::Error::other(why));
        if let Some(owner) = self.owner()
            && new.cluster.as_ref() != Some(&owner)
        {
            let new = new.cluster.as_deref().unwrap_or("not named");
            return refuse(format!("it belongs to the cluster {owner}, and this cluster is {new}"));
        }
        let Some(last) = self.usable.iter().rfind(|backup| backup.is_good()) else { return Ok(()) };
        let (time, earlier) = (last.description.time, &last.description.origin);
        if new.is_empty && !earlier.is_empty {
            return refuse(format!("this cluster is empty, unlike the backup of {time}"));
        }
        if new.progress.is_some() && new.progress < earlier.progress {
            return refuse(format!("this cluster has a shorter past than the backup of {time}"));
        }
        Ok(())
    }
}

impl Backup {
    fn cluster(&self) -> Option<String> {
        match self.description.mark {
            Some(mark) => Origin::numbered(mark.history).cluster,
            None => self.description.origin.cluster.clone(),
        }
    }
}
