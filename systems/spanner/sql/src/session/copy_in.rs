//! COPY FROM STDIN.

use spanner_syntax::ast::Name;
use spanner_values::{Result, Row, Value, fail, fit};

use super::Session;
use super::execute::Output;
use crate::Message;
use crate::catalog::Table;
use crate::copy::{Format, Reader};
use crate::run::RowChange;

impl Session {
    pub(super) async fn copy_in(
        &mut self,
        name: &Name,
        columns: &[String],
        options: &[(String, String)],
        output: &mut Output<'_>,
        is_single: bool,
    ) -> Result<usize> {
        let table = self.context.transaction.snapshot.catalog.find_table(name)?.clone();
        let (columns, rules) = (table.column_list(columns)?, self.context.rules(&table)?);
        let (exprs, mut reader) = (rules.row_from(&columns), Reader::new(Format::new(options)?));
        let types: Vec<_> = columns.iter().map(|it| table.columns[*it].ty()).collect();
        // The statement cannot be repeated, so only a savepoint needs the way back.
        self.context
            .transaction
            .buffer
            .set_keeps_undo(!self.savepoints.is_empty(), !self.savepoints.is_empty());
        output.has_sent = true;
        output.client.send(Message::CopyIn(columns.len() as u16));
        output.client.flush().await?;
        let (mut count, mut unchecked, mut rows, mut is_at_end) =
            (0, Vec::new(), Vec::new(), false);
        while !is_at_end {
            let chunk = self.context.transaction.race(output.client.receive()).await??;
            is_at_end = chunk.inspect(|bytes| reader.push(bytes)).is_none();
            while let Some(fields) = reader.next(is_at_end)? {
                let row =
                    self.copied_row(&table, &columns, &types, fields).map_err(|mut error| {
                        error.context = Some(format!("COPY {}, line {}", table.name, reader.line));
                        error
                    })?;
                rows.push(row);
                self.context.tick(1).await?;
            }
            let complete = self.context.complete_rows(&exprs, std::mem::take(&mut rows)).await?;
            let changes: Vec<_> =
                complete.into_iter().map(|row| RowChange { old: None, new: Some(row) }).collect();
            self.context.apply(&rules, &changes, is_single).await?;
            count += changes.len();
            if !table.foreign_keys.is_empty() {
                changes
                    .iter()
                    .flat_map(|it| &it.new)
                    .try_for_each(|row| self.context.frame.budget.take_row(row))?;
                unchecked.extend(changes);
            }
        }
        self.context.enforce(&rules, &unchecked).await.map(|()| count)
    }

    fn copied_row(
        &self,
        table: &Table,
        columns: &[usize],
        types: &[spanner_values::Type],
        fields: Vec<Option<String>>,
    ) -> Result<Row> {
        if let Some(missing) = columns.get(fields.len()) {
            fail!(COPY_FORMAT, "missing data for column \"{}\"", table.columns[*missing].name);
        } else if fields.len() > columns.len() {
            fail!(COPY_FORMAT, "extra data after last expected column");
        }
        let parse =
            |((text, column), ty): ((&Option<String>, &usize), &spanner_values::Type)| match text {
                Some(text) => fit(
                    ty.parse(text, &self.context.environment)?,
                    *ty,
                    table.columns[*column].modifier,
                    false,
                ),
                None => Ok(Value::Null),
            };
        fields.iter().zip(columns).zip(types).map(parse).collect()
    }
}
