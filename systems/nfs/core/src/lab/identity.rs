//! The exports of the lab, and the users and addresses from which its clients call.

use std::net::SocketAddr;

use bytes::Bytes;
use gfs_model::{FileId, VOLUME};
use model::{NodeId, named};

use crate::User;
use crate::exports::Exports;
use crate::handle::Handle;
use crate::ids::{Ids, NOBODY};

/// The usual export, with two narrower networks.
const EXPORTS: &str = "/ 127.0.0.0/8(rw,no_root_squash,insecure) \
    127.0.1.0/24(ro,no_root_squash) 127.0.2.0/24(rw)";

/// The number of the root in GFS. The files of the lab follow it.
pub const ROOT: FileId = 16385;

/// The ordinary user, and that user's groups.
pub const UID: u32 = 1000;
pub const GROUPS: [u32; 2] = [100, 200];

named! {
    /// The origin of a call.
    pub enum Identity {
        /// Root, with all rights.
        Root,
        /// An ordinary user at the same address.
        Ordinary,
        /// Root in a network that may only read.
        Reader,
        /// Root in a network whose root is squashed.
        Squashed,
        /// A port of that network that any user can bind.
        Unprivileged,
        /// An address that the export does not list.
        Stranger,
    }
}

impl Identity {
    pub fn address(self, client: NodeId) -> SocketAddr {
        let host = client.0 as u8;
        match self {
            Identity::Root | Identity::Ordinary => ([127, 0, 0, host], 700).into(),
            Identity::Reader => ([127, 0, 1, host], 700).into(),
            Identity::Squashed => ([127, 0, 2, host], 1023).into(),
            Identity::Unprivileged => ([127, 0, 2, host], 1024).into(),
            Identity::Stranger => ([128, 0, 0, host], 700).into(),
        }
    }

    /// Returns the user whom its calls name.
    pub fn credential(self) -> User {
        match self {
            Identity::Ordinary => {
                User { uid: UID, gid: GROUPS[0], gids: GROUPS[1..].into(), ..User::default() }
            }
            _ => User::default(),
        }
    }

    /// Returns the user and the groups for which the export lets it act, if it admits it.
    pub fn effective(self) -> Option<(u32, &'static [u32])> {
        match self {
            Identity::Root | Identity::Reader => Some((0, &[0])),
            Identity::Ordinary => Some((UID, &GROUPS)),
            Identity::Squashed => Some((NOBODY, &[NOBODY])),
            Identity::Unprivileged | Identity::Stranger => None,
        }
    }
}

pub fn exports() -> Exports {
    Exports::parse(EXPORTS).expect("The export of the lab is valid.")
}

/// Returns the names that the ordinary user and one of that user's groups have in GFS.
pub fn names() -> [Ids; 2] {
    let lines = [format!("alice:x:{UID}"), format!("staff:x:{}", GROUPS[0])];
    lines.map(|line| Ids::parse(&line).expect("The line is valid."))
}

/// Returns the handle that a gateway gives out for a file.
pub fn handle(file: FileId) -> Bytes {
    static KEY: std::sync::LazyLock<u32> = std::sync::LazyLock::new(|| exports().all()[0].key);
    Handle { export: *KEY, volume: VOLUME, file }.to_bytes()
}
