//! The options and properties that choose a job's mapper, combiner and reducer.

use mapreduce::master::MAX_REDUCES;
use mapreduce::streaming::lines::Fields;
use mapreduce::streaming::selection::Selection;
use mapreduce::streaming::words::split_command;

use super::formats::has_only_keys;
use super::options::{HADOOP_PACKAGE, Options, simple_name};
use super::properties::Properties;
use crate::extras::{BuiltInMapper, BuiltInReducer};
use crate::formats::writable::NULL_TEXT;

/// The names of the class that selects fields, in Hadoop's old and new interface.
const SELECTORS: [&str; 3] =
    ["FieldSelectionMapReduce", "FieldSelectionMapper", "FieldSelectionReducer"];

/// What the tasks of a job run, and how they talk to it. The fields are those of a plan.
pub struct Programs {
    pub mapper: Vec<String>,
    pub built_in_mapper: Option<BuiltInMapper>,
    pub combiner: Option<Vec<String>>,
    pub reducer: Option<Vec<String>>,
    pub built_in_reducer: Option<BuiltInReducer>,
    pub reduces: u32,
    pub map_fields: Fields,
    pub reduce_fields: Fields,
    pub reduce_separator: Vec<u8>,
    pub reducer_reads_keys: bool,
    pub omits_values: bool,
}

/// The value of `--mapper`, `--combiner` or `--reducer`.
enum Choice {
    Identity,
    Aggregate,
    Selector,
    Program(Vec<String>),
}

impl Programs {
    pub fn new(options: &Options, given: &mut Properties) -> Result<Programs, String> {
        const MAP_FIELDS: &str = "mapreduce.fieldsel.map.output.key.value.fields.spec";
        const REDUCE_FIELDS: &str = "mapreduce.fieldsel.reduce.output.key.value.fields.spec";
        let reduces = reduces(options, given)?;
        let (mapper, built_in_mapper) = match Choice::new("mapper", &options.mapper)? {
            Choice::Identity => (Vec::new(), Some(BuiltInMapper::Identity)),
            Choice::Selector => {
                (Vec::new(), Some(BuiltInMapper::Select(selection(MAP_FIELDS, given)?)))
            }
            Choice::Program(words) => (words, None),
            Choice::Aggregate => return Err("aggregate is a reducer, and no mapper".into()),
        };
        let (reducer, built_in_reducer) = match Choice::new("reducer", &options.reducer)? {
            _ if reduces == 0 => (None, None),
            Choice::Identity => (None, None),
            Choice::Aggregate => (None, Some(BuiltInReducer::Aggregate)),
            Choice::Selector => {
                (None, Some(BuiltInReducer::Select(selection(REDUCE_FIELDS, given)?)))
            }
            Choice::Program(words) => (Some(words), None),
        };
        let combiner = match Choice::new("combiner", &options.combiner)? {
            Choice::Identity => None,
            _ if reduces == 0 || built_in_reducer == Some(BuiltInReducer::Aggregate) => {
                given.ignore("--combiner");
                None
            }
            Choice::Program(words) => Some(words),
            _ => return Err("--combiner takes a program".into()),
        };
        let map_prints_keys =
            has_only_keys("stream.map.output", options, given)? && !mapper.is_empty();
        let reduce_prints_keys = has_only_keys("stream.reduce.output", options, given)?;
        let mut reduce_separator = given.separator("stream.reduce.input.field.separator");
        if map_prints_keys {
            reduce_separator.extend(NULL_TEXT);
        }
        let omits_values = match reducer {
            Some(_) => reduce_prints_keys,
            None => map_prints_keys && built_in_reducer.is_none(),
        };
        let map_names = ["stream.map.output.field.separator", "stream.num.map.output.key.fields"];
        let reduce_names =
            ["stream.reduce.output.field.separator", "stream.num.reduce.output.key.fields"];
        Ok(Programs {
            mapper,
            built_in_mapper,
            combiner,
            reducer,
            built_in_reducer,
            reduces,
            map_fields: fields(map_names, map_prints_keys, given)?,
            reduce_fields: fields(reduce_names, reduce_prints_keys, given)?,
            reduce_separator,
            reducer_reads_keys: has_only_keys("stream.reduce.input", options, given)?,
            omits_values,
        })
    }
}

impl Choice {
    fn new(role: &str, text: &Option<String>) -> Result<Choice, String> {
        let Some(text) = text else { return Ok(Choice::Identity) };
        let words = split_command(text);
        match words.first() {
            None => Err(format!("--{role} needs a command")),
            _ if text == "NONE" && role == "reducer" => Ok(Choice::Identity),
            _ if text.eq_ignore_ascii_case("aggregate") => Ok(Choice::Aggregate),
            Some(class) if class.starts_with(HADOOP_PACKAGE) => match simple_name(class) {
                "IdentityMapper" | "IdentityReducer" => Ok(Choice::Identity),
                "ValueAggregatorReducer" => Ok(Choice::Aggregate),
                // As a reducer, it would keep the function in each key.
                "ValueAggregatorCombiner" if role == "combiner" => Ok(Choice::Aggregate),
                name if SELECTORS.contains(&name) => Ok(Choice::Selector),
                _ => Err(format!("--{role} {class} is a Java class: name a program instead")),
            },
            Some(_) => Ok(Choice::Program(words)),
        }
    }
}

/// Returns the variables that `mapreduce.map.env` or `mapreduce.reduce.env` sets.
pub fn variables(
    property: &'static str,
    given: &mut Properties,
) -> Result<Vec<(String, String)>, String> {
    let for_both = given.text("mapred.child.env");
    let lists = [given.text("mapreduce.admin.user.env"), given.text(property).or(for_both)];
    let mut variables = Vec::new();
    for list in lists.iter().flatten() {
        for assignment in list.split(',').map(str::trim).filter(|it| !it.is_empty()) {
            let Some((name, value)) = assignment.split_once('=') else {
                return Err(format!(
                    "{assignment:?} is not NAME=VALUE. For a value with a comma, set \
                     {property}.NAME"
                ));
            };
            variables.push((name.into(), value.trim_matches('"').into()));
        }
    }
    variables.extend(given.with_prefix(&format!("{property}.")));
    Ok(variables)
}

fn reduces(options: &Options, given: &mut Properties) -> Result<u32, String> {
    let property = given.number("mapreduce.job.reduces", 0..=MAX_REDUCES)?;
    let count = options.num_reduce_tasks.or(property);
    if options.reducer.as_deref() != Some("NONE") {
        return Ok(count.unwrap_or(1));
    }
    if count.is_some_and(|count| count > 0) {
        given.ignore("the number of reduces");
    }
    Ok(0)
}

fn fields(
    [separator, count]: [&'static str; 2],
    is_all_key: bool,
    given: &mut Properties,
) -> Result<Fields, String> {
    let count = given.number(count, 1..=u32::MAX)?.unwrap_or(1);
    // A line with too few separators is all key.
    let key_fields = if is_all_key { u32::MAX } else { count };
    Ok(Fields { separator: given.separator(separator), key_fields })
}

fn selection(property: &'static str, given: &mut Properties) -> Result<Selection, String> {
    const SEPARATOR: &str = "mapreduce.fieldsel.data.field.separator";
    let separator = given.separator(SEPARATOR);
    if String::from_utf8_lossy(&separator).chars().count() > 1 {
        return Err(format!("{SEPARATOR} is one character"));
    }
    let specification = given.text(property).unwrap_or("0-:".into());
    Selection::parse(specification.trim(), &separator).map_err(|why| format!("{property}: {why}"))
}
