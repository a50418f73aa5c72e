//! The output of values in each of the [`crate::Styles`].

use std::fmt::Write;

use crate::calendar::{self, DAY, HOUR, MINUTE, SECOND, month_name, weekday_name};
use crate::{DateOrder, DateStyle, Environment, Interval, IntervalStyle, Type};

/// Formats a date, a time or a timestamp.
pub(crate) fn format_time(ty: Type, value: i64, environment: &Environment) -> String {
    let Environment { zone, styles, .. } = environment;
    if styles.date == DateStyle::Iso || ty == Type::Time || calendar::is_infinite(value) {
        return calendar::format(ty, value, zone);
    }
    let local = if ty == Type::TimestampTz { zone.local(value) } else { value };
    let days = if ty == Type::Date { value } else { calendar::day_of(local) };
    let (year, month, day) = calendar::civil_from_days(days);
    let (year, era) = if year > 0 { (year, "") } else { (1 - year, " BC") };
    let is_day_first = styles.order == DateOrder::Dmy;
    let (first, second) = if is_day_first { (day, month) } else { (month, day) };
    let date = match styles.date {
        DateStyle::German => format!("{day:02}.{month:02}.{year:04}"),
        DateStyle::Sql => format!("{first:02}/{second:02}/{year:04}"),
        _ => format!("{first:02}-{second:02}-{year:04}"),
    };
    if ty == Type::Date {
        return date + era;
    }
    let time = calendar::format_time(local.rem_euclid(DAY) as u64);
    let (weekday, month) = (&weekday_name(days)[..3], &month_name(month)[..3]);
    let mut text = match styles.date {
        DateStyle::Postgres if is_day_first => {
            format!("{weekday} {day:02} {month} {time} {year:04}")
        }
        DateStyle::Postgres => format!("{weekday} {month} {day:02} {time} {year:04}"),
        _ => format!("{date} {time}"),
    };
    if ty == Type::TimestampTz {
        let _ = write!(text, " {}", zone.abbreviation(value));
    }
    text + era
}

/// Formats an interval.
pub(crate) fn format_interval(interval: Interval, style: IntervalStyle) -> String {
    match style {
        IntervalStyle::Postgres => interval.to_string(),
        IntervalStyle::PostgresVerbose => verbose(interval),
        IntervalStyle::SqlStandard => standard(interval),
        IntervalStyle::Iso8601 => designated(interval),
    }
}

/// Formats a `bytea` in the style `escape`.
pub(crate) fn escape_bytes(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for byte in bytes {
        match byte {
            b'\\' => text += "\\\\",
            b' '..=b'~' => text.push(char::from(*byte)),
            _ => _ = write!(text, "\\{byte:03o}"),
        }
    }
    text
}

/// Formats a finite float with this many significant digits, as C's `%g` does.
pub(crate) fn round_float(number: f64, digits: i32) -> String {
    let trim = |text: &str| {
        if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text }
            .to_string()
    };
    let scientific = format!("{number:.*e}", digits as usize - 1);
    let (mantissa, exponent) = scientific.split_once('e').unwrap_or_default();
    let exponent: i32 = exponent.parse().unwrap_or(0);
    if (-4..digits).contains(&exponent) {
        trim(&format!("{number:.*}", (digits - 1 - exponent) as usize))
    } else {
        format!("{}e{exponent:+03}", trim(mantissa))
    }
}

/// Returns the years, months, days, hours and minutes, and then the other microseconds.
fn split(interval: Interval) -> ([i64; 5], i64) {
    let (months, micros) = (i64::from(interval.months), interval.micros);
    let whole =
        [months / 12, months % 12, interval.days.into(), micros / HOUR, micros / MINUTE % 60];
    (whole, micros % MINUTE)
}

/// Formats microseconds as seconds, without zeros at the end of the fraction.
fn seconds(micros: i64) -> String {
    crate::Numeric::new(micros.into(), 6).trim().to_string()
}

fn verbose(interval: Interval) -> String {
    let (whole, micros) = split(interval);
    // The first field gives the direction, and the others are relative to it.
    let first = whole.into_iter().chain([micros]).find(|it| *it != 0);
    let Some(direction) = first.map(i64::signum) else { return "@ 0".into() };
    let plural = |is_one: bool| if is_one { "" } else { "s" };
    let mut text = String::from("@");
    for (count, unit) in whole.into_iter().zip(["year", "mon", "day", "hour", "min"]) {
        if count != 0 {
            let _ = write!(text, " {} {unit}{}", count * direction, plural(count == direction));
        }
    }
    if micros != 0 {
        let _ = write!(text, " {} sec", seconds(micros * direction));
        text += plural(micros.abs() == SECOND);
    }
    text + if direction < 0 { " ago" } else { "" }
}

fn standard(interval: Interval) -> String {
    let Interval { months, days, micros } = interval;
    let parts = [months.into(), days.into(), micros];
    let is_negative = parts.iter().any(|it| *it < 0);
    let has_both_signs = is_negative && parts.iter().any(|it| *it > 0);
    let years = format!("{}-{}", months.unsigned_abs() / 12, months.unsigned_abs() % 12);
    let clock = calendar::format_time(micros.unsigned_abs());
    let clock = clock.strip_prefix('0').unwrap_or(&clock);
    let whole_days = days.unsigned_abs();
    if has_both_signs || months != 0 && (days != 0 || micros != 0) {
        // The standard has no such interval, so each part shows its own sign.
        let [first, second, third] = parts.map(|it| if it < 0 { '-' } else { '+' });
        return format!("{first}{years} {second}{whole_days} {third}{clock}");
    }
    let sign = if is_negative { "-" } else { "" };
    match parts {
        [0, 0, 0] => "0".into(),
        [0, 0, _] => format!("{sign}{clock}"),
        [0, _, _] => format!("{sign}{whole_days} {clock}"),
        _ => format!("{sign}{years}"),
    }
}

fn designated(interval: Interval) -> String {
    if interval == Interval::default() {
        return "PT0S".into();
    }
    let (whole, micros) = split(interval);
    let mut text = String::from("P");
    for (count, unit) in whole.into_iter().zip(['Y', 'M', 'D', 'H', 'M']) {
        if unit == 'H' && interval.micros != 0 {
            text.push('T');
        }
        if count != 0 {
            let _ = write!(text, "{count}{unit}");
        }
    }
    if micros != 0 {
        let _ = write!(text, "{}S", seconds(micros));
    }
    text
}
