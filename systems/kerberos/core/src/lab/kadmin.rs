//! A client of the protocol of `kadmin`, for tests and the fuzzer.

use std::ops::ControlFlow;

use bytes::Bytes;
use gss::{Context, Initiator, Principal};
use rpc::message::Reply;
use xdr::{Decoder, Encoder, Xdr};

use super::realm::{self, ADDRESS, Centre, REALM, START};
use crate::client::Credential;
use crate::kdc::kadmin::Connection;

/// The kinds of messages of RPCSEC_GSS.
const DATA: u32 = 0;
const INIT: u32 = 1;

// The server has its own constants, so that a wrong one fails here.
const CALL: u32 = 0;
const RPC_VERSION: u32 = 2;
const PROGRAM: u32 = 2112;
const VERSION: u32 = 2;
const RPCSEC_GSS: u32 = 6;
const GSS_VERSION: u32 = 1;
const PRIVACY: u32 = 3;
const EMPTY_HANDLE: u32 = 0;

/// Both ends of a connection.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Kadmin {
    /// The server's end.
    pub connection: Connection,
    /// The seconds after [`START`] at which messages arrive.
    pub time: i64,
    context: Option<Context>,
    sequence: u32,
}

impl Kadmin {
    /// Logs in with a ticket, unless the server refuses it.
    pub fn connect(
        centre: &mut Centre,
        name: &str,
        with: &Credential,
        time: i64,
    ) -> Option<Kadmin> {
        let entropy = realm::entropy("kadmin").child(&[with.key.bytes()]);
        let connection = Connection::new(ADDRESS, entropy.child(&[b"server"]));
        let mut kadmin = Kadmin { connection, time, context: None, sequence: 0 };
        let client = Principal::new(name, REALM);
        let mut initiator = Initiator::new(&client, with.ticket.clone(), with.key, entropy);
        let token = initiator.token(START + time, true);
        let message = [kadmin.header(0, INIT), vec![0; 8], opaque(&token)].concat();
        let mut result = Decoder::new(kadmin.send(centre, &message)?);
        let _handle = result.opaque(u32::MAX).ok()?;
        let _status_and_window = result.fixed::<12>().ok()?;
        let mut context = initiator.finish(&result.opaque(u32::MAX).ok()?).ok()?;
        context.allow_any_order();
        Some(Kadmin { context: Some(context), ..kadmin })
    }

    /// Returns the message of the next call.
    pub fn message(&mut self, procedure: u32, arguments: &[u8]) -> Option<Vec<u8>> {
        self.sequence += 1;
        let header = self.header(procedure, DATA);
        let context = self.context.as_mut()?;
        let verifier = opaque(&context.sign(&header));
        let sealed = context.wrap(&[&self.sequence.to_be_bytes(), arguments].concat(), true);
        Some([header, 6_u32.to_be_bytes().into(), verifier, opaque(&sealed)].concat())
    }

    /// Returns the result of a call, unless RPC itself refuses it.
    pub fn call(
        &mut self,
        centre: &mut Centre,
        procedure: u32,
        arguments: &[u8],
    ) -> Option<Vec<u8>> {
        let message = self.message(procedure, arguments)?;
        let sealed = Decoder::new(self.send(centre, &message)?).opaque(u32::MAX).ok()?;
        Some(self.context.as_mut()?.unwrap(&sealed).ok()?.0.split_off(4))
    }

    /// Sends any bytes. Returns the body of a reply that accepts them.
    pub fn send(&mut self, centre: &mut Centre, message: &[u8]) -> Option<Bytes> {
        let message = Bytes::copy_from_slice(message);
        let mut step = self.connection.begin(&centre.kdc, message, START + self.time);
        loop {
            match centre.perform(step) {
                ControlFlow::Continue(input) => step = self.connection.advance(&centre.kdc, input),
                ControlFlow::Break(reply) => return Reply::decode(reply?.into()).ok()?.result.ok(),
            }
        }
    }

    /// Returns a call of `kadmin` up to its credential, which wants privacy.
    fn header(&self, procedure: u32, kind: u32) -> Vec<u8> {
        let call = [self.sequence, CALL, RPC_VERSION, PROGRAM, VERSION, procedure];
        let body = [GSS_VERSION, kind, self.sequence, PRIVACY, EMPTY_HANDLE];
        let credential = [RPCSEC_GSS, size_of_val(&body) as u32].into_iter().chain(body);
        call.into_iter().chain(credential).flat_map(u32::to_be_bytes).collect()
    }
}

/// Returns the encoding of `opaque<>`.
pub fn opaque(bytes: &[u8]) -> Vec<u8> {
    let mut output = Encoder::default();
    (bytes.len() as u32).encode(&mut output);
    output.fixed(bytes);
    output.finish().expect("Bytes have no limit.").to_vec()
}
