//! Hadoop's files of properties, which `-conf` names, and the references between properties.

use std::collections::BTreeSet;
use std::env;

use roxmltree::{Document, Node};

use super::properties::{Properties, present_name};

/// The number of references that one value may follow. It is Hadoop's limit, and ends a cycle.
const MAX_SUBSTITUTIONS: usize = 20;

/// The properties of some files.
#[derive(Default)]
pub struct Configuration {
    /// The assignments in their order.
    pub properties: Vec<(String, String)>,
    /// The names that no later assignment in a file changes.
    finals: BTreeSet<String>,
}

impl Configuration {
    /// Adds the properties of a file.
    pub fn read(&mut self, bytes: &[u8]) -> Result<(), String> {
        let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8")?;
        let document = Document::parse(text).map_err(|error| error.to_string())?;
        let root = document.root_element();
        if !root.has_tag_name("configuration") {
            return Err("its root is not <configuration>".into());
        }
        for property in root.children().filter(Node::is_element) {
            if !property.has_tag_name("property") {
                return Err(format!("<{}> is not supported", property.tag_name().name()));
            }
            let name = field(property, "name").ok_or("a <property> has no <name>")?;
            let name = present_name(name.trim());
            if self.finals.contains(name) {
                continue;
            }
            if field(property, "final").as_deref() == Some("true") {
                self.finals.insert(name.into());
            }
            // Hadoop takes an empty value for none.
            if let Some(value) = field(property, "value").filter(|value| !value.is_empty()) {
                self.properties.push((name.into(), value));
            }
        }
        Ok(())
    }
}

/// Replaces each `${NAME}` in the values by that property, and each `${env.NAME}` by that variable.
/// `user.name` has a default, and an unknown name stays as it is.
pub fn expand(assignments: &[(String, String)]) -> Result<Vec<(String, String)>, String> {
    let user = env::var("USER").ok().map(|user| ("user.name".to_string(), user));
    let properties = Properties::new(&Vec::from_iter(user.into_iter().chain(assignments.to_vec())));
    let mut expanded = Vec::new();
    for (name, value) in assignments {
        let value = expand_value(name, value, &properties).ok_or_else(|| {
            format!("the property {name} has a cycle of references, or over {MAX_SUBSTITUTIONS}")
        })?;
        expanded.push((name.clone(), value));
    }
    Ok(expanded)
}

/// Returns a value without known references, unless they are too many.
fn expand_value(own_name: &str, value: &str, properties: &Properties) -> Option<String> {
    let mut text = value.to_string();
    for _ in 0..=MAX_SUBSTITUTIONS {
        let found = text.match_indices("${").find_map(|(start, _)| {
            let (name, rest) = text[start + 2..].split_once('}')?;
            let property = if name == own_name { None } else { properties.peek(name) };
            let variable = name.strip_prefix("env.").and_then(variable);
            Some([&text[..start], variable.as_deref().or(property)?, rest].concat())
        });
        match found {
            Some(replaced) => text = replaced,
            None => return Some(text),
        }
    }
    None
}

/// Returns the value of `NAME`, `NAME-DEFAULT` or `NAME:-DEFAULT`, as a shell does.
fn variable(reference: &str) -> Option<String> {
    let Some((name, default)) = reference.split_once('-') else { return env::var(reference).ok() };
    let value = match name.strip_suffix(':') {
        Some(name) => env::var(name).ok().filter(|value| !value.is_empty()),
        None => env::var(name).ok(),
    };
    Some(value.unwrap_or_else(|| default.into()))
}

/// Returns the text of a child, or else of an attribute.
fn field(property: Node<'_, '_>, name: &str) -> Option<String> {
    let Some(child) = property.children().find(|child| child.has_tag_name(name)) else {
        return property.attribute(name).map(String::from);
    };
    Some(child.children().filter(Node::is_text).filter_map(|text| text.text()).collect())
}
