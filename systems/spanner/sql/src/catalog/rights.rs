//! Owners and grants.

use serde::{Deserialize, Serialize};

use super::format::is_default;

/// The role `postgres`.
pub const SUPERUSER: u32 = 10;
/// The grantee PUBLIC.
pub const EVERYONE: u32 = 0;
/// The first schema `public` of the database `postgres`.
pub const PUBLIC: u32 = 2200;

/// The facts that every kind of object has. An index has those of its table.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Properties {
    /// The schema of a relation, a type or an extension.
    pub schema: u32,
    pub owner: u32,
    /// `None` stands for the defaults of its kind, as a NULL in `relacl` does.
    #[serde(skip_serializing_if = "is_default")]
    pub grants: Option<Vec<Grant>>,
    #[serde(skip_serializing_if = "is_default")]
    pub comment: Option<String>,
}

/// The privileges on one object that one role has given to another.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Grant {
    pub grantee: u32,
    /// The letters of an `aclitem`, in its order.
    pub privileges: String,
    /// Those of them that the grantee may pass on.
    #[serde(default, skip_serializing_if = "is_default")]
    pub options: String,
    /// `None` stands for the owner.
    #[serde(default, skip_serializing_if = "is_default")]
    pub grantor: Option<u32>,
}

/// The grants with which the new objects of one role and one kind begin.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefaultGrants {
    pub oid: u32,
    /// A database, in which they replace the defaults of the kind, or a schema, in which they are
    /// added to those of its database. They no longer count once that is dropped.
    pub place: u32,
    pub kind: Securable,
    pub grants: Vec<Grant>,
}

/// The letters of the privileges.
pub mod privilege {
    pub const INSERT: char = 'a';
    pub const SELECT: char = 'r';
    pub const UPDATE: char = 'w';
    pub const DELETE: char = 'd';
    pub const TRUNCATE: char = 'D';
    pub const REFERENCES: char = 'x';
    pub const TRIGGER: char = 't';
    pub const MAINTAIN: char = 'm';
    pub const USAGE: char = 'U';
    pub const CREATE: char = 'C';
    pub const TEMPORARY: char = 'T';
    pub const CONNECT: char = 'c';
    pub const EXECUTE: char = 'X';

    pub struct Privilege {
        pub letter: char,
        /// Its name in SQL, in lower case.
        pub name: &'static str,
    }

    pub const ALL: [Privilege; 13] = [
        Privilege { letter: INSERT, name: "insert" },
        Privilege { letter: SELECT, name: "select" },
        Privilege { letter: UPDATE, name: "update" },
        Privilege { letter: DELETE, name: "delete" },
        Privilege { letter: TRUNCATE, name: "truncate" },
        Privilege { letter: REFERENCES, name: "references" },
        Privilege { letter: TRIGGER, name: "trigger" },
        Privilege { letter: MAINTAIN, name: "maintain" },
        Privilege { letter: USAGE, name: "usage" },
        Privilege { letter: CREATE, name: "create" },
        Privilege { letter: TEMPORARY, name: "temporary" },
        Privilege { letter: CONNECT, name: "connect" },
        Privilege { letter: EXECUTE, name: "execute" },
    ];
}

/// A kind of object, as far as privileges differ. A view counts as a table.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Securable {
    Table,
    Sequence,
    Schema,
    Database,
    Type,
    Routine,
}

pub struct KindWithDefaults {
    pub kind: Securable,
    /// Its code in `defaclobjtype`.
    pub code: char,
}

impl Grant {
    /// Returns a grant by the owner, without options.
    pub fn new(grantee: u32, letters: &str) -> Grant {
        Grant { grantee, privileges: letters.into(), options: String::new(), grantor: None }
    }
}

impl Securable {
    /// The kinds that can have default grants.
    pub const WITH_DEFAULTS: [KindWithDefaults; 4] = [
        KindWithDefaults { kind: Securable::Table, code: 'r' },
        KindWithDefaults { kind: Securable::Sequence, code: 'S' },
        KindWithDefaults { kind: Securable::Routine, code: 'f' },
        KindWithDefaults { kind: Securable::Schema, code: 'n' },
    ];

    /// Returns the letters of the privileges that a role can have on it.
    pub fn known_privileges(self) -> &'static str {
        if self == Securable::Table { "arwdDxtm" } else { self.privileges() }
    }

    /// Returns the letters of GRANT ALL. As in PostgreSQL 15, that lacks MAINTAIN.
    pub fn privileges(self) -> &'static str {
        match self {
            Securable::Table => "arwdDxt",
            Securable::Sequence => "rwU",
            Securable::Schema => "UC",
            Securable::Database => "CTc",
            Securable::Routine => "X",
            Securable::Type => "U",
        }
    }

    /// Returns the privileges that everyone has by default.
    pub fn public_privileges(self) -> &'static str {
        match self {
            Securable::Database => "Tc",
            Securable::Routine => "X",
            Securable::Type => "U",
            Securable::Table | Securable::Sequence | Securable::Schema => "",
        }
    }
}

impl Default for Properties {
    fn default() -> Properties {
        Properties::new(PUBLIC, SUPERUSER)
    }
}

impl Properties {
    pub fn new(schema: u32, owner: u32) -> Properties {
        Properties { schema, owner, grants: None, comment: None }
    }

    /// Returns its grants, or the defaults of its kind.
    pub fn effective_grants(&self, kind: Securable) -> Vec<Grant> {
        if let Some(grants) = &self.grants {
            return grants.clone();
        }
        let defaults = [(EVERYONE, kind.public_privileges()), (self.owner, kind.privileges())];
        let granted = defaults.into_iter().filter(|(_, letters)| !letters.is_empty());
        granted.map(|(grantee, letters)| Grant::new(grantee, letters)).collect()
    }

    /// Adds or removes the privileges and the options of a grant.
    pub fn change(&mut self, kind: Securable, change: &Grant, is_granted: bool) {
        let mut grants = self.effective_grants(kind);
        let is_meant = |it: &Grant| it.grantee == change.grantee && it.grantor == change.grantor;
        if !grants.iter().any(is_meant) {
            grants.push(Grant { grantor: change.grantor, ..Grant::new(change.grantee, "") });
        }
        let changed = |old: &str, letters: &str| {
            let stays =
                |it: &char| if letters.contains(*it) { is_granted } else { old.contains(*it) };
            kind.known_privileges().chars().filter(stays).collect()
        };
        for grant in grants.iter_mut().filter(|it| is_meant(it)) {
            grant.privileges = changed(&grant.privileges, &change.privileges);
            grant.options = changed(&grant.options, &change.options);
        }
        grants.retain(|it| !it.privileges.is_empty());
        self.grants = Some(grants);
    }

    /// Changes the owner, who takes over the grants to and by the old one.
    pub fn set_owner(&mut self, kind: Securable, owner: u32) {
        let old = std::mem::replace(&mut self.owner, owner);
        for mut grant in self.grants.as_mut().map(std::mem::take).unwrap_or_default() {
            if grant.grantee == old {
                grant.grantee = owner;
            }
            grant.grantor.take_if(|it| *it == owner);
            self.change(kind, &grant, true);
        }
    }

    /// Returns the roles with ADMIN OPTION on a role. They are stored as its grants, which a node
    /// of release 5 can read and ignores.
    pub fn administrators(&self) -> impl Iterator<Item = u32> {
        self.grants.iter().flatten().map(|it| it.grantee)
    }

    /// Gives or takes ADMIN OPTION on a role.
    pub fn set_administrator(&mut self, role: u32, is_granted: bool) {
        let grants = self.grants.get_or_insert_default();
        grants.retain(|it| it.grantee != role);
        if is_granted {
            grants.push(Grant::new(role, ""));
        }
    }

    /// Returns whether a role is its owner, or has or has made a grant.
    pub fn mentions(&self, role: u32) -> bool {
        let mut grants = self.grants.iter().flatten();
        self.owner == role || grants.any(|it| it.grantee == role || it.grantor == Some(role))
    }
}
