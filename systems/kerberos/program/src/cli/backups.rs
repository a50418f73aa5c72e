//! `backup` and `restore`. The pages of a backup stay encrypted outside the nodes.

use std::io;
use std::path::Path;

use clap::Args;
use commands::backup::{
    BackupFlags, DataCopy, DataFlag, Input, Origin, Output, RestoreFlags, Summary,
};
use commands::failure::Failure;
use commands::system::{OverRaft, System};
use kerberos::MasterKey;
use kerberos::admin::Request;
use kerberos::database::{Command, Database, Query, Reply};
use kerberos::principal::ROOT;
use protocols_order::raft;
use replica::Machine;

use super::access::Access;
use super::principals::check_empty;
use crate::backup_format::{FORMAT, for_each_page};
use crate::node::Kerberos;
use crate::secrets::{entropy, read_master_key};

/// The arguments of `backup`.
#[derive(Args)]
#[command(after_help = "The file is useless without the master key.")]
pub struct Backup {
    #[command(flatten)]
    flags: BackupFlags,
    #[command(flatten)]
    directory: DataFlag,
    #[command(flatten)]
    access: Access,
}

/// The arguments of `restore`.
#[derive(Args)]
#[command(after_help = "The cluster needs the realm and the master key of the backup. With \
    --master-key-file, --check also decrypts it.")]
pub struct Restore {
    #[command(flatten)]
    flags: RestoreFlags,
    /// Restore into a realm that has principals. Those of the backup get their old keys back
    #[arg(long)]
    overwrite: bool,
    #[command(flatten)]
    access: Access,
}

impl Backup {
    pub fn run(self) -> Result<(), Failure> {
        self.flags.save(&FORMAT, |output| {
            let summary = match &self.directory.data {
                Some(data) => self.read(data, output)?,
                None => self.fetch(output).map_err(DataFlag::suggest)?,
            };
            Ok(summary.saved_in(&self.flags.file))
        })
    }

    fn fetch(&self, output: &mut Output) -> io::Result<Summary> {
        let mut total = 0;
        let mut admin = self.access.connect()?;
        admin.back_up(|page, count| {
            total += count;
            output.append(&page)
        })?;
        let origin = admin.identify()?.map(Origin::numbered).unwrap_or_default();
        Ok(describe(total).with_origin(&origin))
    }

    fn read(&self, data: &Path, output: &mut Output) -> io::Result<Summary> {
        let Some(master) = master_key(&self.access)? else {
            return Err(io::Error::other("--data needs the node's --master-key-file"));
        };
        let copy = DataCopy::of_log(data, Kerberos::NUMBER, &self.flags.file)?;
        let mut database = OverRaft::<Database>::salvage(&copy, raft::Record::Commit)?;
        let realm = find_realm(&mut database, &master)?;
        let mut after = String::new();
        let mut total = 0;
        while let Reply::Page(page) = database.query(&Query::List(after))
            && let Some((last, _)) = page.last()
        {
            output.append(&master.seal_page(&realm, &page, &mut entropy()))?;
            after = last.clone();
            total += page.len();
        }
        Ok(describe(total).warn([copy.warning()]))
    }
}

impl Restore {
    pub fn run(self) -> Result<(), Failure> {
        let check = |input: &mut Input| self.check(input);
        self.flags.restore(&FORMAT, check, Summary::clone, |input, summary| {
            self.load(input)?;
            Ok(summary.worded(|_| format!("Restored {}.", self.flags.file.display())))
        })
    }

    fn check(&self, input: &mut Input) -> io::Result<Summary> {
        // In a restore, the node refuses the first page of another master key.
        let master = if self.flags.check { master_key(&self.access)? } else { None };
        let mut pages = 0;
        let mut principals = 0;
        for_each_page(input, |page| {
            pages += 1;
            if let Some(master) = &master {
                let (_, opened) = master.open_page(&page).ok_or_else(wrong_key)?;
                principals += opened.len();
            }
            Ok(())
        })?;
        let summary = match master {
            Some(_) => describe(principals),
            None => Summary::new(format!("{pages} encrypted pages")),
        };
        Ok(summary.with("pages", pages))
    }

    fn load(&self, input: &mut Input) -> io::Result<()> {
        let mut admin = self.access.connect()?;
        if !self.overwrite {
            check_empty(&mut admin)?;
        }
        let mut has_begun = false;
        let loaded = for_each_page(input, |page| {
            admin.call(&Request::Restore(page))?;
            has_begun = true;
            Ok(())
        });
        loaded.map_err(|why| match has_begun {
            true => io::Error::other(format!("{why}. A part is restored: retry with --overwrite")),
            false => why,
        })
    }
}

/// Returns the name of a database's realm, which must have this master key.
fn find_realm(database: &mut Database, master: &MasterKey) -> io::Result<String> {
    // Founding returns the realm that exists, and no real one has the empty name.
    let Reply::Realm(realm) = database.apply(Command::Found(master.realm(""), Vec::new()), 0)
    else {
        unreachable!("The reply to this command is the realm.")
    };
    let own = master.realm(&realm.name);
    if realm.name.is_empty() || realm.format > own.format {
        return Err(io::Error::other("the directory has no realm, or that of a later release"));
    }
    // During a change of the master key, this record is the last to get the new one.
    let root = database.query(&Query::Get(vec![ROOT.into()]));
    let is_whole =
        matches!(root, Reply::Principals(it) if it.iter().flatten().all(|it| master.can_open(it)));
    if realm.key_check == own.key_check && is_whole { Ok(realm.name) } else { Err(wrong_key()) }
}

fn master_key(access: &Access) -> io::Result<Option<MasterKey>> {
    let file = access.credentials.master_key_file.as_deref();
    file.map(read_master_key).transpose().map_err(io::Error::other)
}

fn wrong_key() -> io::Error {
    io::Error::other("the principals are encrypted with another master key")
}

fn describe(principals: usize) -> Summary {
    Summary::new(format!("{principals} principals")).with("principals", principals)
}
