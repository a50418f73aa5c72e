//! Two copies of one write of NFS, at two nodes. Once one has ended, the other gets the same
//! result and does not begin.

use gfs_names::Caller;
use gfs_names::inodes::{self, Change, Error, Outcome, Reply, RequestId};
use model::Random;
use replica::Machine;

use super::{Rehearsal, commands};
use crate::lab::actions::pick;
use crate::lab::rehearsal::tree::Kind;
use crate::lab::scripts::find;
use crate::metadata::{Applied, Command};
use crate::witness::{Checked, require};

impl Rehearsal {
    /// Ends both copies with or without an error, on a copy of the state.
    pub(super) fn write_twice(
        &self,
        caller: Caller,
        step: u64,
        random: &mut Random,
        log: &mut Vec<String>,
    ) -> Checked {
        let path = commands::any_path(&self.tree, false, |node| node.kind == Kind::File, random);
        let file = find(&self.state, &path).ok_or("a listed path is missing")?;
        let failures =
            [None, None, Some(Error::NoSpace), Some(Error::Denied), Some(Error::Missing)];
        let failures = [(); 2].map(|()| pick(&failures, random));
        log.push(format!("{}: two copies of a write to {path} end with {failures:?}", caller.user));
        let scope = inodes::Scope { caller, top: "/".into(), volume: 0 };
        let (id, now) = (RequestId { digest: step, ..RequestId::default() }, self.tree.now);
        let mut state = self.state.clone();
        let mut apply = |change| {
            let layout = commands::LAYOUT;
            let command = inodes::Command { scope: scope.clone(), file, id, now, layout, change };
            match state.apply(Command::Inodes(command.into()), now) {
                Applied::Inodes(reply) => Ok(*reply),
                _ => Err("the master fails"),
            }
        };
        let mut results = Vec::new();
        for failure in failures {
            let mut reply =
                failure.map_or_else(|| apply(Change::Wrote), |it| Ok(Reply::from(it)))?;
            if let Some(record) = reply.record_of_failure() {
                reply = reply.after_record(apply(record)?);
            }
            results.push(reply.result);
        }
        let query = inodes::Query { scope, file, read: inodes::Read::MayWrite(id, 0) };
        results.push(state.names().read_inode(&query, &state.table).result);
        let is_alike = |result: &Result<Outcome, Error>| match failures[0] {
            None => *result == Ok(Outcome::Done),
            Some(_) => result.is_err(),
        };
        require!(results.iter().all(is_alike), "they and a third copy get {results:?}");
        require!(!results[..2].contains(&Err(Error::Changed)), "a write fails like its record");
        Ok(())
    }
}
