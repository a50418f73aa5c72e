//! The statements that define row policies.

use super::definition::RoleName;
use super::name::Name;

#[derive(Clone, Debug)]
pub struct PolicyDefinition {
    pub name: String,
    pub table: Name,
    pub action: PolicyAction,
}

#[derive(Clone, Debug)]
pub enum PolicyAction {
    /// The command has its code in `polcmd`.
    Create {
        is_permissive: bool,
        command: char,
        clauses: PolicyClauses,
    },
    Alter(PolicyClauses),
    Rename(String),
    Drop {
        is_optional: bool,
    },
    Comment(Option<String>),
}

/// The roles after TO, and the texts of USING and WITH CHECK.
#[derive(Clone, Debug)]
pub struct PolicyClauses {
    pub roles: Vec<RoleName>,
    pub using: Option<String>,
    pub check: Option<String>,
}
