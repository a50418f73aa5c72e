//! The type `time with time zone`.

use std::fmt::{self, Display};

use crate::calendar::{self, DAY, SECOND};
use crate::{Result, Value, Zone};

/// Both numbers of a value are stored after this is added, so that neither is negative.
const BIAS: i64 = 2 * DAY;

/// A time of day and an offset.
///
/// Its value is bytes that have PostgreSQL's order: the time in UTC, and then the seconds west.
#[derive(Clone, Copy)]
pub(crate) struct ZonedTime {
    /// The microseconds since local midnight.
    pub micros: i64,
    /// The seconds east of UTC.
    pub east: i64,
}

impl ZonedTime {
    /// Reads the value of a `timetz`.
    pub fn of(value: &Value) -> ZonedTime {
        let ([universal, west], []) = value.bytes().as_chunks::<8>() else {
            return ZonedTime { micros: 0, east: 0 };
        };
        let east = BIAS - i64::from_be_bytes(*west);
        ZonedTime { micros: i64::from_be_bytes(*universal) - BIAS + east * SECOND, east }
    }

    /// Returns the local time of a finite instant.
    pub fn at(instant: i64, zone: &Zone) -> ZonedTime {
        ZonedTime { micros: zone.local(instant).rem_euclid(DAY), east: zone.offset(instant) }
    }

    /// Returns a time with the offset that a zone has for it on some day.
    pub fn on_day(days: i64, micros: i64, zone: &Zone) -> Result<ZonedTime> {
        let local = calendar::midnight(days)? + micros;
        Ok(ZonedTime { micros, east: (local - zone.instant(local)?) / SECOND })
    }

    /// Returns the microseconds since midnight in UTC, which can lie outside the day.
    pub fn universal(self) -> i64 {
        self.micros - self.east * SECOND
    }

    /// Adds microseconds, and wraps around at midnight.
    pub fn plus(self, micros: i64) -> ZonedTime {
        ZonedTime { micros: (self.micros + micros % DAY).rem_euclid(DAY), ..self }
    }

    /// Returns the same time at another offset.
    pub fn with_offset(self, east: i64) -> ZonedTime {
        ZonedTime { east, ..self }.plus((east - self.east) * SECOND)
    }
}

impl From<ZonedTime> for Value {
    fn from(time: ZonedTime) -> Value {
        [BIAS + time.universal(), BIAS - time.east].map(i64::to_be_bytes).concat().into()
    }
}

impl Display for ZonedTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let time = calendar::format_time(self.micros.unsigned_abs());
        write!(f, "{time}{}", calendar::format_offset(self.east))
    }
}
