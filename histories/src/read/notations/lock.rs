//! The notation of locks.

use super::terms::{boolean, expect_repeated, failure, function_of, integer, number, reject_key};
use crate::clients::Client;
use crate::models::{Lock, LockInput, LockOutput};
use crate::read::event::{Event, Kind};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Lock {
    const ONLY_COMPARES_VALUES: bool = true;
    const LAYOUT: ValueLayout = ValueLayout::Single;

    fn input(&self, event: &Event) -> Result<LockInput, String> {
        reject_key(event, "lock")?;
        let owner = match (number(&event.value)?, &event.process) {
            _ if self.is_ownerless => 0,
            (Some(owner), _) => owner,
            (None, Client::Number(number)) => i64::try_from(*number)
                .map_err(|_| "the number of the process is too large for an owner".to_owned())?,
            (None, Client::Named(name)) => return Err(format!("client {name} has no number")),
        };
        match function_of(event)? {
            "acquire" => Ok(LockInput::Acquire(owner)),
            "release" => Ok(LockInput::Release(owner)),
            other => Err(format!("a lock has acquire and release, not {other}")),
        }
    }

    fn function(&self, input: &LockInput) -> &'static str {
        match input {
            LockInput::Acquire(_) => "acquire",
            LockInput::Release(_) => "release",
        }
    }

    fn response(&self, input: &LockInput, event: &Event) -> Result<Response<LockOutput>, String> {
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match boolean(&event.value) {
            Some(false) => LockOutput::Refused,
            Some(true) => LockOutput::Done,
            None if self.is_ownerless => LockOutput::Done,
            None => {
                expect_repeated(event, integer, &input.owner())?;
                LockOutput::Done
            }
        }))
    }
}
