//! Finds the partition of a row, and the partitions that a scan must read.
//!
//! A plan lists only the table that its statement names among the relations that it uses. That
//! table has no rows, so the statement reads one of its keys in order to meet its fence. A change
//! of the set of partitions changes all tables above them. A partition counts as used from its
//! first read or write on, so a change of the others does not concern the transaction.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use spanner_keys::{Lock, Refusal};
use spanner_values::{Comparison, Deparser, Error, Result, Row, Value, error};

use super::Context;
use super::rows::pure;
use super::scan::is_data_error;
use crate::catalog::{Limit, PartitionBound, Relation, Strategy, Table, index_prefix};
use crate::logical::{Family, Member, Rules};
use crate::plan::{Bound, Partitions, Path};
use crate::store::{Access, Mode, key_lock, refusal_error};

/// The start and the end of the keys that a scan can find. Both are included.
type KeyRange = [Vec<Limit>; 2];

impl Context {
    /// Makes sure that the definition of a table is current. Once is enough for a statement's
    /// snapshot, but not for the present: a partition may have come while it waited for a lock.
    pub(super) async fn meet_fence(&mut self, table: &Table, is_latest: bool) -> Result<()> {
        if is_latest || self.frame.kept.computed.fenced.insert(table.oid) {
            let is_locking = self.transaction.mode == Mode::Locking;
            let access = if is_latest && !is_locking { Access::Latest } else { Access::Query };
            self.transaction.get_all(&[index_prefix(table.oid, 0).into()], access).await?;
        }
        Ok(())
    }

    /// Notes that the transaction uses a partition. Fails if that has changed since the plan.
    pub(super) fn use_partition(&mut self, table: &Arc<Table>) -> Result<()> {
        if self.transaction.snapshot.catalog.table(table.oid).ok() != Some(table) {
            let reason = format!("the definition of \"{}\" has changed", table.name);
            return Err(refusal_error(Refusal::Aborted(reason)));
        }
        self.transaction.check_listed(table.oid)?;
        self.transaction.note_use(&Relation::Table(table.clone()));
        Ok(())
    }

    pub(super) fn partition_rules(&mut self, member: &Member) -> Result<Arc<Rules>> {
        self.use_partition(&member.table)?;
        if let Some(rules) = member.rules.get() {
            return Ok(rules.clone());
        }
        let rules = self.rules(&member.table)?.into();
        Ok(member.rules.get_or_init(|| rules).clone())
    }

    /// Returns the place of the member that is to hold a row of the root.
    pub(super) fn partition_of(
        &self,
        root: &Rules,
        family: &Family,
        row: &[Value],
    ) -> Result<usize> {
        if !self.is_within_bounds(root, row)? {
            let name = &root.table.name;
            return Err(error!(
                CHECK,
                "new row for relation \"{name}\" violates partition constraint"
            ));
        }
        match self.descend(family, row)? {
            (place, None) => Ok(place),
            (place, Some(key)) => Err(self.no_partition(&root.table, &family.members[place], &key)),
        }
    }

    /// Returns the lowest member to which a row belongs, and its key if no partition holds that.
    pub(super) fn descend(&self, family: &Family, row: &[Value]) -> Result<(usize, Option<Row>)> {
        let mut place = 0;
        while family.members[place].table.is_partitioned() {
            let member = &family.members[place];
            let key = pure(&member.keys, row, &self.environment)?;
            match family.partition_for(member, &key) {
                Some(partition) => place = partition,
                None => return Ok((place, Some(key))),
            }
        }
        Ok((place, None))
    }

    /// Tells a statement that waits for a row that the row has another key now.
    pub(super) async fn mark_as_moved(&mut self, key: &Bytes) -> Result<()> {
        self.transaction.get_all(&[key_lock(key)], Lock::Exclusive).await?;
        self.transaction.buffer.write(key_lock(key), None, false)
    }

    /// Returns the places of the members with rows that a scan must read. The values that it seeks
    /// may depend on a row of other tables.
    pub(super) async fn needed_partitions(
        &mut self,
        scan: &Partitions,
        row: &[Value],
    ) -> Result<Vec<usize>> {
        let family = &scan.family;
        let mut needed = Vec::new();
        let mut waiting = vec![0];
        while let Some(place) = waiting.pop() {
            let member = &family.members[place];
            if !member.table.is_partitioned() {
                self.use_partition(&member.table)?;
                needed.push(place);
                continue;
            }
            match self.prune(family, member, &scan.paths[place], row).await {
                Ok(kept) => waiting.extend(kept.into_iter().rev()),
                // The scan fails too if it tests that predicate on any row.
                Err(error) if is_data_error(&error) => {
                    waiting.extend(member.partitions.iter().rev())
                }
                Err(error) => return Err(error),
            }
        }
        Ok(needed)
    }

    /// Returns the partitions of a member that can hold the keys which a path allows.
    async fn prune(
        &mut self,
        family: &Family,
        parent: &Member,
        path: &Path,
        row: &[Value],
    ) -> Result<BTreeSet<usize>> {
        let mut prefixes = vec![Row::new()];
        for wanted in &path.equal {
            let values = self.key_values(wanted, row).await?;
            let longer = |prefix: &Row| {
                Vec::from_iter(
                    values.iter().map(|it| [&prefix[..], std::slice::from_ref(it)].concat()),
                )
            };
            prefixes = prefixes.iter().flat_map(longer).collect();
        }
        if path.equal.len() == parent.keys.len() {
            return Ok(prefixes
                .iter()
                .filter_map(|key| family.partition_for(parent, key))
                .collect());
        } else if parent.strategy() == Some(Strategy::Hash) {
            return Ok(parent.partitions.iter().copied().collect());
        }
        let mut bounds = Vec::new();
        for (bound, expr) in &path.bounds {
            if let Bound::Compare(how) = bound {
                bounds
                    .push((*how, self.evaluate(std::slice::from_ref(expr), row).await?.remove(0)));
            }
        }
        let ranges =
            Vec::from_iter(prefixes.iter().map(|it| key_range(it, &bounds, parent.keys.len())));
        let passes =
            |value: &Value| bounds.iter().all(|(how, limit)| how.apply(value, limit).is_true());
        let may_hold = |place: &usize| match family.members[*place].table.bound() {
            Some(PartitionBound::List(values)) => values.iter().any(|it| passes(&it.0)),
            Some(PartitionBound::Range(start, end)) => {
                let begins_too_late = |(how, value): &(Comparison, Value)| {
                    *how == Comparison::Less && *start == Limit::all_of(std::slice::from_ref(value))
                };
                !bounds.iter().any(begins_too_late)
                    && ranges.iter().any(|[low, high]| start <= high && low < end)
            }
            _ => true,
        };
        let work = parent.partitions.len() * ranges.len() / self.transaction.page_rows();
        self.tick(work).await?;
        Ok(parent.partitions.iter().copied().filter(may_hold).collect())
    }

    fn no_partition(&self, root: &Table, parent: &Member, key: &[Value]) -> Error {
        let environment = &self.environment;
        let deparser = Deparser { environment, columns: &root.quoted_columns() };
        let names = Vec::from_iter(parent.keys.iter().map(|it| deparser.text(it))).join(", ");
        let show = |(value, ty): (&Value, &spanner_values::Type)| {
            if value.is_null() { "null".into() } else { ty.output(value, environment) }
        };
        let values = Vec::from_iter(key.iter().zip(&parent.types).map(show)).join(", ");
        let name = &parent.table.name;
        let mut error = error!(CHECK, "no partition of relation \"{name}\" found for row");
        error.table = Some(name.clone());
        error.schema_oid = Some(parent.table.properties.schema);
        error.with_detail(format!(
            "Partition key of the failing row contains ({names}) = ({values})."
        ))
    }
}

/// Returns the keys with some first values whose next value lies within bounds.
fn key_range(prefix: &[Value], bounds: &[(Comparison, Value)], width: usize) -> KeyRange {
    let padded = |values: &[Value], filler: Limit| {
        let mut limits = Limit::all_of(values);
        limits.resize(width, filler);
        limits
    };
    let mut low = padded(prefix, Limit::Min);
    let mut high = padded(prefix, Limit::Max);
    for (how, value) in bounds {
        let values = [prefix, std::slice::from_ref(value)].concat();
        match how {
            Comparison::Greater => low = low.max(padded(&values, Limit::Max)),
            Comparison::GreaterOrEqual => low = low.max(padded(&values, Limit::Min)),
            // A list that ends early sorts before all that continue it.
            Comparison::Less if values.len() < width => high = high.min(Limit::all_of(&values)),
            _ => high = high.min(padded(&values, Limit::Max)),
        }
    }
    [low, high]
}
