//! The type `tid`, whose values name one version of one row.
//!
//! A value is the key of the row, followed by a digest of its columns. So two rows never have equal
//! values, and an update gives a row another one.
//!
//! Clients expect 48 bits, such as `(17,3)`, which cannot hold a key. They get a hash of the value,
//! its *handle*. The process remembers the last handles that it has given out, and refuses others.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};

use sha2::{Digest, Sha256};

use crate::stored::encode_row;
use crate::{Result, Value, error};

/// An update keeps the digest of a row by chance once in 2^64 times.
const DIGEST_BYTES: usize = 8;

/// The memory of one generation of handles. With a key of one integer, a handle counts some 90
/// bytes, so at least the last 350,000 are known.
const GENERATION_BYTES: usize = 32 << 20;

/// The memory of a handle besides its value.
const ENTRY_BYTES: usize = 64;

/// A block number in four bytes and an offset in two, both big-endian.
pub(crate) type Handle = [u8; 6];

/// It stands for the empty value, which is below all rows.
const LOWEST: Handle = [0; 6];

/// The handles that clients have got. A full generation replaces the one before it.
#[derive(Default)]
struct Handles {
    recent: HashMap<Handle, Meaning>,
    recent_bytes: usize,
    older: HashMap<Handle, Meaning>,
}

#[derive(Clone, PartialEq)]
enum Meaning {
    Row(Arc<[u8]>),
    /// Two values have this hash.
    Ambiguous,
}

/// Returns the key of the row that a value names.
pub fn key_in_tid(value: &Value) -> &[u8] {
    let bytes = value.bytes();
    &bytes[..bytes.len().saturating_sub(DIGEST_BYTES)]
}

/// Returns the value of a row. It stays the same when the table gets a column without a default.
pub(crate) fn of_row(key: &[u8], columns: &[Value]) -> Value {
    let width = columns.iter().rposition(|it| !it.is_null()).map_or(0, |last| last + 1);
    let digest = Sha256::digest(encode_row(&columns[..width]));
    [key, &digest[..DIGEST_BYTES]].concat().into()
}

pub(crate) fn output(value: &[u8]) -> String {
    let [block @ .., high, low] = give_out(value);
    format!("({},{})", u32::from_be_bytes(block), u16::from_be_bytes([high, low]))
}

/// Returns the handle in a text such as `(17,3)`.
pub(crate) fn parse(text: &str) -> Option<Handle> {
    if text.is_empty() {
        // The views and routines of release 5 have this bound.
        return Some(LOWEST);
    }
    let (block, offset) = text.strip_prefix('(')?.strip_suffix(')')?.split_once(',')?;
    let block = block.trim_ascii().parse::<u32>().ok()?.to_be_bytes();
    let offset = offset.trim_ascii().parse::<u16>().ok()?.to_be_bytes();
    [&block[..], &offset].concat().try_into().ok()
}

/// Returns the handle of a value, and remembers it.
pub(crate) fn give_out(value: &[u8]) -> Handle {
    if value.is_empty() {
        return LOWEST;
    }
    let mut handle = *Sha256::digest(value).first_chunk().expect("A hash has 32 bytes.");
    // PostgreSQL takes the offset 0 for no row.
    handle[5] = handle[5].max(1);
    handles().add(handle, value);
    handle
}

/// Returns the value of a handle that a client has sent back.
pub(crate) fn resolve(handle: Handle) -> Result<Value> {
    if handle == LOWEST {
        return Ok(Vec::<u8>::new().into());
    }
    match handles().find(handle) {
        Some(Meaning::Row(value)) => Ok(value.to_vec().into()),
        Some(Meaning::Ambiguous) | None => {
            let hint = "Use a ctid that the same node has just returned, or the primary key.";
            Err(error!(INVALID_TEXT, "this node knows no row with this tid").with_hint(hint))
        }
    }
}

impl Handles {
    fn find(&self, handle: Handle) -> Option<&Meaning> {
        self.recent.get(&handle).or_else(|| self.older.get(&handle))
    }

    fn add(&mut self, handle: Handle, value: &[u8]) {
        let mut meaning = Meaning::Row(value.into());
        if self.find(handle).is_some_and(|known| *known != meaning) {
            meaning = Meaning::Ambiguous;
        }
        if self.recent_bytes >= GENERATION_BYTES {
            self.older = std::mem::take(&mut self.recent);
            self.recent_bytes = 0;
        }
        if self.recent.insert(handle, meaning).is_none() {
            self.recent_bytes += ENTRY_BYTES + value.len();
        }
    }
}

fn handles() -> MutexGuard<'static, Handles> {
    static ALL: LazyLock<Mutex<Handles>> = LazyLock::new(Mutex::default);
    ALL.lock().unwrap_or_else(PoisonError::into_inner)
}
