//! Compares a backup with the reference model, and then imports it and forces a new cluster on it.

use bytes::Bytes;
use replica::Machine;

use super::tree_model::Tree;
use crate::Database;
use crate::acl::{Id, Identity};
use crate::database::{Applied, Command, GRACE, Handshake, Import};
use crate::path::CONFIG;
use crate::request::Read;
use crate::response::Error;

/// The time of the log at which an import ends. It begins at 0.
const IMPORT_END: u64 = 60_000;

/// Checks the state that the parts of a backup form.
pub fn check(backup: &Database, tree: &Tree) -> Result<(), String> {
    compare(backup, tree, |_| true).map_err(|why| format!("in that backup, {why}"))?;
    import(backup, tree).map_err(|why| format!("in an import of that backup, {why}"))?;
    let mut survivor = backup.clone();
    survivor.skip_lost_history(0);
    survivor.check()?;
    if survivor.totals().sessions > 0 || survivor.totals().zxid < tree.zxid + i64::from(i32::MAX) {
        return Err("a cluster that is forced on that state reuses its sessions or zxids".into());
    }
    Ok(())
}

fn compare(database: &Database, tree: &Tree, is_kept: fn(&str) -> bool) -> Result<(), String> {
    database.check()?;
    let totals = database.totals();
    if totals.zxid != tree.zxid || totals.znodes != tree.znodes.len() as u64 {
        return Err(format!("the totals are {totals:?}"));
    }
    let client = Identity { address: None, logins: vec![Id::Super] };
    for (path, znode) in tree.znodes.iter().filter(|(path, _)| is_kept(path)) {
        for read in [Read::GetData(path.to_string(), false), Read::GetAcl(path.to_string())] {
            if database.read(&read, 0, &client) != tree.read(&read, 0, &client) {
                return Err(format!("`{read}` has another result"));
            }
        }
        let ends = database.znode(path).is_some_and(|it| it.expiry.is_some() && it.children == 0);
        if ends != znode.deadline().is_some() {
            return Err(format!("{path} has another lifetime"));
        }
    }
    Ok(())
}

/// Imports a state after an attempt that was interrupted. Each step arrives twice.
fn import(source: &Database, tree: &Tree) -> Result<(), String> {
    let steps = import_steps(source, tree);
    let mut target = Database::default();
    for step in steps[..steps.len() / 2].iter().chain(&steps).flat_map(|it| [it, it]) {
        if apply(&mut target, step.clone(), 0) != Applied::Done {
            return Err(format!("`{step}` fails"));
        }
    }
    let handshake = Handshake { session: 0, password: [0; 16], timeout: 1, seen: 0 };
    if target.due().is_some() || target.apply(Command::Connect(handshake), 0) != Applied::Behind {
        return Err("sessions begin or end before the last step".into());
    }
    let (znodes, sessions) = (source.totals().znodes, source.totals().sessions);
    for incomplete in [Import::Finish(znodes + 1, sessions), Import::Finish(znodes, sessions + 1)] {
        if apply(&mut target, incomplete, IMPORT_END) == Applied::Done {
            return Err("the loss of a step goes unnoticed".into());
        }
    }
    apply(&mut target, Import::Finish(znodes, sessions), IMPORT_END);
    if !target.totals().is_imported || target.totals().is_importing {
        return Err("the last step fails".into());
    }
    // Late steps must not touch the data of clients.
    for step in steps.iter().skip(1) {
        apply(&mut target, step.clone(), IMPORT_END);
    }
    let has_data = znodes > Database::default().totals().znodes;
    if has_data && apply(&mut target, Import::Begin(0), 0) != Applied::Refused(Error::NotEmpty) {
        return Err("another import replaces the data".into());
    }
    for id in source.sessions() {
        let is_resumable = source.session(id).zip(target.session(id)).is_some_and(|(old, new)| {
            old.password == new.password
                && new.deadline > IMPORT_END + u64::from(old.timeout) + GRACE
        });
        if !is_resumable {
            return Err(format!("the client of session {id:#x} cannot resume it in time"));
        }
    }
    compare(&target, tree, |path| path != CONFIG)
}

/// Returns all steps but the last. The data of each znode comes in two halves.
fn import_steps(source: &Database, tree: &Tree) -> Vec<Import> {
    let login = |id| source.session(id).map(|it| (id, it.password, it.timeout));
    let sessions = source.sessions().filter_map(login).collect();
    let mut steps = vec![Import::Begin(tree.zxid), Import::Sessions(sessions)];
    for path in tree.znodes.keys().map(|it| it.to_string()) {
        let (znode, data) = source.znode_with_data(&path).expect("It was compared with the model.");
        let mut first = data.unwrap_or_default();
        let second = if path == CONFIG { Bytes::new() } else { first.split_off(first.len() / 2) };
        let offset = first.len();
        steps.push(Import::Znodes(vec![(path.clone(), znode, first)]));
        if !second.is_empty() {
            steps.push(Import::Data(path, offset, second));
        }
    }
    steps
}

fn apply(database: &mut Database, step: Import, time: u64) -> Applied {
    database.apply(Command::Import(step.into()), time)
}
