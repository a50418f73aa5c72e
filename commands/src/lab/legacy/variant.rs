//! The former names of mutants and parameters in saved failures and stories.

use exhibit::Settings;

/// Returns the settings of a protocol with current names and values.
pub fn current_settings(protocol: &str, mut settings: Settings) -> Settings {
    settings.mutant = settings.mutant.map(|name| current_mutant(protocol, &name).to_string());
    for parameter in &mut settings.parameters {
        let (name, value) = current_parameter(protocol, &parameter.0, &parameter.1);
        *parameter = (name.to_string(), value.to_string());
    }
    settings
}

pub(super) fn current_mutant<'n>(protocol: &str, name: &'n str) -> &'n str {
    match (protocol, name) {
        ("deterministic-consensus", "tell-nobody") => "no-announcement",
        ("raft" | "store", "take-stale-term") => "accept-stale-term",
        ("raft" | "store", "read-unasked") => "unconfirmed-read",
        ("termination-detection-spec", "overlook-messages") => "ignore-messages",
        ("echo-spec", "answer-early") => "respond-early",
        ("echo-spec", "last-asker") => "last-requester",
        ("two-phase-spec", "commit-unasked") => "commit-early",
        ("blocking-commit-spec", "abort-untold") => "abort-uninformed",
        ("non-blocking-commit-spec", "forget-the-dead") => "forget-crashed",
        _ => name,
    }
}

pub(super) fn current_parameter<'n>(
    protocol: &str,
    name: &'n str,
    value: &'n str,
) -> (&'n str, &'n str) {
    match (protocol, name, value) {
        ("causal-link", "asked", _) => ("senders", value),
        ("vector-clock", "asked", _) => ("active", value),
        (
            "eager-broadcast" | "uniform-broadcast" | "causal-broadcast" | "batched-broadcast",
            "asked",
            _,
        ) => ("broadcasters", value),
        ("raft", "asked", _) => ("clients", value),
        ("chandy-lamport", "beginners", _) => ("initiators", value),
        ("ricart-agrawala", "inner", "true") | ("paxos", "inside", "true") => ("invariants", "all"),
        ("ricart-agrawala", "inner", "false")
        | ("paxos", "inside", "false")
        | ("raft", "judged", "interface") => ("invariants", "none"),
        ("raft", "judged", _) => ("invariants", value),
        ("phase-king", "traitors", _) => ("byzantine", value),
        ("abd", "writers", "one") => ("single_writer", "true"),
        ("abd", "writers", "all") => ("single_writer", "false"),
        ("abd", "writing", _) => ("writers", value),
        ("abd", "reading", _) => ("readers", value),
        _ => (name, value),
    }
}
