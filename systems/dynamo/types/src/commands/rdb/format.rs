//! The numbers of the format, and what can be wrong with it.

use core::fmt::{self, Display};

use crc::{CRC_64_REDIS, Crc, Table};

/// The first bytes of a file. Its version follows in four digits.
pub const MAGIC: &[u8] = b"REDIS";

/// The first bytes of a file of Valkey 9. Its version follows in three digits.
pub const VALKEY_MAGIC: &[u8] = b"VALKEY";

/// The highest version that is read: that of Redis 8.8.
pub const MAX_VERSION: u16 = 14;

/// The version of Valkey 9, which has continued from 11.
pub const VALKEY_VERSION: u16 = 80;

/// The highest version that `RESTORE` takes. A stored log must always run in the same way.
pub const MAX_PAYLOAD_VERSION: u16 = 12;

/// The version of Redis 7.0, which streams need, and that of Redis 5 and 6.
pub const VERSION: u16 = 10;
pub const PLAIN_VERSION: u16 = 9;

pub static CHECKSUM: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_REDIS);

// The types of values.
pub const STRING: u8 = 0;
pub const LIST: u8 = 1;
pub const SET: u8 = 2;
pub const SORTED_SET_WITH_TEXT: u8 = 3;
pub const HASH: u8 = 4;
pub const SORTED_SET: u8 = 5;
pub const EARLY_MODULE: u8 = 6;
pub const MODULE: u8 = 7;
pub const HASH_ZIPMAP: u8 = 9;
pub const LIST_ZIPLIST: u8 = 10;
pub const SET_INTSET: u8 = 11;
pub const SORTED_SET_ZIPLIST: u8 = 12;
pub const HASH_ZIPLIST: u8 = 13;
pub const LIST_OF_ZIPLISTS: u8 = 14;
pub const STREAM_1: u8 = 15;
pub const HASH_LISTPACK: u8 = 16;
pub const SORTED_SET_LISTPACK: u8 = 17;
pub const LIST_OF_LISTPACKS: u8 = 18;
pub const STREAM_2: u8 = 19;
pub const SET_LISTPACK: u8 = 20;
pub const STREAM_3: u8 = 21;
pub const VALKEY_EXPIRING_HASH: u8 = 22;
pub const EXPIRING_HASH: u8 = 24;
pub const EXPIRING_HASH_LISTPACK: u8 = 25;
pub const STREAM_4: u8 = 26;
pub const STREAM_5: u8 = 27;

/// The types that only previews of Redis 7.4 have written, unless the first is Valkey's.
pub const PREVIEW_HASHES: [u8; 2] = [22, 23];

/// The types of Redis 8.8 that no command here has: arrays and rate limits.
pub const FOREIGN_TYPES: [u8; 2] = [28, 29];

// The first bytes of lengths that have 14, 32 and 64 bits.
pub const LENGTH_14: u8 = 0x40;
pub const LENGTH_32: u8 = 0x80;
pub const LENGTH_64: u8 = 0x81;

// The flags of an entry of a stream.
pub const DELETED: i64 = 1;
pub const SAME_NAMES: i64 = 2;

/// The count of the entries that a group has read, if it is not known.
pub const UNKNOWN_COUNT: u64 = u64::MAX;

/// The reason why a payload or a file is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// It ends early, breaks a rule of the format, or has a wrong checksum.
    Damaged,
    /// A string expands beyond the limit.
    TooLarge,
    /// A group or a consumer has a longer name than a stream takes here.
    LongName,
    /// It has this version, which is too new.
    Version(u16),
    /// It has data of a module.
    Module,
    /// It has a hash whose fields expire.
    FieldExpiry,
    /// It has a key of a type that Redis 7.0 lacks.
    Type,
}

impl Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Damaged => f.write_str("it is incomplete or damaged"),
            Fault::TooLarge => f.write_str("it has a value that is too large"),
            Fault::LongName => {
                f.write_str("it has a consumer or a group whose name exceeds 1024 bytes")
            }
            Fault::Version(version) => {
                write!(
                    f,
                    "it has RDB version {version}, and only those up to {MAX_VERSION} and \
                     Valkey's {VALKEY_VERSION} are read"
                )
            }
            Fault::Module => f.write_str(
                "it has data of a module, and there are no modules. Delete those keys in Redis, \
                 and unload the module",
            ),
            Fault::Type => f.write_str(
                "it has an array or a rate limit, and there are no such types. Delete those keys \
                 in Redis",
            ),
            Fault::FieldExpiry => f.write_str(
                "it has a hash whose fields expire, and only whole keys do here. Write that hash \
                 again in Redis, without HEXPIRE",
            ),
        }
    }
}

impl core::error::Error for Fault {}

/// Returns whether these first bytes are those of a file.
pub fn is_file(beginning: &[u8]) -> bool {
    beginning.starts_with(MAGIC) || beginning.starts_with(VALKEY_MAGIC)
}
