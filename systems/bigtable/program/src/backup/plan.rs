//! Chooses the names under which `restore` loads the tables of a file.

use std::collections::BTreeSet;
use std::hash::{BuildHasher, RandomState};
use std::io;

use bigtable_api::Client;
use bigtable_rows::{
    Administration, Code, Error, Name, Request, Response, Schema, is_staging_name, staging_name,
};

use super::retry::execute;
use crate::operator::{find_table, table_id};

/// The way in which a table of the file is restored.
pub struct Target {
    pub name: Name,
    pub is_protected: bool,
    /// The name under which it is loaded, if it replaces a table.
    pub staging: Option<Name>,
}

pub fn parse_rename(text: &str) -> Result<(String, String), &'static str> {
    let (old, new) = text.split_once('=').ok_or("expected OLD=NEW, such as pages=copy")?;
    let parts = Vec::from_iter(new.split('/'));
    if !matches!(parts[..], [_] | ["projects", _, "instances", _, "tables", _]) {
        return Err("NEW must be an ID, or projects/PROJECT/instances/INSTANCE/tables/ID");
    }
    Ok((old.into(), new.into()))
}

/// Returns the target of each table, after the renames.
pub fn targets(tables: &[(Name, Schema)], renames: &[(String, String)]) -> io::Result<Vec<Target>> {
    let mut targets = Vec::from_iter(tables.iter().map(|(name, schema)| Target {
        name: name.clone(),
        is_protected: schema.is_protected,
        staging: None,
    }));
    let mut renamed = BTreeSet::new();
    for (old, new) in renames {
        let found = find_table(tables.iter().map(|(name, _)| &**name), old);
        let old = found.map_err(|why| io::Error::other(format!("--rename: {why} in the file")))?;
        if !renamed.insert(old) {
            return Err(io::Error::other(format!("--rename names {old} twice")));
        }
        let prefix = if new.contains('/') { "" } else { &old[..old.len() - table_id(old).len()] };
        let table = Name::from([prefix, new].concat());
        let index = tables.iter().position(|(name, _)| **name == *old).expect("It was found.");
        targets[index].name = table.clone();
        let creation = Request::CreateTable { table, schema: Schema::default(), splits: vec![] };
        creation.validate().map_err(io::Error::other)?;
    }
    let mut names = BTreeSet::new();
    if let Some(Target { name, .. }) = targets.iter().find(|it| !names.insert(&it.name)) {
        return Err(io::Error::other(format!("two tables would be named {name}")));
    }
    Ok(targets)
}

/// Gives the targets that exist a staging name, and deletes what interrupted restores have staged.
pub async fn stage(
    client: &Client,
    targets: &mut [Target],
    may_replace: bool,
) -> Result<(), Error> {
    for target in &mut *targets {
        let table = &target.name;
        match execute(client, Request::GetTable { table: table.clone() }).await {
            Err(error) if error.code == Code::NotFound => continue,
            Ok(Some(Response::Table(schema))) if may_replace => schema.check_unprotected()?,
            Ok(_) => {
                return Err(Error::invalid(format!(
                    "{table} exists. Give --replace, or another name with --rename"
                )));
            }
            Err(error) => return Err(error),
        }
        let staging = staging_name(table, RandomState::new().hash_one(table) as u32);
        check_can_rename(client, &staging, table).await?;
        target.staging = Some(staging);
    }
    let listed = execute(client, Request::ListTables { prefix: "".into() }).await?;
    let Some(Response::Tables(names)) = listed else { return Ok(()) };
    for table in names {
        let is_target = targets.iter().any(|it| it.name == table);
        if !is_target && targets.iter().any(|it| is_staging_name(&table, &it.name)) {
            // A table that stays only takes room.
            _ = client.execute(Request::DeleteTable { table }).await;
        }
    }
    Ok(())
}

/// Refuses a server without renames. The staging table does not exist yet, so nothing changes.
async fn check_can_rename(client: &Client, staging: &Name, table: &Name) -> Result<(), Error> {
    let renames = vec![(staging.clone(), table.clone())];
    // A late copy of this request cannot replace the table either.
    match execute(client, Administration::RenameTables { renames, may_replace: false }.on("")).await
    {
        Err(error) if error.code == Code::Unimplemented => Err(Error::invalid(format!(
            "this server cannot replace {table} safely. Give another name with --rename, or delete \
             the table first"
        ))),
        Err(error) if error.code != Code::NotFound => Err(error),
        _ => Ok(()),
    }
}
