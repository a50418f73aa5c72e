//! The process of one node: a replica of the store, with the clients that wait for it.

mod audience;
mod cache;
mod clock;
mod earlier_formats;
mod gathering;
mod interface;
#[cfg(feature = "lab")]
mod invariants;
mod process;
mod publishing;
mod serving;
mod state;
mod waits;

#[cfg(feature = "lab")]
pub(crate) use clock::time_in;
pub use interface::{Call, Response, Timer};
pub use serving::Work;
pub use state::{Member, Ordered, Server, Settings};
