//! The replies that have no result.

use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use crate::xdr::{Decoder, Encoder, Error, Xdr};

const ACCEPTED: u32 = 0;
const DENIED: u32 = 1;

/// A reply without a result. Every one but [`SystemError`](Refusal::SystemError) promises the
/// caller that the procedure has had no effect.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the comment of a variant explains its fields")]
pub enum Refusal {
    /// The server does not have the program.
    ProgramUnavailable,
    /// The server has only versions from `low` to `high` of the program.
    VersionMismatch { low: u32, high: u32 },
    /// The version does not have the procedure.
    ProcedureUnavailable,
    /// The arguments cannot be decoded.
    GarbageArguments,
    /// The server has failed. The procedure may have run.
    SystemError,
    /// The server speaks only versions from `low` to `high` of RPC itself.
    RpcMismatch { low: u32, high: u32 },
    /// The server does not accept the caller.
    Auth(AuthError),
}

/// The reason why a server does not accept a caller.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum AuthError {
    /// The credential is malformed.
    BadCredential = 1,
    /// The server does not know the credential's flavour or session.
    RejectedCredential = 2,
    /// The verifier is malformed.
    BadVerifier = 3,
    /// The verifier has expired or was replayed.
    RejectedVerifier = 4,
    /// The caller may not make this call.
    TooWeak = 5,
    /// Any other reason.
    Failed = 7,
}

impl Refusal {
    /// Appends what follows the xid and the type of a reply.
    pub(super) fn encode(self, output: &mut Encoder) {
        let words: &[u32] = match self {
            Refusal::ProgramUnavailable => &[ACCEPTED, 0, 0, 1],
            Refusal::VersionMismatch { low, high } => &[ACCEPTED, 0, 0, 2, low, high],
            Refusal::ProcedureUnavailable => &[ACCEPTED, 0, 0, 3],
            Refusal::GarbageArguments => &[ACCEPTED, 0, 0, 4],
            Refusal::SystemError => &[ACCEPTED, 0, 0, 5],
            Refusal::RpcMismatch { low, high } => &[DENIED, 0, low, high],
            Refusal::Auth(error) => &[DENIED, 1, error as u32],
        };
        words.iter().for_each(|word| word.encode(output));
    }

    /// Reads the same. It returns nothing if a result follows.
    pub(super) fn decode(input: &mut Decoder) -> Result<Option<Refusal>, Error> {
        let status: u32 = input.value()?;
        if status == ACCEPTED {
            super::read_verifier(input)?;
        }
        Ok(Some(match (status, input.value::<u32>()?) {
            (ACCEPTED, 0) => return Ok(None),
            (ACCEPTED, 1) => Refusal::ProgramUnavailable,
            (ACCEPTED, 2) => Refusal::VersionMismatch { low: input.value()?, high: input.value()? },
            (ACCEPTED, 3) => Refusal::ProcedureUnavailable,
            (ACCEPTED, 4) => Refusal::GarbageArguments,
            (ACCEPTED, _) => Refusal::SystemError,
            (DENIED, 0) => Refusal::RpcMismatch { low: input.value()?, high: input.value()? },
            (DENIED, 1) => Refusal::Auth(match input.value::<u32>()? {
                1 => AuthError::BadCredential,
                2 => AuthError::RejectedCredential,
                3 => AuthError::BadVerifier,
                4 => AuthError::RejectedVerifier,
                5 => AuthError::TooWeak,
                _ => AuthError::Failed,
            }),
            (_, value) => return Err(Error::NoSuchCase { of: "a refusal", value: value.into() }),
        }))
    }
}

impl Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::ProgramUnavailable => "the server does not have the program",
            Refusal::VersionMismatch { low, high } => {
                return write!(f, "the server has only versions {low} to {high} of the program");
            }
            Refusal::ProcedureUnavailable => "the server does not have the procedure",
            Refusal::GarbageArguments => "the server cannot decode the arguments",
            Refusal::SystemError => "the server reports a system error",
            Refusal::RpcMismatch { low, high } => {
                return write!(f, "the server speaks only versions {low} to {high} of RPC");
            }
            Refusal::Auth(AuthError::TooWeak) => "the server does not allow this caller the call",
            Refusal::Auth(_) => "the server does not accept the credential",
        })
    }
}

impl core::error::Error for Refusal {}
