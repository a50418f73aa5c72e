//! The paper's example (figure 2): an index of the documents that have the same contents.
//!
//! The index has a row for each hash. It has a column `url:URL` for each document with that hash,
//! and the smallest of those URLs in `canonical`. A document's column `hash` names its row.

use bytes::Bytes;
use percolator_client::{Address, ByteRange, Change, Error, Query, Transaction};

const URL: &[u8] = b"url:";

/// Moves a changed document from the row of its old hash to that of its new one.
pub async fn update(
    transaction: &mut Transaction,
    (documents, index): (&str, &str),
    change: &Change,
) -> Result<(), Error> {
    let own = Address::new(documents, &change.row, "hash");
    let old = transaction.get(&own).await?;
    let hash = |contents: &Bytes| Bytes::from(blake3::hash(contents).to_hex()[..32].to_string());
    let new = change.value.as_ref().map(hash);
    if old == new {
        return Ok(());
    }
    let member = |hash: &Bytes| Address::new(index, hash, [URL, &change.row].concat());
    if let Some(old) = old {
        transaction.delete(member(&old))?;
        choose_canonical(transaction, index, &old).await?;
    }
    let Some(new) = new else { return transaction.delete(own) };
    transaction.set(member(&new), "")?;
    choose_canonical(transaction, index, &new).await?;
    transaction.set(own, new)
}

/// Writes `canonical` even if it stays the same. Two changes to one row then conflict. Otherwise
/// write skew could let one transaction choose a document that another one removes.
async fn choose_canonical(
    transaction: &mut Transaction,
    index: &str,
    hash: &[u8],
) -> Result<(), Error> {
    let cells = transaction.scan(Query::rows(index, ByteRange::single(hash))).await?;
    let canonical = Address::new(index, hash, "canonical");
    match cells.iter().find_map(|cell| cell.column.strip_prefix(URL)) {
        Some(url) => transaction.set(canonical, url.to_vec()),
        None => transaction.delete(canonical),
    }
}
