//! Lists of grants, and the functions that ask for a privilege.

use spanner_syntax::parse_name;
use spanner_values::{Error, Names as _, Result, Row, Type, Value, error, fail};

use super::Names;
use crate::catalog::privilege::Privilege;
use crate::catalog::{Class, EVERYONE, Grant, Properties, Securable, layout, privilege};

/// The role PUBLIC in a question. It is a member of no role.
const NO_ROLE: u32 = u32::MAX;

/// Returns the grants of an object as an array of `aclitem`, or NULL if it has the defaults.
pub fn acl(names: &Names, object: &Properties) -> Value {
    object.grants.as_ref().map(|grants| items(names, grants, object.owner)).into()
}

/// Returns the grants that an object of a kind has at first, as `acldefault` does.
pub fn default_acl(names: &Names, code: &str, owner: u32) -> Result<Value> {
    let kind = match code {
        "r" => Securable::Table,
        "s" => Securable::Sequence,
        "n" => Securable::Schema,
        "d" => Securable::Database,
        "f" => Securable::Routine,
        "T" | "l" => Securable::Type,
        _ => return Err(Error::unsupported(format!("acldefault of the kind \"{code}\""))),
    };
    Ok(items(names, &Properties::new(0, owner).effective_grants(kind), owner).into())
}

/// Returns the rows of `pg_default_acl`.
pub fn default_grants(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for role in names.objects() {
        for it in role.role().iter().flat_map(|it| &it.default_grants) {
            let schema = match it.place {
                place if place == names.scope.database => 0,
                place if names.has_schema(place) => place,
                _ => continue,
            };
            let found = Securable::WITH_DEFAULTS.iter().find(|own| own.kind == it.kind);
            let code = found.map(|own| own.code.to_string());
            let grants = items(names, &it.grants, role.oid);
            rows.push(row![it.oid, role.oid, schema, code, grants]);
        }
    }
    rows
}

/// Answers `has_KIND_privilege` or `pg_has_role`. The result is NULL for an OID of nothing.
pub fn has_privilege(
    names: &Names,
    user: &str,
    function: &str,
    arguments: &[Value],
) -> Result<Value> {
    let own_count = if function == "has_column_privilege" { 3 } else { 2 };
    let (role, rest) = match arguments {
        // A user need not have a role of that name.
        [role, rest @ ..] if rest.len() == own_count && role.text() == user => {
            (names.scope.role, rest)
        }
        [role, rest @ ..] if rest.len() == own_count => (find_role(names, role)?, rest),
        _ => (names.scope.role, arguments),
    };
    let [object, .., wanted] = rest else { fail!(INTERNAL, "{function} lacks arguments") };
    let wanted = wanted.text().to_ascii_lowercase();
    let wanted = Vec::from_iter(wanted.split(',').map(str::trim));
    if function == "pg_has_role" {
        return has_role(names, role, find_role(names, object)?, &wanted);
    }
    let Some((properties, kind)) = find_object(names, function, object)? else {
        return Ok(Value::Null);
    };
    if let [_, column, _] = rest
        && !has_column(names, find_relation(names, object)?, column)?
    {
        return Ok(Value::Null);
    }
    let is_public = kind == Securable::Table
        && layout::with_oid(find_relation(names, object)?).is_some_and(|it| !it.is_secret());
    let mut is_allowed = false;
    for word in wanted {
        let bare = word.strip_suffix(" with grant option").unwrap_or(word);
        let full = if bare == "temp" { "temporary" } else { bare };
        let found = privilege::ALL
            .iter()
            .find(|it| it.name == full && kind.known_privileges().contains(it.letter));
        let Privilege { letter, .. } = found.ok_or_else(|| unknown_privilege(word))?;
        is_allowed |= if bare == word {
            names.allows(role, properties, kind, *letter)
                || is_public && *letter == privilege::SELECT
        } else {
            names.may_grant(role, properties, *letter)
        };
    }
    Ok(is_allowed.into())
}

fn has_role(names: &Names, role: u32, other: u32, wanted: &[&str]) -> Result<Value> {
    let mut is_allowed = false;
    for word in wanted {
        is_allowed |= match *word {
            "member" => names.is_member(role, other),
            "usage" => names.has_rights_of(role, other),
            _ if word.ends_with(" option") => names.administers(role, other),
            _ => return Err(unknown_privilege(word)),
        };
    }
    Ok(is_allowed.into())
}

fn has_column(names: &Names, relation: u32, column: &Value) -> Result<bool> {
    let own = names.catalog.relations.get(&relation).map(|it| it.columns());
    let columns = own.or(layout::with_oid(relation).map(|it| &it.columns[..])).unwrap_or_default();
    let mut live = columns.iter().zip(1..).filter(|it| !it.0.is_dropped);
    match column {
        Value::Int(number) => Ok(live.any(|it| it.1 == *number)),
        _ if live.any(|it| it.0.name == column.text()) => Ok(true),
        _ => fail!(UNDEFINED_COLUMN, "column \"{}\" does not exist", column.text()),
    }
}

/// Returns the object that a name or an OID means to a function.
fn find_object<'a>(
    names: &'a Names,
    function: &str,
    object: &Value,
) -> Result<Option<(&'a Properties, Securable)>> {
    let name = object.text();
    let found = match function {
        "has_schema_privilege"
        | "has_database_privilege"
        | "has_type_privilege"
        | "has_function_privilege"
            if let Value::Int(oid) = object =>
        {
            names.catalog.object(*oid as u32)
        }
        "has_schema_privilege" => Some(names.find_schema(name)?),
        "has_function_privilege" => {
            names.catalog.object(spanner_values::Names::find(&**names, Type::Regprocedure, name)?)
        }
        "has_type_privilege" => Some(names.find_type(&parse_name(name)?)?),
        "has_database_privilege" => {
            let missing = || error!(UNDEFINED_DATABASE, "database \"{name}\" does not exist");
            Some(names.catalog.object_named(Class::Database, name).ok_or_else(missing)?)
        }
        _ => {
            let oid = find_relation(names, object)?;
            let own = names.catalog.relations.get(&oid).map(|it| it.properties());
            let index = || names.indexes().find(|it| it.1.oid == oid).map(|it| &it.0.properties);
            let found = own.or(layout::with_oid(oid).map(|it| &it.properties)).or_else(index);
            let is_sequence = function == "has_sequence_privilege";
            let kind = if is_sequence { Securable::Sequence } else { Securable::Table };
            return Ok(found.map(|it| (it, kind)));
        }
    };
    Ok(found.map(|it| (&it.properties, it.securable())))
}

pub fn find_relation(names: &Names, relation: &Value) -> Result<u32> {
    match relation {
        Value::Int(oid) => Ok(*oid as u32),
        _ => spanner_values::Names::find(&**names, Type::Regclass, relation.text()),
    }
}

fn find_role(names: &Names, role: &Value) -> Result<u32> {
    match (role, names.catalog.object_named(Class::Role, role.text())) {
        (Value::Int(oid), _) => Ok(*oid as u32),
        (_, Some(found)) => Ok(found.oid),
        _ if role.text() == "public" => Ok(NO_ROLE),
        _ => fail!(UNDEFINED_OBJECT, "role \"{}\" does not exist", role.text()),
    }
}

fn items(names: &Names, grants: &[Grant], owner: u32) -> Vec<Value> {
    let name = |oid: u32| match names.catalog.object(oid).map(|it| &it.name) {
        _ if oid == EVERYONE => String::new(),
        Some(name) if name.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'_') => {
            name.clone()
        }
        _ => names.name(Type::Regrole, oid).unwrap_or_else(|| oid.to_string()),
    };
    let item = |it: &Grant| {
        let mark = |letter| if it.options.contains(letter) { "*" } else { "" };
        let letters =
            String::from_iter(it.privileges.chars().map(|it| format!("{it}{}", mark(it))));
        format!("{}={letters}/{}", name(it.grantee), name(it.grantor.unwrap_or(owner)))
    };
    grants.iter().map(|it| item(it).into()).collect()
}

fn unknown_privilege(word: &str) -> Error {
    error!(INVALID_PARAMETER, "unrecognized privilege type: \"{word}\"")
}
