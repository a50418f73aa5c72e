//! Dates, times and time zones. The calendar is proleptic Gregorian, and counts from 2000.

use std::fmt::Write;
use std::sync::LazyLock;

use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use crate::{Error, Result, Type, error, fail};

pub(crate) const SECOND: i64 = 1_000_000;
pub(crate) const MINUTE: i64 = 60 * SECOND;
pub(crate) const HOUR: i64 = 60 * MINUTE;
pub(crate) const DAY: i64 = 24 * HOUR;
/// The start of 1970, in microseconds since 2000.
pub const UNIX_EPOCH: i64 = -10_957 * DAY;
pub(crate) const MONTHS: &str =
    "January February March April May June July August September October November December";
pub(crate) const WEEKDAYS: &str = "Sunday Monday Tuesday Wednesday Thursday Friday Saturday";

/// The common abbreviations of zones, with their hours east of UTC. PostgreSQL reads each as a
/// fixed offset, also where IANA has a zone of that name.
pub(crate) const ABBREVIATIONS: [(&str, i64); 16] = [
    ("pst", -8),
    ("pdt", -7),
    ("mst", -7),
    ("mdt", -6),
    ("cst", -6),
    ("cdt", -5),
    ("est", -5),
    ("edt", -4),
    ("wet", 0),
    ("bst", 1),
    ("cet", 1),
    ("met", 1),
    ("cest", 2),
    ("eet", 2),
    ("eest", 3),
    ("jst", 9),
];

/// IANA's zones, which the program brings along. Those of a machine may lack the old names that
/// clients send, and nodes with different ones would compute different index entries.
pub(crate) static ZONES: LazyLock<TimeZoneDatabase> = LazyLock::new(TimeZoneDatabase::bundled);

/// A time zone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Zone {
    /// The name that SHOW returns.
    pub name: String,
    rules: TimeZone,
}

impl Default for Zone {
    fn default() -> Zone {
        Zone { name: "UTC".into(), rules: TimeZone::UTC }
    }
}

impl Zone {
    /// Finds a zone by an IANA name, or by a POSIX offset, which counts westward.
    pub fn find(name: &str) -> Option<Zone> {
        let upper = name.to_ascii_uppercase();
        if matches!(upper.as_str(), "UTC" | "GMT" | "Z") {
            return Some(Zone { name: upper, rules: TimeZone::UTC });
        }
        let offset = upper.strip_prefix("UTC").or(upper.strip_prefix("GMT")).unwrap_or(&upper);
        if let Some(west) = parse_offset(offset) {
            // POSIX has no form `+HHMM`. JavaScript's `GMT+0200` counts eastward, as ISO 8601 does.
            if !offset.contains(':') && offset.len() > "+HH".len() {
                return None;
            }
            return Self::fixed(-west).map(|zone| Zone { name: upper, ..zone });
        }
        let rules = ZONES.get(name).ok()?;
        Some(Zone { name: rules.iana_name().unwrap_or(name).into(), rules })
    }

    /// Returns the zone that is this many seconds east of UTC.
    pub fn fixed(east: i64) -> Option<Zone> {
        let rules = TimeZone::fixed(Offset::from_seconds(east.try_into().ok()?).ok()?);
        Some(Zone { name: format!("<{}>{}", format_offset(east), format_offset(-east)), rules })
    }

    /// Returns the zone of a common abbreviation.
    pub(crate) fn abbreviated(name: &str) -> Option<Zone> {
        let found = ABBREVIATIONS.iter().find(|it| it.0.eq_ignore_ascii_case(name))?;
        Self::fixed(found.1 * 3600)
    }

    /// Returns the seconds east of UTC at an instant.
    pub(crate) fn offset(&self, instant: i64) -> i64 {
        self.rules.to_offset(nearest(instant)).seconds().into()
    }

    /// Returns the abbreviation at an instant, such as `PST`.
    pub(crate) fn abbreviation(&self, instant: i64) -> String {
        // A POSIX offset is named by the letters before it.
        if self.name.starts_with("UTC") || self.name.starts_with("GMT") {
            return self.name[..3].into();
        }
        self.rules.to_offset_info(nearest(instant)).abbreviation().into()
    }

    pub(crate) fn local(&self, instant: i64) -> i64 {
        if is_infinite(instant) { instant } else { instant + self.offset(instant) * SECOND }
    }

    /// Returns the local time as a `timestamp`, whose range it can leave.
    pub(crate) fn local_timestamp(&self, instant: i64) -> Result<i64> {
        if is_infinite(instant) { Ok(instant) } else { timestamp(self.local(instant).into()) }
    }

    /// Converts a local time. Like PostgreSQL, it prefers standard time around a transition.
    pub(crate) fn instant(&self, local: i64) -> Result<i64> {
        if is_infinite(local) {
            return Ok(local);
        }
        let civil = Offset::UTC.to_datetime(nearest(local));
        let offset = match self.rules.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } => offset,
            AmbiguousOffset::Gap { before, .. } => before,
            AmbiguousOffset::Fold { after, .. } => after,
        };
        timestamp(i128::from(local) - i128::from(offset.seconds()) * i128::from(SECOND))
    }
}

/// Returns an instant that the library can hold, and that has the same rules. The calendar
/// repeats itself every 400 years.
fn nearest(instant: i64) -> jiff::Timestamp {
    const CYCLE: i64 = 146_097 * 86_400;
    let seconds = instant.div_euclid(SECOND);
    let seconds = if seconds > CYCLE { CYCLE + seconds % CYCLE } else { seconds };
    jiff::Timestamp::from_second(seconds - UNIX_EPOCH / SECOND).unwrap_or(jiff::Timestamp::MIN)
}

/// Returns whether a date or a timestamp is `infinity` or `-infinity`.
pub(crate) fn is_infinite(time: i64) -> bool {
    time == i64::MAX || time == i64::MIN
}

/// Checks the range of a finite timestamp.
pub(crate) fn timestamp(micros: i128) -> Result<i64> {
    if !(-211_813_488_000_000_000..9_223_371_331_200_000_000).contains(&micros) {
        fail!(DATETIME_OVERFLOW, "timestamp out of range");
    }
    Ok(micros as i64)
}

/// Checks the range of a finite date.
pub(crate) fn date(days: i64) -> Result<i64> {
    if !(-2_451_545..2_145_031_949).contains(&days) {
        fail!(DATETIME_OVERFLOW, "date out of range");
    }
    Ok(days)
}

/// Returns the timestamp at which a day begins.
pub(crate) fn midnight(days: i64) -> Result<i64> {
    if is_infinite(days) { Ok(days) } else { timestamp(i128::from(days) * i128::from(DAY)) }
}

/// Returns the day of a timestamp.
pub(crate) fn day_of(micros: i64) -> i64 {
    if is_infinite(micros) { micros } else { micros.div_euclid(DAY) }
}

/// Returns the days since 2000. Year 0 is 1 BC.
pub(crate) fn days_from_civil(year: i64, month: i64, day: i64) -> i64 {
    let (year, month) = (year - i64::from(month <= 2), (month + 9) % 12);
    let leaps = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    year * 365 + leaps + (153 * month + 2) / 5 + day - 730_426
}

/// Returns the year, month and day.
pub(crate) fn civil_from_days(days: i64) -> (i64, i64, i64) {
    let (era, day) = ((days + 730_425).div_euclid(146_097), (days + 730_425).rem_euclid(146_097));
    let year = (day - day / 1460 + day / 36_524 - day / 146_096) / 365;
    let day = day - (365 * year + year / 4 - year / 100);
    let from_march = (5 * day + 2) / 153;
    let month = (from_march + 2) % 12 + 1;
    (year + era * 400 + i64::from(month <= 2), month, day - (153 * from_march + 2) / 5 + 1)
}

pub(crate) fn days_in_month(year: i64, month: i64) -> i64 {
    days_from_civil(year + month / 12, month % 12 + 1, 1) - days_from_civil(year, month, 1)
}

/// Returns the name of a month from 1 to 12.
pub(crate) fn month_name(month: i64) -> &'static str {
    MONTHS.split(' ').nth(month as usize - 1).unwrap_or_default()
}

/// Returns the day of the week, from 0 for Sunday.
pub(crate) fn weekday(days: i64) -> i64 {
    (days + 6).rem_euclid(7)
}

pub(crate) fn weekday_name(days: i64) -> &'static str {
    WEEKDAYS.split(' ').nth(weekday(days) as usize).unwrap_or_default()
}

/// Checks the range of an offset in seconds.
pub(crate) fn check_offset(east: i64) -> Result<i64> {
    if east.abs() >= 16 * 3600 {
        fail!(ZONE_DISPLACEMENT, "time zone displacement out of range: {}", format_offset(east));
    }
    Ok(east)
}

/// Returns the days since 2000 of a date that exists.
pub(crate) fn checked_days(year: i64, month: i64, day: i64) -> Option<i64> {
    let exists = (1..=12).contains(&month) && (1..=days_in_month(year, month)).contains(&day);
    exists.then(|| days_from_civil(year, month, day))
}

/// Formats a value of one of the four types in the ISO style.
pub(crate) fn format(ty: Type, value: i64, zone: &Zone) -> String {
    if is_infinite(value) {
        return if value < 0 { "-infinity" } else { "infinity" }.into();
    }
    let local = match ty {
        Type::Time => return format_time(value.unsigned_abs()),
        Type::TimestampTz => zone.local(value),
        _ => value,
    };
    let (year, month, day) = civil_from_days(if ty == Type::Date { value } else { day_of(local) });
    let mut text = format!("{:04}-{month:02}-{day:02}", if year > 0 { year } else { 1 - year });
    if ty != Type::Date {
        text = text + " " + &format_time(local.rem_euclid(DAY) as u64);
    }
    if ty == Type::TimestampTz {
        text += &format_offset((local - value) / SECOND);
    }
    text + if year > 0 { "" } else { " BC" }
}

pub(crate) fn format_time(micros: u64) -> String {
    let (seconds, fraction) = (micros / 1_000_000, micros % 1_000_000);
    let mut text = format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    if fraction != 0 {
        text += format!(".{fraction:06}").trim_end_matches('0');
    }
    text
}

pub(crate) fn format_offset(east: i64) -> String {
    let seconds = east.abs();
    let mut text = format!("{}{:02}", if east < 0 { '-' } else { '+' }, seconds / 3600);
    for (unit, next) in [(3600, 60), (60, 1)] {
        if seconds % unit != 0 {
            let _ = write!(text, ":{:02}", seconds % unit / next);
        }
    }
    text
}

/// Parses `+1`, `-0130` or `+01:30:15` as seconds.
pub(crate) fn parse_offset(text: &str) -> Option<i64> {
    let digits = text.strip_prefix(['+', '-'])?;
    let parts: Vec<i64> = digits.split(':').map(number).collect::<Option<_>>()?;
    let (hours, minutes, seconds) = match parts[..] {
        [both] if digits.len() > 2 => (both / 100, both % 100, 0),
        [hours] => (hours, 0, 0),
        [hours, minutes] => (hours, minutes, 0),
        [hours, minutes, seconds] => (hours, minutes, seconds),
        _ => return None,
    };
    let sign = if text.starts_with('-') { -1 } else { 1 };
    (minutes < 60 && seconds < 60).then_some(sign * (hours * 3600 + minutes * 60 + seconds))
}

/// Parses at most nine digits, so that no arithmetic on the result overflows.
pub(crate) fn number(text: &str) -> Option<i64> {
    text.parse().ok().filter(|_| text.len() <= 9 && text.bytes().all(|it| it.is_ascii_digit()))
}

/// Parses `H:M[:S[.F]]` as hours, minutes and microseconds.
pub(crate) fn parse_clock(text: &str) -> Option<(i64, i64, i64)> {
    let mut parts = text.splitn(3, ':');
    let (hours, minutes) = (number(parts.next()?)?, number(parts.next()?)?);
    let seconds = parts.next().unwrap_or("0");
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    let is_plain = fraction.bytes().all(|byte| byte.is_ascii_digit());
    let fraction: f64 = format!("0.{fraction}").parse().ok().filter(|_| is_plain)?;
    Some((hours, minutes, number(whole)? * SECOND + (fraction * 1e6).round_ties_even() as i64))
}

/// PostgreSQL reads many more formats, so a text counts as wrong only if it cannot be one of them.
pub(crate) fn invalid_time(ty: Type, text: &str) -> Error {
    let lower = text.to_ascii_lowercase();
    let has_word =
        ["today", "tomorrow", "yesterday", "allballs"].iter().any(|it| lower.contains(it));
    if has_word || text.contains(|it: char| it.is_ascii_digit()) {
        return Error::unsupported(format!("the format of \"{text}\" for the type {ty}"))
            .with_hint("Write it as in ISO 8601.");
    }
    let name = ty.to_string().replace(" without time zone", "");
    error!(DATETIME_FORMAT, "invalid input syntax for type {name}: \"{text}\"")
}
