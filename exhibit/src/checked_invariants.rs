//! The choice of the invariants that are checked.

use crate::parameters::Parameter;

/// The name of the parameter that selects the checked invariants, and two of its values. Every
/// protocol with invariants has it.
pub(crate) const NAME: &str = "invariants";
const ALL: &str = "all";
const NONE: &str = "none";

/// The invariants that are checked: `all`, `none`, or the name of one. Single steps are checked
/// only together with all invariants. The monitor always checks the interface. An exploration that
/// checks one invariant alone finds the shortest counterexample for it.
#[derive(Clone, Debug)]
pub struct CheckedInvariants(String);

impl CheckedInvariants {
    /// Checks all invariants.
    pub(crate) fn all() -> CheckedInvariants {
        CheckedInvariants(ALL.to_string())
    }

    /// Returns whether all invariants are checked.
    pub(crate) fn are_all(&self) -> bool {
        self.0 == ALL
    }

    /// Returns whether this invariant is checked.
    pub(crate) fn contains(&self, invariant: &str) -> bool {
        self.0 == ALL || self.0 == hyphenated(invariant)
    }

    /// Returns the choice as a parameter of a protocol with these invariants.
    pub(crate) fn parameter(&self, invariants: &[&str]) -> Parameter {
        let names: Vec<String> = invariants.iter().map(|name| hyphenated(name)).collect();
        let names = names.join(", ");
        let what = format!("which invariants are checked: {ALL}, {NONE}, {names}");
        Parameter { name: NAME, what, value: self.0.clone(), drawn: Vec::new() }
    }

    /// Changes the choice to a value that is given as text.
    ///
    /// # Errors
    /// The protocol has no such invariant.
    pub(crate) fn set(&mut self, invariants: &[&str], value: &str) -> Result<(), String> {
        let is_known =
            [ALL, NONE].contains(&value) || invariants.iter().any(|name| hyphenated(name) == value);
        if !is_known {
            return Err(format!("takes {ALL}, {NONE} or an invariant, not {value:?}"));
        }
        self.0 = value.to_string();
        Ok(())
    }
}

fn hyphenated(name: &str) -> String {
    name.replace(' ', "-")
}
