//! The protocol of MIT's `kadmin`: ONC RPC over TCP, encrypted by RPCSEC_GSS.
//!
//! A connection begins with a ticket for `kadmin/admin`, and then has one call at a time. Each call
//! is a [`Transaction`] that reads its author again, so a removed or disabled administrator loses
//! its rights at once. The key of the connection is new, so no call can be replayed.

mod calls;
mod glob;
mod procedures;
mod rpcsec;
mod wire;

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::net::IpAddr;

use bytes::Bytes;
use gss::keytab::Entry;
use gss::{Acceptor, Refusal, code};
use onc::message::{AuthError, Refusal as RpcRefusal};
use replica::Operation;

use super::transaction::{Progress, Transaction};
use super::{Input, Kdc, Step, authorization, get, out_of_order, principals, unknown_service};
use crate::audit::Event;
use crate::crypto::Entropy;
use crate::database::{Command, Identity, Outcome, Query, Reply};
use crate::fault::{Fault, Reason};
use crate::password_policy::PasswordPolicy;
use crate::principal::{ADMIN_SERVICE, Principal};
use calls::Call;
use procedures::{Listing, Output};
use rpcsec::{Channel, Header, Message};

/// One connection. [`Step::Ignore`] ends it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Connection {
    session: Option<Session>,
    pending: Pending,
    event: Event,
    now: i64,
    entropy: Entropy,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Session {
    channel: Channel,
    client: Identity,
    /// The end of the ticket. Afterwards the client must still have the key of its login.
    end: i64,
}

/// The message that waits for an input.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Pending {
    Nothing,
    /// The node reads the keys for this token.
    Login(u32, Bytes),
    Call(Box<Running>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Running {
    header: Header,
    version: u32,
    call: Call,
    transaction: Transaction,
    /// The result, which holds once the write has taken effect, or the listing so far.
    output: Output,
}

impl Connection {
    /// Returns a new connection of a client with this address.
    pub fn new(address: IpAddr, entropy: Entropy) -> Connection {
        let event = Event::new(address);
        Connection { session: None, pending: Pending::Nothing, event, now: 0, entropy }
    }

    /// Returns whether the client has proved itself.
    pub fn has_client(&self) -> bool {
        self.session.is_some()
    }

    /// Returns the entry of the audit log for the latest message, if it gets one.
    pub fn event(&self) -> Option<&Event> {
        Some(&self.event).filter(|event| !event.action.is_empty())
    }

    /// Begins with a message that has arrived at a time in seconds since 1970.
    pub fn begin(&mut self, kdc: &Kdc, message: Bytes, now: i64) -> Step {
        self.now = now;
        self.event = Event::new(self.event.address);
        match rpcsec::read(message, self.session.as_mut().map(|it| &mut it.channel)) {
            Message::Garbage => Step::Ignore,
            Message::Refused(xid, why) => Step::Respond(rpcsec::refuse(xid, why)),
            Message::Login(xid, token) => {
                self.event.action = "kadmin";
                self.pending = Pending::Login(xid, token);
                get([ADMIN_SERVICE.into()])
            }
            Message::End(header) => match self.session.take() {
                Some(mut session) => Step::Respond(session.channel.reply(&header, &[])),
                None => Step::Ignore,
            },
            Message::Call(header, arguments) => self.begin_call(kdc, header, arguments),
        }
    }

    /// Continues with what the last step has asked for.
    pub fn advance(&mut self, kdc: &Kdc, input: Input) -> Step {
        match core::mem::replace(&mut self.pending, Pending::Nothing) {
            Pending::Nothing => Step::Ignore,
            Pending::Login(xid, token) => {
                Step::Respond(self.log_in(kdc, xid, &token, input).unwrap_or_else(|refusal| {
                    self.event.refusal = Some(refusal.text);
                    rpcsec::refuse(xid, RpcRefusal::Auth(AuthError::RejectedCredential))
                }))
            }
            Pending::Call(mut running) => {
                let Some(session) = &mut self.session else { return Step::Ignore };
                let result = match running.advance(kdc, session, self.now, input) {
                    Ok(Some(step)) => {
                        self.pending = Pending::Call(running);
                        return step;
                    }
                    Ok(None) => wire::success(running.version, running.output),
                    Err(fault) => {
                        let result = wire::failure(running.version, &running.call, &fault);
                        self.event.refusal = Some(fault.text);
                        result
                    }
                };
                Step::Respond(session.channel.reply(&running.header, &result))
            }
        }
    }

    fn log_in(&mut self, kdc: &Kdc, xid: u32, token: &[u8], it: Input) -> Result<Vec<u8>, Refusal> {
        let [service] = match it {
            Input::Reply(reply) => principals(reply)?,
            Input::Unavailable(why) => return Err(Refusal::new(code::SVC_UNAVAILABLE, why)),
            Input::Keys(_) => return Err(out_of_order()),
        };
        let record = kdc.record(ADMIN_SERVICE, &service.ok_or_else(unknown_service)?);
        let record = record.map_err(|fault| Refusal::new(code::GENERIC, fault.text))?;
        let version = record.principal.version;
        let entry =
            |key| Entry { realm: kdc.realm.clone(), name: ADMIN_SERVICE.into(), version, key };
        let keys = record.keys.into_iter().chain(record.previous_keys).map(entry).collect();
        let login = Acceptor::new(keys, 0).accept(token, self.now, &mut self.entropy)?;
        // Only with a reply does the connection get a key of its own.
        let text = "the client must ask for mutual authentication";
        gss::require(!login.reply.is_empty(), code::POLICY, text)?;
        let client = authorization::identity(&login.ticket);
        self.event.client = Some(kdc.full_name(&client.name));
        let (channel, response) = Channel::open(xid, login.context, &login.reply);
        self.session = Some(Session { channel, client, end: login.ticket.end.0 });
        Ok(response)
    }

    fn begin_call(&mut self, kdc: &Kdc, header: Header, arguments: Bytes) -> Step {
        let Some(session) = &mut self.session else { return Step::Ignore };
        if header.procedure == calls::NULL {
            return Step::Respond(session.channel.reply(&header, &[]));
        }
        let (version, call) = match Call::decode(&kdc.realm, header.procedure, arguments) {
            Ok(decoded) => decoded,
            Err(why) => return Step::Respond(rpcsec::refuse(header.xid, why)),
        };
        self.event.client = Some(kdc.full_name(&session.client.name));
        call.describe(kdc, &mut self.event);
        let entropy = Entropy::new(self.entropy.bytes());
        let transaction = Transaction::new(session.client.clone(), call.subject(), entropy);
        let step = transaction.read();
        let running = Running { header, version, call, transaction, output: Output::Nothing };
        self.pending = Pending::Call(Box::new(running));
        step
    }
}

impl Running {
    /// Returns the next step, or `None` once the output is the result.
    fn advance(
        &mut self,
        kdc: &Kdc,
        session: &Session,
        now: i64,
        input: Input,
    ) -> Result<Option<Step>, Fault> {
        let list = |after: String| Some(Step::Execute(Operation::Read(Query::List(after))));
        match input {
            Input::Unavailable(why) => Err(Fault::new(Reason::Unavailable, why)),
            Input::Reply(Reply::Outcome(outcome, _)) => match outcome {
                Outcome::Done => Ok(None),
                Outcome::Conflict => Ok(Some(self.transaction.read())),
                other => Err(Fault::of_outcome(other, self.call.subject())),
            },
            Input::Reply(Reply::Page(page)) => Ok(self.take_page(kdc, page).and_then(list)),
            input => {
                let progress = self.transaction.run(kdc, now, input, |view| {
                    let has_key = view.author.principal.version == session.client.version;
                    if now >= session.end && !has_key {
                        return Err(Fault::outdated().into());
                    }
                    procedures::execute(view, self.version, &self.call)
                });
                let (output, write) = match progress? {
                    Progress::Step(step) => return Ok(Some(step)),
                    Progress::Done(output, write) => (output, write),
                };
                self.output = output;
                Ok(match &self.output {
                    Output::Names(listing) => list(listing.first()),
                    _ if write.updates.is_empty() => None,
                    _ => Some(Step::Execute(Operation::Update(Command::Write(write)))),
                })
            }
        }
    }

    /// Adds a page to the listing. Returns its last name, unless the listing is complete.
    fn take_page(&mut self, kdc: &Kdc, page: Vec<(String, Principal)>) -> Option<String> {
        let Output::Names(Listing { of_policies, pattern, names }) = &mut self.output else {
            return None;
        };
        for (name, _) in &page {
            let name = match PasswordPolicy::name_in(name) {
                Some(policy) if *of_policies => policy.into(),
                None if !*of_policies => kdc.full_name(name),
                // The policies are adjacent.
                None => return None,
                Some(_) => continue,
            };
            if glob::matches(pattern, &name) {
                names.push(name);
            }
        }
        page.into_iter().last().map(|(name, _)| name)
    }
}
