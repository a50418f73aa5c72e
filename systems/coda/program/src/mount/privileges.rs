//! The set-ID bits and the capabilities that a program loses when its file changes.
//!
//! The kernel leaves this to the mount. Otherwise it would ask for the capabilities before every
//! write, and would miss an `open` that truncates.

use coda::Venus;
use coda::venus::{AttributeChange, Error};
use coda::version::Id;
use fuser::INodeNo;

use super::client::Client;
use super::disk::Disk;
use super::replies::forget_attributes;
use crate::remote::now;

const SET_USER_ID: u16 = 0o4000;
const SET_GROUP_ID: u16 = 0o2000;
const GROUP_EXECUTES: u16 = 0o0010;

/// The extended attribute with the capabilities of a program.
const CAPABILITIES: &[u8] = b"security.capability";

/// Takes the capabilities from a file that is about to get other bytes or another owner. With
/// `clears_set_id`, it also takes the set-ID bits.
pub fn revoke(client: &Client, node: INodeNo, clears_set_id: bool) -> Result<(), Error> {
    let has_changed = client.with(|it| revoke_in(it, client.nodes.id(node), clears_set_id))?;
    forget_attributes(client, node, has_changed);
    Ok(())
}

fn revoke_in(venus: &mut Venus<Disk>, id: Id, clears_set_id: bool) -> Result<bool, Error> {
    let Some(object) = venus.attributes(id).filter(|it| !it.is_folder()) else { return Ok(false) };
    let has_capabilities = object.xattrs.contains_key(CAPABILITIES);
    if has_capabilities {
        venus.set_xattr(id, CAPABILITIES, None, now())?;
    }
    let mode = object.access.mode;
    // Without the group's permission to execute, its bit gives no privilege.
    let bits = if mode & GROUP_EXECUTES == 0 { SET_USER_ID } else { SET_USER_ID | SET_GROUP_ID };
    let changes_mode = clears_set_id && mode & bits != 0;
    if changes_mode {
        let change = AttributeChange { mode: Some(mode & !bits), ..AttributeChange::default() };
        venus.set_attributes(id, change, now())?;
    }
    Ok(has_capabilities || changes_mode)
}
