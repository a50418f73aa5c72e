//! Defines sequences, and the identity and serial columns that own them.

use std::sync::Arc;

use spanner_syntax::ast::{Restart, SequenceOptions, SequenceOwner};
use spanner_values::{Error, Result, Type, code, fail, quote_literal};

use super::places::Place;
use crate::catalog::{Properties, Relation, Sequence, Table};
use crate::run::SessionState;

impl SessionState {
    /// Runs CREATE SEQUENCE.
    pub(super) fn create_free_sequence(
        &mut self,
        place: &Place,
        options: &SequenceOptions,
    ) -> Result<()> {
        if options.name.is_some() {
            fail!(SYNTAX, "invalid sequence option SEQUENCE NAME");
        }
        self.create_sequence(&place.name, self.new_properties(place.schema), options, None)
            .map(drop)
    }

    /// Makes a column a serial one, or with its code in `attidentity` an identity.
    pub(super) fn add_column_sequence(
        &mut self,
        oid: u32,
        position: usize,
        identity: Option<char>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let table = self.table(oid)?;
        let column = &table.columns[position];
        let Properties { schema, owner, .. } = table.properties;
        if options.ty.is_some() || options.owner.is_some() {
            fail!(SYNTAX, "the sequence of an identity column has the column's type and owner");
        } else if !column.ty().is_integer() || column.domain.is_some() {
            fail!(INVALID_PARAMETER, "identity column type must be smallint, integer, or bigint");
        }
        let name = match &options.name {
            Some(name)
                if name.schema.is_some()
                    && self.creation_schema(name.schema.as_deref())? != schema =>
            {
                fail!(PREREQUISITE, "sequence must be in same schema as table it is linked to")
            }
            Some(name) => self.is_free(schema, &name.name, false).map(|_| name.name.clone())?,
            None => self.choose_name(&table, &[&column.name], "seq")?,
        };
        let options = SequenceOptions { ty: Some(column.ty()), ..options.clone() };
        let properties = Properties::new(schema, owner);
        let sequence = self.create_sequence(&name, properties, &options, Some((oid, position)))?;
        let default = self.next_value_text(sequence);
        self.edit_table(oid, |it| {
            it.columns[position].identity = identity;
            it.columns[position].default = Some(default);
        })?;
        Ok(())
    }

    /// Runs ALTER SEQUENCE. Like a restart, it belongs to its transaction.
    pub(super) async fn alter_sequence(
        &mut self,
        old: &Sequence,
        options: &SequenceOptions,
    ) -> Result<()> {
        let mut new = with_options(old, options, false)?;
        if let Some(owner) = &options.owner {
            if self.is_identity_sequence(old) {
                return Err(Error::unsupported("a change of the owner of an identity's sequence"));
            }
            new.owner = self.sequence_owner(&new, owner)?;
        }
        self.lock_sequence(old.oid).await?;
        let (value, is_called) = match options.restart {
            Some(Restart::AtStart) => (new.start, false),
            Some(Restart::With(value)) => (value, false),
            None => self.state_to_continue(old).await?,
        };
        check_restart(&new, value)?;
        for (table, _) in old.owner.into_iter().chain(new.owner) {
            // The fence refuses the rows with values from before the change.
            self.edit_table(table, |_| {})?;
        }
        self.put(Relation::Sequence(new.into()));
        self.start_sequence(old.oid, value, is_called)
    }

    pub(super) async fn restart(&mut self, sequence: &Sequence, value: Option<i64>) -> Result<()> {
        let restart = Some(value.map_or(Restart::AtStart, Restart::With));
        self.alter_sequence(sequence, &SequenceOptions { restart, ..Default::default() }).await
    }

    pub(super) fn add_identity(
        &mut self,
        table: &Table,
        position: usize,
        code: char,
        options: &SequenceOptions,
    ) -> Result<()> {
        let column = &table.columns[position];
        let title = format!("column \"{}\" of relation \"{}\"", column.name, table.name);
        if !column.is_not_null {
            fail!(PREREQUISITE, "{title} must be declared NOT NULL before identity can be added");
        } else if column.identity.is_some() {
            fail!(PREREQUISITE, "{title} is already an identity column");
        } else if column.default.is_some() {
            fail!(PREREQUISITE, "{title} already has a default value");
        }
        self.add_column_sequence(table.oid, position, Some(code), options)
    }

    pub(super) async fn set_identity(
        &mut self,
        table: &Table,
        position: usize,
        code: Option<char>,
        options: &SequenceOptions,
    ) -> Result<()> {
        let Some(sequence) = self.identity_sequence(table, position) else {
            fail!(PREREQUISITE, "{}", not_an_identity(table, position));
        };
        if options.ty.is_some() || options.name.is_some() {
            fail!(
                SYNTAX,
                "the sequence of an identity column cannot get another type or name here"
            );
        }
        self.edit_table(table.oid, |it| {
            it.columns[position].identity = code.or(it.columns[position].identity)
        })?;
        self.alter_sequence(&sequence, options).await
    }

    pub(super) fn drop_identity(
        &mut self,
        table: &Table,
        position: usize,
        is_optional: bool,
    ) -> Result<()> {
        let Some(sequence) = self.identity_sequence(table, position) else {
            return self.skip(is_optional, code::PREREQUISITE, not_an_identity(table, position));
        };
        self.edit_table(table.oid, |it| {
            it.columns[position].identity = None;
            it.columns[position].default = None;
        })?;
        self.drop_sequence(&sequence);
        Ok(())
    }

    /// Returns the sequence of a column, if that is an identity. The column may own others too.
    pub(super) fn identity_sequence(
        &self,
        table: &Table,
        position: usize,
    ) -> Option<Arc<Sequence>> {
        let column = &table.columns[position];
        column.identity?;
        let catalog = self.catalog();
        let mut owned = catalog.sequences().filter(|it| it.owner == Some((table.oid, position)));
        owned.find(|it| column.default == Some(self.next_value_text(it.oid))).cloned()
    }

    fn is_identity_sequence(&self, sequence: &Sequence) -> bool {
        let Some((table, position)) = sequence.owner else { return false };
        let own = self.table(table).ok().and_then(|it| self.identity_sequence(&it, position));
        own.is_some_and(|it| it.oid == sequence.oid)
    }

    fn next_value_text(&self, sequence: u32) -> String {
        let name = self.namespace().stored().name_of(sequence).unwrap_or_default();
        format!("nextval({}::regclass)", quote_literal(&name))
    }

    fn create_sequence(
        &mut self,
        name: &str,
        properties: Properties,
        options: &SequenceOptions,
        owner: Option<(u32, usize)>,
    ) -> Result<u32> {
        self.claim(&Place { schema: properties.schema, name: name.into() })?;
        let oid = self.new_oid();
        let plain = Sequence {
            oid,
            name: name.into(),
            type_oid: Type::Int8.oid(),
            increment: 1,
            cache: 1,
            owner,
            properties,
            ..Sequence::default()
        };
        let mut sequence = with_options(&plain, options, true)?;
        if let Some(owner) = &options.owner {
            sequence.owner = self.sequence_owner(&sequence, owner)?;
        }
        let first =
            if let Some(Restart::With(value)) = options.restart { value } else { sequence.start };
        check_restart(&sequence, first)?;
        self.start_sequence(oid, first, false)?;
        self.put(Relation::Sequence(sequence.into()));
        Ok(oid)
    }

    fn sequence_owner(
        &self,
        sequence: &Sequence,
        owner: &SequenceOwner,
    ) -> Result<Option<(u32, usize)>> {
        let SequenceOwner::Column(table, column) = owner else { return Ok(None) };
        let table = self.namespace().find_table(table)?.clone();
        self.transaction.check_listed(table.oid)?;
        if table.properties.owner != sequence.properties.owner {
            fail!(PREREQUISITE, "sequence must have same owner as table it is linked to");
        } else if table.properties.schema != sequence.properties.schema {
            fail!(PREREQUISITE, "sequence must be in same schema as table it is linked to");
        }
        Ok(Some((table.oid, table.column(column)?)))
    }
}

/// Returns a sequence with some options changed. Bounds that were its type's follow a new type.
fn with_options(old: &Sequence, options: &SequenceOptions, is_new: bool) -> Result<Sequence> {
    let old_type = Type::from_oid(old.type_oid).unwrap_or(Type::Int8);
    let ty = options.ty.unwrap_or(old_type);
    if !ty.is_integer() {
        fail!(INVALID_PARAMETER, "sequence type must be smallint, integer, or bigint");
    }
    let increment = options.increment.unwrap_or(old.increment);
    let top = largest(ty);
    let (default_min, default_max) = if increment > 0 { (1, top) } else { (!top, -1) };
    let kept_min = if old.min == !largest(old_type) { !top } else { old.min };
    let kept_max = if old.max == largest(old_type) { top } else { old.max };
    let min =
        options.min.unwrap_or(if is_new || options.has_no_min { default_min } else { kept_min });
    let max =
        options.max.unwrap_or(if is_new || options.has_no_max { default_max } else { kept_max });
    let first = if increment > 0 { min } else { max };
    let start = options.start.unwrap_or(if is_new { first } else { old.start });
    let cache = options.cache.unwrap_or(old.cache);
    let has_bounds = !top <= min && min < max && max <= top;
    if increment == 0 || cache < 1 || !has_bounds || !(min..=max).contains(&start) {
        fail!(
            INVALID_PARAMETER,
            "invalid INCREMENT, CACHE, MINVALUE, MAXVALUE or START of a sequence"
        );
    }
    let cycles = options.cycles || old.cycles && !options.has_no_cycle;
    Ok(Sequence { type_oid: ty.oid(), start, increment, min, max, cache, cycles, ..old.clone() })
}

fn check_restart(sequence: &Sequence, value: i64) -> Result<()> {
    if !(sequence.min..=sequence.max).contains(&value) {
        fail!(INVALID_PARAMETER, "RESTART value ({value}) is out of the bounds of the sequence");
    }
    Ok(())
}

/// Returns the largest value of an integer type.
fn largest(ty: Type) -> i64 {
    i64::MAX >> (64 - 8 * ty.size())
}

fn not_an_identity(table: &Table, position: usize) -> String {
    let name = &table.columns[position].name;
    format!("column \"{name}\" of relation \"{}\" is not an identity column", table.name)
}
