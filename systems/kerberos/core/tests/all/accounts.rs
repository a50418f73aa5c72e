//! Accounts, password policies, `kadmin`, and the change of the master key.

use kerberos::account::Modification;
use kerberos::account::attribute::{
    DISALLOW_ALL_TIX, DISALLOW_FORWARDABLE, DISALLOW_TGT_BASED, PWCHANGE_SERVICE, REQUIRES_PWCHANGE,
};
use kerberos::acl::Acl;
use kerberos::admin::{NewKeys, Request, Response};
use kerberos::code;
use kerberos::crypto::KeyKind;
use kerberos::database::{Command, Database, Query, Reply};
use kerberos::envelope::{CHANGE_PASSWORD, result};
use kerberos::kdc::{Kdc, Policy, Rotation};
use kerberos::lab::kadmin::{Kadmin, opaque};
use kerberos::lab::realm::{self, REALM, START, TICKETS, after, arrival};
use kerberos::messages::flag::{FORWARDABLE, RENEW, RENEWABLE};
use kerberos::principal::{ADMIN_SERVICE, PASSWORD_SERVICE, ROOT, Rights};
use replica::Machine;

use crate::support::{Site, options};

/// The procedures of `kadmin`, and the offsets of its errors.
const DELETE: u32 = 2;
const MODIFY: u32 = 3;
const GET: u32 = 5;
const SET_PASSWORD: u32 = 6;
const CREATE_POLICY: u32 = 8;
const LIST: u32 = 14;
const SET_STRING: u32 = 24;
const MAY_NOT_DELETE: u32 = 4;
const TOO_SHORT: u32 = 22;
const MAY_NOT_CHANGE: u32 = 45;
const OUTDATED: u32 = 46;

/// The bit that says that a call sets the policy of a principal.
const POLICY_MASK: u32 = 0x800;

fn text(text: &str) -> Vec<u8> {
    opaque(format!("{text}\0").as_bytes())
}

fn numbers(numbers: &[u32]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_be_bytes()).collect()
}

fn connect(site: &mut Site, name: &str) -> Kadmin {
    let ticket = site.log_in(name, name, ADMIN_SERVICE).unwrap();
    Kadmin::connect(&mut site.centre, name, &ticket, site.time).unwrap()
}

/// Returns the rest of the result, or the offset of the error.
fn call(site: &mut Site, with: &mut Kadmin, number: u32, it: &[Vec<u8>]) -> Result<Vec<u8>, u32> {
    let arguments = [numbers(&[0x1234_5703]), it.concat()].concat();
    let result = with.call(&mut site.centre, number, &arguments).unwrap();
    match u32::from_be_bytes(result[4..8].try_into().unwrap()) {
        0 => Ok(result[8..].to_vec()),
        code => Err(code - 43_787_520),
    }
}

/// Gives Alice a policy with these fields, in the order of `PasswordPolicy`.
pub fn set_policy(site: &mut Site, fields: [u32; 8]) {
    let bob = &mut connect(site, "bob");
    let policy = [text("users"), numbers(&fields[..5]), numbers(&[0]), numbers(&fields[5..])];
    call(site, bob, CREATE_POLICY, &[policy.concat(), numbers(&[0x77_c000])]).unwrap();
    site.modify("alice", |it| it.policy = Some("users".into()));
}

fn change_password(site: &mut Site, old: &str, new: &str) -> String {
    let ticket = site.log_in("alice", old, PASSWORD_SERVICE).unwrap();
    String::from_utf8(site.call("alice", &ticket, CHANGE_PASSWORD, new.as_bytes()).1.into())
        .unwrap()
}

#[test]
fn a_closed_account_gets_no_ticket_and_nobody_gets_one_for_it() {
    type Change = fn(&mut Modification);
    let cases: [(Change, [i64; 2]); 2] = [
        (
            |it| it.added_attributes = DISALLOW_ALL_TIX,
            [code::CLIENT_REVOKED, code::S_PRINCIPAL_UNKNOWN],
        ),
        (|it| it.expires = Some(START as u32), [code::NAME_EXP, code::SERVICE_EXP]),
    ];
    for (change, [of_client, of_service]) in cases {
        let mut site = Site::new();
        let tickets = site.log_in_with(|_| {}).unwrap();
        site.modify("mallory", change);
        assert_eq!(site.ask("mallory", &tickets, |_| {}).err(), Some(of_service));
        assert_eq!(site.log_in("alice", "alice", "mallory").err(), Some(of_service));
        site.modify("alice", change);
        assert_eq!(site.ask("bob", &tickets, |_| {}).err(), Some(of_client));
        assert_eq!(site.log_in_with(|_| {}).err(), Some(of_client));
        let mut closing = Modification::default();
        change(&mut closing);
        let why = site.administer(Request::Modify(ADMIN_SERVICE.into(), closing)).unwrap_err();
        assert!(why.contains("reserved"), "{why}");
    }
}

#[test]
fn an_account_narrows_its_tickets() {
    let mut site = Site::new();
    site.modify("alice", |it| {
        it.added_attributes = DISALLOW_FORWARDABLE;
        it.max_life = Some(100);
        it.max_renewable_life = Some(0);
    });
    site.modify("mallory", |it| it.added_attributes = DISALLOW_TGT_BASED);
    let tickets = site.log_in_with(options(FORWARDABLE | RENEWABLE)).unwrap();
    assert_eq!(tickets.content.end.0, START + 100);
    assert!(!tickets.content.flags.has(FORWARDABLE));
    // Java demands the flag, although it allows nothing here.
    assert!(tickets.content.flags.has(RENEWABLE));
    assert_eq!(site.ask(TICKETS, &tickets, options(RENEW)).err(), Some(code::TKT_EXPIRED));
    assert_eq!(site.ask("mallory", &tickets, |_| {}).err(), Some(code::POLICY));
}

#[test]
fn a_policy_judges_new_passwords_and_lets_them_expire() {
    let mut site = Site::new();
    site.centre.kdc.set_dictionary(["Winter-1"]);
    set_policy(&mut site, [10, 1000, 6, 2, 2, 0, 0, 0]);
    for (new, why) in [("ab1", "too short"), ("abcdefg", "needs 2 of"), ("winter-1", "dictionary")]
    {
        assert!(change_password(&mut site, "alice", new).contains(why), "{new}");
    }
    assert_eq!(change_password(&mut site, "alice", "first-1"), "");
    assert!(change_password(&mut site, "first-1", "second-2").contains("wait for 10 seconds"));
    site.modify("alice", |it| it.added_attributes = REQUIRES_PWCHANGE);
    assert_eq!(site.log_in("alice", "first-1", TICKETS).err(), Some(code::KEY_EXP));
    assert_eq!(change_password(&mut site, "first-1", "second-2"), "");
    site.time = 999;
    assert!(site.log_in("alice", "second-2", TICKETS).is_ok());
    site.time = 1000;
    assert_eq!(site.log_in("alice", "second-2", TICKETS).err(), Some(code::KEY_EXP));
    for old in ["first-1", "second-2"] {
        assert!(change_password(&mut site, "second-2", old).contains("used before"));
    }
    // A retransmission is no reuse.
    let ticket = site.log_in("alice", "second-2", PASSWORD_SERVICE).unwrap();
    let call = site.client("alice").call(CHANGE_PASSWORD, "third-3".into(), &ticket, after(1000));
    for _ in 0..2 {
        assert_eq!(call.finish(&site.send(&call.bytes)).unwrap().0, result::SUCCESS);
    }
    site.time = 1010;
    assert_eq!(change_password(&mut site, "third-3", "first-1"), "");
    let keys = NewKeys { keys: vec![realm::key("weak")], has_password: true };
    assert_eq!(
        site.administer(Request::SetKeys("alice".into(), keys)),
        Ok(Response::NeedsPassword)
    );
}

#[test]
fn the_current_password_counts_as_used_although_its_keys_count_as_random() {
    let mut site = Site::new();
    set_policy(&mut site, [0, 0, 1, 1, 1, 0, 0, 0]);
    let keys = NewKeys { keys: vec![realm::key("imported")], has_password: false };
    site.administer(Request::SetKeys("alice".into(), keys)).unwrap();
    assert!(change_password(&mut site, "imported", "imported").contains("used before"));
}

#[test]
fn a_misspelt_policy_does_not_revive_an_expired_password() {
    let mut site = Site::new();
    site.modify("alice", |it| it.password_expires = Some(START as u32));
    let bob = &mut connect(&mut site, "bob");
    let principal = [text("alice@LAB"), numbers(&[0, 0, 0, 0, 1, 0, 0, 0, 0]), text("usres")];
    let rest = numbers(&[0, 0, 0, 0, 0, 0, 0, 1, 0, POLICY_MASK]);
    call(&mut site, bob, MODIFY, &[principal.concat(), rest]).unwrap();
    assert_eq!(site.log_in_with(|_| {}).err(), Some(code::KEY_EXP));
    site.modify("alice", |it| it.policy = Some(String::new()));
    assert!(site.log_in_with(|_| {}).is_ok());
}

#[test]
fn a_policy_can_lock_until_an_administrator_unlocks() {
    let mut site = Site::new();
    set_policy(&mut site, [0, 0, 1, 1, 1, 2, 50, 0]);
    for time in [0, 50, 99] {
        site.time = time;
        assert_eq!(site.log_in("alice", "guess", TICKETS).err(), Some(code::PREAUTH_FAILED));
    }
    site.time = 1_000_000;
    site.modify("alice", |it| it.max_life = Some(60));
    assert_eq!(site.log_in_with(|_| {}).err(), Some(code::CLIENT_REVOKED));
    site.modify("alice", |it| it.unlocks = true);
    assert!(site.log_in_with(|_| {}).is_ok());
    let Ok(Response::Principals(all)) = site.administer(Request::List(String::new())) else {
        panic!("The list has a page.")
    };
    assert_eq!((&*all[0].name, all[0].standing.policy.as_deref()), ("alice", Some("users")));
    assert_eq!(
        site.log_in("alice", "alice", "@policy/users").err(),
        Some(code::S_PRINCIPAL_UNKNOWN)
    );
}

#[test]
fn the_first_matching_line_of_the_acl_decides() {
    let mut site = Site::new();
    set_policy(&mut site, [0, 0, 3, 1, 1, 0, 0, 0]);
    site.add("mallory/web");
    let acl = "\u{feff}# Helpers\r\nmallory xC carol\r\n* d \\\r\n*1/web\r\n\
        *@LAB d *1/web\r\nmallory@* cl\r\n";
    site.centre.kdc.set_acl(Acl::parse(acl).unwrap());
    let mallory = &mut connect(&mut site, "mallory");
    for (procedure, name, password, expected) in [
        (SET_PASSWORD, "carol@LAB", "new", Some(MAY_NOT_CHANGE)),
        // Bob is an administrator.
        (SET_PASSWORD, "bob@LAB", "new", Some(MAY_NOT_CHANGE)),
        (SET_PASSWORD, "alice@LAB", "ab", Some(TOO_SHORT)),
        (SET_PASSWORD, "alice@LAB", "new", None),
        (DELETE, "alice@LAB", "", Some(MAY_NOT_DELETE)),
        (DELETE, "mallory/web@LAB", "", None),
        (GET, "mallory@LAB", "", None),
    ] {
        let result = call(&mut site, mallory, procedure, &[text(name), text(password)]);
        assert_eq!(result.err(), expected, "{procedure} {name}");
    }
    assert!(site.log_in("alice", "new", TICKETS).is_ok());
    let listed = call(&mut site, mallory, LIST, &[text("[a-b]*?e")]).unwrap();
    assert_eq!(listed, [numbers(&[1, 1]), text("alice@LAB")].concat());
}

#[test]
fn an_acl_is_read_as_it_is_meant_or_refused() {
    for (acl, why) in [
        ("a", "line 1: write"),
        ("\na q", "line 2: q is"),
        ("a a * -maxlife x", "x is"),
        ("a X #left\n* x", "line 1: a comment"),
        ("a x # the boss", "line 1: a comment"),
        ("a D,C", "without commas"),
        ("a,D, C", "without commas"),
        ("a X \\ \nb c", "after the backslash"),
    ] {
        assert!(Acl::parse(acl).unwrap_err().contains(why), "{acl}");
    }
    assert_eq!(
        Acl::parse("a a * +DISALLOW_SVR,-disallow_all_tix +requires_pre_auth").unwrap(),
        Acl::parse("a a * -allow_svr +allow_tix +preauth").unwrap()
    );
    assert_eq!(Acl::parse("a, i, bob\nb x,*").unwrap(), Acl::parse("a i bob\nb x *").unwrap());
}

#[test]
fn the_restrictions_of_the_acl_do_not_apply_to_strings() {
    let mut site = Site::new();
    site.centre.kdc.set_acl(Acl::parse("mallory m * -maxlife 1m -expire 1h").unwrap());
    let mallory = &mut connect(&mut site, "mallory");
    call(&mut site, mallory, SET_STRING, &["alice@LAB", "room", "12"].map(text)).unwrap();
    site.time = 3600;
    assert!(site.log_in_with(|_| {}).unwrap().content.end.0 > START + site.time + 60);
}

#[test]
fn kadmin_takes_a_ticket_for_the_name_of_its_host() {
    let mut site = Site::new();
    let ticket = site.log_in("bob", "bob", "kadmin/kdc.example.org").unwrap();
    assert_eq!(ticket.content.end.0, START + 300);
    let bob = &mut Kadmin::connect(&mut site.centre, "bob", &ticket, 0).unwrap();
    call(&mut site, bob, GET, &[text("alice@LAB")]).unwrap();
    // Only a login leads to `kadmin`.
    let tickets = site.log_in_with(|_| {}).unwrap();
    let refusal = site.ask("kadmin/kdc.example.org", &tickets, |_| {}).err();
    assert_eq!(refusal, Some(code::S_PRINCIPAL_UNKNOWN));
}

#[test]
fn a_stored_principal_below_kadmin_is_an_ordinary_service() {
    let mut site = Site::new();
    site.add("kadmin/added");
    let ticket = site.log_in("bob", "bob", "kadmin/added").unwrap();
    assert!(Kadmin::connect(&mut site.centre, "bob", &ticket, 0).is_none());
    site.modify("kadmin/added", |it| it.added_attributes = DISALLOW_ALL_TIX);
    assert_eq!(site.log_in("bob", "bob", "kadmin/added").err(), Some(code::S_PRINCIPAL_UNKNOWN));
}

#[test]
fn a_service_chooses_its_session_keys_and_may_take_expired_passwords() {
    let mut site = Site::new();
    let tickets = site.log_in_with(|_| {}).unwrap();
    for (list, kind) in [
        ("AES256-cts,rc4", KeyKind::Aes256Sha1),
        ("aes -aes256-sha1 -aes128-cts -aes256-cts-hmac-sha384-192", KeyKind::Aes128Sha2),
        ("DEFAULT -aes256-sha1 -aes128-sha1 -aes128-sha2", KeyKind::Aes256Sha2),
        ("rc4", realm::key("mallory").kind()),
    ] {
        site.modify("mallory", |it| {
            it.string = Some(("session_enctypes".into(), Some(list.into())))
        });
        assert_eq!(site.ask("mallory", &tickets, |_| {}).unwrap().key.kind(), kind);
        assert_eq!(site.log_in("alice", "alice", "mallory").unwrap().key.kind(), kind);
    }
    site.modify("alice", |it| it.added_attributes = REQUIRES_PWCHANGE);
    assert_eq!(site.log_in("alice", "alice", "mallory").err(), Some(code::KEY_EXP));
    site.modify("mallory", |it| it.added_attributes = PWCHANGE_SERVICE);
    assert!(site.log_in("alice", "alice", "mallory").is_ok());
}

#[test]
fn a_call_of_kadmin_works_once_and_only_while_its_author_is_open() {
    let mut site = Site::new();
    let bob = &mut connect(&mut site, "bob");
    let message =
        bob.message(DELETE, &[numbers(&[0x1234_5704]), text("alice@LAB")].concat()).unwrap();
    assert!(bob.send(&mut site.centre, &message).is_some());
    let event = bob.connection.event().unwrap();
    assert_eq!((event.action, event.subject.as_deref()), ("remove", Some("alice@LAB")));
    site.add("alice");
    assert_eq!(bob.send(&mut site.centre, &message), None);
    assert_eq!(connect(&mut site, "bob").send(&mut site.centre, &message), None);
    site.modify("bob", |it| it.added_attributes = DISALLOW_ALL_TIX);
    assert_eq!(call(&mut site, bob, GET, &[text("alice@LAB")]), Err(OUTDATED));
}

#[test]
fn format_2_takes_only_what_an_earlier_release_would_obey() {
    let mut site = Site::new();
    let Command::Found(mut realm, principals) = realm::found() else { unreachable!() };
    realm.format = 2;
    site.centre.database = Database::default();
    site.centre.database.apply(Command::Found(realm, principals), 0);
    site.add("carol");
    assert_eq!(change_password(&mut site, "alice", "second"), "");
    let trust = NewKeys { keys: vec![realm::key("trust")], has_password: false };
    let trust = Request::Add("krbtgt/LAB@CORP".into(), trust, Rights::default());
    for request in [Request::Modify("alice".into(), Modification::default()), trust.clone()] {
        assert!(site.administer(request).unwrap_err().contains("earlier format"));
    }
    // A change that a node has prepared in format 2 must not undo one of format 3.
    let ticket = site.log_in("alice", "second", PASSWORD_SERVICE).unwrap();
    let call = site.client("alice").call(CHANGE_PASSWORD, "third".into(), &ticket, after(0));
    let (mut exchange, mut step) = site.centre.kdc.begin(call.bytes.clone(), arrival(0));
    while !matches!(step, kerberos::kdc::Step::Execute(replica::Operation::Update(_))) {
        let input = site.centre.perform(step).continue_value().unwrap();
        step = site.centre.kdc.advance(&mut exchange, input);
    }
    site.centre.database.apply(Command::UpgradeTo(3), 0);
    site.modify("alice", |it| it.max_life = Some(60));
    assert_eq!(call.finish(&site.centre.finish(&mut exchange, step).unwrap()).unwrap().0, 0);
    assert_eq!(site.log_in("alice", "third", TICKETS).unwrap().content.end.0, START + 60);
    assert_eq!(site.administer(trust), Ok(Response::Done));
}

#[test]
fn a_change_of_the_master_key_can_stop_at_any_step_and_ends_without_the_old_key() {
    let mut site = Site::new();
    set_policy(&mut site, [0, 0, 9, 1, 1, 0, 0, 0]);
    (0..40).for_each(|number| site.add(&format!("{number:0400}")));
    let tickets = site.log_in_with(|_| {}).unwrap();
    let keys = NewKeys { keys: vec![realm::key("second")], has_password: false };
    site.administer(Request::SetKeys(TICKETS.into(), keys)).unwrap();
    site.centre.kdc.set_next_master_key(realm::next_master());
    let [old, new] =
        [realm::master(), realm::next_master()].map(|it| Kdc::new(REALM, it, Policy::USUAL, None));
    let readers = |site: &Site| {
        let read = site.centre.database.query(&Query::Snapshot(vec![ROOT.into()]));
        let Reply::Snapshot(realm, root) = read else { panic!("The realm is founded.") };
        [&old, &new].map(|kdc| kdc.can_read(&realm, root[0].as_ref().unwrap()))
    };
    let mut seen = vec![readers(&site)];
    // Each attempt gets one step further before its node stops.
    'attempts: for steps in 1.. {
        let mut rotation = Rotation::new(realm::entropy("rotation").child(&[&[steps]]));
        let mut operation = rotation.resume();
        for _ in 0..steps {
            let reply = realm::execute(&mut site.centre.database, operation);
            seen.push(readers(&site));
            match rotation.advance(&site.centre.kdc, reply).unwrap() {
                Some(next) => operation = next,
                None => break 'attempts,
            }
        }
        site.add(&format!("new{steps}"));
    }
    seen.dedup();
    assert_eq!(seen, [[true, false], [false, false], [false, true]]);
    site.centre.kdc = new;
    assert!(site.ask("new1", &tickets, |_| {}).is_ok());
    assert!(change_password(&mut site, "alice", "short").contains("too short"));
    assert!(site.administer(Request::List("0".into())).is_ok());
}

#[test]
fn a_change_of_the_master_key_that_is_undone_halfway_strands_no_record() {
    let mut site = Site::new();
    let [old, new] = [realm::master(), realm::next_master()];
    // The first five steps change the realm's key, and encrypt the only page.
    for (from, to, steps) in [(&old, &new, 5), (&new, &old, 100)] {
        let mut kdc = Kdc::new(REALM, from.clone(), Policy::USUAL, None);
        kdc.set_next_master_key(to.clone());
        let mut rotation = Rotation::new(realm::entropy("rotation").child(&[&[steps]]));
        let mut next = Some(rotation.resume());
        for _ in 0..steps {
            let Some(operation) = next else { break };
            let reply = realm::execute(&mut site.centre.database, operation);
            next = rotation.advance(&kdc, reply).unwrap();
        }
        assert_eq!(site.log_in_with(|_| {}).is_ok(), *to == old);
    }
}

#[test]
fn no_setting_closes_the_service_of_administrators() {
    let mut site = Site::new();
    let mut changes = [Modification::default(), Modification::default()];
    changes[0].string = Some(("require_auth".into(), Some("otp".into())));
    changes[1].max_life = Some(1);
    for change in changes {
        let why = site.administer(Request::Modify(ADMIN_SERVICE.into(), change)).unwrap_err();
        assert!(why.contains("reserved"), "{why}");
    }
}

#[test]
fn a_policy_locks_an_imported_principal_whose_keys_count_as_random() {
    let mut site = Site::new();
    set_policy(&mut site, [0, 0, 1, 1, 1, 1, 50, 0]);
    let mut record = kerberos::account::Record::new(kerberos::principal::IMPORTED);
    record.keys.push(realm::key("carol"));
    record.account.policy = Some("users".into());
    let (master, entropy) = (realm::master(), &mut realm::entropy("import"));
    let page = vec![("carol".to_string(), master.seal_record("carol", &record, entropy))];
    site.administer(Request::Restore(master.seal_page(realm::REALM, &page, entropy))).unwrap();
    assert_eq!(site.log_in("carol", "guess", TICKETS).err(), Some(code::PREAUTH_FAILED));
    assert_eq!(site.log_in("carol", "carol", TICKETS).err(), Some(code::CLIENT_REVOKED));
}

#[test]
fn an_imported_user_is_locked_like_any_other_and_is_no_service() {
    for (has_password, version) in [(true, 1), (true, 2), (false, 3)] {
        let mut site = Site::new();
        let mut record = kerberos::account::Record::new(kerberos::principal::IMPORTED);
        record.keys.push(realm::key("carol"));
        record.principal.has_password = has_password;
        record.principal.version = version;
        let (master, entropy) = (realm::master(), &mut realm::entropy("import"));
        let page = vec![("carol".to_string(), master.seal_record("carol", &record, entropy))];
        site.administer(Request::Restore(master.seal_page(REALM, &page, entropy))).unwrap();
        assert_eq!(site.log_in("alice", "alice", "carol").err(), Some(code::MUST_USE_USER2USER));
        for _ in 0..Policy::USUAL.lockout.failures {
            site.time += 1;
            assert!(site.log_in("carol", "guess", TICKETS).is_err());
        }
        let error = site.log_in("carol", "carol", TICKETS).err();
        assert_eq!(error, has_password.then_some(code::CLIENT_REVOKED), "version {version}");
    }
}

#[test]
fn the_acl_of_another_node_can_only_take_a_permission_away() {
    let mut site = Site::new();
    let mallory = &mut connect(&mut site, "mallory");
    let [all, limited, none] = ["mallory m", "mallory m * -maxlife 1m", ""];
    for (own, other, is_permitted) in [
        (all, all, true),
        (limited, all, true),
        (all, limited, false),
        (all, none, false),
        (none, all, false),
    ] {
        site.centre.kdc.set_acl(Acl::parse(own).unwrap());
        site.centre.kdc.set_other_acls(vec![Acl::parse(other).unwrap()]);
        let result = call(&mut site, mallory, SET_STRING, &["alice@LAB", "room", "12"].map(text));
        assert_eq!(result.is_ok(), is_permitted, "{own} and {other}");
    }
}
