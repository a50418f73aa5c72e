//! The reasons why a change of the database is refused.

use alloc::format;
use alloc::string::String;

use crate::database::{MAX_PRINCIPALS, Outcome};
use crate::envelope::result;

/// The first of the error codes of MIT's `kadmin`.
const FIRST_CODE: u32 = 43_787_520;

/// A refusal. `kadmin` gets only its reason, and other clients and the audit log its sentence.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Fault {
    pub reason: Reason,
    pub text: String,
}

/// Each value is the offset of an error code of MIT's `kadmin`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Reason {
    Failure = 0,
    MayNotInquire = 1,
    MayNotAdd = 2,
    MayNotModify = 3,
    MayNotDelete = 4,
    Denied = 5,
    Exists = 7,
    Unavailable = 8,
    Unknown = 12,
    UnknownPolicy = 13,
    BadClass = 15,
    BadLength = 16,
    BadPolicyName = 17,
    BadName = 18,
    BadHistory = 20,
    BadMinimumLife = 21,
    TooShort = 22,
    TooFewClasses = 23,
    InDictionary = 24,
    Reused = 25,
    TooSoon = 26,
    Reserved = 30,
    NewerClient = 39,
    MayNotList = 44,
    MayNotChangeKeys = 45,
    Outdated = 46,
    UnsupportedExtension = 47,
    BadPassword = 57,
    BadKeys = 58,
    MayNotExtract = 60,
    LockedKeys = 61,
}

impl Fault {
    pub fn new(reason: Reason, text: impl Into<String>) -> Fault {
        Fault { reason, text: text.into() }
    }

    pub fn unknown(name: &str) -> Fault {
        Fault::new(Reason::Unknown, format!("no principal is named {name}"))
    }

    pub fn exists(name: &str) -> Fault {
        Fault::new(Reason::Exists, format!("{name} exists already"))
    }

    pub fn reserved(name: &str) -> Fault {
        Fault::new(Reason::Reserved, format!("{name} is reserved for the key distribution centre"))
    }

    pub fn denied() -> Fault {
        Fault::new(Reason::Denied, "only an administrator may do that")
    }

    pub fn outdated() -> Fault {
        Fault::new(Reason::Outdated, "the client has changed since its login: log in again")
    }

    pub fn not_upgraded() -> Fault {
        Fault::new(
            Reason::Failure,
            "the database still has an earlier format: try again in a moment",
        )
    }

    pub fn wrong_master_key() -> Fault {
        Fault::new(Reason::Unavailable, "the master key does not fit the database")
    }

    /// Returns the fault of a change of this principal that the database has not made.
    pub fn of_outcome(outcome: Outcome, name: &str) -> Fault {
        match outcome {
            Outcome::Outdated => Fault::outdated(),
            Outcome::Denied => Fault::denied(),
            Outcome::Exists => Fault::exists(name),
            Outcome::Unknown => Fault::unknown(name),
            Outcome::Full => {
                let text = format!("a realm has at most {MAX_PRINCIPALS} principals");
                Fault::new(Reason::Failure, text)
            }
            Outcome::Refused => Fault::new(Reason::Failure, "this request has been refused before"),
            other => Fault::new(Reason::Outdated, other.refusal().text),
        }
    }

    /// Returns the error code for `kadmin`.
    pub fn code(&self) -> u32 {
        FIRST_CODE + self.reason as u32
    }

    /// Returns the result for a client of the password service.
    pub fn result(&self) -> u8 {
        match self.reason {
            Reason::Denied => result::ACCESS_DENIED,
            Reason::Outdated => result::AUTH_ERROR,
            Reason::Unavailable => result::HARD_ERROR,
            _ => result::SOFT_ERROR,
        }
    }
}
