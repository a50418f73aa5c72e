//! The notation of counters.

use super::terms::{boolean, expect_same, failure, function_of, integer, number, reject_key};
use crate::models::{Counter, CounterInput, CounterOutput};
use crate::read::event::{Event, Kind, Term};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Counter {
    const LAYOUT: ValueLayout = ValueLayout::Integers;

    fn input(&self, event: &Event) -> Result<CounterInput, String> {
        reject_key(event, "counter")?;
        let addend = || number(&event.value).map(|number| number.unwrap_or(1));
        Ok(match function_of(event)? {
            "add" | "increment" | "inc" => CounterInput::Add(addend()?),
            "decrement" | "dec" => CounterInput::Add(addend()?.wrapping_neg()),
            "add-and-get" => CounterInput::AddAndGet(addend()?),
            "read" => CounterInput::Read,
            other => {
                let known = "add, increment, decrement, add-and-get and read";
                return Err(format!("a counter has {known}, not {other}"));
            }
        })
    }

    fn function(&self, input: &CounterInput) -> &'static str {
        match input {
            CounterInput::Add(_) => "add",
            CounterInput::AddAndGet(_) => "add-and-get",
            CounterInput::Read => "read",
        }
    }

    fn is_function(&self, input: &CounterInput, f: &str) -> bool {
        let is_add = matches!(input, CounterInput::Add(_));
        f == self.function(input)
            || is_add && matches!(f, "increment" | "inc" | "decrement" | "dec")
    }

    fn response(
        &self,
        input: &CounterInput,
        event: &Event,
    ) -> Result<Response<CounterOutput>, String> {
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match input {
            CounterInput::Add(_) if boolean(&event.value) == Some(false) => {
                return Err("the add returned false: record it with the type fail".into());
            }
            CounterInput::Add(_) => CounterOutput::Added,
            CounterInput::AddAndGet(added) => match &event.value {
                Term::List(pair) if pair.len() == 2 => {
                    expect_same(&integer(&pair[0])?, added)?;
                    CounterOutput::Sum(integer(&pair[1])?)
                }
                value => CounterOutput::Sum(integer(value)?),
            },
            CounterInput::Read => CounterOutput::Sum(integer(&event.value)?),
        }))
    }
}
