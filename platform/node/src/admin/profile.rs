//! The meaning of a system's gauges for its console.

use super::finding::Severity;

/// The figures that a console shows first, and the gauges that mean trouble.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    /// The label and the source of each figure. A gauge that ends with `bytes` is shown as a size.
    pub figures: &'static [(&'static str, Measure)],
    /// The troubles that only this system has.
    pub alerts: &'static [Alert],
    /// The name of what the charts count.
    pub requests: &'static str,
    /// Whether `members --remove` removes a member.
    pub removes_members: bool,
}

/// The way in which the gauges of the members give one number for the cluster.
#[derive(Clone, Copy, Debug)]
pub enum Measure {
    /// The gauge describes replicated state, so the member that is furthest ahead counts.
    Replicated(&'static str),
    /// Each member counts its own part.
    Sum(&'static str),
}

/// A problem that exists while a measure is above zero, or [while it is zero](Alert::when_zero).
///
/// In its texts, `{count}` stands for the measure, and `{nodes}` for the members that add to it. In
/// its command, `{program}`, `{clients}` and `{peers}` are the program and addresses of this node.
#[derive(Clone, Copy, Debug)]
pub struct Alert {
    pub(super) measure: Measure,
    pub(super) severity: Severity,
    pub(super) summary: &'static str,
    pub(super) advice: &'static str,
    pub(super) command: &'static str,
    pub(super) is_about_zero: bool,
}

impl Profile {
    /// Returns a profile whose charts count requests.
    pub const fn new(
        figures: &'static [(&'static str, Measure)],
        alerts: &'static [Alert],
    ) -> Profile {
        Profile { figures, alerts, requests: "Requests", removes_members: true }
    }

    /// Gives requests another name, such as `Statements`.
    pub const fn counting(self, requests: &'static str) -> Profile {
        Profile { requests, ..self }
    }

    /// Notes that the system has no command that removes a member.
    pub const fn without_removal(self) -> Profile {
        Profile { removes_members: false, ..self }
    }
}

impl Default for Profile {
    fn default() -> Profile {
        Profile::new(&[], &[])
    }
}

impl Measure {
    pub(super) fn gauge(self) -> &'static str {
        let (Measure::Replicated(name) | Measure::Sum(name)) = self;
        name
    }
}

impl Alert {
    /// Returns an alert whose advice leads to a command.
    pub const fn new(
        measure: Measure,
        severity: Severity,
        summary: &'static str,
        advice: &'static str,
        command: &'static str,
    ) -> Alert {
        Alert { measure, severity, summary, advice, command, is_about_zero: false }
    }

    /// Makes it a problem that exists while every member reports zero.
    pub const fn when_zero(self) -> Alert {
        Alert { is_about_zero: true, ..self }
    }
}
