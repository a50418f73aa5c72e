//! What the agent adds to SWIM, and how it speaks to memberlist.

use mesh::gossip::{Accusation, Entry, Message, State};
use mesh::{Input, Output, Timer};
use protocols_detector::swim;

use crate::support::{Driven, address, member};

fn entry(name: &str, host: u8, incarnation: u32, state: State) -> Entry {
    Entry { member: member(name, host), incarnation, state }
}

fn dead(name: &str, incarnation: u32, from: &str) -> Message {
    Message::Dead(Accusation { name: name.into(), incarnation, from: from.into() })
}

fn find(driven: &Driven, name: &str) -> Option<(String, State)> {
    driven.agent.gossip().find(name).map(|(it, state)| (it.address.ip().to_string(), state))
}

/// Returns the messages for one host.
fn sent(outputs: Vec<Output>, host: u8) -> Vec<Message> {
    let messages = |output| match output {
        Output::Packet(to, messages) if to == address(host) => messages,
        _ => Vec::new(),
    };
    outputs.into_iter().flat_map(messages).collect()
}

fn group() -> Driven {
    let mut driven = Driven::started(&[]);
    driven.input(Input::List(vec![entry("a", 2, 1, State::Alive), entry("b", 3, 1, State::Alive)]));
    driven
}

#[test]
fn an_acknowledgement_refutes_the_rumor_of_its_own_packet() {
    let packet = vec![Message::Ping(7, "me".into()), dead("me", 4, "a")];
    let reply = sent(group().input(Input::Packet(address(9), packet)), 9);
    assert_eq!(reply[0], Message::Ack(7));
    assert!(reply.contains(&Message::Alive(member("me", 1), 5)), "{reply:?}");
    let other = vec![Message::Ping(8, "earlier".into())];
    assert_eq!(sent(group().input(Input::Packet(address(9), other)), 9), []);
}

#[test]
fn an_indirect_ping_is_answered_under_the_number_of_its_sender() {
    let (mut driven, target) = (group(), "b".to_string());
    let request =
        Message::IndirectPing { number: 70, target, address: address(3), wants_nack: true };
    let ping = sent(driven.input(Input::Packet(address(2), vec![request])), 3);
    let Message::Ping(number, _) = ping[0] else { panic!("{ping:?}") };
    assert_eq!(sent(driven.fire(Timer::Nack(number)), 2), [Message::Nack(70)]);
    let reply = sent(driven.input(Input::Packet(address(3), vec![Message::Ack(number)])), 2);
    assert_eq!(reply[0], Message::Ack(70));
}

#[test]
fn a_name_moves_only_after_its_member_has_ended() {
    let (mut driven, moved) = (group(), || vec![Message::Alive(member("a", 7), 2)]);
    driven.input(Input::Packet(address(7), moved()));
    assert_eq!(find(&driven, "a"), Some(("10.0.0.2".into(), State::Alive)));
    driven.input(Input::Packet(address(2), vec![dead("a", 1, "a")]));
    assert_eq!(find(&driven, "a"), Some(("10.0.0.2".into(), State::Left)));
    driven.input(Input::Packet(address(7), moved()));
    assert_eq!(find(&driven, "a"), Some(("10.0.0.7".into(), State::Alive)));
}

#[test]
fn an_agent_waits_while_another_has_its_name() {
    let mut driven = Driven::started(&["seed:1"]);
    let outputs = driven.input(Input::List(vec![entry("me", 7, 3, State::Alive)]));
    assert!(!outputs.contains(&Output::Recovered));
    assert!(driven.agent.obstacle().is_some_and(|why| why.contains("has the name")));
    let outputs = driven.input(Input::List(vec![entry("me", 7, 3, State::Failed)]));
    assert!(outputs.contains(&Output::Recovered));
    assert_eq!(driven.agent.gossip().list()[0], entry("me", 1, 4, State::Alive));
}

#[test]
fn a_tombstone_ends_and_no_list_brings_it_back() {
    let mut driven = group();
    driven.input(Input::Packet(address(3), vec![dead("a", 1, "b"), dead("me", 6, "b")]));
    for period in 1..140 {
        let pings = sent(driven.fire(Timer::Swim(swim::Timer::Period)), 3);
        let Message::Ping(number, _) = pings[0] else { panic!("{pings:?}") };
        driven.input(Input::Packet(address(3), vec![Message::Ack(number)]));
        assert_eq!(find(&driven, "a").is_some(), period < 128);
    }
    driven.input(Input::List(vec![entry("a", 2, 1, State::Failed)]));
    let list = [entry("me", 1, 7, State::Alive), entry("b", 3, 1, State::Alive)];
    assert_eq!(driven.agent.gossip().list(), list);
}
