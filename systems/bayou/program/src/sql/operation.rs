//! The content of a write: an update, its dependency check and its merge procedure (Terry 1995, 4).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use super::lexer::{self, Kind, Statement, Token};
use super::value::{Parameters, Value, parameters_from_json};
use super::{features, functions};
use crate::error::{Result, invalid};

/// The maximum size of a write, without its premises. A batch ends after as many bytes.
pub const MAX_WRITE_BYTES: usize = 1 << 20;

/// The size from which SQL is refused unread. It leaves room for comments, which are not stored.
const MAX_TEXT_BYTES: usize = 4 * MAX_WRITE_BYTES;

/// The beginnings of the names that belong to SQLite and to a replica.
const RESERVED: [&str; 3] = ["bayou_", "sqlite_", "pragma_"];

/// The parameter that holds the intent of a write of format 2. No statement can use that name.
pub const INTENT: &str = "";

#[derive(Clone, Hash, Debug, Serialize, Deserialize)]
pub struct Operation {
    /// The update, and then the merge procedure. The first one whose check passes is executed.
    pub alternatives: Vec<Alternative>,
    pub parameters: Parameters,
}

#[derive(Clone, Hash, Debug, Serialize, Deserialize)]
pub struct Alternative {
    pub check: Option<Check>,
    pub statements: Vec<String>,
}

#[derive(Clone, Hash, Debug, Serialize, Deserialize)]
pub struct Check {
    pub query: String,
    pub expected: Vec<Vec<Value>>,
}

/// A write as an application sends it.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with the field \"update\"")]
pub struct Document {
    pub update: String,
    check: Option<CheckDocument>,
    #[serde(default)]
    merge: Vec<AlternativeDocument>,
    #[serde(default)]
    pub params: BTreeMap<String, Json>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with the field \"update\"")]
struct AlternativeDocument {
    update: String,
    check: Option<CheckDocument>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with the fields \"query\" and \"expect\"")]
struct CheckDocument {
    query: String,
    expect: Vec<Vec<Json>>,
}

impl Operation {
    /// Returns whether every statement is a `DELETE` or a `DROP`.
    pub fn only_deletes(&self) -> bool {
        let mut statements = self.alternatives.iter().flat_map(|it| &it.statements);
        statements
            .all(|sql| lexer::tokens(sql).first().is_some_and(|it| it.is_any(&["DELETE", "DROP"])))
    }

    /// Returns the statements of all alternatives.
    pub fn statements(&self) -> impl DoubleEndedIterator<Item = &str> {
        self.alternatives.iter().flat_map(|it| &it.statements).map(String::as_str)
    }

    /// Returns whether a statement has this keyword.
    pub fn has_word(&self, word: &str) -> bool {
        self.statements().any(|sql| lexer::tokens(sql).iter().any(|token| token.is(word)))
    }

    pub fn without_intent(&self) -> Operation {
        let mut operation = self.clone();
        operation.parameters.remove(INTENT);
        operation
    }

    /// Returns the operation as an application would send it.
    pub fn to_json(&self) -> Json {
        let mut alternatives = self.alternatives.iter().map(|Alternative { check, statements }| {
            let mut json = json!({ "update": statements.join("; ") });
            if let Some(Check { query, expected }) = check {
                let rows = expected.iter().map(|it| Json::from_iter(it.iter().map(Value::to_json)));
                json["check"] = json!({ "query": query, "expect": Json::from_iter(rows) });
            }
            json
        });
        let mut json = alternatives.next().unwrap_or_default();
        if alternatives.len() > 0 {
            json["merge"] = alternatives.collect();
        }
        for (name, value) in self.parameters.iter().filter(|(name, _)| *name != INTENT) {
            json["params"][name] = value.to_json();
        }
        json
    }
}

impl Document {
    pub fn parse(json: &[u8]) -> Result<Document> {
        serde_json::from_slice(json).map_err(|why| invalid(format!("this is no write: {why}")))
    }

    pub fn from_sql(update: impl Into<String>) -> Document {
        Document { update: update.into(), ..Document::default() }
    }

    /// Returns the operation, unless its text shows that replicas could execute it differently.
    pub fn compile(self) -> Result<Operation> {
        let first = AlternativeDocument { update: self.update, check: self.check };
        let documents = Vec::from_iter([first].into_iter().chain(self.merge));
        if documents.iter().rev().skip(1).any(|it| it.check.is_none()) {
            return Err(invalid(
                "an update without a check always runs, so the alternatives after it never would: \
                 give it a check",
            ));
        }
        let too_large = || invalid("the write is larger than 1 MiB: split it, or adopt a dump");
        if documents.iter().map(|it| it.update.len()).sum::<usize>() > MAX_TEXT_BYTES {
            return Err(too_large());
        }
        let mut used = BTreeSet::new();
        let alternatives = documents.iter().map(|it| compile_alternative(it, &mut used));
        let alternatives = alternatives.collect::<Result<_>>()?;
        let parameters = parameters_from_json(&self.params)?;
        if let Some(name) = used.iter().find(|name| !parameters.contains_key(**name)) {
            return Err(invalid(format!("the parameter :{name} has no value")));
        }
        if let Some(name) = parameters.keys().find(|name| !used.contains(name.as_str())) {
            return Err(invalid(format!("no statement uses a parameter :{name}")));
        }
        let operation = Operation { alternatives, parameters };
        match crate::encoding::seal(&operation).len() {
            ..=MAX_WRITE_BYTES => Ok(operation),
            _ => Err(too_large()),
        }
    }
}

/// Returns whether a statement of an operation changes the schema.
pub fn changes_schema(statement: &str) -> bool {
    ["CREATE", "DROP", "ALTER"].iter().any(|keyword| has_prefix(statement, keyword))
}

/// Returns whether a text begins with these letters, in any case.
pub fn has_prefix(text: &str, prefix: &str) -> bool {
    text.get(..prefix.len()).is_some_and(|start| start.eq_ignore_ascii_case(prefix))
}

fn compile_alternative<'a>(
    document: &'a AlternativeDocument,
    used: &mut BTreeSet<&'a str>,
) -> Result<Alternative> {
    let mut split = |sql: &'a str| -> Result<Vec<String>> {
        let statements = lexer::statements(sql).map_err(invalid)?;
        statements.iter().try_for_each(|statement| screen(statement, used)).map_err(invalid)?;
        Ok(statements.iter().map(|statement| statement.text.into()).collect())
    };
    let statements = split(&document.update)?;
    let Some(check) = &document.check else {
        return match statements.is_empty() {
            true => Err(invalid("the update has no statement")),
            false => Ok(Alternative { check: None, statements }),
        };
    };
    let Ok([query]) = <[String; 1]>::try_from(split(&check.query)?) else {
        return Err(invalid("the query of a check must be one statement"));
    };
    let rows = check.expect.iter().map(|row| row.iter().map(Value::from_json).collect());
    let check = Check { query, expected: rows.collect::<Result<_>>()? };
    Ok(Alternative { check: Some(check), statements })
}

/// Refuses what the authorizer does not see, or sees too late. Collects the parameters.
pub fn screen<'a>(
    statement: &Statement<'a>,
    used: &mut BTreeSet<&'a str>,
) -> std::result::Result<(), String> {
    let (tokens, is_schema) = (&statement.tokens, changes_schema(statement.text));
    let allowed = "INSERT UPDATE DELETE REPLACE WITH SELECT VALUES CREATE DROP ALTER";
    if !allowed.split(' ').any(|keyword| tokens[0].is(keyword)) {
        return Err(format!(
            "a statement of a write cannot begin with {:.30}. A write is one transaction already, \
             and its statements begin with one of {allowed}",
            tokens[0].text
        ));
    }
    if let Some(module) = features::module(tokens).filter(|it| !features::is_supported(it)) {
        return Err(format!("a virtual table cannot use {module:.30}: only fts5 is replicated"));
    }
    let mut head = tokens.iter().take_while(|it| !it.is("("));
    if lexer::creates(tokens, "TABLE") && head.any(|it| it.is("AS")) {
        return Err("the rows of CREATE TABLE AS would escape the limit of a write: create the \
            table, and fill it with INSERT ... SELECT"
            .into());
    }
    // SQLite does not ask its authorizer about the columns that such a join compares.
    let hides_reads = tokens.iter().any(|it| it.is("USING") || it.is("NATURAL"));
    for (at, token) in tokens.iter().enumerate() {
        let is_name = matches!(token.kind, Kind::Word | Kind::Quoted);
        // SQLite also takes a string for a name.
        let is_reserved = match is_schema || hides_reads {
            true => {
                RESERVED.iter().any(|prefix| has_prefix(token.text, prefix))
                    || token.text.eq_ignore_ascii_case("dbstat")
                    || (is_schema && has_prefix(token.text, "_rowid_"))
            }
            false => is_name && has_prefix(token.text, RESERVED[0]),
        };
        if is_reserved {
            return Err(format!("{:.60} is a reserved name: choose another", token.text));
        }
        // The module of a virtual table has the name of a function.
        let is_module = at > 0 && tokens[at - 1].is("USING");
        if is_name
            && !is_module
            && let Some(why) = is_call(tokens, at).then(|| functions::refusal(token.text))
        {
            why.map_or(Ok(()), Err)?;
        }
        if token.is("RETURNING") {
            return Err("a write returns no rows, because it may be redone with others: leave \
                out RETURNING, and read them"
                .into());
        }
        if token.kind == Kind::Parameter {
            let name = token.text.strip_prefix(':').filter(|name| !name.is_empty());
            used.insert(name.ok_or(format!("write the parameter {} as :name", token.text))?);
        }
    }
    Ok(())
}

/// Returns whether a name is that of a function, and not of a table with its columns.
fn is_call(tokens: &[Token<'_>], at: usize) -> bool {
    let before_table = ["TABLE", "EXISTS", "INTO", "ON", "REFERENCES", "VIEW", "WITH", "."];
    let is_table = at > 0 && before_table.iter().any(|keyword| tokens[at - 1].is(keyword));
    !is_table && tokens.get(at + 1).is_some_and(|next| next.is("("))
}
