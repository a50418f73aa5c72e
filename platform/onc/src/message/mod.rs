//! Calls and replies (RFC 5531 §9).
//!
//! ONC RPC has no sessions. They are an addition that other servers refuse by the protocol's own
//! rules: a client opens one by a call of [`SESSION_PROGRAM`], and a [`Stamp`] travels as a
//! credential of its own flavour.
//!
//! Procedure 1 of program `0x2053594e`, version 1, takes a session or zeros, and returns that
//! session or a new one. A session is two `unsigned hyper`: the incarnation and a number. The
//! server masks the incarnation with a keyed hash of the number, so a client cannot guess the
//! session of another. Other servers answer `PROG_UNAVAIL`.
//!
//! A call in a session has a credential of flavour `0x53594e`. Its body is the session, an
//! `unsigned hyper` that counts the calls, a lease in milliseconds, and the caller's own
//! credential. A server that does not have the session answers `AUTH_REJECTEDCRED`. If a procedure
//! itself returns that or `AUTH_BADCRED`, a caller in a session gets `AUTH_FAILED`.
//! A traced call in a session has a verifier of flavour `0x53594f`, whose body is a `traceparent`.

mod credential;
mod refusal;

use bytes::Bytes;
pub use credential::{AuthSys, Credential, Session, Stamp};
pub use refusal::{AuthError, Refusal};

use crate::xdr::{Decoder, Encoded, Encoder, Error, Xdr};

/// The program that opens sessions, from the range that RFC 5531 leaves to users. Procedure 1 of
/// version 1 takes a session that the client has, or zeros, and returns it or a new one.
pub const SESSION_PROGRAM: u32 = 0x2053_594e;

const CALL: u32 = 0;
const REPLY: u32 = 1;
const RPC_VERSION: u32 = 2;

/// The size of a credential or a verifier in bytes, by RFC 5531 §8.2.
const MAX_AUTH: u32 = 400;

/// The flavour of a verifier whose body is a `traceparent`.
const AUTH_TRACED: u32 = 0x0053_594f;

/// The header of a call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Call {
    /// The number that the reply repeats.
    pub xid: u32,
    /// The number of the program.
    pub program: u32,
    /// The version of the program.
    pub version: u32,
    /// The number of the procedure.
    pub procedure: u32,
    /// The identity that the caller claims.
    pub credential: Credential,
    /// The call's place in a session, if it has one.
    pub stamp: Option<Stamp>,
}

/// The reason why a message is not a call that a server can look at.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum BadCall {
    /// It gets no reply. Two servers that answered each other's replies would never stop.
    NotACall,
    /// The call with this xid gets this refusal.
    Refused(u32, Refusal),
}

/// A reply: the encoded result, or a refusal.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    /// The xid of the call.
    pub xid: u32,
    /// The encoded result, or the reason why there is none.
    pub result: Result<Bytes, Refusal>,
}

impl Call {
    /// Returns the call that opens a session.
    pub fn open(xid: u32) -> Call {
        let (program, credential) = (SESSION_PROGRAM, Credential::None);
        Call { xid, program, version: 1, procedure: 1, credential, stamp: None }
    }

    /// Returns whether the call opens a session.
    pub fn is_open(&self) -> bool {
        (self.program, self.version, self.procedure) == (SESSION_PROGRAM, 1, 1)
    }

    /// Returns the message of this call with its arguments.
    ///
    /// # Errors
    /// Fails if the credential is too large.
    pub fn encode(&self, arguments: &Encoded) -> Result<Encoded, Error> {
        self.encode_traced(arguments, None)
    }

    /// Returns the message of this call with the context of its trace. Other implementations may
    /// refuse that, so it is only for a server that has sessions.
    ///
    /// # Errors
    /// Fails if the credential or the context is too large.
    pub fn encode_traced(
        &self,
        arguments: &Encoded,
        traceparent: Option<&Bytes>,
    ) -> Result<Encoded, Error> {
        let mut output = Encoder::default();
        let words = [self.xid, CALL, RPC_VERSION, self.program, self.version, self.procedure];
        words.iter().for_each(|word| word.encode(&mut output));
        credential::encode(&self.credential, self.stamp, &mut output)?;
        if let Some(traceparent) = traceparent {
            AUTH_TRACED.encode(&mut output);
            output.opaque(traceparent, MAX_AUTH);
        } else {
            // The verifier is AUTH_NONE.
            output.fixed(&[0; 8]);
        }
        output.append(arguments);
        output.finish()
    }

    /// Returns the header of a message, and its arguments.
    ///
    /// # Errors
    /// Fails with what the server must do instead.
    pub fn decode(message: Bytes) -> Result<(Call, Bytes), BadCall> {
        Call::decode_traced(message).map(|(call, arguments, _)| (call, arguments))
    }

    /// Returns the header of a message, its arguments, and the context of its trace if it has one.
    ///
    /// # Errors
    /// Fails with what the server must do instead.
    pub fn decode_traced(message: Bytes) -> Result<(Call, Bytes, Option<Bytes>), BadCall> {
        let mut input = Decoder::new(message);
        let mut word = || input.value::<u32>().map_err(|_| BadCall::NotACall);
        let (xid, CALL) = (word()?, word()?) else { return Err(BadCall::NotACall) };
        if word()? != RPC_VERSION {
            return Err(BadCall::Refused(xid, Refusal::RpcMismatch { low: 2, high: 2 }));
        }
        let (program, version, procedure) = (word()?, word()?, word()?);
        let refuse = |error| BadCall::Refused(xid, Refusal::Auth(error));
        let (credential, stamp) = credential::decode(&mut input).map_err(refuse)?;
        let traceparent = read_verifier(&mut input).map_err(|_| refuse(AuthError::BadVerifier))?;
        Ok((
            Call { xid, program, version, procedure, credential, stamp },
            input.rest(),
            traceparent,
        ))
    }

    /// Returns the position of the call's program and version among those that a server has.
    ///
    /// # Errors
    /// Fails with the refusal, which names the versions that the server has instead.
    pub fn find(&self, served: &[(u32, u32)]) -> Result<usize, Refusal> {
        served.iter().position(|it| *it == (self.program, self.version)).ok_or_else(|| {
            let versions = served.iter().filter(|it| it.0 == self.program).map(|it| it.1);
            match (versions.clone().min(), versions.max()) {
                (Some(low), Some(high)) => Refusal::VersionMismatch { low, high },
                _ => Refusal::ProgramUnavailable,
            }
        })
    }
}

impl Reply {
    /// Returns the message of a reply. A result that makes it larger than `limit` bytes becomes
    /// [`Refusal::SystemError`], because the procedure has run.
    pub fn encode(xid: u32, result: &Result<Encoded, Refusal>, limit: usize) -> Encoded {
        let mut output = Encoder::default();
        [xid, REPLY].iter().for_each(|word| word.encode(&mut output));
        match result {
            Ok(result) if result.len() + 24 <= limit => {
                // MSG_ACCEPTED, the verifier AUTH_NONE, and SUCCESS.
                output.fixed(&[0; 16]);
                output.append(result);
            }
            Ok(_) => Refusal::SystemError.encode(&mut output),
            Err(refusal) => refusal.encode(&mut output),
        }
        output.finish().expect("Numbers and encoded values have no limits.")
    }

    /// Reads a reply.
    ///
    /// # Errors
    /// Fails if the message is none.
    pub fn decode(message: Bytes) -> Result<Reply, Error> {
        let mut input = Decoder::new(message);
        let (xid, kind): (u32, u32) = (input.value()?, input.value()?);
        if kind != REPLY {
            return Err(Error::NoSuchCase { of: "a reply", value: kind.into() });
        }
        let result = Refusal::decode(&mut input)?.map_or_else(|| Ok(input.rest()), Err);
        Ok(Reply { xid, result })
    }
}

/// Reads a verifier of any flavour, and returns the context in it, if it has one.
fn read_verifier(input: &mut Decoder) -> Result<Option<Bytes>, Error> {
    let flavour = input.value::<u32>()?;
    let body = input.opaque(MAX_AUTH)?;
    Ok((flavour == AUTH_TRACED).then_some(body))
}
