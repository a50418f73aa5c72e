//! The notation of queues and stacks.

use super::terms::{expect_repeated, failure, function_of, integer, number, reject_key};
use crate::models::{End, List, ListInput, ListOutput};
use crate::read::event::{Event, Kind};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl<E: End> Notation for List<E> {
    const ONLY_COMPARES_VALUES: bool = true;
    const LAYOUT: ValueLayout = ValueLayout::Single;

    fn input(&self, event: &Event) -> Result<ListInput, String> {
        let [name, put, take] = E::NAMES;
        reject_key(event, name)?;
        match function_of(event)? {
            function if function == put => Ok(ListInput::Put(integer(&event.value)?)),
            function if function == take => Ok(ListInput::Take),
            "drain" if take == "dequeue" => {
                Err("a drain needs a call, and a response with the list that it took".to_owned())
            }
            other => Err(format!("a {name} has {put} and {take}, not {other}")),
        }
    }

    fn function(&self, input: &ListInput) -> &'static str {
        let [_, put, take] = E::NAMES;
        match input {
            ListInput::Put(_) => put,
            ListInput::Take => take,
        }
    }

    fn response(&self, input: &ListInput, event: &Event) -> Result<Response<ListOutput>, String> {
        Ok(match (input, event.kind) {
            (ListInput::Take, Kind::Fail) if event.reports_empty() => {
                Response::Output(ListOutput::Taken(None))
            }
            (_, Kind::Fail) => failure(event),
            (ListInput::Put(value), _) => {
                expect_repeated(event, integer, value)?;
                Response::Output(ListOutput::Put)
            }
            (ListInput::Take, _) => Response::Output(ListOutput::Taken(number(&event.value)?)),
        })
    }
}
