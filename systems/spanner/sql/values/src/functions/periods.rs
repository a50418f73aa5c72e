//! The functions that build times and intervals from parts, and those of `timetz`.

use super::Registry;
use super::times::{clock_unit, make_date, unknown_unit, zone};
use crate::calendar::{self, DAY, HOUR, MINUTE, SECOND, is_infinite, midnight};
use crate::interval::canonical_unit;
use crate::zoned_time::ZonedTime;
use crate::{Error, Interval, Result, Value, Zone, error, fail};

/// The days of a month, where an interval must convert between the two.
const MONTH_DAYS: i128 = 30;

pub(super) fn add(all: &mut Registry) {
    add_builders(all);
    add_intervals(all);
    add_zoned_times(all);
    const BIN: &str = "interval timestamp timestamp: timestamp, \
        interval timestamptz timestamptz: timestamptz immutable";
    all.add("date_bin", BIN, |a, _| bin(a[0].interval(), a[1].int(), a[2].int()));
    for ty in ["time", "timestamp", "timestamptz"] {
        for ends in [[ty, ty], [ty, "interval"], ["interval", ty], ["interval", "interval"]] {
            let signature = format!("{ty} {} {ty} {}: bool nullable", ends[0], ends[1]);
            match ty {
                "time" => all.add("overlaps", &signature, |a, _| {
                    overlaps(a, |time, length| Ok((time + length.micros % DAY).rem_euclid(DAY)))
                }),
                "timestamp" => all.add("overlaps", &signature, |a, _| {
                    overlaps(a, |time, length| length.add_to(time, None))
                }),
                _ => all.add("overlaps", &signature, |a, e| {
                    overlaps(a, |time, length| length.add_to(time, Some(&e.zone)))
                }),
            }
        }
    }
}

fn add_builders(all: &mut Registry) {
    const PARTS: &str = "int4 int4 int4 int4 int4 float8";
    all.add("make_time", "int4 int4 float8: time", |a, _| Ok(make_time(a)?.into()));
    all.add("make_timestamp", &format!("{PARTS}: timestamp"), |a, _| Ok(make_timestamp(a)?.into()));
    all.add("make_timestamptz", &format!("{PARTS}: timestamptz"), |a, e| {
        Ok(e.zone.instant(make_timestamp(a)?)?.into())
    });
    all.add("make_timestamptz", &format!("{PARTS} text: timestamptz"), |a, _| {
        if !a[6].text().starts_with(char::is_alphabetic) {
            return Err(Error::unsupported("an offset in make_timestamptz"));
        }
        Ok(zone(&a[6])?.instant(make_timestamp(a)?)?.into())
    });
    all.add("make_interval", &format!("int4 {PARTS}: interval"), |a, _| {
        let part = |index: usize, size: i64| i128::from(a[index].int()) * i128::from(size);
        let micros = (a[6].float() * 1e6).round_ties_even();
        if !(i64::MIN as f64..i64::MAX as f64).contains(&micros) {
            fail!(DATETIME_OVERFLOW, "interval out of range");
        }
        let micros = part(4, HOUR) + part(5, MINUTE) + micros as i128;
        Ok(Interval::new(part(0, 12) + part(1, 1), part(2, 7) + part(3, 1), micros)?.into())
    });
}

fn add_intervals(all: &mut Registry) {
    const INTERVAL: &str = "interval: interval";
    all.add("isfinite", "interval: bool", |_, _| Ok(true.into()));
    all.add("justify_hours", INTERVAL, |a, _| {
        let (months, days, micros) = a[0].interval().parts();
        let total = days * i128::from(DAY) + micros;
        Ok(Interval::new(months, total / i128::from(DAY), total % i128::from(DAY))?.into())
    });
    all.add("justify_days", INTERVAL, |a, _| {
        let (months, days, micros) = a[0].interval().parts();
        let total = months * MONTH_DAYS + days;
        Ok(Interval::new(total / MONTH_DAYS, total % MONTH_DAYS, micros)?.into())
    });
    all.add("justify_interval", INTERVAL, |a, _| {
        let span = a[0].interval().span();
        let days = span / i128::from(DAY);
        Ok(Interval::new(days / MONTH_DAYS, days % MONTH_DAYS, span % i128::from(DAY))?.into())
    });
    all.add("date_trunc", "text interval: interval", |a, _| {
        let Interval { months, days, micros } = a[1].interval();
        let whole_months = |size| Interval { months: months - months % size, days: 0, micros: 0 };
        Ok(Value::Interval(match canonical_unit(a[0].text()).as_str() {
            "millennium" => whole_months(12_000),
            "century" => whole_months(1200),
            "decade" => whole_months(120),
            "year" => whole_months(12),
            "quarter" => whole_months(3),
            "month" => whole_months(1),
            "day" => Interval { months, days, micros: 0 },
            unit => match clock_unit(unit) {
                Some(size) => Interval { months, days, micros: micros - micros % size },
                None => return Err(unknown_unit(&a[0])),
            },
        }))
    });
    all.add("timezone", "interval timestamptz: timestamp immutable", |a, _| {
        Ok(fixed_zone(&a[0])?.local_timestamp(a[1].int())?.into())
    });
    all.add("timezone", "interval timestamp: timestamptz immutable", |a, _| {
        Ok(fixed_zone(&a[0])?.instant(a[1].int())?.into())
    });
}

fn add_zoned_times(all: &mut Registry) {
    all.add("current_time", ": timetz stable", |_, e| {
        Ok(ZonedTime::at(e.transaction_start, &e.zone).into())
    });
    all.add("+", "timetz interval: timetz", |a, _| {
        Ok(ZonedTime::of(&a[0]).plus(a[1].interval().micros).into())
    });
    all.add("+", "interval timetz: timetz", |a, _| {
        Ok(ZonedTime::of(&a[1]).plus(a[0].interval().micros).into())
    });
    all.add("-", "timetz interval: timetz", |a, _| {
        Ok(ZonedTime::of(&a[0]).plus(-(a[1].interval().micros % DAY)).into())
    });
    all.add("+", "date timetz: timestamptz immutable", |a, _| {
        on_day(a[0].int(), ZonedTime::of(&a[1]).universal())
    });
    all.add("+", "timetz date: timestamptz immutable", |a, _| {
        on_day(a[1].int(), ZonedTime::of(&a[0]).universal())
    });
    all.add("+", "time date: timestamp", |a, _| on_day(a[1].int(), a[0].int()));
    all.add("timezone", "text timetz: timetz stable", |a, e| {
        Ok(ZonedTime::of(&a[1]).with_offset(zone(&a[0])?.offset(e.transaction_start)).into())
    });
    all.add("timezone", "interval timetz: timetz", |a, _| {
        Ok(ZonedTime::of(&a[1]).with_offset(fixed_zone(&a[0])?.offset(0)).into())
    });
}

fn on_day(days: i64, micros: i64) -> Result<Value> {
    Ok(Interval { micros, ..Interval::default() }.add_to(midnight(days)?, None)?.into())
}

fn fixed_zone(offset: &Value) -> Result<Zone> {
    let Interval { months: 0, days: 0, micros } = offset.interval() else {
        fail!(INVALID_PARAMETER, "an interval as a time zone must not include months or days")
    };
    Zone::fixed(micros / SECOND).ok_or_else(|| Error::unsupported("so large an offset"))
}

fn make_time(parts: &[Value]) -> Result<i64> {
    let (hours, minutes) = (parts[0].int(), parts[1].int());
    let micros = (parts[2].float() * 1e6).round_ties_even();
    if (0..=24).contains(&hours) && (0..60).contains(&minutes) && (0.0..=6e7).contains(&micros) {
        let total = hours * HOUR + minutes * MINUTE + micros as i64;
        if total <= DAY {
            return Ok(total);
        }
    }
    Err(error!(DATETIME_OVERFLOW, "time field value out of range"))
}

fn make_timestamp(parts: &[Value]) -> Result<i64> {
    Ok(on_day(make_date(parts)?, make_time(&parts[3..])?)?.int())
}

fn bin(stride: Interval, time: i64, origin: i64) -> Result<Value> {
    if is_infinite(time) {
        return Ok(time.into());
    } else if stride.months != 0 {
        fail!(UNSUPPORTED, "timestamps cannot be binned into intervals containing months or years");
    } else if is_infinite(origin) || !(1..=i64::MAX.into()).contains(&stride.span()) {
        fail!(DATETIME_OVERFLOW, "date_bin needs a finite origin and a positive stride");
    }
    let Some(distance) = time.checked_sub(origin) else {
        fail!(DATETIME_OVERFLOW, "interval out of range")
    };
    Ok(calendar::timestamp(i128::from(time) - i128::from(distance).rem_euclid(stride.span()))?
        .into())
}

/// Returns whether two periods share an instant, or NULL if an unknown end decides that.
fn overlaps(arguments: &[Value], add: impl Fn(i64, Interval) -> Result<i64>) -> Result<Value> {
    let mut periods = Vec::new();
    for pair in arguments.chunks(2) {
        let end = match pair {
            [Value::Null, Value::Interval(_)] => Value::Null,
            [start, Value::Interval(length)] => add(start.int(), *length)?.into(),
            _ => pair[1].clone(),
        };
        // NULL sorts last, so a period with one known end begins there.
        let mut period = [pair[0].clone(), end];
        period.sort();
        periods.push(period);
    }
    periods.sort();
    let ([start, end], [later_start, later_end]) = (&periods[0], &periods[1]);
    Ok(if later_start.is_null() || end.is_null() {
        Value::Null
    } else if start != later_start && later_start < end {
        true.into()
    } else if later_end.is_null() {
        Value::Null
    } else {
        (start == later_start).into()
    })
}
