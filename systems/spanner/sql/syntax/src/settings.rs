//! SET, SHOW and RESET.

use spanner_values::{Result, quote_literal, quote_name};

use crate::ast::Control;
use crate::lexer::Token;
use crate::parser::Parser;

/// The settings that have a phrase of their own.
const PHRASES: [(&str, &str); 3] = [
    ("time zone", "timezone"),
    ("transaction isolation level", "transaction_isolation"),
    ("session authorization", "session_authorization"),
];

/// The phrases after SET that a value follows without TO.
const SET_PHRASES: [(&str, &str); 6] = [
    ("time zone", "timezone"),
    ("session authorization", "session_authorization"),
    ("names", "client_encoding"),
    ("role", "role"),
    ("schema", "search_path"),
    ("xml option", "xmloption"),
];

impl Parser<'_> {
    /// Parses the name of a setting, and returns it in lower case.
    pub fn setting(&mut self) -> Result<String> {
        if let Some(name) = self.choose(&PHRASES) {
            return Ok(name.into());
        }
        let mut name = self.label()?;
        while self.eat(".") {
            name = name + "." + &self.label()?;
        }
        Ok(name.to_ascii_lowercase())
    }

    /// Parses the rest of SET.
    pub fn set(&mut self) -> Result<Control> {
        let as_settings =
            |modes: Vec<(String, String)>| modes.into_iter().map(|it| (it.0, Some(it.1))).collect();
        if self.eat("session characteristics as transaction") {
            return Ok(Control::Set(as_settings(self.modes("default_")), false));
        } else if self.eat("constraints") {
            return self.set_constraints();
        }
        let is_local = self.eat("local");
        if !is_local && !self.is("session authorization") {
            self.eat("session");
        }
        if self.eat("transaction snapshot") {
            let time = self.option_value()?;
            return Ok(Control::Set(vec![("spanner.read_timestamp".into(), Some(time))], true));
        } else if self.eat("transaction") {
            return Ok(Control::Set(as_settings(self.modes("")), true));
        }
        Ok(Control::Set(vec![self.setting_with_value()?], is_local))
    }

    /// Parses `NAME TO VALUE` or a phrase such as `TIME ZONE 'UTC'`. The value `None` is DEFAULT.
    pub fn setting_with_value(&mut self) -> Result<(String, Option<String>)> {
        let is_plain = ["to", "=", "."].iter().any(|it| self.is_at(1, it));
        let phrase = if is_plain { None } else { self.choose(&SET_PHRASES) };
        let name = phrase.map_or_else(|| self.setting(), |it| Ok(it.into()))?;
        if phrase.is_none() && !self.eat("to") {
            self.expect("=")?;
        }
        if self.eat("default") || phrase == Some("timezone") && self.eat("local") {
            return Ok((name, None));
        } else if phrase == Some("timezone") && self.eat("interval") {
            let offset = quote_literal(&self.option_value()?);
            self.eat("hour to minute");
            return Ok((name, Some(format!("INTERVAL {offset}"))));
        }
        let parts = self.list(|parser| {
            let is_name = name == "search_path" && !matches!(parser.peek(), Token::Number(_));
            parser.option_value().map(|it| if is_name { quote_name(&it) } else { it })
        })?;
        Ok((name, Some(parts.join(", "))))
    }

    /// Parses the modes of a transaction, as settings whose names have this prefix.
    pub fn modes(&mut self, prefix: &str) -> Vec<(String, String)> {
        let mut modes = Vec::new();
        while let Some((name, value)) = self.choose(&[
            ("isolation level serializable", ("isolation", "serializable")),
            ("isolation level repeatable read", ("isolation", "repeatable read")),
            ("isolation level read committed", ("isolation", "read committed")),
            ("isolation level read uncommitted", ("isolation", "read uncommitted")),
            ("read only", ("read_only", "on")),
            ("read write", ("read_only", "off")),
            ("deferrable", ("deferrable", "on")),
            ("not deferrable", ("deferrable", "off")),
        ]) {
            modes.push((format!("{prefix}transaction_{name}"), value.into()));
            self.eat(",");
        }
        modes
    }

    fn set_constraints(&mut self) -> Result<Control> {
        let names = if self.eat("all") { None } else { Some(self.list(Self::name)?) };
        let is_deferred = self.choose(&[("deferred", true), ("immediate", false)]);
        Ok(Control::SetConstraints(names, is_deferred.ok_or_else(|| self.unexpected())?))
    }
}
