//! The filter, the order and the page of `ListBackups`.
//!
//! A filter compares fields with values, and joins the comparisons with AND, OR, NOT or `-`, and
//! parentheses. As in all of Google's APIs, OR binds more tightly than AND. Case does not matter.

use std::cmp::Ordering;
use std::collections::VecDeque;

use bigtable_rows::{Backup, Error, limits};

/// The bytes of a filter, or of an order: about twenty whole names.
const TEXT_BYTES: usize = 4 << 10;

/// The fields of an order: each of the seven twice.
const MAX_SORT_FIELDS: usize = 14;

const COMPARATORS: [&str; 7] = ["<=", ">=", "!=", "<", ">", "=", ":"];

pub struct BackupQuery {
    filter: Condition,
    /// The fields to sort by, each with whether it descends.
    order: Vec<(Attribute, bool)>,
    /// The place of the last backup of the previous page, which may be gone.
    after: Option<Place>,
    size: usize,
}

/// The place of a backup in an order. Its text is the token of a page.
struct Place {
    values: Vec<Value>,
    name: String,
}

enum Condition {
    All(Vec<Condition>),
    Any(Vec<Condition>),
    Not(Box<Condition>),
    Comparison(Attribute, &'static str, Value),
}

#[derive(Clone, Copy)]
enum Attribute {
    Name,
    SourceTable,
    State,
    StartTime,
    EndTime,
    ExpireTime,
    SizeBytes,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Value {
    Text(String),
    Number(i64),
}

#[derive(PartialEq)]
enum Token<'a> {
    Open,
    Close,
    Comparator(&'static str),
    Word(&'a str),
    Quoted(&'a str),
}

struct Parser<'a>(VecDeque<Token<'a>>);

impl BackupQuery {
    pub fn new(filter: &str, order: &str, size: i64, token: &str) -> Result<BackupQuery, Error> {
        limits::check(filter.len().max(order.len()), TEXT_BYTES, "bytes in a filter or an order")?;
        let filter = filter.to_ascii_lowercase();
        let mut parser = Parser(tokenize(&filter)?);
        let filter = parser.conjunction(1)?;
        if !parser.0.is_empty() {
            return Err(Error::invalid("The filter closes a parenthesis that is not open."));
        }
        let order = if order.trim().is_empty() { "start_time desc" } else { order };
        let order: Vec<_> = order.split(',').map(read_order).collect::<Result<_, _>>()?;
        limits::check(order.len(), MAX_SORT_FIELDS, "fields in order_by")?;
        let mut after = None;
        if !token.is_empty() {
            let foreign = || Error::invalid("The page_token is not from a list with this order.");
            after = Some(Place::parse(token, &order).ok_or_else(foreign)?);
        }
        let size = if size > 0 { size as usize } else { usize::MAX };
        Ok(BackupQuery { filter, order, after, size })
    }

    /// Keeps the backups of the page, in order. Returns the token of the next page, or nothing.
    pub fn select(&self, backups: &mut Vec<Backup>) -> String {
        backups.retain(|backup| self.filter.holds(backup));
        if let Some(after) = &self.after {
            backups.retain(|backup| self.compare(&self.place(backup), after).is_gt());
        }
        backups.sort_by(|a, b| self.compare(&self.place(a), &self.place(b)));
        if backups.len() <= self.size {
            return String::new();
        }
        backups.truncate(self.size);
        self.place(&backups[self.size - 1]).to_token()
    }

    fn place(&self, backup: &Backup) -> Place {
        let values = self.order.iter().map(|(attribute, _)| attribute.of(backup)).collect();
        Place { values, name: backup.name.to_string() }
    }

    fn compare(&self, a: &Place, b: &Place) -> Ordering {
        let pairs = a.values.iter().zip(&b.values).zip(&self.order);
        let mut orderings =
            pairs.map(|((a, b), (_, descends))| if *descends { b.cmp(a) } else { a.cmp(b) });
        orderings.find(|it| it.is_ne()).unwrap_or_else(|| a.name.cmp(&b.name))
    }
}

impl Place {
    /// Joins the values and the name with spaces, which no name has.
    fn to_token(&self) -> String {
        let words = self.values.iter().map(|value| match value {
            Value::Text(text) => text.clone(),
            Value::Number(number) => number.to_string(),
        });
        Vec::from_iter(words.chain([self.name.clone()])).join(" ")
    }

    fn parse(token: &str, order: &[(Attribute, bool)]) -> Option<Place> {
        let mut words = token.split(' ');
        let mut values = Vec::new();
        for (attribute, _) in order {
            let word = words.next()?;
            values.push(match attribute {
                Attribute::Name | Attribute::SourceTable | Attribute::State => {
                    Value::Text(word.into())
                }
                _ => Value::Number(word.parse().ok()?),
            });
        }
        let name = words.next()?.into();
        words.next().is_none().then_some(Place { values, name })
    }
}

impl Condition {
    fn holds(&self, backup: &Backup) -> bool {
        match self {
            Condition::All(parts) => parts.iter().all(|it| it.holds(backup)),
            Condition::Any(parts) => parts.iter().any(|it| it.holds(backup)),
            Condition::Not(inner) => !inner.holds(backup),
            Condition::Comparison(attribute, comparator, value) => {
                match (attribute.of(backup), *comparator, value) {
                    (Value::Text(text), ":", Value::Text(part)) => text.contains(part),
                    (found, "<", _) => found < *value,
                    (found, "<=", _) => found <= *value,
                    (found, ">", _) => found > *value,
                    (found, ">=", _) => found >= *value,
                    (found, "!=", _) => found != *value,
                    (found, ..) => found == *value,
                }
            }
        }
    }
}

impl Attribute {
    fn named(name: &str) -> Result<Attribute, Error> {
        Ok(match name {
            "name" => Attribute::Name,
            "source_table" => Attribute::SourceTable,
            "state" => Attribute::State,
            "start_time" => Attribute::StartTime,
            "end_time" => Attribute::EndTime,
            "expire_time" => Attribute::ExpireTime,
            "size_bytes" => Attribute::SizeBytes,
            _ => {
                return Err(Error::invalid(format!(
                    "A backup has no field {name:?}. Use name, source_table, state, start_time, \
                     end_time, expire_time or size_bytes."
                )));
            }
        })
    }

    fn of(self, backup: &Backup) -> Value {
        match self {
            Attribute::Name => Value::Text(backup.name.to_ascii_lowercase()),
            Attribute::SourceTable => Value::Text(backup.table.to_ascii_lowercase()),
            Attribute::State if backup.ended_at.is_some() => Value::Text("ready".into()),
            Attribute::State => Value::Text("creating".into()),
            Attribute::StartTime => Value::Number(backup.started_at),
            Attribute::EndTime => Value::Number(backup.ended_at.unwrap_or(backup.started_at)),
            Attribute::ExpireTime => Value::Number(backup.expires_at),
            Attribute::SizeBytes => Value::Number(backup.bytes as i64),
        }
    }

    fn parse(self, text: &str) -> Result<Value, Error> {
        let wrong = |form: &str| Error::invalid(format!("{text:?} in the filter must be {form}."));
        match self {
            _ if text.contains('*') => Err(wrong("without *. Search for a part with name:PART")),
            Attribute::Name | Attribute::SourceTable | Attribute::State => {
                Ok(Value::Text(text.into()))
            }
            Attribute::SizeBytes => text.parse().map(Value::Number).map_err(|_| wrong("a number")),
            Attribute::StartTime | Attribute::EndTime | Attribute::ExpireTime => {
                let time = text.parse::<jiff::Timestamp>();
                let time = time.map_err(|_| wrong("a time such as \"2030-03-28T14:50:00Z\""))?;
                Ok(Value::Number(time.as_microsecond()))
            }
        }
    }
}

impl<'a> Parser<'a> {
    fn conjunction(&mut self, depth: usize) -> Result<Condition, Error> {
        let mut parts = Vec::new();
        while self.0.front().is_some_and(|next| *next != Token::Close) {
            if !parts.is_empty() {
                self.skip(&Token::Word("and"));
            }
            let mut alternatives = vec![self.term(depth)?];
            while self.skip(&Token::Word("or")) {
                alternatives.push(self.term(depth)?);
            }
            parts.push(Condition::Any(alternatives));
        }
        Ok(Condition::All(parts))
    }

    fn term(&mut self, depth: usize) -> Result<Condition, Error> {
        limits::check(depth, limits::DEPTH, "levels in the filter")?;
        if self.skip(&Token::Word("not")) {
            return Ok(Condition::Not(self.term(depth + 1)?.into()));
        }
        if self.skip(&Token::Open) {
            let inner = self.conjunction(depth + 1)?;
            if !self.skip(&Token::Close) {
                return Err(Error::invalid("The filter does not close a parenthesis."));
            }
            return Ok(inner);
        }
        let (
            Some(Token::Word(name)),
            Some(Token::Comparator(comparator)),
            Some(Token::Word(value) | Token::Quoted(value)),
        ) = (self.0.pop_front(), self.0.pop_front(), self.0.pop_front())
        else {
            return Err(Error::invalid("The filter must compare fields, as in name:monday."));
        };
        let attribute = Attribute::named(name)?;
        Ok(Condition::Comparison(attribute, comparator, attribute.parse(value)?))
    }

    /// Removes the next token if it is this one.
    fn skip(&mut self, token: &Token<'a>) -> bool {
        self.0.pop_front_if(|next| next == token).is_some()
    }
}

fn tokenize(text: &str) -> Result<VecDeque<Token<'_>>, Error> {
    let mut tokens = VecDeque::new();
    let mut rest = text.trim();
    while !rest.is_empty() {
        let comparator = COMPARATORS.into_iter().find(|it| rest.starts_with(it));
        let is_value = matches!(tokens.back(), Some(Token::Comparator(_)));
        let (token, after) = match (rest.as_bytes()[0], comparator) {
            (b'(', _) => (Token::Open, &rest[1..]),
            (b')', _) => (Token::Close, &rest[1..]),
            (b'-', _) if !is_value => (Token::Word("not"), &rest[1..]),
            (mark @ (b'"' | b'\''), _) => {
                let unclosed = || Error::invalid("The filter does not close a quotation mark.");
                let (quoted, after) =
                    rest[1..].split_once(char::from(mark)).ok_or_else(unclosed)?;
                (Token::Quoted(quoted), after)
            }
            (_, Some(comparator)) => (Token::Comparator(comparator), &rest[comparator.len()..]),
            (_, None) => {
                // A value may have colons, as a time and some projects do.
                let ends = if is_value { "()" } else { "()<>!=:" };
                let end = rest
                    .char_indices()
                    .skip(1)
                    .find(|(_, it)| it.is_whitespace() || ends.contains(*it));
                let (word, after) = rest.split_at(end.map_or(rest.len(), |(index, _)| index));
                (Token::Word(word), after)
            }
        };
        tokens.push_back(token);
        rest = after.trim_start();
    }
    Ok(tokens)
}

fn read_order(text: &str) -> Result<(Attribute, bool), Error> {
    let text = text.to_ascii_lowercase();
    match Vec::from_iter(text.split_whitespace())[..] {
        [name] | [name, "asc"] => Ok((Attribute::named(name)?, false)),
        [name, "desc"] => Ok((Attribute::named(name)?, true)),
        _ => Err(Error::invalid("order_by must name fields, as in \"start_time desc, name\".")),
    }
}
