//! Credentials (RFC 5531 §10 and appendix A), and the stamps that travel in them.

use alloc::vec::Vec;
use core::fmt::{self, Display};

use serde::{Deserialize, Serialize};

use super::{AuthError, MAX_AUTH};
use crate::xdr::{Decoder, Encoded, Encoder, Error, Text, Xdr};

const AUTH_NONE: u32 = 0;
const AUTH_SYS: u32 = 1;

/// The flavour whose body is a stamp and another credential: 28 bytes and at most 348.
const AUTH_STAMPED: u32 = 0x0053_594e;

/// The limits of `AUTH_SYS`.
const MAX_MACHINE_NAME: u32 = 255;
const MAX_GROUPS: u32 = 16;

/// The identity that a caller claims. Nothing proves it.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub enum Credential {
    /// `AUTH_NONE`.
    #[default]
    None,
    /// `AUTH_SYS`, also called `AUTH_UNIX`.
    Sys(AuthSys),
}

/// A user of Unix.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct AuthSys {
    /// Any number.
    pub stamp: u32,
    /// The name of the caller's machine, in at most 255 bytes.
    pub machine: Text,
    /// The user.
    pub uid: u32,
    /// The primary group.
    pub gid: u32,
    /// At most 16 further groups.
    pub gids: Vec<u32>,
}

/// The binding of one client to one incarnation of a server.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize,
)]
pub struct Session {
    /// A number that is new at each start of the server.
    pub incarnation: u64,
    /// A number from 1 that the incarnation gives out once.
    pub number: u64,
}

/// The place of a call in a session.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Stamp {
    /// The session.
    pub session: Session,
    /// The number of the call, from 1. A session has one call at a time.
    pub sequence: u64,
    /// The time in milliseconds after which the call is an orphan, unless another copy arrives.
    pub lease: u32,
}

impl Xdr for Session {
    fn encode(&self, output: &mut Encoder) {
        self.incarnation.encode(output);
        self.number.encode(output);
    }

    fn decode(input: &mut Decoder) -> Result<Session, Error> {
        Ok(Session { incarnation: input.value()?, number: input.value()? })
    }
}

impl Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.incarnation, self.number)
    }
}

pub(super) fn encode(
    credential: &Credential,
    stamp: Option<Stamp>,
    output: &mut Encoder,
) -> Result<(), Error> {
    let (flavour, body) = match credential {
        Credential::None => (AUTH_NONE, Encoded::default()),
        Credential::Sys(AuthSys { stamp, machine, uid, gid, gids }) => {
            let mut body = Encoder::default();
            stamp.encode(&mut body);
            body.opaque(&machine.0, MAX_MACHINE_NAME);
            uid.encode(&mut body);
            gid.encode(&mut body);
            body.array(gids, MAX_GROUPS, u32::encode);
            (AUTH_SYS, body.finish()?)
        }
    };
    let length = body.len() as u32;
    if let Some(Stamp { session, sequence, lease }) = stamp {
        AUTH_STAMPED.encode(output);
        (28 + 8 + length).encode(output);
        session.encode(output);
        sequence.encode(output);
        lease.encode(output);
    }
    flavour.encode(output);
    length.encode(output);
    output.append(&body);
    Ok(())
}

pub(super) fn decode(input: &mut Decoder) -> Result<(Credential, Option<Stamp>), AuthError> {
    let (mut flavour, mut body) = open(input)?;
    let mut stamp = None;
    if flavour == AUTH_STAMPED {
        stamp = Some(decode_stamp(&mut body).map_err(|_| AuthError::BadCredential)?);
        (flavour, body) = open(&mut body)?;
    }
    let credential = match flavour {
        AUTH_NONE => Credential::None,
        AUTH_SYS => Credential::Sys(decode_user(&mut body).map_err(|_| AuthError::BadCredential)?),
        _ => return Err(AuthError::RejectedCredential),
    };
    Ok((credential, stamp))
}

/// Returns the flavour and the body of a credential.
fn open(input: &mut Decoder) -> Result<(u32, Decoder), AuthError> {
    match (input.value(), input.opaque(MAX_AUTH)) {
        (Ok(flavour), Ok(body)) => Ok((flavour, Decoder::new(body))),
        _ => Err(AuthError::BadCredential),
    }
}

fn decode_stamp(body: &mut Decoder) -> Result<Stamp, Error> {
    Ok(Stamp { session: body.value()?, sequence: body.value()?, lease: body.value()? })
}

fn decode_user(body: &mut Decoder) -> Result<AuthSys, Error> {
    Ok(AuthSys {
        stamp: body.value()?,
        machine: Text(body.opaque(MAX_MACHINE_NAME)?),
        uid: body.value()?,
        gid: body.value()?,
        gids: body.array(MAX_GROUPS, Decoder::value)?,
    })
}
