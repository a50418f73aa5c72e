//! Where the events of a model have their values and keys, and how these become what it stores.

use super::event::{Event, Kind};
use super::key_names::KeyNames;
use super::raw_event::RawEvent;
use super::value::Value;
use super::values::ValueNames;
use crate::clients::Client;

/// The functions whose calls need a value.
const WITH_ARGUMENT: [&str; 11] = [
    "write",
    "cas",
    "put",
    "append",
    "swap",
    "enqueue",
    "push",
    "add",
    "add-and-get",
    "remove",
    "contains",
];

/// The functions whose responses need a value.
const WITH_RESULT: [&str; 7] = ["read", "get", "swap", "dequeue", "pop", "add-and-get", "contains"];

/// The functions whose responses may be a boolean that says what happened.
const ANSWERED: [&str; 6] = ["cas", "add", "remove", "contains", "acquire", "release"];

/// Where the events of a model have their values. A list can be one value or several.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ValueLayout {
    /// The notation sees every value as it was recorded.
    Recorded,
    /// An event has one value, a list of values, or a transaction.
    Flat,
    /// An event has one value, which may be a list. A `cas` has a pair of them.
    Single,
    /// An event has one element, and the response to a `read` has all.
    Elements,
    /// An event has a list of operations `[function key value]`.
    Transaction,
    /// An event has integers that the model computes with.
    Integers,
    /// An event has a key and a string, or a value of another kind that is never appended to.
    Strings,
    /// An event has a key, and values that may be paired with revisions.
    Revisions,
}

/// Prepares the events of one history for a notation.
pub(super) struct Interpreter {
    pub(super) layout: ValueLayout,
    pub(super) values: ValueNames,
    pub(super) keys: KeyNames,
}

impl Interpreter {
    /// Returns an event of the function `f` with names for its keys and numbers for its values.
    /// Errors if it lacks a value.
    pub(super) fn interpret(&mut self, f: &str, mut event: RawEvent) -> Result<Event, String> {
        use ValueLayout::{Flat, Recorded, Revisions, Strings, Transaction};
        if let Some(key) = &mut event.key
            && matches!(self.layout, Strings | Revisions)
            && *key != Value::Nil
        {
            *key = Value::Text(self.keys.name(key));
        }
        let needing_value: &[&str] = match event.kind {
            Kind::Invoke => &WITH_ARGUMENT,
            Kind::Ok => &WITH_RESULT,
            // These record no value but a reason.
            Kind::Fail | Kind::Info => return Ok(event.into_event()),
        };
        if event.value.is_none()
            && !matches!(self.layout, Recorded | Flat | Transaction)
            && needing_value.contains(&f)
        {
            event.needed_value(f)?;
        }
        if let (Kind::Invoke, None | Some(Value::Nil), Client::Named(owner)) =
            (event.kind, &event.value, &event.process)
            && matches!(f, "acquire" | "release")
            && self.layout != Recorded
        {
            event.value = Some(Value::Text(owner.clone()));
        }
        if let Some(value) = &mut event.value {
            self.replace(f, event.kind, value);
        }
        Ok(event.into_event())
    }

    fn replace(&mut self, f: &str, kind: Kind, value: &mut Value) {
        use ValueLayout::*;
        let is_response = kind == Kind::Ok;
        match (self.layout, &mut *value) {
            (Recorded | Integers, _) | (Strings, Value::Nil | Value::Text(_) | Value::Int(_)) => {}
            (Strings, _) if f == "append" => {}
            (Strings, _) => *value = Value::Text(self.values.number(value).to_string().into()),
            (Revisions, _) if f == "put" && !is_response => self.values.replace(value),
            (Revisions, Value::List(pair)) if pair.len() == 2 => {
                self.values.replace(&mut pair[usize::from(!is_response)]);
            }
            (Transaction, Value::List(operations)) => {
                operations.iter_mut().for_each(|operation| self.replace_in_operation(operation));
            }
            (Revisions | Transaction, _) => {}
            (_, Value::Bool(_)) if is_response && ANSWERED.contains(&f) => {}
            (Flat, Value::List(list)) if list.iter().any(|part| part.list().is_some()) => {
                for operation in list {
                    if let Value::List(parts) = operation {
                        parts.get_mut(2).into_iter().for_each(|part| self.replace_leaves(part));
                    }
                }
            }
            (Flat, _) => self.replace_leaves(value),
            (Single, _) if f == "cas" => self.replace_each(value),
            (Elements, _) if f == "read" => self.replace_each(value),
            (Single | Elements, _) => self.values.replace(value),
        }
    }

    /// Replaces the elements of a list or set. The notation rejects any other value.
    fn replace_each(&mut self, value: &mut Value) {
        match value {
            Value::List(list) | Value::Set(list) => {
                list.iter_mut().for_each(|element| self.values.replace(element));
            }
            Value::Tagged(_, value) => self.replace_each(value),
            _ => {}
        }
    }

    fn replace_leaves(&mut self, value: &mut Value) {
        match value {
            Value::List(list) | Value::Set(list) => {
                list.iter_mut().for_each(|element| self.replace_leaves(element));
            }
            Value::Map(_) => {}
            _ => self.values.replace(value),
        }
    }

    /// Replaces the key and the value of `[:w x "a"]`.
    fn replace_in_operation(&mut self, operation: &mut Value) {
        let Value::List(parts) = operation else { return };
        if let Some(key) = parts.get_mut(1).filter(|key| **key != Value::Nil) {
            *key = Value::Text(self.keys.name(key));
        }
        if let Some(value) = parts.get_mut(2) {
            self.values.replace(value);
        }
    }
}
