//! Divides the tests into the quick tier and the rest, by the rules in `tiers.txt`.

use anyhow::{Result, bail, ensure};

use super::case::Case;

pub const FILE: &str = "tools/xtask/tiers.txt";

/// The heading of the rules for all crates.
const ANY_CRATE: &str = "*";

/// The first tier that runs a test.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Tier {
    Quick,
    Full,
}

/// The rules, in the order of their file.
pub struct Tiers(Vec<Rule>);

struct Rule {
    package: String,
    /// The beginning of the names of its tests.
    prefix: String,
    tier: Tier,
}

impl Tiers {
    /// Parses the rules for a workspace with these crates.
    pub fn parse(text: &str, packages: &[&str]) -> Result<Tiers> {
        let mut rules = Vec::new();
        let mut package = "";
        for line in text.lines() {
            let words = line.split_whitespace().take_while(|word| !word.starts_with('#'));
            let (tier, prefix) = match Vec::from_iter(words)[..] {
                [] => continue,
                ["quick", prefix] if !package.is_empty() => (Tier::Quick, prefix),
                ["full", prefix] if !package.is_empty() => (Tier::Full, prefix),
                [heading] if heading.starts_with('[') => {
                    package = heading.trim_matches(['[', ']']);
                    let exists = package == ANY_CRATE || packages.contains(&package);
                    ensure!(exists, "{FILE}: there is no crate {package}");
                    continue;
                }
                _ => bail!("{FILE}: expected [CRATE], then `quick NAME` or `full NAME`: {line}"),
            };
            rules.push(Rule { package: package.into(), prefix: prefix.into(), tier });
        }
        Ok(Tiers(rules))
    }

    /// Fails if a rule for one of the built crates matches no test. Otherwise, a renamed test would
    /// change its tier unnoticed.
    pub fn check(&self, cases: &[Case]) -> Result<()> {
        for rule in &self.0 {
            let is_built = cases.iter().any(|case| case.package == rule.package);
            if is_built && !cases.iter().any(|case| rule.matches(case)) {
                bail!("{} has no test {}: correct {FILE}", rule.package, rule.prefix);
            }
        }
        Ok(())
    }

    pub fn of(&self, case: &Case) -> Tier {
        self.0.iter().rfind(|rule| rule.matches(case)).map_or(Tier::Quick, |rule| rule.tier)
    }
}

impl Rule {
    fn matches(&self, case: &Case) -> bool {
        (self.package == ANY_CRATE || self.package == case.package)
            && case.name.starts_with(&self.prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: &str = "[gfs]\r\nfull tests/ # Clusters.\r\nquick tests/kept::\r\n";

    fn case(name: &str) -> Case {
        Case { package: "gfs".into(), name: name.into(), folder: ".".into(), words: Vec::new() }
    }

    #[test]
    fn the_last_matching_rule_decides() {
        let tiers = Tiers::parse(RULES, &["gfs"]).unwrap();
        assert_eq!(tiers.of(&case("src/parses")), Tier::Quick);
        assert_eq!(tiers.of(&case("tests/chaos")), Tier::Full);
        assert_eq!(tiers.of(&case("tests/kept::opens")), Tier::Quick);
    }

    #[test]
    fn a_rule_without_a_test_or_a_crate_is_refused() {
        let tiers = Tiers::parse(RULES, &["gfs"]).unwrap();
        assert!(tiers.check(&[case("tests/kept::opens")]).is_ok());
        assert!(tiers.check(&[case("tests/renamed::opens")]).is_err());
        assert!(Tiers::parse(RULES, &["nfs"]).is_err());
        assert!(Tiers::parse("full tests/", &["gfs"]).is_err());
    }
}
