//! A vector that needs no allocation for one item. Most fields have one version, and most version
//! vectors one actor.

use alloc::vec::Vec;
use core::fmt::{self, Debug};
use core::marker::PhantomData;
use core::ops::{Deref, DerefMut};
use core::{mem, slice};

use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// The items. They are encoded like a `Vec`.
///
/// Invariant: `Other` never has exactly one, so equal sequences are equal values.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Few<T> {
    One(T),
    Other(Vec<T>),
}

struct Decoder<T>(PhantomData<T>);

impl<T> Few<T> {
    pub fn insert(&mut self, index: usize, item: T) {
        let mut all = match mem::take(self) {
            Few::Other(all) if all.is_empty() => {
                *self = Few::One(item);
                return;
            }
            Few::Other(all) => all,
            Few::One(only) => Vec::from([only]),
        };
        all.reserve_exact(1);
        all.insert(index, item);
        *self = Few::Other(all);
    }

    pub fn remove(&mut self, index: usize) -> T {
        assert!(index < self.len(), "Only an item that is there is removed.");
        let mut all = match mem::take(self) {
            Few::One(only) => return only,
            Few::Other(all) => all,
        };
        let removed = all.remove(index);
        *self = all.into();
        removed
    }

    pub fn retain(&mut self, is_kept: impl Fn(&T) -> bool) {
        match self {
            Few::One(only) if is_kept(only) => {}
            Few::One(_) => *self = Few::default(),
            Few::Other(all) => {
                all.retain(is_kept);
                *self = mem::take(all).into();
            }
        }
    }
}

impl<T> From<Vec<T>> for Few<T> {
    fn from(all: Vec<T>) -> Few<T> {
        match <[T; 1]>::try_from(all) {
            Ok([only]) => Few::One(only),
            Err(all) if all.is_empty() => Few::default(),
            Err(all) => Few::Other(all),
        }
    }
}

impl<T> Default for Few<T> {
    fn default() -> Few<T> {
        Few::Other(Vec::new())
    }
}

impl<T> Deref for Few<T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        match self {
            Few::One(only) => slice::from_ref(only),
            Few::Other(all) => all,
        }
    }
}

impl<T> DerefMut for Few<T> {
    fn deref_mut(&mut self) -> &mut [T] {
        match self {
            Few::One(only) => slice::from_mut(only),
            Few::Other(all) => all,
        }
    }
}

impl<T: Debug> Debug for Few<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self[..].fmt(f)
    }
}

impl<T: Serialize> Serialize for Few<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self[..].serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Few<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Few<T>, D::Error> {
        deserializer.deserialize_seq(Decoder(PhantomData))
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Decoder<T> {
    type Value = Few<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Few<T>, A::Error> {
        let Some(first) = items.next_element()? else { return Ok(Few::default()) };
        let Some(second) = items.next_element()? else { return Ok(Few::One(first)) };
        let mut all = Vec::from([first, second]);
        while let Some(item) = items.next_element()? {
            all.push(item);
        }
        Ok(Few::Other(all))
    }
}
