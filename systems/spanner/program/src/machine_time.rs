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
    if is_steady { bound_of(&clock) } else { None }
}

/// Returns the bound on the error of a steady clock.
#[cfg(target_os = "linux")]
fn bound_of(clock: &libc::timex) -> Option<Duration> {
    // The kernel adds its tolerance of 500 ppm to the bound only once a second.
    let reported = Duration::from_micros(u64::try_from(clock.maxerror).ok()? + 500);
    // systemd-timesyncd reports the bound 0, while the kernel still slews an offset of up to 0.4 s.
    let offset = u64::try_from(clock.offset.checked_abs()?).ok()?;
    let is_in_nanos = clock.status & libc::STA_NANO != 0;
    let pending =
        if is_in_nanos { Duration::from_nanos(offset) } else { Duration::from_micros(offset) };
    Some(reported + pending)
}

/// Returns `None`, because only Linux is asked for a bound.
#[cfg(not(target_os = "linux"))]
pub fn error_bound() -> Option<Duration> {
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    #[expect(unsafe_code, reason = "the structure has private fields")]
    fn the_bound_covers_an_offset_that_the_kernel_still_slews() {
        // SAFETY: The structure consists of numbers, so zeros are valid.
        let mut clock: libc::timex = unsafe { std::mem::zeroed() };
        clock.offset = -400_000;
        assert_eq!(bound_of(&clock), Some(Duration::from_micros(400_500)));
        clock.status = libc::STA_NANO;
        assert_eq!(bound_of(&clock), Some(Duration::from_micros(900)));
    }
}
