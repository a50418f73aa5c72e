//! A served KDC, and Alice with the tickets that she has fetched there.

use std::collections::BTreeMap;

use model::{Named, Out};
use replica::Operation;

use super::chore::Chore;
use super::interface::{
    Account, Action, DELAY, Indication, LIFE, Message, RENEWABLE_LIFE, Secret, Ticket, Wish, time,
};
use super::{DATABASE, Mutant, Node};
use crate::acceptor::open_ticket;
use crate::client::{Client, Credential, TicketRequest};
use crate::database::{Change, Command, Lockout, Query, Reply};
use crate::kdc::{Exchange, Input, Kdc, Policy, Step};
use crate::lab::realm::{self, REALM, START, after, arrival};
use crate::messages::flag::{INVALID, MAY_POSTDATE, POSTDATED, RENEW, RENEWABLE, VALIDATE};
use crate::messages::{Flags, RequestBody, Time};
use crate::principal::Principal;

/// A node in front of the database. It counts no wrong passwords, so its requests change nothing.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Front {
    kdc: Kdc,
    open: BTreeMap<u64, Pending>,
    chores: BTreeMap<u64, Chore>,
    pub tickets: Vec<Held>,
    mutant: Option<Mutant>,
    /// The last record of a ticket's client that the node has read. Only a mutant keeps it.
    copy: Option<Principal>,
}

/// A ticket with the request that has fetched it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Held {
    id: u64,
    pub action: Action,
    service: Account,
    credential: Credential,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Pending {
    exchange: Exchange,
    request: TicketRequest,
    action: Action,
    service: Account,
    presented: Option<u64>,
}

impl Front {
    pub fn new(mutant: Option<Mutant>) -> Front {
        let policy = Policy {
            max_life: LIFE as u32,
            max_renewable_life: RENEWABLE_LIFE as u32,
            lockout: Lockout { failures: 0, ..Policy::USUAL.lockout },
            ..Policy::USUAL
        };
        let mut kdc = Kdc::new(REALM, realm::master(), policy, None);
        kdc.set_next_master_key(realm::next_master());
        Front {
            kdc,
            open: BTreeMap::new(),
            chores: BTreeMap::new(),
            tickets: Vec::new(),
            mutant,
            copy: None,
        }
    }

    pub fn fetch(&mut self, id: u64, action: Action, out: &mut Out<Node>) {
        if let Some((chore, first)) = Chore::begin(&mut self.kdc, id, action) {
            self.chores.insert(id, chore);
            return self.take_chore(id, first, out);
        }
        let now = after(time(id));
        let mut alice = realm::client("alice");
        alice.entropy = alice.entropy.child(&[&id.to_be_bytes()]);
        let held = self.choose(action);
        let (service, request) = match (action, held) {
            (Action::Login { service, secret, wish }, _) => {
                let body = new_body(&mut alice, service, wish, now.seconds);
                (service, alice.log_in(&body, secret.key(), now))
            }
            (Action::Edit(_) | Action::Rotate, _) | (_, None) => {
                return out.indicate(Indication::Skipped { id });
            }
            (Action::Ask { wish, .. }, Some(held)) => {
                let body = new_body(&mut alice, Account::Web, wish, now.seconds);
                (Account::Web, alice.ask(&body, &held.credential, now))
            }
            (Action::Renew { .. } | Action::Validate { .. }, Some(held)) => {
                let option = if matches!(action, Action::Renew { .. }) { RENEW } else { VALIDATE };
                let body =
                    RequestBody { options: Flags(option), ..alice.body(held.service.principal()) };
                (held.service, alice.ask(&body, &held.credential, now))
            }
        };
        let presented = held.map(|it| it.id);
        let (exchange, step) = self.kdc.begin(request.bytes.clone(), arrival(time(id)));
        self.open.insert(id, Pending { exchange, request, action, service, presented });
        self.take(id, step, out);
    }

    pub fn resume(&mut self, id: u64, mut reply: Reply, out: &mut Out<Node>) {
        if let Some(chore) = self.chores.get_mut(&id) {
            let next = chore.advance(&mut self.kdc, reply);
            return self.take_chore(id, next, out);
        }
        if self.mutant == Some(Mutant::IgnoresRemovals)
            && let Reply::Principals(all) = &mut reply
            && let [_, _, client] = &mut all[..]
        {
            self.copy = client.take().or(self.copy.take());
            client.clone_from(&self.copy);
        }
        let Some(pending) = self.open.get_mut(&id) else { return };
        let step = self.kdc.advance(&mut pending.exchange, Input::Reply(reply));
        self.take(id, step, out);
    }

    /// Returns the ticket that Alice presents.
    fn choose(&self, action: Action) -> Option<&Held> {
        let (age, suits): (u8, fn(&Held) -> bool) = match action {
            Action::Login { .. } | Action::Edit(_) | Action::Rotate => return None,
            Action::Ask { age, .. } => (age, |it| it.service == Account::Tickets),
            Action::Renew { age } => (age, |_| true),
            Action::Validate { age } => (age, |it| it.credential.content.flags.has(POSTDATED)),
        };
        self.tickets.iter().rev().filter(|it| suits(it)).take(usize::from(age) + 1).last()
    }

    fn take_chore(
        &mut self,
        id: u64,
        next: Option<Operation<Command, Query>>,
        out: &mut Out<Node>,
    ) {
        let Some(mut operation) = next else {
            self.chores.remove(&id);
            return out.indicate(Indication::Skipped { id });
        };
        if self.mutant == Some(Mutant::WritesBlindly)
            && let Operation::Update(command) = &mut operation
            && let Command::Write(write) | Command::Change(_, _, Change::Write(write)) = command
        {
            write.conditions.clear();
        }
        // No node crashes, and a chore may stop at any step anyway.
        out.send(DATABASE, Message::Execute(id, operation));
    }

    fn take(&mut self, id: u64, step: Step, out: &mut Out<Node>) {
        let response = match step {
            // No node crashes: `kerberos-members` covers that.
            Step::Execute(operation) => return out.send(DATABASE, Message::Execute(id, operation)),
            Step::Respond(response) => response,
            Step::Ignore | Step::Derive(_) => Vec::new(),
        };
        let Some(pending) = self.open.remove(&id) else { return };
        let Pending { request, action, service, presented, .. } = pending;
        let mut issued = None;
        if let Ok(credential) = request.finish(&response, None) {
            issued = Some(read(service, &credential));
            self.tickets.push(Held { id, action, service, credential });
        }
        out.indicate(Indication::Answered { id, presented, issued });
    }
}

/// Returns the body of a request for a new ticket.
fn new_body(alice: &mut Client, service: Account, wish: Wish, now: i64) -> RequestBody {
    let mut body = alice.body(service.principal());
    body.options.0 = MAY_POSTDATE;
    if wish.is_renewable {
        body.options.0 |= RENEWABLE;
    }
    if wish.is_postdated {
        body.options.0 |= POSTDATED;
        body.from = Some(Time(now + DELAY));
    }
    body
}

/// Opens a ticket as its service would.
fn read(service: Account, Credential { ticket, .. }: &Credential) -> Ticket {
    let open = |&secret: &Secret| Some((secret, open_ticket(ticket, &[secret.key()]).ok()?));
    let opened = Secret::ALL.iter().find_map(open);
    let (secret, content) = opened.expect("A ticket is in a key that the administrator has set.");
    Ticket {
        service,
        key: (secret, ticket.content.key_version.unwrap_or(0)),
        start: content.start.unwrap_or(content.login_time).0 - START,
        end: content.end.0 - START,
        renew_until: content.renew_until.map(|time| time.0 - START),
        is_invalid: content.flags.has(INVALID),
    }
}
