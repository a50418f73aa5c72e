//! The meaning of a job's options and properties.

use clap::ValueEnum;
use mapreduce::interface::Policy;
use mapreduce::master::MAX_MAPS;
use mapreduce::streaming::buffer::MAX_CAPACITY;
use mapreduce::streaming::keys::{KeyParts, Partitioner};

use super::formats;
use super::inputs::{Division, Subdirectories};
use super::options::{CACHE_ARCHIVES, CACHE_FILES, DEFAULT_FS, Options, Partitioning, simple_name};
use super::programs::{Programs, variables};
use super::properties::Properties;
use crate::extras::{BuiltInMapper, Container, Extras};
use crate::formats::input::Framing;
use crate::pattern::split_at_commas;
use crate::plan::Plan;
use crate::storage::Location;
use crate::storage::modes::Umask;

/// The maximum length of a job's name in characters.
const MAX_NAME: usize = 200;

/// The maximum length in bytes of the list of inputs that programs get. Linux allows a variable
/// 128 KiB, and every attempt gets a copy.
const MAX_INPUT_LIST: usize = 16 << 10;

/// The comparator that sorts by bytes, as a job without one does.
const PLAIN_COMPARATOR: &str = "org.apache.hadoop.io.Text$Comparator";

const COMPARATORS: [&str; 2] = [
    "org.apache.hadoop.mapreduce.lib.partition.KeyFieldBasedComparator",
    "org.apache.hadoop.mapred.lib.KeyFieldBasedComparator",
];

/// A job, as far as its options decide it.
pub struct Settings {
    /// It still lacks the marker, the shipped files and the ranges.
    pub plan: Plan,
    pub name: String,
    pub policy: Policy,
    pub division: Division,
    pub has_ranges: bool,
    /// What the user should know, such as the settings without an effect.
    pub notices: Vec<String>,
}

impl Settings {
    pub fn new(options: &Options, nonce: u64) -> Result<Settings, String> {
        let mut properties = Properties::new(&options.properties);
        let given = &mut properties;
        let mut plan = plan(options, nonce, given)?;
        let partitioning = partitioning(options, given)?;
        if plan.reduces > 0 {
            plan.partitioner = partitioner(partitioning, given)?;
            sort_offsets(&mut plan, partitioning)?;
        } else if partitioning != Partitioning::Hash {
            given.ignore("--partitioner");
        }
        keep_types(&mut plan, options, given);
        let name = given.text("mapreduce.job.name").unwrap_or(plan.output.name().into());
        let name = String::from_iter(name.chars().take(MAX_NAME));
        let (policy, division) = (policy(given)?, division(given)?);
        options.idle().for_each(|option| given.ignore(option));
        // The options have taken these over.
        for name in [DEFAULT_FS, CACHE_FILES, CACHE_ARCHIVES] {
            given.text(name);
        }
        if options.wants_this_machine() {
            given.text("mapreduce.framework.name");
        }
        let notices = given.check()?;
        let mut implied = vec![
            ("mapreduce.job.name", name.clone()),
            ("mapreduce.job.reduces", plan.reduces.to_string()),
            ("mapreduce.output.fileoutputformat.outputdir", plan.output.url()),
        ];
        let inputs = input_list(options);
        if inputs.len() <= MAX_INPUT_LIST {
            implied.push(("mapreduce.input.fileinputformat.inputdir", inputs));
        }
        plan.environment = properties.into_variables(&implied);
        plan.environment.extend(options.cmdenv.iter().cloned());
        let has_ranges = partitioning == Partitioning::Range;
        Ok(Settings { plan, name, policy, division, has_ranges, notices })
    }
}

/// Returns a plan without a partitioner and an environment.
fn plan(options: &Options, nonce: u64, given: &mut Properties) -> Result<Plan, String> {
    let output = Location::parse(&options.output)?;
    let programs = Programs::new(options, given)?;
    let (output_format, codec) = formats::output(options, programs.omits_values, given)?;
    let extras = Extras {
        input: formats::input(options, programs.built_in_mapper.is_none(), given)?,
        mapper: programs.built_in_mapper,
        reducer: programs.built_in_reducer,
        reducer_reads_keys: programs.reducer_reads_keys,
        output: output_format,
        map_variables: variables("mapreduce.map.env", given)?,
        reduce_variables: variables("mapreduce.reduce.env", given)?,
        ..Extras::default()
    };
    let mebibytes = given.number("mapreduce.task.io.sort.mb", 1..=MAX_CAPACITY >> 20)?;
    let mut umask = given.umask()?;
    if output.is_in_gfs && umask == Some(Umask::USUAL) {
        umask = None;
    }
    Ok(Plan {
        staging: output.parent().join(format_args!("_staging-{nonce:016x}")),
        output,
        mapper: programs.mapper,
        combiner: programs.combiner,
        reducer: programs.reducer,
        reduces: programs.reduces,
        map_fields: programs.map_fields,
        reduce_fields: programs.reduce_fields,
        reduce_separator: programs.reduce_separator,
        output_separator: given.separator("mapreduce.output.textoutputformat.separator"),
        partitioner: Partitioner::Hash,
        order: order(given)?,
        codec,
        memory: mebibytes.unwrap_or(100) << 20,
        // Each run is an open file, and a worker runs several reduces.
        fan_in: given.number("mapreduce.task.io.sort.factor", 2..=1000)?.unwrap_or(100),
        timeout: given.number("mapreduce.task.timeout", 0..=u64::MAX)?.unwrap_or(600_000),
        checks_exit_code: given.switch("stream.non.zero.exit.is.failure", true)?,
        environment: Vec::new(),
        snapshots: None,
        umask,
        files: Vec::new(),
        marker: Default::default(),
        extras,
    })
}

fn input_list(options: &Options) -> String {
    let paths = options.input.iter().flat_map(|list| split_at_commas(list));
    Vec::from_iter(paths.flat_map(Location::parse).map(|path| path.url())).join(",")
}

/// Treats the keys as numbers if they are the offsets of lines, which no mapper has replaced.
fn sort_offsets(plan: &mut Plan, partitioning: Partitioning) -> Result<(), String> {
    let framing = &plan.extras.input.framing;
    if plan.extras.mapper != Some(BuiltInMapper::Identity) {
        return Ok(());
    }
    if framing.has_offsets() {
        plan.order.get_or_insert(KeyParts::parse("-n", b"\t")?);
        if partitioning == Partitioning::Hash {
            plan.partitioner = Partitioner::NumberHash;
        }
    } else if framing.has_typed_keys() && plan.reducer.is_none() {
        return Err("the keys of this input would be sorted as text: add --mapper cat".into());
    }
    Ok(())
}

/// Lets the records of a job that only copies them keep their types, as in Hadoop.
fn keep_types(plan: &mut Plan, options: &Options, given: &Properties) {
    let Extras { input, output, mapper, reducer, .. } = &mut plan.extras;
    let has_program = plan.combiner.is_some() || plan.reducer.is_some();
    if *mapper != Some(BuiltInMapper::Identity) || reducer.is_some() || has_program {
        return;
    }
    let may_be_text = input.framing == Framing::Detected;
    let class = options.inputformat.as_deref().map(simple_name);
    if may_be_text || class == Some("SequenceFileInputFormat") {
        input.framing = Framing::Objects { may_be_text };
    }
    // That property can only name `Text`.
    if (may_be_text || input.framing.has_offsets())
        && given.peek("mapreduce.job.output.key.class").is_none()
        && let Container::Sequence(packing) = output.container
    {
        output.container = Container::NumberedSequence(packing);
    }
}

fn key_parts(given: &mut Properties, options: &str) -> Result<KeyParts, String> {
    KeyParts::parse(options, &given.separator("mapreduce.map.output.key.field.separator"))
}

fn partitioning(options: &Options, given: &mut Properties) -> Result<Partitioning, String> {
    match (options.partitioner, given.text("mapred.partitioner.class")) {
        (Some(choice), _) => Ok(choice),
        (None, Some(class)) => Partitioning::from_str(class.trim(), false)
            .map_err(|_| format!("the partitioner {class} is not supported")),
        (None, None) => Ok(Partitioning::Hash),
    }
}

fn partitioner(choice: Partitioning, given: &mut Properties) -> Result<Partitioner, String> {
    const OPTIONS: &str = "mapreduce.partition.keypartitioner.options";
    if choice != Partitioning::Fields {
        return Ok(Partitioner::Hash);
    }
    let options = match given.number("num.key.fields.for.partition", 0..=u32::MAX)? {
        Some(0) => String::new(),
        Some(count) => format!("-k1,{count}"),
        None => given.text(OPTIONS).unwrap_or_default(),
    };
    if options.is_empty() {
        return Ok(Partitioner::StringHash);
    }
    key_parts(given, &options).map(Partitioner::Parts).map_err(|why| format!("{OPTIONS}: {why}"))
}

fn order(given: &mut Properties) -> Result<Option<KeyParts>, String> {
    const CLASS: &str = "mapreduce.job.output.key.comparator.class";
    const OPTIONS: &str = "mapreduce.partition.keycomparator.options";
    match given.text(CLASS).as_deref().map(str::trim) {
        None | Some(PLAIN_COMPARATOR) => Ok(None),
        Some(class) if COMPARATORS.contains(&class) => {
            let options = given.text(OPTIONS).unwrap_or_default();
            key_parts(given, &options).map(Some).map_err(|why| format!("{OPTIONS}: {why}"))
        }
        _ => Err(format!("another order of keys needs -D {CLASS}={}", COMPARATORS[0])),
    }
}

fn policy(given: &mut Properties) -> Result<Policy, String> {
    let mut policy = Policy::default();
    let names = [
        ("mapreduce.map.maxattempts", "mapreduce.map.speculative"),
        ("mapreduce.reduce.maxattempts", "mapreduce.reduce.speculative"),
    ];
    for (side, (attempts, backups)) in names.into_iter().enumerate() {
        let most = &mut policy.max_failures[side];
        *most = given.number(attempts, 1..=100)?.unwrap_or(*most);
        if !given.switch(backups, true)? {
            policy.backup_after[side] = None;
        }
    }
    Ok(policy)
}

fn division(given: &mut Properties) -> Result<Division, String> {
    const RECURSIVE: &str = "mapreduce.input.fileinputformat.input.dir.recursive";
    const SKIPS: &str = "mapreduce.input.fileinputformat.input.dir.nonrecursive.ignore.subdirs";
    let subdirectories = match (given.switch(RECURSIVE, false)?, given.switch(SKIPS, false)?) {
        (true, _) => Subdirectories::Read,
        (false, true) => Subdirectories::Skipped,
        (false, false) => Subdirectories::Refused,
    };
    Ok(Division {
        subdirectories,
        maps: given.number("mapreduce.job.maps", 1..=MAX_MAPS as u64)?,
        min_size: given.number("mapreduce.input.fileinputformat.split.minsize", 0..=u64::MAX)?,
        max_size: given.number("mapreduce.input.fileinputformat.split.maxsize", 1..=u64::MAX)?,
    })
}
