//! Passes any bytes to every parser, for the fuzzer and for a seeded test.

use std::sync::LazyLock;

use bytes::Bytes;

use super::kadmin::Kadmin;
use super::realm::{self, Centre, after, arrival};
use crate::acl::Acl;
use crate::client::{self, Credential};
use crate::envelope::{ADMINISTER, SET_PASSWORD};
use crate::extensions::{ArmoredRequest, Choice, FastRequest, ForUser};
use crate::kdc::Policy;
use crate::messages::{Authenticator, Der, ErrorMessage, RequestBody, TicketContent};
use crate::principal::{ADMIN_SERVICE, PASSWORD_SERVICE};
use crate::{backup, keytab, mit};

/// A realm, and an administrator's tickets for its three built-in services.
static REALM: LazyLock<(Centre, [Credential; 3])> = LazyLock::new(|| {
    let (mut centre, mut bob) = (Centre::new(Policy::USUAL, None), realm::client("bob"));
    let tickets = [realm::TICKETS, PASSWORD_SERVICE, ADMIN_SERVICE].map(|service| {
        let body = bob.body(service);
        let request = bob.log_in(&body, realm::key("bob"), after(0));
        let response = centre.serve(&request.bytes, arrival(0)).unwrap_or_default();
        request.finish(&response, None).expect("The administrator logs in.")
    });
    (centre, tickets)
});

/// Passes the bytes as a request, as a file, and as the content of authenticated requests.
///
/// # Panics
/// Panics if a parser does, or if a decoded value changes when it is encoded and decoded again.
pub fn decode(input: &[u8]) {
    let (mut centre, [tickets, passwords, admin]) = (REALM.0.clone(), &REALM.1);
    centre.serve(input, arrival(0));
    let _ = (keytab::decode(input), backup::decode(input), client::decode_reply(input));
    let _ = (TicketContent::decode(input), Authenticator::decode(input));
    let _ = (ErrorMessage::decode(input), client::decode_content(input));
    let _ = (Choice::<ArmoredRequest>::decode(input), FastRequest::decode(input));
    let text = String::from_utf8_lossy(input);
    let _ = (ForUser::decode(input), Acl::parse(&text));
    let stash = [&[17, 0, 16, 0, 0, 0], realm::key("stash").bytes()].concat();
    let _ = mit::import(&text, &mit::MasterSecret::Stash(stash));
    let mut kadmin = Kadmin::connect(&mut centre, "bob", admin, 0).expect("Bob has a ticket.");
    if let Some((procedure, arguments)) = input.split_first() {
        kadmin.call(&mut centre, (*procedure).into(), arguments);
    }
    kadmin.send(&mut centre, input);
    let mut bob = realm::client("bob");
    let mut requests = Vec::from(
        [(SET_PASSWORD, passwords), (ADMINISTER, admin)]
            .map(|it| bob.call(it.0, Bytes::copy_from_slice(input), it.1, after(0)).bytes),
    );
    if let Some(body) = RequestBody::decode(input) {
        let again = RequestBody::decode(&body.encode()).expect("An encoding is valid.");
        assert_eq!(again.encode(), body.encode());
        requests.push(bob.log_in(&body, realm::key("bob"), after(0)).bytes);
        requests.push(bob.ask(&body, tickets, after(0)).bytes);
    }
    requests.iter().for_each(|request| _ = centre.serve(request, arrival(0)));
}
