//! RPCSEC_GSS (RFC 2203) on one connection, with privacy: calls carry passwords, and replies keys.

use alloc::vec::Vec;

use bytes::Bytes;
use gss::Context;
use onc::message::{AuthError, Refusal, Reply};
use onc::xdr::{Decoder, Error};

const CALL: u32 = 0;
const REPLY: u32 = 1;
const RPC_VERSION: u32 = 2;
const ACCEPTED: u32 = 0;
const SUCCESS: u32 = 0;

/// The program of `kadmin`, and its version.
const PROGRAM: u32 = 2112;
const VERSION: u32 = 2;

const RPCSEC_GSS: u32 = 6;
const GSS_VERSION: u32 = 1;
const GSS_COMPLETE: u32 = 0;
const PRIVACY: u32 = 3;

/// The kinds of messages.
const DATA: u32 = 0;
const INIT: u32 = 1;
const DESTROY: u32 = 3;

/// The size of a credential or a verifier in bytes, by RFC 5531, 8.2.
const MAX_AUTH: u32 = 400;

/// The number of calls that may be open. TCP keeps them in order.
const WINDOW: u32 = 1;

/// The name of the only context of a connection.
const HANDLE: &[u8] = b"synod";

/// The context of a client that has proved itself.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Channel {
    context: Context,
    last_sequence: Option<u32>,
}

/// The parts of a call that its reply needs.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Header {
    pub xid: u32,
    pub procedure: u32,
    sequence: u32,
}

/// A message of the client.
pub enum Message {
    Garbage,
    Refused(u32, Refusal),
    /// The xid, and a token.
    Login(u32, Bytes),
    /// A verified call, with its arguments in the clear.
    Call(Header, Bytes),
    End(Header),
}

/// Reads a message, and verifies it if it belongs to the context.
pub fn read(message: Bytes, channel: Option<&mut Channel>) -> Message {
    try_read(message, channel).unwrap_or(Message::Garbage)
}

/// Returns the reply of a call that is not executed.
pub fn refuse(xid: u32, why: Refusal) -> Vec<u8> {
    Reply::encode(xid, &Err(why), 0).to_vec()
}

impl Channel {
    /// Returns the channel, and the reply that gives the client the acceptor's token.
    pub fn open(xid: u32, mut context: Context, token: &[u8]) -> (Channel, Vec<u8>) {
        context.allow_any_order();
        let mut channel = Channel { context, last_sequence: None };
        let mut reply = channel.begin_reply(xid, WINDOW);
        push_opaque(&mut reply, HANDLE);
        reply.extend([GSS_COMPLETE, 0, WINDOW].map(u32::to_be_bytes).as_flattened());
        push_opaque(&mut reply, token);
        (channel, reply)
    }

    /// Returns the reply with a result.
    pub fn reply(&mut self, header: &Header, result: &[u8]) -> Vec<u8> {
        let mut reply = self.begin_reply(header.xid, header.sequence);
        let sealed = self.context.wrap(&[&header.sequence.to_be_bytes(), result].concat(), true);
        push_opaque(&mut reply, &sealed);
        reply
    }

    fn begin_reply(&mut self, xid: u32, signed: u32) -> Vec<u8> {
        let mut reply = [xid, REPLY, ACCEPTED, RPCSEC_GSS].map(u32::to_be_bytes).concat();
        push_opaque(&mut reply, &self.context.sign(&signed.to_be_bytes()));
        reply.extend(SUCCESS.to_be_bytes());
        reply
    }

    /// Returns the arguments of a call, unless they are forged, readable, or those of another call.
    fn open_arguments(&mut self, sequence: u32, body: &mut Decoder) -> Option<Bytes> {
        let (plain, is_sealed) = self.context.unwrap(&body.opaque(u32::MAX).ok()?).ok()?;
        let arguments = plain.strip_prefix(&sequence.to_be_bytes())?;
        is_sealed.then(|| Bytes::copy_from_slice(arguments))
    }
}

fn try_read(message: Bytes, channel: Option<&mut Channel>) -> Result<Message, Error> {
    let mut input = Decoder::new(message.clone());
    let [xid, kind, rpc_version, program, version, procedure, flavour] =
        input.fixed_array(Decoder::value::<u32>)?;
    let mut credential = Decoder::new(input.opaque(MAX_AUTH)?);
    let signed = message.slice(..message.len() - input.clone().rest().len());
    input.value::<u32>()?;
    let verifier = input.opaque(MAX_AUTH)?;
    let refuse = |why| Ok(Message::Refused(xid, why));
    if kind != CALL {
        return Ok(Message::Garbage);
    } else if rpc_version != RPC_VERSION {
        return refuse(Refusal::RpcMismatch { low: RPC_VERSION, high: RPC_VERSION });
    } else if program != PROGRAM {
        return refuse(Refusal::ProgramUnavailable);
    } else if version != VERSION {
        return refuse(Refusal::VersionMismatch { low: VERSION, high: VERSION });
    } else if flavour != RPCSEC_GSS {
        return refuse(Refusal::Auth(AuthError::TooWeak));
    }
    let [gss_version, action, sequence, service] = credential.fixed_array(Decoder::value::<u32>)?;
    let channel = match (gss_version, action, channel) {
        _ if service != PRIVACY => return refuse(Refusal::Auth(AuthError::TooWeak)),
        (GSS_VERSION, INIT, None) => return Ok(Message::Login(xid, input.opaque(u32::MAX)?)),
        (GSS_VERSION, DATA | DESTROY, Some(channel)) => channel,
        _ => return refuse(Refusal::Auth(AuthError::BadCredential)),
    };
    let is_new = channel.last_sequence < Some(sequence);
    if !is_new || channel.context.verify(&signed, &verifier).is_err() {
        return refuse(Refusal::Auth(AuthError::RejectedVerifier));
    }
    channel.last_sequence = Some(sequence);
    let header = Header { xid, procedure, sequence };
    if action == DESTROY {
        return Ok(Message::End(header));
    }
    match channel.open_arguments(sequence, &mut input) {
        Some(arguments) => Ok(Message::Call(header, arguments)),
        None => refuse(Refusal::GarbageArguments),
    }
}

/// Appends `opaque<>`.
pub fn push_opaque(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend((bytes.len() as u32).to_be_bytes());
    out.extend(bytes);
    out.resize(out.len().next_multiple_of(4), 0);
}
