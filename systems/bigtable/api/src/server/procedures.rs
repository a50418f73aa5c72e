//! The calls that take several requests to the store.

use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use bigtable_rows::{
    Administration, Backup, ByteRange, Cell, Code, Error, Filter, Mutation, Name, Read, Request,
    Response, Row, RowMutation, RowSet, Schema, TRANSIENT_PREFIX, TimeRange, is_staging_name,
    staging_name,
};

use super::Shared;
use crate::messages::backups::{Restoration, write_restoration};
use crate::messages::instances::{Edit, IMPLICIT_CLUSTER, cluster_ids};
use crate::messages::responses::{Shape, mismatch, only};

/// The attempts to change an instance that other clients change too.
const EDIT_ATTEMPTS: usize = 16;

/// Executes a request, and those that its shape demands after it. Returns the response's messages.
pub async fn execute(
    shared: &Arc<Shared>,
    request: Request,
    shape: Shape,
) -> Result<Vec<Vec<u8>>, Error> {
    let name = request.table().clone();
    match shape {
        Shape::Edit(edit) => Ok(vec![edit_instance(shared, request, &edit).await?]),
        Shape::Restoration(restoration) => {
            let Response::Backups(backups) = shared.store.start(request).await? else {
                return Err(mismatch());
            };
            // It goes on if the client leaves, so that no staging table stays behind.
            let task = tokio::spawn(restore(shared.clone(), only(backups)?, restoration));
            let stopped = |_| Error::unknown_outcome("The server has stopped the restore.");
            Ok(vec![task.await.map_err(stopped)??])
        }
        Shape::Table(view) | Shape::Tables { view, .. } if view.has_clusters => {
            let response = shared.store.start(request).await?;
            shape.encode(&name, response, &clusters_of(shared, &name).await?)
        }
        _ => shape.encode(&name, shared.store.start(request).await?, &[]),
    }
}

async fn edit_instance(shared: &Shared, get: Request, edit: &Edit) -> Result<Vec<u8>, Error> {
    for _ in 0..EDIT_ATTEMPTS {
        let Response::Instances(found) = shared.store.start(get.clone()).await? else {
            return Err(mismatch());
        };
        let put = Administration::PutInstance(edit.apply(only(found)?)?).on(get.table().clone());
        match shared.store.start(put).await {
            Ok(Response::Instances(stored)) => return Ok(edit.respond(&only(stored)?)),
            Ok(_) => return Err(mismatch()),
            Err(error) if error.code == Code::Aborted => {}
            Err(error) => return Err(error),
        }
    }
    Err(Error::new(Code::Aborted, "Other clients keep changing the instance. Try again."))
}

/// Returns the IDs of the clusters that have a table, or the tables with a prefix.
async fn clusters_of(shared: &Shared, table: &str) -> Result<Vec<Name>, Error> {
    let instance = table.rsplit_once("/tables/").map_or("", |(instance, _)| instance);
    match shared.store.start(Administration::GetInstance.on(instance)).await {
        Ok(Response::Instances(found)) => Ok(cluster_ids(&only(found)?)),
        Ok(_) => Err(mismatch()),
        Err(error) if error.code == Code::Unimplemented => Ok(vec![IMPLICIT_CLUSTER.into()]),
        Err(error) => Err(error),
    }
}

/// Restores a table under a staging name, and renames it once it has lost its transient cells.
/// Finding those takes a scan, which goes on past the call's deadline.
async fn restore(
    shared: Arc<Shared>,
    backup: Backup,
    Restoration { table, is_protected }: Restoration,
) -> Result<Vec<u8>, Error> {
    let store = &shared.store;
    let Response::Tables(names) = store.start(Request::ListTables { prefix: "".into() }).await?
    else {
        return Err(mismatch());
    };
    if names.contains(&table) {
        return Err(Error::table_exists(&table));
    }
    let staged = staging_name(&table, RandomState::new().hash_one(0) as u32);
    let publish = async {
        let restore = Administration::RestoreTable { backup: backup.name.clone() };
        let Response::Table(schema) = store.start(restore.on(staged.clone())).await? else {
            return Err(mismatch());
        };
        delete_transient_cells(&shared, &staged, &schema).await?;
        let renames = vec![(staged.clone(), table.clone())];
        store.start(Administration::RenameTables { renames, may_replace: false }.on("")).await?;
        Ok(schema)
    };
    let published = publish.await;
    // No restore that has made one of the earlier staging tables can succeed after this one.
    let earlier = names.into_iter().filter(|name| is_staging_name(name, &table));
    let leftovers = if published.is_ok() { earlier.collect() } else { vec![staged] };
    for table in leftovers {
        _ = store.start(Request::DeleteTable { table }).await; // The next restore tries again.
    }
    let mut schema = published?;
    if is_protected {
        let protected = store.start(Request::ProtectTable { table: table.clone(), is_protected });
        protected.await.map_err(|why| {
            Error::unknown_outcome(format!("The table is restored, but may be unprotected. {why}"))
        })?;
        schema.is_protected = true;
    }
    Ok(write_restoration(&table, &schema, Some(&backup)))
}

/// Searches all rows, because a client may keep such a cell in any of them.
async fn delete_transient_cells(
    shared: &Shared,
    table: &Name,
    schema: &Schema,
) -> Result<(), Error> {
    let transient =
        |family: &Name| Filter::ColumnRange(family.clone(), ByteRange::prefix(TRANSIENT_PREFIX));
    let columns = Filter::Interleave(schema.families().keys().map(transient).collect());
    let filter = Filter::Chain(vec![columns, Filter::CellsPerColumnLimit(1), Filter::StripValue]);
    let mut read = Read { filter, ..Read::new(table.clone(), RowSet::all()) };
    loop {
        let Response::Page(page) = shared.store.start(Request::ReadRows(read.clone())).await?
        else {
            return Err(mismatch());
        };
        let has_more = read.advance(&page);
        if !page.rows.is_empty() {
            let entries = page.rows.into_iter().map(deletion_of).collect();
            let deletion = Request::MutateRows { table: table.clone(), entries };
            let Response::Mutated(results) = shared.store.start(deletion).await? else {
                return Err(mismatch());
            };
            results.into_iter().collect::<Result<(), Error>>()?;
        }
        if !has_more {
            return Ok(());
        }
    }
}

fn deletion_of(Row { key, cells }: Row) -> RowMutation {
    let delete = |cell: Cell| Mutation::delete(&cell.family, cell.qualifier, TimeRange::default());
    RowMutation { key, mutations: cells.into_iter().map(delete).collect() }
}
