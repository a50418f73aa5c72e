//! Creates, changes, renames and deletes tables.

use alloc::vec::Vec;
use alloc::{format, vec};

use bigtable_rows::{ByteRange, Code, Error, Name, Response, Schema, limits};
use bytes::Bytes;

use super::Master;
use super::catalog::Row;
use crate::context::Context;
use crate::descriptor::{Descriptor, Table, TableId};
use crate::interface::MAX_TABLETS;
use crate::mutant::Mutant;

impl Master {
    pub(super) fn table(&self, name: &Name) -> Result<TableId, Error> {
        self.catalog.names.get(name).copied().ok_or_else(|| Error::no_table(name))
    }

    pub(super) fn schema(&self, name: &Name) -> Result<Schema, Error> {
        Ok(self.catalog.tables[&self.table(name)?].schema.clone())
    }

    pub(super) fn create_table(
        &mut self,
        name: Name,
        schema: Schema,
        splits: Vec<Bytes>,
        cx: &mut Context<'_>,
    ) -> Result<Response, Error> {
        self.check_new_table(&name, splits.len() + 1)?;
        let id = self.catalog.version + 1;
        let starts = [Bytes::new()].into_iter().chain(splits.clone());
        let tablets = starts.zip(splits.into_iter().map(Some).chain([None])).map(|(start, end)| {
            let rows = ByteRange { start, end };
            Descriptor { table: id, rows, is_pinned: true, ..Descriptor::default() }
        });
        let mut rows = Vec::from_iter(tablets.map(Row::tablet));
        rows.push(Row::Table(id, Some(Table { name, schema: schema.clone(), version: id })));
        self.change_tables(rows, &[], cx);
        Ok(Response::Table(schema))
    }

    pub(super) fn set_schema(
        &mut self,
        name: Name,
        schema: Schema,
        cx: &mut Context<'_>,
    ) -> Result<Response, Error> {
        let id = self.table(&name)?;
        let table = Table { name, schema: schema.clone(), version: self.catalog.version + 1 };
        self.change_tables(vec![Row::Table(id, Some(table))], &[], cx);
        Ok(Response::Table(schema))
    }

    pub(super) fn delete_table(&mut self, name: &Name, cx: &mut Context<'_>) -> Result<(), Error> {
        let id = self.table(name)?;
        self.check_deletable(id)?;
        self.change_tables(Vec::new(), &[id], cx);
        Ok(())
    }

    pub(super) fn rename_tables(
        &mut self,
        renames: Vec<(Name, Name)>,
        may_replace: bool,
        cx: &mut Context<'_>,
    ) -> Result<(), Error> {
        let version = self.catalog.version + 1;
        let mut rows = Vec::new();
        let mut replaced = Vec::new();
        for (old, name) in renames {
            let id = self.table(&old)?;
            let schema = self.schema(&old)?;
            if let Ok(existing) = self.table(&name) {
                if !may_replace {
                    return Err(Error::table_exists(&name));
                }
                self.check_deletable(existing)?;
                replaced.push(existing);
            }
            rows.push(Row::Table(id, Some(Table { name, schema, version })));
        }
        self.change_tables(rows, &replaced, cx);
        Ok(())
    }

    /// Commits rows and the deletion of tables as the next version of all schemas.
    pub(super) fn change_tables(
        &mut self,
        mut rows: Vec<Row>,
        deleted: &[TableId],
        cx: &mut Context<'_>,
    ) {
        let old = deleted.iter().flat_map(|id| self.catalog.tablets_of(*id));
        let old = Vec::from_iter(old.cloned());
        rows.extend(old.iter().map(|it| Row::Tablet(it.id(), None)));
        rows.extend(deleted.iter().map(|id| Row::Table(*id, None)));
        rows.push(Row::Version(self.catalog.version + 1));
        self.commit(rows);
        self.delete_replaced(&old, cx);
        if cx.is(Mutant::RepliesEarly) {
            return;
        }
        for session in cx.view.servers.keys() {
            self.send_schemas(*session, self.schemas_at(*session), cx);
        }
    }

    pub(super) fn check_new_table(&self, name: &Name, tablets: usize) -> Result<(), Error> {
        if self.catalog.names.contains_key(name) {
            return Err(Error::table_exists(name));
        }
        limits::check(self.catalog.tables.len() + 1, limits::TABLES, "tables")?;
        // A table without splits is never refused because others have grown.
        if tablets > 1 { self.check_room(tablets) } else { Ok(()) }
    }

    pub(super) fn check_room(&self, tablets: usize) -> Result<(), Error> {
        let total = self.catalog.tablets.len() + tablets;
        limits::check(total, MAX_TABLETS, "tablets in all tables with these splits")
    }

    pub(super) fn check_deletable(&self, id: TableId) -> Result<(), Error> {
        self.catalog.tables[&id].schema.check_unprotected()?;
        match self.catalog.backups.iter().find(|(_, it)| it.table == id && !it.is_complete()) {
            Some((backup, _)) => {
                let text = format!("The backup {backup} still needs the table. Wait for it.");
                Err(Error::new(Code::FailedPrecondition, text))
            }
            None => Ok(()),
        }
    }
}
