//! The query of a URL. A parameter is obeyed or refused.

use std::collections::BTreeMap;

use dapper::question::Position;

use crate::refusal::{Refusal, Result};
use crate::units::parse_time;

type Parsed<T> = std::result::Result<T, String>;

/// The parameters that nobody has taken yet. An empty value counts as none, as forms send it.
pub struct Parameters {
    pairs: Vec<(String, String)>,
    known: Vec<&'static str>,
}

/// The place at which each collector continues, under the checksum of its name. A collector without
/// a place has no more. The first request has no cursor.
#[derive(Default)]
pub struct Cursor(Option<BTreeMap<u64, Position>>);

impl Parameters {
    pub fn of(query: &str) -> Parameters {
        let pairs = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        Parameters { pairs, known: Vec::new() }
    }

    pub fn add_all(&mut self, pairs: Vec<(String, String)>) {
        self.pairs.extend(pairs);
    }

    /// Returns all values of a parameter.
    pub fn take_all<T>(
        &mut self,
        name: &'static str,
        parse: impl Fn(&str) -> Parsed<T>,
    ) -> Result<Vec<T>> {
        self.known.push(name);
        let values =
            self.pairs.extract_if(.., |(key, _)| key == name).filter(|it| !it.1.is_empty());
        let explain = |why| Refusal::invalid(format!("The parameter {name} is wrong: {why}."));
        values.map(|(_, value)| parse(&value).map_err(explain)).collect()
    }

    /// Returns the only value of a parameter.
    pub fn take<T>(
        &mut self,
        name: &'static str,
        parse: impl Fn(&str) -> Parsed<T>,
    ) -> Result<Option<T>> {
        match self.take_all(name, parse)? {
            values if values.len() < 2 => Ok(values.into_iter().next()),
            _ => Err(Refusal::invalid(format!("The parameter {name} may appear only once."))),
        }
    }

    /// Returns the only value of a parameter that must be there.
    pub fn require(&mut self, name: &'static str) -> Result<String> {
        let value = self.take(name, |text| Ok(text.to_string()))?;
        value.ok_or_else(|| Refusal::invalid(format!("The parameter {name} is missing.")))
    }

    /// Gives a parameter a second name, whose values replace those of the first.
    pub fn alias(&mut self, name: &str, alias: &str) {
        if self.pairs.iter().any(|(key, value)| key == alias && !value.is_empty()) {
            self.pairs.retain(|(key, _)| key != name);
        }
        for (key, _) in self.pairs.iter_mut().filter(|(key, _)| key == alias) {
            *key = name.into();
        }
    }

    /// Returns the keys and the values of the parameters `NAME[KEY]=VALUE`.
    pub fn take_map(&mut self, name: &str) -> BTreeMap<String, String> {
        let mut map = BTreeMap::new();
        self.pairs.retain(|(key, value)| {
            let key = key.strip_prefix(name).and_then(|it| it.strip_prefix('[')?.strip_suffix(']'));
            let Some(key) = key else { return true };
            map.insert(key.to_string(), value.clone());
            false
        });
        map
    }

    /// Refuses the parameters that are left, have a value, and begin with a prefix.
    pub fn refuse_prefix(&mut self, prefix: &str) -> Result<()> {
        self.pairs.retain(|(key, value)| key.starts_with(prefix) && !value.is_empty());
        self.refuse_rest()
    }

    pub fn flag(&mut self, name: &'static str) -> Result<Option<bool>> {
        self.take(name, |text| text.parse().map_err(|_| "write true or false".into()))
    }

    /// Returns the range of `since` and `until`.
    pub fn starts(&mut self) -> Result<(u64, u64)> {
        self.range(["since", "until"], parse_time)
    }

    /// Returns the range between two parameters. Either may be missing.
    pub fn range(
        &mut self,
        [low, high]: [&'static str; 2],
        parse: fn(&str) -> Parsed<u64>,
    ) -> Result<(u64, u64)> {
        let first = self.take(low, parse)?.unwrap_or(0);
        match self.take(high, parse)?.unwrap_or(u64::MAX) {
            last if last < first => Err(Refusal::invalid(format!("{low} is beyond {high}."))),
            last => Ok((first, last)),
        }
    }

    /// Refuses the parameters that are left.
    pub fn finish(self) -> Result<()> {
        self.refuse_rest()
    }

    fn refuse_rest(&self) -> Result<()> {
        let Some((name, _)) = self.pairs.first() else { return Ok(()) };
        let known = if self.known.is_empty() { "none".into() } else { self.known.join(", ") };
        Err(Refusal::invalid(format!("There is no parameter {name:?}. This path takes {known}.")))
    }
}

impl Cursor {
    pub fn parse(text: &str) -> Parsed<Cursor> {
        let place = |part: &str| {
            let numbers = part.split('.').map(|it| u64::from_str_radix(it, 16).ok());
            let [key, segment, offset, at] =
                numbers.collect::<Option<Vec<_>>>()?.try_into().ok()?;
            Some((key, Position(segment, offset, at)))
        };
        let places = text.split('-').map(place).collect::<Option<_>>();
        places.map(Some).map(Cursor).ok_or_else(|| "pass it as a response has it".into())
    }

    /// Returns where a collector continues.
    pub fn position(&self, name: &str) -> Option<Position> {
        self.0.as_ref().map_or(Some(Position::NEWEST), |places| places.get(&key(name)).copied())
    }

    /// Returns the next cursor, unless none of these collectors has more. A silent collector drops
    /// out, which the warning about it tells the reader.
    pub fn advance(
        &mut self,
        names: &[String],
        positions: impl IntoIterator<Item = Option<Position>>,
    ) -> Option<String> {
        let places = names.iter().zip(positions).filter_map(|(name, it)| Some((key(name), it?)));
        let places = self.0.insert(places.collect()).iter();
        let parts = places.map(|(key, Position(a, b, c))| format!("{key:x}.{a:x}.{b:x}.{c:x}"));
        Some(Vec::from_iter(parts).join("-")).filter(|text| !text.is_empty())
    }
}

fn key(name: &str) -> u64 {
    crc32c::crc32c(name.as_bytes()).into()
}
