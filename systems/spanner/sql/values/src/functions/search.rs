//! The functions and operators of text search and of the extension `pg_trgm`.
//!
//! The binder checks that the extension is installed.

use std::collections::HashSet;

use super::{Registry, Scalar};
use crate::json::raw::Raw;
use crate::search::headline::{Options, headline};
use crate::search::query::{MAX_DISTANCE, Operator, Query, value_of};
use crate::search::rank::{Ranking, weights};
use crate::search::vector::{Vector, WEIGHTS, lexemes, weight_of};
use crate::search::{Configuration, Similarity, input, matching, trigrams};
use crate::{Columns, Environment, Record, Result, Type, Value, error, fail};

static LEXEME_COLUMNS: Columns = Columns::new(&[
    ("lexeme", Type::Text),
    ("positions", Type::Array(&Type::Int2)),
    ("weights", Type::Array(&Type::Text)),
]);

pub(super) fn add(all: &mut Registry) {
    add_conversions(all);
    add_vectors(all);
    add_queries(all);
    add_trigrams(all);
}

/// Adds a function whose first argument is a configuration, or else the session's.
fn add_configured(all: &mut Registry, name: &'static str, signatures: &[&str], body: Scalar) {
    for signature in signatures {
        all.add(name, &format!("regconfig {signature}, {signature} stable"), body);
    }
}

/// Returns the configuration of such a function, and its other arguments.
fn configured<'a>(
    a: &'a [Value],
    environment: &Environment,
) -> Result<(Configuration, &'a [Value])> {
    match a {
        [Value::Int(oid), rest @ ..] => Ok((Configuration::with_oid(*oid)?, rest)),
        _ => Ok((environment.styles.search.configuration, a)),
    }
}

fn add_conversions(all: &mut Registry) {
    const QUERY: &[&str] = &["text: tsquery"];
    all.add("get_current_ts_config", ": regconfig stable", |_, e| {
        Ok((e.styles.search.configuration as i64).into())
    });
    add_configured(all, "to_tsvector", &["text: tsvector"], to_vector);
    add_configured(all, "to_tsvector", &["json: tsvector", "jsonb: tsvector"], |a, e| {
        let (configuration, a) = configured(a, e)?;
        let mut strings = Vec::new();
        add_strings(Raw::read(&Type::Json.output(&a[0], e))?, &mut strings)?;
        Vector::of_texts(configuration, strings.iter().map(Value::text), 1)?.into_value()
    });
    all.add("to_tsvector/columns", "regconfig _text: tsvector", |a, e| {
        let (configuration, a) = configured(a, e)?;
        Vector::of_texts(configuration, a[0].elements().iter().map(Value::text), 0)?.into_value()
    });
    add_configured(all, "to_tsquery", QUERY, |a, e| {
        let (configuration, a) = configured(a, e)?;
        value_of(input::query(Some(configuration), a[0].text())?)
    });
    add_configured(all, "plainto_tsquery", QUERY, |a, e| plain_query(a, e, Operator::And));
    add_configured(all, "phraseto_tsquery", QUERY, |a, e| plain_query(a, e, Operator::Phrase(1)));
    add_configured(all, "websearch_to_tsquery", QUERY, |a, e| {
        let (configuration, a) = configured(a, e)?;
        value_of(input::web_query(configuration, a[0].text())?)
    });
    add_configured(
        all,
        "ts_headline",
        &["text tsquery: text", "text tsquery text: text"],
        |a, e| {
            let (configuration, a) = configured(a, e)?;
            let options = Options::parse(a.get(2).map_or("", Value::text))?;
            Ok(headline(configuration, a[0].text(), Query::of(&a[1]).as_ref(), &options)?.into())
        },
    );
}

fn add_vectors(all: &mut Registry) {
    all.add("length", "tsvector: int4", |a, _| Ok(lexemes(&a[0]).len().into()));
    all.add("|| tsvector_concat", "tsvector tsvector: tsvector", |a, _| {
        edit(&a[0], |vector| vector.append(Vector::of(&a[1])))
    });
    all.add("strip", "tsvector: tsvector", |a, _| {
        edit(&a[0], |vector| vector.0.values_mut().for_each(Vec::clear))
    });
    all.add("setweight", "tsvector char: tsvector, tsvector char _text: tsvector", |a, _| {
        let weight = weight(&a[1])?;
        let chosen = a.get(2).map(words);
        edit(&a[0], |vector| {
            for (word, positions) in &mut vector.0 {
                if chosen.as_ref().is_none_or(|it| it.contains(&**word)) {
                    positions.iter_mut().for_each(|it| it.weight = weight);
                }
            }
        })
    });
    all.add("ts_delete", "tsvector text: tsvector, tsvector _text: tsvector", |a, _| {
        let chosen = words(&a[1]);
        edit(&a[0], |it| it.0.retain(|word, _| word != a[1].text() && !chosen.contains(&**word)))
    });
    all.add("ts_filter", "tsvector _char: tsvector", |a, _| {
        let kept = a[1].elements().iter().map(weight).collect::<Result<HashSet<_>>>()?;
        edit(&a[0], |vector| {
            vector.0.values_mut().for_each(|all| all.retain(|it| kept.contains(&it.weight)));
            vector.0.retain(|_, positions| !positions.is_empty());
        })
    });
    all.add("tsvector_to_array", "tsvector: _text", |a, _| {
        Ok(Vec::from_iter(lexemes(&a[0]).iter().map(|it| Value::from(it.word))).into())
    });
    all.add("array_to_tsvector", "_text: tsvector", |a, _| {
        if a[0].elements().contains(&Value::Null) {
            fail!(NULL_NOT_ALLOWED, "lexeme array may not contain nulls");
        } else if words(&a[0]).contains("") {
            return Err(crate::Error::new("2200F", "lexeme array may not contain empty strings"));
        }
        Vector(words(&a[0]).into_iter().map(|it| (it.into(), Vec::new())).collect()).into_value()
    });
    all.add_set("unnest", "tsvector: record", |a, _| {
        let shape = LEXEME_COLUMNS.shape();
        Ok(Box::new(Vector::of(&a[0]).0.into_iter().map(move |(word, all)| {
            let places = all.iter().map(|it| i64::from(it.place).into());
            let letters = all.iter().map(|it| WEIGHTS[usize::from(it.weight)].to_string().into());
            let array =
                |items: Vec<Value>| if items.is_empty() { Value::Null } else { items.into() };
            Record::value(
                &shape,
                vec![word.into(), array(places.collect()), array(letters.collect())],
            )
        })))
    });
    let unnest = all.0.get_mut("unnest").and_then(|it| it.last_mut());
    unnest.expect("It was just added.").result = Type::Composite(&LEXEME_COLUMNS);
}

fn add_queries(all: &mut Registry) {
    const PAIR: &str = "tsquery tsquery: tsquery";
    const RANK: &str = "tsvector tsquery: float4, tsvector tsquery int4: float4, \
        _float4 tsvector tsquery: float4, _float4 tsvector tsquery int4: float4";
    all.add("@@ @@@ ts_match_vq", "tsvector tsquery: bool", |a, _| matches(&a[0], &a[1]));
    all.add("@@ @@@ ts_match_qv", "tsquery tsvector: bool", |a, _| matches(&a[1], &a[0]));
    all.add("@@", "text tsquery: bool stable", |a, e| matches(&to_vector(&a[..1], e)?, &a[1]));
    all.add("@@", "text text: bool stable", |a, e| {
        matches(&to_vector(&a[..1], e)?, &plain_query(&a[1..], e, Operator::And)?)
    });
    all.add("&& tsquery_and", PAIR, |a, _| join(a, Operator::And));
    all.add("|| tsquery_or", PAIR, |a, _| join(a, Operator::Or));
    all.add("<-> tsquery_phrase", PAIR, |a, _| join(a, Operator::Phrase(1)));
    all.add("tsquery_phrase", "tsquery tsquery int4: tsquery", |a, _| {
        match a[2].int().try_into() {
            Ok(distance @ 0..=MAX_DISTANCE) => join(a, Operator::Phrase(distance)),
            _ => fail!(
                INVALID_PARAMETER,
                "the distance in a phrase must be from 0 to {MAX_DISTANCE}"
            ),
        }
    });
    all.add("!! tsquery_not", "tsquery: tsquery", |a, _| {
        value_of(Query::of(&a[0]).map(|it| Query::Not(it.into())))
    });
    all.add("numnode", "tsquery: int4", |a, _| {
        Ok(Query::of(&a[0]).map_or(0, |it| it.nodes().len()).into())
    });
    all.add("ts_rank", RANK, |a, _| rank(a, |it| it.by_frequency()));
    all.add("ts_rank_cd", RANK, |a, _| rank(a, |it| it.by_density()));
}

fn add_trigrams(all: &mut Registry) {
    use Similarity::{StrictWord, Whole, Word};
    const NUMBER: &str = "text text: float4";
    const TEST: &str = "text text: bool stable";
    fn measure(how: Similarity, text: &Value, other: &Value) -> Result<f64> {
        trigrams::similarity(how, text.text(), other.text()).map(f64::from)
    }
    fn passes(how: Similarity, text: &Value, other: &Value, e: &Environment) -> Result<Value> {
        Ok((measure(how, text, other)? >= e.styles.search.threshold(how)).into())
    }
    all.add("show_trgm", "text: _text", |a, _| {
        let all = trigrams::of_text(a[0].text());
        Ok(Vec::from_iter(all.iter().map(|it| Value::from(trigrams::show(it)))).into())
    });
    all.add("show_limit", ": float4 stable", |_, e| Ok(e.styles.search.threshold(Whole).into()));
    all.add("similarity", NUMBER, |a, _| Ok(measure(Whole, &a[0], &a[1])?.into()));
    all.add("word_similarity", NUMBER, |a, _| Ok(measure(Word, &a[0], &a[1])?.into()));
    all.add("strict_word_similarity", NUMBER, |a, _| Ok(measure(StrictWord, &a[0], &a[1])?.into()));
    all.add("<->", NUMBER, |a, _| Ok((1.0 - measure(Whole, &a[0], &a[1])?).into()));
    all.add("<<->", NUMBER, |a, _| Ok((1.0 - measure(Word, &a[0], &a[1])?).into()));
    all.add("<->>", NUMBER, |a, _| Ok((1.0 - measure(Word, &a[1], &a[0])?).into()));
    all.add("<<<->", NUMBER, |a, _| Ok((1.0 - measure(StrictWord, &a[0], &a[1])?).into()));
    all.add("<->>>", NUMBER, |a, _| Ok((1.0 - measure(StrictWord, &a[1], &a[0])?).into()));
    all.add("%", TEST, |a, e| passes(Whole, &a[0], &a[1], e));
    all.add("<%", TEST, |a, e| passes(Word, &a[0], &a[1], e));
    all.add("%>", TEST, |a, e| passes(Word, &a[1], &a[0], e));
    all.add("<<%", TEST, |a, e| passes(StrictWord, &a[0], &a[1], e));
    all.add("%>>", TEST, |a, e| passes(StrictWord, &a[1], &a[0], e));
}

fn to_vector(arguments: &[Value], environment: &Environment) -> Result<Value> {
    let (configuration, rest) = configured(arguments, environment)?;
    Vector::of_texts(configuration, [rest[0].text()], 0)?.into_value()
}

fn plain_query(arguments: &[Value], environment: &Environment, how: Operator) -> Result<Value> {
    let (configuration, rest) = configured(arguments, environment)?;
    value_of(input::plain_query(configuration, rest[0].text(), how)?)
}

/// Adds the strings of a document that are no keys.
fn add_strings(document: Raw, strings: &mut Vec<Value>) -> Result<()> {
    let parts = match document.kind() {
        "string" => return document.to_text().map(|it| strings.push(it)),
        "array" => document.elements()?,
        "object" => document.members()?.into_iter().map(|(_, value)| value).collect(),
        _ => Vec::new(),
    };
    parts.into_iter().try_for_each(|part| add_strings(part, strings))
}

fn edit(value: &Value, change: impl FnOnce(&mut Vector)) -> Result<Value> {
    let mut vector = Vector::of(value);
    change(&mut vector);
    vector.into_value()
}

fn words(array: &Value) -> HashSet<&str> {
    array.elements().iter().map(Value::text).collect()
}

fn weight(letter: &Value) -> Result<u8> {
    let found = letter.text().chars().next().and_then(weight_of);
    found.ok_or_else(|| error!(INVALID_PARAMETER, "unrecognized weight: \"{}\"", letter.text()))
}

fn matches(vector: &Value, query: &Value) -> Result<Value> {
    let Some(query) = Query::of(query) else { return Ok(false.into()) };
    matching::matches(&lexemes(vector), &query).map(Value::from)
}

fn join(operands: &[Value], operator: Operator) -> Result<Value> {
    value_of(match (Query::of(&operands[0]), Query::of(&operands[1])) {
        (Some(left), Some(right)) => Some(Query::Pair(operator, [left, right].into())),
        (left, right) => left.or(right),
    })
}

fn rank(mut arguments: &[Value], measure: fn(&Ranking) -> Result<f64>) -> Result<Value> {
    let has_weights = matches!(arguments[0], Value::Array(_));
    let weights = weights(if has_weights { arguments.split_off_first() } else { None })?;
    let lexemes = &lexemes(&arguments[0]);
    let normalization = arguments.get(2).map_or(0, Value::int);
    match &Query::of(&arguments[1]) {
        Some(query) if !lexemes.is_empty() => {
            let rank = measure(&Ranking { lexemes, query, weights, normalization })?;
            Ok(f64::from(rank as f32).into())
        }
        _ => Ok(0.0.into()),
    }
}
