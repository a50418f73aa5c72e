//! The key distribution centre of one node: from the bytes of a request to those of its response.
//!
//! An [`Exchange`] asks for one thing at a time: an operation of the replicated database, or the
//! keys of a password. Every decision rests on a linearizable read or on a command, so a node that
//! is cut off issues nothing. A login reads the node's own replica, and its command confirms that.
//!
//! A node draws no random numbers. It derives each session key from the master key, the request and
//! the keys involved. A retransmission thus gets the same response again, and none is stored.

mod administration;
mod authorization;
mod checksums;
mod delegation;
mod edits;
mod fast;
mod grant;
mod issue;
pub mod kadmin;
mod login;
mod management;
mod pages;
mod records;
mod rotation;
mod source;
mod standing;
mod terms;
mod transaction;
mod trust;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use bytes::Bytes;
use gss::der::APPLICATION;
use gss::{Refusal, code, require};
use replica::Operation;

use crate::acceptor::Acceptor;
use crate::acl::Acl;
use crate::audit::Event;
use crate::crypto::{Entropy, Key, KeyKind, digest};
use crate::database::{Command, Lockout, Query, Reply};
use crate::messages::{
    Constant, Der, ErrorMessage, KdcRequest, Name, RequestBody, Time, flag, tag,
};
use crate::principal::{self, Principal};
use crate::{MasterKey, Mutant, Now, envelope};
use fast::Armor;
use grant::Grant;
use login::Login;
use management::Management;
pub use pages::BackupSource;
pub use rotation::Rotation;
use source::Source;
pub use trust::TrustPath;

/// The maximum size of a request in bytes. One of MIT's has about 1,200, and a page of a backup at
/// most 22 KiB. An [`envelope`] of this size cannot begin with the tag of another request.
pub const MAX_REQUEST: usize = 24 << 10;

/// The settings of a node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Policy {
    /// The longest life of a ticket in seconds.
    pub max_life: u32,
    /// The seconds for which a ticket can be renewed at most. With 0, none can.
    pub max_renewable_life: u32,
    /// When wrong passwords lock a principal.
    pub lockout: Lockout,
    /// The maximum size of a response over UDP in bytes. A larger one sends the client to TCP.
    pub max_datagram: u16,
}

/// The key distribution centre of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Kdc {
    realm: String,
    ticket_service: String,
    /// Its master key, and the next one if it has two.
    masters: Vec<MasterKey>,
    sessions: Entropy,
    policy: Policy,
    acl: Acl,
    other_acls: Vec<Acl>,
    /// The words that no policy allows as a password, in lower case.
    dictionary: BTreeSet<String>,
    trust_paths: Vec<TrustPath>,
    mutant: Option<Mutant>,
    /// The ticket-granting service as it was last read. It only predicts whom a ticket names, so
    /// that one read is enough.
    last_ticket_service: Option<Principal>,
    /// When the latest requests for service tickets first arrived, in two generations.
    arrivals: [BTreeMap<u64, i64>; 2],
}

/// When and how a request has arrived.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Arrival {
    /// The time of day.
    pub now: Now,
    /// The address of the client.
    pub client: IpAddr,
    /// The address of this node.
    pub server: IpAddr,
    /// Whether it has come over UDP.
    pub is_datagram: bool,
}

/// A request in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Exchange {
    request: Request,
    stage: Stage,
}

/// What an exchange needs next.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Step {
    /// It ends with this response.
    Respond(Vec<u8>),
    /// It ends without one. Two servers that answered garbage could answer each other forever.
    Ignore,
    /// It needs [`Input::Reply`].
    Execute(Operation<Command, Query>),
    /// It needs [`Input::Keys`]. They take so long that other requests should not wait for them.
    Derive(Derivation),
}

/// What an exchange gets.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Input {
    /// The reply of the database.
    Reply(Reply),
    /// The result of a derivation.
    Keys(Vec<Key>),
    /// The reason why there is neither. A command may still take effect.
    Unavailable(String),
}

/// The keys of a password, before they are computed.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Derivation {
    /// The password.
    pub password: Bytes,
    /// The [salt](principal::salt).
    pub salt: String,
    /// The types of the keys.
    pub kinds: Vec<KeyKind>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Request {
    bytes: Bytes,
    digest: [u8; 32],
    arrival: Arrival,
    /// It is there once the node has opened a request of FAST.
    armor: Option<Armor>,
    event: Event,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
#[allow(clippy::large_enum_variant, reason = "Almost every exchange has a large stage.")]
enum Stage {
    Unread,
    Login(Login),
    Grant(Grant),
    Management(Management),
}

impl Policy {
    /// A day, a week, ten guesses in five minutes, and what one Ethernet frame holds.
    pub const USUAL: Policy = Policy {
        max_life: 86_400,
        max_renewable_life: 7 * 86_400,
        // MIT's clients send a wrong password again to the `primary_kdc`. The ciphertexts differ,
        // so no KDC can tell that from a second guess. This allows five typos even then.
        lockout: Lockout { failures: 10, seconds: 300 },
        max_datagram: 1400,
    };
}

impl Derivation {
    /// Computes the keys.
    pub fn run(&self) -> Vec<Key> {
        let derive = |&kind| Key::from_password(kind, &self.password, self.salt.as_bytes());
        self.kinds.iter().map(derive).collect()
    }
}

impl Exchange {
    /// Returns the entry of the audit log for an exchange that has ended, if it gets one.
    pub fn event(&self) -> Option<&Event> {
        Some(&self.request.event).filter(|event| !event.action.is_empty())
    }
}

impl Kdc {
    /// Returns the centre of a realm.
    pub fn new(realm: &str, master: MasterKey, policy: Policy, mutant: Option<Mutant>) -> Kdc {
        Kdc {
            realm: realm.into(),
            ticket_service: principal::ticket_service(realm),
            sessions: master.sessions(),
            masters: Vec::from([master]),
            policy,
            acl: Acl::default(),
            other_acls: Vec::new(),
            dictionary: BTreeSet::new(),
            trust_paths: Vec::new(),
            mutant,
            last_ticket_service: None,
            arrivals: Default::default(),
        }
    }

    /// Adds the master key to which a [`Rotation`] changes. The node reads the records of both.
    pub fn set_next_master_key(&mut self, next: MasterKey) {
        self.masters.truncate(1);
        self.masters.push(next);
    }

    /// Replaces the permissions of those principals that are not administrators of everything.
    pub fn set_acl(&mut self, acl: Acl) {
        self.acl = acl;
    }

    /// Replaces the ACLs of the other nodes. A permission holds only if each of them grants it too,
    /// with no restrictions or the same ones.
    pub fn set_other_acls(&mut self, acls: Vec<Acl>) {
        self.other_acls = acls;
    }

    /// Replaces the words that a principal with a policy cannot have as its password.
    pub fn set_dictionary<'a>(&mut self, words: impl IntoIterator<Item = &'a str>) {
        self.dictionary = words.into_iter().map(str::to_lowercase).collect();
    }

    /// Replaces the ways by which the clients of other realms may come.
    pub fn set_trust_paths(&mut self, paths: Vec<TrustPath>) {
        self.trust_paths = paths;
    }

    /// Begins the exchange for a request of any kind.
    pub fn begin(&mut self, bytes: Bytes, arrival: Arrival) -> (Exchange, Step) {
        let event = Event::new(arrival.client);
        let request = Request { digest: digest(&bytes), bytes, arrival, armor: None, event };
        let mut exchange = Exchange { request, stage: Stage::Unread };
        let step = self.read(&mut exchange, Source::REPLICA);
        let step = self.conclude(&mut exchange, step);
        (exchange, step)
    }

    /// Continues an exchange with what its last step has asked for.
    pub fn advance(&mut self, exchange: &mut Exchange, input: Input) -> Step {
        self.advance_with(exchange, input, &mut BackupSource::default())
    }

    /// Continues an exchange on a connection, which keeps `backup` between its requests.
    pub fn advance_with(
        &mut self,
        exchange: &mut Exchange,
        input: Input,
        backup: &mut BackupSource,
    ) -> Step {
        let Exchange { request, stage } = exchange;
        let step = match (stage, input) {
            // `kpasswd` tries the next node only after silence. Nothing has changed yet.
            (Stage::Management(management), Input::Unavailable(why))
                if management.is_unopened_password_change(request) =>
            {
                request.event.refusal = Some(why);
                Ok(Step::Ignore)
            }
            (_, Input::Unavailable(why)) => {
                Err(Refusal::new(code::SVC_UNAVAILABLE, format!("{why}: try another node")))
            }
            (Stage::Login(login), Input::Reply(reply)) => {
                let step = login.advance(self, request, reply);
                if login.is_tentative() && !matches!(step, Ok(Step::Execute(_))) {
                    // The replica may lag, so the login begins again.
                    request.armor = None;
                    self.read(exchange, Source::Majority)
                } else {
                    step
                }
            }
            (Stage::Grant(grant), Input::Reply(reply)) => grant.advance(self, request, reply),
            (Stage::Management(management), input) => {
                management.advance(self, request, input, backup)
            }
            _ => Err(out_of_order()),
        };
        self.conclude(exchange, step)
    }

    /// Decodes a request, and returns its first step. A login reads its records from `source`.
    fn read(&mut self, exchange: &mut Exchange, source: Source) -> Result<Step, Refusal> {
        let Exchange { request, stage } = exchange;
        let Request { bytes, arrival, .. } = &*request;
        let is_kind = |&number: &u8| bytes.first() == Some(&(APPLICATION | number));
        let Some(kind) = [tag::AS_REQ, tag::TGS_REQ].into_iter().find(is_kind) else {
            return match envelope::split(bytes).filter(|(_, first, _)| !first.is_empty()) {
                Some(_) => Management::begin(stage, request),
                None if arrival.is_datagram => Ok(Step::Ignore),
                None => Err(Refusal::new(code::GENERIC, "this is no request of Kerberos 5")),
            };
        };
        require(bytes.len() <= MAX_REQUEST, code::FIELD_TOOLONG, TOO_LONG)?;
        let message = KdcRequest::decode_as(kind, bytes).filter(|it| it.kind == i64::from(kind));
        let body = message.as_ref().and_then(|message| RequestBody::decode(&message.body.0));
        let (message, body) = match message.zip(body) {
            Some(decoded) => decoded,
            // The error would be larger than the datagram, whose sender may be forged.
            None if arrival.is_datagram => return Ok(Step::Ignore),
            None => return Err(Refusal::malformed("the request")),
        };
        require(message.version == 5, code::BAD_PVNO, "only Kerberos 5 is supported")?;
        self.check_realm(&body)?;
        if kind == tag::AS_REQ {
            request.event.action = "login";
            let mut login = Login::new(self, message, body, source)?;
            let step = login.read(self, request);
            *stage = Stage::Login(login);
            return step;
        }
        request.event.action = if body.options.has(flag::RENEW) { "renew" } else { "ticket" };
        request.event.subject = body.service.as_ref().map(|it| display_name(it, &self.realm));
        let grant = Grant::new(self, message, body)?;
        let step = grant.read(self);
        *stage = Stage::Grant(grant);
        Ok(step)
    }

    /// Turns a refusal into an error message, and keeps a large response out of a datagram.
    fn conclude(&self, exchange: &mut Exchange, step: Result<Step, Refusal>) -> Step {
        let Exchange { request, stage } = exchange;
        let arrival = request.arrival;
        if let Err(refusal) = &step {
            request.event.refusal = Some(refusal.text.clone());
            // Every login begins with this error.
            if refusal.code == code::PREAUTH_REQUIRED {
                request.event.action = "";
            }
        }
        let error = |refusal, body| error_message(&self.realm, refusal, arrival.now, body);
        let response = match (step, &*stage) {
            (Ok(Step::Respond(response)), _) => response,
            (Ok(step), _) => return step,
            (Err(refusal), Stage::Unread) => error(refusal, None),
            (Err(refusal), Stage::Login(Login { body, .. }) | Stage::Grant(Grant { body, .. })) => {
                let mut message = new_error(&self.realm, refusal, arrival.now, Some(body));
                if let Some(armor) = &request.armor {
                    let mut entropy = self.sessions.child(&[&request.digest, &message.encode()]);
                    armor.wrap_error(&mut message, &mut entropy);
                }
                message.encode()
            }
            (Err(refusal), Stage::Management(_)) => {
                let error = error(management::with_result(refusal), None);
                envelope::join(envelope::CHANGE_PASSWORD, &[], &error)
            }
        };
        if arrival.is_datagram && response.len() > self.policy.max_datagram.into() {
            return Step::Respond(error(Refusal::new(code::RESPONSE_TOO_BIG, "use TCP"), None));
        }
        Step::Respond(response)
    }

    fn check_realm(&self, body: &RequestBody) -> Result<(), Refusal> {
        if body.realm == self.realm {
            return Ok(());
        }
        Err(Refusal::new(
            code::WRONG_REALM,
            format!("this server has only the realm {}", self.realm),
        ))
    }

    fn acceptor(&self, request: &Request, usage: u32) -> Acceptor {
        let Arrival { now, client: sender, .. } = request.arrival;
        Acceptor { now: now.seconds, sender, usage, is_validating: false, mutant: self.mutant }
    }
}

/// The sentence for a request above [`MAX_REQUEST`].
pub const TOO_LONG: &str = "a request has at most 24 KiB";

/// Returns an encoded `KRB-ERROR`. It has the server's time, by which a client corrects its own.
pub fn error_message(realm: &str, why: Refusal, now: Now, body: Option<&RequestBody>) -> Vec<u8> {
    new_error(realm, why, now, body).encode()
}

fn new_error(realm: &str, why: Refusal, now: Now, body: Option<&RequestBody>) -> ErrorMessage {
    let client = body.and_then(|body| body.client.clone());
    let service = body.and_then(|body| body.service.clone());
    ErrorMessage {
        version: Constant,
        kind: Constant,
        client_time: None,
        client_microseconds: None,
        time: Time(now.seconds),
        microseconds: now.microseconds.into(),
        code: why.code,
        client_realm: client.as_ref().map(|_| realm.into()),
        client,
        realm: realm.into(),
        service: service.unwrap_or_else(|| Name::new(&principal::ticket_service(realm))),
        text: Some(why.text),
        details: why.details,
    }
}

fn get(names: impl Into<Vec<String>>) -> Step {
    Step::Execute(Operation::Read(Query::Get(names.into())))
}

/// Returns the records of a reply to [`get`].
fn principals<const N: usize>(reply: Reply) -> Result<[Option<Principal>; N], Refusal> {
    let Reply::Principals(all) = reply else { return Err(out_of_order()) };
    all.try_into().map_err(|_| out_of_order())
}

fn out_of_order() -> Refusal {
    Refusal::new(code::GENERIC, "the server has lost track of this request")
}

/// Returns a name from a message as the audit log has it.
fn display_name(name: &Name, realm: &str) -> String {
    format!("{}", gss::Principal::of(name, realm))
}

fn unknown_client() -> Refusal {
    Refusal::new(code::C_PRINCIPAL_UNKNOWN, "no client has this name")
}

fn unknown_service() -> Refusal {
    Refusal::new(code::S_PRINCIPAL_UNKNOWN, "no service has this name")
}
