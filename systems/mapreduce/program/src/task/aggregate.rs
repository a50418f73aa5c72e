//! Hadoop's reducer `aggregate`. A key is `FUNCTION:NAME`, and the function folds its values.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::io;

use mapreduce::streaming::record::Record;

use crate::formats::writable::java_float;

/// The characters of a key or a value that an error shows.
const SHOWN: usize = 100;

/// Takes a key with its value.
type Emit<'a> = dyn FnMut((&[u8], &[u8])) -> io::Result<()> + 'a;

/// Folds sorted records, one key after the other.
pub struct Aggregator {
    /// A combiner keeps the function in the key, and outputs values that can be folded again.
    is_combiner: bool,
    group: Option<Group>,
}

struct Group {
    order: Vec<u8>,
    key: Vec<u8>,
    /// The place in the key at which the name starts.
    name_start: usize,
    state: State,
}

enum State {
    Long(i64, fn(i64, i64) -> i64),
    Double(f64),
    /// The best text so far, and how a better one compares to it.
    Text(Option<Vec<u8>>, Ordering),
    Distinct(BTreeSet<Vec<u8>>),
    Histogram(BTreeMap<Vec<u8>, i64>),
}

impl Aggregator {
    pub fn combiner() -> Aggregator {
        Aggregator { is_combiner: true, group: None }
    }

    pub fn reducer() -> Aggregator {
        Aggregator { is_combiner: false, group: None }
    }

    /// Adds the next record. If it has a new key, the result of the last one is emitted.
    pub fn add(&mut self, record: Record<'_>, emit: &mut Emit<'_>) -> io::Result<()> {
        if self.group.as_ref().is_some_and(|group| group.order != record.order()) {
            self.finish(emit)?;
        }
        let group = match &mut self.group {
            Some(group) => group,
            None => self.group.insert(Group::new(record)?),
        };
        group.state.add(record.value).ok_or_else(|| {
            let (key, value) = (show(record.key), show(record.value));
            io::Error::other(format!("aggregate needs a number for {key:?}, not {value:?}"))
        })
    }

    /// Emits the result of the last key.
    pub fn finish(&mut self, emit: &mut Emit<'_>) -> io::Result<()> {
        let Some(Group { key, name_start, state, .. }) = self.group.take() else { return Ok(()) };
        match state {
            state if !self.is_combiner => emit((&key[name_start..], &state.report())),
            State::Distinct(values) => values.iter().try_for_each(|value| emit((&key, value))),
            State::Histogram(counts) => counts.into_iter().try_for_each(|(mut value, count)| {
                value.extend(format!("\t{count}").bytes());
                emit((&key, &value))
            }),
            state => emit((&key, &state.report())),
        }
    }
}

impl Group {
    fn new(record: Record<'_>) -> io::Result<Group> {
        let colon = memchr::memchr(b':', record.key).unwrap_or(0);
        let state = match &record.key[..colon].to_ascii_lowercase()[..] {
            b"longvaluesum" => State::Long(0, i64::wrapping_add),
            b"longvaluemax" => State::Long(i64::MIN, i64::max),
            b"longvaluemin" => State::Long(i64::MAX, i64::min),
            b"doublevaluesum" => State::Double(0.0),
            b"stringvaluemax" => State::Text(None, Ordering::Greater),
            b"stringvaluemin" => State::Text(None, Ordering::Less),
            b"uniqvaluecount" => State::Distinct(BTreeSet::new()),
            b"valuehistogram" => State::Histogram(BTreeMap::new()),
            _ => {
                return Err(io::Error::other(format!(
                    "aggregate needs keys such as LongValueSum:NAME, not {:?}",
                    show(record.key)
                )));
            }
        };
        let (order, key) = (record.order().into(), record.key.into());
        Ok(Group { order, key, name_start: colon + 1, state })
    }
}

impl State {
    /// Adds a value. Returns `None` if that lacks the number which the function needs.
    fn add(&mut self, value: &[u8]) -> Option<()> {
        match self {
            State::Long(result, fold) => *result = fold(*result, parse_long(value)?),
            State::Double(sum) => *sum += parse_double(value)?,
            State::Text(best, better) => {
                if best.as_ref().is_none_or(|best| compare_as_java(value, best) == *better) {
                    *best = Some(value.into());
                }
            }
            State::Distinct(values) => _ = values.insert(value.into()),
            State::Histogram(counts) => {
                let (item, count) = match memchr::memrchr(b'\t', value) {
                    Some(tab) => (&value[..tab], parse_long(&value[tab + 1..])?),
                    None => (value, 1),
                };
                let sum = counts.entry(item.into()).or_default();
                *sum = sum.wrapping_add(count);
            }
        }
        Some(())
    }

    fn report(self) -> Vec<u8> {
        match self {
            State::Long(result, _) => result.to_string().into(),
            State::Double(sum) => java_float(sum).into(),
            State::Text(best, _) => best.unwrap_or_default(),
            State::Distinct(values) => values.len().to_string().into(),
            State::Histogram(counts) => describe(counts.into_values().collect()).into(),
        }
    }
}

/// Returns the number of some counts, and their minimum, median, maximum, mean and deviation.
fn describe(mut counts: Vec<i64>) -> String {
    assert!(!counts.is_empty(), "A group has a record.");
    counts.sort_unstable();
    let number = counts.len();
    let mean = counts.iter().copied().fold(0, i64::wrapping_add) as f64 / number as f64;
    let squares: f64 = counts.iter().map(|count| (*count as f64 - mean).powi(2)).sum();
    let [mean, deviation] = [mean, (squares / number as f64).sqrt()].map(java_float);
    let [least, median, most] = [0, number / 2, number - 1].map(|index| counts[index]);
    format!("{number}\t{least}\t{median}\t{most}\t{mean}\t{deviation}")
}

fn parse_long(text: &[u8]) -> Option<i64> {
    str::from_utf8(text).ok()?.parse().ok()
}

/// Parses a number as Java does, which allows spaces around it and a letter for its type.
fn parse_double(text: &[u8]) -> Option<f64> {
    let text = str::from_utf8(text.trim_ascii()).ok()?;
    text.parse().or_else(|_| text.trim_end_matches(['d', 'D', 'f', 'F']).parse()).ok()
}

/// Compares texts by their units in UTF-16.
fn compare_as_java(a: &[u8], b: &[u8]) -> Ordering {
    String::from_utf8_lossy(a).encode_utf16().cmp(String::from_utf8_lossy(b).encode_utf16())
}

fn show(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).chars().take(SHOWN).collect()
}
