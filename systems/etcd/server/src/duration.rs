//! Durations in Go's notation.

use std::time::Duration;

/// Parses a duration in Go's notation, as etcd's flags have it: numbers with units, such as 10m,
/// 1.5s or 1h30m, or 0.
///
/// # Errors
/// Returns what is wrong. A duration cannot be negative.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let mut rest = text.strip_prefix('+').unwrap_or(text);
    if rest == "0" {
        return Ok(Duration::ZERO);
    }
    let invalid = || "it must be a number with a unit, such as 10m, 30s, 500ms or 1h30m";
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let mut total = 0;
    loop {
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c)).unwrap_or(rest.len()));
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        total += nanoseconds(number, unit).ok_or_else(invalid)?;
        // Go has the same limit. It keeps the sum of a time and a duration from overflowing.
        let total = i64::try_from(total).map_err(|_| "it must be less than 292 years")?;
        if after.is_empty() {
            return Ok(Duration::from_nanos(total.unsigned_abs()));
        }
        rest = after;
    }
}

/// Returns the nanoseconds in a decimal number of a unit.
fn nanoseconds(number: &str, unit: &str) -> Option<u128> {
    let unit: u128 = match unit {
        "ns" => 1,
        "us" | "\u{b5}s" | "\u{3bc}s" => 1_000,
        "ms" => 1_000_000,
        "s" => 1_000_000_000,
        "m" => 60_000_000_000,
        "h" => 3_600_000_000_000,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if number.is_empty() || number == "." || fraction.contains('.') {
        return None;
    }
    let parse = |digits: &str| if digits.is_empty() { Some(0) } else { digits.parse::<u64>().ok() };
    let fraction = &fraction[..fraction.len().min(18)];
    let part = u128::from(parse(fraction)?) * unit / 10_u128.pow(fraction.len() as u32);
    Some(u128::from(parse(whole)?) * unit + part)
}
