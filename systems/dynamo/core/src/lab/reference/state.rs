//! The keys of the reference model.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// A command with placeholders, and what it does.
///
/// `K` and `L` stand for keys, `M` for a member, and `N` for a number. `P` is a dump of the string
/// `7`. Commands that only differ in their names are separated by `|`.
pub type Form = (&'static str, fn(&mut Database, &Arguments<'_>) -> Option<String>);

/// The values of the placeholders.
pub struct Arguments<'a> {
    pub key: &'a str,
    pub other: &'a str,
    pub member: &'a str,
    pub number: i64,
    /// The served reply, from which a random command takes its choice.
    pub reply: &'a str,
}

#[derive(Clone, Debug)]
pub enum Value {
    String(String),
    Hash(BTreeMap<String, i64>),
    Set(BTreeSet<String>),
    SortedSet(BTreeMap<String, i64>),
    List(VecDeque<String>),
}

/// The keys of one application.
#[derive(Clone, Debug, Default)]
pub struct Database {
    pub values: BTreeMap<String, Value>,
    pub expiring: BTreeSet<String>,
}

/// Defines a method that returns a collection, which it may create, unless the type is wrong.
macro_rules! collection {
    ($name:ident, $variant:ident, $type:ty) => {
        pub fn $name(&mut self, key: &str) -> Option<&mut $type> {
            match self.values.entry(key.into()).or_insert(Value::$variant(Default::default())) {
                Value::$variant(collection) => Some(collection),
                _ => None,
            }
        }
    };
}

impl Database {
    collection!(hash, Hash, BTreeMap<String, i64>);
    collection!(set, Set, BTreeSet<String>);
    collection!(sorted_set, SortedSet, BTreeMap<String, i64>);
    collection!(list, List, VecDeque<String>);

    /// Executes a command. One that fails changes nothing.
    pub fn execute(&mut self, (_, run): &Form, arguments: &Arguments<'_>) -> String {
        let mut next = self.clone();
        let Some(reply) = run(&mut next, arguments) else { return "error".into() };
        next.values.retain(|_, value| value.length() > 0);
        next.expiring.retain(|key| next.values.contains_key(key));
        *self = next;
        reply
    }

    /// Returns a string, unless the type is wrong. It is empty only if the key is absent.
    pub fn string(&self, key: &str) -> Option<String> {
        match self.values.get(key) {
            None => Some(String::new()),
            Some(Value::String(text)) => Some(text.clone()),
            Some(_) => None,
        }
    }

    pub fn has(&self, key: &str) -> bool {
        self.values.contains_key(key)
    }

    /// Replaces a key and its expiry, and replies with its length.
    pub fn store(&mut self, key: &str, value: Value) -> Option<String> {
        let length = value.length();
        self.expiring.remove(key);
        self.values.insert(key.into(), value);
        show(length)
    }
}

impl Value {
    fn length(&self) -> usize {
        match self {
            Value::String(text) => text.len(),
            Value::Hash(fields) | Value::SortedSet(fields) => fields.len(),
            Value::Set(members) => members.len(),
            Value::List(elements) => elements.len(),
        }
    }
}

pub fn show(reply: impl ToString) -> Option<String> {
    Some(reply.to_string())
}

pub fn show_flag(is_true: bool) -> Option<String> {
    show(u8::from(is_true))
}

pub fn show_all(items: impl IntoIterator<Item = impl ToString>) -> Option<String> {
    Some(Vec::from_iter(items.into_iter().map(|it| it.to_string())).join(" "))
}

/// Pops from the first of two keys that has an element, and replies with that key too.
pub fn pop_first(
    arguments: &Arguments<'_>,
    mut pop: impl FnMut(&str) -> Option<String>,
) -> Option<String> {
    for key in [arguments.key, arguments.other] {
        let popped = pop(key)?;
        if !popped.is_empty() {
            return show_all([key, &popped]);
        }
    }
    show("")
}
