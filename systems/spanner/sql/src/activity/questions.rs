//! The questions that nodes ask each other about their sessions.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use spanner_keys::report::Locks;
use spanner_keys::{Request, Response, SessionNumber};
use spanner_values::error;

use crate::catalog::{decode, encode};
use crate::database::{Activity, CountedStatement, IndexBuild, SlowStatement};
use crate::store::within;
use crate::{CATALOG_END, Database};

/// The time after which a node counts as silent.
const PATIENCE: Duration = Duration::from_secs(2);

/// A question. Nodes of other versions may get it, so a change needs a new variant.
#[derive(Clone, Copy, Serialize, Deserialize)]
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
    /// Nodes of earlier releases do not know it, so it travels alone.
    #[serde(skip)]
    pub slow: Vec<SlowStatement>,
    /// It travels alone too.
    #[serde(skip)]
    pub counted: Vec<CountedStatement>,
}

impl Database {
    /// Answers a question that another node has passed to [`Map::ask`](crate::Map::ask). That
    /// node has checked the rights of its client.
    pub async fn answer(&self, question: &[u8]) -> Option<Vec<u8>> {
        let question = decode(question).ok()?;
        let answer = self.answer_here(question).await?;
        if let Question::IndexBuilds = question {
            let builds = answer.sessions.iter().filter_map(|it| Some((it, it.build?)));
            return Some(encode(&Vec::from_iter(builds)).into());
        }
        if let Question::SlowStatements = question {
            return Some(encode(&answer.slow).into());
        } else if let Question::CountedStatements = question {
            return Some(encode(&answer.counted).into());
        }
        Some(encode(&answer).into())
    }

    /// Asks a node, which may be this one. Returns `None` if it is silent.
    pub(super) async fn ask(&self, node: u16, question: Question) -> Option<Answer> {
        let ask = async {
            if node == self.map.node() {
                return self.answer_here(question).await;
            }
            let bytes = self.map.ask(node, encode(&question).into()).await?;
            if let Question::SlowStatements = question {
                return Some(Answer { slow: decode(&bytes).ok()?, ..Answer::default() });
            } else if let Question::CountedStatements = question {
                return Some(Answer { counted: decode(&bytes).ok()?, ..Answer::default() });
            }
            let Question::IndexBuilds = question else { return decode(&bytes).ok() };
            let builds: Vec<(Activity, IndexBuild)> = decode(&bytes).ok()?;
            let sessions =
                builds.into_iter().map(|(it, build)| Activity { build: Some(build), ..it });
            Some(Answer { sessions: sessions.collect(), ..Answer::default() })
        };
        within(&*self.map, PATIENCE, Box::pin(ask)).await?
    }

    /// Returns the other nodes, unless this one is too busy to tell.
    pub(super) async fn peers(&self) -> Option<Vec<u16>> {
        within(&*self.map, PATIENCE, self.map.peers()).await?
    }

    async fn answer_here(&self, question: Question) -> Option<Answer> {
        let mut answer = Answer::default();
        match question {
            Question::Sessions | Question::IndexBuilds => answer.sessions = self.registry.all(),
            Question::SlowStatements => answer.slow = self.slow_statements.recent(self.clock()),
            Question::CountedStatements => answer.counted = self.counted_statements.all(),
            Question::ForgetCountedStatements => self.counted_statements.clear(),
            Question::SessionsAndLocks => {
                let locks = self.map.call(Request::Locks(CATALOG_END.into())).await;
                let Ok(Response::Locks(locks)) = locks else { return None };
                answer.locks = *locks;
                answer.sessions = self.registry.all();
            }
            Question::Interrupt(session, started, interruption) => {
                match (self.registry.signal(session, started), interruption) {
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
