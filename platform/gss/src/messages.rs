//! The messages of RFC 4120, section 5, with their numbers.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt::{self, Display};
use core::net::IpAddr;

use bytes::Bytes;

pub use crate::der::{Constant, Der, Encoded, Flags, Time};
use crate::sequences;

sequences! {
    /// `PrincipalName`. Its kind is only a hint, and no comparison uses it.
    struct Name { 0 kind: i64, 1 parts: Vec<String>, }

    /// An address, a key, a checksum or an item of authorization data: each is typed bytes.
    struct Typed { 0 kind: i64, 1 value: Bytes, }

    /// `PA-DATA`.
    struct Preauthentication { 1 kind: i64, 2 value: Bytes, }

    /// `EncryptedData`.
    struct Encrypted { 0 kind: i64, 1 key_version: Option<i64>, 2 cipher: Bytes, }

    /// `PA-ENC-TS-ENC`: the client's time, with which it proves that it knows its key.
    struct Timestamp { 0 time: Time, 1 microseconds: Option<i64>, }

    /// `ETYPE-INFO2-ENTRY`: how a password becomes a key.
    struct KeyRecipe { 0 kind: i64, 1 salt: Option<String>, }

    /// `Ticket`. Only its service can read its content.
    struct Ticket = 1 {
        0 version: Constant<5>,
        1 realm: String,
        2 service: Name,
        3 content: Encrypted,
    }

    /// `EncTicketPart`.
    struct TicketContent = 3 {
        0 flags: Flags,
        1 key: Typed,
        2 realm: String,
        3 client: Name,
        4 transited: Typed,
        5 login_time: Time,
        6 start: Option<Time>,
        7 end: Time,
        8 renew_until: Option<Time>,
        9 addresses: Option<Vec<Typed>>,
        10 authorization: Option<Vec<Typed>>,
    }

    /// `KDC-REQ`. Its body is a [`RequestBody`].
    struct KdcRequest {
        1 version: i64,
        2 kind: i64,
        3 preauthentication: Option<Vec<Preauthentication>>,
        4 body: Encoded,
    }

    /// `KDC-REQ-BODY`.
    struct RequestBody {
        0 options: Flags,
        1 client: Option<Name>,
        2 realm: String,
        3 service: Option<Name>,
        4 from: Option<Time>,
        5 until: Option<Time>,
        6 renew_until: Option<Time>,
        7 nonce: i64,
        8 key_kinds: Vec<i64>,
        9 addresses: Option<Vec<Typed>>,
        10 authorization: Option<Encrypted>,
        11 more_tickets: Option<Vec<Ticket>>,
    }

    /// `KDC-REP`.
    struct KdcReply {
        0 version: Constant<5>,
        1 kind: i64,
        2 preauthentication: Option<Vec<Preauthentication>>,
        3 realm: String,
        4 client: Name,
        5 ticket: Ticket,
        6 content: Encrypted,
    }

    /// An item of `LastReq`.
    struct LastRequest { 0 kind: i64, 1 time: Time, }

    /// `EncKDCRepPart`: the client's copy of what a ticket says.
    struct ReplyContent {
        0 key: Typed,
        1 last_requests: Vec<LastRequest>,
        2 nonce: i64,
        3 key_expiry: Option<Time>,
        4 flags: Flags,
        5 login_time: Time,
        6 start: Option<Time>,
        7 end: Time,
        8 renew_until: Option<Time>,
        9 realm: String,
        10 service: Name,
        11 addresses: Option<Vec<Typed>>,
        12 preauthentication: Option<Vec<Preauthentication>>,
    }

    /// `AP-REQ`: a ticket, and the proof that the sender knows its session key.
    struct ApRequest = 14 {
        0 version: Constant<5>,
        1 kind: Constant<14>,
        2 options: Flags,
        3 ticket: Ticket,
        4 authenticator: Encrypted,
    }

    /// `Authenticator`.
    struct Authenticator = 2 {
        0 version: Constant<5>,
        1 realm: String,
        2 client: Name,
        3 checksum: Option<Typed>,
        4 microseconds: i64,
        5 time: Time,
        6 subkey: Option<Typed>,
        7 sequence: Option<i64>,
    }

    /// `AP-REP`: the proof that the service could read the ticket.
    struct ApReply = 15 { 0 version: Constant<5>, 1 kind: Constant<15>, 2 content: Encrypted, }

    /// `EncAPRepPart`.
    struct ApReplyContent = 27 {
        0 time: Time,
        1 microseconds: i64,
        2 subkey: Option<Typed>,
        3 sequence: Option<i64>,
    }

    /// `KRB-PRIV`.
    struct Private = 21 { 0 version: Constant<5>, 1 kind: Constant<21>, 3 content: Encrypted, }

    /// `EncKrbPrivPart`.
    struct PrivateContent = 28 {
        0 payload: Bytes,
        1 time: Option<Time>,
        2 microseconds: Option<i64>,
        3 sequence: Option<i64>,
        4 sender: Option<Typed>,
    }

    /// `ChangePasswdData` of RFC 3244.
    struct PasswordChange { 0 password: Bytes, 1 name: Option<Name>, 2 realm: Option<String>, }

    /// `KRB-ERROR`.
    struct ErrorMessage = 30 {
        0 version: Constant<5>,
        1 kind: Constant<30>,
        2 client_time: Option<Time>,
        3 client_microseconds: Option<i64>,
        4 time: Time,
        5 microseconds: i64,
        6 code: i64,
        7 client_realm: Option<String>,
        8 client: Option<Name>,
        9 realm: String,
        10 service: Name,
        11 text: Option<String>,
        12 details: Option<Bytes>,
    }
}

/// The application tags of the messages that share a type.
#[allow(missing_docs, reason = "The names are those of the RFC.")]
pub mod tag {
    pub const AS_REQ: u8 = 10;
    pub const AS_REP: u8 = 11;
    pub const TGS_REQ: u8 = 12;
    pub const TGS_REP: u8 = 13;
    pub const ENC_AS_REP_PART: u8 = 25;
    pub const ENC_TGS_REP_PART: u8 = 26;
}

/// The kinds of [`Preauthentication`].
#[allow(missing_docs, reason = "The names are those of the RFCs.")]
pub mod padata {
    pub const TGS_REQ: i64 = 1;
    pub const ENC_TIMESTAMP: i64 = 2;
    pub const ETYPE_INFO2: i64 = 19;
    pub const PAC_REQUEST: i64 = 128;
    pub const FOR_USER: i64 = 129;
    pub const FOR_X509_USER: i64 = 130;
    pub const FX_COOKIE: i64 = 133;
    pub const FX_FAST: i64 = 136;
    pub const FX_ERROR: i64 = 137;
    pub const ENCRYPTED_CHALLENGE: i64 = 138;
    pub const REQ_ENC_PA_REP: i64 = 149;
}

/// The options of requests and the flags of tickets. Those with the same name have the same bit.
#[allow(missing_docs, reason = "The names are those of the RFCs.")]
pub mod flag {
    const fn bit(number: u32) -> u32 {
        1 << (31 - number)
    }

    pub const FORWARDABLE: u32 = bit(1);
    pub const FORWARDED: u32 = bit(2);
    pub const PROXIABLE: u32 = bit(3);
    pub const PROXY: u32 = bit(4);
    pub const MAY_POSTDATE: u32 = bit(5);
    pub const POSTDATED: u32 = bit(6);
    pub const INVALID: u32 = bit(7);
    pub const RENEWABLE: u32 = bit(8);
    pub const INITIAL: u32 = bit(9);
    pub const PRE_AUTHENT: u32 = bit(10);
    pub const TRANSITED_POLICY_CHECKED: u32 = bit(12);
    pub const OK_AS_DELEGATE: u32 = bit(13);
    pub const CNAME_IN_ADDL_TKT: u32 = bit(14);
    pub const ENC_PA_REP: u32 = bit(15);
    pub const ANONYMOUS: u32 = bit(16);
    pub const RENEWABLE_OK: u32 = bit(27);
    pub const ENC_TKT_IN_SKEY: u32 = bit(28);
    pub const RENEW: u32 = bit(30);
    pub const VALIDATE: u32 = bit(31);
}

impl Name {
    /// Returns the name whose parts a text separates with slashes.
    pub fn new(text: &str) -> Name {
        Name { kind: 1, parts: text.split('/').map(String::from).collect() }
    }

    /// Returns the name as the database has it. A slash inside a part is escaped, so no principal
    /// has such a name.
    pub fn text(&self) -> String {
        match self.parts.iter().any(|part| part.contains('/')) {
            true => Vec::from_iter(self.parts.iter().map(|it| it.replace('/', "\\/"))).join("/"),
            false => self.parts.join("/"),
        }
    }
}

impl Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

impl Authenticator {
    /// Returns an authenticator without its optional fields.
    pub fn new(realm: &str, client: &Name, time: Time, microseconds: i64) -> Authenticator {
        Authenticator {
            version: Constant,
            realm: realm.into(),
            client: client.clone(),
            checksum: None,
            microseconds,
            time,
            subkey: None,
            sequence: None,
        }
    }
}

impl Typed {
    /// Returns a `HostAddress`.
    pub fn address(address: IpAddr) -> Typed {
        match address.to_canonical() {
            IpAddr::V4(it) => Typed { kind: 2, value: it.octets().to_vec().into() },
            IpAddr::V6(it) => Typed { kind: 24, value: it.octets().to_vec().into() },
        }
    }
}

impl Preauthentication {
    /// Returns an item with an encoded value.
    pub fn new(kind: i64, value: &impl Der) -> Preauthentication {
        Preauthentication { kind, value: value.encode().into() }
    }

    /// Returns the value of the first item of a kind.
    pub fn find(items: Option<&[Preauthentication]>, kind: i64) -> Option<&Bytes> {
        items?.iter().find(|item| item.kind == kind).map(|item| &item.value)
    }
}
