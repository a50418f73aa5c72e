//! A blocking client of GFS. It speaks WebHDFS, and the operations that GFS adds to it.
//!
//! ```no_run
//! use std::io::{self, Write};
//! use gfs_client::{Client, Config, CreateOptions};
//!
//! let user = Some("reports".to_string());
//! let client = Client::new(Config { user, ..Config::new(["127.0.0.1:9870", "127.0.0.1:9880"]) })?;
//!
//! let mut writer = client.create("/reports/monday", CreateOptions::default())?;
//! writer.write_all(b"All is well.\n")?;
//! writer.close()?;
//! io::copy(&mut client.open("/reports/monday", ..)?, &mut io::stdout())?;
//!
//! client.create("/reports/log", CreateOptions::default())?.close()?;
//! client.record_writer("/reports/log")?.append(b"Monday is done.")?;
//! for record in client.records("/reports/log")? {
//!     println!("{:?}", record?.content);
//! }
//! # Ok::<(), io::Error>(())
//! ```
//!
//! If a node fails, the client moves on to the next. It repeats a request only if the request has
//! had no effect, or if repeating it is harmless. Otherwise it returns [`Error::Unknown`].
//!
//! Invariant: this crate depends on no other crate of GFS.

mod client;
mod config;
mod error;
mod names;
mod reader;
mod record_writer;
pub mod records;
mod request;
mod room;
mod status;
mod transport;
mod writer;

pub use client::Client;
pub use config::{Config, own_user};
pub use error::Error;
pub use reader::Reader;
pub use record_writer::RecordWriter;
pub use request::{Method, Request};
pub use room::{RESERVE_HEADER, Room};
pub use rustls;
pub use status::{Acl, Chunk, Deleted, FileStatus, FileType, Server, Summary};
pub use writer::{CreateOptions, Writer};
