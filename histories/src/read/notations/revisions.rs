//! The notation of stores with revisions.

use super::terms::{expect_same, failure, function_of, integer, key, pair};
use crate::history::History;
use crate::models::{Found, KeyRequest, Revisions, RevisionsInput, RevisionsOutput};
use crate::read::event::{Event, Kind, Term};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Revisions {
    const LAYOUT: ValueLayout = ValueLayout::Revisions;

    fn input(&self, event: &Event) -> Result<RevisionsInput, String> {
        let f = function_of(event)?;
        let key = key(event)?.ok_or("an operation of revisions needs a key")?;
        let request = match f {
            "get" => KeyRequest::Get,
            "put" => KeyRequest::Put { value: integer(&event.value)? },
            "swap" => match pair(&event.value)? {
                (Some(at), Some(value)) => KeyRequest::Swap { at, value },
                _ => return Err("expected two integers, found nil".to_owned()),
            },
            other => return Err(format!("revisions has get, put and swap, not {other}")),
        };
        Ok(RevisionsInput { key, request, seen: None })
    }

    fn function(&self, input: &RevisionsInput) -> &'static str {
        match input.request {
            KeyRequest::Get => "get",
            KeyRequest::Put { .. } => "put",
            KeyRequest::Swap { .. } => "swap",
        }
    }

    fn response(
        &self,
        input: &RevisionsInput,
        event: &Event,
    ) -> Result<Response<RevisionsOutput>, String> {
        if let Some(key) = key(event)? {
            expect_same(&key, &input.key)?;
        }
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match (input.request, &event.value) {
            (KeyRequest::Put { .. } | KeyRequest::Swap { .. }, Term::Int(revision)) => {
                RevisionsOutput::Written(*revision)
            }
            (KeyRequest::Get | KeyRequest::Swap { .. }, term) => {
                RevisionsOutput::Found(found(term)?)
            }
            (KeyRequest::Put { .. }, term) => {
                return Err(format!("expected a revision, found {}", term.kind()));
            }
        }))
    }

    fn completed(
        &self,
        history: History<RevisionsInput, RevisionsOutput>,
    ) -> History<RevisionsInput, RevisionsOutput> {
        Revisions::add_seen_revisions(history)
    }
}

fn found(term: &Term) -> Result<Found, String> {
    match (term, pair(term)) {
        (Term::Nil, _) => Ok(None),
        (_, Ok((Some(value), Some(revision)))) => Ok(Some((value, revision))),
        _ => Err(format!("expected nil or [value revision], found {}", term.kind())),
    }
}
