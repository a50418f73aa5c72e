//! The notation of transactions on several registers.

use std::sync::Arc;

use super::terms::{expect_same, failure, number, reject_key};
use crate::models::{Micro, MultiRegister, Txn};
use crate::read::event::{Event, Kind, Term};
use crate::read::layout::ValueLayout;
use crate::read::notation::{Notation, Response};

impl Notation for MultiRegister {
    const ONLY_COMPARES_VALUES: bool = true;
    const LAYOUT: ValueLayout = ValueLayout::Transaction;

    fn input(&self, event: &Event) -> Result<Txn, String> {
        reject_key(event, "multi-register")?;
        Ok(parse_transaction(&event.value)?.into_iter().map(|(micro, _)| micro).collect())
    }

    fn function(&self, _input: &Txn) -> &'static str {
        "txn"
    }

    /// Tests name their transactions as they like, for example `read` and `write`.
    fn is_function(&self, _input: &Txn, _f: &str) -> bool {
        true
    }

    fn response(&self, input: &Txn, event: &Event) -> Result<Response<Vec<Option<i64>>>, String> {
        if event.kind == Kind::Fail {
            return Ok(failure(event));
        }
        let has_reads = input.iter().any(|micro| matches!(micro, Micro::Read(_)));
        if !has_reads && event.value == Term::Nil {
            return Ok(Response::Output(Vec::new()));
        }
        let (repeated, read): (Txn, Vec<_>) = parse_transaction(&event.value)?.into_iter().unzip();
        expect_same(&repeated, input)?;
        Ok(Response::Output(read.into_iter().flatten().collect()))
    }
}

/// A micro-operation, with the value that it read if it is a read.
type MicroWithValue = (Micro, Option<Option<i64>>);

fn parse_transaction(term: &Term) -> Result<Vec<MicroWithValue>, String> {
    let Term::List(list) = term else {
        return Err(format!("expected a list of micro-operations, found {}", term.kind()));
    };
    list.iter().map(parse_micro_operation).collect()
}

fn parse_micro_operation(term: &Term) -> Result<MicroWithValue, String> {
    let Term::List(parts) = term else {
        return Err(format!("expected [:r x nil] or [:w x 3], found {}", term.kind()));
    };
    let (Some(Term::Word(f) | Term::Text(f)), Some(name)) = (parts.first(), parts.get(1)) else {
        return Err("expected [:r x nil] or [:w x 3]".to_owned());
    };
    let name: Arc<str> = match name {
        Term::Word(name) | Term::Text(name) => name.clone(),
        Term::Int(number) => number.to_string().into(),
        other => return Err(format!("a register has a name, not {}", other.kind())),
    };
    let value = number(parts.get(2).unwrap_or(&Term::Nil))?;
    match (&**f, parts.len()) {
        ("r" | "read", 2 | 3) => Ok((Micro::Read(name), Some(value))),
        ("w" | "write", 3) => Ok((Micro::Write(name, value), None)),
        ("w" | "write", 2) => Err(format!("the write of {name} has no value")),
        (_, 4..) => Err("expected [:r x nil] or [:w x 3], found a longer list".to_owned()),
        (other, _) => Err(format!("a micro-operation is r or w, not {other}")),
    }
}
