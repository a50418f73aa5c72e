//! The protocols of the experiment, and the replication protocols that are not in it.

use exhibit::{Exhibit, Lab, Settings};
use protocols::crdt::or_map::{self, Entries};
use protocols::crdt::or_set::{self, Elements};
use protocols::crdt::register::{Content, Write};
use protocols::crdt::sequence::{self, Text};
use protocols::crdt::set::Add;
use protocols::crdt::{Changed, Update, jupiter};
use protocols::register::abd::Abd;
use protocols::register::chain::Chain;
use protocols::register::craq::Craq;
use protocols::register::primary_backup::PrimaryBackup;
use protocols::register::quorums::Quorums;
use protocols::register::{Indication, Request, ivy};
use simulator::{AnySubject, AnyValue};
use store::lab::Store;

use super::local::LocalLab;
use super::register::{AnyRegister, RegisterReply, Unmonitored};

/// The replication protocols without a row of their own, with the reason.
pub const EXCLUDED: &[(&[&str], &str)] = &[
    (&["raft", "replica"], "the row of store measures them, with a register on top"),
    (&["multi-paxos"], "the row of store-multi-paxos measures it, with a register on top"),
    (&["zab"], "the row of store-zab measures it, with a register on top"),
    (&["viewstamped"], "the row of store-viewstamped measures it, with a register on top"),
    (&["store-members", "store-watches", "store-services"], "they read and write as store does"),
    (&["store-pbft", "store-hotstuff"], "they need over two thirds of the nodes on one side"),
    (&["g-counter", "pn-counter"], "a counter cannot hold a written value"),
];

/// A text holds the number `n` as the character `FIRST_LETTER + n`. More than 20,000 ideographs
/// follow this one, and a run has at most 1,440 requests.
const FIRST_LETTER: u32 = 0x4E00;

/// Returns the registers of this size. Each name is that of a protocol, with its parameters.
pub(super) fn all(nodes: usize) -> Vec<(&'static str, AnyRegister)> {
    let store = || AnyRegister::from(Lab::<Store>::new(nodes));
    let abd = || AnyRegister::from(Lab::<Abd<u64>>::new(nodes));
    let like =
        |name, other: AnyRegister| (name, AnyRegister { subject: find(name, nodes), ..other });
    let page = |_, write: Option<u64>| {
        let read = ivy::Request::Read { page: 0 };
        AnyValue::new(write.map_or(read, |value| ivy::Request::Write { page: 0, value }))
    };
    let mut list = vec![
        ("store", store()),
        like("store-multi-paxos", store()),
        like("store-zab", store()),
        like("store-viewstamped", store()),
        ("abd", abd()),
        like("backup-catch-up", abd()),
        like("ivy", AnyRegister { request_for: page, ..abd() }),
        unmonitored::<Quorums<u64>>("quorum-register", nodes),
        unmonitored::<Quorums<u64>>("quorum-register r=1 w=1", nodes),
        unmonitored::<Quorums<u64>>("quorum-register stand_ins=2", nodes),
        unmonitored::<PrimaryBackup<u64>>("primary-backup", nodes),
        unmonitored::<PrimaryBackup<u64>>("primary-backup mode=semi-synchronous", nodes),
        unmonitored::<PrimaryBackup<u64>>("primary-backup mode=asynchronous", nodes),
        unmonitored::<Chain<u64>>("chain-replication", nodes),
        unmonitored::<Craq<u64>>("craq", nodes),
    ];
    list.extend(convergent(nodes));
    list.push(("local", LocalLab { nodes }.into()));
    list
}

/// Returns the convergent data types. Clients write rising numbers, so the highest element of a set
/// or a text is the latest write. Their states grow large, and are repeated rarely: no message is
/// lost but in the partition, which outlasts the requests.
fn convergent(nodes: usize) -> Vec<(&'static str, AnyRegister)> {
    type Adapter = (fn(u64, Option<u64>) -> AnyValue, fn(&AnyValue) -> Option<RegisterReply>);
    let write = |number, _| AnyValue::new(Update(Write(number)));
    let elements = |it: &AnyValue| highest(it.expect::<Changed<Elements>>().0.0.iter().copied());
    let set: Adapter =
        (|number, _| AnyValue::new(Update(or_set::Operation::Add(number))), elements);
    let map: Adapter = (
        |value, _| AnyValue::new(Update(or_map::Operation::Put { key: 0, value })),
        |it| highest(it.expect::<Changed<Entries>>().0.0.values().flatten().copied()),
    );
    let text: Adapter = (
        |number, _| {
            let letter = char::from_u32(FIRST_LETTER + number as u32).expect("Numbers are small.");
            AnyValue::new(Update(sequence::Operation::Insert { at: 0, piece: letter.into() }))
        },
        |it| highest_letter(&it.expect::<Changed<Text>>().0),
    );
    let adapters: [(&str, Adapter); _] = [
        ("lww-register", (write, |it| highest(it.expect::<Changed<Content>>().0.0))),
        ("mv-register", (write, elements)),
        ("or-map", map),
        ("g-set interval=1s", (|number, _| AnyValue::new(Update(Add(number))), elements)),
        ("two-phase-set interval=1s", set),
        ("or-set interval=1s", set),
        ("delta-or-set", set),
        ("broadcast-replication", set),
        ("rga interval=1s ships=changes", text),
        ("rga-operations", text),
        ("jupiter", (text.0, |it| highest_letter(it.expect::<jupiter::Indication>().as_ref()))),
    ];
    let register = |(name, (request_for, reply_in)): (&'static str, Adapter)| {
        let subject = find(&format!("{name} invariants=none"), nodes);
        let (one_at_a_time, reports_content) = (false, true);
        (name, AnyRegister { subject, one_at_a_time, reports_content, request_for, reply_in })
    };
    adapters.map(register).into()
}

fn highest_letter(text: &Text) -> Option<RegisterReply> {
    let letters = text.0.iter().flat_map(|piece| piece.chars());
    highest(letters.filter_map(|it| u32::from(it).checked_sub(FIRST_LETTER)).map(u64::from))
}

/// Returns the report of a content, which completes the write of its highest number.
fn highest(numbers: impl IntoIterator<Item = u64>) -> Option<RegisterReply> {
    numbers.into_iter().max().map(|it| RegisterReply { number: Some(it), read: Some(it) })
}

/// Returns a register that a partition may make inconsistent.
fn unmonitored<P>(name: &'static str, nodes: usize) -> (&'static str, AnyRegister)
where
    P: Exhibit<Request = Request<u64>, Indication = Indication<u64>>,
{
    let parameters = name.strip_prefix(P::CARD.name).expect("The name is that of the protocol.");
    (name, Unmonitored(Lab::<P>::new(nodes).with(parameters)).into())
}

/// Returns a protocol by its name and parameters. Its family has compiled it already.
fn find(name: &str, nodes: usize) -> AnySubject {
    let mut words = name.split(' ');
    let protocol = words.next();
    let parameters = words.filter_map(|word| word.split_once('='));
    let parameters = parameters.map(|(name, value)| (name.into(), value.into())).collect();
    let settings = Settings { nodes: Some(nodes), parameters, ..Settings::default() };
    let families =
        [protocols::register::lab::entries, protocols::crdt::lab::entries, store::lab::entries];
    let mut entries = families.into_iter().flat_map(|entries| entries());
    let entry = entries.find(|entry| Some(entry.card.name) == protocol).expect("It exists.");
    let subject = entry.runs().and_then(|runs| runs.subject(&settings));
    subject.unwrap_or_else(|why| panic!("{name}: {why}"))
}
