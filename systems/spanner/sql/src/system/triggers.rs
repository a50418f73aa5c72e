//! The rows and the definitions of triggers. Foreign keys have none.

use std::sync::Arc;

use spanner_syntax::ast::Operation;
use spanner_values::{Deparser, Row, Value, quote_literal, quote_name};

use super::standard::database;
use super::{Names, pretty};
use crate::bind::{Binder, condition_columns, neutral_environment};
use crate::catalog::{Securable, Table, Timing, Trigger};

/// The bits of `tgtype` besides those of the operations.
const FOR_ROWS: u8 = 1;
const BEFORE: u8 = 2;

pub fn all(names: &Names) -> impl Iterator<Item = (&Arc<Table>, &Trigger)> {
    names.tables().flat_map(|table| table.triggers.iter().map(move |it| (table, &**it)))
}

/// Returns the rows of `pg_trigger`.
pub fn rows(names: &Names) -> Vec<Row> {
    let describe = |(table, it): (&Arc<Table>, &Trigger)| {
        let kind =
            it.operations + FOR_ROWS * u8::from(it.is_for_rows) + BEFORE * u8::from(it.is_before);
        row![
            it.oid,
            table.oid,
            it.inherited_from.unwrap_or(0),
            &it.name,
            it.function,
            i32::from(kind),
            it.state.to_string(),
            if it.timing.is_some() { it.oid } else { 0 },
            it.timing.is_some_and(|it| it != Timing::NotDeferrable),
            it.timing == Some(Timing::InitiallyDeferred),
            it.arguments.len(),
            Vec::from_iter(it.columns.iter().map(|place| Value::from(place + 1))),
            Vec::from_iter(it.arguments.iter().flat_map(|it| it.bytes().chain([0]))),
            it.condition.as_ref(),
            it.old_table.as_ref(),
            it.new_table.as_ref(),
        ]
    };
    all(names).map(describe).collect()
}

/// Returns the rows of `information_schema.triggers`, one for each operation but TRUNCATE.
pub fn standard_triggers(names: &Names) -> Vec<Row> {
    let role = names.scope.role;
    let mut rows = Vec::new();
    for (table, trigger) in all(names) {
        let is_own = names.has_rights_of(role, table.properties.owner);
        let may_change = |it| names.allows(role, &table.properties, Securable::Table, it);
        if !is_own && !"awdDxt".chars().any(may_change) {
            continue;
        }
        let schema = names.catalog.object_name(table.properties.schema);
        let (time, level) = trigger.keywords();
        for (operation, keyword) in operations(trigger).filter(|it| it.0 != Operation::Truncate) {
            let is_before = |it: &&Arc<Trigger>| {
                it.name <= trigger.name
                    && it.keywords() == (time, level)
                    && it.has_operation(operation)
            };
            rows.push(row![
                database(names),
                schema,
                &trigger.name,
                keyword,
                database(names),
                schema,
                &table.name,
                table.triggers.iter().filter(is_before).count(),
                if is_own { condition(names, table, trigger) } else { None },
                action(names, trigger),
                level,
                time,
                trigger.old_table.as_ref(),
                trigger.new_table.as_ref(),
            ]);
        }
    }
    rows
}

/// Returns the statement that creates a trigger.
pub fn definition(names: &Names, oid: u32, is_pretty: bool) -> Option<String> {
    let (table, trigger) = all(names).find(|it| it.1.oid == oid)?;
    let columns =
        Vec::from_iter(trigger.columns.iter().map(|it| quote_name(&table.columns[*it].name)));
    let events = operations(trigger).map(|(operation, keyword)| match operation {
        Operation::Update if !columns.is_empty() => format!("{keyword} OF {}", columns.join(", ")),
        _ => keyword.into(),
    });
    let (time, level) = trigger.keywords();
    let mut text = format!(
        "CREATE {}TRIGGER {} {time} {} ON {} ",
        if trigger.timing.is_some() { "CONSTRAINT " } else { "" },
        quote_name(&trigger.name),
        Vec::from_iter(events).join(" OR "),
        if is_pretty {
            names.name_of(table.oid)?
        } else {
            names.catalog.qualified_name(table.oid)?
        },
    );
    text += match trigger.timing {
        None => "",
        Some(Timing::NotDeferrable) => "NOT DEFERRABLE INITIALLY IMMEDIATE ",
        Some(Timing::InitiallyImmediate) => "DEFERRABLE INITIALLY IMMEDIATE ",
        Some(Timing::InitiallyDeferred) => "DEFERRABLE INITIALLY DEFERRED ",
    };
    if trigger.old_table.is_some() || trigger.new_table.is_some() {
        text += "REFERENCING ";
        text.extend(trigger.old_table.iter().map(|it| format!("OLD TABLE AS {} ", quote_name(it))));
        text.extend(trigger.new_table.iter().map(|it| format!("NEW TABLE AS {} ", quote_name(it))));
    }
    text += &format!("FOR EACH {level} ");
    if let Some(condition) = condition(names, table, trigger) {
        let shown = if is_pretty { pretty::simplify(&condition) } else { condition };
        text += &format!("WHEN ({shown}) ");
    }
    Some(text + &action(names, trigger))
}

fn operations(trigger: &Trigger) -> impl Iterator<Item = (Operation, &'static str)> {
    Trigger::OPERATIONS.into_iter().filter(|it| trigger.has_operation(it.0))
}

/// Returns the WHEN of a trigger, with the names that a session needs.
fn condition(names: &Names, table: &Table, trigger: &Trigger) -> Option<String> {
    let text = trigger.condition.as_ref()?;
    let stored = names.stored();
    let environment = neutral_environment(names.clone());
    let mut binder = Binder::new(&stored, &environment);
    binder.is_verbatim = true;
    binder.keeps_collate = true;
    let bound =
        spanner_syntax::parse_expression(text).and_then(|it| binder.trigger_condition(table, &it));
    let deparser = Deparser { environment: &environment, columns: &condition_columns(table) };
    let shown = bound.map_or_else(|_| text.clone(), |it| deparser.text(&it));
    Some(spanner_syntax::qualify_types(&shown, &names.hidden_types()))
}

fn action(names: &Names, trigger: &Trigger) -> String {
    let function = names.catalog.object(trigger.function).and_then(|it| names.name_of_routine(it));
    let function = function.or(trigger.built_in_name().map(String::from));
    let arguments = Vec::from_iter(trigger.arguments.iter().map(|it| quote_literal(it)));
    format!("EXECUTE FUNCTION {}({})", function.unwrap_or_default(), arguments.join(", "))
}
