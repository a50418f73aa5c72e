//! `backup`.

use std::io;
use std::path::PathBuf;

use bigtable_api::Client;
use bigtable_rows::{Name, Read, Request, Response, RowSet, limits};
use commands::backup::{BackupFlags, Origin, Output, Summary, check_interrupt};
use commands::failure::Failure;
use commands::program::runtime;
use gfs_beside::address;

use super::file::{self, Entry, FORMAT};
use super::instant::Digests;
use super::{PATIENCE, USUAL_ADDRESS, pages};
use crate::login::Login;
use crate::operator::find_table;

const NO_DIRECTORY: &str = "a tablet server stores nothing, and any one that runs can save all \
    tables. If GFS has lost its majority, save the --root with `synod-gfs backup FILE --data DIR \
    --path /bigtable`, restore that, and start a server on it with --recover";

const TORN: &str = "the tables of Percolator have changed meanwhile, so it could have half of a \
    transaction. Stop their writers and workers. Or save the --root in GFS, which shows one \
    instant while they go on: `synod-gfs backup FILE --path /bigtable`";

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile. The backup has each row as it was at some moment during the backup,
with all its versions. Different rows may be from different moments, except in the tables of
Percolator: the backup fails if they change meanwhile.

  synod-bigtable backup monday.backup
  synod-bigtable restore monday.backup --endpoints 10.0.0.1:8086")]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    /// Refused, with the procedure that replaces it
    #[arg(long, hide = true)]
    data: Option<PathBuf>,
    /// Save only the tables with these IDs or whole names
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<String>,
    /// The client addresses of some servers. If one fails, the next takes over
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',',
        default_value = USUAL_ADDRESS, value_parser = address)]
    endpoints: Vec<String>,
    #[command(flatten)]
    login: Login,
}

/// A backup in progress.
struct Saving<'a> {
    client: &'a Client,
    output: &'a mut Output,
    rows: usize,
    digests: Digests,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        if self.data.is_some() {
            return Err(Failure::new(NO_DIRECTORY));
        }
        self.flags.save(&FORMAT, |output| runtime()?.block_on(self.save(output)))
    }

    async fn save(&self, output: &mut Output) -> io::Result<Summary> {
        let client = &self.login.connect(&self.endpoints, PATIENCE).await?;
        let names = self.choose(client).await?;
        let mut saving = Saving { client, output, rows: 0, digests: Digests::default() };
        for name in &names {
            saving.add_table(name).await?;
        }
        saving.check_instant(self.choose(client).await? == names).await?;
        let origin = client.database().await.map_err(io::Error::other)?.map(Origin::numbered);
        let mut summary =
            file::describe(names.len(), saving.rows).with_origin(&origin.unwrap_or_default());
        let file = self.flags.file.display();
        summary.text =
            format!("{file} is complete. Tables: {}. Rows: {}.", names.len(), saving.rows);
        Ok(summary)
    }

    async fn choose(&self, client: &Client) -> io::Result<Vec<Name>> {
        let Response::Tables(all) = call(client, Request::ListTables { prefix: "".into() }).await?
        else {
            return Err(unexpected());
        };
        let find = |given: &String| find_table(all.iter().map(|name| &**name), given);
        let chosen: Vec<&str> =
            self.tables.iter().map(find).collect::<Result<_, _>>().map_err(io::Error::other)?;
        Ok(all.iter().filter(|it| chosen.is_empty() || chosen.contains(&&***it)).cloned().collect())
    }
}

impl Saving<'_> {
    async fn add_table(&mut self, name: &Name) -> io::Result<()> {
        let describe = || call(self.client, Request::GetTable { table: name.clone() });
        let samples = call(self.client, Request::SampleRowKeys { table: name.clone() }).await?;
        let (Response::Table(schema), Response::Samples(samples)) = (describe().await?, samples)
        else {
            return Err(unexpected());
        };
        let keys = samples.iter().map(|sample| sample.key.clone()).filter(|key| !key.is_empty());
        let splits = keys.step_by(samples.len().div_ceil(limits::SPLITS).max(1)).collect();
        Entry::Table { name: name.clone(), schema: schema.clone(), splits }.write(self.output)?;
        let mut read = Read::new(name.clone(), RowSet::all());
        let mut has_more = true;
        while has_more {
            check_interrupt()?;
            let page = pages::next(self.client, &schema, &read).await.map_err(io::Error::other)?;
            has_more = read.advance(&page);
            self.rows += page.rows.len();
            self.digests.add(name, &schema, &page.rows);
            Entry::Rows(page.rows).write(self.output)?;
        }
        // The rows could have cells of a family that the saved schema lacks.
        match describe().await? == Response::Table(schema) {
            true => Ok(()),
            false => Err(io::Error::other(format!("the schema of {name} has changed. Try again"))),
        }
    }

    /// Reads the tables with transactions again, and fails unless they are as they were saved.
    async fn check_instant(&self, has_same_tables: bool) -> io::Result<()> {
        let mut again = Digests::default();
        for (name, schema) in self.digests.tables() {
            let mut read = Read::new(name.clone(), RowSet::all());
            let mut has_more = true;
            while has_more {
                check_interrupt()?;
                let page = pages::next(self.client, schema, &read).await;
                let page = page.map_err(io::Error::other)?;
                has_more = read.advance(&page);
                again.add(name, schema, &page.rows);
            }
            if !has_same_tables || !again.agrees_with(&self.digests, name) {
                return Err(io::Error::other(TORN));
            }
        }
        Ok(())
    }
}

async fn call(client: &Client, request: Request) -> io::Result<Response> {
    check_interrupt()?;
    client.execute(request).await.map_err(io::Error::other)
}

fn unexpected() -> io::Error {
    io::Error::other("the server has answered another request")
}
