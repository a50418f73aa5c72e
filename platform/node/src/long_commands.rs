//! Stops the timeouts of requests while this node executes a long command.
//!
//! A timeout tells a client that the cluster may have lost its quorum. A node that deletes millions
//! of keys has lost nothing: the command is committed, and its reply will come. The requests after
//! it wait for the same reason. A client that cannot wait still has its own deadline.

use std::sync::atomic::{AtomicU64, Ordering};

/// The number of checks for timeouts that one command may delay. With two checks a second, these
/// are five minutes. The limit exists for a thread that has failed.
const MAX_DELAYED_CHECKS: u32 = 600;

/// Counts the beginnings and the ends of long commands, so it is odd while one is executed.
#[derive(Debug, Default)]
pub struct LongCommands(AtomicU64);

/// What the checks for timeouts have seen of the long commands.
#[derive(Debug, Default)]
pub struct Observation {
    count: u64,
    delayed_checks: u32,
}

impl LongCommands {
    /// Executes committed commands. Only one thread may do that at a time.
    pub fn execute(&self, commands: impl FnOnce()) {
        self.0.fetch_add(1, Ordering::Relaxed);
        commands();
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns whether a check for timeouts must be skipped, because the same commands have been
    /// executed since the last one. A series of shorter commands therefore delays no timeout.
    pub fn delay_check(&self, last: &mut Observation) -> bool {
        let count = self.0.load(Ordering::Relaxed);
        if count != last.count || count.is_multiple_of(2) {
            *last = Observation { count, delayed_checks: 0 };
            return false;
        }
        last.delayed_checks = last.delayed_checks.saturating_add(1);
        last.delayed_checks <= MAX_DELAYED_CHECKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_long_command_delays_timeouts_up_to_a_limit() {
        let (commands, mut last) = (LongCommands::default(), Observation::default());
        let mut delayed = |checks| (0..checks).filter(|_| commands.delay_check(&mut last)).count();
        assert_eq!(delayed(20), 0);
        commands.execute(|| assert_eq!(delayed(20), 19));
        assert_eq!(delayed(20), 0);
        for _ in 0..20 {
            commands.execute(|| assert_eq!(delayed(1), 0));
        }
        commands.execute(|| assert_eq!(delayed(2000), MAX_DELAYED_CHECKS as usize));
    }
}
