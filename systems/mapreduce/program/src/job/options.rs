//! The options of a job, in Synod's spelling and in that of Hadoop streaming.

use std::ffi::OsString;
use std::path::PathBuf;
use std::{fs, io};

use clap::{Args, Command, ValueEnum};

use super::configuration::{self, Configuration};
use super::properties::Properties;
use crate::pattern::split_at_commas;
use crate::storage::{DefaultFs, Storage};

/// The start of the names of Hadoop's classes.
pub const HADOOP_PACKAGE: &str = "org.apache.hadoop.";

/// The property that says where paths without a scheme are.
pub const DEFAULT_FS: &str = "fs.defaultFS";

/// The properties that ship files and archives of the default file system.
pub const CACHE_FILES: &str = "mapreduce.job.cache.files";
pub const CACHE_ARCHIVES: &str = "mapreduce.job.cache.archives";

/// The options of a job.
#[derive(Args, Clone)]
pub struct Options {
    /// Files, directories or patterns, local or as gfs:///PATH. Names that begin with _ or . are
    /// skipped, and .gz, .bz2, .zst, .snappy, .lz4 and .deflate are decompressed
    #[arg(long, required = true, num_args = 1.., value_name = "PATH")]
    pub input: Vec<String>,
    /// The directory for the parts of the result. It must not exist, and appears only on success
    #[arg(long, value_name = "DIRECTORY")]
    pub output: String,
    /// The program that reads input lines, and prints lines with a key, a tab and a value. No shell
    /// reads the command: for a pipeline, write "sh -c 'a | b'" [default: the identity, which
    /// passes each record on with its key]
    #[arg(long, value_name = "COMMAND")]
    pub mapper: Option<String>,
    /// The program that reads such lines, sorted by key. With NONE, each mapper's lines are the
    /// output, unsorted. `aggregate` folds the values of keys such as LongValueSum:NAME [default:
    /// the identity, so the sorted lines are the output]
    #[arg(long, value_name = "COMMAND")]
    pub reducer: Option<String>,
    /// A program like the reducer that shrinks the output of each mapper before the shuffle
    #[arg(long, value_name = "COMMAND")]
    pub combiner: Option<String>,
    /// The number of reducers, and so of parts [default: 1]
    #[arg(long, visible_alias = "numReduceTasks", value_name = "COUNT")]
    pub num_reduce_tasks: Option<u32>,
    /// How keys are assigned to reducers. Hadoop's class names also work [default: hash]
    #[arg(long, value_enum, value_name = "NAME")]
    pub partitioner: Option<Partitioning>,
    /// A property of the job. Programs get it as a variable, with _ for each dot
    #[arg(short = 'D', long = "define", alias = "jobconf", value_name = "NAME=VALUE",
        value_parser = assignment)]
    pub properties: Vec<(String, String)>,
    /// A file of properties in Hadoop's XML. -D overrides them
    #[arg(long, alias = "additionalconfspec", value_name = "FILE")]
    conf: Vec<PathBuf>,
    /// Files or directories that programs find in their working directory. FILE#NAME renames one
    #[arg(long, value_name = "FILE,...", value_delimiter = ',')]
    pub files: Vec<String>,
    /// The same, with each file as an argument
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub file: Vec<String>,
    /// Archives that programs find unpacked: .zip, .jar, .tar, .tar.gz or .tgz. FILE#NAME names the
    /// directory
    #[arg(long, value_name = "FILE,...", value_delimiter = ',')]
    pub archives: Vec<String>,
    /// A variable for the programs
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    pub cmdenv: Vec<(String, String)>,
    /// TextInputFormat, KeyValueTextInputFormat, NLineInputFormat, CombineTextInputFormat,
    /// SequenceFileAsTextInputFormat, SequenceFileInputFormat or AutoInputFormat
    #[arg(long, value_name = "CLASS")]
    pub inputformat: Option<String>,
    /// Records between two tags: StreamXmlRecordReader,begin=TEXT,end=TEXT
    #[arg(long, value_name = "READER")]
    pub inputreader: Option<String>,
    /// TextOutputFormat, SequenceFileOutputFormat or NullOutputFormat
    #[arg(long, value_name = "CLASS")]
    pub outputformat: Option<String>,
    /// Leave out the parts without records
    #[arg(long, visible_alias = "lazyOutput")]
    pub lazy_output: bool,
    /// What programs read and print: text, or keyonlytext
    #[arg(long, value_name = "NAME")]
    pub io: Option<String>,
    /// Where paths without a scheme are: file:///, or hdfs://NAME for GFS
    #[arg(long, alias = "dfs", value_name = "URI")]
    fs: Option<String>,
    #[arg(long, hide = true)]
    jt: Option<String>,
    #[arg(long = "cacheFile", hide = true, num_args = 1.., value_delimiter = ',')]
    pub cache_files: Vec<String>,
    #[arg(long = "cacheArchive", hide = true, num_args = 1.., value_delimiter = ',')]
    pub cache_archives: Vec<String>,
    #[arg(long, hide = true)]
    libjars: Vec<String>,
    #[arg(long, hide = true)]
    mapdebug: Option<String>,
    #[arg(long, hide = true)]
    reducedebug: Option<String>,
    #[arg(long, hide = true)]
    debug: bool,
}

/// The value of `--partitioner`.
#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Partitioning {
    /// By the hash of the key
    #[value(alias = "org.apache.hadoop.mapred.lib.HashPartitioner")]
    Hash,
    /// By the hash of the fields in mapreduce.partition.keypartitioner.options
    #[value(alias = "org.apache.hadoop.mapred.lib.KeyFieldBasedPartitioner")]
    Fields,
    /// By ranges, so that the parts are sorted as a whole. This command first runs the mapper on
    /// samples of the input
    #[value(alias = "org.apache.hadoop.mapred.lib.TotalOrderPartitioner")]
    Range,
}

impl Options {
    /// Parses the options of a job alone.
    pub fn parse(words: &[&str]) -> Result<Options, String> {
        let command = Options::augment_args(Command::new("run").no_binary_name(true));
        let words = respell(&command, words.iter().map(OsString::from));
        let matches = command.try_get_matches_from(words).map_err(|error| error.to_string())?;
        clap::FromArgMatches::from_arg_matches(&matches).map_err(|error| error.to_string())
    }

    /// Reads the files of `--conf`, expands references between properties, and brings settings
    /// that have two spellings into one.
    pub fn load(&mut self) -> Result<(), String> {
        let mut files = Configuration::default();
        for file in &self.conf {
            let bytes = fs::read(file).map_err(|error| error.to_string());
            let read = bytes.and_then(|bytes| files.read(&bytes));
            read.map_err(|why| format!("{}: {why}", file.display()))?;
        }
        let mut properties = files.properties;
        properties.extend(self.fs.take().map(|uri| (DEFAULT_FS.into(), uri)));
        self.properties.splice(..0, properties);
        self.properties = configuration::expand(&self.properties)?;
        let list = |name| {
            let text = self.property(name).unwrap_or_default();
            Vec::from_iter(text.split(',').filter(|it| !it.is_empty()).map(String::from))
        };
        let [files, archives, local_files, local_archives] =
            [CACHE_FILES, CACHE_ARCHIVES, "tmpfiles", "tmparchives"].map(list);
        self.cache_files.extend(files);
        self.cache_archives.extend(archives);
        self.files.extend(local_files);
        self.archives.extend(local_archives);
        Ok(())
    }

    pub fn property(&self, name: &'static str) -> Option<String> {
        Properties::new(&self.properties).text(name)
    }

    /// Returns whether the job asks for Hadoop's local runner.
    pub fn wants_this_machine(&self) -> bool {
        let framework = self.property("mapreduce.framework.name");
        [&self.jt, &framework].iter().any(|it| it.as_deref() == Some("local"))
    }

    /// Returns the given options that change nothing. No jar matters, because no Java runs.
    pub fn idle(&self) -> impl Iterator<Item = &'static str> {
        let all = [
            ("-jt", self.jt.as_ref().is_some_and(|it| it != "local")),
            ("-libjars", !self.libjars.is_empty()),
            ("-mapdebug", self.mapdebug.is_some()),
            ("-reducedebug", self.reducedebug.is_some()),
            ("-debug", self.debug),
        ];
        all.into_iter().filter(|(_, is_given)| *is_given).map(|(name, _)| name)
    }

    /// Returns all paths and patterns.
    pub fn paths(&self) -> impl Iterator<Item = &str> {
        let shipped =
            [&self.files, &self.file, &self.archives, &self.cache_files, &self.cache_archives];
        let others = shipped.into_iter().flatten().chain([&self.output]).map(String::as_str);
        self.input.iter().flat_map(|list| split_at_commas(list)).chain(others)
    }

    /// Gives each path in GFS the form `gfs:///PATH`.
    pub fn qualify(&mut self, default_fs: &DefaultFs, storage: &Storage) -> io::Result<()> {
        for list in &mut self.input {
            if split_at_commas(list).any(|path| default_fs.is_in_gfs(path)) {
                let paths = split_at_commas(list).map(|path| default_fs.qualify(path, storage));
                *list = paths.collect::<io::Result<Vec<_>>>()?.join(",");
            }
        }
        let cached = self.cache_files.iter_mut().chain(&mut self.cache_archives);
        for path in cached.chain([&mut self.output]) {
            *path = default_fs.qualify(path, storage)?;
        }
        // These are local unless they have a scheme, whatever the default is.
        for path in self.files.iter_mut().chain(&mut self.file).chain(&mut self.archives) {
            if DefaultFs::default().is_in_gfs(path) {
                *path = default_fs.qualify(path, storage)?;
            }
        }
        Ok(())
    }
}

/// Returns the name of a class without its package, if that is one of Hadoop's.
pub fn simple_name(class: &str) -> &str {
    let class = class.trim();
    class.strip_prefix(HADOOP_PACKAGE).and_then(|it| it.rsplit('.').next()).unwrap_or(class)
}

/// Gives each long option of a command that has one hyphen a second one.
pub fn respell(command: &Command, words: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let names = command
        .get_arguments()
        .flat_map(|it| it.get_long().into_iter().chain(it.get_all_aliases().unwrap_or_default()));
    let names = Vec::from_iter(names.chain(["help"]));
    let respell = |word: OsString| {
        let Some(option) = word.to_str().and_then(|it| it.strip_prefix('-')) else {
            return word;
        };
        match option.split('=').next().unwrap_or_default() {
            "info" => "--help".into(),
            name if names.contains(&name) => format!("--{option}").into(),
            _ => word,
        }
    };
    words.map(respell).collect()
}

pub fn assignment(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').filter(|(name, _)| !name.is_empty());
    pair.map(|(name, value)| (name.into(), value.into())).ok_or("expected NAME=VALUE".into())
}
