//! The authentication service.

use kerberos::admin::Request;
use kerberos::client::{encode_request, error};
use kerberos::code;
use kerberos::kdc::{Arrival, Input, Kdc, Policy, Step};
use kerberos::lab::realm::{self, Centre, REALM, START, TICKETS, after, arrival};
use kerberos::messages::{
    Der, ErrorMessage, KdcRequest, KeyRecipe, Name, Preauthentication, RequestBody, Time, flag,
    padata, tag,
};

use crate::support::{Site, options};

#[test]
fn the_first_answer_asks_for_preauthentication_and_has_the_salt() {
    let mut site = Site::new();
    let body = site.client("alice").body(TICKETS);
    let refusal = error(&site.send(&encode_request(tag::AS_REQ, Vec::new(), &body)));
    assert_eq!(refusal.code, code::PREAUTH_REQUIRED);
    let methods = Vec::<Preauthentication>::decode(&refusal.details.unwrap()).unwrap();
    assert!(Preauthentication::find(Some(&methods), padata::ENC_TIMESTAMP).is_some());
    let recipes = Preauthentication::find(Some(&methods), padata::ETYPE_INFO2).unwrap();
    let expected = KeyRecipe { kind: 17, salt: Some("LABalice".into()) };
    assert_eq!(Vec::<KeyRecipe>::decode(recipes).unwrap(), [expected]);
}

/// Go's `gokrb5` rejects a response that has the checksum of RFC 6806, 11 and does not offer FAST.
#[test]
fn a_login_gets_a_checksum_of_its_request_and_the_offer_of_fast() {
    let mut site = Site::new();
    let login = site.attempt("alice", "alice", TICKETS);
    let mut request = KdcRequest::decode_as(tag::AS_REQ, &login.bytes).unwrap();
    let offer = Preauthentication { kind: padata::REQ_ENC_PA_REP, value: "".into() };
    request.preauthentication.as_mut().unwrap().push(offer);
    let request = request.encode_as(tag::AS_REQ);
    let content = login.finish(&site.send(&request), None).unwrap().content;
    let checksum = realm::key("alice").checksum(56, &request);
    let fast = Preauthentication { kind: padata::FX_FAST, value: "".into() };
    assert!(content.flags.has(flag::ENC_PA_REP));
    let expected = vec![Preauthentication::new(padata::REQ_ENC_PA_REP, &checksum), fast];
    assert_eq!(content.preauthentication, Some(expected));
}

#[test]
fn a_request_that_cannot_be_obeyed_gets_its_own_error() {
    let mut site = Site::new();
    type Change = fn(&mut RequestBody);
    let cases: [(Change, i64); 9] = [
        (|body| body.key_kinds = vec![1, 3, 16, 23], code::ETYPE_NOSUPP),
        (|body| body.client = Some(Name::new("nobody")), code::C_PRINCIPAL_UNKNOWN),
        (|body| body.service = Some(Name::new("nothing")), code::S_PRINCIPAL_UNKNOWN),
        (
            |body| body.service.as_mut().unwrap().parts = vec![TICKETS.into()],
            code::S_PRINCIPAL_UNKNOWN,
        ),
        (|body| body.realm = "OTHER".into(), code::WRONG_REALM),
        (|body| body.until = Some(Time(START - 1)), code::NEVER_VALID),
        (|body| body.from = Some(Time(START + 3600)), code::CANNOT_POSTDATE),
        (|body| options(flag::RENEW)(body), code::BADOPTION),
        (|body| options(flag::ANONYMOUS)(body), code::BADOPTION),
    ];
    for (index, (change, code)) in cases.into_iter().enumerate() {
        assert_eq!(site.log_in_with(change).err(), Some(code), "case {index}");
    }
}

#[test]
fn a_wrong_clock_is_refused_with_the_time_of_the_server() {
    let mut site = Site::new();
    let [late, timely, early] = [(); 3].map(|()| site.attempt("alice", "alice", TICKETS));
    site.time = 301;
    let error = ErrorMessage::decode(&site.send(&late.bytes)).unwrap();
    assert_eq!((error.code, error.time), (code::SKEW, Time(START + 301)));
    site.time = 300;
    assert!(site.fetch(&timely).is_ok());
    site.time = -301;
    assert_eq!(site.fetch(&early).err(), Some(code::SKEW));
}

#[test]
fn a_retransmission_gets_the_same_bytes_at_any_node_and_a_replay_gets_an_error() {
    let mut site = Site::new();
    let login = site.attempt("alice", "alice", TICKETS);
    let first = site.send(&login.bytes);
    assert!(login.finish(&first, None).is_ok());
    (site.time, site.centre.kdc) = (7, Kdc::new(REALM, realm::master(), Policy::USUAL, None));
    assert_eq!(site.send(&login.bytes), first);
    let items = KdcRequest::decode_as(tag::AS_REQ, &login.bytes).unwrap().preauthentication;
    let replay = encode_request(tag::AS_REQ, items.unwrap(), &site.client("alice").body("bob"));
    assert_eq!(error(&site.send(&replay)).code, code::REPEAT);
    let other = site.log_in("alice", "alice", TICKETS).unwrap();
    assert_ne!(other.key, login.finish(&first, None).unwrap().key);
}

#[test]
fn ten_wrong_passwords_in_a_row_lock_a_principal_for_a_while() {
    let mut site = Site::new();
    let guess = |site: &mut Site, count| {
        for _ in 0..count {
            let attempt = site.attempt("alice", "guess", TICKETS);
            assert_eq!(site.fetch(&attempt).err(), Some(code::PREAUTH_FAILED));
            assert!(site.fetch(&attempt).is_err(), "the retransmission");
        }
    };
    guess(&mut site, 9);
    let overheard = site.attempt("alice", "alice", TICKETS);
    assert!(site.fetch(&overheard).is_ok());
    guess(&mut site, 9);
    assert!(site.fetch(&overheard).is_ok(), "a retransmission, which forgets no guess");
    guess(&mut site, 1);
    site.time = 299;
    assert_eq!(site.log_in("alice", "alice", TICKETS).err(), Some(code::CLIENT_REVOKED));
    site.time = 300;
    guess(&mut site, 10);
    assert_eq!(site.log_in("alice", "alice", TICKETS).err(), Some(code::CLIENT_REVOKED));
    site.administer(Request::Unlock("alice".into())).unwrap();
    assert!(site.log_in("alice", "alice", TICKETS).is_ok());
}

#[test]
fn a_right_password_that_was_read_before_the_lock_reveals_nothing() {
    let mut site = Site::new();
    let (alice, key) = (site.client("alice"), realm::key("alice"));
    let body = alice.body(TICKETS);
    // The error for its wrong time would tell a guesser that the password is right.
    let login = alice.log_in(&body, key, after(-1000));
    let Centre { kdc, database, .. } = &mut site.centre;
    let (mut exchange, Step::Execute(read)) = kdc.begin(login.bytes, arrival(0)) else { panic!() };
    let step = kdc.advance(&mut exchange, Input::Reply(realm::execute(database, read)));
    (0..10).for_each(|_| assert!(site.log_in("alice", "guess", TICKETS).is_err()));
    assert_eq!(error(&site.centre.finish(&mut exchange, step).unwrap()).code, code::CLIENT_REVOKED);
}

#[test]
fn nobody_can_lock_a_principal_with_random_keys() {
    let mut site = Site::new();
    for _ in 0..6 {
        assert_eq!(site.log_in(TICKETS, "guess", TICKETS).err(), Some(code::PREAUTH_FAILED));
    }
}

#[test]
fn a_large_response_sends_the_client_to_tcp_and_garbage_gets_no_datagram() {
    let mut site = Site::new();
    site.centre = Centre::new(Policy { max_datagram: 300, ..Policy::USUAL }, None);
    let (login, udp) =
        (site.attempt("alice", "alice", TICKETS), Arrival { is_datagram: true, ..arrival(0) });
    let response = site.centre.serve(&login.bytes, udp).unwrap();
    assert_eq!(error(&response).code, code::RESPONSE_TOO_BIG);
    assert!(site.fetch(&login).is_ok());
    for garbage in [&response[..], &[], &[0x6a], &login.bytes[..50]] {
        assert_eq!(site.centre.serve(garbage, udp), None);
        assert_eq!(error(&site.send(garbage)).code, code::GENERIC);
    }
}
