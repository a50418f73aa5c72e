//! A span that is in progress.

use std::fmt::Display;

use crate::context::Context;
use crate::record::{Kind, Record, Value, clip, now};
use crate::sampling::decide;
use crate::scope::{Scoped, current, inside};

/// Work in progress, which ends when this is dropped. The default span belongs to no trace.
#[derive(Debug, Default)]
#[must_use = "A span ends when it is dropped."]
pub struct Span {
    /// Its own context, or that of the caller if it is not recorded.
    context: Option<Context>,
    record: Option<Box<Record>>,
}

impl Span {
    /// Begins the span of a request. It continues a valid `traceparent`, and otherwise may begin a
    /// trace.
    #[inline]
    pub fn server(name: &str, traceparent: Option<&[u8]>) -> Span {
        Span::below(decide(traceparent.and_then(Context::parse)), name, Kind::Server)
    }

    /// Begins a span below the [`current`] context, if there is one.
    #[inline]
    pub fn here(name: &str, kind: Kind) -> Span {
        Span::below(current(), name, kind)
    }

    /// Begins a span below a context, if there is one.
    #[inline]
    pub fn below(parent: Option<Context>, name: &str, kind: Kind) -> Span {
        match parent {
            Some(parent) if parent.is_recorded => Span::record(parent, name, kind),
            context => Span { context, record: None },
        }
    }

    #[cold]
    fn record(parent: Context, name: &str, kind: Kind) -> Span {
        let record = Record { kind, ..Record::below(parent, name, now(), 0) };
        Span { context: Some(record.context), record: Some(Box::new(record)) }
    }

    /// Returns the context that a request for another process should carry.
    #[inline]
    pub fn context(&self) -> Option<Context> {
        self.context
    }

    /// Returns whether the span is recorded. Otherwise, no attribute is worth computing.
    #[inline]
    pub fn is_recorded(&self) -> bool {
        self.record.is_some()
    }

    /// Replaces the name. It is formatted only if the span is recorded.
    pub fn rename(&mut self, name: impl Display) {
        self.record.iter_mut().for_each(|record| record.name = clip(&name.to_string()));
    }

    /// Adds an attribute.
    pub fn set(&mut self, key: &'static str, value: impl Into<Value>) {
        if let Some(record) = &mut self.record {
            record.attributes.push((key, value.into()));
        }
    }

    /// Marks the work as failed.
    pub fn fail(&mut self, why: impl Display) {
        self.record.iter_mut().for_each(|record| record.error = Some(clip(&why.to_string())));
    }

    /// Notes the status of a response of HTTP. Only an error of the server is a failure.
    pub fn answer(&mut self, status: u16) {
        self.set("http.response.status_code", i64::from(status));
        if status >= 500 {
            self.fail(format_args!("the status is {status}"));
        }
    }

    /// Runs a function with this span as the current context.
    pub fn run<T>(&self, run: impl FnOnce() -> T) -> T {
        inside(self.context, run)
    }

    /// Returns a future that runs with this span as the current context.
    pub fn around<F: Future + Unpin>(&self, future: F) -> Scoped<F> {
        Scoped::new(self.context, future)
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(mut record) = self.record.take() {
            record.end = now().max(record.start);
            record.finish();
        }
    }
}
