//! The protocol between a client and a server. After the login, each request follows the last
//! response, which is a `Result<Response, String>`.

use coda::object::PIECE_BYTES;
pub use coda::server::{Request, Response};
use login::Service;
use serde::{Deserialize, Serialize};

/// The protocol. A frame has room for a piece, which is larger than any part or page.
pub const SERVICE: Service =
    Service { magic: *b"synodco1", program: "synod-coda", max_frame: PIECE_BYTES as u32 + 1024 };

/// The newest volume format that a server knows. It tells each client after the login.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub struct Welcome(pub u64);
