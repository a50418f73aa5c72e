//! The enums of users.
//!
//! A value is the position of its label: a string of bytes that never changes, and that has the
//! order of the labels. There is always room between two positions. So a new or a renamed label
//! changes no stored row and no key, and values compare without the catalog.

use serde::{Deserialize, Serialize};

use crate::{Result, Value, error, fail};

/// PostgreSQL's limit.
const MAX_LABEL_BYTES: usize = 63;

/// The definition of an enum, as the catalog stores it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Enumeration {
    /// The name of the type in SQL, with any quotes and schema that it needs.
    pub name: String,
    /// Each position with its label. Positions ascend, and none is empty or ends with a zero.
    labels: Vec<(Vec<u8>, String)>,
}

/// The place of a new label.
#[derive(Clone, Copy, Debug)]
pub enum LabelPlace<'a> {
    /// After all others.
    Last,
    /// Right before this label.
    Before(&'a str),
    /// Right after this label.
    After(&'a str),
}

impl Enumeration {
    /// Makes an enum without labels.
    pub fn new(name: String) -> Enumeration {
        Enumeration { name, labels: Vec::new() }
    }

    /// Adds a label.
    pub fn add(&mut self, label: &str, place: LabelPlace) -> Result<()> {
        self.check_new(label)?;
        let index = match place {
            LabelPlace::Last => self.labels.len(),
            LabelPlace::Before(other) => self.index_of(other)?,
            LabelPlace::After(other) => self.index_of(other)? + 1,
        };
        let low = self.labels[..index].last().map_or(&[][..], |it| &it.0);
        let high = self.labels.get(index).map(|it| &it.0[..]);
        let position = between(low, high);
        assert!(*low < *position && high.is_none_or(|it| *position < *it), "Positions ascend.");
        self.labels.insert(index, (position, label.into()));
        Ok(())
    }

    /// Changes a label. Its values stay the same.
    pub fn rename(&mut self, old: &str, new: &str) -> Result<()> {
        let index = self.index_of(old)?;
        self.check_new(new)?;
        self.labels[index].1 = new.into();
        Ok(())
    }

    /// Returns the labels in their order.
    pub fn labels(&self) -> impl Iterator<Item = &str> {
        self.labels.iter().map(|it| &*it.1)
    }

    /// Returns the values in their order.
    pub fn values(&self) -> impl Iterator<Item = Value> {
        self.labels.iter().map(|it| it.0.clone().into())
    }

    /// Returns the value of a label.
    pub fn parse(&self, label: &str) -> Result<Value> {
        match self.labels.iter().find(|it| it.1 == label) {
            Some((position, _)) => Ok(position.clone().into()),
            None => fail!(INVALID_TEXT, "invalid input value for enum {}: \"{label}\"", self.name),
        }
    }

    /// Returns the label of a value.
    pub fn label(&self, value: &Value) -> Option<&str> {
        let index = self.labels.binary_search_by(|it| it.0[..].cmp(value.bytes())).ok()?;
        Some(&self.labels[index].1)
    }

    fn index_of(&self, label: &str) -> Result<usize> {
        let index = self.labels().position(|it| it == label);
        index.ok_or_else(|| error!(INVALID_PARAMETER, "\"{label}\" is not an existing enum label"))
    }

    fn check_new(&self, label: &str) -> Result<()> {
        if label.len() > MAX_LABEL_BYTES {
            return Err(error!(INVALID_NAME, "invalid enum label \"{label}\"")
                .with_detail(format!("A label has at most {MAX_LABEL_BYTES} bytes.")));
        } else if self.index_of(label).is_ok() {
            fail!(DUPLICATE_OBJECT, "enum label \"{label}\" already exists");
        }
        Ok(())
    }
}

/// Returns a position between two others, which are read as fractions in base 256.
fn between(low: &[u8], mut high: Option<&[u8]>) -> Vec<u8> {
    let is_last = high.is_none();
    let mut position = Vec::new();
    loop {
        let index = position.len();
        let below = low.get(index).map_or(0, |it| u16::from(*it));
        let above = high.and_then(|it| it.get(index)).map_or(256, |it| u16::from(*it));
        if above > below + 1 {
            // Most labels are appended, and the smallest step lets 255 of them share a length.
            position.push(if is_last { below + 1 } else { below.midpoint(above) } as u8);
            return position;
        }
        position.push(below as u8);
        if above > below {
            high = None;
        }
    }
}
