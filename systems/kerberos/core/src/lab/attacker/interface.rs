//! The requests, indications and messages of the exhibit.

use std::fmt::{self, Display};

use bytes::Bytes;
use model::{NodeId, named};
use serde::{Deserialize, Serialize};

use crate::client::decode_reply;
use crate::crypto::digest;
use crate::messages::{
    ApReply, ApRequest, Der, ErrorMessage, KdcReply, KdcRequest, RequestBody, tag,
};

pub const KDC: NodeId = NodeId(0);
pub const ALICE: NodeId = NodeId(1);
pub const BOB: NodeId = NodeId(2);
pub const MALLORY: NodeId = NodeId(3);

named! {
    /// What Alice does, and then what Mallory does.
    pub enum Request {
        /// Alice authenticates to Bob, and first gets the tickets that she lacks.
        Connect,
        /// Mallory sends a recorded message again.
        Replay,
        /// She lets six minutes pass.
        Wait,
        /// She presents a recorded ticket with an authenticator of her own, in Alice's name.
        Splice,
        /// She changes a recorded request, so that it asks for a ticket to herself.
        Redirect,
        /// She logs in as Alice, without a proof or with one in a key that she knows.
        Impersonate,
        /// She logs in as herself, and gets a ticket for Bob.
        Login,
        /// She writes a ticket for Alice, and encrypts it in a key that she knows.
        Mint,
        /// She changes a bit of a recorded message.
        Garble,
    }
}

/// What a party believes. Alice numbers her authenticators, and times are minutes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub enum Indication {
    LogsIn,
    Issued { client: String, service: String, is_login: bool },
    Presents { number: i64, minute: i64 },
    Accepts { client: String, number: i64, minute: i64 },
    Refuses(String),
    Trusts { number: i64 },
    LearnsKey,
}

/// Bytes of the real protocol. Mallory controls the clocks too, so a message brings the time.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Message {
    pub bytes: Bytes,
    pub minute: i64,
}

/// What anybody can read of a message.
pub enum Parsed {
    Request(KdcRequest, RequestBody),
    Reply(KdcReply),
    Presentation(ApRequest),
    Confirmation(ApReply),
    Error(i64),
    Garbage,
}

impl Parsed {
    pub fn new(bytes: &[u8]) -> Parsed {
        let request = |kind| {
            let request = KdcRequest::decode_as(kind, bytes)?;
            RequestBody::decode(&request.body.0).map(|body| Parsed::Request(request, body))
        };
        (request(tag::AS_REQ).or_else(|| request(tag::TGS_REQ)))
            .or_else(|| decode_reply(bytes).map(Parsed::Reply))
            .or_else(|| ApRequest::decode(bytes).map(Parsed::Presentation))
            .or_else(|| ApReply::decode(bytes).map(Parsed::Confirmation))
            .or_else(|| ErrorMessage::decode(bytes).map(|error| Parsed::Error(error.code)))
            .unwrap_or(Parsed::Garbage)
    }

    /// Returns the honest party that can use the message.
    pub fn recipient(&self) -> Option<NodeId> {
        match self {
            Parsed::Request(..) => Some(KDC),
            Parsed::Presentation(_) => Some(BOB),
            Parsed::Reply(_) | Parsed::Confirmation(_) => Some(ALICE),
            Parsed::Error(_) | Parsed::Garbage => None,
        }
    }
}

impl Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let exchange = |kind| if kind < i64::from(tag::TGS_REQ) { "as" } else { "tgs" };
        match Parsed::new(&self.bytes) {
            Parsed::Request(request, body) => {
                let service = body.service.map(|it| it.text()).unwrap_or_default();
                write!(f, "{}-req for {service}", exchange(request.kind))
            }
            Parsed::Reply(it) => {
                write!(f, "{}-rep {} to {}", exchange(it.kind), it.client, it.ticket.service)
            }
            Parsed::Presentation(_) => f.write_str("ap-req"),
            Parsed::Confirmation(_) => f.write_str("ap-rep"),
            Parsed::Error(code) => write!(f, "error {code}"),
            Parsed::Garbage => f.write_str("garbage"),
        }?;
        write!(f, " #{:04x} t={}", u16::from_be_bytes(digest(&self.bytes)), self.minute)
    }
}

impl Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::LogsIn => f.write_str("logs in"),
            Indication::Issued { client, service, .. } => write!(f, "ticket {client} to {service}"),
            Indication::Presents { number, minute } => write!(f, "presents a{number} t={minute}"),
            Indication::Accepts { client, number, minute } => {
                write!(f, "accepts {client} a{number} t={minute}")
            }
            Indication::Refuses(why) => write!(f, "refuses: {why}"),
            Indication::Trusts { number } => write!(f, "trusts bob a{number}"),
            Indication::LearnsKey => f.write_str("learns a session key"),
        }
    }
}
