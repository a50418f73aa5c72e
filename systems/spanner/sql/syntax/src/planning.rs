//! EXPLAIN, ANALYZE, VACUUM and REINDEX.

use spanner_values::{Result, fail, parse_bool};

use crate::ast::{
    Definition, ExplainOptions, Markup, Name, ObjectKind, Reindex, ReindexScope, Statement,
};
use crate::parser::Parser;

impl Parser<'_> {
    /// Parses the rest of VACUUM or ANALYZE. The tag of a VACUUM ends with `FULL`, `ANALYZE` or
    /// both, if it has those options.
    pub fn maintenance(&mut self, tag: &'static str) -> Result<Statement> {
        let mut analyzes = false;
        let mut is_full = false;
        for (name, value) in self.options(&["full", "freeze", "verbose", "analyze", "analyse"])? {
            match name.as_str() {
                "analyze" | "analyse" => analyzes = is_on(&name, value)?,
                "full" => is_full = is_on(&name, value)?,
                // No statement has dead rows to clean up, or a lock to wait for.
                "freeze" | "skip_locked" => drop(is_on(&name, value)?),
                "verbose" if !is_on(&name, value)? => {}
                _ => return Err(self.refuse(&format!("the option {name} of {tag}"))),
            }
        }
        let names =
            if self.is_identifier() { self.list(Self::maintained_table)? } else { Vec::new() };
        let tag = match (tag, is_full, analyzes) {
            ("VACUUM", true, true) => "VACUUM FULL ANALYZE",
            ("VACUUM", true, false) => "VACUUM FULL",
            ("VACUUM", false, true) => "VACUUM ANALYZE",
            _ => tag,
        };
        Ok(Statement::Maintain(tag, names))
    }

    pub fn reindex(&mut self) -> Result<Statement> {
        use ReindexScope::{Database, Index, Schema, System, Table};
        let mut is_concurrent = false;
        for (name, value) in self.options(&[])? {
            match name.as_str() {
                "concurrently" => is_concurrent = is_on(&name, value)?,
                "verbose" if !is_on(&name, value.clone())? => {}
                "tablespace" if value.as_deref() == Some("pg_default") => {}
                "verbose" | "tablespace" => {
                    return Err(self.refuse(&format!("the option {name} of REINDEX")));
                }
                _ => fail!(SYNTAX, "unrecognized REINDEX option \"{name}\""),
            }
        }
        let scopes = [
            ("index", Index),
            ("table", Table),
            ("schema", Schema),
            ("database", Database),
            ("system", System),
        ];
        let scope = self.choose(&scopes).ok_or_else(|| self.unexpected())?;
        is_concurrent |= self.eat("concurrently");
        if is_concurrent && scope == System {
            fail!(UNSUPPORTED, "cannot reindex system catalogs concurrently");
        }
        let is_of_relation = matches!(scope, Index | Table);
        let name =
            if is_of_relation { self.name()? } else { self.object_name(ObjectKind::Schema)? };
        let mut definition = Definition::Reindex(Reindex { scope, name });
        if is_concurrent || !is_of_relation {
            definition = Definition::Alone(definition.into());
        }
        Ok(Statement::Define("REINDEX".into(), definition.into()))
    }

    pub fn explain(&mut self) -> Result<Statement> {
        let mut options = ExplainOptions::default();
        let (mut timing, mut summary) = (None, None);
        for (name, value) in self.options(&["analyze", "analyse", "verbose"])? {
            match (name.as_str(), value.as_deref()) {
                ("analyze" | "analyse", _) => options.analyzes = is_on(&name, value)?,
                ("timing", _) => timing = Some(is_on(&name, value)?),
                ("summary", _) => summary = Some(is_on(&name, value)?),
                ("format", Some(format @ ("text" | "json" | "xml" | "yaml"))) => {
                    options.is_json = format == "json";
                    options.markup = match format {
                        "xml" => Some(Markup::Xml),
                        "yaml" => Some(Markup::Yaml),
                        _ => None,
                    };
                }
                ("format", Some(other)) => {
                    fail!(
                        INVALID_PARAMETER,
                        "unrecognized value for EXPLAIN option \"format\": \"{other}\""
                    )
                }
                ("verbose", _) => options.is_verbose = is_on(&name, value)?,
                ("costs", _) => options.omits_costs = !is_on(&name, value)?,
                ("buffers" | "wal" | "settings", _) => {
                    if is_on(&name, value)? {
                        return Err(self.refuse(&format!("the option {name} of EXPLAIN")));
                    }
                }
                _ => fail!(SYNTAX, "unrecognized EXPLAIN option \"{name}\""),
            }
        }
        options.has_timing = timing.unwrap_or(options.analyzes);
        options.has_summary = summary.unwrap_or(options.analyzes);
        if options.has_timing && !options.analyzes {
            fail!(INVALID_PARAMETER, "EXPLAIN option TIMING requires ANALYZE");
        } else if options.has_summary && !options.analyzes {
            return Err(self.refuse("the option summary of EXPLAIN without analyze"));
        }
        let statement = Statement::Explained(options, self.plannable()?.into());
        Ok(Statement::Explain(statement.into()))
    }

    fn maintained_table(&mut self) -> Result<Name> {
        let name = self.name()?;
        if self.is("(") { Err(self.refuse("a list of columns here")) } else { Ok(name) }
    }

    /// Parses options with their values in parentheses, or else any of some bare words.
    fn options(&mut self, words: &[&str]) -> Result<Vec<(String, Option<String>)>> {
        if self.is("(") && !self.is_query_in_parentheses() {
            let option = |parser: &mut Self| {
                let name = parser.label()?;
                let has_value = !parser.is(",") && !parser.is(")");
                Ok((name, if has_value { Some(parser.option_value()?) } else { None }))
            };
            return self.enclosed(|it| it.list(option));
        }
        let mut options = Vec::new();
        while words.iter().any(|word| self.is(word)) {
            options.push((self.label()?, None));
        }
        Ok(options)
    }
}

fn is_on(name: &str, value: Option<String>) -> Result<bool> {
    match value.map_or(Some(true), |text| parse_bool(&text)) {
        Some(truth) => Ok(truth),
        None => fail!(SYNTAX, "{name} requires a Boolean value"),
    }
}
