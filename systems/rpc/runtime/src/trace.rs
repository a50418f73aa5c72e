//! The spans of calls. A client's span continues the trace of its thread. A server's continues that
//! of a client of this library, and is sampled otherwise.

use std::fmt::Display;

use bytes::Bytes;
use rpc::message::{Call, Refusal};
use spans::responses::{self, Outcome};
use spans::{Kind, Span};

/// Begins the span of a client's call, if the current request is recorded.
pub fn call(program: u32, version: u32, procedure: u32) -> Span {
    describe(Span::here("", Kind::Client), program, version, procedure)
}

/// Returns the context that a call carries, unless it needs more than `room` bytes.
pub fn traceparent(span: &Span, room: usize) -> Option<Bytes> {
    let text = span.context()?.to_string();
    (text.len().next_multiple_of(4) <= room).then(|| text.into())
}

/// Begins the span of a procedure that a server executes.
pub fn execution(call: &Call, traceparent: Option<&[u8]>) -> Span {
    describe(Span::server("", traceparent), call.program, call.version, call.procedure)
}

/// Ends a span, and returns the result of its work.
pub fn finish<T, E: Display>(mut span: Span, result: Result<T, E>) -> Result<T, E> {
    if let Err(why) = &result {
        span.fail(why);
    }
    result
}

/// Counts the result of a procedure that a server has executed.
pub fn count<T>(result: &Result<T, Refusal>) {
    let outcome = match result {
        Ok(_) => Outcome::Ok,
        Err(Refusal::SystemError) => Outcome::Failed,
        Err(_) => Outcome::Rejected,
    };
    responses::count("call", outcome);
}

#[inline]
fn describe(mut span: Span, program: u32, version: u32, procedure: u32) -> Span {
    if span.is_recorded() {
        span.rename(format_args!("{program}.{version}/{procedure}"));
        span.set("rpc.system", "onc_rpc");
        span.set("onc_rpc.program.number", i64::from(program));
        span.set("onc_rpc.program.version", i64::from(version));
        span.set("onc_rpc.procedure.number", i64::from(procedure));
    }
    span
}

#[cfg(test)]
mod tests {
    use xdr::Encoded;

    use super::*;
    use crate::{Caller, Client, Semantics, Server, Service};

    #[test]
    fn a_call_has_a_span_at_each_end_and_only_a_session_carries_its_trace() {
        let refuse = |_: &Caller, _: Bytes| {
            drop(Span::here("inner", Kind::Internal));
            Err(Refusal::SystemError)
        };
        let server = Server::new(vec![Service::new(7, 2, refuse)]).unwrap();
        let listener = server.listen_tcp("127.0.0.1:0".parse().unwrap()).unwrap();
        spans::record_next();
        let request = Span::server("request", None);
        for (semantics, is_carried) in [(Semantics::AtMostOnce, true), (Semantics::Maybe, false)] {
            spans::record_next();
            let mut client = Client::tcp(listener.address()).with_semantics(semantics);
            request.run(|| client.call_encoded(7, 2, 3, &Encoded::default())).unwrap_err();
            let [.., inner, execution, call] = &spans::recent()[..] else { unreachable!() };
            assert_eq!(inner.parent, execution.context.span);
            assert_eq!(execution.parent == call.context.span, is_carried);
            assert_eq!(call.parent, request.context().unwrap().span);
            for (span, kind) in [(execution, Kind::Server), (call, Kind::Client)] {
                assert_eq!((&*span.name, span.kind, span.error.is_some()), ("7.2/3", kind, true));
            }
        }
    }
}
