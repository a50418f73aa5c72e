//! The conditions of the rules in `deploy/alerts.yaml` that the drill's faults must meet.
//!
//! The drill looks at one scrape. It does not wait for the minutes after which a rule fires.

use super::records::Scrape;

/// A rule, without its prefix `Synod`.
#[derive(Clone, Copy, Debug)]
pub enum Alert {
    NotReady,
    Unhealthy,
    MemberUnreachable,
    DiskFull,
    RequestsFail,
}

impl Alert {
    /// Returns whether its condition holds, or `None` if the release lacks its metrics.
    pub fn is_raised(self, scrape: &Scrape) -> Option<bool> {
        let value = |name| scrape.value(name);
        Some(match self {
            Alert::NotReady => value("synod_ready")? == 0.0,
            Alert::Unhealthy => value("synod_healthy")? == 0.0 && value("synod_ready")? == 1.0,
            Alert::MemberUnreachable => value("synod_members_connected")? < value("synod_members")?,
            Alert::DiskFull => value("synod_disk_full")? == 1.0,
            // The rule compares two rates, and one scrape has only the counts.
            Alert::RequestsFail => {
                let is_counted = |line: &&str| {
                    line.starts_with("synod_responses_total{") && !line.ends_with(" 0")
                };
                let mut counted = scrape.0.lines().filter(is_counted).peekable();
                counted.peek()?;
                counted.any(|line| line.contains("outcome=\"failed\""))
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_condition_is_that_of_its_rule() {
        let rules = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/alerts.yaml");
        let rules = std::fs::read_to_string(rules).unwrap();
        let failed = "synod_responses_total{outcome=\"failed\"}";
        let ok = "synod_responses_total{outcome=\"ok\"} 9";
        for (alert, expression, raising, calm) in [
            (Alert::NotReady, "synod_ready == 0\n", "synod_ready 0", "synod_ready 1"),
            (
                Alert::Unhealthy,
                "synod_healthy == 0 and synod_ready == 1\n",
                "synod_healthy 0\nsynod_ready 1",
                "synod_healthy 0\nsynod_ready 0",
            ),
            (
                Alert::MemberUnreachable,
                "synod_members_connected < synod_members\n",
                "synod_members_connected 2\nsynod_members 3",
                "synod_members_connected 3\nsynod_members 3",
            ),
            (Alert::DiskFull, "synod_disk_full == 1\n", "synod_disk_full 1", "synod_disk_full 0"),
            (Alert::RequestsFail, failed, &format!("{failed} 1"), &format!("{failed} 0\n{ok}")),
        ] {
            let name = format!("Synod{alert:?}\n");
            let rule = rules.split("- alert: ").find(|rule| rule.starts_with(&name)).unwrap();
            assert!(rule.contains(expression), "{rule}");
            let verdicts = [raising, calm, ""].map(|text| alert.is_raised(&Scrape(text.into())));
            assert_eq!(verdicts, [Some(true), Some(false), None], "{alert:?}");
        }
    }
}
