//! What generated stubs are made of.

use bytes::Bytes;
use rpc::client::{CallError, Cause};
use rpc::message::Refusal;
use xdr::{Decoder, Encoded, Encoder};

use crate::Caller;

/// A procedure with the arguments `A` and the result `R`.
#[expect(missing_docs, reason = "the names say what the fields are")]
pub struct Procedure<A, R> {
    pub program: u32,
    pub version: u32,
    pub number: u32,
    pub encode_arguments: fn(&A, &mut Encoder),
    pub decode_arguments: fn(&mut Decoder) -> Result<A, xdr::Error>,
    pub encode_result: fn(&R, &mut Encoder),
    pub decode_result: fn(&mut Decoder) -> Result<R, xdr::Error>,
}

impl<A, R> Procedure<A, R> {
    /// Decodes the arguments, for a server.
    ///
    /// # Errors
    /// Fails with the refusal of arguments that cannot be decoded.
    pub fn arguments(&self, bytes: Bytes) -> Result<A, Refusal> {
        (self.decode_arguments)(&mut Decoder::new(bytes)).map_err(|_| Refusal::GarbageArguments)
    }

    /// Encodes the result, for a server.
    ///
    /// # Errors
    /// Fails if the result breaks a limit of its type. The procedure has run, so that is a system
    /// error.
    pub fn reply(&self, result: &R) -> Result<Encoded, Refusal> {
        let mut output = Encoder::default();
        (self.encode_result)(result, &mut output);
        output.finish().map_err(|_| Refusal::SystemError)
    }

    pub(crate) fn request(&self, arguments: &A) -> Result<Encoded, CallError> {
        let mut output = Encoder::default();
        (self.encode_arguments)(arguments, &mut output);
        output.finish().map_err(|error| CallError::NotExecuted(Cause::BadArguments(error)))
    }

    pub(crate) fn result(&self, bytes: Bytes) -> Result<R, CallError> {
        let result = (self.decode_result)(&mut Decoder::new(bytes));
        result.map_err(|error| CallError::Unknown(Cause::BadResult(error)))
    }
}

type Dispatch = dyn Fn(&Caller, Bytes) -> Result<Encoded, Refusal> + Send + Sync;

/// One version of one program, as a [`Server`](crate::Server) runs it.
pub struct Service {
    pub(crate) program: u32,
    pub(crate) version: u32,
    pub(crate) is_idempotent: bool,
    dispatch: Box<Dispatch>,
}

impl Service {
    /// Creates a service from a function that executes all its procedures.
    pub fn new(
        program: u32,
        version: u32,
        dispatch: impl Fn(&Caller, Bytes) -> Result<Encoded, Refusal> + Send + Sync + 'static,
    ) -> Service {
        Service { program, version, is_idempotent: false, dispatch: Box::new(dispatch) }
    }

    /// Declares that the procedures may run twice. The server then caches no replies for clients
    /// without a session.
    #[must_use]
    pub fn idempotent(self) -> Service {
        Service { is_idempotent: true, ..self }
    }

    /// Executes a call.
    ///
    /// # Errors
    /// Returns the refusal of the procedure or of its stub.
    pub fn call(&self, caller: &Caller, arguments: Bytes) -> Result<Encoded, Refusal> {
        (self.dispatch)(caller, arguments)
    }
}
