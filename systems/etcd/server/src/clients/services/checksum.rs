//! etcd's checksum of the keys, for tools that compare members while a cluster moves from etcd.

use api::etcd::{key_value, mvccpb};
use prost::Message;
use store::etcd::{Error, Etcd};

/// Returns the checksum up to a revision: the CRC-32C of the name of etcd's table and of its rows.
///
/// # Errors
/// Returns `Compacted` or `FutureRevision` if the revision is not readable.
pub fn checksum(state: &Etcd, until: i64) -> Result<u32, Error> {
    let mut checksum = crc32c::crc32c(b"key");
    for (index, kv) in state.written_versions(until)? {
        let mut row = kv.mod_revision.to_be_bytes().to_vec();
        row.push(b'_');
        row.extend_from_slice(&index.to_be_bytes());
        let row_value = match kv.version {
            0 => {
                row.push(b't');
                mvccpb::KeyValue { key: kv.key, ..mvccpb::KeyValue::default() }
            }
            _ => key_value(kv),
        };
        row.extend_from_slice(&row_value.encode_to_vec());
        checksum = crc32c::crc32c_append(checksum, &row);
    }
    Ok(checksum)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use replica::Machine;
    use store::etcd::{Command, Compact, DeleteRange, Keys, LeaseCommand, Operation, Put, Txn};

    use super::*;

    fn put(key: &'static str, value: &'static str) -> Put {
        Put::new(key.into(), value.into())
    }

    fn delete(keys: Keys) -> Command {
        Command::DeleteRange(DeleteRange { keys, prev_kv: false })
    }

    /// The checksums are those of etcd 3.7.4 after the same requests.
    #[test]
    fn checksums_equal_those_of_etcd() {
        let mut state = Etcd::default();
        let check = |state: &Etcd, until, expected| {
            assert_eq!(checksum(state, until), Ok(expected), "revision {until}");
            // A node that received the state in parts has the same checksum.
            let (mut copy, mut next) = (Etcd::default(), Some(Bytes::new()));
            while let Some(place) = next {
                let part;
                (part, next) = state.part(&place);
                copy.add_part(part);
            }
            assert_eq!(checksum(&copy, until), Ok(expected), "a copy at revision {until}");
        };
        check(&state, 1, 1_084_519_789);
        state.apply(Command::Lease(LeaseCommand::Grant { id: 7, ttl: 5000 }), 0);
        state.apply(Command::Put(put("a", "1")), 0);
        let success = ["b", "c", "d"].map(|key| Operation::Put(put(key, "2"))).into();
        state.apply(Command::Txn(Txn { success, ..Txn::default() }), 0);
        state.apply(Command::Put(Put { lease: 7, ..put("a", "3") }), 0);
        check(&state, 4, 3_998_749_654);
        check(&state, 3, 4_157_107_888);
        state.apply(delete(Keys::One("b".into())), 0);
        state.apply(Command::Put(put("c", "4")), 0);
        check(&state, 6, 3_034_505_673);
        state.apply(Command::Compact(Compact { revision: 5 }), 0);
        check(&state, 6, 438_665_013);
        state.apply(Command::Put(put("d", "")), 0);
        check(&state, 7, 4_055_715_897);
        state.apply(Command::Compact(Compact { revision: 7 }), 0);
        state.apply(Command::Put(put("e", "")), 0);
        check(&state, 8, 2_559_761_185);
        state.apply(delete(Keys::new("\0".into(), "\0".into())), 0);
        check(&state, 9, 3_763_143_297);
    }
}
