//! The exhibit `kerberos`: Alice authenticates to Bob, and every message passes through Mallory.
//!
//! The messages are the bytes of the real protocol, with real ciphers. n0 is the [`Kdc`] that is
//! served, Alice is its [`Client`], and Bob is an [`Acceptor`] with the database's replay cache.
//! Mallory has an account of her own.
//!
//! [`Kdc`]: crate::kdc::Kdc

mod checks;
mod costs;
mod interface;
mod mallory;

use bytes::Bytes;
use model::{Never, NodeId, Out, Process};

use super::realm::{self, ADDRESS, Centre, TICKETS, after, arrival};
use crate::acceptor::{Acceptor, open_ticket};
use crate::client::{Client, Credential, Presentation, TicketRequest, decode_reply};
use crate::crypto::{digest, usage};
use crate::database::{Outcome, Recent};
use crate::messages::{ApRequest, Der, tag};
use crate::{Mutant, Now};
use interface::{Indication, MALLORY, Message, Request};
use mallory::Mallory;

/// A node of the exhibit.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Party {
    role: Role,
    /// The latest time that a message has brought.
    minute: i64,
    mutant: Option<Mutant>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
enum Role {
    Kdc(Box<Centre>),
    Alice(Box<Alice>),
    Bob(Recent),
    Mallory(Mallory),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Alice {
    client: Client,
    /// Her ticket-granting ticket, and then her ticket for Bob.
    credentials: Vec<Credential>,
    asked: Option<TicketRequest>,
    presented: Option<Presentation>,
    authenticators: u32,
}

impl Process for Party {
    type Request = Request;
    type Indication = Indication;
    type Message = Message;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, request: Request, out: &mut Out<Self>) {
        match &mut self.role {
            Role::Alice(alice) if request == Request::Connect => alice.proceed(self.minute, out),
            Role::Mallory(mallory) => mallory.attack(request, out),
            _ => {}
        }
    }

    fn message(&mut self, _: NodeId, Message { bytes, minute }: Message, out: &mut Out<Self>) {
        self.minute = self.minute.max(minute);
        let (minute, mutant) = (self.minute, self.mutant);
        match &mut self.role {
            Role::Kdc(centre) => {
                let response = centre.serve(&bytes, arrival(60 * minute)).unwrap_or_default();
                match decode_reply(&response) {
                    Some(reply) => {
                        let (client, service) = (reply.client.text(), reply.ticket.service.text());
                        let is_login = reply.kind == i64::from(tag::AS_REP);
                        out.indicate(Indication::Issued { client, service, is_login });
                        send(response, minute, out);
                    }
                    None => out.indicate(Indication::Refuses(crate::client::error(&response).text)),
                }
            }
            Role::Alice(alice) => alice.receive(&bytes, minute, mutant, out),
            Role::Bob(recent) => {
                if let Err(why) = accept(recent, &bytes, minute, mutant, out) {
                    out.indicate(Indication::Refuses(why));
                }
            }
            Role::Mallory(mallory) => mallory.overhear(bytes, out),
        }
    }
}

impl Alice {
    fn new() -> Alice {
        let (client, credentials) = (realm::client("alice"), Vec::new());
        Alice { client, credentials, asked: None, presented: None, authenticators: 0 }
    }

    /// Sends the next of her three requests.
    fn proceed(&mut self, minute: i64, out: &mut Out<Party>) {
        let (client, now) = (&mut self.client, after(60 * minute));
        let asked = match &self.credentials[..] {
            [] => {
                out.indicate(Indication::LogsIn);
                let body = client.body(TICKETS);
                client.log_in(&body, realm::key("alice"), now)
            }
            [granting] => {
                let body = client.body("bob");
                client.ask(&body, granting, now)
            }
            [.., Credential { ticket, key, .. }] => {
                self.authenticators += 1;
                let number = self.authenticators;
                let authenticator = client.authenticator(Now { microseconds: number, ..now });
                let presented = client.present(ticket, *key, usage::AUTHENTICATOR, authenticator);
                out.indicate(Indication::Presents { number: number.into(), minute });
                return send(self.presented.insert(presented).request.encode(), minute, out);
            }
        };
        send(self.asked.insert(asked).bytes.clone(), minute, out);
    }

    /// Takes the response that she waits for. Anybody can forge an error, so she ignores the rest.
    fn receive(&mut self, bytes: &[u8], minute: i64, mutant: Option<Mutant>, out: &mut Out<Party>) {
        if let Some(credential) = self.asked.as_ref().and_then(|it| it.finish(bytes, mutant).ok()) {
            self.credentials.push(credential);
            self.asked = None;
            self.proceed(minute, out);
        } else if let Some(presented) = self.presented.take_if(|it| it.finish(bytes).is_ok()) {
            out.indicate(Indication::Trusts { number: presented.authenticator.microseconds });
        }
    }
}

/// Does what Bob does with a request.
fn accept(
    recent: &mut Recent,
    bytes: &[u8],
    minute: i64,
    mutant: Option<Mutant>,
    out: &mut Out<Party>,
) -> Result<(), String> {
    let (request, now) = (ApRequest::decode(bytes).ok_or("no ticket")?, after(60 * minute).seconds);
    let usage = usage::AUTHENTICATOR;
    let acceptor = Acceptor { now, sender: ADDRESS, usage, is_validating: false, mutant };
    let ticket = open_ticket(&request.ticket, &[realm::key("bob")]);
    let accepted = ticket.and_then(|it| acceptor.accept(&request, it)).map_err(|it| it.text)?;
    let proof = accepted.proof(&request, &digest(bytes), now);
    if mutant != Some(Mutant::NoReplayCache) && recent.screen(&proof).is_some() {
        return Err("the authenticator has been used".into());
    }
    recent.remember(&proof, Outcome::Done);
    let (client, number) =
        (accepted.authenticator.client.text(), accepted.authenticator.microseconds);
    out.indicate(Indication::Accepts { client, number, minute });
    send(accepted.reply(None, &mut realm::entropy("bob").child(&[bytes])).encode(), minute, out);
    Ok(())
}

/// Sends a message to the network, which is Mallory. No node crashes, so none forgets it.
fn send(bytes: impl Into<Bytes>, minute: i64, out: &mut Out<Party>) {
    out.send(MALLORY, Message { bytes: bytes.into(), minute });
}
