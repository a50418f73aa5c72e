//! Backups: the whole store in a file, from which a new cluster can begin.
//!
//! A backup is made while the cluster runs, from a clone of the state. It has etcd's format, so
//! data moves both ways with all its revisions, leases and users.
//!
//! A backup is a bbolt database with 4 KiB pages, followed by its SHA-256. It has these buckets:
//!
//! - `key`: every version that a readable revision needs, by revision and index.
//! - `meta`: `finishedCompactRev` and `scheduledCompactRev`. There is no `storageVersion`, so that
//!   etcd 3.4 accepts the file as 3.7 does.
//! - `lease`: the id and the granted TTL of each lease.
//! - `auth`, `authUsers`, `authRoles`: whether authentication is enabled, its revision, users and
//!   roles.
//! - `alarm`, `cluster`, `members`, `members_removed`: none.
//! - `synod`: `version`, which is 2, and the `secret` of tokens. A restore ignores this bucket once
//!   etcd has written the file.
//!
//! A backup of etcd has no secret, so all nodes derive one from the file's content. Synod has its
//! own bbolt writer, so that a node can stream a backup without a file. `synod restore` also reads
//! format 1, which begins with `SYNODBAK`. `--skip-hash-check` accepts a missing or wrong SHA-256,
//! and one damaged meta page, but never a broken tree.

mod bolt;
mod export;
mod fetch;
mod import;
mod journal;
mod revision;
mod salvage;
mod schema;
pub(crate) mod source;
#[cfg(test)]
mod tests;

use std::fs::File;
use std::path::Path;

use node::Error;
use store::etcd::{Auth, Etcd, MAX_TTL};

pub use export::write;
pub use fetch::{Download, fetch_backup};
use import::{Database, MAX_REVISION};
pub use journal::{JournalLink, write_backup};
pub use revision::current_revision;
pub use schema::VERSION;
use source::{Source, Trailer};

use crate::earlier_formats::backup_1;

const MAY_LACK_WRITES: &str = "the database of a member that was killed lacks its last writes, \
    which only etcd's log has. Unless etcd has stopped cleanly, start it, and use `migrate`";

/// The content of a backup of Synod or of etcd, after all checks.
#[derive(Debug)]
pub struct Backup {
    state: Etcd,
    warnings: Vec<String>,
}

/// The treatment of a backup whose checksums are wrong or missing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HashCheck {
    /// The backup is refused.
    Required,
    /// The backup is read with a warning, if its structure is intact. The database in the folder of
    /// etcd needs this, because it has no checksum at its end.
    Skipped,
}

impl Backup {
    /// Reads a backup.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or is no complete and intact backup.
    pub fn read(path: &Path, check: HashCheck) -> Result<Backup, Error> {
        let source = File::open(path).and_then(Source::open).map_err(|error| error.to_string());
        let backup = source.and_then(|source| Backup::decode(&source, check));
        backup.map_err(|why| Error::Config(format!("cannot restore {}: {why}", path.display())))
    }

    /// Reads a backup that a member has sent.
    ///
    /// # Errors
    /// Fails if it is no complete and intact backup.
    pub fn from_download(download: Download) -> Result<Backup, Error> {
        let size = download.size();
        let backup = Backup::decode(&Source::File(download.file, size), HashCheck::Required);
        backup.map_err(|why| Error::Config(format!("cannot restore the member's backup: {why}")))
    }

    /// Returns the doubts about the file that an operator must know.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// Returns a number that differs between backups with different revisions, keys or users.
    pub fn digest(&self) -> u64 {
        let (state, auth) = (self.state(), self.auth());
        let keys = state.checksum(state.revision()).ok();
        // Enabling authentication draws a new secret.
        let secret = auth.is_enabled.then_some(auth.secret);
        let users = (&auth.users, &auth.roles, secret);
        model::Fingerprint::of(&(state.revision(), state.compacted(), keys, users))
    }

    /// Returns the users and roles.
    pub fn auth(&self) -> &Auth {
        self.state.auth()
    }

    /// Returns the store, without members and with leases that begin anew.
    pub fn state(&self) -> &Etcd {
        &self.state
    }

    /// Raises the revision by `amount`, and compacts all revisions before it. Clients that remember
    /// a revision after the backup then read everything again.
    ///
    /// # Errors
    /// Fails if too few revisions would be left.
    pub fn bump_revision(&mut self, amount: u64) -> Result<(), Error> {
        let revision = self.state.revision().saturating_add_unsigned(amount);
        if revision > MAX_REVISION {
            let most = MAX_REVISION - self.state.revision();
            return Err(Error::Config(format!("--bump-revision can be at most {most}")));
        }
        self.state.restart_history_at(revision);
        Ok(())
    }

    fn decode(source: &Source, check: HashCheck) -> Result<Backup, String> {
        let mut warnings = Vec::new();
        let mut doubt = |what: &str, advice: &str| match check {
            HashCheck::Required => Err(format!("{what}. {advice}")),
            HashCheck::Skipped => {
                warnings.push(format!("{what}, so its keys and values may be wrong"));
                Ok(())
            }
        };
        let other = "Use another backup. If there is none, --skip-hash-check restores this one";
        let wrong = "it is damaged: the SHA-256 at its end is wrong";
        let state = if let Some(version) = backup_1::version(source) {
            check_version(version.into(), 1)?;
            match source.check_trailer()?.0 {
                Trailer::Right => {}
                Trailer::Wrong => doubt(wrong, other)?,
                Trailer::Missing => doubt("it is incomplete: it has no SHA-256 at its end", other)?,
            }
            backup_1::read(source)?
        } else {
            let reader = bolt::Reader::open(source)?;
            let reader = reader.ok_or("it is neither a backup of Synod nor one of etcd")?;
            let (trailer, secret) = source.check_trailer()?;
            if trailer == Trailer::Wrong {
                doubt(wrong, other)?;
            }
            if reader.has_invalid_meta {
                doubt("it is damaged: one of its two meta pages is invalid", other)?;
            }
            let database = Database::open(reader)?;
            let version = database.own_version()?;
            version.map_or(Ok(()), |version| check_version(version, schema::VERSION))?;
            if trailer == Trailer::Missing {
                if database.is_from_member() && check == HashCheck::Required {
                    return Err(
                        "it has no SHA-256 at its end, so it may be incomplete. If it is a \
                                copy of etcd's member/snap/db, add --skip-hash-check"
                            .into(),
                    );
                }
                warnings
                    .push("it has no SHA-256 at its end, so only its structure is checked".into());
                if database.is_from_member() {
                    warnings.push(MAY_LACK_WRITES.into());
                }
            }
            database.read(secret)?
        };
        check_limits(&state)?;
        // The members of the old cluster are not those of the new one.
        Ok(Backup { state: state.without_members(), warnings })
    }
}

/// Decodes a backup whose checksums may be wrong.
#[cfg(feature = "fuzzing")]
pub fn decode(bytes: &[u8]) -> Result<Etcd, String> {
    let source = Source::Memory(bytes.to_vec().into());
    Backup::decode(&source, HashCheck::Skipped).map(|backup| backup.state)
}

fn check_version(found: u64, known: u64) -> Result<(), String> {
    if found == known {
        return Ok(());
    }
    Err(format!(
        "a later version of Synod has written it, in format {found}. Run `{} restore` with that \
         version",
        node::program::name()
    ))
}

/// Refuses numbers with which the store would overflow.
fn check_limits(state: &Etcd) -> Result<(), String> {
    if state.revision() > MAX_REVISION || state.auth().revision > MAX_REVISION as u64 {
        return Err(format!("it has a revision above {MAX_REVISION}, which no cluster reaches"));
    }
    match state.granted_leases().find(|(_, ttl)| !(0..=MAX_TTL).contains(ttl)) {
        Some((id, ttl)) => Err(format!("it is damaged: lease {id:x} lasts {ttl} seconds")),
        None => Ok(()),
    }
}
