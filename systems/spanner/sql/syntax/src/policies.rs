//! The statements that define row policies.

use spanner_values::Result;

use crate::ast::*;
use crate::parser::Parser;

/// The words after FOR, with their codes in `polcmd`.
const COMMANDS: [(&str, char); 5] =
    [("all", '*'), ("select", 'r'), ("insert", 'a'), ("update", 'w'), ("delete", 'd')];

impl Parser<'_> {
    /// Parses the rest of a statement about a policy, if one comes after its verb. Returns the
    /// words of its command tag after that verb.
    pub fn policy_definition(&mut self, verb: &str) -> Result<Option<(String, Definition)>> {
        let noun = match verb {
            "create" | "alter" | "drop" if self.eat("policy") => "policy",
            "comment" if self.eat("on policy") => "",
            _ => return Ok(None),
        };
        let is_optional = verb == "drop" && self.eat("if exists");
        let name = self.identifier()?;
        self.expect("on")?;
        let table = self.name()?;
        let action = match verb {
            "create" => {
                let kinds = [("as permissive", true), ("as restrictive", false)];
                let is_permissive = self.choose(&kinds).unwrap_or(true);
                let command =
                    self.after("for", |it| it.choose(&COMMANDS).ok_or_else(|| it.syntax_error()))?;
                let command = command.unwrap_or('*');
                PolicyAction::Create { is_permissive, command, clauses: self.policy_clauses()? }
            }
            "alter" if self.eat("rename to") => PolicyAction::Rename(self.identifier()?),
            "alter" => PolicyAction::Alter(self.policy_clauses()?),
            "drop" => {
                self.cascades();
                PolicyAction::Drop { is_optional }
            }
            _ => PolicyAction::Comment(self.comment_text()?),
        };
        Ok(Some((noun.into(), Definition::Policy(PolicyDefinition { name, table, action }.into()))))
    }

    fn policy_clauses(&mut self) -> Result<PolicyClauses> {
        Ok(PolicyClauses {
            roles: self.after("to", |it| it.list(Self::role_name))?.unwrap_or_default(),
            using: self.after("using", |it| it.enclosed(Self::expr_text))?,
            check: self.after("with check", |it| it.enclosed(Self::expr_text))?,
        })
    }

    fn expr_text(&mut self) -> Result<String> {
        let first = self.next;
        self.expr()?;
        Ok(self.text[self.tokens[first].1.start..self.last_bytes().end].into())
    }
}
