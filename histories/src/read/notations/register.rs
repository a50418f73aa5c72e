//! The notation of registers.

use super::terms::{boolean, expect_repeated, failure, function_of, number, pair, reject_key};
use crate::models::{Register, RegisterInput, RegisterOutput};
use crate::read::event::{Event, Kind};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Register {
    const ONLY_COMPARES_VALUES: bool = true;
    const LAYOUT: ValueLayout = ValueLayout::Single;

    fn input(&self, event: &Event) -> Result<RegisterInput, String> {
        reject_key(event, "register")?;
        Ok(match function_of(event)? {
            "read" => RegisterInput::Read,
            "write" => RegisterInput::Write(number(&event.value)?),
            "cas" => {
                let (old, new) = pair(&event.value)?;
                RegisterInput::Cas(old, new)
            }
            other => {
                let known = "a register has read and write, and a cas-register also cas";
                return Err(format!("{known}, but not {other}"));
            }
        })
    }

    fn function(&self, input: &RegisterInput) -> &'static str {
        match input {
            RegisterInput::Read => "read",
            RegisterInput::Write(_) => "write",
            RegisterInput::Cas(..) => "cas",
        }
    }

    fn response(
        &self,
        input: &RegisterInput,
        event: &Event,
    ) -> Result<Response<RegisterOutput>, String> {
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match *input {
            RegisterInput::Read => RegisterOutput::Value(number(&event.value)?),
            RegisterInput::Write(new) => {
                expect_repeated(event, number, &new)?;
                RegisterOutput::Written
            }
            RegisterInput::Cas(..) if let Some(has_swapped) = boolean(&event.value) => {
                RegisterOutput::Swapped(has_swapped)
            }
            RegisterInput::Cas(old, new) => {
                expect_repeated(event, pair, &(old, new))?;
                RegisterOutput::Swapped(true)
            }
        }))
    }
}
