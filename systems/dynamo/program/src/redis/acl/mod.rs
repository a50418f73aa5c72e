//! Users and their rights.
//!
//! [`accounts`] keeps the users of the cluster, which [`storage`] reads and writes, and of which a
//! node has a [`copy`]. A [`user`] has passwords and [`rights`]. [`commands`] has `ACL`, and
//! [`denials`] its log.
//!
//! Nodes read the users twice a second, and for a login; without a leader, only for one that would
//! fail. After a start, a consistent node replies `LOADING` until it has a leader. A leaderless one
//! uses its file `acl-users` meanwhile, and replies `LOADING` if it has none.

pub mod accounts;
pub mod commands;
mod copy;
pub mod denials;
pub mod logins;
pub mod rights;
pub mod scripts;
pub mod storage;
pub mod user;
