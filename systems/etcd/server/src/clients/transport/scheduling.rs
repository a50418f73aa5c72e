//! Keeps the clients' thread from interrupting other threads while the node is busy.
//!
//! Clients often run on the same machine as their node. Each request then wakes this thread, which
//! takes the core from the client before that has sent its next request. Under Linux's policy
//! `SCHED_BATCH`, a thread that is woken waits for its turn, and then finds many requests. A single
//! client would only lose time that way, so the policy follows the load.

/// The mean number of responses in a batch from which the node is busy. It stays so down to half.
const BUSY: f32 = 4.0;

/// The number of batches over which the mean is taken: a few dozen milliseconds on a busy node.
const BATCHES: f32 = 16.0;

/// The scheduling policy of the calling thread.
#[derive(Debug)]
pub struct Scheduling {
    mean_batch: f32,
    is_busy: bool,
    /// Whether the thread had the usual policy. One that an operator has chosen remains.
    may_change: bool,
}

impl Scheduling {
    pub fn new() -> Scheduling {
        Scheduling { mean_batch: 0.0, is_busy: false, may_change: policy() == libc::SCHED_OTHER }
    }

    /// Notes a batch with this many responses.
    pub fn note_batch(&mut self, responses: usize) {
        self.mean_batch += (responses as f32 - self.mean_batch) / BATCHES;
        let is_busy = self.mean_batch >= if self.is_busy { BUSY / 2.0 } else { BUSY };
        if is_busy != self.is_busy && self.may_change {
            set_policy(if is_busy { libc::SCHED_BATCH } else { libc::SCHED_OTHER });
        }
        self.is_busy = is_busy;
    }
}

#[expect(unsafe_code, reason = "rustix does not wrap this function")]
fn policy() -> i32 {
    // SAFETY: The call uses no memory of this program.
    unsafe { libc::sched_getscheduler(0) }
}

/// Sets a policy without priorities. A failure only costs speed.
#[expect(unsafe_code, reason = "rustix does not wrap this function")]
fn set_policy(policy: i32) {
    // SAFETY: The parameters consist of numbers, so zeros are valid. They outlive the call.
    unsafe { libc::sched_setscheduler(0, policy, &std::mem::zeroed()) };
}

#[cfg(test)]
mod tests {
    use libc::{SCHED_BATCH, SCHED_OTHER};

    use super::*;

    #[test]
    fn the_policy_follows_the_load_unless_an_operator_has_chosen_one() {
        for first in [SCHED_OTHER, SCHED_BATCH] {
            set_policy(first);
            if policy() != first {
                return eprintln!("SKIPPED: this machine allows no change of scheduling policy");
            }
            let mut scheduling = Scheduling::new();
            let policies = [3, 20, 3, 1].map(|responses| {
                (0..100).for_each(|_| scheduling.note_batch(responses));
                policy()
            });
            assert_eq!(policies, [first, SCHED_BATCH, SCHED_BATCH, first]);
        }
    }
}
