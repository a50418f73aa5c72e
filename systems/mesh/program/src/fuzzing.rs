//! Gives bytes to the parsers of an agent, for the fuzzer and for seeded tests.

use std::time::Duration;

use mesh::dns::{Transport, Zone};
use mesh::gossip::Member;
use mesh::{Agent, Input, Settings, StoreResponse};
use model::{Choices, Out, Process, Random};

use crate::memberlist::{Exchange, Wire, decode_tags};

/// Reads the bytes as a packet, an exchange, a file of services, a value of the store and a query,
/// and passes what is valid to an agent. Also reads them as a row of the shared state, and as the
/// parts of requests. Returns as how many of these, except the query, they are valid.
pub fn read(input: &[u8]) -> usize {
    let (address, (meta, versions)) = (([127, 0, 0, 1], 1).into(), Default::default());
    let me = Member { name: "me".into(), address, meta, versions };
    let period = Duration::from_secs(1);
    let settings =
        Settings { me, seeds: Vec::new(), period, retention: 1, update_interval: period };
    let (mut agent, wire) = (Agent::new(settings, None), Wire::default());
    let out = &mut Out::new(Choices::Seeded(Random::new(1)));
    agent.start(out);
    agent.request(Input::Store(StoreResponse::Claimed(1, Vec::new())), out);
    agent.request(Input::Store(StoreResponse::Snapshot(1, Vec::new())), out);
    let list = match wire.read_exchange(&mut &*input) {
        Ok(Exchange::List(list)) => Some(Input::List(list)),
        _ => None,
    };
    let inputs = [
        wire.decode_packet(input).ok().map(|messages| Input::Packet(address, messages)),
        list,
        crate::api::files::parse(&String::from_utf8_lossy(input))
            .ok()
            .map(|it| Input::Files(it.instances)),
        crate::decode_instance(input).ok().map(|instance| Input::Files(vec![instance])),
    ];
    let valid = inputs.into_iter().flatten().map(|input| agent.request(input, out)).count();
    decode_tags(input);
    let zone = Zone::new("consul", "dc1").expect("The names are valid.");
    assert!(zone.respond(&agent, input, Transport::Udp, 0).is_none_or(|it| it.len() <= 1232));
    let is_row = crate::decode_shared(&input.to_vec().into()).is_ok();
    valid + usize::from(is_row) + crate::api::read_all(input)
}
