//! The settings that change the results of functions: the text formats, and those of text search.

use std::ops::RangeInclusive;

use crate::search_settings::SearchSettings;
use crate::{Result, error};

/// PostgreSQL's bounds of `extra_float_digits`.
const EXTRA_FLOAT_DIGITS: RangeInclusive<i8> = -15..=3;

/// The values of `DateStyle`, `IntervalStyle`, `bytea_output` and `extra_float_digits`, and the
/// settings of text search.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Styles {
    /// The output of dates and timestamps.
    pub date: DateStyle,
    /// The order of day, month and year where a text leaves it open.
    pub order: DateOrder,
    /// The output of intervals, and the meaning of a leading sign in their input.
    pub interval: IntervalStyle,
    /// Whether `bytea_output` is `escape`.
    pub escapes_bytes: bool,
    /// If positive, a float has the shortest exact form. Otherwise it is rounded.
    pub extra_float_digits: i8,
    pub(crate) search: SearchSettings,
}

/// The first part of `DateStyle`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DateStyle {
    /// `1997-12-17 07:37:16-08`.
    Iso,
    /// `12/17/1997 07:37:16 PST`.
    Sql,
    /// `Wed Dec 17 07:37:16 1997 PST`.
    Postgres,
    /// `17.12.1997 07:37:16 PST`.
    German,
}

/// The second part of `DateStyle`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DateOrder {
    /// Month, day, year.
    Mdy,
    /// Day, month, year.
    Dmy,
    /// Year, month, day.
    Ymd,
}

/// The values of `IntervalStyle`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IntervalStyle {
    /// `3 days 04:05:06`.
    Postgres,
    /// `@ 3 days 4 hours 5 mins 6 secs`.
    PostgresVerbose,
    /// `3 4:05:06`.
    SqlStandard,
    /// `P3DT4H5M6S`.
    Iso8601,
}

/// The names of each choice. The first is the one that SHOW returns.
const DATE_STYLES: &[(&str, DateStyle)] = &[
    ("ISO", DateStyle::Iso),
    ("SQL", DateStyle::Sql),
    ("Postgres", DateStyle::Postgres),
    ("PostgreSQL", DateStyle::Postgres),
    ("German", DateStyle::German),
];
const DATE_ORDERS: &[(&str, DateOrder)] = &[
    ("MDY", DateOrder::Mdy),
    ("US", DateOrder::Mdy),
    ("NonEuro", DateOrder::Mdy),
    ("NonEuropean", DateOrder::Mdy),
    ("DMY", DateOrder::Dmy),
    ("Euro", DateOrder::Dmy),
    ("European", DateOrder::Dmy),
    ("YMD", DateOrder::Ymd),
];
const INTERVAL_STYLES: &[(&str, IntervalStyle)] = &[
    ("postgres", IntervalStyle::Postgres),
    ("postgres_verbose", IntervalStyle::PostgresVerbose),
    ("sql_standard", IntervalStyle::SqlStandard),
    ("iso_8601", IntervalStyle::Iso8601),
];
const BYTEA_OUTPUTS: &[(&str, bool)] = &[("hex", false), ("escape", true)];

impl Default for Styles {
    fn default() -> Styles {
        Styles {
            date: DateStyle::Iso,
            order: DateOrder::Mdy,
            interval: IntervalStyle::Postgres,
            escapes_bytes: false,
            extra_float_digits: 1,
            search: SearchSettings::default(),
        }
    }
}

impl Styles {
    /// Changes one of the settings, as SET does.
    pub fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let invalid =
            || error!(INVALID_PARAMETER, "invalid value for parameter \"{name}\": \"{value}\"");
        match name.to_ascii_lowercase().as_str() {
            "datestyle" => *self = self.with_date_style(value).ok_or_else(invalid)?,
            "intervalstyle" => self.interval = find(INTERVAL_STYLES, value).ok_or_else(invalid)?,
            "bytea_output" => {
                self.escapes_bytes = find(BYTEA_OUTPUTS, value).ok_or_else(invalid)?
            }
            "extra_float_digits" => match value.trim_ascii().parse() {
                Ok(digits) if EXTRA_FLOAT_DIGITS.contains(&digits) => {
                    self.extra_float_digits = digits;
                }
                _ => return Err(invalid()),
            },
            other => self.search.set(other, value)?,
        }
        Ok(())
    }

    /// Returns one of the settings, as SHOW does.
    pub fn show(&self, name: &str) -> Option<String> {
        Some(match name.to_ascii_lowercase().as_str() {
            "datestyle" => {
                [name_of(DATE_STYLES, self.date)?, name_of(DATE_ORDERS, self.order)?].join(", ")
            }
            "intervalstyle" => name_of(INTERVAL_STYLES, self.interval)?.into(),
            "bytea_output" => name_of(BYTEA_OUTPUTS, self.escapes_bytes)?.into(),
            "extra_float_digits" => self.extra_float_digits.to_string(),
            other => self.search.show(other)?,
        })
    }

    /// Applies a list with a style, an order or both. A part that it lacks stays as it is.
    fn with_date_style(self, list: &str) -> Option<Styles> {
        let mut style = None;
        let mut order = None;
        for word in list.split(',').map(str::trim_ascii) {
            let is_conflict = match find(DATE_STYLES, word) {
                Some(new) => style.replace(new).is_some_and(|old| old != new),
                None => {
                    let new = find(DATE_ORDERS, word)?;
                    order.replace(new).is_some_and(|old| old != new)
                }
            };
            if is_conflict {
                return None;
            }
        }
        let implied = if style == Some(DateStyle::German) { DateOrder::Dmy } else { self.order };
        Some(Styles { date: style.unwrap_or(self.date), order: order.unwrap_or(implied), ..self })
    }
}

fn find<T: Copy>(choices: &[(&str, T)], name: &str) -> Option<T> {
    choices.iter().find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1)
}

fn name_of<T: PartialEq>(choices: &[(&'static str, T)], choice: T) -> Option<&'static str> {
    choices.iter().find(|it| it.1 == choice).map(|it| it.0)
}
