//! The ticket-granting service.

use kerberos::acceptor::open_ticket;
use kerberos::account::SERVICE_STRING;
use kerberos::admin::{NewKeys, Request};
use kerberos::client::Credential;
use kerberos::code;
use kerberos::crypto::usage;
use kerberos::lab::realm::{self, START, TICKETS, after};
use kerberos::messages::flag::{
    ENC_TKT_IN_SKEY, FORWARDABLE, FORWARDED, INITIAL, INVALID, MAY_POSTDATE, POSTDATED, PROXIABLE,
    PROXY, RENEW, RENEWABLE, VALIDATE,
};
use kerberos::messages::{Der, Flags, Name, RequestBody, Time, Typed};
use kerberos::principal::{PASSWORD_SERVICE, ROOT, Rights};

use crate::support::{Site, options};

fn period(credential: &Credential) -> (i64, i64, Option<i64>) {
    let it = &credential.content;
    (it.start.unwrap().0 - START, it.end.0 - START, it.renew_until.map(|time| time.0 - START))
}

fn new_keys(password: &str) -> NewKeys {
    NewKeys { keys: vec![realm::key(password)], has_password: false }
}

#[test]
fn a_service_ticket_names_the_client_and_ends_with_the_ticket_that_has_paid_for_it() {
    let mut site = Site::new();
    assert_eq!(period(&site.log_in_with(|_| {}).unwrap()), (0, 86_400, None));
    let tickets = site.log_in_with(|body| body.until = Some(Time(START + 1000))).unwrap();
    site.time = 999;
    let found = site.ask("bob", &tickets, options(FORWARDABLE | RENEWABLE)).unwrap();
    assert_eq!(period(&found), (999, 1000, None));
    let content = open_ticket(&found.ticket, &[realm::key("bob")]).unwrap();
    assert_eq!((content.client.text(), content.key), ("alice".into(), found.key.to_wire()));
    assert!(
        !content.flags.has(INITIAL | FORWARDABLE | RENEWABLE) && content.authorization.is_none()
    );
    assert_eq!(site.ask("mallory", &found, |_| {}).err(), Some(code::NOT_US));
    assert_eq!(site.ask(PASSWORD_SERVICE, &tickets, |_| {}).err(), Some(code::POLICY));
    assert_eq!(site.ask(ROOT, &tickets, |_| {}).err(), Some(code::MUST_USE_USER2USER));
    site.time = 1000;
    assert_eq!(site.ask("bob", &tickets, |_| {}).err(), Some(code::TKT_EXPIRED));
}

#[test]
fn a_retransmission_gets_the_same_bytes_until_its_authenticator_is_stale() {
    let mut site = Site::new();
    let tickets = site.log_in_with(|_| {}).unwrap();
    let body = site.client("alice").body("bob");
    let request = site.client("alice").ask(&body, &tickets, after(0));
    let first = site.send(&request.bytes);
    site.time = 300;
    assert_eq!(site.send(&request.bytes), first);
    site.time = 301;
    assert_eq!(site.fetch(&request).err(), Some(code::SKEW));
}

#[test]
fn a_ticket_is_renewed_until_its_last_time() {
    let mut site = Site::new();
    let mut tickets = site
        .log_in_with(|body| {
            body.options = Flags(RENEWABLE);
            (body.until, body.renew_until) = (Some(Time(START + 100)), Some(Time(START + 250)));
        })
        .unwrap();
    assert_eq!(site.ask("bob", &tickets, options(RENEW)).err(), Some(code::SERVER_NOMATCH));
    site.administer(Request::Add("www".into(), new_keys("www"), Rights::default())).unwrap();
    let service = site.ask("www", &tickets, options(RENEWABLE)).unwrap();
    site.time = 90;
    assert_eq!(period(&site.ask("www", &service, options(RENEW)).unwrap()), (90, 190, Some(250)));
    for (time, end) in [(90, 190), (180, 250)] {
        site.time = time;
        tickets = site.ask(TICKETS, &tickets, options(RENEW)).unwrap();
        assert_eq!(period(&tickets), (time, end, Some(250)));
    }
    site.time = 250;
    assert_eq!(site.ask(TICKETS, &tickets, options(RENEW)).err(), Some(code::TKT_EXPIRED));
    let longest = site.log_in_with(options(RENEWABLE)).unwrap();
    assert_eq!(period(&longest).2, Some(250 + 7 * 86_400));
}

#[test]
fn a_renewal_does_not_reveal_whether_a_ticket_is_in_the_key_of_a_password() {
    let mut site = Site::new();
    let tickets = site.log_in_with(options(RENEWABLE)).unwrap();
    let right = site.ask("mallory", &tickets, options(RENEWABLE)).unwrap();
    let mut wrong = right.clone();
    wrong.ticket.content.cipher = vec![0; 200].into();
    for expected in [code::POLICY, code::BADKEYVER] {
        for option in [RENEW, VALIDATE] {
            let errors = [&right, &wrong].map(|it| site.ask("mallory", it, options(option)).err());
            assert_eq!(errors, [Some(expected); 2]);
        }
        site.administer(Request::SetKeys("mallory".into(), new_keys("random"))).unwrap();
    }
}

#[test]
fn an_option_needs_its_flag_in_the_presented_ticket() {
    let mut site = Site::new();
    let plain = site.log_in_with(|_| {}).unwrap();
    for option in [FORWARDED, PROXY, POSTDATED, RENEW, VALIDATE] {
        assert_eq!(site.ask(TICKETS, &plain, options(option)).err(), Some(code::BADOPTION));
    }
    let tickets = site.log_in_with(options(FORWARDABLE | PROXIABLE)).unwrap();
    assert!(site.ask("bob", &tickets, options(PROXY)).unwrap().content.flags.has(PROXY));
    assert_eq!(site.ask(TICKETS, &tickets, options(PROXY)).err(), Some(code::BADOPTION));
    let forwarded = site.ask(TICKETS, &tickets, options(FORWARDED)).unwrap();
    assert!(site.ask("bob", &forwarded, |_| {}).unwrap().content.flags.has(FORWARDED));
    let elsewhere = |body: &mut RequestBody| {
        body.options = Flags(FORWARDED);
        body.addresses = Some(vec![Typed::address([192, 0, 2, 1].into())]);
    };
    let moved = site.ask(TICKETS, &tickets, elsewhere).unwrap();
    assert_eq!(site.ask("bob", &moved, |_| {}).err(), Some(code::BADADDR));
}

#[test]
fn a_postdated_ticket_works_once_it_has_been_validated() {
    let mut site = Site::new();
    let later = |body: &mut RequestBody| {
        (body.options, body.from) = (Flags(POSTDATED | MAY_POSTDATE), Some(Time(START + 100)));
    };
    let tickets = site.log_in_with(later).unwrap();
    assert_eq!(site.ask(TICKETS, &tickets, options(VALIDATE)).err(), Some(code::TKT_NYV));
    site.time = 100;
    assert_eq!(site.ask("bob", &tickets, |_| {}).err(), Some(code::TKT_NYV));
    let valid = site.ask(TICKETS, &tickets, options(VALIDATE)).unwrap();
    assert!(!valid.content.flags.has(INVALID) && site.ask("bob", &valid, |_| {}).is_ok());
}

#[test]
fn a_ticket_outlives_one_change_of_its_key_and_no_removal_of_its_client() {
    let mut site = Site::new();
    let old = site.log_in_with(|_| {}).unwrap();
    assert!(site.ask("bob", &old, |_| {}).is_ok());
    site.administer(Request::SetKeys(TICKETS.into(), new_keys("second"))).unwrap();
    let new = site.log_in_with(|_| {}).unwrap();
    assert_eq!(new.ticket.content.key_version, Some(2));
    assert!(site.ask("bob", &old, |_| {}).is_ok());
    site.administer(Request::SetKeys(TICKETS.into(), new_keys("third"))).unwrap();
    assert_eq!(site.ask("bob", &old, |_| {}).err(), Some(code::BADKEYVER));
    assert!(site.ask("bob", &new, |_| {}).is_ok());
    site.administer(Request::Remove("alice".into())).unwrap();
    assert_eq!(site.ask("bob", &new, |_| {}).err(), Some(code::TGT_REVOKED));
    site.administer(Request::Add("alice".into(), new_keys("alice"), Rights::default())).unwrap();
    assert_eq!(site.ask("bob", &new, |_| {}).err(), Some(code::TGT_REVOKED));
}

#[test]
fn a_ticket_for_a_user_is_in_the_session_key_of_that_user() {
    let mut site = Site::new();
    let (own, bobs) =
        (site.log_in_with(|_| {}).unwrap(), site.log_in("bob", "bob", TICKETS).unwrap());
    let with_bobs = |body: &mut RequestBody| {
        (body.options, body.more_tickets) =
            (Flags(ENC_TKT_IN_SKEY), Some(vec![bobs.ticket.clone()]));
    };
    assert!(open_ticket(&site.ask("bob", &own, with_bobs).unwrap().ticket, &[bobs.key]).is_ok());
    assert_eq!(site.ask("mallory", &own, with_bobs).err(), Some(code::SERVER_NOMATCH));
}

#[test]
fn a_client_adds_authorization_data_but_none_that_a_kdc_writes() {
    let mut site = Site::new();
    let tickets = site.log_in_with(|_| {}).unwrap();
    let mut ask = |item: &Typed| {
        let plain = vec![item.clone()].encode();
        let sealed = tickets.key.encrypt(usage::AUTHORIZATION, &plain, &mut realm::entropy(""));
        site.ask("bob", &tickets, |body| body.authorization = Some(sealed))
    };
    let own = Typed { kind: -7, value: "read only".into() };
    let content = open_ticket(&ask(&own).unwrap().ticket, &[realm::key("bob")]).unwrap();
    assert_eq!(content.authorization.unwrap(), [own]);
    let pac = vec![Typed { kind: 128, value: "groups".into() }];
    assert_eq!(ask(&Typed { kind: 1, value: pac.encode().into() }).err(), Some(code::POLICY));
}

#[test]
fn a_removed_client_renews_and_validates_no_service_ticket_under_its_reused_name() {
    let mut site = Site::new();
    site.administer(Request::Add("www".into(), new_keys("www"), Rights::default())).unwrap();
    let tickets = site.log_in_with(options(RENEWABLE | MAY_POSTDATE)).unwrap();
    let mut held = Vec::new();
    for (flag, option) in [(RENEWABLE, RENEW), (POSTDATED, VALIDATE)] {
        let direct = site.log_in_with(|body| {
            body.options = Flags(flag);
            body.service = Some(Name::new("www"));
        });
        held.push((direct.unwrap(), option));
        held.push((site.ask("www", &tickets, options(flag)).unwrap(), option));
    }
    let renewed = site.ask("www", &held[0].0, options(RENEW)).unwrap();
    let content = open_ticket(&renewed.ticket, &[realm::key("www")]).unwrap();
    held.push((renewed, RENEW));
    let expect = |site: &mut Site, error| {
        for (ticket, option) in &held {
            assert_eq!(site.ask("www", ticket, options(*option)).err(), error);
        }
    };
    site.administer(Request::SetKeys("alice".into(), new_keys("second"))).unwrap();
    expect(&mut site, None);
    site.administer(Request::Remove("alice".into())).unwrap();
    expect(&mut site, Some(code::TGT_REVOKED));
    site.administer(Request::Add("alice".into(), new_keys("alice"), Rights::default())).unwrap();
    expect(&mut site, Some(code::TGT_REVOKED));
    let kinds = Vec::from_iter(content.authorization.unwrap().iter().map(|item| item.kind));
    assert_eq!(kinds, [1], "A service may ignore only AD-IF-RELEVANT.");
}

#[test]
fn a_service_ticket_that_only_names_its_client_is_not_exchanged() {
    let mut site = Site::new();
    site.administer(Request::Add("www".into(), new_keys("www"), Rights::default())).unwrap();
    let tickets = site.log_in_with(options(RENEWABLE | MAY_POSTDATE)).unwrap();
    let key = realm::key("www");
    for (flag, option) in [(RENEWABLE, RENEW), (POSTDATED, VALIDATE)] {
        // The first release wrote such tickets. An earlier holder of the name may own this one.
        let mut old = site.ask("www", &tickets, options(flag)).unwrap();
        let mut content = open_ticket(&old.ticket, &[key]).unwrap();
        content.authorization = None;
        let sealed = key.encrypt(usage::TICKET, &content.encode(), &mut realm::entropy(""));
        old.ticket.content.cipher = sealed.cipher;
        assert_eq!(site.ask("www", &old, options(option)).err(), Some(code::TGT_REVOKED));
    }
}

#[test]
fn no_ticket_is_in_the_key_of_a_password_unless_its_principal_is_made_a_service() {
    let mut site = Site::new();
    let tickets = site.log_in_with(|_| {}).unwrap();
    let errors = |site: &mut Site, name| {
        [site.ask(name, &tickets, |_| {}).err(), site.log_in("alice", "alice", name).err()]
    };
    for name in ["carol", "carol/laptop", "HTTP/www.example.org"] {
        site.add(name);
        assert_eq!(errors(&mut site, name), [None; 2], "{name} has random keys");
        let password = NewKeys { has_password: true, ..new_keys("secret") };
        site.administer(Request::SetKeys(name.into(), password)).unwrap();
        let refusal = Some(code::MUST_USE_USER2USER);
        assert_eq!(errors(&mut site, name), [refusal; 2], "{name}");
        for (value, error) in [("false", refusal), ("true", None)] {
            site.modify(name, |it| it.string = Some((SERVICE_STRING.into(), Some(value.into()))));
            assert_eq!(errors(&mut site, name), [error; 2], "{name} with {value}");
        }
    }
}
