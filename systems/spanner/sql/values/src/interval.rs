//! Intervals, and their arithmetic with timestamps.

use std::fmt::{self, Display};

use crate::calendar::{self, DAY, HOUR, MINUTE, SECOND};
use crate::{IntervalStyle, Result, Type, Zone, error};

/// A length of time. Months and days stay apart, because their lengths vary.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Interval {
    /// The months.
    pub months: i32,
    /// The days.
    pub days: i32,
    /// The microseconds.
    pub micros: i64,
}

/// The names of each unit, the first of which is canonical, and its months, days and microseconds.
type Unit = (&'static str, i64, i64, i64);

const UNITS: &[Unit] = &[
    ("microseconds microsecond us usec usecs", 0, 0, 1),
    ("milliseconds millisecond ms msec msecs", 0, 0, 1000),
    ("second seconds s sec secs", 0, 0, SECOND),
    ("minute minutes m min mins", 0, 0, MINUTE),
    ("hour hours h hr hrs", 0, 0, HOUR),
    ("day days d", 0, 1, 0),
    ("week weeks w", 0, 7, 0),
    ("month months mon mons", 1, 0, 0),
    ("year years y yr yrs", 12, 0, 0),
    ("decade decades dec", 120, 0, 0),
    ("century centuries c", 1200, 0, 0),
    ("millennium millennia mil", 12_000, 0, 0),
];

/// Returns the canonical name of a unit, or the name itself.
pub(crate) fn canonical_unit(name: &str) -> String {
    let name = name.to_ascii_lowercase();
    find_unit(&name).and_then(|unit| unit.0.split(' ').next()).map_or(name.clone(), String::from)
}

fn find_unit(name: &str) -> Option<&'static Unit> {
    UNITS.iter().find(|unit| unit.0.split(' ').any(|known| known == name))
}

impl Interval {
    /// Makes an interval, if each part fits.
    pub fn new(months: i128, days: i128, micros: i128) -> Result<Interval> {
        match (months.try_into(), days.try_into(), micros.try_into()) {
            (Ok(months), Ok(days), Ok(micros)) => Ok(Interval { months, days, micros }),
            _ => Err(error!(DATETIME_OVERFLOW, "interval out of range")),
        }
    }

    /// Returns the microseconds by which intervals compare: a month counts 30 days.
    pub fn span(self) -> i128 {
        let (months, days, micros) = self.parts();
        (months * 30 + days) * i128::from(DAY) + micros
    }

    pub(crate) fn parts(self) -> (i128, i128, i128) {
        (self.months.into(), self.days.into(), self.micros.into())
    }

    /// Adds or subtracts another interval.
    pub(crate) fn combine(self, sign: i128, other: Interval) -> Result<Interval> {
        let (a, b) = (self.parts(), other.parts());
        Self::new(a.0 + sign * b.0, a.1 + sign * b.1, a.2 + sign * b.2)
    }

    pub(crate) fn negate(self) -> Result<Interval> {
        Interval::default().combine(-1, self)
    }

    /// Scales each part, and carries fractions downward as `interval_mul` does.
    pub(crate) fn scale(self, scale: impl Fn(f64) -> f64) -> Result<Interval> {
        let round = |number: f64| (number * 1e6).round_ties_even() / 1e6;
        let (months, days) = (scale(self.months.into()), scale(self.days.into()));
        let month_days = round(months.fract() * 30.0);
        let seconds = round((days.fract() + month_days.fract()) * 86_400.0);
        let days = days.trunc() + month_days.trunc() + (seconds / 86_400.0).trunc();
        let micros = (scale(self.micros as f64) + seconds % 86_400.0 * 1e6).round_ties_even();
        let micros = if micros.is_nan() { i128::MAX } else { micros as i128 };
        Self::new(months as i128, days as i128, micros)
    }

    /// Adds it to a timestamp. With a zone, months and days count in local time.
    pub(crate) fn add_to(self, mut time: i64, zone: Option<&Zone>) -> Result<i64> {
        if calendar::is_infinite(time) {
            return Ok(time);
        }
        for (months, days) in [(i64::from(self.months), 0), (0, i64::from(self.days))] {
            if months == 0 && days == 0 {
                continue;
            }
            let local = zone.map_or(time, |zone| zone.local(time));
            let (year, month, day) = calendar::civil_from_days(calendar::day_of(local));
            let count = year * 12 + month - 1 + months;
            let (year, month) = (count.div_euclid(12), count.rem_euclid(12) + 1);
            let day = day.min(calendar::days_in_month(year, month)) + days;
            let start = calendar::midnight(calendar::days_from_civil(year, month, day))?;
            let local = start + local.rem_euclid(DAY);
            time = zone.map_or(Ok(local), |zone| zone.instant(local))?;
        }
        calendar::timestamp(i128::from(time) + i128::from(self.micros))
    }

    /// Parses PostgreSQL's own format, that of SQL, or ISO 8601 with designators.
    pub fn parse(text: &str) -> Result<Interval> {
        Self::parse_in(text, IntervalStyle::Postgres)
    }

    /// Parses a text. In SQL's style, a leading minus that is the only sign applies to all fields.
    pub(crate) fn parse_in(text: &str, style: IntervalStyle) -> Result<Interval> {
        let lower = text.trim_ascii().to_ascii_lowercase();
        let invalid = || calendar::invalid_time(Type::Interval, text);
        let fields = lower.trim_start_matches(['@', ' ']);
        let has_later_sign = fields.contains('+') || fields.contains(" -");
        let parts = match fields.strip_prefix('-') {
            Some(unsigned) if style == IntervalStyle::SqlStandard && !has_later_sign => {
                sum_fields(unsigned).ok_or_else(invalid)?.map(|part| -part)
            }
            _ => sum_fields(&lower).ok_or_else(invalid)?,
        };
        let interval = Self::new(parts[0], parts[1], parts[2]).map_err(|_| {
            error!(INTERVAL_OVERFLOW, "interval field value out of range: \"{text}\"")
        })?;
        if lower.ends_with(" ago") { interval.negate() } else { Ok(interval) }
    }
}

fn sum_fields(text: &str) -> Option<[i128; 3]> {
    let is_iso = text.starts_with('p');
    let mut rest = text.strip_prefix(['p', '@']).unwrap_or(text).trim_end_matches(" ago");
    let (mut sum, mut seen, mut is_after_t) = ([0i128; 3], Vec::new(), false);
    while !rest.trim_start().is_empty() {
        rest = rest.trim_start_matches([' ', ',']);
        if let Some(time) = rest.strip_prefix('t').filter(|_| is_iso) {
            (rest, is_after_t) = (time, true);
        }
        let sign = if rest.starts_with('-') { -1 } else { 1 };
        rest = rest.strip_prefix(['+', '-']).unwrap_or(rest);
        let amount = take(&mut rest, |it| matches!(it, '0'..='9' | '.' | ':'));
        if amount.contains(':') {
            let (hours, minutes, micros) = calendar::parse_clock(amount).filter(|it| it.1 < 60)?;
            sum[2] += sign * i128::from(hours * HOUR + minutes * MINUTE + micros);
            continue;
        } else if !is_iso && let Some(after) = rest.strip_prefix('-') {
            // SQL writes years and months as `1-2`.
            rest = after;
            let months @ 0..12 = calendar::number(take(&mut rest, |it| it != ' '))? else {
                return None;
            };
            claim(&mut seen, find_unit("month")?)?;
            sum[0] += sign * i128::from(calendar::number(amount)? * 12 + months);
            continue;
        }
        rest = rest.trim_start();
        let name = if is_iso { rest.get(..1)? } else { take(&mut rest, char::is_alphabetic) };
        rest = &rest[usize::from(is_iso)..];
        let unit = find_unit(match name {
            "m" if is_iso && !is_after_t => "month",
            "" if rest.contains(':') => "day",
            "" if rest.is_empty() => "second",
            name => name,
        })?;
        if !amount.contains(|it: char| it.is_ascii_digit()) {
            return None;
        }
        claim(&mut seen, unit)?;
        let (whole, fraction) = amount.split_once('.').unwrap_or((amount, ""));
        let whole: i64 = format!("0{whole}").parse().ok()?;
        let fraction: f64 = format!("0.{fraction}").parse().ok()?;
        let months = if unit.1 > 1 { (fraction * unit.1 as f64).round_ties_even() } else { 0.0 };
        let days = fraction * if unit.1 == 1 { 30.0 } else { unit.2 as f64 };
        let micros = (days.fract() * DAY as f64 + fraction * unit.3 as f64).round_ties_even();
        for (index, (size, part)) in
            [(unit.1, months), (unit.2, days), (unit.3, micros)].into_iter().enumerate()
        {
            sum[index] += sign * (i128::from(whole) * i128::from(size) + part as i128);
        }
    }
    (!seen.is_empty() || text.contains(':')).then_some(sum)
}

/// Notes the unit of a field, unless an earlier field has it.
fn claim(seen: &mut Vec<&'static str>, unit: &Unit) -> Option<()> {
    if seen.contains(&unit.0) {
        return None;
    }
    seen.push(unit.0);
    Some(())
}

fn take<'a>(rest: &mut &'a str, is_part: impl Fn(char) -> bool) -> &'a str {
    let taken;
    (taken, *rest) = rest.split_at(rest.find(|it| !is_part(it)).unwrap_or(rest.len()));
    taken
}

impl Display for Interval {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (mut parts, mut plus) = (Vec::new(), "");
        let counts = [(self.months / 12, "year"), (self.months % 12, "mon"), (self.days, "day")];
        for (count, unit) in counts.into_iter().filter(|part| part.0 != 0) {
            let (sign, plural) =
                (if count > 0 { plus } else { "" }, if count == 1 { "" } else { "s" });
            parts.push(format!("{sign}{count} {unit}{plural}"));
            plus = if count < 0 { "+" } else { "" };
        }
        if self.micros != 0 || parts.is_empty() {
            let sign = if self.micros < 0 { "-" } else { plus };
            parts.push(format!("{sign}{}", calendar::format_time(self.micros.unsigned_abs())));
        }
        f.write_str(&parts.join(" "))
    }
}
