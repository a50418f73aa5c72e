//! The clients of one node, with the tickets that they have fetched there.

use bytes::Bytes;
use model::Named;

use super::interface::{
    Account, Action, DELAY, Holder, OTHER_REALM, PLAIN, Presented, RENEWABLE_LIFE, Secret, Ticket,
    Wish, time,
};
use crate::acceptor::open_ticket;
use crate::client::{Client, Credential, TicketRequest};
use crate::crypto::usage;
use crate::lab::realm::{self, START, TICKETS, after};
use crate::messages::flag::{
    CNAME_IN_ADDL_TKT, FORWARDABLE, INVALID, MAY_POSTDATE, POSTDATED, PRE_AUTHENT, RENEW,
    RENEWABLE, VALIDATE,
};
use crate::messages::{self, Constant, Der, Flags, Name, RequestBody, TicketContent, Time, Typed};

/// The tickets, oldest first.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub struct Clients(Vec<Held>);

/// A ticket with the request that has fetched it.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Held {
    id: u64,
    action: Action,
    ticket: Ticket,
    credential: Credential,
}

/// A request for a ticket to a service.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Attempt {
    pub request: TicketRequest,
    pub presented: Presented,
    pub action: Action,
    service: Account,
}

impl Clients {
    /// Returns the request for an action. Returns `None` if the action asks for no ticket, or must
    /// present one that no client of this node holds.
    pub fn begin(&self, id: u64, action: Action) -> Option<Attempt> {
        let now = after(time(id));
        let mut presented = Presented::default();
        let (service, request) = match action {
            Action::Login { service, secret, wish } => {
                let (mut alice, body) = prepare(id, Holder::Alice, service, wish);
                (service, alice.log_in(&body, secret.key(), now))
            }
            Action::ServiceLogin(secret) => {
                let (mut web, body) = prepare(id, Holder::Web, Account::Tickets, PLAIN);
                (Account::Tickets, web.log_in(&body, secret.key(), now))
            }
            Action::Visit { secret, wish } => (Account::Web, visit(id, secret, wish)),
            Action::Ask { age, wish } => {
                let held = self.choose(age, |it| it.grants_tickets_to(Holder::Alice))?;
                presented.own = Some(held.id);
                let (mut alice, body) = prepare(id, Holder::Alice, Account::Web, wish);
                (Account::Web, alice.ask(&body, &held.credential, now))
            }
            Action::Renew { age } => {
                let held = self.choose(age, |it| it.ticket.holder != Holder::Web)?;
                presented.own = Some(held.id);
                (held.ticket.service, held.exchange(id, RENEW))
            }
            Action::Validate { age } => {
                let held = self.choose(age, |it| it.credential.content.flags.has(POSTDATED))?;
                presented.own = Some(held.id);
                (held.ticket.service, held.exchange(id, VALIDATE))
            }
            Action::Delegate { age } => {
                let own = self.choose(0, |it| it.grants_tickets_to(Holder::Web))?;
                let evidence = self.choose(age, |it| it.ticket.service == Account::Web)?;
                presented = Presented { own: Some(own.id), evidence: Some(evidence.id) };
                let (mut web, mut body) = prepare(id, Holder::Web, Account::Db, PLAIN);
                body.options.0 |= CNAME_IN_ADDL_TKT;
                body.more_tickets = Some(vec![evidence.credential.ticket.clone()]);
                (Account::Db, web.ask(&body, &own.credential, now))
            }
            Action::Edit(_) | Action::Rotate => return None,
        };
        Some(Attempt { request, action, presented, service })
    }

    /// Keeps the ticket in a response, and returns it.
    pub fn finish(&mut self, id: u64, attempt: &Attempt, response: &[u8]) -> Option<Ticket> {
        let credential = attempt.request.finish(response, None).ok()?;
        let ticket = read(attempt.service, &credential);
        self.0.push(Held { id, action: attempt.action, ticket, credential });
        Some(ticket)
    }

    /// Returns the action that has fetched the newest ticket.
    pub fn newest(&self) -> Option<Action> {
        self.0.last().map(|it| it.action)
    }

    fn choose(&self, age: u8, suits: impl Fn(&Held) -> bool) -> Option<&Held> {
        self.0.iter().rev().filter(|it| suits(it)).take(usize::from(age) + 1).last()
    }
}

impl Held {
    fn grants_tickets_to(&self, holder: Holder) -> bool {
        self.ticket.service == Account::Tickets && self.ticket.holder == holder
    }

    /// Returns the request that renews or validates it.
    fn exchange(&self, id: u64, option: u32) -> TicketRequest {
        let (mut client, mut body) = prepare(id, self.ticket.holder, self.ticket.service, PLAIN);
        body.options = Flags(option);
        client.ask(&body, &self.credential, after(time(id)))
    }
}

/// Returns a client, and the body of its request for a new ticket.
fn prepare(id: u64, holder: Holder, service: Account, wish: Wish) -> (Client, RequestBody) {
    let mut client = realm::client(&holder.to_string());
    client.entropy = client.entropy.child(&[&id.to_be_bytes()]);
    let mut body = client.body(service.principal());
    body.options.0 = MAY_POSTDATE | FORWARDABLE;
    if wish.is_renewable {
        body.options.0 |= RENEWABLE;
    }
    if wish.is_postdated {
        body.options.0 |= POSTDATED;
        body.from = Some(Time(START + time(id) + DELAY));
    }
    if holder == Holder::Carol {
        client.realm = OTHER_REALM.into();
    }
    (client, body)
}

/// Returns Carol's request, with a ticket of her realm that restricts nothing.
fn visit(id: u64, shared: Secret, wish: Wish) -> TicketRequest {
    let (mut carol, body) = prepare(id, Holder::Carol, Account::Web, wish);
    let now = after(time(id));
    let end = Time(now.seconds + DELAY + RENEWABLE_LIFE);
    let key = carol.entropy.key(shared.key().kind());
    let content = TicketContent {
        flags: Flags(FORWARDABLE | MAY_POSTDATE | RENEWABLE | PRE_AUTHENT),
        key: key.to_wire(),
        realm: OTHER_REALM.into(),
        client: carol.name.clone(),
        transited: Typed { kind: 1, value: Bytes::new() },
        login_time: Time(now.seconds),
        start: None,
        end,
        renew_until: Some(end),
        addresses: None,
        authorization: None,
    };
    let ticket = messages::Ticket {
        version: Constant,
        realm: OTHER_REALM.into(),
        service: Name::new(TICKETS),
        content: shared.key().encrypt(usage::TICKET, &content.encode(), &mut carol.entropy),
    };
    carol.ask_with(&body, &ticket, key, now)
}

/// Opens a ticket as its service would.
fn read(service: Account, Credential { ticket, .. }: &Credential) -> Ticket {
    let open = |&secret: &Secret| Some((secret, open_ticket(ticket, &[secret.key()]).ok()?));
    let opened = Secret::ALL.iter().find_map(open);
    let (secret, content) = opened.expect("A ticket is in a key that the administrator has set.");
    Ticket {
        holder: Holder::from_name(&content.client.text()).expect("Only these ask for tickets."),
        service,
        key: (secret, ticket.content.key_version.unwrap_or(0)),
        start: content.start.unwrap_or(content.login_time).0 - START,
        end: content.end.0 - START,
        renew_until: content.renew_until.map(|time| time.0 - START),
        is_invalid: content.flags.has(INVALID),
    }
}
