//! A process with its type erased.

use std::any::{Any, type_name};
use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::ops::{Deref, DerefMut};

use model::Fingerprint;

use super::value::AnyValue;
use crate::subject::ThreadSafe;

/// A process with its type erased: the state of a running node, or the state that a node would
/// recover from its disk.
pub trait AnyProcess: Any + Debug + Send + Sync {
    /// Returns a copy of the process.
    fn duplicate(&self) -> BoxedProcess;
    /// Returns whether the other process has the same type and is equal.
    fn equals(&self, other: &dyn AnyProcess) -> bool;
    /// Adds the process to a hash, exactly as its own `Hash` implementation does.
    fn feed(&self, hash: &mut Fingerprint);
    /// Replays one durable record.
    fn recover(&mut self, record: AnyValue);
    /// Returns the shortest log from which the process recovers.
    fn records(&self) -> Vec<AnyValue>;
    /// Returns the records that follow the intact part of a damaged log.
    fn summary(&self) -> Vec<AnyValue>;
    /// Checks that a process which was recovered from this node's disk has forgotten nothing.
    ///
    /// # Errors
    /// Returns what the disk has, and what this process has instead, as a phrase.
    fn check_disk(&self, disk: &dyn AnyProcess) -> Result<(), String>;
}

impl<P: ThreadSafe> AnyProcess for P {
    fn duplicate(&self) -> BoxedProcess {
        BoxedProcess::new(self.clone())
    }

    fn equals(&self, other: &dyn AnyProcess) -> bool {
        let other: &dyn Any = other;
        other.downcast_ref() == Some(self)
    }

    fn feed(&self, hash: &mut Fingerprint) {
        self.hash(hash);
    }

    fn recover(&mut self, record: AnyValue) {
        P::recover(self, record.take());
    }

    fn records(&self) -> Vec<AnyValue> {
        P::records(self).into_iter().map(AnyValue::new).collect()
    }

    fn summary(&self) -> Vec<AnyValue> {
        P::summary(self).into_iter().map(AnyValue::new).collect()
    }

    fn check_disk(&self, disk: &dyn AnyProcess) -> Result<(), String> {
        P::check_disk(self, disk.expect())
    }
}

impl dyn AnyProcess {
    /// Returns the process in its own type.
    ///
    /// # Panics
    /// Panics if the process has another type, which means that two protocols were mixed.
    pub fn expect<P: 'static>(&self) -> &P {
        let process: &dyn Any = self;
        process
            .downcast_ref()
            .unwrap_or_else(|| panic!("{self:?} is not of type {}.", type_name::<P>()))
    }
}

/// An owned process with its type erased.
pub struct BoxedProcess(Box<dyn AnyProcess>);

impl BoxedProcess {
    pub(super) fn new<P: ThreadSafe>(process: P) -> BoxedProcess {
        BoxedProcess(Box::new(process))
    }
}

impl Deref for BoxedProcess {
    type Target = dyn AnyProcess;

    fn deref(&self) -> &dyn AnyProcess {
        &*self.0
    }
}

impl DerefMut for BoxedProcess {
    fn deref_mut(&mut self) -> &mut dyn AnyProcess {
        &mut *self.0
    }
}

impl Clone for BoxedProcess {
    fn clone(&self) -> BoxedProcess {
        self.0.duplicate()
    }
}

impl PartialEq for BoxedProcess {
    fn eq(&self, other: &BoxedProcess) -> bool {
        self.0.equals(&*other.0)
    }
}

impl Eq for BoxedProcess {}

impl Hash for BoxedProcess {
    /// Adds the fingerprint of the process.
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut fingerprint = Fingerprint::default();
        self.0.feed(&mut fingerprint);
        state.write_u64(fingerprint.finish());
    }
}

impl Debug for BoxedProcess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Debug::fmt(&*self.0, f)
    }
}
