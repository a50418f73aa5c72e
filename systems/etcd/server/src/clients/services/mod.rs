//! etcd's services, and the tasks that keep the store in order.

mod alarms;
mod auto_compaction;
mod candidacy;
mod checksum;
mod cluster;
mod concurrency;
mod consistency;
mod journal;
pub mod kv;
mod leases;
pub mod maintenance;
mod other_members;
pub mod range_stream;
mod readiness;
pub mod users;
pub mod watch;
