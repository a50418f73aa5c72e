//! A problem as the console shows it: what is wrong, and what to do.

use serde::{Deserialize, Serialize};

/// How urgent a problem is. The worst comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Requests fail, or data is unavailable.
    Critical,
    /// The system works, but is slower or tolerates fewer faults.
    Warning,
    /// The system is healthy, but an operator should know this.
    Notice,
}

/// A problem with its remedies. It needs no login, so it must hold nothing that clients store.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Finding {
    /// How urgent it is.
    pub severity: Severity,
    /// The problem in one sentence.
    pub summary: String,
    pub(super) advice: Vec<Advice>,
    link: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct Advice {
    text: String,
    pub command: Option<String>,
}

impl Finding {
    /// Returns a finding without advice.
    pub fn new(severity: Severity, summary: impl Into<String>) -> Finding {
        Finding { severity, summary: summary.into(), advice: Vec::new(), link: None }
    }

    /// Adds an explanation or a step.
    pub fn advise(mut self, text: impl Into<String>) -> Finding {
        self.advice.push(Advice { text: text.into(), command: None });
        self
    }

    /// Adds a step with its command. Names in the command must have passed [`quote`].
    pub fn suggest(mut self, text: impl Into<String>, command: impl Into<String>) -> Finding {
        self.advice.push(Advice { text: text.into(), command: Some(command.into()) });
        self
    }

    /// Names the page of the console with the details, or a view that begins with `#`.
    pub fn link(self, page: impl Into<String>) -> Finding {
        Finding { link: Some(page.into()), ..self }
    }
}

/// Returns a text as one word of a shell.
pub fn quote(text: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.,:/@".contains(letter);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text.into();
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}
