//! `hadoop-home`: writes a directory in which job libraries find what they take for Hadoop.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf, absolute};
use std::{env, io};

use clap::parser::ValueSource;
use clap::{Args, Command};
use commands::failure::Failure;
use commands::report::Format;
use serde_json::json;

use crate::cli::site::Site;
use crate::storage::DefaultFs;

/// The version of Hadoop whose behaviour is followed.
pub const VERSION: &str = "3.4.2";

/// Hadoop's programs. Their commands differ, so one parser takes all.
pub const PROGRAMS: [&str; 4] = ["hadoop", "hdfs", "mapred", "yarn"];

/// The start of each script. A file without it is not replaced.
const HEADER: &str = "#!/bin/sh\n# Written by `synod-mapreduce hadoop-home`.\n";

const SCRIPT_MODE: u32 = 0o755;

// The flags that take the place of Hadoop's files of settings.
#[derive(Args)]
pub struct Installation {
    /// Where paths without a scheme are: file:///, or hdfs://NAME for GFS, which paths may then
    /// call by that name [default: GFS with --endpoints or --gfs, and else local]
    #[arg(long, value_name = "URI")]
    pub default_fs: Option<String>,
    #[command(flatten)]
    pub site: Site,
}

/// The arguments of `hadoop-home`.
#[derive(Args)]
pub struct Home {
    /// The directory, for HADOOP_HOME. Its programs remember the flags of this command
    directory: PathBuf,
    #[command(flatten)]
    format: Format,
    #[command(flatten)]
    installation: Installation,
}

impl Home {
    pub fn run(self) -> Result<(), Failure> {
        if let Some(uri) = &self.installation.default_fs {
            DefaultFs::parse(uri).map_err(Failure::new)?;
        }
        let fail = |error| Failure::new(format!("{}: {error}", self.directory.display()));
        let home = absolute(&self.directory).map_err(fail)?;
        let jar = home.join(format!("share/hadoop/tools/lib/hadoop-streaming-{VERSION}.jar"));
        write(&home, &jar).map_err(fail)?;
        let text = quote(home.as_os_str()).map_err(fail)?;
        self.format.print(
            json!({ "home": home, "jar": jar }),
            format_args!("export HADOOP_HOME={text} PATH={text}/bin:\"$PATH\""),
        );
        Ok(())
    }
}

fn write(home: &Path, jar: &Path) -> io::Result<()> {
    let program = quote(env::current_exe()?.as_os_str())?;
    let script = format!("{HEADER}exec {program} hadoop{} -- \"$@\"\n", given_flags()?);
    let paths = PROGRAMS.map(|name| home.join("bin").join(name));
    for path in paths.iter().filter(|path| path.exists()) {
        if !fs::read(path)?.starts_with(HEADER.as_bytes()) {
            return Err(io::Error::other("it has another Hadoop: choose a new directory"));
        }
    }
    fs::create_dir_all(home.join("bin"))?;
    for path in &paths {
        fs::write(path, &script)?;
        fs::set_permissions(path, Permissions::from_mode(SCRIPT_MODE))?;
    }
    // Libraries look for the jar, and only pass its name on.
    jar.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::File::options().create(true).append(true).open(jar).map(drop)
}

/// Returns the flags of this process for a shell, with absolute paths.
fn given_flags() -> io::Result<String> {
    let arguments = env::args_os().skip_while(|word| word != "hadoop-home");
    let matches = Home::augment_args(Command::new("hadoop-home")).try_get_matches_from(arguments);
    let matches = matches.map_err(io::Error::other)?;
    let mut flags = String::new();
    for flag in Installation::augment_args(Command::new("hadoop")).get_arguments() {
        let id = flag.get_id().as_str();
        let is_file = flag.get_value_names().is_some_and(|names| names == ["FILE"]);
        let is_default = matches.value_source(id) == Some(ValueSource::DefaultValue);
        for value in matches.get_raw(id).into_iter().flatten() {
            // A default that does not exist must not hide a variable that the caller sets.
            if is_default && !Path::new(value).exists() {
                continue;
            }
            let value = if is_file { absolute(value)?.into() } else { value.to_owned() };
            flags += &format!(" --{}={}", flag.get_long().unwrap_or(id), quote(&value)?);
        }
    }
    Ok(flags)
}

fn quote(word: &OsStr) -> io::Result<String> {
    let text = word.to_str().ok_or_else(|| io::Error::other(format!("{word:?} is not UTF-8")))?;
    Ok(format!("'{}'", text.replace('\'', "'\\''")))
}
