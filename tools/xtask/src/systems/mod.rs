//! The served systems.

mod etcd;

use crate::system::System;

/// All systems. A new one adds its module and its row here.
pub const SYSTEMS: &[System] = &[etcd::SYSTEM];
