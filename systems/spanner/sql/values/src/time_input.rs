//! Parses the texts of dates, times and timestamps.

use crate::calendar::{
    DAY, HOUR, MINUTE, MONTHS, SECOND, check_offset, checked_days, date, day_of, invalid_time,
    number, parse_clock, parse_offset, timestamp,
};
use crate::zoned_time::ZonedTime;
use crate::{DateOrder, Environment, Result, Type, UNIX_EPOCH, Zone, error};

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
