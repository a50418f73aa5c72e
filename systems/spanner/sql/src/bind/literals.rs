//! Keeps the meaning of the strings in a stored text, which every statement binds again.
//!
//! `'2024-01-01'` as a `timestamptz` depends on the session's time zone, and `'today'` also on the
//! clock. `'t'::regclass` depends on the catalog. Only binding shows the type of a string, so the
//! binder reports each conversion.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::Arc;

use spanner_values::{
    Environment, Error, IntervalStyle, Names, Result, Styles, Type, Value, Zone, error,
    quote_literal,
};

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

    /// Returns the text with each date, time and interval in a form that [`parse_frozen`] reads
    /// as this environment does.
    pub fn freeze(&self, text: &str, environment: &Environment) -> Result<String> {
        // Only this style changes the input of an interval.
        let is_standard = environment.styles.interval == IntervalStyle::SqlStandard;
        self.rewrite(text, &environment.with_default_styles(), |ty, _| {
            is_time(ty) || is_standard && ty.element().unwrap_or(ty) == Type::Interval
        })
    }

    /// Returns whether a string names the relation or index with this OID.
    pub fn has_name_of(&self, oid: u32) -> bool {
        let mut conversions = self.by_start.values().flat_map(|it| &it.conversions);
        conversions.any(|(ty, value)| is_name_of(oid, *ty, value))
    }

    /// Returns the text with the name that a relation or an index has in this environment.
    pub fn rename(&self, text: &str, oid: u32, environment: &Environment) -> Result<String> {
        self.rewrite(text, environment, |ty, value| is_name_of(oid, ty, value))
    }

    /// Returns the text in which some strings are replaced by the output of their values.
    fn rewrite(
        &self,
        text: &str,
        environment: &Environment,
        is_replaced: impl Fn(Type, &Value) -> bool,
    ) -> Result<String> {
        let mut frozen = String::new();
        let mut copied = 0;
        for (start, Literal { end, conversions }) in &self.by_start {
            let replaced = conversions.iter().filter(|(ty, value)| is_replaced(*ty, value));
            let forms = replaced.map(|(ty, value)| ty.output(value, environment));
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

/// Returns the environment of no session: the default time zone, and a time long ago.
pub fn neutral_environment(names: Arc<dyn Names>) -> Environment {
    Environment { zone: Zone::default(), transaction_start: 0, names, styles: Styles::default() }
}

/// Returns whether the time, the time zone or the styles of a session can change the value that a
/// string has as a type, or as an array of that type.
pub fn depends_on_session(string: &str, ty: Type) -> bool {
    let has_word = string.contains(char::is_alphabetic);
    let is_year_first = string.bytes().take_while(u8::is_ascii_digit).count() > 2;
    match ty {
        Type::TimestampTz | Type::TimeTz => true,
        Type::Date | Type::Timestamp => has_word || !is_year_first,
        Type::Time => has_word,
        Type::Interval => string.contains('-'),
        _ => false,
    }
}

/// Reads a string of a view, in the default styles. Fails if it has its value only in this session:
/// an earlier version stored such strings without their author's time zone and time.
pub fn parse_frozen(view: &str, string: &str, ty: Type, own: &Environment) -> Result<Value> {
    let value = ty.parse(string, &own.with_default_styles())?;
    if is_time(ty) && value != ty.parse(string, &neutral_environment(own.names.clone()))? {
        let error = error!(
            PREREQUISITE,
            "view \"{view}\" was stored without the time zone and the time in which to read {}",
            quote_literal(string)
        );
        return Err(error.with_hint(
            "Set the intended time zone, and run CREATE OR REPLACE VIEW with the text in pg_views.",
        ));
    }
    Ok(value)
}

fn is_name_of(oid: u32, ty: Type, value: &Value) -> bool {
    let wanted = Value::from(oid);
    match (ty, value) {
        (Type::Regclass, _) => *value == wanted,
        (Type::Array(Type::Regclass), Value::Array(elements)) => elements.contains(&wanted),
        _ => false,
    }
}

fn address(string: &Value) -> usize {
    string.text().as_ptr().addr()
}

fn is_time(ty: Type) -> bool {
    ty.element().unwrap_or(ty).category().0 == 'D'
}
