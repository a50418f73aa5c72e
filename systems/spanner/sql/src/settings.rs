//! The settings of a session. Each value is obeyed or refused.

use std::sync::Arc;
use std::time::Duration;

use spanner_keys::Timestamp;
use spanner_values::{Error, Result, Zone, error, fail, parse_bool};

use crate::store::Isolation;

/// The greatest number of settings with a dot in their names, which applications may invent.
const MAX_CUSTOM: usize = 256;

/// The greatest length of a name with its value, in bytes.
const MAX_BYTES: usize = 16 << 10;

/// The values that a setting takes.
#[derive(Clone, Copy)]
enum Kind {
    /// It cannot be changed.
    Fixed,
    /// It takes these spellings of its only value, without case, spaces, quotes and dashes.
    Only(&'static [&'static str]),
    /// It takes one of these words.
    Word(&'static [&'static str]),
    Bool,
    Text,
    Millis,
    TimeZone,
    Isolation,
}

const ON: Kind = Kind::Only(&["on", "true", "yes", "1"]);
const SEVERITIES: &[&str] = &[
    "debug5", "debug4", "debug3", "debug2", "debug1", "debug", "log", "notice", "warning", "error",
];

/// Each setting with its default. The first [`REPORTED`] ones are sent to the client.
const ALL: [(&str, &str, Kind); 34] = [
    ("application_name", "", Kind::Text),
    // With SQL_ASCII, PostgreSQL converts nothing either.
    ("client_encoding", "UTF8", Kind::Only(&["utf8", "unicode", "sql_ascii"])),
    ("DateStyle", "ISO, MDY", Kind::Only(&["iso", "iso,mdy", "mdy,iso", "mdy", "iso,us"])),
    ("default_transaction_read_only", "off", Kind::Bool),
    ("in_hot_standby", "off", Kind::Fixed),
    ("integer_datetimes", "on", Kind::Fixed),
    ("IntervalStyle", "postgres", Kind::Only(&["postgres"])),
    ("is_superuser", "on", Kind::Fixed),
    ("server_encoding", "UTF8", Kind::Fixed),
    ("server_version", "15.0", Kind::Fixed),
    ("session_authorization", "postgres", Kind::Fixed),
    ("standard_conforming_strings", "on", ON),
    ("TimeZone", "UTC", Kind::TimeZone),
    ("bytea_output", "hex", Kind::Only(&["hex"])),
    ("client_min_messages", "notice", Kind::Word(SEVERITIES)),
    ("default_table_access_method", "heap", Kind::Only(&["heap"])),
    ("default_tablespace", "", Kind::Only(&[""])),
    ("default_transaction_deferrable", "off", Kind::Bool),
    ("default_transaction_isolation", "serializable", Kind::Isolation),
    // Each of these prints the shortest text that is exact.
    ("extra_float_digits", "1", Kind::Word(&["1", "2", "3"])),
    ("idle_in_transaction_session_timeout", "0", Kind::Millis),
    ("idle_session_timeout", "0", Kind::Millis),
    // Nothing is compiled, and no plan is parallel, whatever this allows.
    ("jit", "off", Kind::Bool),
    ("lc_collate", "C.UTF-8", Kind::Fixed),
    ("lc_ctype", "C.UTF-8", Kind::Fixed),
    ("lock_timeout", "0", Kind::Millis),
    ("max_identifier_length", "63", Kind::Fixed),
    ("max_index_keys", "32", Kind::Fixed),
    (
        "search_path",
        "\"$user\", public",
        Kind::Only(&["$user,public", "public", "pg_catalog,public"]),
    ),
    ("server_version_num", "150000", Kind::Fixed),
    ("statement_timeout", "0", Kind::Millis),
    ("synchronous_commit", "on", ON),
    ("transaction_deferrable", "off", Kind::Bool),
    ("transaction_isolation", "serializable", Kind::Isolation),
];

const REPORTED: usize = 13;

const UNITS: [(&str, f64); 6] =
    [("d", 864e5), ("h", 36e5), ("min", 6e4), ("s", 1e3), ("ms", 1.0), ("us", 1e-3)];

/// The settings. A clone shares their memory.
#[derive(Clone)]
pub struct Settings {
    current: Arc<Values>,
    /// Those of the start, to which RESET returns.
    initial: Arc<Values>,
}

#[derive(Clone, Default)]
struct Values {
    /// The values of [`ALL`] as SHOW prints them, and then the custom settings.
    texts: Vec<(String, String)>,
    user: String,
    process_id: i32,
    zone: Zone,
    statement_timeout: Option<Duration>,
    lock_timeout: Option<Duration>,
    isolation: Isolation,
    /// The limits of an idle session, outside a transaction and inside one.
    idle_timeouts: [Option<Duration>; 2],
    is_read_only: bool,
    hides_notices: bool,
    read_timestamp: Option<Timestamp>,
}

impl Settings {
    /// Returns the settings of a session that starts with these parameters.
    pub fn new(parameters: &[(String, String)]) -> Result<Settings> {
        let texts = ALL.iter().map(|it| (it.0.into(), it.1.into())).collect();
        let mut values = Values { texts, user: "postgres".into(), ..Values::default() };
        for (name, value) in parameters {
            match name.as_str() {
                "user" => values.user.clone_from(value),
                "database" if value == "postgres" => {}
                "database" => {
                    let error = error!(UNDEFINED_DATABASE, "database \"{value}\" does not exist");
                    return Err(error.with_hint("The only database is \"postgres\"."));
                }
                "synod.process_id" => values.process_id = value.parse().unwrap_or(0),
                "replication" if parse_bool(value) == Some(false) => {}
                "replication" => return Err(Error::unsupported("a connection for replication")),
                _ => values.set(name, value)?,
            }
        }
        values.store("session_authorization", values.user.clone())?;
        let values = Arc::new(values);
        Ok(Settings { current: values.clone(), initial: values })
    }

    /// Changes a setting. Without a value, it gets that of the start.
    pub fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        let initial = self.initial.find(name).unwrap_or_default();
        let values = Arc::make_mut(&mut self.current);
        if value.is_none() && name.eq_ignore_ascii_case("TimeZone") {
            values.zone = self.initial.zone.clone();
            return values.store(name, initial.into());
        }
        values.set(name, value.unwrap_or(initial))
    }

    pub fn reset_all(&mut self) {
        self.current = self.initial.clone();
    }

    pub fn get(&self, name: &str) -> Result<String> {
        self.current.find(name).map(String::from).ok_or_else(|| unknown(name))
    }

    /// Returns every setting with its value.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, String)> {
        ALL.iter().zip(&self.current.texts).map(|(setting, text)| (setting.0, text.1.clone()))
    }

    /// Returns the settings that ParameterStatus reports.
    pub fn reported(&self) -> Vec<(&'static str, String)> {
        self.all().take(REPORTED).collect()
    }

    /// Returns whether neither has changed since one was cloned from the other.
    pub fn is_same(&self, other: &Settings) -> bool {
        Arc::ptr_eq(&self.current, &other.current)
    }

    pub fn zone(&self) -> &Zone {
        &self.current.zone
    }

    pub fn user(&self) -> &str {
        &self.current.user
    }

    pub fn process_id(&self) -> i32 {
        self.current.process_id
    }

    pub fn statement_timeout(&self) -> Option<Duration> {
        self.current.statement_timeout
    }

    pub fn lock_timeout(&self) -> Option<Duration> {
        self.current.lock_timeout
    }

    /// Returns the level of new transactions.
    pub fn isolation(&self) -> Isolation {
        self.current.isolation
    }

    pub fn idle_timeout(&self, is_in_transaction: bool) -> Option<Duration> {
        self.current.idle_timeouts[usize::from(is_in_transaction)]
    }

    /// Returns whether new transactions are read-only.
    pub fn is_read_only(&self) -> bool {
        self.current.is_read_only
    }

    /// Returns the past time that new transactions read.
    pub fn read_timestamp(&self) -> Option<Timestamp> {
        self.current.read_timestamp
    }

    pub fn set_read_timestamp(&mut self, time: Option<Timestamp>) {
        Arc::make_mut(&mut self.current).read_timestamp = time;
    }

    pub fn shows_notices(&self) -> bool {
        !self.current.hides_notices
    }
}

impl Values {
    fn find(&self, name: &str) -> Option<&str> {
        self.texts.iter().find(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1.as_str())
    }

    fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let Some(&(name, default, kind)) = ALL.iter().find(|it| it.0.eq_ignore_ascii_case(name))
        else {
            let is_custom =
                name.split_once('.').is_some_and(|it| !it.0.eq_ignore_ascii_case("spanner"));
            return if is_custom { self.store(name, value.into()) } else { Err(unknown(name)) };
        };
        let invalid =
            || error!(INVALID_PARAMETER, "invalid value for parameter \"{name}\": \"{value}\"");
        let word = value.to_ascii_lowercase().replace([' ', '"', '\'', '-'], "");
        let text = match kind {
            Kind::Fixed => fail!(FIXED_SETTING, "parameter \"{name}\" cannot be changed"),
            Kind::Only(spellings) if spellings.contains(&word.as_str()) => default.into(),
            Kind::Only(_) => {
                let error = error!(UNSUPPORTED, "{name} = \"{value}\" is not supported");
                return Err(error.with_hint(format!("Its only value is \"{default}\".")));
            }
            Kind::Word(words) if words.contains(&word.as_str()) => word,
            Kind::Word(_) if word.parse::<u8>().is_ok() && name == "extra_float_digits" => {
                return Err(Error::unsupported("rounding the output of floats"));
            }
            Kind::Word(words) => {
                return Err(invalid().with_hint(format!("Available values: {}.", words.join(", "))));
            }
            Kind::Bool => if parse_bool(value).ok_or_else(invalid)? { "on" } else { "off" }.into(),
            Kind::Text => value.into(),
            Kind::Isolation => parse_isolation(name, value)?.name().into(),
            Kind::Millis => format_millis(parse_millis(value).ok_or_else(invalid)?),
            Kind::TimeZone => {
                // A bare number counts hours eastward, unlike the offset in a name.
                let hours = value.parse::<f64>().ok().filter(|hours| hours.abs() <= 24.0);
                let zone =
                    hours.map_or_else(|| Zone::find(value), |it| Zone::fixed((it * 3600.0) as i64));
                if zone.is_none() && value.contains(|it: char| it.is_ascii_digit()) {
                    return Err(Error::unsupported(format!("the time zone \"{value}\"")));
                }
                self.zone = zone.ok_or_else(invalid)?;
                self.zone.name.clone()
            }
        };
        let time = || parse_millis(&text).filter(|millis| *millis > 0).map(Duration::from_millis);
        match name {
            "statement_timeout" => self.statement_timeout = time(),
            "lock_timeout" => self.lock_timeout = time(),
            "default_transaction_isolation" => self.isolation = parse_isolation(name, &text)?,
            "idle_session_timeout" => self.idle_timeouts[0] = time(),
            "idle_in_transaction_session_timeout" => self.idle_timeouts[1] = time(),
            "default_transaction_read_only" => self.is_read_only = text == "on",
            "client_min_messages" => self.hides_notices = text == "warning" || text == "error",
            _ => {}
        }
        self.store(name, text)
    }

    fn store(&mut self, name: &str, text: String) -> Result<()> {
        let place = self.texts.iter().position(|it| it.0.eq_ignore_ascii_case(name));
        if name.len() + text.len() > MAX_BYTES
            || place.is_none() && self.texts.len() >= ALL.len() + MAX_CUSTOM
        {
            fail!(
                LIMIT_EXCEEDED,
                "a session has at most {MAX_CUSTOM} custom settings of {MAX_BYTES} bytes"
            );
        }
        match place {
            Some(place) => self.texts[place].1 = text,
            None => self.texts.push((name.into(), text)),
        }
        Ok(())
    }
}

/// Reads the value of a setting that names an isolation level.
pub fn parse_isolation(name: &str, value: &str) -> Result<Isolation> {
    Isolation::parse(value).ok_or_else(|| {
        error!(INVALID_PARAMETER, "invalid value for parameter \"{name}\": \"{value}\"")
            .with_hint(format!("Available values: {}.", Isolation::NAMES.join(", ")))
    })
}

fn parse_millis(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    let factor = if unit.is_empty() { 1.0 } else { UNITS.iter().find(|it| it.0 == unit.trim())?.1 };
    let millis = (number.trim().parse::<f64>().ok()? * factor).round();
    (0.0..=f64::from(i32::MAX)).contains(&millis).then_some(millis as u64)
}

fn format_millis(millis: u64) -> String {
    match UNITS.iter().find(|unit| millis > 0 && millis.is_multiple_of(unit.1 as u64)) {
        Some((name, factor)) => format!("{}{name}", millis / *factor as u64),
        None => "0".into(),
    }
}

fn unknown(name: &str) -> Error {
    // The names in `pg_settings` of PostgreSQL 15, and those that it hides.
    if include_str!("settings.txt").split_whitespace().any(|it| it.eq_ignore_ascii_case(name)) {
        return Error::unsupported(format!("the setting \"{name}\""));
    }
    error!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"")
}
