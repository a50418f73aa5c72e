//! Owners, modes, times, replication, ACLs and extended attributes.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::Bytes;

use crate::acl::{READ, STICKY, WRITE};
use crate::command::{AclChange, Caller};
use crate::contents::{Contents, FileId, Layout};
use crate::inode::{Inode, Kind, SET_ID};
use crate::limits::{MAX_NAME, MAX_XATTR_SIZE, MAX_XATTRS};
use crate::refusal::{Result, refusal, refuse};
use crate::reply::Reply;
use crate::resolve::Resolved;
use crate::store::{Namespace, Table};

impl Namespace {
    pub(crate) fn set_permission(&mut self, at: &Resolved, mode: u16) -> Result<Reply> {
        let mut inode = at.owned()?.clone();
        if mode & SET_ID != 0 {
            if !at.caller.is_superuser {
                refuse!(AccessControl, "Only the superuser may set the set-ID bits by a path.");
            }
            self.upgrade();
            inode = self.inode(inode.id);
        }
        (inode.acl.mode, inode.unix.set_id) = (mode & 0o1777, mode & SET_ID);
        self.save(&inode);
        Ok(Reply::Done)
    }

    pub(crate) fn set_owner(
        &mut self,
        at: &Resolved,
        owner: Option<String>,
        group: Option<String>,
    ) -> Result<Reply> {
        let mut inode = at.owned()?.clone();
        let Caller { user, groups, is_superuser } = at.caller;
        if !is_superuser && owner.as_ref().is_some_and(|owner| owner != user) {
            refuse!(
                AccessControl,
                "User {user} is not a super user (non-super user cannot change owner)."
            );
        }
        if let Some(group) = group.as_ref().filter(|it| !is_superuser && !groups.contains(it)) {
            refuse!(AccessControl, "User {user} does not belong to {group}");
        }
        if owner.iter().chain(&group).any(|name| !(1..=MAX_NAME).contains(&name.len())) {
            refuse!(IllegalArgument, "The name of a user or group has 1 to {MAX_NAME} bytes.");
        }
        inode.owner = owner.unwrap_or(inode.owner);
        inode.group = group.unwrap_or(inode.group);
        inode.clear_set_id();
        self.save(&inode);
        Ok(Reply::Done)
    }

    pub(crate) fn set_times(
        &mut self,
        at: &Resolved,
        modified: Option<u64>,
        accessed: Option<u64>,
    ) -> Result<Reply> {
        at.check(WRITE)?;
        let Some(mut inode) = at.last().cloned() else {
            refuse!(FileNotFound, "File/Directory {} does not exist.", at.path());
        };
        if let Some(time) = modified {
            (inode.modified, inode.unix.modified) = (time, 0);
        }
        if let Some(time) = accessed {
            (inode.accessed, inode.unix.accessed) = (time, 0);
        }
        self.save(&inode);
        Ok(Reply::Done)
    }

    pub(crate) fn set_replication(
        &mut self,
        at: &Resolved,
        replication: u8,
        contents: &mut impl Contents,
    ) -> Result<Reply> {
        if replication == 0 {
            refuse!(IllegalArgument, "The replication must be positive.");
        }
        at.check(WRITE)?;
        let Some((file, layout)) = at.last().and_then(|it| Some((it, it.layout()?))) else {
            return Ok(Reply::Boolean(false));
        };
        self.save(&Inode { kind: Kind::File(Layout { replication, ..layout }), ..file.clone() });
        self.preserve_bytes(file.id, contents);
        contents.set_replication(file.id, replication);
        Ok(Reply::Boolean(true))
    }

    pub(crate) fn change_acl(&mut self, at: &Resolved, change: &AclChange) -> Result<Reply> {
        let mut inode = at.owned()?.clone();
        let changed = match change {
            AclChange::Modify(given) => inode.acl.modify(given),
            AclChange::Remove(given) => inode.acl.remove(given),
            AclChange::Replace(given) => inode.acl.replace(given),
            AclChange::RemoveDefaults => Ok(inode.acl.without_defaults()),
            AclChange::RemoveAll => Ok(inode.acl.without_entries()),
        };
        let path = at.path();
        inode.acl = changed.map_err(|why| refusal!(Acl, "{why} Path: {path}"))?;
        if !inode.is_directory() && inode.acl.scope(true).next().is_some() {
            refuse!(Acl, "Invalid ACL: only directories may have a default ACL. Path: {path}");
        }

        self.save(&inode);
        Ok(Reply::Done)
    }

    pub(crate) fn set_xattr(
        &mut self,
        at: &Resolved,
        (name, value): (&str, &Bytes),
        (may_create, may_replace): (bool, bool),
    ) -> Result<Reply> {
        let short = name.split_once('.').map_or(name, |(_, short)| short);
        let size = short.len() + value.len();
        if size > MAX_XATTR_SIZE {
            refuse!(
                IllegalArgument,
                "The XAttr is too big. The maximum combined size of the name and value is \
                 {MAX_XATTR_SIZE}, but the total size is {size}"
            );
        }
        let mut inode = check_xattr_change(at)?;
        let key = Table::Xattrs.key(inode.id, name);
        let exists = self.get::<Bytes>(&key).is_some();
        if exists && !may_replace {
            refuse!(Io, "XAttr: {short} already exists. The REPLACE flag must be specified.");
        }
        if !exists && !may_create {
            refuse!(Io, "XAttr: {short} does not exist. The CREATE flag must be specified.");
        }
        if !exists && usize::from(inode.xattrs) >= MAX_XATTRS {
            refuse!(Io, "Cannot add additional XAttr to inode, would exceed limit of {MAX_XATTRS}");
        }
        inode.xattrs += u8::from(!exists);
        // This comes first, because it records the old attributes for snapshots.
        self.save(&inode);
        self.put(&key, value);
        Ok(Reply::Done)
    }

    pub(crate) fn remove_xattr(&mut self, at: &Resolved, name: &str) -> Result<Reply> {
        let mut inode = check_xattr_change(at)?;
        let key = Table::Xattrs.key(inode.id, name);
        if self.get::<Bytes>(&key).is_none() {
            refuse!(Io, "No matching attributes found for remove operation");
        }
        inode.xattrs -= 1;
        // This comes first, because it records the old attributes for snapshots.
        self.save(&inode);
        self.remove(&key);
        Ok(Reply::Done)
    }

    pub(crate) fn read_xattrs(&self, at: &Resolved, names: &[String]) -> Result<Reply> {
        if names.len() > MAX_XATTRS {
            refuse!(IllegalArgument, "A file has at most {MAX_XATTRS} attributes. Ask for fewer.");
        }

        at.check(READ)?;
        let all = self.xattrs(at.caller, at.existing()?);
        if names.is_empty() {
            return Ok(Reply::Xattrs(all));
        }
        let found = names.iter().map(|name| all.iter().find(|it| it.0 == *name).cloned());
        match found.collect() {
            Some(found) => Ok(Reply::Xattrs(found)),
            None => {
                refuse!(XattrNotFound, "At least one of the attributes provided was not found.")
            }
        }
    }

    /// Returns the extended attributes of an inode that the caller may see.
    pub(crate) fn xattrs(&self, caller: &Caller, inode: &Inode) -> Vec<(String, Bytes)> {
        if inode.xattrs == 0 {
            return Vec::new();
        }
        let mut all = self.stored_xattrs(self.xattrs_of(inode.id));
        all.retain(|(name, _)| check_xattr_name(caller, name).is_ok());
        all
    }

    /// Returns the extended attributes under the number of an inode or a record.
    pub(crate) fn stored_xattrs(&self, number: FileId) -> Vec<(String, Bytes)> {
        self.named(Table::Xattrs, number, "").map(|(name, value)| (name.into(), value)).collect()
    }

    /// Removes the extended attributes under the number of an inode or a record.
    pub(crate) fn remove_xattrs(&mut self, number: FileId) {
        for (name, _) in self.stored_xattrs(number) {
            self.remove(&Table::Xattrs.key(number, &name));
        }
    }
}

pub fn check_xattr_name(caller: &Caller, name: &str) -> Result<()> {
    match name.split_once('.').filter(|(_, short)| !short.is_empty()) {
        Some(("user", _)) => Ok(()),
        Some(("trusted", _)) if caller.is_superuser => Ok(()),
        Some(("trusted" | "system" | "security" | "raw", _)) => {
            refuse!(AccessControl, "User doesn't have permission for xattr: {name}")
        }
        _ => refuse!(
            IllegalArgument,
            "An XAttr name must be prefixed with user/trusted/security/system/raw, followed by \
             a '.'"
        ),
    }
}

/// Returns the inode, if the caller may change its extended attributes.
fn check_xattr_change(at: &Resolved) -> Result<Inode> {
    let inode = at.existing()?;
    if inode.is_directory() && inode.acl.mode & STICKY != 0 {
        at.owned()?;
    } else {
        at.check(WRITE)?;
    }
    Ok(inode.clone())
}
