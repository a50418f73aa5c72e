//! The flags that `backup` and `restore` gain, and the command `repository`.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use archive::Moment;
use archive::repository::Location;
use clap::builder::ArgPredicate;
use clap::{Args, Command, Subcommand};

pub const BACKUP: &str = "backup";
pub const RESTORE: &str = "restore";
pub const REPOSITORY: &str = "repository";

/// The heading of the added flags, by which a child process is spared them.
pub const HEADING: &str = "Repository";

/// The interval of a continuous backup's bases, unless a flag says otherwise.
const USUAL_INTERVAL: Duration = Duration::from_hours(24);

const EXAMPLES: &str = "\
A repository is a directory, or s3://BUCKET/PREFIX. A bucket needs AWS_ACCESS_KEY_ID and
AWS_SECRET_ACCESS_KEY, and AWS_REGION or AWS_ENDPOINT_URL. TMPDIR needs room for four backups.

  synod repository init s3://backups/shop
  synod backup --repository s3://backups/shop --every 6h --keep 14d
  synod repository list s3://backups/shop
  synod repository verify s3://backups/shop
  synod restore --repository s3://backups/shop";

// The further flags of `backup`.
#[derive(Args)]
#[command(next_help_heading = HEADING)]
pub struct SaveFlags {
    /// Store the backup in this directory or in s3://BUCKET/PREFIX, instead of a file. Only its
    /// difference from the last one is uploaded
    #[arg(long, value_name = "PLACE")]
    pub repository: Option<Location>,
    #[command(flatten)]
    pub key: KeyFlag,
    /// Run until stopped, and take a backup whenever the last one is this old, such as 30m or 1d
    #[arg(long, value_name = "TIME", requires = REPOSITORY, value_parser = duration)]
    every: Option<Duration>,
    /// Run until stopped, and also store all changes, so that `restore --at` reaches any moment. It
    /// takes a backup daily, unless --every says otherwise
    #[arg(long, requires = REPOSITORY)]
    pub continuous: bool,
    /// After each backup, remove what no moment of this age needs, such as 14d [default: keep all]
    #[arg(long, value_name = "TIME", requires = REPOSITORY, value_parser = duration)]
    pub keep: Option<Duration>,
    /// Give the repository to this cluster, because it has replaced that of the earlier backups.
    /// --keep then removes those in time, and the earlier cluster is refused
    #[arg(long, requires = REPOSITORY, conflicts_with_all = ["every", "continuous"])]
    pub new_cluster: bool,
    /// Store each backup whole
    #[arg(long, requires = REPOSITORY)]
    pub full: bool,
    /// Count a backup as good only once a temporary node has restored it, as in `repository verify`
    #[arg(long, requires = REPOSITORY)]
    pub verify: bool,
    /// A flag for that node, such as --node-flag=--master-key-file=key. Can be repeated
    #[arg(
        long = "node-flag",
        value_name = "FLAG",
        requires = "verify",
        allow_hyphen_values = true
    )]
    pub node_flags: Vec<String>,
    /// While it runs, serve /metrics and /health at this address, which has no login
    #[arg(long, value_name = "IP:PORT", requires = REPOSITORY)]
    pub admin: Option<SocketAddr>,
}

// The further flags of `restore`.
#[derive(Args)]
#[command(next_help_heading = HEADING)]
pub struct FetchFlags {
    /// Take the backup from this directory or from s3://BUCKET/PREFIX, instead of a file
    #[arg(long, value_name = "PLACE")]
    pub repository: Option<Location>,
    #[command(flatten)]
    pub key: KeyFlag,
    /// The moment to restore, such as 2027-03-01T14:30:05Z. `repository list` shows which exist
    /// [default: the last]
    #[arg(long, value_name = "TIME", requires = REPOSITORY)]
    pub at: Option<Moment>,
}

#[derive(Args, Clone)]
pub struct KeyFlag {
    /// The file with the key of the repository. It is encrypted if `repository init` gets a key,
    /// such as the output of `openssl rand -hex 32`. Without that key, nobody can restore it
    #[arg(long, value_name = "FILE", requires = REPOSITORY)]
    pub encryption_key_file: Option<PathBuf>,
}

#[derive(Args)]
pub struct Place {
    /// A directory, or s3://BUCKET/PREFIX
    #[arg(id = REPOSITORY, value_name = "PLACE")]
    pub location: Location,
    #[command(flatten)]
    pub key: KeyFlag,
}

#[derive(Subcommand)]
pub enum Action {
    /// Create a repository in an empty place. It belongs to the cluster of its first backup
    Init {
        #[command(flatten)]
        place: Place,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Show the backups, and the moments that can be restored
    List {
        #[command(flatten)]
        place: Place,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Read everything, and restore the last moment into a temporary node
    #[command(
        after_help = "Like the nodes of `up`, that node listens on loopback without a login."
    )]
    Verify {
        #[command(flatten)]
        place: Place,
        /// Read and restore only this moment
        #[arg(long, value_name = "TIME")]
        at: Option<Moment>,
        /// A flag for the node, such as --node-flag=--master-key-file=key. Can be repeated
        #[arg(long = "node-flag", value_name = "FLAG", allow_hyphen_values = true)]
        node_flags: Vec<String>,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
    /// Write the state of a moment to a file that `restore` reads
    Fetch {
        #[command(flatten)]
        place: Place,
        /// The new file, or - for standard output
        file: PathBuf,
        /// The moment, such as 2027-03-01T14:30:05Z [default: the last]
        #[arg(long, value_name = "TIME")]
        at: Option<Moment>,
        /// Print the result as JSON
        #[arg(long)]
        json: bool,
    },
}

impl SaveFlags {
    /// Returns the time between two backups, if the command runs until it is stopped.
    pub fn interval(&self) -> Option<Duration> {
        self.every.or(self.continuous.then_some(USUAL_INTERVAL))
    }
}

/// Extends a program that has `backup` and `restore`.
pub fn add_flags(program: Command, has_changes: bool) -> Command {
    let (Some(_), Some(restore)) =
        (program.find_subcommand(BACKUP), program.find_subcommand(RESTORE))
    else {
        return program;
    };
    let restore = restore.get_name().to_string();
    let program = program.mut_subcommands(|command| match command.get_name() {
        BACKUP => {
            let command = allow_repository(SaveFlags::augment_args(command), "standard output");
            command.mut_arg("continuous", |flag| flag.hide(!has_changes))
        }
        name if name == restore => {
            allow_repository(FetchFlags::augment_args(command), "standard input")
        }
        _ => command,
    });
    let repository = Action::augment_subcommands(Command::new(REPOSITORY))
        .about(
            "Create a repository in a directory or a bucket, or list, verify or fetch its backups",
        )
        .after_help(EXAMPLES)
        .subcommand_required(true)
        .arg_required_else_help(true);
    program.subcommand(repository)
}

/// Lets a repository or a stream take the place of a command's file.
fn allow_repository(command: Command, stream: &str) -> Command {
    command.mut_args(|argument| {
        if !argument.is_positional() {
            return argument;
        }
        let mut help = argument.get_help().map(ToString::to_string).unwrap_or_default();
        if !help.contains(stream) {
            help.push_str(&format!(". - means {stream}"));
        }
        let optional = argument.help(help).required(false).required_unless_present(REPOSITORY);
        // The system's own parser needs some value.
        let optional = optional.default_value_if(REPOSITORY, ArgPredicate::IsPresent, "-");
        optional.conflicts_with(REPOSITORY)
    })
}

fn duration(text: &str) -> Result<Duration, &'static str> {
    let days = jiff::SpanRelativeTo::days_are_24_hours();
    let span = text.parse::<jiff::Span>().and_then(|span| span.to_duration(days));
    match span.and_then(Duration::try_from) {
        Ok(duration) if duration >= Duration::from_secs(1) => Ok(duration),
        _ => Err("write a time of at least a second, such as 90s, 30m, 6h, 14d or 2w"),
    }
}
