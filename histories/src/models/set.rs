//! A set of integers, initially empty.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use crate::decision::Decision;
use crate::fast_paths::grow_only_set::{SetEffect, decide};
use crate::fast_paths::step::steps;
use crate::model::{Call, Model, TimedCall};

/// The set.
#[derive(Clone, Copy, Debug, Default)]
pub struct Set;

/// A request to a set.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum SetInput {
    /// Add an element.
    Add(i64),
    /// Remove an element.
    Remove(i64),
    /// Return whether the set contains an element.
    Contains(i64),
    /// Return all elements.
    Read,
}

/// A response of a set.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum SetOutput {
    /// The element was added or removed. The response does not say whether the set changed.
    Done,
    /// For an add or remove, whether the set changed. For `Contains`, whether the set contains the
    /// element.
    Was(bool),
    /// The elements, in ascending order.
    Elements(Arc<[i64]>),
}

impl Model for Set {
    /// The elements in ascending order. Most of the search compares, hashes and copies states, for
    /// which a vector is faster than a tree.
    type State = Vec<i64>;
    type Input = SetInput;
    type Output = SetOutput;
    /// Elements are independent of each other.
    type Key = i64;

    fn initial(&self) -> Vec<i64> {
        Vec::new()
    }

    fn step(
        &self,
        state: &Vec<i64>,
        input: &SetInput,
        output: Option<&SetOutput>,
    ) -> Option<Vec<i64>> {
        let mut next = state.clone();
        self.apply(&mut next, input, output).then_some(next)
    }

    fn apply(&self, state: &mut Vec<i64>, input: &SetInput, output: Option<&SetOutput>) -> bool {
        if !self.allows(state, input, output) {
            return false;
        }
        match input {
            SetInput::Add(element) => {
                if let Err(index) = state.binary_search(element) {
                    state.insert(index, *element);
                }
            }
            SetInput::Remove(element) => {
                if let Ok(index) = state.binary_search(element) {
                    state.remove(index);
                }
            }
            SetInput::Contains(_) | SetInput::Read => {}
        }
        true
    }

    fn allows(&self, state: &Vec<i64>, input: &SetInput, output: Option<&SetOutput>) -> bool {
        match (input, output) {
            (_, None) => true,
            (SetInput::Add(_) | SetInput::Remove(_), Some(SetOutput::Done)) => true,
            (SetInput::Add(element), Some(SetOutput::Was(new))) => {
                state.binary_search(element).is_ok() != *new
            }
            (
                SetInput::Remove(element) | SetInput::Contains(element),
                Some(SetOutput::Was(present)),
            ) => state.binary_search(element).is_ok() == *present,
            (SetInput::Read, Some(SetOutput::Elements(read))) => {
                state.len() == read.len() && state.iter().eq(read.iter())
            }
            _ => false,
        }
    }

    fn key(&self, input: &SetInput) -> Option<i64> {
        match input {
            SetInput::Add(element) | SetInput::Remove(element) | SetInput::Contains(element) => {
                Some(*element)
            }
            SetInput::Read => None,
        }
    }

    fn is_read_only(&self, input: &SetInput, output: Option<&SetOutput>) -> bool {
        match input {
            SetInput::Add(_) | SetInput::Remove(_) => output == Some(&SetOutput::Was(false)),
            SetInput::Contains(_) | SetInput::Read => true,
        }
    }

    /// If an operation requires an element to be present or absent, only an add or a remove of that
    /// element can enable it.
    fn may_enable(&self, earlier: Call<'_, Self>, later: Call<'_, Self>) -> bool {
        let (element, is_present) = match earlier.input {
            SetInput::Add(element) => (*element, true),
            SetInput::Remove(element) => (*element, false),
            SetInput::Contains(_) | SetInput::Read => return false,
        };
        match (later.input, later.output) {
            (_, None | Some(SetOutput::Done)) => false,
            (SetInput::Read, Some(SetOutput::Elements(read))) => {
                read.binary_search(&element).is_ok() == is_present
            }
            (SetInput::Add(other), Some(SetOutput::Was(new))) => {
                *other == element && *new != is_present
            }
            (SetInput::Remove(other) | SetInput::Contains(other), Some(SetOutput::Was(was))) => {
                *other == element && *was == is_present
            }
            _ => true,
        }
    }

    fn state_bytes(&self, state: &Vec<i64>, _from: Option<&Vec<i64>>) -> usize {
        size_of::<Vec<i64>>() + size_of::<i64>() * state.capacity()
    }

    fn describe_input(&self, input: &SetInput) -> String {
        match input {
            SetInput::Add(element) => format!("add {element}"),
            SetInput::Remove(element) => format!("remove {element}"),
            SetInput::Contains(element) => format!("contains {element}"),
            SetInput::Read => "read".to_owned(),
        }
    }

    fn describe_output(&self, _input: &SetInput, output: &SetOutput) -> String {
        match output {
            SetOutput::Done => "returned".to_owned(),
            SetOutput::Was(was) => format!("returned {was}"),
            SetOutput::Elements(elements) => format!("returned {}", excerpt(elements)),
        }
    }

    fn output_in(&self, state: &Vec<i64>, input: &SetInput) -> Option<SetOutput> {
        Some(match input {
            SetInput::Add(_) | SetInput::Remove(_) => SetOutput::Done,
            SetInput::Contains(element) => SetOutput::Was(state.binary_search(element).is_ok()),
            SetInput::Read => SetOutput::Elements(state.iter().copied().collect()),
        })
    }

    fn guarantee(&self) -> &'static str {
        "the set contains exactly the elements that were added and not removed since"
    }

    fn fast_path(&self, operations: &[TimedCall<'_, Self>]) -> Option<Decision> {
        let steps = steps(operations, |call| match (call.input, call.output) {
            (SetInput::Read, None) => Some(None),
            (SetInput::Read, Some(SetOutput::Elements(elements))) => {
                Some(Some(SetEffect::Read(elements)))
            }
            (SetInput::Add(element), None | Some(SetOutput::Done)) => {
                Some(Some(SetEffect::Add(*element)))
            }
            _ => None,
        })?;
        decide(&steps)
    }

    fn plausible_outputs(
        &self,
        operations: &[TimedCall<'_, Self>],
        input: &SetInput,
    ) -> Vec<SetOutput> {
        match input {
            SetInput::Add(_) | SetInput::Remove(_) | SetInput::Contains(_) => {
                [true, false].map(SetOutput::Was).to_vec()
            }
            SetInput::Read => {
                let reads = operations.iter().rev().filter_map(|timed| timed.call.output);
                let reads = reads.filter(|output| matches!(output, SetOutput::Elements(_)));
                reads.cloned().chain([SetOutput::Elements([].into())]).collect()
            }
        }
    }
}

/// Returns the elements in braces. A long list is shortened to its greatest elements.
fn excerpt(elements: &[i64]) -> String {
    /// Longer lists are shortened so that an explanation stays readable.
    const SHOWN: usize = 12;
    let shown = &elements[elements.len().saturating_sub(SHOWN)..];
    let list: Vec<String> = shown.iter().map(i64::to_string).collect();
    match elements.len() > SHOWN {
        true => {
            // The hash shows a difference among the elements that are left out.
            let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(elements) as u32;
            format!("{{… {}}} ({} elements, hash {hash:08x})", list.join(" "), elements.len())
        }
        false => format!("{{{}}}", list.join(" ")),
    }
}
