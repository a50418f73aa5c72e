//! The released path of [`net::socket_owner`].

pub use net::socket_owner::{find, find_udp};
