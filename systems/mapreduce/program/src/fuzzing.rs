//! The parsers of this program, for the fuzzer and for seeded tests.

use mapreduce::Master;
use mapreduce::streaming::keys::{KeyParts, Partitioner};
use mapreduce::streaming::lines::{SplitLines, splits};
use mapreduce::streaming::record::Layout;
use mapreduce::streaming::selection::Selection;
use replica::{Machine, Operation};

use crate::formats::Pair;
use crate::formats::codec::Codec;
use crate::formats::input::Framing;
use crate::job::Settings;
use crate::job::configuration::Configuration;
use crate::job::options::Options;
use crate::net::wire::{GfsAccount, Request, SERVICE};
use crate::pattern;
use crate::shell::Call;
use crate::task::tracker::Tracker;

/// Gives the same bytes to every parser.
///
/// # Panics
/// Panics only if it has found a bug.
pub fn decode(input: &[u8]) {
    let frame = [&(input.len() as u32).to_be_bytes(), input].concat();
    _ = login::decode::<login::Greeting<GfsAccount>>(&mut &frame[..], SERVICE.max_frame);
    let mut master = Master::default();
    match login::decode(&mut &frame[..], SERVICE.max_frame).ok().and_then(Request::into_operation) {
        Some(Operation::Update(command)) => _ = master.apply(command, 0),
        Some(Operation::Read(query) | Operation::LocalRead(query)) => _ = master.query(&query),
        None => {}
    }
    _ = Layout::of(input).filter(|it| it.size() <= input.len()).map(|it| it.record(input));
    let text = String::from_utf8_lossy(input);
    let (first, rest) = text.split_once('\n').unwrap_or((&text, ""));
    _ = Tracker::default().note(first);
    _ = pattern::expand_braces(first);
    _ = Configuration::default().read(input);
    _ = Call::parse(&Vec::from_iter(text.split(' ').map(String::from)));
    _ = Selection::parse(first, b"\t").map(|selection| selection.select(rest.as_bytes()));
    read_in_all_formats(input);
    if let Ok(parts) = KeyParts::parse(first, b"\t") {
        parts.append_rank(rest.as_bytes(), &mut Vec::new());
        Partitioner::Parts(parts).partition(rest.as_bytes(), &[], 7);
    }
    let required = ["-input", "in", "-output", "out", "-mapper", first];
    _ = Options::parse(&Vec::from_iter(required.into_iter().chain(rest.lines())))
        .and_then(|options| Settings::new(&options, 0));
    let length = input.len() as u64;
    assert_eq!(lines(input, 3 + length / 5), lines(input, length), "Splits change the lines.");
}

fn read_in_all_formats(file: &[u8]) {
    let framings = [
        Framing::KeyedLines(b'\t'),
        Framing::Delimited(b"\n\n".into()),
        Framing::Elements { begin: b"{".into(), end: b"}".into() },
        Framing::Sequence { is_hex: true },
        Framing::Objects { may_be_text: false },
    ];
    let compressed = Codec::ALL.map(|codec| (Framing::Lines, Some(codec)));
    for (framing, codec) in framings.map(|it| (it, None)).into_iter().chain(compressed) {
        let Ok(mut records) = framing.open(Box::new(file), codec, 0..u64::MAX) else { continue };
        // A small file can hold billions of compressed records.
        for _ in 0..file.len() {
            if !records.next(&mut Pair::default()).unwrap_or(false) {
                break;
            }
        }
    }
}

/// Returns what the mappers of all splits read together.
fn lines(file: &[u8], size: u64) -> Vec<u8> {
    let mut all = Vec::new();
    for range in splits(file.len() as u64, size) {
        let mut rest = file[range.start as usize..].to_vec();
        let mut lines = SplitLines::new(range);
        all.extend(lines.take(&mut rest));
        all.extend(lines.finish());
    }
    all
}
