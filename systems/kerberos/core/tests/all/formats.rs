//! Encodings and files, also on random input.

use bytes::Bytes;
use kerberos::admin::Request;
use kerberos::keytab::{self, Entry};
use kerberos::lab::fuzzing;
use kerberos::lab::realm::{self, TICKETS, after};
use kerberos::messages::{Der, Time};
use kerberos::{backup, pack};
use model::Random;

use crate::support::Site;

#[test]
fn numbers_lengths_and_dates_have_their_encodings() {
    for (number, bytes) in
        [(0, &[0][..]), (127, &[127]), (128, &[0, 128]), (-128, &[128]), (-129, &[255, 127])]
    {
        assert_eq!(i64::encode(&number), [&[2, bytes.len() as u8], bytes].concat());
    }
    assert_eq!(Bytes::from(vec![0; 256]).encode()[..4], [4, 0x82, 1, 0]);
    let time = |text: &str| Time::decode(&[&[0x18, 15], text.as_bytes()].concat());
    assert_eq!(time("19700101000000Z"), Some(Time(0)));
    assert_eq!(time("20000229235959Z"), Some(Time(951_868_799)));
    assert_eq!(time("21000301000000Z"), Some(Time(4_107_542_400)));
    assert_eq!((time("21000229000000Z"), time("20241301000000Z")), (None, None));
    let mut random = Random::new(1);
    for _ in 0..2000 {
        let (time, number) =
            (Time(random.below(1 << 37) as i64), random.bits() as i64 >> random.below(64));
        let bytes = Bytes::from(vec![1; random.below(400) as usize]);
        assert_eq!(Time::decode(&time.encode()), Some(time));
        assert_eq!(i64::decode(&number.encode()), Some(number));
        assert_eq!(Bytes::decode(&bytes.encode()), Some(bytes));
    }
}

fn sample_keytab() -> (Entry, Vec<u8>) {
    let (realm, name) = ("LAB".into(), "host/www".into());
    let entry = Entry { realm, name, version: 300, key: realm::key("www") };
    // A deleted entry comes first.
    let mut bytes = vec![5, 2, 255, 255, 255, 253, 0, 0, 0];
    entry.append(0, &mut bytes);
    (entry, bytes)
}

#[test]
fn a_file_that_is_cut_or_changed_is_refused() {
    let (entry, bytes) = sample_keytab();
    assert_eq!(keytab::decode(&bytes), Some((vec![entry], bytes.len())));
    assert_eq!(keytab::decode(&bytes[..bytes.len() - 1]), None);
    let pages = [Bytes::from("one"), Bytes::from("two")];
    let file = backup::encode(&pages);
    assert_eq!(backup::decode(&file).unwrap(), pages);
    for at in 0..file.len() {
        let mut changed = file.clone();
        changed[at] ^= 1;
        assert!(backup::decode(&changed).is_err() && backup::decode(&file[..at]).is_err());
    }
}

#[test]
fn no_input_makes_a_parser_panic() {
    let mut site = Site::new();
    let tickets = site.log_in_with(|_| {}).unwrap();
    let body = site.client("alice").body("bob");
    let login = site.attempt("alice", "alice", TICKETS).bytes.to_vec();
    let samples = [
        site.client("alice").ask(&body, &tickets, after(0)).bytes.to_vec(),
        site.client("alice").call(1, "new".into(), &tickets, after(0)).bytes.to_vec(),
        site.send(&login),
        login,
        body.encode(),
        pack(&Request::Export("alice".into())),
        sample_keytab().1,
    ];
    let mut random = Random::new(1);
    for sample in samples.iter().cycle().take(budget::quick_or_long(280, 20_000)) {
        let mut input = sample.clone();
        for _ in 0..=random.below(3) {
            let at = random.below(input.len() as u64) as usize;
            input[at] = if random.chance(1, 2) { random.bits() as u8 } else { input[at] ^ 1 };
        }
        fuzzing::decode(&input);
    }
}
