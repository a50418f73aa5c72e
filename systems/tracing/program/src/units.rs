//! Durations and times as people read and write them.

use std::time::{SystemTime, UNIX_EPOCH};

use time::OffsetDateTime;
use time::macros::format_description;

const SECOND: u64 = 1_000_000_000;

const UNITS: [(&str, u64); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("ms", 1_000_000),
    ("s", SECOND),
    ("m", 60 * SECOND),
    ("h", 3_600 * SECOND),
    ("d", 86_400 * SECOND),
];

/// Returns the nanoseconds since 1970.
pub fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |it| it.as_nanos() as u64)
}

/// Returns the nanoseconds of a duration such as `1.5s`.
pub fn parse_duration(text: &str) -> Result<u64, String> {
    let unit = text.trim_start_matches(|it: char| it.is_ascii_digit() || it == '.');
    let number = text[..text.len() - unit.len()].parse::<f64>().ok();
    let found = number.zip(UNITS.iter().find(|(name, _)| *name == unit.trim()));
    let nanos = found.map(|(number, (_, nanos))| (number * *nanos as f64).round() as u64);
    nanos.ok_or_else(|| "a duration is a number with ns, us, ms, s, m, h or d, as in 250ms".into())
}

/// Parses a duration before now, or nanoseconds since 1970.
pub fn parse_time(text: &str) -> Result<u64, String> {
    // A smaller number is meant as seconds or milliseconds, and would silently match everything.
    let exact = text.parse().ok().filter(|nanos| *nanos == 0 || *nanos >= 10_000_000 * SECOND);
    let time = exact.or_else(|| Some(now().saturating_sub(parse_duration(text).ok()?)));
    time.ok_or_else(|| {
        "a time is a duration before now, as in 15m, or nanoseconds since 1970".into()
    })
}

/// Returns a duration with about three digits.
pub fn duration(nanos: u64) -> String {
    let (unit, scale) = match nanos {
        0..1_000 => return format!("{nanos} ns"),
        1_000..1_000_000 => ("µs", 1e3),
        1_000_000..SECOND => ("ms", 1e6),
        _ => ("s", 1e9),
    };
    let number = nanos as f64 / scale;
    let digits = usize::from(number < 100.0) + usize::from(number < 10.0);
    format!("{number:.digits$} {unit}")
}

/// Returns a time in UTC, to the millisecond.
pub fn moment(nanos: u64) -> String {
    let format =
        format_description!("[year]-[month]-[day] [hour]:[minute]:[second].[subsecond digits:3]");
    let time = OffsetDateTime::from_unix_timestamp_nanos(nanos.into()).ok();
    time.and_then(|time| time.format(format).ok()).unwrap_or_default()
}
