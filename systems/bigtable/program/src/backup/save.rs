//! `backup`.

use std::fs::File;
use std::io::{self, BufWriter};
use std::path::PathBuf;

use bigtable_api::Client;
use bigtable_rows::{Name, Read, Request, Response, RowSet, limits};
use commands::cluster::top::bytes;
use commands::failure::Failure;
use commands::file::BackupFile;
use commands::print::print_line;
use commands::program::runtime;
use commands::watch::{ProgressLine, interrupt};
use gfs_beside::address;

use super::file::{Entry, Writer};
use super::{PATIENCE, USUAL_ADDRESS, pages};
use crate::login::Login;
use crate::operator::{find_table, table_id};

/// The arguments of `backup`.
#[derive(clap::Args)]
#[command(after_help = "\
The cluster goes on meanwhile. The backup has each row as it was at some moment during the backup,
with all its versions. Different rows may be from different moments.

  synod-bigtable backup monday.backup
  synod-bigtable restore monday.backup --into 10.0.0.1:8086")]
pub struct Backup {
    /// The file of the backup, which must not exist yet
    file: PathBuf,
    /// Save only the tables with these IDs or whole names
    #[arg(long, value_name = "TABLES", value_delimiter = ',')]
    tables: Vec<String>,
    /// The client addresses of some servers
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = address,
        default_value = USUAL_ADDRESS)]
    from: Vec<String>,
    #[command(flatten)]
    login: Login,
}

/// A backup in progress.
struct Saving<'a> {
    client: &'a Client,
    writer: Writer<BufWriter<File>>,
    progress: ProgressLine,
    rows: u64,
}

impl Backup {
    /// Writes the file. It gets its name only when it is whole and durable.
    pub fn run(self) -> Result<(), Failure> {
        if commands::file::is_standard_input(&self.file) {
            return Err(Failure::new("a backup cannot go to standard output. Name a file"));
        }
        commands::file::can_write_all([Some(&*self.file)])?;
        let saved = runtime()?.block_on(async {
            let client = self.login.connect(&self.from, PATIENCE).await?;
            self.save(&client).await.map_err(|why| commands::file::fail(&self.file, why))
        });
        let ((tables, rows), file) = (saved?, self.file.display());
        print_line(format_args!("{file} is complete. Tables: {tables}. Rows: {rows}."));
        Ok(())
    }

    async fn save(&self, client: &Client) -> io::Result<(usize, u64)> {
        let backup = BackupFile::create(&self.file)?;
        let names = self.choose(client).await?;
        let writer = Writer::new(BufWriter::new(backup.file().try_clone()?))?;
        let mut saving = Saving { client, writer, progress: ProgressLine::new(), rows: 0 };
        interrupt();
        for name in &names {
            saving.add_table(name).await?;
        }
        let Saving { writer, mut progress, rows, .. } = saving;
        progress.clear();
        writer.end()?.into_inner().map_err(|error| error.into_error())?;
        backup.finish().map(|()| (names.len(), rows))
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
        self.writer.add(&Entry::Table { name: name.clone(), schema: schema.clone(), splits })?;
        let (mut read, mut size, mut has_more) = (Read::new(name.clone(), RowSet::all()), 0, true);
        while has_more {
            check_interrupt()?;
            let page = pages::next(self.client, &read).await.map_err(io::Error::other)?;
            has_more = read.advance(&page);
            size += page.rows.iter().map(|row| row.size() as u64).sum::<u64>();
            self.rows += page.rows.len() as u64;
            self.writer.add(&Entry::Rows(page.rows))?;
            self.progress.show(format_args!("{}: {} saved", table_id(name), bytes(size)));
        }
        // The rows could have cells of a family that the saved schema lacks.
        match describe().await? == Response::Table(schema) {
            true => Ok(()),
            false => Err(io::Error::other(format!("the schema of {name} has changed. Try again"))),
        }
    }
}

async fn call(client: &Client, request: Request) -> io::Result<Response> {
    check_interrupt()?;
    client.execute(request).await.map_err(io::Error::other)
}

fn check_interrupt() -> io::Result<()> {
    if interrupt().load(std::sync::atomic::Ordering::Relaxed) {
        return Err(io::Error::other("stopped by Ctrl-C"));
    }
    Ok(())
}

fn unexpected() -> io::Error {
    io::Error::other("the server has answered another request")
}
