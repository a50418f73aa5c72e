//! The notation of key-value stores.

use std::sync::Arc;

use super::terms::{expect_repeated, expect_same, failure, function_of, key};
use crate::models::{Kv, KvInput, KvOutput};
use crate::read::event::{Event, Kind, Term};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for Kv {
    const LAYOUT: ValueLayout = ValueLayout::Strings;

    fn input(&self, event: &Event) -> Result<KvInput, String> {
        let f = function_of(event)?;
        let key = key(event)?.ok_or("an operation of kv needs a key")?;
        Ok(match f {
            "get" | "read" => KvInput::Get(key),
            "put" | "write" => KvInput::Put(key, text(&event.value)?),
            "append" => KvInput::Append(key, text(&event.value)?),
            other => return Err(format!("kv has get, put and append, not {other}")),
        })
    }

    fn function(&self, input: &KvInput) -> &'static str {
        match input {
            KvInput::Get(_) => "get",
            KvInput::Put(..) => "put",
            KvInput::Append(..) => "append",
        }
    }

    fn is_function(&self, input: &KvInput, f: &str) -> bool {
        match input {
            KvInput::Get(_) => matches!(f, "get" | "read"),
            KvInput::Put(..) => matches!(f, "put" | "write"),
            KvInput::Append(..) => f == "append",
        }
    }

    fn response(&self, input: &KvInput, event: &Event) -> Result<Response<KvOutput>, String> {
        if let Some(key) = key(event)? {
            expect_same(&key, input.key())?;
        }
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        Ok(Response::Output(match input {
            // Some stores return nil for a key that was never written.
            KvInput::Get(_) if event.value == Term::Nil => KvOutput::Value("".into()),
            KvInput::Get(_) => KvOutput::Value(text(&event.value)?),
            KvInput::Put(_, value) | KvInput::Append(_, value) => {
                expect_repeated(event, text, value)?;
                KvOutput::Done
            }
        }))
    }
}

fn text(term: &Term) -> Result<Arc<str>, String> {
    match term {
        Term::Text(text) => Ok(text.clone()),
        Term::Int(number) => Ok(number.to_string().into()),
        other => Err(format!("expected a string or an integer, found {}", other.kind())),
    }
}
