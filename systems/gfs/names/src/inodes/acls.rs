//! Changes of ACLs, as `setfacl` makes them.

use super::{Error, Outcome, Result};
use crate::acl::Entry;
use crate::command::Caller;
use crate::inode::{Inode, SET_GROUP};
use crate::limits::MAX_SIZE;
use crate::store::Namespace;

impl Namespace {
    /// Replaces the access ACL and the default ACL, as far as they are given. An empty access ACL
    /// leaves only the mode.
    pub(super) fn replace_acls(
        &mut self,
        caller: &Caller,
        mut inode: Inode,
        [access, defaults]: [Option<&[Entry]>; 2],
        now: u64,
    ) -> Result<Outcome> {
        if !caller.owns(&inode) {
            return Err(Error::NotOwner);
        }
        let before = inode.acl.entries.len();
        for (given, is_default) in [(access, false), (defaults, true)] {
            match given {
                None => {}
                Some([]) => inode.acl.entries.retain(|entry| entry.is_default != is_default),
                Some(_) if is_default && !inode.is_directory() => return Err(Error::Denied),
                Some(all) if all.iter().any(|entry| entry.is_default != is_default) => {
                    return Err(Error::Invalid);
                }
                Some(all) => inode.acl = inode.acl.replace(all)?,
            }
        }
        if inode.acl.entries.len() > before && self.size() >= MAX_SIZE {
            return Err(Error::NoSpace);
        }
        // The access ACL includes the mode, so the rule of `chmod` holds.
        if access.is_some() && !caller.is_superuser && !caller.groups.contains(&inode.group) {
            inode.unix.set_id &= !SET_GROUP;
        }
        inode.note_change(now);
        self.save(&inode);
        Ok(Outcome::Done)
    }
}
