//! Times as people read and write them, in UTC.

use time::format_description::well_known::Rfc3339;
use time::{Date, OffsetDateTime};

/// Returns seconds since 1970 in the form `2030-01-31T12:00:00Z`.
pub fn format(seconds: i64) -> String {
    let time = OffsetDateTime::from_unix_timestamp(seconds).ok();
    time.and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_else(|| seconds.to_string())
}

/// Returns the first second of a day in the form `2030-01-31`, or 0 for `never`.
pub fn parse(text: &str) -> Result<u32, &'static str> {
    let parse = || {
        let [year, month, day] = Vec::from_iter(text.split('-'))[..] else { return None };
        let month = month.parse::<u8>().ok()?.try_into().ok()?;
        let date = Date::from_calendar_date(year.parse().ok()?, month, day.parse().ok()?).ok()?;
        u32::try_from(date.midnight().assume_utc().unix_timestamp()).ok().map(|time| time.max(1))
    };
    let time = if text == "never" { Some(0) } else { parse() };
    time.ok_or("write a day from 1970 to 2105, such as 2030-01-31, or never")
}
