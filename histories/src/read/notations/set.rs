//! The notation of sets.

use super::terms::{boolean, expect_repeated, failure, function_of, integer, reject_key};
use crate::models::{Set, SetInput, SetOutput};
use crate::read::event::{Event, Kind, Term};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Set {
    const ONLY_COMPARES_VALUES: bool = true;
    const LAYOUT: ValueLayout = ValueLayout::Elements;

    fn input(&self, event: &Event) -> Result<SetInput, String> {
        reject_key(event, "set")?;
        Ok(match function_of(event)? {
            "add" => SetInput::Add(integer(&event.value)?),
            "remove" => SetInput::Remove(integer(&event.value)?),
            "contains" => SetInput::Contains(integer(&event.value)?),
            "read" => SetInput::Read,
            other => return Err(format!("a set has add, remove, contains and read, not {other}")),
        })
    }

    fn function(&self, input: &SetInput) -> &'static str {
        match input {
            SetInput::Add(_) => "add",
            SetInput::Remove(_) => "remove",
            SetInput::Contains(_) => "contains",
            SetInput::Read => "read",
        }
    }

    fn response(&self, input: &SetInput, event: &Event) -> Result<Response<SetOutput>, String> {
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match (input, boolean(&event.value)) {
            (SetInput::Read, _) => match &event.value {
                Term::List(list) => {
                    let mut elements = list.iter().map(integer).collect::<Result<Vec<_>, _>>()?;
                    elements.sort_unstable();
                    SetOutput::Elements(elements.into())
                }
                Term::Nil => SetOutput::Elements([].into()),
                other => return Err(format!("expected a set, found {}", other.kind())),
            },
            (_, Some(was)) => SetOutput::Was(was),
            (SetInput::Contains(_), None) => {
                return Err(format!("expected true or false, found {}", event.value.kind()));
            }
            (SetInput::Add(element) | SetInput::Remove(element), None) => {
                expect_repeated(event, integer, element)?;
                SetOutput::Done
            }
        }))
    }
}
