//! The replay cache, pages and checkpoints.

use bytes::Bytes;
use kerberos::database::{
    Command, Database, Identity, Lockout, Outcome, Proof, Query, Realm, Recent, Reply,
};
use kerberos::lab::realm;
use kerberos::principal::{Principal, Rights};
use replica::Machine;

fn proof(id: u8, time: u32, now: u32) -> Proof {
    Proof { time, id: [id; 8], request: [0; 12], now }
}

fn admit(recent: &mut Recent, proof: Proof) -> Option<Outcome> {
    let screened = recent.screen(&proof).map(|(outcome, _)| outcome);
    if screened.is_none() {
        recent.remember(&proof, Outcome::Done);
    }
    screened
}

#[test]
fn a_forgotten_proof_is_not_accepted_by_a_node_whose_clock_is_slow() {
    let recent = &mut Recent::default();
    assert_eq!(admit(recent, proof(1, 1000, 1000)), None);
    assert_eq!(admit(recent, proof(2, 1301, 1301)), None);
    assert_eq!(admit(recent, proof(1, 1000, 1290)), Some(Outcome::Skew));
    assert_eq!(admit(recent, proof(3, 1001, 1290)), None);
}

#[test]
fn a_clock_that_was_years_ahead_locks_nobody_out() {
    let (recent, ahead) = (&mut Recent::default(), 100_000_000);
    assert_eq!(admit(recent, proof(1, ahead, ahead)), None);
    assert_eq!(admit(recent, proof(2, ahead + 1000, ahead + 1000)), None);
    assert_eq!(admit(recent, proof(3, 1000, 1000)), None);
}

#[test]
fn pages_and_the_parts_of_a_checkpoint_have_every_principal_once() {
    let principal = Principal::new(1, vec![0; 300].into(), true, Rights::default());
    let all = Vec::from_iter((0..2000).map(|it| (format!("user{it:04}"), principal.clone())));
    let mut database = Database::default();
    database.apply(Command::Found(realm::master().realm("LAB"), all.clone()), 0);
    for id in 0..40 {
        let time = 1000 + 10 * u32::from(id);
        database
            .apply(Command::Login(Identity::of("user0007", &principal), proof(id, time, time)), 0);
    }
    let client = Identity::of("user0009", &principal);
    let lockout = Lockout { failures: 1, seconds: 3 };
    database.apply(Command::Fail { client, guess: 0, now: 0, lockout }, 500);
    let (mut copy, mut place, mut parts) = (Database::default(), Some(Bytes::new()), 0);
    while let Some((part, next)) = place.map(|place| database.part(&place)) {
        copy.add_part(postcard::from_bytes(&kerberos::pack(&part)).unwrap());
        (place, parts) = (next, parts + 1);
    }
    assert!(copy == database && parts == 4, "{parts} parts");
    assert_eq!(copy.due(), Some((3500, Command::Expire)));
    copy.apply(Command::Expire, 3500);
    let mut listed: Vec<(String, Principal)> = Vec::new();
    loop {
        let after = listed.last().map(|(name, _)| name.clone()).unwrap_or_default();
        match copy.query(&Query::List(after)) {
            Reply::Page(page) if !page.is_empty() && page.len() < 60 => listed.extend(page),
            _ => break,
        }
    }
    assert!(listed == all);
}

#[test]
fn the_database_has_no_key_in_the_clear_and_sealed_keys_fit_only_their_owner() {
    let (stored, key) = (kerberos::pack(&realm::found()), realm::key("alice"));
    assert!(!stored.windows(16).any(|bytes| bytes == key.bytes()));
    let sealed = realm::sealed("alice", "alice");
    assert_eq!(realm::master().open("alice", &sealed), Some(vec![key]));
    assert_eq!(realm::master().open("mallory", &sealed), None);
    assert_eq!(kerberos::MasterKey::new(b"another").open("alice", &sealed), None);
}

#[test]
fn a_log_replays_in_format_1_until_its_upgrade() {
    let principal = Principal::new(1, Bytes::new(), true, Rights::default());
    let alice = Identity::of("alice", &principal);
    let realm = Realm { format: 1, ..realm::master().realm("LAB") };
    let mut database = Database::default();
    database.apply(Command::Found(realm, vec![("alice".into(), principal)]), 0);
    database.apply(realm::found(), 0);
    for (time, expected) in [(1000, Outcome::Skew), (2000, Outcome::Done)] {
        let [.., last] = [(1, time), (2, time + 540), (3, time)]
            .map(|(id, now)| database.apply(Command::Login(alice.clone(), proof(id, now, now)), 0));
        assert_eq!(last, Reply::Outcome(expected, time.into()));
        database.apply(Command::Upgrade, 0);
    }
}
