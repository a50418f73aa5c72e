//! The time of this machine, with the bound that its time service gives for the error.

use std::time::{Duration, UNIX_EPOCH};

/// Returns the time of day in microseconds since 1970.
pub fn time_of_day() -> u64 {
    UNIX_EPOCH.elapsed().unwrap_or_default().as_micros() as u64
}

/// Returns the kernel's bound on the error of the time of day, or `None` if no service keeps it
/// synchronized or a leap second is near. The call changes nothing, and needs no privilege.
#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "rustix does not wrap this function")]
pub fn error_bound() -> Option<Duration> {
    // SAFETY: The structure consists of numbers, so zeros are valid. With no bit of `modes` set,
    // the kernel only fills it in.
    let (state, clock) = unsafe {
        let mut clock: libc::timex = std::mem::zeroed();
        (libc::adjtimex(&mut clock), clock)
    };
    // The clock steps within the last second of a day, which its bound does not cover.
    let is_near_midnight = (clock.time.tv_sec + 5) % 86_400 < 10;
    let is_steady = match state {
        libc::TIME_OK => true,
        libc::TIME_INS | libc::TIME_DEL | libc::TIME_WAIT => !is_near_midnight,
        _ => false,
    };
    // The kernel adds its tolerance of 500 ppm to the bound only once a second.
    let micros = u64::try_from(clock.maxerror).ok()? + 500;
    is_steady.then_some(Duration::from_micros(micros))
}

/// Returns `None`, because only Linux is asked for a bound.
#[cfg(not(target_os = "linux"))]
pub fn error_bound() -> Option<Duration> {
    None
}
