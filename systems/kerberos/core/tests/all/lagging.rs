//! Logins at a node whose replica lags, and the operations that they take.

use kerberos::account::attribute::DISALLOW_ALL_TIX;
use kerberos::admin::{Request, Response};
use kerberos::client::{decode_reply, error};
use kerberos::code;
use kerberos::crypto::KeyKind;
use kerberos::database::{Command, Database, Realm};
use kerberos::kdc::{Input, Step};
use kerberos::lab::realm::{self, TICKETS, arrival};
use kerberos::messages::{Der, tag};
use replica::{Machine, Operation};

use crate::accounts::set_policy;
use crate::realms::armored_login;
use crate::support::Site;
use Cost::{Local, Logged, Read};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Cost {
    Local,
    Read,
    Logged,
}

/// Serves a login at a node with this replica. Returns the code of its error, and its operations.
fn serve(site: &mut Site, replica: &Database, request: &[u8]) -> (Option<i64>, Vec<Cost>) {
    let centre = &mut site.centre;
    let (mut exchange, mut step) = centre.kdc.begin(request.to_vec().into(), arrival(0));
    let mut costs = Vec::new();
    while let Step::Execute(operation) = step {
        let (cost, reply) = match operation {
            Operation::LocalRead(query) => (Local, replica.query(&query)),
            Operation::Read(query) => (Read, centre.database.query(&query)),
            Operation::Update(command) => (Logged, centre.database.apply(command, 0)),
        };
        costs.push(cost);
        step = centre.kdc.advance(&mut exchange, Input::Reply(reply));
    }
    let Step::Respond(response) = step else { panic!("A login gets a response.") };
    (decode_reply(&response).is_none().then(|| error(&response).code), costs)
}

fn log_in(site: &mut Site, replica: &Database, name: &str, password: &str) -> Option<i64> {
    let login = site.attempt(name, password, TICKETS);
    serve(site, replica, &login.bytes).0
}

fn set_key(site: &mut Site, name: &str, password: &str) {
    let password = password.as_bytes().to_vec().into();
    let request = Request::SetPassword(name.into(), password, vec![KeyKind::Aes128Sha1]);
    assert_ne!(site.administer(request).unwrap(), Response::NeedsPassword);
}

fn limit_guesses(site: &mut Site, failures: u32) {
    set_policy(site, [0, 0, 1, 1, 1, failures, 300, 300]);
}

/// A right guess that took fewer steps would overtake the wrong ones, and so evade their lock.
#[test]
fn right_and_wrong_passwords_take_the_same_steps_and_one_round() {
    for has_policy in [false, true] {
        let site = &mut Site::new();
        let mut costs = vec![Local, Logged];
        if has_policy {
            limit_guesses(site, 3);
            costs.insert(0, Local);
        }
        let replica = &site.centre.database.clone();
        for (password, refusal) in [("alice", None), ("guess", Some(code::PREAUTH_FAILED))] {
            let plain = site.attempt("alice", password, TICKETS).bytes;
            assert_eq!(serve(site, replica, &plain), (refusal, costs.clone()));
            let armored = armored_login(site, password).encode_as(tag::AS_REQ);
            assert_eq!(serve(site, replica, &armored), (refusal, [&[Local], &costs[..]].concat()));
        }
    }
}

#[test]
fn a_change_holds_at_once_at_a_node_that_lags() {
    type Change = fn(&mut Site);
    let cases: [(Change, i64); 5] = [
        (|site| set_key(site, "alice", "new"), code::PREAUTH_FAILED),
        (|site| _ = site.administer(Request::Remove("alice".into())), code::C_PRINCIPAL_UNKNOWN),
        (|site| _ = site.administer(Request::Remove("mallory".into())), code::S_PRINCIPAL_UNKNOWN),
        (
            |site| site.modify("alice", |it| it.added_attributes = DISALLOW_ALL_TIX),
            code::CLIENT_REVOKED,
        ),
        (
            |site| (0..10).for_each(|_| _ = site.log_in("alice", "guess", TICKETS)),
            code::CLIENT_REVOKED,
        ),
    ];
    for (index, (change, refusal)) in cases.into_iter().enumerate() {
        let site = &mut Site::new();
        let replica = &site.centre.database.clone();
        change(site);
        let login = site.attempt("alice", "alice", "mallory");
        assert_eq!(serve(site, replica, &login.bytes).0, Some(refusal), "case {index}");
    }
}

#[test]
fn a_node_that_lags_refuses_no_valid_login_and_counts_none_as_wrong() {
    let site = &mut Site::new();
    (0..10).for_each(|_| assert!(site.log_in("mallory", "guess", TICKETS).is_err()));
    limit_guesses(site, 1);
    let replica = &site.centre.database.clone();
    site.add("carol");
    site.administer(Request::Unlock("mallory".into())).unwrap();
    set_key(site, "alice", "new");
    let armored = armored_login(site, "new").encode_as(tag::AS_REQ);
    assert_eq!(serve(site, replica, &armored).0, None);
    for (name, password) in [("carol", "carol"), ("mallory", "mallory"), ("alice", "new")] {
        assert_eq!(log_in(site, replica, name, password), None, "{name}");
    }
}

#[test]
fn a_node_that_lags_counts_guesses_by_the_current_policy() {
    let site = &mut Site::new();
    let replica = &site.centre.database.clone();
    limit_guesses(site, 2);
    for refusal in [code::PREAUTH_FAILED, code::PREAUTH_FAILED, code::CLIENT_REVOKED] {
        assert_eq!(log_in(site, replica, "alice", "guess"), Some(refusal));
    }
}

#[test]
fn a_login_has_no_conditions_until_every_member_knows_them() {
    let site = &mut Site::new();
    let Command::Found(realm, principals) = realm::found() else { unreachable!() };
    site.centre.database = Database::default();
    site.centre.database.apply(Command::Found(Realm { format: 3, ..realm }, principals), 0);
    for costs in [vec![Local, Read, Logged], vec![Local, Logged]] {
        let replica = &site.centre.database.clone();
        let login = site.attempt("alice", "alice", TICKETS);
        assert_eq!(serve(site, replica, &login.bytes), (None, costs));
        site.centre.database.apply(Command::UpgradeTo(4), 0);
    }
}
