//! Durations and times as people read and write them.

use std::time::{SystemTime, UNIX_EPOCH};

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::Offset;

const SECOND: u64 = 1_000_000_000;

/// The micro sign and the Greek letter look alike.
const UNITS: [(&str, u64); 9] = [
    ("ns", 1),
    ("us", 1_000),
    ("µs", 1_000),
    ("\u{3bc}s", 1_000),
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

/// Returns the nanoseconds of a duration such as `1.5s` or `1h30m`.
pub fn parse_duration(text: &str) -> Result<u64, String> {
    let is_numeric = |it: char| it.is_ascii_digit() || it == '.';
    let mut rest = text;
    let mut sum = 0_u64;
    loop {
        let (number, after) = rest.split_at(rest.find(|it| !is_numeric(it)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        let scale = UNITS.iter().find(|(name, _)| *name == unit.trim());
        let (Ok(number), Some((_, scale))) = (number.parse::<f64>(), scale) else {
            return Err(
                "a duration has numbers with ns, us, ms, s, m, h or d, as in 250ms or 1h30m".into(),
            );
        };
        sum = sum.saturating_add((number * *scale as f64).round() as u64);
        rest = after;
        if rest.is_empty() {
            return Ok(sum);
        }
    }
}

/// Parses a date, a duration before now, or nanoseconds since 1970.
pub fn parse_time(text: &str) -> Result<u64, String> {
    // A smaller number is meant as seconds or milliseconds, and would silently match everything.
    let exact = text.parse().ok().filter(|nanos| *nanos == 0 || *nanos >= 10_000_000 * SECOND);
    let time = exact.or_else(|| Some(now().saturating_sub(parse_duration(text).ok()?)));
    time.or_else(|| parse_date(text).ok()).ok_or_else(|| {
        "a time is a date, as in 2025-03-01T14:00:00Z, a duration before now, as in 15m, or \
         nanoseconds since 1970"
            .into()
    })
}

/// Returns the nanoseconds since 1970 of a date. Without an offset it is in UTC, as commands print.
pub fn parse_date(text: &str) -> Result<u64, String> {
    let wrong = || "write a date such as 2025-03-01T14:00:00Z".to_string();
    let text = text.trim().trim_end_matches(" UTC");
    // Digits alone could also be a date in the basic form of ISO 8601.
    if text.get(4..5) != Some("-") {
        return Err(wrong());
    }
    // A query turns the plus of an offset into a space, unless its sender has escaped it.
    let text = match text.rsplit_once(' ') {
        Some((time, offset)) if time.contains(':') => format!("{time}+{offset}"),
        _ => text.into(),
    };
    let in_utc = || Offset::UTC.to_timestamp(text.parse::<DateTime>()?);
    let time = text.parse::<Timestamp>().or_else(|_| in_utc()).map_err(|_| wrong())?;
    Ok(time.as_nanosecond().clamp(0, u64::MAX.into()) as u64)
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
    let time = Timestamp::from_nanosecond(nanos.into()).expect("2^64 ns end in the year 2554.");
    format!("{}.{:03}", time.strftime("%Y-%m-%d %H:%M:%S"), nanos % SECOND / 1_000_000)
}
