//! The traces of an imagined shop, as its services would export them.

use dapper::draft::Draft;
use dapper::schema::KINDS;
use dapper::wire::{Content, put_message};
use model::Random;

/// The spans of an export: what the SDKs send at a time.
pub const EXPORT_SPANS: usize = 512;

/// The path at which Jaeger takes spans in its own format.
pub const JAEGER_SPANS: &str = "/jaeger.api_v2.CollectorService/PostSpans";

/// The spans of a trace: the service, the name, the number of the parent from 1 on, and the start
/// and the end in percent. Each service has two.
pub const TRACE: [(&str, &str, u64, u64, u64); 10] = [
    ("frontend", "POST /checkout", 0, 0, 100),
    ("frontend", "render page", 1, 90, 98),
    ("checkout", "PlaceOrder", 1, 3, 88),
    ("checkout", "validate cart", 3, 4, 10),
    ("stock", "Reserve", 3, 12, 45),
    ("stock", "Ship", 3, 76, 86),
    ("payment", "Charge", 3, 12, 74),
    ("payment", "check fraud", 7, 15, 40),
    ("database", "UPDATE stock", 5, 16, 42),
    ("database", "INSERT payment", 7, 44, 70),
];

/// One trace.
pub struct Order {
    pub id: u128,
    start: u64,
    duration: u64,
    has_failed: bool,
    /// The values of its attributes.
    user: String,
    note: String,
}

impl Order {
    /// Draws an order whose spans each have a note of this many random bytes, in hexadecimal.
    pub fn draw(random: &mut Random, start: u64, note_bytes: usize) -> Order {
        Order {
            id: u128::from(random.bits()) << 64 | u128::from(random.bits() | 1),
            start,
            duration: (8_000_000 + random.below(30_000_000)) << u8::from(random.chance(1, 10)),
            has_failed: random.chance(1, 50),
            user: random.below(1_000_000).to_string(),
            note: (0..note_bytes / 8).map(|_| format!("{:016x}", random.bits())).collect(),
        }
    }
}

/// Returns the export of one service for these orders. `encode` chooses the protocol.
pub fn export(orders: &[Order], service: usize, encode: fn(&[Draft]) -> Vec<u8>) -> Vec<u8> {
    let attributes = Vec::from_iter(orders.iter().map(|order| {
        let (user, note) = (&*order.user, &*order.note);
        [("user.id", user), ("order.note", note), ("rpc.system", "grpc"), ("shop.region", "north")]
    }));
    let drafts = orders.iter().zip(&attributes).flat_map(|(order, attributes)| {
        [2 * service, 2 * service + 1].map(|at| {
            let (service, name, parent, start, end) = TRACE[at];
            let id = |number: u64| (order.id as u64).wrapping_mul(number);
            let time = |percent| order.start + order.duration * percent / 100;
            let is_local = parent > 0 && TRACE[parent as usize - 1].0 == service;
            Draft {
                service,
                trace: order.id,
                id: id(at as u64 + 1),
                parent: id(parent),
                name,
                kind: if is_local { 1 } else { 2 },
                times: (time(start), time(end)),
                is_error: order.has_failed && name == "check fraud",
                attributes,
                ..Draft::default()
            }
        })
    });
    encode(&Vec::from_iter(drafts))
}

/// Returns a message `PostSpansRequest` with the spans of one service.
pub fn as_jaeger(drafts: &[Draft]) -> Vec<u8> {
    let mut bytes = Vec::new();
    put_message(1, &mut bytes, |out| {
        drafts.iter().for_each(|draft| put_message(1, out, |out| put_jaeger_span(draft, out)));
        put_message(2, out, |out| Content::Bytes(drafts[0].service.as_bytes()).put(1, out));
    });
    bytes
}

fn put_jaeger_span(draft: &Draft, out: &mut Vec<u8>) {
    let put_ids = |span: u64, out: &mut Vec<u8>| {
        Content::Bytes(&draft.trace.to_be_bytes()).put(1, out);
        Content::Bytes(&span.to_be_bytes()).put(2, out);
    };
    put_ids(draft.id, out);
    Content::Bytes(draft.name.as_bytes()).put(3, out);
    if draft.parent != 0 {
        put_message(4, out, |out| put_ids(draft.parent, out));
    }
    for (number, nanos) in [(6, draft.times.0), (7, draft.times.1 - draft.times.0)] {
        put_message(number, out, |out| {
            Content::Varint(nanos / 1_000_000_000).put(1, out);
            Content::Varint(nanos % 1_000_000_000).put(2, out);
        });
    }
    let own = [("span.kind", KINDS[draft.kind as usize]), ("error", "true")];
    for (key, value) in draft.attributes.iter().chain(&own[..1 + usize::from(draft.is_error)]) {
        put_message(8, out, |out| {
            Content::Bytes(key.as_bytes()).put(1, out);
            Content::Bytes(value.as_bytes()).put(3, out);
        });
    }
}
