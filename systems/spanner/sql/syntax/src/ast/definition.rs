//! The statements that change the catalog.

use spanner_values::Type;

use super::name::{Name, TypeName, UserType};
use super::partition::{PartitionBound, PartitionStrategy};
use super::policy::PolicyDefinition;
use super::query::{Expr, Order, Query};
use super::routine::{RoutineDefinition, TriggerChoice, TriggerDefinition};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ObjectKind {
    Table,
    Index,
    Sequence,
    View,
    Schema,
    Database,
    Role,
    Type,
    Domain,
    Extension,
    MaterializedView,
}

/// `is_optional` stands for IF EXISTS or IF NOT EXISTS.
#[derive(Clone, Debug)]
pub enum Definition {
    CreateTable {
        name: Name,
        is_optional: bool,
        parts: Vec<Alteration>,
    },
    CreateTableAs {
        name: Name,
        is_optional: bool,
        query: Query,
    },
    CreateIndex {
        table: Name,
        is_optional: bool,
        index: Index,
    },
    CreateSequence {
        name: Name,
        is_optional: bool,
        options: SequenceOptions,
    },
    CreateView {
        name: Name,
        replaces: bool,
        columns: Vec<String>,
        text: String,
    },
    Alter {
        kind: ObjectKind,
        name: Name,
        is_optional: bool,
        alterations: Vec<Alteration>,
    },
    Drop {
        kind: ObjectKind,
        names: Vec<Name>,
        is_optional: bool,
        cascades: bool,
    },
    Truncate {
        names: Vec<Name>,
        restarts: bool,
        cascades: bool,
    },
    /// CREATE TABLE AS with further clauses.
    CreateTableFrom(Box<TableFromQuery>),
    CreateMaterializedView(Box<MaterializedView>),
    /// [`Self::CreateView`] with options, among which WITH CHECK OPTION is `check_option`.
    CreateViewWith(Box<Definition>, StorageParameters),
    /// REFRESH MATERIALIZED VIEW.
    Refresh {
        name: Name,
        is_concurrent: bool,
        has_data: bool,
    },
    /// A definition that cannot run inside a transaction block.
    Alone(Box<Definition>),
    CreateSchema {
        name: Option<String>,
        is_optional: bool,
        owner: Option<RoleName>,
    },
    CreateDatabase {
        name: String,
        options: Vec<(String, String)>,
    },
    CreateRole {
        name: String,
        options: Vec<RoleOption>,
    },
    CreateEnum {
        name: Name,
        labels: Vec<String>,
    },
    CreateComposite {
        name: Name,
        attributes: Vec<Column>,
    },
    /// The column has the name `value`.
    CreateDomain {
        name: Name,
        base: Box<Column>,
    },
    CreateExtension {
        name: String,
        is_optional: bool,
        schema: Option<String>,
        version: Option<String>,
    },
    Comment {
        target: CommentTarget,
        text: Option<String>,
    },
    /// GRANT or REVOKE of privileges.
    Grant(Box<Grant>),
    Routine(Box<RoutineDefinition>),
    Trigger(Box<TriggerDefinition>),
    /// GRANT or REVOKE of roles.
    GrantRoles(Box<RoleGrant>),
    Policy(Box<PolicyDefinition>),
    /// ALTER DEFAULT PRIVILEGES.
    DefaultGrant(Box<DefaultGrant>),
    /// It is inside [`Self::Alone`] with CONCURRENTLY, and for more than a table.
    Reindex(Reindex),
}

#[derive(Clone, Debug)]
pub struct Reindex {
    pub scope: ReindexScope,
    pub name: Name,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReindexScope {
    Index,
    Table,
    Schema,
    Database,
    /// The system tables of a database.
    System,
    /// The index with this OID, if it still exists. The name is the one that it has had.
    Oid(u32),
}

#[derive(Clone, Debug)]
pub struct TableFromQuery {
    pub name: Name,
    pub is_optional: bool,
    pub columns: Vec<String>,
    pub parts: Vec<Alteration>,
    pub query: Query,
    pub has_data: bool,
}

#[derive(Clone, Debug)]
pub struct MaterializedView {
    pub name: Name,
    pub is_optional: bool,
    pub columns: Vec<String>,
    pub parameters: StorageParameters,
    pub text: String,
    pub has_data: bool,
}

/// The parts of a table that LIKE copies, besides the names and types of its columns.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Included {
    Comments,
    Constraints,
    Defaults,
    Generated,
    Identity,
    Indexes,
}

#[derive(Clone, Debug)]
pub enum CommentTarget {
    Object(ObjectKind, Name),
    Column(Name, String),
    /// A constraint of a table or a domain.
    Constraint(ObjectKind, Name, String),
}

#[derive(Clone, Debug)]
pub struct Grant {
    pub is_granted: bool,
    /// They are empty for ALL.
    pub privileges: Vec<String>,
    pub kind: ObjectKind,
    /// Whether the names are schemas, whose objects of that kind are meant.
    pub is_of_schemas: bool,
    pub names: Vec<Name>,
    pub grantees: Vec<RoleName>,
    pub option: GrantOption,
}

/// The clauses of GRANT or REVOKE about the right to pass on a privilege.
#[derive(Clone, Debug)]
pub struct GrantOption {
    /// WITH GRANT OPTION, or GRANT OPTION FOR.
    pub is_named: bool,
    /// GRANTED BY.
    pub grantor: Option<RoleName>,
    pub cascades: bool,
}

/// GRANT or REVOKE of roles.
#[derive(Clone, Debug)]
pub struct RoleGrant {
    pub roles: Vec<String>,
    pub members: Vec<RoleName>,
    pub is_granted: bool,
    /// The option ADMIN, if it is named. A REVOKE that names it leaves the membership.
    pub is_admin: Option<bool>,
    /// The option INHERIT, if it is named.
    pub inherits: Option<bool>,
    /// The option SET.
    pub may_set: bool,
    /// GRANTED BY.
    pub grantor: Option<RoleName>,
    pub cascades: bool,
}

#[derive(Clone, Debug)]
pub struct DefaultGrant {
    /// The creators of the objects. None stands for the current role.
    pub roles: Vec<RoleName>,
    pub schemas: Vec<String>,
    /// The kind of the objects, with its code in `defaclobjtype`.
    pub kind: char,
    pub is_granted: bool,
    /// They are empty for ALL.
    pub privileges: Vec<String>,
    pub grantees: Vec<RoleName>,
    pub option: GrantOption,
}

#[derive(Clone, Debug)]
pub enum RoleName {
    Named(String),
    CurrentUser,
    SessionUser,
}

#[derive(Clone, Debug)]
pub enum RoleOption {
    /// An attribute, and whether the role has it.
    Flag(RoleFlag, bool),
    Password(Option<String>),
    ValidUntil(String),
    InRoles(Vec<String>),
    Members(Vec<RoleName>),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RoleFlag {
    Superuser,
    Inherit,
    CreateRole,
    CreateDb,
    Login,
    Replication,
    BypassRls,
}

/// The name of each storage parameter, and its value. RESET has none.
pub type StorageParameters = Vec<(String, Option<String>)>;

#[derive(Clone, Debug, Default)]
pub struct Index {
    pub name: Option<String>,
    pub keys: Vec<Order>,
    pub is_unique: bool,
    pub predicate: Option<Expr>,
    pub method: Option<String>,
    /// The operator class of each key. The list may end early.
    pub classes: Vec<Option<String>>,
    pub included: Vec<String>,
    pub parameters: StorageParameters,
    /// NULLS NOT DISTINCT.
    pub has_equal_nulls: bool,
    /// Whether it belongs to an EXCLUDE constraint, all of whose operators are `=`.
    pub is_exclusion: bool,
}

#[derive(Clone, Debug, Default)]
pub struct SequenceOptions {
    pub ty: Option<Type>,
    pub start: Option<i64>,
    pub increment: Option<i64>,
    pub min: Option<i64>,
    pub max: Option<i64>,
    pub cache: Option<i64>,
    pub cycles: bool,
    pub has_no_cycle: bool,
    pub has_no_min: bool,
    pub has_no_max: bool,
    /// SEQUENCE NAME of an identity column.
    pub name: Option<Name>,
    pub restart: Option<Restart>,
    pub owner: Option<SequenceOwner>,
}

#[derive(Clone, Copy, Debug)]
pub enum Restart {
    AtStart,
    With(i64),
}

#[derive(Clone, Debug)]
pub enum SequenceOwner {
    None,
    Column(Name, String),
}

#[derive(Clone, Debug)]
pub struct Column {
    pub name: String,
    pub ty: TypeName,
    pub is_not_null: bool,
    pub default: Option<Expr>,
    /// For a serial or an identity column: its code in `attidentity`, if any, and its sequence.
    pub sequence: Option<(Option<char>, SequenceOptions)>,
    pub constraints: Vec<(Option<String>, Constraint)>,
    /// The name after COLLATE.
    pub collation: Option<String>,
    /// If it has one, that replaces `ty`.
    pub user_type: Option<UserType>,
    /// Whether `default` is the expression of GENERATED ALWAYS AS.
    pub is_generated: bool,
}

#[derive(Clone, Debug)]
pub enum Constraint {
    /// The flag is PRIMARY KEY.
    Unique(Vec<String>, bool),
    Check(Expr),
    /// The actions have their codes in `pg_constraint`.
    Foreign {
        columns: Vec<String>,
        parent: Name,
        keys: Vec<String>,
        on_delete: char,
        on_update: char,
    },
    /// A DEFERRABLE foreign key or unique constraint. The flag is INITIALLY DEFERRED.
    Deferrable(Box<Constraint>, bool),
    NotValid(Box<Constraint>),
    /// EXCLUDE, or a unique constraint with INCLUDE or WITH. The flag is PRIMARY KEY.
    Indexed(Box<Index>, bool),
    /// A unique constraint that takes over an index. The flag is PRIMARY KEY.
    UsingIndex(String, bool),
}

#[derive(Clone, Debug)]
pub enum Alteration {
    AddColumn {
        column: Box<Column>,
        is_optional: bool,
    },
    AddConstraint(Option<String>, Constraint),
    DropColumn {
        name: String,
        is_optional: bool,
        cascades: bool,
    },
    DropConstraint {
        name: String,
        is_optional: bool,
        cascades: bool,
    },
    SetDefault(String, Option<Expr>),
    SetNotNull(String, bool),
    SetType(String, TypeName, Option<Expr>),
    Rename(String),
    RenameColumn(String, String),
    Restart(Option<i64>),
    SetUserType(String, UserType, Option<Expr>),
    /// The column, its type, its collation, and the expression of USING.
    SetCollatedType(String, TypeName, String, Option<Expr>),
    /// The same as [`Self::SetCollatedType`], for a type of a user.
    SetCollatedUserType(String, UserType, String, Option<Expr>),
    SetOwner(RoleName),
    SetSchema(String),
    SetParameters(StorageParameters),
    /// A hint for the statistics of a column.
    SetStatistics(String),
    SetUnlogged(bool),
    SetRowSecurity(bool),
    /// ON COMMIT of a new table.
    OnCommit(CommitAction),
    /// LIKE in a new table. The flag is INCLUDING DEFAULTS.
    Like(Name, bool),
    /// LIKE with other options than INCLUDING DEFAULTS.
    LikeIncluding(Name, Vec<Included>),
    PartitionBy(PartitionStrategy, Vec<Expr>),
    /// The parent of a new table. It is the first part.
    PartitionOf(Name, PartitionBound),
    /// The clauses of a column that a new partition has from its parent. It has no type.
    ColumnOptions(Box<Column>),
    /// ATTACH PARTITION. An index has no bound.
    Attach(Name, Option<PartitionBound>),
    Detach(Name),
    RenameConstraint(String, String),
    ValidateConstraint(String),
    /// If the constraint becomes deferrable, the flag is INITIALLY DEFERRED.
    SetTiming(String, Option<bool>),
    /// The identities have their codes in `attidentity`.
    AddIdentity(String, char, SequenceOptions),
    SetIdentity(String, Option<char>, SequenceOptions),
    DropIdentity {
        column: String,
        is_optional: bool,
    },
    DropExpression {
        column: String,
        is_optional: bool,
    },
    SetSequence(SequenceOptions),
    /// A label of an enum. The flag beside its neighbour is AFTER.
    AddLabel {
        label: String,
        is_optional: bool,
        neighbour: Option<(String, bool)>,
    },
    RenameLabel(String, String),
    SetRole(Vec<RoleOption>),
    /// ENABLE TRIGGER or DISABLE TRIGGER, with its code in `tgenabled`.
    SetTriggers(TriggerChoice, char),
    /// SET or RESET for a database or a role. No name stands for ALL.
    Configure {
        database: Option<String>,
        name: Option<String>,
        value: Option<String>,
    },
    ForceRowSecurity(bool),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CommitAction {
    PreserveRows,
    DeleteRows,
    Drop,
}

impl ObjectKind {
    /// Returns its keywords, in lower case.
    pub fn noun(self) -> String {
        match self {
            ObjectKind::MaterializedView => "materialized view".into(),
            _ => format!("{self:?}").to_lowercase(),
        }
    }
}

impl Index {
    /// Returns the index of a unique constraint.
    pub fn unique(columns: &[String]) -> Index {
        let key = |name: &String| Order {
            expr: Expr::Column(None, name.clone(), 1),
            is_descending: false,
            has_nulls_first: false,
        };
        Index { keys: columns.iter().map(key).collect(), is_unique: true, ..Index::default() }
    }
}
