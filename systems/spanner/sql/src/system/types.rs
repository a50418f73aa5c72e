//! The rows of the tables that describe types, and how indexes order them.

use std::sync::LazyLock;

use spanner_values::{Collation, Row, Type, Value};

use super::classes::FIRST_DERIVED_OID;
use super::definitions::expression;
use super::privileges::acl;
use super::{Names, Sought};
use crate::catalog::layout::TABLES;
use crate::catalog::{
    CITEXT, Column, Kind, Method, PG_CATALOG, Properties, Relation, SUPERUSER, TRIGGER_TYPE,
    TRIGRAM_CLASSES, TRIGRAMS, Table, TypeOid, is_trigram_class, procedure, row_type_oid,
};

/// The access method of tables.
pub const HEAP: u32 = 2;

const DEFAULT_COLLATION: u32 = 100;
const C_COLLATION: u32 = 950;
const ANY_ENCODING: i32 = -1;
const UTF8: i32 = 6;
const FIRST_OPERATOR_CLASS: u32 = 10_000;

/// The operator classes that an index can name besides those of the types.
const NAMED_CLASSES: [(Method, &str, Type); 6] = [
    (Method::Btree, "text_pattern_ops", Type::Text),
    (Method::Btree, "varchar_pattern_ops", Type::Text),
    (Method::Btree, "bpchar_pattern_ops", Type::Bpchar),
    (Method::Btree, "varchar_ops", Type::Text),
    (Method::Btree, "cidr_ops", Type::Inet),
    (Method::Gin, "jsonb_path_ops", Type::Jsonb),
];

static OPERATOR_CLASSES: LazyLock<Vec<OperatorClass>> = LazyLock::new(|| {
    let mut all = Vec::new();
    let mut add = |method, name, input, is_default| {
        let oid = FIRST_OPERATOR_CLASS + all.len() as u32;
        all.push(OperatorClass { oid, method, name, input, is_default });
    };
    let has_own_class =
        |it: &Type| it.is_ordered() && it.is_comparable() && class_input(*it) == *it;
    for method in Method::ALL {
        add(method, "array_ops".into(), Type::Array(&Type::Any), true);
        add(method, "enum_ops".into(), Type::ANY_ENUM, true);
        for ty in Type::all().filter(has_own_class) {
            add(method, ty.name() + "_ops", ty, true);
        }
    }
    for (method, name, input) in NAMED_CLASSES {
        add(method, name.into(), input, false);
    }
    for (method, name) in TRIGRAM_CLASSES {
        add(method, name.into(), Type::Text, false);
    }
    all
});

struct OperatorClass {
    oid: u32,
    method: Method,
    name: String,
    input: Type,
    is_default: bool,
}

/// How PostgreSQL stores a type. pg_dump and psql print it, and it means nothing here.
pub struct Storage {
    pub is_by_value: bool,
    pub alignment: &'static str,
    pub strategy: &'static str,
}

impl Storage {
    pub fn of(ty: Type) -> Storage {
        let alignment = match ty.size() {
            _ if matches!(ty, Type::Name | Type::Uuid | Type::Unknown) => "c",
            _ if matches!(ty, Type::Array(it) if Storage::of(*it).alignment == "d") => "d",
            _ if matches!(ty, Type::Interval | Type::TimeTz | Type::Record) => "d",
            _ if ty == Type::Tid => "s",
            1 => "c",
            2 => "s",
            8 => "d",
            _ => "i",
        };
        let strategy = match ty {
            Type::Numeric | Type::Inet | Type::Cidr => "m",
            Type::Int2Vector | Type::OidVector | Type::TsQuery => "p",
            _ if ty.size() == -1 => "x",
            _ => "p",
        };
        Storage { is_by_value: matches!(ty.size(), 1 | 2 | 4 | 8), alignment, strategy }
    }
}

pub fn rows(names: &Names, sought: &Sought) -> Vec<Row> {
    let system = Properties::new(PG_CATALOG, SUPERUSER);
    let built_in = Type::all().chain(Type::all().filter_map(Type::array));
    let (of_citext, built_in): (Vec<Type>, Vec<Type>) =
        built_in.partition(|it| it.scalar() == Type::Citext);
    let mut rows = Vec::from_iter(
        built_in.into_iter().map(|ty| type_row(names, &ty.name(), &system, ty, None)),
    );
    let mut trigger = type_row(names, "trigger", &system, Type::Void, None);
    trigger[0] = TRIGGER_TYPE.into();
    rows.push(trigger);
    for object in names.objects() {
        let properties = &object.properties;
        match &object.kind {
            _ if object.has_arrays() => {
                let Ok(Some(ty)) = names.catalog.value_type(object.oid) else { continue };
                let inherited = Properties::new(properties.schema, properties.owner);
                let array_name = format!("_{}", object.name);
                rows.push(type_row(names, &object.name, properties, ty, None));
                rows.extend(
                    ty.array().map(|it| type_row(names, &array_name, &inherited, it, None)),
                );
            }
            Kind::Extension { .. } if object.name == CITEXT => {
                let row = |ty: &Type| type_row(names, &ty.name(), properties, *ty, None);
                rows.extend(of_citext.iter().map(row));
            }
            Kind::Domain(it) => {
                let domain = Some((object.oid, &it.base));
                rows.push(type_row(names, &object.name, properties, it.base.ty(), domain));
                let alignment = if Storage::of(it.base.ty()).alignment == "d" { "d" } else { "i" };
                let element = (object.name.as_str(), object.oid);
                rows.push(array_row(element, properties, alignment, column_collation(&it.base)));
            }
            _ => {}
        }
    }
    let of_users = names.relations().filter(|it| !matches!(it, Relation::Sequence(_)));
    let of_users = of_users.map(|it| (it.identity(), it.properties()));
    let of_system = TABLES.iter().map(|it| ((it.name, it.oid), &it.properties));
    for ((name, class), properties) in of_users.chain(of_system) {
        let oid = row_type_oid(class);
        if sought.allows("oid", oid) || sought.allows("oid", TypeOid::new(oid).array()) {
            rows.extend(row_types((name, class), properties));
        }
    }
    rows.retain(|row| sought.allows("oid", row[0].int()));
    rows
}

pub fn labels(names: &Names) -> Vec<Row> {
    let mut rows = Vec::new();
    for object in names.objects() {
        for (label, order) in object.enumeration().iter().flat_map(|it| it.labels()).zip(1..) {
            let oid = FIRST_DERIVED_OID + rows.len() as u32;
            rows.push(row![oid, object.oid, f64::from(order), label]);
        }
    }
    rows
}

pub fn ranges() -> Vec<Row> {
    let ranges = Type::all().filter(|it| matches!(it, Type::Range(_)));
    let class = |ty: Type| operator_class(Method::Btree, ty.scalar(), None);
    ranges.map(|ty| row![ty.oid(), ty.scalar().oid(), 0, 0, class(ty), 0, 0]).collect()
}

pub fn access_methods() -> Vec<Row> {
    let of_indexes = Method::ALL.map(|it| {
        let prefix = if it == Method::Btree { "bt" } else { it.name() };
        row![method_oid(it), it.name(), procedure(&format!("{prefix}handler")), "i"]
    });
    [&[row![HEAP, "heap", procedure("heap_tableam_handler"), "t"]], &of_indexes[..]].concat()
}

pub fn operator_classes(names: &Names) -> Vec<Row> {
    let describe = |it: &OperatorClass| {
        let schema = if is_trigram_class(&it.name) {
            names.extension(TRIGRAMS)?.properties.schema
        } else {
            PG_CATALOG
        };
        Some(row![it.oid, method_oid(it.method), &it.name, schema, it.input.oid(), it.is_default])
    };
    OPERATOR_CLASSES.iter().filter_map(describe).collect()
}

pub fn collations() -> Vec<Row> {
    let none = || Value::Null;
    let mut rows = vec![
        row![DEFAULT_COLLATION, "default", "d", ANY_ENCODING, none(), none(), none()],
        row![C_COLLATION, "C", "c", ANY_ENCODING, "C", "C", none()],
        row![951, "POSIX", "c", ANY_ENCODING, "POSIX", "POSIX", none()],
        row![12_340, "ucs_basic", "c", UTF8, "C", "C", none()],
    ];
    rows.extend(Collation::all().map(|it| match it.icu_locale() {
        Some(locale) => row![it.oid, it.name, "i", ANY_ENCODING, none(), none(), locale],
        None => row![it.oid, it.name, "c", UTF8, it.name, it.name, none()],
    }));
    rows
}

pub fn column_collation(column: &Column) -> u32 {
    let name = column.collation.as_deref();
    if name == Some(Collation::DEFAULT) {
        return DEFAULT_COLLATION;
    }
    let own = name.and_then(|name| {
        Collation::ASCII.into_iter().chain(Collation::all()).find(|it| it.name == name)
    });
    own.map_or(collation(column.ty()), |it| it.oid)
}

pub fn method_oid(method: Method) -> u32 {
    match method {
        Method::Btree => 403,
        Method::Hash => 405,
        Method::Gist => 783,
        Method::Gin => 2742,
        Method::Brin => 3580,
    }
}

/// Returns the OID of the operator class of a key: the named one, or else that of its type.
pub fn operator_class(method: Method, ty: Type, name: Option<&str>) -> u32 {
    let found = OPERATOR_CLASSES.iter().find(|it| match name {
        Some(name) => it.name == name,
        None => it.method == method && it.is_default && it.input == class_input(ty),
    });
    found.map_or(0, |it| it.oid)
}

pub fn collation(ty: Type) -> u32 {
    match ty.element().unwrap_or(ty) {
        Type::Name => C_COLLATION,
        base if base.category().0 == 'S' => DEFAULT_COLLATION,
        _ => 0,
    }
}

/// Returns the type whose operator class serves a type.
fn class_input(ty: Type) -> Type {
    match ty {
        Type::Varchar | Type::Unknown | Type::Any => Type::Text,
        Type::Cidr => Type::Inet,
        Type::Enum(_) => Type::ANY_ENUM,
        Type::Array(_) | Type::Int2Vector => Type::Array(&Type::Any),
        _ if ty.is_oid() => Type::Oid,
        _ => ty,
    }
}

/// Describes the type of a relation's rows, and that of their arrays.
fn row_types((name, class): (&str, u32), properties: &Properties) -> [Row; 2] {
    let oid = row_type_oid(class);
    let own =
        row!["c", "C", false, class, 0, TypeOid::new(oid).array(), procedure("record_in"), "d"];
    let record = derived_row((name, oid), properties, own, 0);
    [
        [record, io_functions("record_", "record_")].concat(),
        array_row((name, oid), properties, "d", 0),
    ]
}

/// Describes the arrays of a domain or of a relation's rows, given the type of their elements.
fn array_row(
    (name, oid): (&str, u32),
    properties: &Properties,
    alignment: &str,
    collation: u32,
) -> Row {
    let own = row!["b", "A", false, 0, oid, 0, procedure("array_in"), alignment];
    let array =
        derived_row((&format!("_{name}"), TypeOid::new(oid).array()), properties, own, collation);
    [array, io_functions("array_", "array_")].concat()
}

/// Describes a type that follows from another object, up to `typacl`. `own` goes from `typtype` to
/// `typalign`.
fn derived_row((name, oid): (&str, u32), properties: &Properties, own: Row, collation: u32) -> Row {
    let none = || Value::Null;
    let rest = row!["x", false, 0, -1, collation, none(), none(), none()];
    [row![oid, name, properties.schema, properties.owner, -1, false], own, rest].concat()
}

/// Describes a type, or the domain over it that has an OID and a definition.
fn type_row(
    names: &Names,
    name: &str,
    properties: &Properties,
    ty: Type,
    domain: Option<(u32, &Column)>,
) -> Row {
    let name = if ty == Type::Array(&Type::Any) { "anyarray" } else { name };
    let own_prefix = |name: String| match procedure(&format!("{name}_in")) {
        Some(_) => name + "_",
        None => name,
    };
    let (kind, prefix) = match ty {
        Type::Enum(_) => ("e", "enum_".into()),
        Type::Composite(_) => ("c", "record_".into()),
        Type::Range(_) => ("r", "range_".into()),
        Type::Array(Type::Record) => ("p", "array_".into()),
        Type::Array(Type::Any) | Type::Record | Type::Void | Type::Unknown | Type::Any => {
            ("p", own_prefix(name.into()))
        }
        Type::Array(_) => ("b", "array_".into()),
        _ => ("b", own_prefix(ty.name())),
    };
    let (kind, input) = if domain.is_some() { ("d", "domain_") } else { (kind, prefix.as_str()) };
    let related = |it: Option<Type>| if domain.is_some() { 0 } else { it.map_or(0, Type::oid) };
    let storage = Storage::of(ty);
    let base = domain.map(|it| it.1);
    let default = base.and_then(|it| it.default.as_deref());
    let description = row![
        domain.map_or(ty.oid(), |it| it.0),
        name,
        properties.schema,
        properties.owner,
        i32::from(ty.size()),
        storage.is_by_value,
        kind,
        ty.category().0.to_string(),
        ty.is_preferred() && domain.is_none(),
        names.catalog.object(ty.oid()).and_then(|it| it.composite()).map_or(0, |it| it.class),
        related(ty.element()),
        domain.map_or(related(ty.array()), |(oid, _)| TypeOid::new(oid).array()),
        procedure(&format!("{input}in")).unwrap_or(0),
        storage.alignment,
        storage.strategy,
        base.is_some_and(|it| it.is_not_null),
        base.map_or(0, |it| it.domain.unwrap_or(it.type_oid)),
        base.filter(|it| it.domain.is_none()).map_or(-1, |it| it.modifier),
        base.map_or(collation(ty), column_collation),
        default,
        default.map(|text| expression(names, &Table::default(), text, false)),
        acl(names, properties),
    ];
    [description, io_functions(input, &prefix)].concat()
}

/// Returns the values from `typoutput` to `typsend`, given the prefixes of the names of the
/// functions that read and write a type.
fn io_functions(input: &str, output: &str) -> Row {
    let oid = |prefix, suffix| procedure(&format!("{prefix}{suffix}")).unwrap_or(0);
    row![oid(output, "out"), oid(input, "recv"), oid(output, "send")]
}
