//! The agent of a continuous backup. A base with its changes must equal the next base.

use bytes::Bytes;
use replica::journal::{Answer, Capture, Damaged, Question, Replay, changes_in};
use replica::{Operation, Replicated};

use crate::{Call, Store};

type Machine = Replicated<Store>;

/// A backup that is restored as it grows.
#[derive(Default)]
pub struct Agent(Option<Backup>);

struct Backup {
    name: u64,
    position: u64,
    replay: Replay<Machine>,
}

impl Agent {
    /// Returns how far it has come. A capture is current if its read has begun since then.
    pub fn position(&self) -> Option<u64> {
        self.0.as_ref().map(|backup| backup.position)
    }

    /// Continues with a current capture. Returns the call that its node needs first, if any.
    pub fn take(&mut self, capture: &Capture<Machine>) -> Result<Option<Call>, String> {
        if let Some(update) = capture.upkeep(Question::Base) {
            return Ok(Some(Operation::Update(update).into()));
        }
        let damaged = |why: Damaged| format!("A backup is useless: {why}.");
        if let Some(backup) = &mut self.0 {
            let question = Question::Changes { name: backup.name, after: backup.position };
            match ask(capture, question) {
                (Answer::Changes, pieces) => backup.extend(&pieces).map_err(damaged)?,
                _ if capture.upkeep(question).is_some() => {
                    return Err("A node does not know the position of a backup.".into());
                }
                _ => self.0 = None,
            }
        }
        let (Answer::Base { name, position }, pieces) = ask(capture, Question::Base) else {
            return Err("A log with a name has no base.".into());
        };
        // The journal is ahead of the state while commands wait for their execution.
        if self.position().is_some_and(|own| own != position) {
            return Ok(None);
        }
        let restore = || {
            let mut replay = Replay::<Machine>::new(&pieces[0])?;
            pieces[1..].iter().try_for_each(|part| replay.add_part(part))?;
            Ok(replay)
        };
        let next = Backup { name, position, replay: restore().map_err(damaged)? };
        if let Some(backup) = self.0.replace(next)
            && backup.replay.into_machine() != restore().map_err(damaged)?.into_machine()
        {
            return Err("A backup with its changes differs from the next base.".into());
        }
        Ok(None)
    }
}

impl Backup {
    fn extend(&mut self, pieces: &[Bytes]) -> Result<(), Damaged> {
        for piece in pieces {
            for change in changes_in(piece, self.position, 0..=u64::MAX)? {
                self.replay.apply(change.position, &change.bytes)?;
                self.position = change.position;
            }
        }
        Ok(())
    }
}

/// Returns the answer to a question, and the pieces that follow it.
fn ask(capture: &Capture<Machine>, question: Question) -> (Answer, Vec<Bytes>) {
    let mut pieces = capture.clone().answer(question).take_while(|piece| !piece.is_empty());
    let answer = pieces.next().and_then(|piece| postcard::from_bytes(&piece).ok());
    (answer.expect("A response begins with its answer."), pieces.collect())
}
