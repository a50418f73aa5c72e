//! The rules for the passwords of some principals: a policy of MIT's `addpol`.

use alloc::format;
use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::database::Penalty;
use crate::fault::{Fault, Reason};

/// The maximum number of passwords that a policy can forbid again. Each takes 34 bytes.
pub const MAX_HISTORY: u32 = 24;

/// Lower case, upper case, digits, punctuation, and all other bytes.
const CLASSES: u32 = 5;

/// A policy is stored as a principal whose name has this prefix. No client can name it.
const PREFIX: &str = "@policy/";

/// The rules. Periods are in seconds, and 0 sets no limit.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct PasswordPolicy {
    /// The period in which a principal cannot change its own password again.
    pub min_life: u32,
    /// The period after which a password expires.
    pub max_life: u32,
    /// The minimum length in bytes.
    pub min_length: u32,
    /// The minimum number of classes of characters.
    pub min_classes: u32,
    /// The number of passwords that cannot be used again, with the current one.
    pub history: u32,
    /// The number of wrong passwords that lock a principal. With 0, the node's rule applies.
    pub max_failures: u32,
    /// The period after the latest of them for which they count.
    pub failure_interval: u32,
    /// The period for which the lock lasts.
    pub lockout: u32,
}

impl Default for PasswordPolicy {
    fn default() -> PasswordPolicy {
        let zeros = PasswordPolicy::from_fields([0; 8]);
        PasswordPolicy { min_length: 1, min_classes: 1, history: 1, ..zeros }
    }
}

impl PasswordPolicy {
    /// Returns the name of the policy in a record with this name, unless that is a principal.
    pub fn name_in(record: &str) -> Option<&str> {
        record.strip_prefix(PREFIX)
    }

    /// Returns the name of the record of a policy.
    pub fn record_of(name: &str) -> String {
        format!("{PREFIX}{name}")
    }

    /// Returns its fields in their order, which is that of MIT's dumps and messages.
    pub(crate) fn fields(&self) -> [u32; 8] {
        [
            self.min_life,
            self.max_life,
            self.min_length,
            self.min_classes,
            self.history,
            self.max_failures,
            self.failure_interval,
            self.lockout,
        ]
    }

    pub(crate) fn from_fields(fields: [u32; 8]) -> PasswordPolicy {
        let [min_life, max_life, min_length, min_classes, history, of_lockout @ ..] = fields;
        let [max_failures, failure_interval, lockout] = of_lockout;
        PasswordPolicy {
            min_life,
            max_life,
            min_length,
            min_classes,
            history,
            max_failures,
            failure_interval,
            lockout,
        }
    }

    /// Returns the time at which a password expires that was set at this time, or 0.
    pub(crate) fn expiry(&self, changed: u32) -> u32 {
        if self.max_life == 0 { 0 } else { changed.saturating_add(self.max_life) }
    }

    /// Returns its rule for wrong passwords, if it has one.
    pub(crate) fn penalty(&self) -> Option<Penalty> {
        let seconds = |period: u32| if period == 0 { u32::MAX } else { period };
        (self.max_failures > 0).then(|| Penalty {
            failures: self.max_failures.try_into().unwrap_or(u8::MAX),
            memory: seconds(self.failure_interval),
            lock: seconds(self.lockout),
        })
    }

    /// Checks that the rules can be obeyed.
    pub(crate) fn check(&self) -> Result<(), Fault> {
        let (reason, text) = if self.min_length == 0 {
            (Reason::BadLength, "the minimum length is at least 1".into())
        } else if !(1..=CLASSES).contains(&self.min_classes) {
            (Reason::BadClass, format!("a password has 1 to {CLASSES} classes of characters"))
        } else if !(1..=MAX_HISTORY).contains(&self.history) {
            (Reason::BadHistory, format!("the history has 1 to {MAX_HISTORY} passwords"))
        } else if self.max_life != 0 && self.min_life > self.max_life {
            (Reason::BadMinimumLife, "the minimum life is longer than the maximum".into())
        } else if self.max_failures > u8::MAX.into() {
            (Reason::Failure, "at most 255 wrong passwords are counted".into())
        } else {
            return Ok(());
        };
        Err(Fault::new(reason, text))
    }

    /// Checks the length and the characters of a password.
    pub(crate) fn check_password(&self, password: &[u8]) -> Result<(), Fault> {
        let PasswordPolicy { min_length, min_classes, .. } = *self;
        if password.len() < min_length as usize {
            let text = format!("the password is too short: it needs {min_length} characters");
            return Err(Fault::new(Reason::TooShort, text));
        }
        let class = |byte: &u8| match byte {
            b'a'..=b'z' => 1_u32,
            b'A'..=b'Z' => 2,
            b'0'..=b'9' => 4,
            _ if byte.is_ascii_punctuation() => 8,
            _ => 16,
        };
        if password.iter().fold(0, |all, byte| all | class(byte)).count_ones() < min_classes {
            let text = format!(
                "the password needs {min_classes} of these: lower case, upper case, digits, \
                 punctuation, and other characters"
            );
            return Err(Fault::new(Reason::TooFewClasses, text));
        }
        Ok(())
    }
}
