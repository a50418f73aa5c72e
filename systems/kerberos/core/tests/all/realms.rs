//! Other realms, delegation, FAST, and MIT's dumps. The conformance checks use MIT's own programs.

use bytes::Bytes;
use kerberos::acceptor::open_ticket;
use kerberos::account::Record;
use kerberos::account::attribute::{DISALLOW_ALL_TIX, OK_TO_AUTH_AS_DELEGATE};
use kerberos::admin::Request;
use kerberos::client::{Credential, encode_request, error};
use kerberos::code;
use kerberos::crypto::{Key, KeyKind, usage};
use kerberos::extensions::{self, ArmoredRequest, Choice, FastRequest, ForUser};
use kerberos::lab::fuzzing;
use kerberos::lab::realm::{self, REALM, TICKETS, after};
use kerberos::messages::flag::{CNAME_IN_ADDL_TKT, FORWARDABLE, RENEW, RENEWABLE};
use kerberos::messages::{
    Authenticator, Der, Encoded, Flags, KdcRequest, Name, Preauthentication, RequestBody, Ticket,
    TicketContent, Time, Timestamp, Typed, padata, tag,
};
use kerberos::mit::{self, Exporter, MasterSecret};
use kerberos::password_policy::PasswordPolicy;
use kerberos::principal::IMPORTED;
use model::Random;

use crate::support::{Fetched, Site, options};

/// Returns a copy of a ticket with other content, as the holder of its key can write it.
fn rewritten(
    ticket: &Ticket,
    from: Key,
    to: Key,
    change: impl FnOnce(&mut TicketContent),
) -> Ticket {
    let mut content = open_ticket(ticket, &[from]).unwrap();
    change(&mut content);
    let content = to.encrypt(usage::TICKET, &content.encode(), &mut realm::entropy("rewritten"));
    Ticket { content, ..ticket.clone() }
}

/// Asks for a ticket with one that CORP.COM has issued to the client of a realm.
fn ask_from(site: &mut Site, realm: &str, path: &str, service: &str, bits: u32) -> Fetched {
    let own = site.log_in("alice", "alice", "bob").unwrap();
    let ticket =
        rewritten(&own.ticket, realm::key("bob"), realm::key("krbtgt/LAB@CORP.COM"), |it| {
            it.realm = realm.into();
            it.flags.0 |= RENEWABLE;
            it.renew_until = Some(it.end);
            it.transited.value = Bytes::copy_from_slice(path.as_bytes());
            let pac = vec![Typed { kind: 128, value: "groups".into() }];
            it.authorization = Some(vec![Typed { kind: 1, value: pac.encode().into() }]);
        });
    let ticket = Ticket { realm: "CORP.COM".into(), service: Name::new(TICKETS), ..ticket };
    let mut client = realm::client("alice");
    let body = RequestBody { options: Flags(bits), ..client.body(service) };
    client.realm = realm.into();
    site.fetch(&client.ask_with(&body, &ticket, own.key, after(0)))
}

#[test]
fn another_realm_vouches_only_for_its_own_clients_and_those_behind_it() {
    let site = &mut Site::new();
    assert_eq!(ask_from(site, "CORP.COM", "", "bob", 0).err(), Some(code::S_PRINCIPAL_UNKNOWN));
    site.add("krbtgt/LAB@CORP.COM");
    site.centre.kdc.set_trust_paths(vec!["PARTNER=CORP.COM".parse().unwrap()]);
    for (realm, path, expected) in [
        ("CORP.COM", "", Ok("")),
        ("A.EU.CORP.COM", "EU.CORP.COM", Ok("EU.CORP.COM,CORP.COM")),
        ("PARTNER", "", Ok("CORP.COM")),
        ("PARTNER", "OTHER", Err(code::PATH_NOT_ACCEPTED)),
        ("XCORP.COM", "", Err(code::PATH_NOT_ACCEPTED)),
        (REALM, "", Err(code::POLICY)),
    ] {
        let found = ask_from(site, realm, path, "bob", 0).map(|it| {
            let content = open_ticket(&it.ticket, &[realm::key("bob")]).unwrap();
            assert_eq!((&*content.realm, content.authorization), (realm, None));
            content.transited.value
        });
        assert_eq!(found, expected.map(Bytes::from), "{realm}");
    }
    assert_eq!(ask_from(site, "CORP.COM", "", TICKETS, 0).err(), Some(code::POLICY));
    assert_eq!(ask_from(site, "CORP.COM", "", TICKETS, RENEW).err(), Some(code::NOT_US));
    let name = "krbtgt/LAB@CORP.COM";
    assert_eq!(site.log_in(name, name, TICKETS).err(), Some(code::C_PRINCIPAL_UNKNOWN));
}

#[test]
fn the_tickets_of_another_realms_clients_are_renewed_only_while_it_is_trusted() {
    let trust = "krbtgt/LAB@CORP.COM";
    for (realm, path) in [
        ("CORP.COM", ""),
        ("EU.CORP.COM", ""),
        // These paths end with another trust than the one that they have used.
        ("CORP.COM", "COM"),
        ("EU.CORP.COM", "CORP.COM,COM"),
    ] {
        let site = &mut Site::new();
        for name in [trust, "krbtgt/LAB@COM", "web"] {
            site.add(name);
        }
        let ticket = ask_from(site, realm, path, "web", RENEWABLE).unwrap();
        let renew = |site: &mut Site| {
            let mut client = realm::client("alice");
            let body = RequestBody { options: Flags(RENEW), ..client.body("web") };
            client.realm = realm.into();
            site.fetch(&client.ask(&body, &ticket, after(0))).err()
        };
        assert_eq!(renew(site), None, "{realm} {path}");
        site.modify(trust, |it| it.added_attributes = DISALLOW_ALL_TIX);
        assert_eq!(renew(site), Some(code::S_PRINCIPAL_UNKNOWN), "{realm} {path}");
        site.administer(Request::Remove(trust.into())).unwrap();
        assert_eq!(renew(site), Some(code::TGT_REVOKED), "{realm} {path}");
    }
}

/// Sends a request of the service `web`, with further items.
fn ask_as_web(site: &mut Site, body: &RequestBody, for_user: Option<&str>) -> Fetched {
    let login = RequestBody { options: Flags(FORWARDABLE), ..site.client("web").body(TICKETS) };
    let login = site.client("web").log_in(&login, realm::key("web"), after(0));
    let tickets = site.fetch(&login).unwrap();
    let mut request = site.client("web").ask(body, &tickets, after(0));
    if let Some(user) = for_user {
        let checksum = Typed { kind: 0, value: Bytes::new() };
        let package = "Kerberos".into();
        let mut item = ForUser { name: Name::new(user), realm: REALM.into(), checksum, package };
        item.checksum = tickets.key.checksum(extensions::usage::FOR_USER, &item.covered());
        let mut message = KdcRequest::decode_as(tag::TGS_REQ, &request.bytes).unwrap();
        let items = message.preauthentication.as_mut().unwrap();
        items.push(Preauthentication::new(padata::FOR_USER, &item));
        request.bytes = message.encode_as(tag::TGS_REQ).into();
    }
    site.fetch(&request)
}

fn for_itself(site: &mut Site, service: &str) -> Fetched {
    let body = RequestBody { options: Flags(FORWARDABLE), ..site.client("web").body(service) };
    ask_as_web(site, &body, Some("alice"))
}

/// Returns the client of the ticket that `web` gets for another service.
fn proxy(site: &mut Site, evidence: &Ticket, service: &str) -> Result<String, i64> {
    let mut body = site.client("web").body(service);
    body.options = Flags(CNAME_IN_ADDL_TKT);
    body.more_tickets = Some(vec![evidence.clone()]);
    let Credential { ticket, .. } = ask_as_web(site, &body, None)?;
    Ok(open_ticket(&ticket, &[realm::key(service)]).unwrap().client.text())
}

#[test]
fn a_service_acts_only_for_its_real_clients_and_only_at_the_services_on_its_list() {
    let site = &mut Site::new();
    site.add("web");
    site.modify("web", |it| it.delegates_to = Some(vec!["bob".into()]));
    let tickets = site.log_in_with(options(FORWARDABLE | RENEWABLE)).unwrap();
    let real = site.ask("web", &tickets, options(FORWARDABLE | RENEWABLE)).unwrap();
    assert_eq!(proxy(site, &real.ticket, "bob"), Ok("alice".into()));
    assert_eq!(proxy(site, &real.ticket, "mallory"), Err(code::BADOPTION));
    assert_eq!(for_itself(site, "bob").err(), Some(code::BADMATCH));
    let key = realm::key("web");
    let own = for_itself(site, "web").unwrap().ticket;
    for refused in [
        site.ask("web", &tickets, |_| {}).unwrap().ticket,
        site.ask("web", &real, options(RENEW)).unwrap().ticket,
        rewritten(&real.ticket, key, key, |it| it.client = Name::new("mallory")),
        rewritten(&own, key, key, |it| it.flags.0 |= FORWARDABLE),
        own,
    ] {
        assert_eq!(proxy(site, &refused, "bob"), Err(code::BADOPTION));
    }
    site.modify("web", |it| it.added_attributes = OK_TO_AUTH_AS_DELEGATE);
    let own = for_itself(site, "web").unwrap().ticket;
    assert_eq!(proxy(site, &own, "bob"), Ok("alice".into()));
    site.modify("alice", |it| it.added_attributes = DISALLOW_ALL_TIX);
    assert_eq!(for_itself(site, "web").err(), Some(code::CLIENT_REVOKED));
    site.administer(Request::Remove("alice".into())).unwrap();
    site.add("alice");
    assert_eq!(proxy(site, &own, "bob"), Err(code::C_PRINCIPAL_UNKNOWN));
}

/// Returns Alice's login with an encrypted challenge, inside the armor of Bob's ticket.
pub fn armored_login(site: &mut Site, password: &str) -> KdcRequest {
    let with = site.log_in("bob", "bob", TICKETS).unwrap();
    let body = site.client("alice").body(TICKETS);
    let bob = site.client("bob");
    let subkey = bob.entropy.key(KeyKind::Aes256Sha2);
    let authenticator =
        Authenticator { subkey: Some(subkey.to_wire()), ..bob.authenticator(after(0)) };
    let presented = bob.present(&with.ticket, with.key, usage::AUTHENTICATOR, authenticator);
    let armor = subkey.combine("subkeyarmor", &with.key, "ticketarmor");
    let key = armor.combine("clientchallengearmor", &realm::key(password), "challengelongterm");
    let time = Timestamp { time: Time(after(0).seconds), microseconds: None }.encode();
    let proof = key.encrypt(extensions::usage::CLIENT_CHALLENGE, &time, &mut bob.entropy);
    let inner = FastRequest {
        options: Flags(0),
        preauthentication: vec![Preauthentication::new(padata::ENCRYPTED_CHALLENGE, &proof)],
        body: Encoded(body.encode().into()),
    };
    let armored = ArmoredRequest {
        armor: Some(Typed { kind: 1, value: presented.request.encode().into() }),
        checksum: armor.checksum(extensions::usage::FAST_CHECKSUM, &body.encode()),
        content: armor.encrypt(extensions::usage::FAST_REQUEST, &inner.encode(), &mut bob.entropy),
    };
    let items = vec![Preauthentication::new(padata::FX_FAST, &Choice(armored))];
    KdcRequest::decode_as(tag::AS_REQ, &encode_request(tag::AS_REQ, items, &body)).unwrap()
}

#[test]
fn armor_binds_the_request_and_its_wrong_passwords_count() {
    let site = &mut Site::new();
    let mut login = armored_login(site, "alice");
    assert!(kerberos::client::decode_reply(&site.send(&login.encode_as(tag::AS_REQ))).is_some());
    login.body = Encoded(site.client("alice").body("bob").encode().into());
    assert_eq!(error(&site.send(&login.encode_as(tag::AS_REQ))).code, code::MODIFIED);
    for _ in 0..10 {
        let guess = armored_login(site, "guess").encode_as(tag::AS_REQ);
        assert_eq!(error(&site.send(&guess)).code, code::PREAUTH_FAILED);
    }
    assert_eq!(site.log_in_with(|_| {}).err(), Some(code::CLIENT_REVOKED));
}

/// Returns the stash that the fuzzer uses, a dump in its key, and the record of Alice in that.
fn sample_dump() -> (MasterSecret, String, Record) {
    let stash = MasterSecret::Stash([&[17, 0, 16, 0, 0, 0], realm::key("stash").bytes()].concat());
    let mut exporter = Exporter::new(REALM, &stash, 0, realm::entropy("dump")).unwrap();
    let mut record = Record::new(IMPORTED);
    record.keys.push(realm::key("new"));
    let mut dump = exporter.begin() + &exporter.principal(TICKETS, &record);
    record.previous_keys.push(realm::key("old"));
    record.principal.version = 7;
    record.principal.has_password = true;
    record.account.attributes = 0x280;
    record.account.expires = u32::MAX;
    record.account.max_renewable_life = Some(5);
    record.account.modified_by = "bob@LAB".into();
    record.account.policy = Some("users".into());
    record.account.salts.insert(KeyKind::Aes128Sha1, "odd".into());
    record.account.strings.insert("room".into(), "12".into());
    dump += &exporter.principal("alice", &record);
    dump += &exporter.policy("users", &PasswordPolicy::default());
    (stash, dump, record)
}

#[test]
fn a_dump_has_all_settings_and_says_what_it_would_lose() {
    let (stash, dump, alice) = sample_dump();
    let imported = mit::import(&dump, &stash).unwrap();
    assert_eq!(imported.principals[1], ("alice".into(), alice));
    assert_eq!((imported.policies.len(), imported.losses.len()), (1, 0));
    let saved = format!("\u{feff}{}\r\n", dump.replace('\n', "\r\n"));
    assert_eq!(mit::import(&saved, &stash), Ok(imported));
    for (from, to, loss) in
        [("alice@LAB", "alice@CORP", "left out"), ("\t7\t17\t", "\t7\t23\t", "no usable key")]
    {
        assert!(mit::import(&dump.replace(from, to), &stash).unwrap().losses[0].contains(loss));
    }
    let cut = &dump[..dump.rfind(';').unwrap()];
    assert!(mit::import(cut, &stash).unwrap_err().contains("line 4 is damaged"));
    let wrong = MasterSecret::Password("wrong".into());
    assert!(mit::import(&dump, &wrong).unwrap_err().contains("not that of this dump"));
}

#[test]
fn a_dump_says_which_logins_below_kadmin_it_would_lose() {
    let (stash, mut dump, alice) = sample_dump();
    let mut exporter = Exporter::new(REALM, &stash, 0, realm::entropy("more")).unwrap();
    for name in ["kadmin/admin", "kadmin/changepw", "kadmin/history", "kadmin/ops"] {
        dump += &exporter.principal(name, &alice);
    }
    dump += &exporter.principal("keyless", &Record::new(IMPORTED));
    let imported = mit::import(&dump, &stash).unwrap();
    let names = imported.losses.iter().filter_map(|loss| loss.split('@').next());
    assert_eq!(Vec::from_iter(names), ["kadmin/ops", "keyless"]);
    assert_eq!(imported.principals.last().unwrap().1.principal.version, 0);
}

#[test]
fn a_dump_says_whose_earlier_passwords_it_would_lose() {
    const DES3: u32 = 16;
    let (stash, dump, _) = sample_dump();
    let extension = |ring: &[u32]| {
        let start = [0x1234_5c01, 6, u32::from_be_bytes(*b"user"), 0x7300_0000, 0x800, 0, 0];
        let digits = String::from_iter(start.iter().chain(ring).map(|it| format!("{it:08x}")));
        format!("\t{}\t{digits}\t", digits.len() / 2)
    };
    // The ring has one password with one key.
    let dump = dump.replace(&extension(&[0]), &extension(&[1, 1, 1, 1, DES3, 0, 0, 0, 0, 0]));
    assert!(mit::import(&dump, &stash).unwrap().losses.is_empty());
    let dump = dump.replace("users\t0\t0\t1\t1\t1", "users\t0\t0\t1\t1\t2");
    assert!(mit::import(&dump, &stash).unwrap().losses[0].contains("may reuse earlier passwords"));
}

#[test]
fn no_changed_dump_acl_or_call_makes_a_parser_panic() {
    let principal = [&[1, 0x12, 0x34, 0x57, 4, 0, 0, 0, 2, b'a', 0, 0, 0][..], &[0; 96]].concat();
    let acl = "*/admin@LAB ax *1/*@* -maxlife 1d2h +needchange -expire 1:30\n";
    let samples = [sample_dump().1.into_bytes(), acl.into(), principal];
    let mut random = Random::new(2);
    for sample in samples.iter().cycle().take(budget::quick_or_long(90, 20_000)) {
        let mut input = sample.clone();
        for _ in 0..=random.below(3) {
            let at = random.below(input.len() as u64) as usize;
            input[at] = b"\t019-*\0\x03\x08\x12\xff"[random.below(11) as usize];
        }
        fuzzing::decode(&input);
    }
}

#[test]
fn an_import_tells_passwords_from_keytabs_and_an_export_adds_no_attribute() {
    let (stash, dump, _) = sample_dump();
    let mut exporter = Exporter::new(REALM, &stash, 0, realm::entropy("more")).unwrap();
    for (name, version, author, has_password) in [
        ("bob", 1, "root/admin@LAB", true),
        ("bob", 4, "kadmind@LAB", true),
        ("alice/laptop", 1, "root/admin@LAB", true),
        ("hdfs", 3, "root/admin@LAB", false),
        ("puppet/admin", 2, "root/admin@LAB", false),
        ("host/www", 1, "root/admin@LAB", false),
        ("alice/www.example.org", 1, "root/admin@LAB", false),
    ] {
        let mut record = Record::new(IMPORTED);
        record.keys.push(realm::key(name));
        record.principal.version = version;
        record.account.modified_by = author.into();
        let imported = mit::import(&(dump.clone() + &exporter.principal(name, &record)), &stash);
        let (_, record) = imported.unwrap().principals.pop().unwrap();
        assert_eq!(record.principal.has_password, has_password, "{name}");
        let again = mit::import(&(dump.clone() + &exporter.principal(name, &record)), &stash);
        assert_eq!(again.unwrap().principals.pop().unwrap().1.account.attributes, 0, "{name}");
    }
}

#[test]
fn a_policy_with_a_lockout_gives_an_imported_host_no_password() {
    let (stash, mut dump, mut record) = sample_dump();
    let mut exporter = Exporter::new(REALM, &stash, 0, realm::entropy("more")).unwrap();
    let mut policy = PasswordPolicy::default();
    policy.max_failures += 1;
    record.account.policy = Some("strict".into());
    dump += &exporter.principal("HTTP/www.example.org", &record);
    dump += &exporter.principal("alice/laptop", &record);
    dump += &exporter.policy("strict", &policy);
    let imported = mit::import(&dump, &stash).unwrap();
    let passwords = imported.principals[2..].iter().map(|(_, it)| it.principal.has_password);
    assert_eq!(Vec::from_iter(passwords), [false, true]);
}
