//! The versions in a part of the state.
//!
//! On disk and in messages, they are a list of key-value pairs. In memory, they are blocks of the
//! tree, so a restart needs no allocation for each key and value.

use alloc::borrow::Cow;
use alloc::vec::Vec;

use serde::de::Error;
use serde::ser::SerializeSeq;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::store::BLOCK_SIZE;
use super::version::{Version, encode_numbers};
use storage::tree::{NewEntry, Position, Run, RunWriter};

/// Versions that were each the first change of their revision.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct VersionList(pub Run<BLOCK_SIZE>);

/// Versions of which some were not the first change of their revision. A second list follows the
/// pairs: the offset of each such version, with the number of changes before it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct IndexedVersionList(pub VersionList);

/// A [`KeyValue`](super::KeyValue) that borrows its bytes.
#[derive(Serialize, Deserialize)]
struct Pair<'a> {
    #[serde(borrow, with = "serde_bytes")]
    key: Cow<'a, [u8]>,
    #[serde(borrow, with = "serde_bytes")]
    value: Cow<'a, [u8]>,
    create_revision: i64,
    mod_revision: i64,
    version: i64,
    lease: i64,
}

impl Pair<'_> {
    fn position(&self) -> Position<'_> {
        Position { name: &self.key, revision: self.mod_revision }
    }
}

impl VersionList {
    pub fn iter(&self) -> impl Iterator<Item = Version<'_>> {
        self.0.entries().map(Version::from)
    }

    /// Packs pairs into blocks. Fails unless they are in the order of the tree.
    fn pack(pairs: &[Pair<'_>], indices: &[(u32, i64)]) -> Result<VersionList, &'static str> {
        if !pairs.is_sorted_by(|one, next| one.position() < next.position()) {
            return Err("the versions are not in order");
        }
        let (mut indices, mut writer) = (indices.iter().peekable(), RunWriter::default());
        for (offset, pair) in (0..).zip(pairs) {
            let index = indices.next_if(|(indexed, _)| *indexed == offset);
            let index = index.map_or(0, |(_, index)| *index);
            let Pair { create_revision, mod_revision: revision, version, lease, .. } = *pair;
            let attributes = &encode_numbers(create_revision, revision, version, lease, index);
            writer.push(NewEntry { name: &pair.key, revision, attributes, value: &pair.value });
        }
        Ok(VersionList(writer.finish()))
    }
}

impl Serialize for VersionList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.0.len()))?;
        for Version { key, value, create_revision, mod_revision, version, lease, .. } in self.iter()
        {
            let (key, value) = (key.into(), value.into());
            let pair = Pair { key, value, create_revision, mod_revision, version, lease };
            list.serialize_element(&pair)?;
        }
        list.end()
    }
}

impl<'de> Deserialize<'de> for VersionList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        VersionList::pack(&Vec::deserialize(deserializer)?, &[]).map_err(D::Error::custom)
    }
}

impl Serialize for IndexedVersionList {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let indices = (0_u32..).zip(self.0.iter().map(|version| version.index));
        (&self.0, Vec::from_iter(indices.filter(|(_, index)| *index != 0))).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for IndexedVersionList {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (pairs, indices): (Vec<_>, Vec<_>) = Deserialize::deserialize(deserializer)?;
        VersionList::pack(&pairs, &indices).map(IndexedVersionList).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use postcard::{from_bytes, to_vec};

    use super::*;
    use crate::etcd::KeyValue;

    /// Stored checkpoints have this format.
    #[test]
    fn the_format_is_a_sorted_list_of_pairs() {
        let pair = |number: u8| KeyValue {
            key: vec![number / 2].into(),
            value: vec![number; usize::from(number % 5).pow(3)].into(),
            create_revision: 2,
            mod_revision: 300 - i64::from(number),
            version: 3,
            lease: -i64::from(number / 15),
        };
        let (mut pairs, indices) = (Vec::from_iter((0..20).map(pair)), vec![(7_u32, 4_i64)]);
        let bytes = to_vec(&(&pairs, indices)).unwrap();
        let list: IndexedVersionList = from_bytes(&bytes).unwrap();
        assert_eq!(Vec::from_iter(list.0.iter().map(Version::to_kv)), pairs);
        assert_eq!(to_vec(&list).unwrap(), bytes);
        pairs.swap(0, 1);
        assert!(from_bytes::<VersionList>(&to_vec(&pairs).unwrap()).is_err());
    }
}
