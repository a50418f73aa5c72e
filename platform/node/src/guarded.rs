//! Bytes that tell when a connection has sent them.

use bytes::Bytes;

/// Returns the same bytes, which keep `guard` alive until the last of them is sent or discarded.
pub fn guarded(bytes: Bytes, guard: impl Send + 'static) -> Bytes {
    Bytes::from_owner(Guarded(bytes, guard))
}

struct Guarded<G>(Bytes, G);

impl<G> AsRef<[u8]> for Guarded<G> {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}
