//! The protocol between a client and a server. After the login, each request follows the last
//! response, which is a `Result<Response, String>`.

use coda::object::PIECE_BYTES;
pub use coda::server::{Request, Response};
use login::Service;

/// The protocol. A frame has room for a piece, which is larger than any part or page.
pub const SERVICE: Service =
    Service { magic: *b"synodco1", program: "synod-coda", max_frame: PIECE_BYTES as u32 + 1024 };
