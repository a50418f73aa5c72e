//! The spans of calls. ONC RPC has no field for a trace's context, so a client's span continues the
//! trace of its thread, and a server samples by itself.

use std::fmt::Display;

use spans::{Kind, Span};

use crate::Caller;

/// Begins the span of a client's call, if the current request is recorded.
pub fn call(program: u32, version: u32, procedure: u32) -> Span {
    describe(Span::here("", Kind::Client), program, version, procedure)
}

/// Begins the span of a procedure that a server executes.
pub fn execution(caller: &Caller) -> Span {
    describe(Span::server("", None), caller.program, caller.version, caller.procedure)
}

/// Ends a span, and returns the result of its work.
pub fn finish<T, E: Display>(mut span: Span, result: Result<T, E>) -> Result<T, E> {
    if let Err(why) = &result {
        span.fail(why);
    }
    result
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
    use bytes::Bytes;
    use xdr::Encoded;

    use super::*;
    use crate::{Client, Refusal, Server, Service};

    #[test]
    fn a_call_has_a_span_at_each_end() {
        let refuse = |_: &Caller, _: Bytes| {
            drop(Span::here("inner", Kind::Internal));
            Err(Refusal::SystemError)
        };
        let server = Server::new(vec![Service::new(7, 2, refuse)]).unwrap();
        let listener = server.listen_tcp("127.0.0.1:0".parse().unwrap()).unwrap();
        spans::record_next();
        let request = Span::server("request", None);
        spans::record_next();
        let mut client = Client::tcp(listener.address());
        request.run(|| client.call_encoded(7, 2, 3, &Encoded::default())).unwrap_err();
        let [inner, execution, call] = spans::recent().try_into().unwrap();
        assert_eq!(inner.parent, execution.context.span);
        assert_eq!(call.parent, request.context().unwrap().span);
        for (span, kind) in [(execution, Kind::Server), (call, Kind::Client)] {
            assert_eq!((&*span.name, span.kind, span.error.is_some()), ("7.2/3", kind, true));
        }
    }
}
