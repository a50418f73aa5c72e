//! The bytes of queries and responses (RFC 1035, section 4).

use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

pub(super) const A: u16 = 1;
pub(super) const NS: u16 = 2;
const CNAME: u16 = 5;
pub(super) const SOA: u16 = 6;
pub(super) const AAAA: u16 = 28;
pub(super) const SRV: u16 = 33;
const OPT: u16 = 41;
pub(super) const ANY: u16 = 255;

/// The class of the Internet.
pub(super) const IN: u16 = 1;

/// The size in bytes that a response advertises for UDP. With the headers of IPv6 and UDP, it fits
/// into the 1280 bytes that every link carries without fragments.
const ADVERTISED_UDP: u16 = 1232;

/// The largest response over UDP in bytes, for a client that offers as much: about 400 SRV records.
/// Some load balancers take a truncated response for the whole.
pub(super) const MAX_UDP: u16 = 16 << 10;

const HEADER: usize = 12;
const MAX_NAME: usize = 255;
const OPT_BYTES: usize = 11;

/// The result of a query.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Code {
    NoError = 0,
    FormatError = 1,
    ServerFailure = 2,
    NameError = 3,
    NotImplemented = 4,
    Refused = 5,
    BadVersion = 16,
}

/// What a client asks.
pub(super) struct Question<'a> {
    /// The question as it has arrived. The response repeats it, with the case of each letter.
    bytes: &'a [u8],
    /// The labels of the name, in lower case. A byte that no name of ours has is a question mark.
    pub labels: Vec<String>,
    pub kind: u16,
    pub class: u16,
}

/// The OPT record of a query (RFC 6891).
#[derive(Clone, Copy)]
pub(super) struct Edns {
    pub size: u16,
    pub version: u8,
    wants_dnssec: bool,
}

/// A query whose header and records are well-formed.
#[derive(Default)]
pub(super) struct Query<'a> {
    /// It is missing unless there is exactly one (RFC 9619).
    pub question: Option<Question<'a>>,
    pub edns: Option<Edns>,
}

/// A name in a response: some labels, and then the last labels of the question's name.
#[derive(Clone)]
pub(super) struct Name {
    pub prefix: String,
    pub suffix: usize,
}

/// The type and the content of a record.
#[derive(Clone)]
pub(super) enum Content {
    Address(IpAddr),
    Alias(Name),
    Server(Name),
    Authority(Name),
    Service { weight: u16, port: u16, target: Name },
}

/// The sections of a response, in their order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Section {
    Answer,
    Authority,
    Additional,
}

/// A response that grows up to a limit.
pub(super) struct Response<'a> {
    bytes: Vec<u8>,
    query: &'a Query<'a>,
    limit: usize,
}

struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
}

/// Returns the operation of a query, or `None` if the bytes get no response.
pub(super) fn opcode(bytes: &[u8]) -> Option<u8> {
    (bytes.len() >= HEADER && bytes[2] & 0x80 == 0).then(|| bytes[2] >> 3)
}

impl<'a> Query<'a> {
    pub fn parse(bytes: &'a [u8]) -> Option<Query<'a>> {
        let (mut reader, mut query) = (Reader { bytes, position: 4 }, Query::default());
        let [questions, answers, authorities, additionals] = [(); 4].map(|()| reader.number());
        match questions? {
            1 => query.question = Some(reader.question()?),
            count => {
                (0..count).try_for_each(|_| reader.skip_name().and(reader.take(4)).map(drop))?
            }
        }
        let others = u32::from(answers?) + u32::from(authorities?);
        for index in 0..others + u32::from(additionals?) {
            let is_root = reader.skip_name()?;
            let (kind, size, flags) = (reader.number()?, reader.number()?, reader.take(4)?);
            let length = reader.number()?;
            reader.take(length.into())?;
            if kind == OPT {
                let edns = Edns { size, version: flags[1], wants_dnssec: flags[2] & 0x80 != 0 };
                if !is_root || index < others || query.edns.replace(edns).is_some() {
                    return None;
                }
            }
        }
        Some(query)
    }
}

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        let taken = self.bytes.get(self.position..self.position + count)?;
        self.position += count;
        Some(taken)
    }

    fn number(&mut self) -> Option<u16> {
        self.take(2).map(|bytes| u16::from_be_bytes([bytes[0], bytes[1]]))
    }

    /// Reads the first name of a message, which has nothing to point to.
    fn question(&mut self) -> Option<Question<'a>> {
        let mut labels = Vec::new();
        while let length @ 1.. = self.take(1)?[0] {
            let label = self.take(length.into())?;
            if length > 63 || self.position - HEADER >= MAX_NAME {
                return None;
            }
            let plain = |&it: &u8| if it.is_ascii() && it != b'.' { it } else { b'?' };
            labels
                .push(label.iter().map(|it| char::from(plain(it).to_ascii_lowercase())).collect());
        }
        let (kind, class) = (self.number()?, self.number()?);
        Some(Question { bytes: &self.bytes[HEADER..self.position], labels, kind, class })
    }

    /// Returns whether the name is the root. It follows no pointer.
    fn skip_name(&mut self) -> Option<bool> {
        let start = self.position;
        loop {
            match self.take(1)?[0] {
                0 => return Some(self.position == start + 1),
                length @ 1..64 => self.take(length.into())?,
                0xc0.. => return self.take(1).map(|_| false),
                _ => return None,
            };
        }
    }
}

impl<'a> Response<'a> {
    /// Begins the response to a request that has at least a header.
    pub fn new(request: &[u8], query: &'a Query<'a>, limit: usize) -> Response<'a> {
        let mut bytes = Vec::with_capacity(512);
        // It repeats the ID, the operation, "recursion desired" and "checking disabled".
        bytes.extend([request[0], request[1], 0x80 | request[2] & 0x79, request[3] & 0x10]);
        bytes.extend([0, query.question.is_some().into(), 0, 0, 0, 0, 0, 0]);
        bytes.extend(query.question.iter().flat_map(|it| it.bytes));
        Response { bytes, query, limit: limit - query.edns.map_or(0, |_| OPT_BYTES) }
    }

    /// Appends a record, and returns whether it has fitted. Only a missing additional record leaves
    /// the response complete (RFC 2181, section 9). No record may be cached.
    pub fn push(&mut self, section: Section, owner: &Name, content: &Content) -> bool {
        let start = self.bytes.len();
        self.name(owner, true);
        self.numbers(&[content.kind(), IN, 0, 0, 0]);
        let begin = self.bytes.len();
        match content {
            Content::Address(IpAddr::V4(address)) => self.bytes.extend(address.octets()),
            Content::Address(IpAddr::V6(address)) => self.bytes.extend(address.octets()),
            Content::Alias(name) | Content::Server(name) => self.name(name, true),
            Content::Authority(server) => {
                self.name(server, true);
                self.name(&Name { prefix: "hostmaster".into(), suffix: server.suffix }, true);
                // The serial number, three times for secondary servers, and that of a denial.
                self.bytes.extend([1, 3600, 600, 86_400, 0].into_iter().flat_map(u32::to_be_bytes));
            }
            Content::Service { weight, port, target } => {
                self.numbers(&[1, *weight, *port]);
                self.name(target, false); // RFC 2782 forbids compression here.
            }
        }
        let length = (self.bytes.len() - begin) as u16;
        self.bytes[begin - 2..begin].copy_from_slice(&length.to_be_bytes());
        if self.bytes.len() > self.limit {
            self.bytes.truncate(start);
            // TCP has no larger response to offer, so its client takes the records that fit.
            let can_retry = self.limit <= MAX_UDP.into();
            self.bytes[2] |= if can_retry && section != Section::Additional { 0x02 } else { 0 };
            return false;
        }
        self.count(section);
        true
    }

    pub fn finish(mut self, code: Code) -> Vec<u8> {
        let is_authoritative = matches!(code, Code::NoError | Code::NameError);
        self.bytes[2] |= if is_authoritative { 0x04 } else { 0 };
        self.bytes[3] |= code as u8 & 0x0f;
        if let Some(edns) = self.query.edns {
            self.bytes.push(0);
            let flags = u16::from(edns.wants_dnssec) << 15;
            self.numbers(&[OPT, ADVERTISED_UDP, code as u16 >> 4 << 8, flags, 0]);
            self.count(Section::Additional);
        }
        self.bytes
    }

    fn count(&mut self, section: Section) {
        let count = &mut self.bytes[6 + 2 * section as usize..][..2];
        count.copy_from_slice(&(u16::from_be_bytes([count[0], count[1]]) + 1).to_be_bytes());
    }

    fn numbers(&mut self, numbers: &[u16]) {
        self.bytes.extend(numbers.iter().flat_map(|number| number.to_be_bytes()));
    }

    fn name(&mut self, Name { prefix, suffix }: &Name, may_point: bool) {
        for label in prefix.split('.').filter(|label| !label.is_empty()) {
            self.bytes.push(label.len() as u8);
            self.bytes.extend(label.as_bytes());
        }
        let Some(question) = self.query.question.as_ref().filter(|_| *suffix > 0) else {
            return self.bytes.push(0);
        };
        let skipped = &question.labels[..question.labels.len() - suffix];
        let offset: usize = skipped.iter().map(|label| 1 + label.len()).sum();
        match may_point {
            true => self.numbers(&[0xc000 | (HEADER + offset) as u16]),
            false => self.bytes.extend(&question.bytes[offset..question.bytes.len() - 4]),
        }
    }
}

impl Content {
    pub fn kind(&self) -> u16 {
        match self {
            Content::Address(IpAddr::V4(_)) => A,
            Content::Address(IpAddr::V6(_)) => AAAA,
            Content::Alias(_) => CNAME,
            Content::Server(_) => NS,
            Content::Authority(_) => SOA,
            Content::Service { .. } => SRV,
        }
    }
}
