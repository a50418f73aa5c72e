//! The primary's write that [forgets deleted keys](crate::sql::forgetting).

use bayou::{Session, WriteId};

use crate::encoding::seal;
use crate::error::Result;
use crate::files::Files;
use crate::folder::Replica;
use crate::sql::acceptance::Acceptance;
use crate::sql::database::KEPT_OUTCOMES;
use crate::sql::forgetting::{self, Horizon};
use crate::sql::intent::{Intent, Note, Premise};
use crate::sql::operation::Document;
use crate::sql::terms::Commits;

/// What the operator lets a primary forget.
#[derive(Clone, Copy)]
pub struct Policy {
    /// The commits that stay in the log.
    pub kept: u64,
    /// The commits after which it forgets even if other replicas may lack them.
    pub forget_after: Option<u64>,
    /// The fewest entries that a write must remove.
    pub min_entries: usize,
}

impl Policy {
    pub fn new(kept: u64, forget_after: Option<u64>) -> Policy {
        Policy { kept, forget_after, min_entries: forgetting::MIN_ENTRIES }
    }
}

/// Commits a write that forgets deleted keys, if that is allowed and enough are due. Returns its
/// name.
pub fn forget(replica: &mut Replica, policy: Policy) -> Result<Option<WriteId>> {
    assert!(policy.forget_after <= Some(KEPT_OUTCOMES), "The later commits must be listed.");
    let kept = policy.kept.min(KEPT_OUTCOMES);
    let Some(commit) = replica.state().horizon(kept, policy.forget_after) else { return Ok(None) };
    replica.catch_up()?;
    let state = replica.state();
    let connection = &replica.storage().tentative.connection;
    let Some(horizon) = Horizon::propose(connection, state, commit, policy.min_entries)? else {
        return Ok(None);
    };
    let commits = Commits::of(state);
    let Files { tentative, log, .. } = replica.storage_mut();
    let earlier = &|id: &WriteId| log.tentative_write(id);
    // A final write fails if its commit is revoked. The horizon may then have revoked commits too.
    let how = Acceptance { is_final: true, commits, earlier, original: None };
    let mut operation = Document::from_sql(forgetting::STATEMENT).compile()?;
    tentative.try_out(&mut operation, how)?;
    let mut intent = Intent::of(&operation)?.expect("A trial adds an intent.");
    intent.premises.insert(Premise::Note(Note::Forgets(seal(&horizon))));
    intent.attach(&mut operation)?;
    Ok(Some(replica.update(operation, &mut Session::default())?))
}
