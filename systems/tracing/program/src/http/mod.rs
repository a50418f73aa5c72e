//! The ports of a collector. Each of them speaks HTTP/1.1 and HTTP/2, and has all paths.

mod access;
mod body;
pub mod export;
mod routes;
mod server;

pub use access::Access;
pub use server::Server;
