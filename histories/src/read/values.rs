//! Numbers that stand for values of any kind.
//!
//! Models store integers. If a model only compares its values, any other value can stand for
//! itself through a number. Reports show the value again.

use std::collections::HashMap;
use std::sync::Arc;

use super::edn;
use super::value::Value;
use crate::error::{ReadError, ReadErrorKind};

/// The values of a history that are not integers, with their numbers.
#[derive(Clone, Debug, Default)]
pub(crate) struct ValueNames {
    numbers: HashMap<Value, i64>,
    /// A bare word from the command line, until the history shows which value it means.
    undecided: Option<Arc<str>>,
}

impl ValueNames {
    /// The number of the first value; the others follow. An integer that is not below this one is
    /// itself treated as a name. The numbers have nineteen digits, and no other integer of a report
    /// is as large.
    const FIRST: i64 = 9_200_000_000_000_000_000;

    /// Returns the integer that stands for a value as a user writes it, or `None` for nil. A shell
    /// removes quotes, so a bare word means the first string, keyword or symbol that is spelt so.
    pub(crate) fn parse(&mut self, text: &str) -> Option<i64> {
        let value = edn::value(text).unwrap_or_else(|_| Value::Text(text.into()));
        let number = (value != Value::Nil).then(|| self.number(&value));
        if let Value::Symbol(word) = value {
            self.undecided = Some(word);
        }
        number
    }

    /// Returns the integer that stands for a value.
    #[inline]
    pub(crate) fn number(&mut self, value: &Value) -> i64 {
        match value {
            Value::Int(number) if *number < Self::FIRST => *number,
            value => self.look_up(value.sorted()),
        }
    }

    fn look_up(&mut self, value: Value) -> i64 {
        if let Some(word) = self.undecided.take_if(|word| value.name() == Some(word))
            && let Some(number) = self.numbers.remove(&Value::Symbol(word))
        {
            self.numbers.insert(value, number);
            return number;
        }
        let next = Self::FIRST + self.numbers.len() as i64;
        *self.numbers.entry(value).or_insert(next)
    }

    /// Replaces a value other than nil by its number.
    #[inline]
    pub(super) fn replace(&mut self, value: &mut Value) {
        if !matches!(value, Value::Nil | Value::Int(..Self::FIRST)) {
            *value = Value::Int(self.number(value));
        }
    }

    /// Puts the values themselves in the place of their numbers, in several texts.
    pub(crate) fn restore_all<'t>(&self, texts: impl IntoIterator<Item = &'t mut String>) {
        if self.numbers.is_empty() {
            return;
        }
        let mut values = vec![&Value::Nil; self.numbers.len()];
        for (value, number) in &self.numbers {
            values[(number - Self::FIRST) as usize] = value;
        }
        texts.into_iter().for_each(|text| *text = Self::restore(text, &values));
    }

    /// Returns an error with the values themselves instead of their numbers.
    pub(crate) fn restore_error(&self, mut error: ReadError) -> ReadError {
        if let ReadErrorKind::Mismatch(text)
        | ReadErrorKind::Syntax(text)
        | ReadErrorKind::Unsupported(text) = &mut error.kind
        {
            self.restore_all([text]);
        }
        error
    }

    fn restore(text: &str, values: &[&Value]) -> String {
        let value_of = |digits: &str| {
            let index = digits.parse::<i64>().ok()?.checked_sub(Self::FIRST)?;
            values.get(usize::try_from(index).ok()?)
        };
        let mut restored = String::with_capacity(text.len());
        let mut rest = text;
        while let Some(start) = rest.find(|c: char| c.is_ascii_digit()) {
            let (before, digits) = rest.split_at(start);
            let end = digits.find(|c: char| !c.is_ascii_digit()).unwrap_or(digits.len());
            let (digits, after) = digits.split_at(end);
            let Some(value) = value_of(digits).filter(|_| !before.ends_with('-')) else {
                restored.push_str(&rest[..start + end]);
                rest = after;
                continue;
            };
            // A model of strings has put the number in quotes.
            let unquoted = before.strip_suffix('"').zip(after.strip_prefix('"'));
            let (before, after) = unquoted.unwrap_or((before, after));
            restored.push_str(&format!("{before}{value}"));
            rest = after;
        }
        restored + rest
    }
}
