//! A key-value store of strings with get, put and append. Initially every key holds "".

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash, Hasher};
use std::sync::Arc;

use crate::decision::Decision;
use crate::fast_paths::register::{RegisterEffect, decide};
use crate::fast_paths::step::steps;
use crate::model::{Access, Call, Model, TimedCall};

/// The key-value store.
#[derive(Clone, Copy, Debug, Default)]
pub struct Kv;

/// A request to the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum KvInput {
    /// Return the value of a key.
    Get(Arc<str>),
    /// Replace the value of a key.
    Put(Arc<str>, Arc<str>),
    /// Append to the value of a key.
    Append(Arc<str>, Arc<str>),
}

impl KvInput {
    /// Returns the key.
    pub(crate) fn key(&self) -> &Arc<str> {
        match self {
            KvInput::Get(key) | KvInput::Put(key, _) | KvInput::Append(key, _) => key,
        }
    }
}

/// A response of the store.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum KvOutput {
    /// The value that a get returned.
    Value(Arc<str>),
    /// The put or append is done.
    Done,
}

/// The values by key.
///
/// Invariants: no value is empty, so that equal contents are equal states; `digest` is the
/// exclusive or of the hashes of all entries.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KvState {
    values: BTreeMap<Arc<str>, Arc<str>>,
    digest: u64,
}

impl Hash for KvState {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.digest);
    }
}

impl KvState {
    /// Returns the value of a key.
    pub fn value(&self, key: &str) -> &str {
        self.values.get(key).map_or("", |value| value)
    }

    fn set(&mut self, key: &Arc<str>, value: Arc<str>) {
        if !value.is_empty() {
            self.digest ^= digest(key, &value);
            if let Some(old) = self.values.insert(key.clone(), value) {
                self.digest ^= digest(key, &old);
            }
        } else if let Some(old) = self.values.remove(key) {
            self.digest ^= digest(key, &old);
        }
    }
}

fn digest(key: &str, value: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((key, value))
}

impl Model for Kv {
    type State = KvState;
    type Input = KvInput;
    type Output = KvOutput;
    type Key = Arc<str>;

    fn initial(&self) -> KvState {
        KvState::default()
    }

    fn step(&self, state: &KvState, input: &KvInput, output: Option<&KvOutput>) -> Option<KvState> {
        let mut next = state.clone();
        self.apply(&mut next, input, output).then_some(next)
    }

    fn apply(&self, state: &mut KvState, input: &KvInput, output: Option<&KvOutput>) -> bool {
        match (input, output) {
            (KvInput::Get(_), None) => {}
            (KvInput::Get(key), Some(KvOutput::Value(read))) => return state.value(key) == &**read,
            (KvInput::Put(key, value), None | Some(KvOutput::Done)) => {
                state.set(key, value.clone());
            }
            (KvInput::Append(key, tail), None | Some(KvOutput::Done)) => {
                let value = state.value(key);
                let mut longer = String::with_capacity(value.len() + tail.len());
                longer.push_str(value);
                longer.push_str(tail);
                state.set(key, longer.into());
            }
            _ => return false,
        }
        true
    }

    fn allows(&self, state: &KvState, input: &KvInput, output: Option<&KvOutput>) -> bool {
        match (input, output) {
            (KvInput::Get(key), Some(KvOutput::Value(read))) => state.value(key) == &**read,
            (KvInput::Get(_), None) => true,
            (_, output) => matches!(output, None | Some(KvOutput::Done)),
        }
    }

    fn key(&self, input: &KvInput) -> Option<Arc<str>> {
        Some(input.key().clone())
    }

    fn is_read_only(&self, input: &KvInput, _output: Option<&KvOutput>) -> bool {
        matches!(input, KvInput::Get(_))
    }

    /// Only a get can be illegal. A get immediately after a put or an append returns a value that
    /// ends with what was written.
    fn may_enable(&self, earlier: Call<'_, Self>, later: Call<'_, Self>) -> bool {
        value_read_of_same_key(earlier, later).is_some_and(|read| match earlier.input {
            KvInput::Put(_, value) => **value == *read,
            KvInput::Append(_, tail) => read.ends_with(&**tail),
            KvInput::Get(_) => false,
        })
    }

    /// A get reveals a write only if its value still contains what was written. After a put, the
    /// value starts with it, since only appends can have followed. After an append, it can be
    /// anywhere in the value. A put also removes the value before it. A get can reveal that only if
    /// no other put comes between, and then its value starts with the value of this put.
    fn may_reveal(&self, earlier: Call<'_, Self>, later: Call<'_, Self>) -> bool {
        value_read_of_same_key(earlier, later).is_some_and(|read| match earlier.input {
            KvInput::Put(_, value) => read.starts_with(&**value),
            KvInput::Append(_, tail) => read.contains(&**tail),
            KvInput::Get(_) => false,
        })
    }

    fn state_bytes(&self, state: &KvState, from: Option<&KvState>) -> usize {
        let entry = 2 * size_of::<Arc<str>>();
        // An unshared string has two reference counts before it. A shared string costs only the
        // pointer.
        let own = |(key, value): (&Arc<str>, &Arc<str>)| match from.and_then(|f| f.values.get(key))
        {
            Some(old) if Arc::ptr_eq(old, value) => entry,
            _ => entry + value.len() + 16,
        };
        // A tree node has room for eleven entries and is at least a third full on average.
        let spare = 11 * entry;
        size_of::<KvState>() + spare + state.values.iter().map(own).sum::<usize>()
    }

    fn describe_input(&self, input: &KvInput) -> String {
        match input {
            KvInput::Get(key) => format!("get {key:?}"),
            KvInput::Put(key, value) => format!("put {key:?} = {}", excerpt(value)),
            KvInput::Append(key, tail) => format!("append {} to {key:?}", excerpt(tail)),
        }
    }

    fn describe_output(&self, _input: &KvInput, output: &KvOutput) -> String {
        match output {
            KvOutput::Value(value) => format!("returned {}", excerpt(value)),
            KvOutput::Done => "returned".to_owned(),
        }
    }

    fn output_in(&self, state: &KvState, input: &KvInput) -> Option<KvOutput> {
        Some(match input {
            KvInput::Get(key) => KvOutput::Value(state.value(key).into()),
            KvInput::Put(..) | KvInput::Append(..) => KvOutput::Done,
        })
    }

    fn guarantee(&self) -> &'static str {
        "a get returns the value put last, with everything appended since"
    }

    /// A single key with gets and puts only is a register.
    fn fast_path(&self, operations: &[TimedCall<'_, Self>]) -> Option<Decision> {
        let key = operations.first()?.call.input.key();
        let steps = steps(operations, |call| {
            if call.input.key() != key {
                return None;
            }
            match (call.input, call.output) {
                (KvInput::Get(_), None) => Some(None),
                (KvInput::Get(_), Some(KvOutput::Value(value))) => {
                    Some(Some(RegisterEffect::Read(unless_initial(value))))
                }
                (KvInput::Put(_, value), None | Some(KvOutput::Done)) => {
                    Some(Some(RegisterEffect::Write(unless_initial(value))))
                }
                _ => None,
            }
        })?;
        decide(&steps)
    }

    fn plausible_outputs(
        &self,
        operations: &[TimedCall<'_, Self>],
        input: &KvInput,
    ) -> Vec<KvOutput> {
        let KvInput::Get(key) = input else {
            return Vec::new();
        };
        let same_key = operations.iter().rev().filter(|timed| timed.call.input.key() == key);
        let values = same_key.filter_map(|timed| match (timed.call.input, timed.call.output) {
            (KvInput::Put(_, value), _) | (_, Some(KvOutput::Value(value))) => Some(value.clone()),
            _ => None,
        });
        values.chain(["".into()]).map(KvOutput::Value).collect()
    }

    fn register_access(
        &self,
        input: &KvInput,
        output: Option<&KvOutput>,
    ) -> Option<Access<Arc<str>>> {
        let (is_write, value) = match (input, output) {
            (KvInput::Get(_), Some(KvOutput::Value(value))) => (false, &**value),
            (KvInput::Get(_), _) => (false, ""),
            (KvInput::Put(_, value), _) => (true, &**value),
            (KvInput::Append(..), _) => return None,
        };
        let value = Some(value.to_owned()).filter(|value| !value.is_empty());
        Some(Access { key: input.key().clone(), is_write, value })
    }
}

/// Returns the value, or `None` if it is the initial one.
fn unless_initial(value: &Arc<str>) -> Option<&Arc<str>> {
    Some(value).filter(|value| !value.is_empty())
}

/// Returns the value that `later` read, if it is a get of the key that `earlier` accesses.
fn value_read_of_same_key<'a>(earlier: Call<'_, Kv>, later: Call<'a, Kv>) -> Option<&'a str> {
    match (later.input, later.output) {
        (KvInput::Get(key), Some(KvOutput::Value(read))) if key == earlier.input.key() => {
            Some(read)
        }
        _ => None,
    }
}

/// Returns the value in quotes. A long value is shortened to its end, where appended values differ.
/// Its hash shows a difference further in front.
fn excerpt(value: &str) -> String {
    /// Longer values are shortened so that an explanation stays readable.
    const SHOWN: usize = 40;
    let count = value.chars().count();
    if count <= SHOWN {
        return format!("{value:?}");
    }
    let end: String = value.chars().skip(count - SHOWN).collect();
    let hash = digest("", value) as u32;
    format!("{:?} ({count} characters, hash {hash:08x})", format!("…{end}"))
}
