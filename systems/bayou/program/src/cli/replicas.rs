//! The commands that create, truncate, retire, back up and restore replicas.

use std::fs;
use std::path::{Path, PathBuf};

use bayou::{ReplicaId, Summary};
use clap::Args;
use commands::backup::{self, partial_directory, refuse_foreign};
use serde_json::json;

use super::adopt::{self, KeyChoice};
use super::flags::{ForgetAfter, Secrets, Target, path};
use super::primary::{next_term, succession_warning};
use super::synchronise::{self, Purpose};
use crate::api;
use crate::error::{Result, invalid};
use crate::folder::{Folder, MAX_STEPS, new_identity};
use crate::forgetting::{self, Policy};
use crate::sql::database::KEPT_OUTCOMES;
use crate::sql::environment;
use crate::transfer::{self, BATCH_ITEMS, Counts, Extent};

#[derive(Args)]
pub struct Create {
    /// The URL of any replica, or a file from `invite` [default: found a new database, with this
    /// replica as its primary]
    #[arg(long, value_name = "URL|FILE")]
    from: Option<String>,
    /// The steps of SQLite's virtual machine that one write may take, on every replica. Ten bytes
    /// of a row that it stores count as one step
    #[arg(long, default_value_t = MAX_STEPS, conflicts_with = "from",
        value_parser = clap::value_parser!(u32).range(1_000..=2_000_000_000))]
    max_steps: u32,
    /// How a new row gets its INTEGER PRIMARY KEY at a replica other than the primary
    #[arg(long, value_enum, default_value_t = KeyChoice::Fixed, conflicts_with = "from")]
    keys: KeyChoice,
    #[command(flatten)]
    target: Target,
    #[command(flatten)]
    secrets: Secrets,
}

#[derive(Args)]
pub struct Invite {
    /// The file to write. It is for one replica: `create --from` uses it up
    #[arg(value_parser = path)]
    file: PathBuf,
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Truncate {
    /// The number of committed writes that stay. A replica that lacks an earlier one gets the whole
    /// database [default: 0]
    #[arg(long)]
    keep: Option<u64>,
    #[command(flatten)]
    forget: ForgetAfter,
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Retire {
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Backup {
    /// The file to write. `import` adds its writes to any replica, and `restore` makes a primary
    #[arg(value_parser = path)]
    file: PathBuf,
    /// Replace an earlier backup of this database with this name, which is then lost
    #[arg(long)]
    replace: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Args)]
pub struct Restore {
    /// A backup of any replica. Its tentative writes are committed
    file: PathBuf,
    /// Replace the primary, because it is lost. The other replicas follow the new one when they
    /// meet it, and so does the old primary if it still runs
    #[arg(long, conflicts_with = "new_database")]
    replace: bool,
    /// Found another database, which the old replicas cannot meet, such as a copy for tests
    #[arg(long)]
    new_database: bool,
    /// Only verify the backup, and say what it has
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    target: Target,
}

impl Create {
    pub fn run(self) -> Result<()> {
        let data = &self.target.data;
        let url = self.from.as_ref().filter(|it| it.contains(':') && !Path::new(it).exists());
        let Secrets { token_file, cert_file, trusted_ca_file, .. } = &self.secrets;
        if url.is_none() && [token_file, cert_file, trusted_ca_file].iter().any(|it| it.is_some()) {
            return Err(invalid("tokens and certificates are only for --from URL, and for serve"));
        }
        let folder = match (url, &self.from) {
            (Some(url), _) => {
                let peer = self.secrets.peer(&url.parse().map_err(invalid)?)?;
                let folder = peer.create_replica(data)?;
                synchronise::with_progress(&peer, &folder, BATCH_ITEMS).map_err(|why| {
                    invalid(format!("{why}. The replica exists: complete it with the command sync"))
                })?;
                folder
            }
            (None, Some(invitation)) => accept(Path::new(invitation), data)?,
            (None, None) if self.keys == KeyChoice::Fixed => {
                adopt::found(data, self.max_steps, self.keys, None)?;
                self.target.open()?
            }
            (None, None) => {
                Folder::create(data, &new_identity(self.max_steps)?, ReplicaId::PRIMARY)?
            }
        };
        api::status(&folder).map(|status| self.target.print(&status, &status))
    }
}

/// Creates a replica from an invitation, and deletes that: two replicas must not share a name.
fn accept(invitation: &Path, data: &Path) -> Result<Folder> {
    let (header, mut input) = synchronise::open(invitation)?;
    let folder = transfer::create_invited(data, &header)?;
    synchronise::import(&folder, &header, &mut input).map_err(|why| {
        invalid(format!("{why}. The replica exists: complete it with the command import"))
    })?;
    if let Err(why) = fs::remove_file(invitation) {
        commands::print::print_notice(format!("never use the invitation again; it stays: {why}"));
    }
    Ok(folder)
}

impl Invite {
    pub fn run(self) -> Result<()> {
        let (folder, mut name) = (self.target.open()?, String::new());
        folder.check_is_current()?;
        let receiver = Summary::default();
        synchronise::export(&folder, &self.file, Purpose::Exchange, receiver, Extent::ALL, || {
            let id = folder.with(|replica| Ok(replica.create_replica()?))?;
            name = id.to_string();
            Ok(Some(id))
        })?;
        let text = format!("{} invites the replica {name}", self.file.display());
        self.target.print(json!({ "replica": name }), text);
        Ok(())
    }
}

impl Truncate {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        folder.check_is_current()?;
        if self.forget.forget_after.is_some() && !folder.with(|it| Ok(it.state().is_primary()))? {
            return Err(invalid("only the primary can forget keys: leave out --forget-after"));
        }
        let removed = folder.with(|replica| Ok(replica.truncate(self.keep.unwrap_or(0))?))?;
        // Forgetting makes earlier sessions read again, so the default spares as many as it can.
        let policy = Policy::new(self.keep.unwrap_or(KEPT_OUTCOMES), self.forget.forget_after);
        let forgetting = folder.with(|replica| forgetting::forget(replica, policy))?;
        let mut text = format!("committed writes removed from the log: {removed}");
        let mut json = json!({ "removed": removed });
        if let Some(id) = forgetting {
            text += &format!("\nthe write {id} has forgotten deleted keys");
            json["forgetting"] = id.to_string().into();
        }
        self.target.print(json, text);
        Ok(())
    }
}

impl Retire {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        folder.check_is_current()?;
        let id = folder.with(|replica| Ok(replica.retire()?))?;
        let text = format!(
            "{} has retired with the write {id}. Synchronise it once more, and then delete it",
            id.replica
        );
        self.target.print(json!({ "write": id.to_string() }), text);
        Ok(())
    }
}

impl Backup {
    pub fn run(self) -> Result<()> {
        let folder = self.target.open()?;
        if !self.replace && self.file.symlink_metadata().is_ok() {
            return Err(invalid(format!(
                "{} exists already. Name a new file, or add --replace to lose that backup",
                self.file.display()
            )));
        }
        let counts = synchronise::export(
            &folder,
            &self.file,
            Purpose::Backup,
            Summary::default(),
            Extent::ALL,
            || Ok(None),
        )?;
        let database = folder.with(|replica| Ok(replica.storage().identity.database))?;
        let summary = describe(counts).with_origin(&backup::Origin::numbered(database));
        let summary = summary.worded(|it| format!("{} has {it}", self.file.display()));
        Ok(summary.print("bayou", &self.file, self.target.json)?)
    }
}

impl Restore {
    pub fn run(self) -> Result<()> {
        refuse_foreign(&self.file, "bayou")?;
        if self.check {
            let counts = self.restore(partial_directory(&std::env::temp_dir())?.path())?;
            return Ok(describe(counts).intact().print("bayou", &self.file, self.target.json)?);
        }
        self.restore(&self.target.data)?;
        api::status(&self.target.open()?).map(|status| self.target.print(&status, &status))
    }

    fn restore(&self, data: &Path) -> Result<Counts> {
        let (mut header, mut input) = synchronise::open(&self.file)?;
        // The other replicas may have got other results from the same log.
        let has_other_sqlite = header.identity.sqlite != rusqlite::version();
        if has_other_sqlite {
            commands::print::print_notice(
                "the backup's log is executed with another SQLite, so this founds a new database",
            );
        }
        let is_new = self.new_database || has_other_sqlite;
        if !is_new && !self.replace && !self.check {
            return Err(invalid(
                "the restored replica would depose the primary of its database. If that is lost, \
                 add --replace. For an independent copy, add --new-database",
            ));
        }
        if is_new {
            header.identity = new_identity(header.identity.max_steps)?;
        }
        let counts = Folder::assemble(data, |partial| {
            let outsider = ReplicaId(vec![bayou::WriteId::MAX_STAMP]);
            let folder = Folder::create(partial, &header.identity, outsider)?;
            let counts = synchronise::import(&folder, &header, &mut input)?;
            folder.with(|replica| {
                if !replica.state().known.covers(&header.summary) {
                    return Err(invalid(
                        "this is only a summary: the command backup makes a backup",
                    ));
                }
                if is_new {
                    replica.become_primary()?;
                    // No other replica can bring it commits, so its term need not wait.
                    replica.take_over()?
                } else {
                    replica.succeed(next_term(replica.state().known.term(), environment::now()))?
                }
                Ok(counts)
            })
        })?;
        if !is_new && !self.check {
            commands::print::print_notice(succession_warning(data));
        }
        Ok(counts)
    }
}

fn describe(counts: Counts) -> backup::Summary {
    backup::Summary::new(counts.to_string())
        .with("writes", counts.writes)
        .with("commit_notices", counts.commit_notices)
        .with("snapshots", counts.snapshots)
}
