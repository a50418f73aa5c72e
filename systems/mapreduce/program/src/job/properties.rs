//! The properties of a job. One of Hadoop's is obeyed, refused, or noted as having no effect.
//! Any other is the user's own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

use super::catalog::{RENAMED, Treatment, treatment};
use crate::storage::modes::Umask;

/// The properties under their present names, and which of them were asked for.
pub struct Properties {
    values: BTreeMap<String, String>,
    used: BTreeSet<String>,
    notices: BTreeSet<String>,
}

impl Properties {
    /// Takes assignments. The last one of a name counts.
    pub fn new(assignments: &[(String, String)]) -> Properties {
        let rename = |(name, value): &(String, String)| (present_name(name).into(), value.clone());
        let values = assignments.iter().map(rename).collect();
        Properties { values, used: BTreeSet::new(), notices: BTreeSet::new() }
    }

    /// Returns a value by any name of its property, which does not count as asked for.
    pub fn peek(&self, name: &str) -> Option<&str> {
        self.values.get(present_name(name)).map(String::as_str)
    }

    pub fn text(&mut self, name: &'static str) -> Option<String> {
        self.used.insert(name.into());
        self.values.get(name).cloned()
    }

    pub fn number<T: FromStr + PartialOrd + Display>(
        &mut self,
        name: &'static str,
        range: RangeInclusive<T>,
    ) -> Result<Option<T>, String> {
        let parse = |text: String| {
            let (least, most) = (range.start(), range.end());
            let number = text.trim().parse().ok().filter(|it| range.contains(it));
            number
                .ok_or(format!("{name} takes a whole number from {least} to {most}, not {text:?}"))
        };
        self.text(name).map(parse).transpose()
    }

    pub fn switch(&mut self, name: &'static str, usual: bool) -> Result<bool, String> {
        let parse = |text: String| text.trim().to_ascii_lowercase().parse();
        self.text(name).map_or(Ok(usual), parse).map_err(|_| format!("{name} is true or false"))
    }

    pub fn umask(&mut self) -> Result<Option<Umask>, String> {
        const NAME: &str = "fs.permissions.umask-mode";
        let parse = |text: String| {
            text.trim().parse().map_err(|why| format!("{NAME} cannot be {text:?}: {why}"))
        };
        self.text(NAME).map(parse).transpose()
    }

    /// Returns bytes that are a tab unless the property is set.
    pub fn separator(&mut self, name: &'static str) -> Vec<u8> {
        let text = self.text(name).unwrap_or("\t".into());
        if text.is_empty() {
            self.notices.insert(format!("{name} is empty, which means a tab, as in Hadoop"));
            return b"\t".into();
        }
        text.into()
    }

    /// Returns the properties whose names begin with a prefix, without it.
    pub fn with_prefix(&mut self, prefix: &str) -> Vec<(String, String)> {
        let mut found = Vec::new();
        for (name, value) in &self.values {
            if let Some(rest) = name.strip_prefix(prefix) {
                self.used.insert(name.clone());
                found.push((rest.into(), value.clone()));
            }
        }
        found
    }

    /// Notes that a setting is accepted, but changes nothing.
    pub fn ignore(&mut self, setting: &str) {
        self.notices.insert(format!("{setting} has no effect here"));
    }

    /// Returns what the user should know. Fails if a property that matters was never asked for.
    pub fn check(&mut self) -> Result<Vec<String>, String> {
        for (name, value) in self.values.clone() {
            match treatment(&name, &value) {
                _ if self.used.contains(&name) => {}
                Treatment::Passed => {}
                Treatment::Ignored => self.ignore(&name),
                Treatment::Refused => {
                    return Err(format!(
                        "the property {name} is not supported, and may change the result or who \
                         sees it: remove it. docs/systems/mapreduce/jobs.md lists the properties"
                    ));
                }
            }
        }
        Ok(self.notices.iter().cloned().collect())
    }

    /// Returns the variables for programs: all properties, and these that the job implies.
    pub fn into_variables(mut self, implied: &[(&str, String)]) -> Vec<(String, String)> {
        self.values.extend(implied.iter().map(|(name, value)| (name.to_string(), value.clone())));
        let variables = self.values.iter().flat_map(|(name, value)| {
            let former = RENAMED.iter().find(|(present, _)| present == name).map(|it| it.1);
            let safe = |name: &str| name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
            former.into_iter().chain([&**name]).map(move |name| (safe(name), value.clone()))
        });
        variables.collect()
    }
}

pub fn present_name(name: &str) -> &str {
    RENAMED.iter().find(|(_, former)| *former == name).map_or(name, |(present, _)| present)
}
