//! The rows of the tables that describe the session itself.

use spanner_values::{Row, Value};

use crate::settings::{self, Definition, Kind, Settings, Source};

/// The rows of `pg_cursors` and `pg_prepared_statements` at the start of a statement.
#[derive(Default)]
pub struct SessionRows {
    pub cursors: Vec<Row>,
    pub statements: Vec<Row>,
}

pub struct SessionView<'a> {
    pub settings: &'a Settings,
    /// Returns a setting as SHOW does, also one that belongs to the transaction.
    pub show: &'a dyn Fn(&str) -> String,
    pub rows: &'a SessionRows,
}

impl SessionView<'_> {
    pub(super) fn settings(&self) -> Vec<Row> {
        settings::listed().into_iter().map(|it| self.setting(it)).collect()
    }

    fn setting(&self, &(name, default, kind): &Definition) -> Row {
        let (unit, bounds) = match kind {
            Kind::Integer(unit, least, most) => (Some(unit), Some([least, most])),
            _ => (None, None),
        };
        let in_units = |text: &str| match unit.and_then(|it| it.parse(text)) {
            Some(count) => count.to_string(),
            None => text.into(),
        };
        let (type_name, words) = match kind {
            Kind::Word(words) => ("enum", Some(words.iter().map(|it| Value::from(*it)))),
            Kind::Isolation => ("enum", None),
            Kind::Real => ("real", None),
            _ if unit.is_some() || default.parse::<i32>().is_ok() => ("integer", None),
            _ if ["on", "off"].contains(&default) => ("bool", None),
            _ => ("string", None),
        };
        let source = match self.settings.source(name) {
            Source::Default => "default",
            Source::Server => "command line",
            Source::Database => "database",
            Source::User => "user",
            Source::DatabaseUser => "database user",
            Source::Client => "client",
            Source::Session => "session",
        };
        row![
            name,
            in_units(&(self.show)(name)),
            unit.and_then(settings::Unit::name),
            if kind == Kind::Fixed { "internal" } else { "user" },
            type_name,
            source,
            bounds.map(|[least, _]| least.to_string()),
            bounds.map(|[_, most]| most.to_string()),
            words.map(Vec::from_iter),
            in_units(default),
            in_units(self.settings.initial_value(name)),
        ]
    }
}
