//! Values of ASN.1 in BER. Every function fails with the same sentence.

pub use x509_parser::asn1_rs::Any;
use x509_parser::asn1_rs::FromBer;

pub const DAMAGED: &str = "it is damaged, or of an unknown type";

/// Returns the first value in some bytes.
pub fn parse(bytes: &[u8]) -> Result<Any<'_>, &'static str> {
    Any::from_ber(bytes).map(|(_, value)| value).map_err(|_| DAMAGED)
}

/// Returns the values inside a sequence, a set or an explicit tag.
pub fn items<'a>(value: &Any<'a>) -> Result<Vec<Any<'a>>, &'static str> {
    let mut items = Vec::new();
    let mut rest = value.data;
    while !rest.is_empty() {
        let (after, item) = Any::from_ber(rest).map_err(|_| DAMAGED)?;
        items.push(item);
        rest = after;
    }
    Ok(items)
}

/// Returns the first `N` of those values.
pub fn fields<'a, const N: usize>(value: &Any<'a>) -> Result<[Any<'a>; N], &'static str> {
    let mut items = items(value)?;
    items.truncate(N);
    items.try_into().map_err(|_| DAMAGED)
}

/// Returns an object identifier with dots between its numbers.
pub fn identifier(value: &Any<'_>) -> Result<String, &'static str> {
    value.as_oid().map(|it| it.to_id_string()).map_err(|_| DAMAGED)
}

/// Returns the bytes of a string, which may be written in pieces.
pub fn octets(value: &Any<'_>) -> Result<Vec<u8>, &'static str> {
    if !value.header.is_constructed() {
        return Ok(value.data.to_vec());
    }
    Ok(items(value)?.iter().flat_map(|piece| piece.data).copied().collect())
}
