//! COPY FROM STDIN.

use spanner_syntax::ast::{self, Body, Expr, Name, Statement};
use spanner_values::{Error, Result, Row, Type, Value, error, fail, fit, parse_bool};

use super::Session;
use super::output::Output;
use crate::Message;
use crate::bind::Binder;
use crate::catalog::{Namespace, Relation, Table, privilege};
use crate::copy::{Fields, Format, Reader};
use crate::encoding::Encoding;
use crate::logical::Action;
use crate::run::{Effects, Writer};
use crate::store::Budget;

/// The bytes of fields after which a batch takes no further row.
const BATCH_BYTES: usize = 1 << 20;

/// The client's data, and the columns that it fills.
struct Input<'a> {
    table: &'a Table,
    columns: &'a [usize],
    types: Vec<Type>,
    reader: Reader,
    encoding: Encoding,
    is_binary: bool,
    /// The memory of the reader.
    memory: Budget,
    is_at_end: bool,
}

impl Session {
    pub(super) async fn copy_in(
        &mut self,
        name: &Name,
        columns: &[String],
        options: &[(String, String)],
        output: &mut Output<'_>,
        is_single: bool,
    ) -> Result<usize> {
        let visible = self.context.update_names();
        let table = visible.find_table(name)?.clone();
        let is_shared = !visible.catalog.is_temporary(&table.properties);
        self.context.check_may_write("this statement", is_shared)?;
        let relation = Relation::Table(table.clone());
        visible.check_relation(visible.scope.role, &relation, &[privilege::INSERT])?;
        if Binder::new(&visible, &self.context.environment).obeys_policies(&table)? {
            let error = error!(UNSUPPORTED, "COPY FROM not supported with row-level security");
            return Err(error.with_hint("Use INSERT statements instead."));
        }
        let columns = copied_columns(&table, columns)?;
        table.check_writable()?;
        let rules = self.context.rules(&table)?;
        let names = columns.iter().map(|it| table.columns[*it].name.clone()).collect();
        let format = Format::new(options, names, true)?;
        let freezes = options.iter().any(|it| it.0 == "freeze" && parse_bool(&it.1) == Some(true));
        if freezes && table.is_partitioned() {
            fail!(UNSUPPORTED, "cannot perform COPY FREEZE on a partitioned table");
        }
        let encoding = format.encoding.unwrap_or(self.encoding());
        let is_binary = format.is_binary;
        let exprs = rules.row_from(&columns);
        let family = self.context.family(&table)?;
        let mut writer = self.context.writer(rules.into(), family).await?;
        // The statement cannot be repeated, so only a savepoint needs the way back.
        self.context
            .transaction
            .buffer
            .set_keeps_undo(!self.savepoints.is_empty(), !self.savepoints.is_empty());
        output.has_sent = true;
        output.client.send(Message::CopyIn(columns.len() as u16, is_binary));
        self.context.transaction.race(output.client.flush()).await??;
        let action = Action::Insert(Vec::new(), None);
        writer.effects = Some(Effects::of(&action));
        self.context.begin_action(&mut writer, &action).await?;
        let mut input = Input {
            types: columns.iter().map(|it| table.columns[*it].ty()).collect(),
            table: &table,
            columns: &columns,
            reader: Reader::new(format),
            encoding,
            is_binary,
            memory: self.database.budget(usize::MAX),
            is_at_end: false,
        };
        self.insert_input(&mut input, &exprs, &mut writer, output, is_single).await?;
        let count = writer.count;
        if writer.spilled.is_some() {
            self.context.spill_changes(&mut writer, Vec::new()).await?;
        }
        self.context.end_change(vec![writer]).await.map(|()| count)
    }

    async fn insert_input(
        &mut self,
        input: &mut Input<'_>,
        exprs: &[spanner_values::Expr],
        writer: &mut Writer,
        output: &mut Output<'_>,
        is_single: bool,
    ) -> Result<()> {
        let may_defer = is_single && !writer.has_routines;
        // A function of a user sees each row as soon as it arrives.
        let batch_rows = if writer.has_routines { 1 } else { self.context.transaction.page_rows() };
        let mut rows = Vec::new();
        let mut has_more = true;
        while has_more {
            let outcome = self.receive_rows(input, batch_rows, &mut rows, output).await?;
            let mark = self.context.memory_mark();
            for (left, values) in (1..=rows.len()).rev().zip(rows.drain(..)) {
                let row = self.context.new_row(exprs, &values, left).await?;
                if self.context.insert_row(writer, row).await?
                    && let Some(kept) = writer.last_kept_row()
                {
                    self.context.frame.budget.take_row(kept)?;
                }
            }
            self.context.flush(writer, may_defer).await?;
            writer.forget_checked_rows();
            self.context.end_part(writer, &mut Vec::new(), mark).await?;
            // The error of an earlier row comes first.
            has_more = outcome?;
        }
        Ok(())
    }

    /// Parses rows until they fill a batch, and returns whether more may follow, or the error of
    /// the next line. A client may send each row in a message of its own, and each batch can cost a
    /// call for its locks.
    async fn receive_rows(
        &mut self,
        input: &mut Input<'_>,
        batch_rows: usize,
        rows: &mut Vec<Row>,
        output: &mut Output<'_>,
    ) -> Result<Result<bool>> {
        let bad_line = |mut error: Error, line| {
            error.context = Some(format!("COPY {}, line {line}", input.table.name));
            Ok(Err(error))
        };
        let mut bytes = 0;
        loop {
            let next = match input.reader.next(input.is_at_end) {
                Ok(next) => next,
                Err(error) => return bad_line(error, input.reader.line + 1),
            };
            if let Some(fields) = next {
                bytes += fields.iter().flatten().map(Vec::len).sum::<usize>();
                match self.copied_row(input, fields) {
                    Ok(row) => rows.push(row),
                    Err(error) => return bad_line(error, input.reader.line),
                }
                self.context.tick(1).await?;
                if rows.len() == self.context.transaction.page_rows() || bytes > BATCH_BYTES {
                    return Ok(Ok(true));
                }
            } else if input.is_at_end || rows.len() >= batch_rows {
                return Ok(Ok(!input.is_at_end));
            } else {
                match self.context.transaction.race(output.client.receive()).await?? {
                    Some(chunk) if input.is_binary => input.reader.push(&chunk),
                    Some(chunk) => input.reader.push(&input.encoding.decode(&chunk)?),
                    None => input.is_at_end = true,
                }
                input.memory.shrink(0);
                input.memory.take(input.reader.held_bytes())?;
            }
        }
    }

    fn copied_row(&self, input: &Input<'_>, fields: Fields) -> Result<Row> {
        let Input { table, columns, ref types, is_binary, .. } = *input;
        if let Some(missing) = columns.get(fields.len()) {
            fail!(COPY_FORMAT, "missing data for column \"{}\"", table.columns[*missing].name);
        } else if fields.len() > columns.len() {
            fail!(COPY_FORMAT, "extra data after last expected column");
        }
        let environment = &self.context.environment;
        let parse = |((field, column), ty): ((&Option<Vec<u8>>, &usize), &Type)| {
            let value = match field {
                None => return Ok(Value::Null),
                Some(bytes) if is_binary => {
                    ty.parse_binary(&self.encoding().decode_value(bytes, *ty, true)?, environment)?
                }
                Some(bytes) => ty.parse(Type::decode_utf8(bytes)?, environment)?,
            };
            fit(value, *ty, table.columns[*column].modifier, false)
        };
        fields.iter().zip(columns).zip(types).map(parse).collect()
    }
}

/// Fails if a statement is `COPY t TO` of a partitioned table or a materialized view.
pub fn check_copy_source(names: &Namespace, statement: &Statement) -> Result<()> {
    let Statement::CopyOut(query, _) = statement else { return Ok(()) };
    let Body::Select(select) = &query.body else { return Ok(()) };
    let [ast::From::Table(name, None)] = &select.from[..] else { return Ok(()) };
    // The items that the parser has made have no place in the text.
    let names_table = match select.items.first() {
        Some((Expr::Star(None, bytes), _)) => bytes.is_empty(),
        Some((Expr::Column(None, _, position), _)) => *position == 0,
        _ => false,
    };
    if !names_table || names.system_table(name).is_some() {
        return Ok(());
    }
    match names.find(name) {
        Ok((Relation::Table(table), _))
            if !table.is_partitioned() && table.materialized.is_none() =>
        {
            let columns = select.items.iter().filter_map(|(item, _)| match item {
                Expr::Column(_, name, _) => Some(name.clone()),
                _ => None,
            });
            copied_columns(table, &Vec::from_iter(columns)).map(drop)
        }
        Ok(_) => {
            let error = error!(WRONG_OBJECT, "cannot copy from \"{}\" by its name", name.name);
            Err(error.with_hint("Use COPY (SELECT ...) TO."))
        }
        Err(_) => Ok(()),
    }
}

/// Returns `COPY t TO` with a list of columns, if its table has generated ones that it must skip.
pub fn without_generated_columns(names: &Namespace, statement: &Statement) -> Option<Statement> {
    let Statement::CopyOut(query, options) = statement else { return None };
    let Body::Select(select) = &query.body else { return None };
    let ([(Expr::Star(None, bytes), _)], [ast::From::Table(name, _)]) =
        (&select.items[..], &select.from[..])
    else {
        return None;
    };
    let table = names.find_table(name).ok()?;
    // A `*` that the client has written is in the text.
    if !bytes.is_empty() || !table.columns.iter().any(|it| it.is_generated) {
        return None;
    }
    let item = |column: usize| (Expr::Column(None, table.columns[column].name.clone(), 0), None);
    let items = copied_columns(table, &[]).ok()?.into_iter().map(item).collect();
    let body = Body::Select(ast::Select { items, ..*select.clone() }.into());
    Some(Statement::CopyOut(Box::new(body.into()), options.clone()))
}

/// Resolves the columns of COPY. An empty list stands for all that are not generated.
fn copied_columns(table: &Table, names: &[String]) -> Result<Vec<usize>> {
    let mut columns = table.column_list(names)?;
    let generated = columns.extract_if(.., |it| table.columns[*it].is_generated).last();
    if let (Some(column), [_, ..]) = (generated, names) {
        fail!(COLUMN_REFERENCE, "column \"{}\" is a generated column", table.columns[column].name);
    }
    Ok(columns)
}
