//! Moves a cluster to a new format once all its members can read it, so that they can be upgraded
//! one by one.
//!
//! The system keeps its format in its replicated state, and has a command that *raises* it. Until
//! then, a new program writes and sends only what the earlier release understands. The gate asks
//! every member for the newest format that its program reads. A member that is down, or does not
//! know the question, keeps the gate closed.
//!
//! So does a member that [holds an upgrade](crate::service::hold): it has the gate of the previous
//! release.

use std::time::Duration;

use node::{Config, Handle};
use served::Served;

use super::survey::all_members_accept;

/// The pause before a retry.
const INTERVAL: Duration = Duration::from_secs(1);

/// The newest format of a program, and how its nodes tell it to each other.
#[derive(Clone, Copy, Debug)]
pub struct FormatGate {
    newest: u64,
    /// The newest format of the previous release.
    previous: u64,
    question: &'static [u8],
    encoding: Encoding,
}

#[derive(Clone, Copy, Debug)]
enum Encoding {
    Decimal,
    Byte,
}

impl FormatGate {
    /// Creates the gate of a program that reads all formats up to `newest`.
    pub const fn new(newest: u64) -> FormatGate {
        FormatGate { newest, previous: newest, question: b"format?", encoding: Encoding::Decimal }
    }

    /// Creates a gate whose released nodes answer with one byte, instead of a decimal number.
    pub const fn of_byte(newest: u8) -> FormatGate {
        FormatGate { encoding: Encoding::Byte, ..FormatGate::new(newest as u64) }
    }

    /// Uses the question that the system's released nodes know.
    pub const fn with_question(self, question: &'static [u8]) -> FormatGate {
        FormatGate { question, ..self }
    }

    /// Names the newest format of the previous release, if that is another one.
    pub const fn with_previous(self, previous: u64) -> FormatGate {
        assert!(previous < self.newest, "Formats rise.");
        FormatGate { previous, ..self }
    }

    /// Returns the gate of a node. It ends at the previous format while the node holds an upgrade.
    pub fn of_node(self, config: &Config) -> FormatGate {
        if config.holds_upgrade { FormatGate { newest: self.previous, ..self } } else { self }
    }

    /// Returns the format to which this gate leads.
    pub fn target(self) -> u64 {
        self.newest
    }

    /// Returns this node's answer if a question at its peer port is that of the gate.
    pub fn answer(self, question: &[u8]) -> Option<Vec<u8>> {
        if question != self.question {
            return None;
        }
        Some(match self.encoding {
            Encoding::Decimal => self.newest.to_string().into(),
            Encoding::Byte => vec![self.newest as u8],
        })
    }

    /// Returns whether the cluster has the newest format, after raising it if all members agree.
    /// `is_raised` reads the replicated state, and `raise` executes the system's command.
    ///
    /// # Errors
    /// Fails if either does.
    pub async fn attempt<P: Served, E>(
        self,
        node: &Handle<P>,
        config: &Config,
        is_raised: impl Future<Output = Result<bool, E>>,
        raise: impl Future<Output = Result<(), E>>,
    ) -> Result<bool, E> {
        if is_raised.await? {
            return Ok(true);
        }
        if !all_members_accept(node, config, self.question, move |it| self.accepts(it)).await {
            return Ok(false);
        }
        raise.await?;
        Ok(true)
    }

    /// Repeats an [attempt](FormatGate::attempt) until the cluster has the newest format.
    pub async fn repeat<P: Served, E, R: Future<Output = Result<bool, E>>>(
        self,
        node: &Handle<P>,
        attempt: impl Fn() -> R,
    ) {
        node.ready().await;
        while !attempt().await.unwrap_or(false) {
            tokio::time::sleep(INTERVAL).await;
        }
        tracing::info!(event = "format", "the members have format {}", self.newest);
    }

    fn accepts(self, answer: &[u8]) -> bool {
        let format = match (self.encoding, answer) {
            (Encoding::Decimal, _) => serde_json::from_slice(answer).ok(),
            (Encoding::Byte, &[format]) => Some(u64::from(format)),
            (Encoding::Byte, _) => None,
        };
        format.is_some_and(|format| format >= self.newest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_or_a_later_program_opens_the_gate() {
        for gate in [|newest: u8| FormatGate::new(newest.into()), FormatGate::of_byte] {
            let answer = |newest| gate(newest).answer(b"format?").unwrap();
            assert_eq!([9, 10, 11].map(|it| gate(10).accepts(&answer(it))), [false, true, true]);
            assert!(!gate(10).accepts(br#"{"Err":"unknown question"}"#) && !gate(10).accepts(b""));
            assert_eq!(gate(10).answer(b"members?"), None);
        }
        assert_eq!(FormatGate::new(11).answer(b"format?").unwrap(), b"11");
        assert_eq!(FormatGate::of_byte(3).answer(b"format?").unwrap(), [3]);
    }

    #[test]
    fn a_held_node_keeps_the_gates_of_the_others_closed() {
        let engine = node::Engine::new(1, node::Protocol::Raft);
        let listen = ([127, 0, 0, 1], 1).into();
        let mut config = Config::new(model::NodeId(0), 1, engine, "data".into(), listen);
        let gate = FormatGate::new(11).with_previous(10);
        let answer = |config: &Config| gate.of_node(config).answer(b"format?").unwrap();
        assert!(gate.accepts(&answer(&config)));
        config.holds_upgrade = true;
        assert!(!gate.accepts(&answer(&config)));
        assert_eq!(gate.of_node(&config).target(), 10);
    }
}
