//! The questions that nodes ask each other about their sessions.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use spanner_keys::report::Locks;
use spanner_keys::{Request, Response, SessionNumber};
use spanner_values::error;

use crate::catalog::{decode, encode};
use crate::database::{Activity, CountedStatement, IndexBuild, SlowStatement};
use crate::statistics::TableSize;
use crate::store::within;
use crate::{CATALOG_END, Database};

/// The time after which a node counts as silent.
const PATIENCE: Duration = Duration::from_secs(2);

/// A question. Nodes of other versions may get it, so a change needs a new variant.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Question {
    Sessions,
    SessionsAndLocks,
    /// Interrupts the session with this number and start. The answer has no sessions.
    Interrupt(SessionNumber, i64, Interruption),
    /// Its answer is a list of the sessions that build an index, each with that build.
    IndexBuilds,
    /// Its answer is a list of slow statements.
    SlowStatements,
    /// Its answer is a list of counted statements.
    CountedStatements,
    ForgetCountedStatements,
    /// Its answer is the bytes of the keys with these prefixes in the memory of sessions.
    TemporaryBytes(Vec<Vec<u8>>),
    /// Passes on the sizes that ANALYZE has found, each with the OID of its table.
    NoteSizes(Vec<(u32, Option<TableSize>)>),
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
pub enum Interruption {
    Cancel,
    Terminate,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Answer {
    pub sessions: Vec<Activity>,
    pub locks: Locks,
    /// It travels alone, in the answer to its own question.
    #[serde(skip)]
    pub slow: Vec<SlowStatement>,
    /// It travels alone too.
    #[serde(skip)]
    pub counted: Vec<CountedStatement>,
    /// It travels alone too.
    #[serde(skip)]
    pub temporary_bytes: usize,
}

impl Database {
    /// Answers a question that another node has passed to [`Map::ask`](crate::Map::ask). That
    /// node has checked the rights of its client.
    pub async fn answer(&self, question: &[u8]) -> Option<Vec<u8>> {
        let question = decode(question).ok()?;
        let answer = self.answer_here(&question).await?;
        let bytes = match question {
            Question::IndexBuilds => {
                let builds = answer.sessions.iter().filter_map(|it| Some((it, it.build?)));
                encode(&Vec::from_iter(builds))
            }
            Question::SlowStatements => encode(&answer.slow),
            Question::CountedStatements => encode(&answer.counted),
            Question::TemporaryBytes(_) => encode(&answer.temporary_bytes),
            _ => encode(&answer),
        };
        Some(bytes.into())
    }

    /// Asks a node, which may be this one. Returns `None` if it is silent.
    pub(super) async fn ask(&self, node: u16, question: Question) -> Option<Answer> {
        let ask = async {
            if node == self.map.node() {
                return self.answer_here(&question).await;
            }
            let bytes = self.map.ask(node, encode(&question).into()).await?;
            let mut answer = Answer::default();
            match question {
                Question::IndexBuilds => {
                    let builds: Vec<(Activity, IndexBuild)> = decode(&bytes).ok()?;
                    let with_build = |(it, build)| Activity { build: Some(build), ..it };
                    answer.sessions = builds.into_iter().map(with_build).collect();
                }
                Question::SlowStatements => answer.slow = decode(&bytes).ok()?,
                Question::CountedStatements => answer.counted = decode(&bytes).ok()?,
                Question::TemporaryBytes(_) => answer.temporary_bytes = decode(&bytes).ok()?,
                _ => answer = decode(&bytes).ok()?,
            }
            Some(answer)
        };
        within(&*self.map, PATIENCE, Box::pin(ask)).await?
    }

    /// Returns the other nodes, unless this one is too busy to tell.
    pub(super) async fn peers(&self) -> Option<Vec<u16>> {
        within(&*self.map, PATIENCE, self.map.peers()).await?
    }

    async fn answer_here(&self, question: &Question) -> Option<Answer> {
        let mut answer = Answer::default();
        match question {
            Question::Sessions | Question::IndexBuilds => answer.sessions = self.registry.all(),
            Question::SlowStatements => answer.slow = self.slow_statements.recent(self.clock()),
            Question::CountedStatements => answer.counted = self.counted_statements.all(),
            Question::ForgetCountedStatements => self.counted_statements.clear(),
            Question::TemporaryBytes(prefixes) => {
                answer.temporary_bytes = prefixes.iter().map(|it| self.bytes_in_sessions(it)).sum();
            }
            Question::NoteSizes(sizes) => {
                sizes.iter().for_each(|(oid, size)| self.statistics.note_size(*oid, *size));
            }
            Question::SessionsAndLocks => {
                let locks = self.map.call(Request::Locks(CATALOG_END.into())).await;
                let Ok(Response::Locks(locks)) = locks else { return None };
                answer.locks = *locks;
                answer.sessions = self.registry.all();
            }
            Question::Interrupt(session, started, interruption) => {
                match (self.registry.signal(*session, *started), interruption) {
                    (None, _) => {}
                    (Some(signal), Interruption::Cancel) => signal.raise(),
                    (Some(signal), Interruption::Terminate) => signal.terminate(error!(
                        TERMINATED,
                        "terminating connection due to administrator command"
                    )),
                }
            }
        }
        Some(answer)
    }
}
