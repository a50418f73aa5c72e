//! Row policies. They are a part of their table, so a change of one fences that table.

use serde::{Deserialize, Serialize};

use super::format::is_default;

/// The command of a policy FOR ALL. The other commands have the letters of their privileges.
pub const ALL_COMMANDS: char = '*';

/// A policy. Its conditions are SQL text, in which each column has the name of its table.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Policy {
    pub oid: u32,
    pub name: String,
    /// Its code in `polcmd`.
    pub command: char,
    pub is_permissive: bool,
    pub roles: Vec<u32>,
    pub using: Option<String>,
    pub check: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub comment: Option<String>,
}

impl Policy {
    pub fn conditions(&self) -> impl Iterator<Item = &String> {
        self.using.iter().chain(&self.check)
    }

    pub fn conditions_mut(&mut self) -> impl Iterator<Item = &mut String> {
        self.using.iter_mut().chain(&mut self.check)
    }
}
