//! Runs one node of a served system. This crate knows nothing of what the system does.
//!
//! A [`served::Served`] process makes the decisions, and this crate carries them out with sockets,
//! files and threads. [`start`] returns a running [`Node`], and the front end of the system calls
//! the process through its [`Handle`]. A call passes through [`request_queue`] and [`event_loop`],
//! then [`log`] and [`peers`] in parallel, and the same way back.
//!
//! A system that must see every state, for example to notify watchers, builds the [`EventLoop`]
//! itself and gives it an [`Observer`].

mod address;
pub mod admin;
pub mod atomic_file;
mod config;
mod connect;
pub mod contacts;
pub mod data_folder;
mod detours;
mod disk_files;
mod encoding;
mod engine;
mod error;
mod event;
pub mod event_loop;
pub mod forced;
pub mod foreign_folder;
mod gate;
mod guarded;
mod handle;
pub mod health;
pub mod histogram;
mod housekeeping;
pub mod listeners;
pub mod log;
pub mod long_commands;
pub mod metrics;
mod mutex;
mod peer_table;
pub mod peers;
pub mod private;
pub mod program;
mod recovery;
pub mod request_queue;
mod srv;
mod stalls;
mod start;
mod status;
mod timing;
pub mod tls;
mod trace;
mod traces;
pub mod traffic;
mod url;
pub mod version;

pub use address::{Address, Resolver};
pub use config::{Config, DEFAULT_CHECKPOINT_BYTES};
pub use detours::Detours;
pub use disk_files::DiskFiles;
pub use encoding::{encode, one_per_frame};
pub use engine::{Engine, Protocol};
pub use error::Error;
pub use event::Event;
pub use event_loop::{EventLoop, Observer};
pub use gate::{DiskState, Gate};
pub use guarded::guarded;
pub use handle::Handle;
pub use histogram::Histogram;
pub use housekeeping::{housekeeping, housekeeping_now};
pub use net::{LimitedPort, bind};
pub use recovery::{lazy_records, recover, recover_checked};
pub use spans::responses;
pub use srv::NameServers;
pub use start::{Node, start};
pub use status::{Election, Recent, Status};
pub use timing::{ELECTION_TIMEOUT, Timing, request_timeout};
pub use trace::Trace;
pub use url::{Location, Url};
