//! The formats of gossip and of the catalogue.

use mesh::gossip::{Accusation, Entry, Member, Message, State};
use mesh::shared::Value;
use model::Random;
use synod_mesh::memberlist::{Exchange, Keys, Plaintext, VERSIONS, Wire};
use synod_mesh::{decode_instance, decode_shared, fuzzing};

/// A value of the store in format 1.
const STORED: &[u8] = include_bytes!("../samples/instance-1.json");

/// A key of a client in format 1.
const ENTRY: &[u8] = include_bytes!("../samples/entry-1.txt");

const KEYS: [&str; 2] =
    ["AAAAAAAAAAAAAAAAAAAAAA==", "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="];

fn member(number: u8) -> Member {
    let (name, address) = (format!("m{number}"), ([10, 0, 0, number], 7946).into());
    Member {
        name,
        address,
        meta: vec![number; number.into()].into(),
        versions: VERSIONS[..].into(),
    }
}

fn messages(count: u8) -> Vec<Message> {
    let accusation = Accusation { name: "m1".into(), incarnation: u32::MAX, from: "m2".into() };
    let (target, address) = ("m1".into(), "[::1]:1".parse().unwrap());
    let probes = [
        Message::Ping(1, "me".into()),
        Message::IndirectPing { number: 2, target, address, wants_nack: true },
        Message::Ack(3),
        Message::Nack(4),
        Message::Suspect(accusation.clone()),
        Message::Dead(accusation),
    ];
    (0..count).map(|it| Message::Alive(member(it), 1)).chain(probes).collect()
}

fn list(count: u8) -> Exchange {
    let entry = |it| Entry { member: member(it), incarnation: 2, state: State::Alive };
    Exchange::List((0..count).map(entry).collect())
}

fn wire(keys: &[&str]) -> Wire {
    Wire(Keys::parse(&keys.join("\n")).ok())
}

#[test]
fn messages_fit_into_packets_and_need_a_shared_key() {
    let (old, both) = (wire(&KEYS[..1]), wire(&[KEYS[1], KEYS[0]]));
    for (sender, receiver, stranger) in
        [(wire(&[]), wire(&[]), &old), (wire(&KEYS), both, &wire(&[]))]
    {
        let packets = sender.encode_packets(&messages(200));
        assert!(packets.iter().all(|it| it.len() <= 1400 && stranger.decode_packet(it).is_err()));
        let decoded = packets.iter().flat_map(|packet| receiver.decode_packet(packet).unwrap());
        assert_eq!(Vec::from_iter(decoded), messages(200));
        let stream = sender.encode_exchange(&list(200));
        assert_eq!(receiver.read_exchange(&mut &stream[..]), Ok(list(200)));
        assert!(stranger.read_exchange(&mut &stream[..]).is_err());
        let mut damaged = packets[0].clone();
        *damaged.last_mut().unwrap() ^= 1;
        assert!(receiver.decode_packet(&damaged).is_err());
    }
}

#[test]
fn agents_one_step_apart_in_a_switch_to_keys_understand_each_other() {
    let step = |plaintext| Wire(wire(&KEYS).0.map(|keys| keys.with_plaintext(Some(plaintext))));
    let steps = [wire(&[]), step(Plaintext::Send), step(Plaintext::Accept), wire(&KEYS)];
    for pair in steps.windows(2) {
        for (sender, receiver) in [(&pair[0], &pair[1]), (&pair[1], &pair[0])] {
            let packets = sender.encode_packets(&messages(2));
            assert_eq!(receiver.decode_packet(&packets[0]), Ok(messages(2)));
            let stream = sender.encode_exchange(&list(2));
            assert_eq!(receiver.read_exchange(&mut &stream[..]), Ok(list(2)));
        }
    }
}

#[test]
fn a_value_of_format_1_is_read_and_a_later_one_is_refused() {
    let instance = decode_instance(STORED).unwrap();
    assert_eq!((&*instance.id, instance.port, instance.checks.len()), ("web-1", 8080, 4));
    let later = str::from_utf8(STORED).unwrap().replace("\"format\":1", "\"format\":4");
    assert!(decode_instance(later.as_bytes()).unwrap_err().contains("format 4"));
}

#[test]
fn the_samples_with_revisions_and_deadlines_are_read() {
    let lines = include_str!("../samples/instances-3.txt").lines();
    let instances = Vec::from_iter(lines.map(|line| decode_instance(line.as_bytes()).unwrap()));
    let [reported, probed, node] = &instances[..] else { panic!("there are three samples") };
    let all = [reported.revisions, reported.checks[0].revisions];
    assert_eq!(all.map(|it| (it.created, it.modified)), [(5, 5), (5, 0)]);
    assert_eq!(reported.checks[0].expires.unwrap().0, 1_798_727_775_247_456_825);
    assert_eq!(probed.checks[0].definition.failures_before_warning, 2);
    assert!(node.is_node());
    for line in include_str!("../samples/shared-2.txt").split_inclusive('\n') {
        decode_shared(&line.into()).unwrap();
    }
}

#[test]
fn the_samples_of_nodes_keys_and_sessions_are_read() {
    assert!(decode_instance(include_bytes!("../samples/node-2.json")).unwrap().is_node());
    let Ok(Value::Entry(entry)) = decode_shared(&ENTRY.into()) else { panic!("it is no entry") };
    assert_eq!((&entry.value[..], entry.flags, entry.created), (&b"two\nlines"[..], 7, 3));
    for line in include_str!("../samples/shared-1.txt").split_inclusive('\n') {
        decode_shared(&line.into()).unwrap();
        let later = line.replace("\"format\":1", "\"format\":3");
        assert!(decode_shared(&later.into()).unwrap_err().contains("format 3"));
    }
}

#[test]
fn damaged_input_never_panics() {
    let (wire, mut random) = (Wire::default(), Random::new(1));
    let samples = [
        wire.encode_packets(&messages(3)).remove(0).split_off(5),
        wire.encode_exchange(&list(3)),
        STORED.into(),
        ENTRY.into(),
        br#"not (Service.Meta["a"] matches `^b+` or "\n" in Service.Tags) and Node.ID is empty"#
            .into(),
        br#"{"KV": {"Verb": "cas", "Key": "a", "Value": "AP8=", "Index": 3}}"#.into(),
        br#"{"TTL": "10s", "LockDelay": 5, "ServiceChecks": [{"ID": "a"}]}"#.into(),
        br#"{"Node": "a", "Address": "b", "Check": {"Name": "c", "Status": "passing"}}"#.into(),
        include_bytes!("../../../../../deploy/mesh-services.json").into(),
    ];
    for sample in samples {
        assert_eq!(fuzzing::read(&sample), 1);
        for _ in 0..500 {
            let mut damaged = sample.clone();
            damaged[random.below(sample.len() as u64) as usize] = random.bits() as u8;
            fuzzing::read(&damaged);
            fuzzing::read(&sample[..random.below(sample.len() as u64) as usize]);
        }
    }
}
