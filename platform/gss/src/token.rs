//! The frame of the tokens that establish a context (RFC 2743, 3.1 and RFC 4121, 4.1).

use alloc::vec::Vec;

use crate::der::{APPLICATION, OBJECT_IDENTIFIER, nest, put, take};

/// 1.2.840.113554.1.2.2.
pub const KERBEROS: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x12, 1, 2, 2];

/// 1.2.840.48018.1.2.2, as Windows names Kerberos.
const KERBEROS_OF_WINDOWS: &[u8] = &[0x2a, 0x86, 0x48, 0x82, 0xf7, 0x12, 1, 2, 2];

/// 1.3.6.1.5.5.2.
pub const SPNEGO: &[u8] = &[0x2b, 6, 1, 5, 5, 2];

/// The bytes before an `AP-REQ`, and before an `AP-REP`.
pub const REQUEST: &[u8] = &[1, 0];
pub const REPLY: &[u8] = &[2, 0];

/// The type of the authenticator's checksum. It holds flags, after 20 bytes of channel bindings.
pub const FLAGS_CHECKSUM: i64 = 0x8003;
pub const FLAGS_OFFSET: usize = 20;

/// The flag that asks the service to prove itself.
pub const MUTUAL: u32 = 2;

/// Returns whether an object identifier names Kerberos.
pub fn is_kerberos(mechanism: &[u8]) -> bool {
    mechanism == KERBEROS || mechanism == KERBEROS_OF_WINDOWS
}

/// Returns the token of a mechanism with these parts.
pub fn frame(mechanism: &[u8], parts: &[&[u8]]) -> Vec<u8> {
    let mut token = Vec::new();
    nest(APPLICATION, &mut token, |out| {
        put(OBJECT_IDENTIFIER, mechanism, out);
        out.extend(parts.concat());
    });
    token
}

/// Returns the mechanism of a token, and its content.
pub fn unframe(mut token: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut content = take(APPLICATION, &mut token)?;
    let mechanism = take(OBJECT_IDENTIFIER, &mut content)?;
    token.is_empty().then_some((mechanism, content))
}
