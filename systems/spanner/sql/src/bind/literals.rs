//! Fixes the dates and times in the text of a view, which every statement binds again.
//!
//! `'2024-01-01'` as a `timestamptz` depends on the session's time zone, and `'today'` also on the
//! clock. Only binding shows the type of a string, so the binder reports each conversion.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;

use spanner_values::{Environment, Error, Result, Type, Value, quote_literal};

/// The strings of one text.
#[derive(Default)]
pub struct Literals {
    /// The first byte of each string in the text, by the address that all copies of its value
    /// share. Equal strings can have different types. The entry keeps the address in use.
    origins: HashMap<usize, (Value, usize)>,
    by_start: BTreeMap<usize, Literal>,
}

#[derive(Default)]
struct Literal {
    end: usize,
    /// Its values. BETWEEN and IN convert their first operand more than once.
    conversions: Vec<(Type, Value)>,
}

impl Literals {
    /// Notes that a string stands at these bytes of the text.
    pub fn add(&mut self, string: &Value, bytes: &Range<usize>) {
        self.origins.insert(address(string), (string.clone(), bytes.start));
        self.by_start.entry(bytes.start).or_default().end = bytes.end;
    }

    /// Notes the value that a string has as a type.
    pub fn note_conversion(&mut self, string: &Value, ty: Type, value: &Value) {
        if let Some((_, start)) = self.origins.get(&address(string)) {
            self.by_start.entry(*start).or_default().conversions.push((ty, value.clone()));
        }
    }

    /// Returns the text with each date and time in a form that all sessions read alike.
    pub fn freeze(&self, text: &str, environment: &Environment) -> Result<String> {
        let mut frozen = String::new();
        let mut copied = 0;
        for (start, Literal { end, conversions }) in &self.by_start {
            let times = conversions.iter().filter(|(ty, _)| is_time(*ty));
            let forms = times.map(|(ty, value)| ty.output(value, environment));
            // The form of a timestamp with an offset also serves as one without, and as a date.
            let Some(form) = forms.max_by_key(String::len) else { continue };
            for (ty, value) in conversions {
                if ty.parse(&form, environment)? != *value {
                    return Err(Error::unsupported("a literal with two types in a view"));
                }
            }
            frozen += &text[copied..*start];
            frozen += &quote_literal(&form);
            copied = *end;
        }
        Ok(frozen + &text[copied..])
    }
}

fn address(string: &Value) -> usize {
    string.text().as_ptr().addr()
}

fn is_time(ty: Type) -> bool {
    ty.element().unwrap_or(ty).category().0 == 'D'
}
