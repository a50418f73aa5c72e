//! `import` and `export`: a realm moves from MIT's KDC, and back. Both use the pages of a backup.

use std::fs;
use std::path::PathBuf;

use clap::Args;
use commands::failure::Failure;
use commands::file;
use commands::print::print_notice;
use commands::report::Format;
use kerberos::MasterKey;
use kerberos::admin::Request;
use kerberos::mit::{self, Exporter, Imported, MasterSecret};
use kerberos::password_policy::PasswordPolicy;
use kerberos::principal::ROOT;
use serde_json::json;

use super::access::{Access, Admin};
use super::principals::check_empty;
use crate::secrets::{entropy, now, write_private};

/// The bytes after which a page ends, as in a backup.
const PAGE_BYTES: usize = 16 << 10;

/// The number of records after which the progress is shown.
const PROGRESS: usize = 20_000;

/// The number of losses that an error lists.
const LISTED_LOSSES: usize = 20;

const IMPORT_HELP: &str = "\
Passwords, keytabs and tickets stay valid. The cluster needs the dump's realm.

  kdb5_util dump realm.dump
  synod kerberos import realm.dump --mit-stash-file /etc/krb5kdc/stash --check
  synod kerberos import realm.dump --mit-stash-file /etc/krb5kdc/stash";

const EXPORT_HELP: &str = "\
Passwords, keytabs and tickets stay valid. Earlier passwords, --admin and --delegate-to are lost.

  synod kerberos export realm.dump --mit-password-file master-password
  kdb5_util load realm.dump && kdb5_util stash";

/// The flags that give MIT's master key.
#[derive(Args)]
#[group(required = true, multiple = false)]
struct MitMaster {
    /// The stash of MIT's master key, usually /etc/krb5kdc/stash or .k5.REALM
    #[arg(long, value_name = "FILE")]
    mit_stash_file: Option<PathBuf>,
    /// A file whose first line is MIT's master password, or - for standard input
    #[arg(long, value_name = "FILE")]
    mit_password_file: Option<PathBuf>,
}

/// The arguments of `import`.
#[derive(Args)]
#[command(after_help = IMPORT_HELP)]
pub struct Import {
    /// The file that `kdb5_util dump` has written
    dump: PathBuf,
    #[command(flatten)]
    mit: MitMaster,
    /// Only decrypt the dump, and list what would be lost. That needs no cluster
    #[arg(long)]
    check: bool,
    /// Import although some principals would stop working, or some rules would stop holding
    #[arg(long)]
    allow_losses: bool,
    /// Import into a realm that has principals. Those that the dump lacks remain
    #[arg(long)]
    overwrite: bool,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    access: Access,
}

/// The arguments of `export`.
#[derive(Args)]
#[command(after_help = EXPORT_HELP)]
pub struct Export {
    /// The new file, for `kdb5_util load`
    dump: PathBuf,
    #[command(flatten)]
    mit: MitMaster,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    access: Access,
}

impl MitMaster {
    fn read(&self) -> Result<MasterSecret, Failure> {
        if let Some(path) = &self.mit_stash_file {
            return fs::read(path).map(MasterSecret::Stash).map_err(|it| file::fail(path, it));
        }
        let path = self.mit_password_file.as_ref().expect("The parser demands one of the flags.");
        match file::read(path)?.lines().next() {
            Some(password) if !password.is_empty() => Ok(MasterSecret::Password(password.into())),
            _ => Err(file::fail(path, "its first line has no password")),
        }
    }
}

impl Import {
    pub fn run(self) -> Result<(), Failure> {
        let secret = self.mit.read()?;
        let imported = mit::import(&file::read(&self.dump)?, &secret);
        let imported = imported.map_err(|why| file::fail(&self.dump, why))?;
        let Imported { realm, principals, policies, losses, dropped_keys, .. } = &imported;
        if !losses.is_empty() && !self.check && !self.allow_losses {
            return Err(Failure::new(format!(
                "nothing is imported, because of {} losses. --check lists all, and \
                 --allow-losses accepts them:\n{}",
                losses.len(),
                losses[..losses.len().min(LISTED_LOSSES)].join("\n")
            )));
        }
        if !self.check {
            self.load(&imported)?;
        }
        let json = json!({
            "realm": realm, "principals": principals.len(), "policies": policies.len(),
            "dropped_keys": dropped_keys, "losses": losses, "imported": !self.check,
            "missing_policies": imported.missing_policies,
        });
        let verb = if self.check { "The dump has" } else { "Imported" };
        let mut text = format!(
            "{verb} {} principals and {} policies of {realm}.",
            principals.len(),
            policies.len()
        );
        if *dropped_keys > 0 {
            text += &format!("\n{dropped_keys} keys are left out: not AES, or two versions old.");
        }
        text.extend(losses.iter().map(|loss| format!("\nLoss: {loss}.")));
        text.extend(imported.missing_policies.iter().map(|name| {
            format!("\nWarning: the dump lacks the policy {name}. Check that the file is whole.")
        }));
        self.format.print(json, format_args!("{text}"));
        Ok(())
    }

    fn load(&self, imported: &Imported) -> Result<(), Failure> {
        let mut admin = self.access.connect()?;
        let master = self.access.master_key(&admin)?;
        if admin.realm() != imported.realm {
            return Err(Failure::new(format!(
                "this cluster has the realm {}: start a new one with --realm {}",
                admin.realm(),
                imported.realm
            )));
        }
        admin.call(&Request::CheckUpgraded)?;
        if !self.overwrite {
            check_empty(&mut admin)?;
        }
        send(&mut admin, &master, imported)
            .map_err(|why| Failure::new(format!("{why}. To go on, retry with --overwrite")))
    }
}

/// Sends the policies first, so that no principal is ever without its rules.
fn send(admin: &mut Admin, master: &MasterKey, imported: &Imported) -> Result<(), Failure> {
    let Imported { realm, principals, policies, .. } = imported;
    let total = policies.len() + principals.len();
    let policies = policies.iter().map(|(name, it)| master.seal_policy(name, it, &mut entropy()));
    let principals = principals
        .iter()
        .map(|(name, record)| (name.clone(), master.seal_record(name, record, &mut entropy())));
    let mut page = Vec::new();
    let mut size = 0;
    for (count, record) in (1..).zip(policies.chain(principals)) {
        size += kerberos::pack(&record).len();
        page.push(record);
        if size >= PAGE_BYTES || count == total {
            admin.call(&Request::Restore(master.seal_page(realm, &page, &mut entropy())))?;
            page.clear();
            size = 0;
        }
        if count % PROGRESS == 0 {
            print_notice(format_args!("{count} of {total} records are imported"));
        }
    }
    Ok(())
}

impl Export {
    pub fn run(self) -> Result<(), Failure> {
        let path = &self.dump;
        if path.exists() {
            return Err(file::fail(path, "it exists already: name a new file"));
        }
        let secret = self.mit.read()?;
        let mut admin = self.access.connect()?;
        let master = self.access.master_key(&admin)?;
        let exporter = Exporter::new(admin.realm(), &secret, now().seconds as u32, entropy());
        let mut exporter = exporter.map_err(Failure::new)?;
        let mut text = exporter.begin();
        let mut count = 0;
        let changing = || Failure::new("the master key is changing: retry with the new one");
        admin.back_up(|sealed, _| {
            let (_, page) = master.open_page(&sealed).ok_or_else(changing)?;
            for (name, stored) in page.iter().filter(|(name, _)| name != ROOT) {
                text += &match PasswordPolicy::name_in(name) {
                    Some(name) => exporter
                        .policy(name, &master.open_policy(name, stored).ok_or_else(changing)?),
                    None => exporter
                        .principal(name, &master.open_record(name, stored).ok_or_else(changing)?),
                };
                count += 1;
                if count % PROGRESS == 0 {
                    print_notice(format_args!("{count} records are exported"));
                }
            }
            Ok::<(), Failure>(())
        })?;
        write_private(path, text.as_bytes()).map_err(|error| file::fail(path, error))?;
        let name = path.to_string_lossy();
        let json = json!({ "file": name, "records": count });
        self.format.print(json, format_args!("{name} has {count} principals and policies."));
        Ok(())
    }
}
