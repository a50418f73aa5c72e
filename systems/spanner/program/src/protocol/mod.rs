//! The messages of version 3.0 of PostgreSQL's protocol, as bytes.
//!
//! A message is a tag of one byte, a length that counts itself, and a body. The first packet of a
//! connection has no tag. Decoded messages borrow from their body.

pub mod backend;
mod fields;
mod frames;
mod frontend;
mod startup;

pub use fields::{Malformed, Reader, Writer};
pub use frames::{Frame, Frames};
pub use frontend::{Bind, Message, Target};
pub use startup::{CancelKey, MAX_STARTUP_BYTES, Opening, Startup};
