//! Dates, times and time zones. The calendar is proleptic Gregorian, and counts from 2000.

use std::fmt::Write;

use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use crate::zoned_time::ZonedTime;
use crate::{DateOrder, Environment, Error, Result, Type, error, fail};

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
const ABBREVIATIONS: [(&str, i64); 16] = [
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
        let rules = TimeZone::get(name).ok()?;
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
fn parse_offset(text: &str) -> Option<i64> {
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

/// The fields that a text names.
#[derive(Default)]
struct Fields<'a> {
    numbers: Vec<&'a str>,
    month: Option<i64>,
    days: Option<i64>,
    clock: Option<(i64, i64, i64)>,
    is_afternoon: Option<bool>,
    is_before_christ: bool,
    offset: Option<i64>,
    zone: Option<Zone>,
}

impl<'a> Fields<'a> {
    fn add(&mut self, word: &'a str, today: i64) -> Option<()> {
        let is_month = |name: &str| word == name.to_lowercase() || word == name[..3].to_lowercase();
        match word {
            "am" | "pm" => self.is_afternoon = Some(word == "pm"),
            "ad" | "bc" => self.is_before_christ = word == "bc",
            "today" => self.days = Some(today),
            "tomorrow" => self.days = Some(today + 1),
            "yesterday" => self.days = Some(today - 1),
            "mon" | "tue" | "wed" | "thu" | "fri" | "sat" | "sun" => {}
            _ if word.starts_with(['+', '-']) && self.offset.is_none() && self.zone.is_none() => {
                self.offset = Some(parse_offset(word)?);
            }
            _ if word.starts_with(|first: char| first.is_ascii_digit()) => {
                if let Some((date, time)) = word.split_once('t').filter(|it| it.1.contains(':')) {
                    self.numbers.extend(date.split('-'));
                    return self.add_clock(time, today);
                } else if word.contains(':') {
                    return self.add_clock(word, today);
                }
                self.numbers.extend(word.split(['-', '/', '.']));
            }
            _ => match MONTHS.split(' ').position(is_month) {
                Some(index) if self.month.is_none() => self.month = Some(index as i64 + 1),

                None if self.offset.is_none() && (word.contains('/') || is_universal(word)) => {
                    self.zone = Some(Zone::find(word)?);
                }
                None if self.offset.is_none() => self.zone = Some(Zone::abbreviated(word)?),
                _ => return None,
            },
        }
        Some(())
    }

    fn add_clock(&mut self, word: &'a str, today: i64) -> Option<()> {
        let end = word.find(|it| !matches!(it, '0'..='9' | ':' | '.')).unwrap_or(word.len());
        if self.clock.replace(parse_clock(&word[..end])?).is_some() {
            return None;
        }
        if end < word.len() { self.add(&word[end..], today) } else { Some(()) }
    }

    /// Returns the year, month and day. Ambiguous numbers have the given order.
    fn civil(&self, order: DateOrder) -> Option<(i64, i64, i64)> {
        let is_year_first = |first: &str| first.len() > 2 || order == DateOrder::Ymd;
        let (year, month, day) = match (&self.numbers[..], self.month) {
            (&[all], None) if all.len() == 8 && all.is_ascii() => {
                (&all[..4], number(&all[4..6])?, &all[6..])
            }
            ([_, middle, _], None) if middle.len() > 2 => return None,
            (&[year, month, day], None) if is_year_first(year) => (year, number(month)?, day),
            (&[day, month, year], None) if order == DateOrder::Dmy => (year, number(month)?, day),
            (&[month, day, year], None) => (year, number(month)?, day),
            (&[day, year], Some(month)) if day.len() <= 2 && year.len() > 2 => (year, month, day),
            (&[year, day], Some(month)) if is_year_first(year) => (year, month, day),
            (&[day, year], Some(month)) => (year, month, day),
            _ => return None,
        };
        let year = match number(year)? {
            0 if year.len() > 2 => return Some((0, 0, 0)),
            full if self.is_before_christ => 1 - full,
            short if year.len() <= 2 => short + if short < 70 { 2000 } else { 1900 },
            full => full,
        };
        Some((year, month, number(day)?))
    }

    fn micros(&self) -> Option<i64> {
        let (hours, minutes, micros) = self.clock.unwrap_or_default();
        let hours = match self.is_afternoon {
            Some(_) if hours > 12 => return None,
            Some(is_afternoon) => hours % 12 + 12 * i64::from(is_afternoon),
            None => hours,
        };
        let total = hours * HOUR + minutes * MINUTE + micros;
        (minutes < 60 && micros <= MINUTE && total <= DAY).then_some(total)
    }
}

fn is_universal(word: &str) -> bool {
    word == "z" || word.starts_with("utc") || word.starts_with("gmt")
}

/// Parses a value of one of the four types.
pub(crate) fn parse(ty: Type, text: &str, environment: &Environment) -> Result<i64> {
    let (lower, zone) = (text.trim_ascii().to_ascii_lowercase(), &environment.zone);
    let now = || zone.local(environment.transaction_start);
    match (lower.as_str(), ty) {
        ("now", Type::Date) => return Ok(day_of(now())),
        ("now", Type::Time) => return Ok(now().rem_euclid(DAY)),
        ("now", Type::Timestamp) => return Ok(now()),
        ("now", _) => return Ok(environment.transaction_start),
        (_, Type::Time) => {}
        ("infinity", _) => return Ok(i64::MAX),
        ("-infinity", _) => return Ok(i64::MIN),
        ("epoch", _) => return Ok(if ty == Type::Date { UNIX_EPOCH / DAY } else { UNIX_EPOCH }),
        _ => {}
    }
    let Reading { days, micros, offset, zone: named } = read(ty, text, environment)?;
    let local = i128::from(days) * i128::from(DAY) + i128::from(micros);
    match (ty, offset) {
        (Type::Time, _) => Ok(micros),
        (Type::Date, _) => date(days),
        (Type::Timestamp, _) => timestamp(local),
        (_, Some(offset)) => timestamp(local - i128::from(offset * SECOND)),
        (_, None) => {
            // A local time may lie outside the range while its instant lies within.
            timestamp(local - local.signum() * i128::from(DAY))?;
            named.as_ref().unwrap_or(zone).instant(local as i64)
        }
    }
}

/// Parses a `time with time zone`.
pub(crate) fn parse_zoned_time(text: &str, environment: &Environment) -> Result<ZonedTime> {
    if text.trim_ascii().eq_ignore_ascii_case("now") {
        return Ok(ZonedTime::at(environment.transaction_start, &environment.zone));
    }
    let Reading { days, micros, offset, zone } = read(Type::TimeTz, text, environment)?;
    match offset {
        Some(east) => Ok(ZonedTime { micros, east }),
        None => ZonedTime::on_day(days, micros, zone.as_ref().unwrap_or(&environment.zone)),
    }
}

/// The meaning of a text. A time without a date is of today.
struct Reading {
    days: i64,
    micros: i64,
    offset: Option<i64>,
    zone: Option<Zone>,
}

fn read(ty: Type, text: &str, environment: &Environment) -> Result<Reading> {
    let invalid = || invalid_time(ty, text);
    let range = || error!(DATETIME_OVERFLOW, "date/time field value out of range: \"{text}\"");
    let lower = text.trim_ascii().to_ascii_lowercase();
    let today = day_of(environment.zone.local(environment.transaction_start));
    let mut fields = Fields::default();
    for word in lower.split([' ', ',', '\t']).filter(|word| !word.is_empty()) {
        fields.add(word, today).ok_or_else(invalid)?;
    }
    let is_time = matches!(ty, Type::Time | Type::TimeTz);
    let needs_date = fields.zone.as_ref().is_some_and(|it| it.name.contains('/'));
    if is_time && (fields.clock.is_none() || needs_date && fields.numbers.is_empty()) {
        return Err(invalid());
    }
    let micros = fields.micros().ok_or_else(range)?;
    let offset = fields.offset.map(check_offset).transpose()?;
    let days = match fields.days {
        Some(days) if fields.numbers.is_empty() => days,
        None if is_time && fields.numbers.is_empty() => today,
        _ => {
            let (year, month, day) = fields.civil(environment.styles.order).ok_or_else(invalid)?;
            checked_days(year, month, day).ok_or_else(range)?
        }
    };
    Ok(Reading { days, micros, offset, zone: fields.zone })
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
