//! The paper's example (figure 2): an index of the documents that have the same contents.
//!
//! The index has a row for each hash. It has a column `url:URL` for each document with that hash,
//! and the smallest of those URLs in `canonical`. A document's column `hash:NAME`, with the name of
//! the observer, points to its row.
//!
//! Every change of a row writes `canonical`, even if that stays the same. Two changes then
//! conflict. Otherwise write skew could let one choose a document that the other one removes.
//!
//! A column's name has at most 2,048 bytes, so the observer fails for a URL of more than 2,044.

use bytes::Bytes;
use percolator_client::{Address, ByteRange, Change, Error, Observer, Query, Transaction};

const URL: &[u8] = b"url:";
const CANONICAL: &str = "canonical";
const DIGITS: usize = 32;

/// The column that the first format of the index has instead of `hash:NAME`. It may point to a row
/// that lacks the document, and a removal then changes nothing.
const SHARED: &str = "hash";

/// Moves a changed document from the row of its old hash to that of its new one.
pub async fn update(
    transaction: &mut Transaction,
    observer: &Observer,
    index: &str,
    change: &Change,
) -> Result<(), Error> {
    let own = Address::new(&observer.table, &change.row, format!("hash:{}", observer.name));
    let hash =
        |contents: &Bytes| Bytes::from(blake3::hash(contents).to_hex()[..DIGITS].to_string());
    let new = change.value.as_ref().map(hash);
    let old = match transaction.get(&own).await? {
        None => transaction.get(&Address::new(&observer.table, &change.row, SHARED)).await?,
        old => old,
    };
    if let Some(old) = old.filter(|old| old.len() == DIGITS && Some(old) != new.as_ref()) {
        remove(transaction, index, &old, &change.row).await?;
    }
    let Some(new) = new else { return transaction.delete(own) };
    add(transaction, index, &new, &change.row).await?;
    transaction.set(own, new)
}

async fn add(
    transaction: &mut Transaction,
    index: &str,
    hash: &[u8],
    url: &Bytes,
) -> Result<(), Error> {
    transaction.set(Address::new(index, hash, [URL, url].concat()), "")?;
    let canonical = Address::new(index, hash, CANONICAL);
    let smaller = transaction.get(&canonical).await?.filter(|other| other < url);
    transaction.set(canonical, smaller.unwrap_or_else(|| url.clone()))
}

/// Reads the whole row only if it loses its canonical document, because a row can be very wide.
async fn remove(
    transaction: &mut Transaction,
    index: &str,
    hash: &[u8],
    url: &Bytes,
) -> Result<(), Error> {
    transaction.delete(Address::new(index, hash, [URL, url].concat()))?;
    let canonical = Address::new(index, hash, CANONICAL);
    if let Some(other) = transaction.get(&canonical).await?.filter(|other| other != url) {
        return transaction.set(canonical, other);
    }
    let cells = transaction.scan(Query::rows(index, ByteRange::single(hash))).await?;
    match cells.iter().find_map(|cell| cell.column.strip_prefix(URL)) {
        Some(smallest) => transaction.set(canonical, smallest.to_vec()),
        None => transaction.delete(canonical),
    }
}
