//! The settings of a job that a plan of format 1 lacks.

use mapreduce::streaming::selection::Selection;
use serde::{Deserialize, Serialize};

use crate::formats::archive::Archive;
use crate::formats::input::InputFormat;
use crate::formats::sequence::Packing;

/// The settings. With their defaults, a job means what it means in format 1.
#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Extras {
    pub input: InputFormat,
    /// A place in the encoding that has no meaning.
    pub retired: bool,
    /// The built-in mapper that replaces a program.
    pub mapper: Option<BuiltInMapper>,
    /// The built-in reducer that replaces a program.
    pub reducer: Option<BuiltInReducer>,
    /// Whether the reducer and the combiner read keys without values.
    pub reducer_reads_keys: bool,
    pub output: OutputFormat,
    /// The shipped files that are unpacked, by their indexes.
    pub archives: Vec<(usize, Archive)>,
    /// Variables for maps and for reduces, in whose values the worker expands `$NAME`.
    pub map_variables: Vec<(String, String)>,
    pub reduce_variables: Vec<(String, String)>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum BuiltInMapper {
    Identity,
    Select(Selection),
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum BuiltInReducer {
    /// Hadoop's `aggregate`, which is also the combiner.
    Aggregate,
    Select(Selection),
}

/// How the output is written.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct OutputFormat {
    pub container: Container,
    /// Whether records have only keys, so that no separator is written.
    pub omits_values: bool,
    /// Whether a task without records has no part.
    pub is_lazy: bool,
    /// Whether the clean-up removes the marker of success from the output.
    pub removes_marker: bool,
    /// The number of replicas of a part in GFS, if it is not the default there.
    pub replication: Option<u8>,
}

/// The kind of file that a part is.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Container {
    #[default]
    Text,
    Sequence(Packing),
    /// Records are counted, and dropped.
    Nothing,
    /// In format 3: a sequence file whose keys are the offsets of lines, as `LongWritable`.
    NumberedSequence(Packing),
}
