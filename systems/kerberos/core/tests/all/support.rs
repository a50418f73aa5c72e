//! A realm in memory with a clock, and clients of it.

use std::collections::BTreeMap;

use bytes::Bytes;
use kerberos::account::Modification;
use kerberos::admin::{NewKeys, Request, Response};
use kerberos::client::{Client, Credential, TicketRequest};
use kerberos::envelope::ADMINISTER;
use kerberos::kdc::Policy;
use kerberos::lab::realm::{self, Centre, TICKETS, after, arrival};
use kerberos::messages::{Flags, RequestBody};
use kerberos::principal::{ADMIN_SERVICE, Rights};

pub struct Site {
    pub centre: Centre,
    /// The seconds since the start.
    pub time: i64,
    /// The seconds by which the clocks of the node and its clients are ahead.
    pub skew: i64,
    clients: BTreeMap<String, Client>,
}

/// A credential, or the code of the error.
pub type Fetched = Result<Credential, i64>;

pub fn options(bits: u32) -> impl FnOnce(&mut RequestBody) {
    move |body| body.options = Flags(bits)
}

impl Site {
    pub fn new() -> Site {
        Site {
            centre: Centre::new(Policy::USUAL, None),
            time: 0,
            skew: 0,
            clients: BTreeMap::new(),
        }
    }

    pub fn client(&mut self, name: &str) -> &mut Client {
        self.clients.entry(name.into()).or_insert_with(|| realm::client(name))
    }

    pub fn send(&mut self, request: &[u8]) -> Vec<u8> {
        self.centre.log_time = self.centre.log_time.max(1000 * self.time.max(0) as u64);
        self.centre.serve(request, arrival(self.time + self.skew)).unwrap()
    }

    pub fn fetch(&mut self, request: &TicketRequest) -> Fetched {
        request.finish(&self.send(&request.bytes), None).map_err(|refusal| refusal.code)
    }

    /// Returns a login that has not been sent.
    pub fn attempt(&mut self, name: &str, password: &str, service: &str) -> TicketRequest {
        let (now, client) = (after(self.time + self.skew), self.client(name));
        let body = client.body(service);
        client.log_in(&body, realm::key(password), now)
    }

    pub fn log_in(&mut self, name: &str, password: &str, service: &str) -> Fetched {
        let request = self.attempt(name, password, service);
        self.fetch(&request)
    }

    /// Logs Alice in, with a changed request.
    pub fn log_in_with(&mut self, change: impl FnOnce(&mut RequestBody)) -> Fetched {
        let (now, client) = (after(self.time + self.skew), self.client("alice"));
        let mut body = client.body(TICKETS);
        change(&mut body);
        let request = client.log_in(&body, realm::key("alice"), now);
        self.fetch(&request)
    }

    /// Presents a ticket of Alice to the ticket-granting service.
    pub fn ask(
        &mut self,
        service: &str,
        with: &Credential,
        change: impl FnOnce(&mut RequestBody),
    ) -> Fetched {
        let (now, client) = (after(self.time + self.skew), self.client("alice"));
        let mut body = client.body(service);
        change(&mut body);
        let request = client.ask(&body, with, now);
        self.fetch(&request)
    }

    /// Returns the result of a call, and its payload.
    pub fn call(&mut self, name: &str, with: &Credential, version: u16, it: &[u8]) -> (u8, Bytes) {
        let now = after(self.time + self.skew);
        let call = self.client(name).call(version, it.to_vec().into(), with, now);
        call.finish(&self.send(&call.bytes)).unwrap()
    }

    /// Adds a principal whose key is that of its name, and counts as random.
    pub fn add(&mut self, name: &str) {
        let keys = NewKeys { keys: vec![realm::key(name)], has_password: false };
        self.administer(Request::Add(name.into(), keys, Rights::default())).unwrap();
    }

    pub fn modify(&mut self, name: &str, set: impl FnOnce(&mut Modification)) {
        let mut change = Modification::default();
        set(&mut change);
        self.administer(Request::Modify(name.into(), change)).unwrap();
    }

    /// Makes a request as the administrator Bob.
    pub fn administer(&mut self, request: Request) -> Result<Response, String> {
        let ticket = self.log_in("bob", "bob", ADMIN_SERVICE).unwrap();
        match self.call("bob", &ticket, ADMINISTER, &kerberos::pack(&request)) {
            (0, payload) => Ok(Response::decode(&payload).unwrap()),
            (_, text) => Err(String::from_utf8_lossy(&text).into()),
        }
    }
}
