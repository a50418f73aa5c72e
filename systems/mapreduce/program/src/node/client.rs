//! The client of `bench` and `chaos`. It sees the outputs of small jobs as a map of keys to values.
//!
//! A `put` runs a job whose output folder has the name of a new key, and holds its value. A `get`
//! lists the jobs, and looks into such a folder. So the history is linearizable only if each output
//! appears at one moment before its job ends, and stays. The nodes must see this machine's files.

use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{env, fs};

use commands::drill::{RecordError, Records};
use commands::system::{Call, CallError, Client};
use histories::ModelName;
use mapreduce::interface::{Query, Reply};
use mapreduce::master::KEPT_JOBS;
use mapreduce::status::{JobState, Status, Verdict};
use model::Random;
use node::request_queue::lock;
use serde_json::Value;
use tempfile::TempDir;

use super::surroundings::OWN_CLUSTER;
use crate::job::options::Options;
use crate::job::prepare;
use crate::net::connection::{Connection, Dialer};
use crate::net::remote::TIMEOUT;
use crate::net::token::{TOKEN_VARIABLE, Token, USUAL_TOKEN_FILE};
use crate::net::wire::Request;
use crate::storage::Storage;

/// The lines of the input. They make two splits, and have keys for both reduces.
const LINES: [&str; 4] = ["a", "b", "c", "d"];

/// The mapper. It adds the value to each line, and counts the lines.
const MAPPER: &str = "sh -c 'while read -r key; do printf \"%s\\t%s\\n\" $key $VALUE; \
                      echo reporter:counter:job,lines,1 >&2; done'";

/// The number of the latest keys among which a `get` chooses.
const RECENT_KEYS: u64 = 16;

const POLL: Duration = Duration::from_millis(10);

/// The only reason for which one of these jobs may fail: `drill` takes all workers' descriptors.
const NO_DESCRIPTORS: &str = "Too many open files";

/// The number of keys so far.
static KEYS: AtomicU64 = AtomicU64::new(0);

/// A connection with a folder for its jobs.
pub struct JobClient {
    connection: Arc<Mutex<Connection>>,
    token: Token,
    /// The folder of all clients of `chaos`, or `own`.
    folder: PathBuf,
    own: Option<TempDir>,
}

impl Client for JobClient {
    const MODEL: ModelName = ModelName::Kv;
    const WRITES: &[&str] = &["put"];
    const READS: &[&str] = &["get"];

    fn draw(operation: &'static str, number: u64, random: &mut Random) -> Call {
        let (key, value) = match operation {
            "put" => (KEYS.fetch_add(1, Ordering::Relaxed), format!("v{number}").into()),
            _ => (
                KEYS.load(Ordering::Relaxed).saturating_sub(random.below(RECENT_KEYS)),
                Value::Null,
            ),
        };
        Call { operation, key: Some(format!("k{key}")), value }
    }

    async fn connect(node: SocketAddr) -> io::Result<JobClient> {
        let (cluster, named) = (OWN_CLUSTER.get(), env::var_os(TOKEN_VARIABLE).map(PathBuf::from));
        let file = cluster.map(|it| it.token_file.clone()).or(named);
        let token = Token::read(&file.unwrap_or(USUAL_TOKEN_FILE.into()))
            .map_err(|why| io::Error::other(format!("{why}; name it with {TOKEN_VARIABLE}")))?;
        let dialer = Dialer { token: token.clone(), tls: cluster.and_then(|it| it.tls.clone()) };
        let (connection, _) = blocking(move || dialer.connect(&node.to_string(), TIMEOUT)).await?;
        let (folder, own) = match cluster {
            Some(cluster) => (cluster.data.join("jobs"), None),
            None => tempfile::tempdir().map(|own| (own.path().into(), Some(own)))?,
        };
        fs::create_dir_all(&folder)?;
        Ok(JobClient { connection: Arc::new(Mutex::new(connection)), token, folder, own })
    }

    async fn call(&mut self, call: &Call) -> Result<Value, CallError> {
        let key = call.key.as_deref().unwrap_or_default();
        let output = self.folder.join(key);
        let Some(value) = call.value.as_str() else {
            let Reply::Jobs(jobs) = self.ask(Request::Read(Query::Jobs)).await? else {
                return Err(CallError::Invalid("a list of jobs was expected".into()));
            };
            for job in jobs.iter().filter(|_| self.own.is_none()) {
                if let JobState::Ended(Verdict::Failed(why)) = &job.state {
                    return Err(CallError::Invalid(format!("{} has failed: {why}", job.job)));
                }
            }
            return read_output(&output).map(Value::from);
        };
        let status = self.run_job(&output, value).await?;
        let lines = status.counters.get("job", "lines");
        match &status.summary.state {
            JobState::Ended(Verdict::Succeeded) if lines != LINES.len() as i64 => {
                Err(CallError::Invalid(format!("the job {key} has counted {lines} lines")))
            }
            JobState::Ended(Verdict::Succeeded) if read_output(&output)? == value => {
                Ok(Value::Null)
            }
            JobState::Ended(Verdict::Failed(why)) if why.contains(NO_DESCRIPTORS) => {
                Err(CallError::Refused(why.to_string()))
            }
            state => Err(CallError::Invalid(format!("the job {key} lacks its output: {state:?}"))),
        }
    }
}

/// A record of `drill` is a job that the master lists as succeeded, with its output.
impl Records for JobClient {
    async fn open(node: SocketAddr) -> io::Result<JobClient> {
        JobClient::connect(node).await
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let name = number.to_string();
        self.call(&Call { operation: "put", key: Some(name.clone()), value: name.into() }).await?;
        Ok(())
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let Reply::Jobs(jobs) = self.ask(Request::Read(Query::Jobs)).await? else {
            return Err(RecordError::Invalid("a list of jobs was expected".into()));
        };
        let name = number.to_string();
        match jobs.iter().find(|job| job.name == name).map(|job| &job.state) {
            Some(JobState::Ended(Verdict::Succeeded)) => {
                Ok(read_output(&self.folder.join(&name))? == name)
            }
            None if jobs.len() >= KEPT_JOBS => Err(RecordError::Refused(format!(
                "the master keeps only {KEPT_JOBS} jobs: lower --writes"
            ))),
            _ => Ok(false),
        }
    }
}

impl JobClient {
    async fn run_job(&self, output: &Path, value: &str) -> Result<Status, CallError> {
        let (input, token) = (output.with_extension("txt"), self.token.clone());
        fs::write(&input, LINES.join("\n"))?;
        let [input, output] = [&input, output].map(|path| path.display().to_string());
        let (variable, maps) = (format!("VALUE={value}"), "mapreduce.job.maps=2");
        let words = [
            ["-input", &input],
            ["-output", &output],
            ["-mapper", MAPPER],
            ["-cmdenv", &variable],
            ["-numReduceTasks", "2"],
            ["-D", maps],
        ];
        let options = Options::parse(words.as_flattened()).map_err(CallError::Invalid)?;
        let job = blocking(move || prepare(&options, &Storage::default(), &token, true)).await?;
        let job = match self.ask(Request::Submit(job.submission)).await? {
            Reply::Submitted(job) => job,
            other => return Err(CallError::Refused(other.to_string())),
        };
        loop {
            match self.ask(Request::Read(Query::Status(job))).await? {
                Reply::Status(it) if matches!(it.summary.state, JobState::Ended(_)) => {
                    return Ok(it);
                }
                Reply::Status(_) => tokio::time::sleep(POLL).await,
                other => return Err(CallError::Invalid(format!("{job} is gone: {other}"))),
            }
        }
    }

    async fn ask(&self, request: Request) -> Result<Reply, CallError> {
        let connection = self.connection.clone();
        let reply: Result<Reply, String> = blocking(move || {
            let mut connection = lock(&connection);
            connection.send(&request).and_then(|()| connection.receive())
        })
        .await?;
        reply.map_err(CallError::Refused)
    }
}

/// Returns the value in an output folder, or nothing if that does not exist.
fn read_output(folder: &Path) -> Result<String, CallError> {
    let count = match fs::read_dir(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(String::new()),
        entries => entries?.count(),
    };
    let read = |name| fs::read_to_string(folder.join(name)).unwrap_or(format!("no {name}"));
    let text = ["_SUCCESS", "part-00000", "part-00001"].map(read).concat();
    let mut lines = Vec::from_iter(text.lines());
    lines.sort_unstable();
    let value = text.trim_end().rsplit('\t').next().unwrap_or_default();
    match count == 3 && lines == LINES.map(|key| format!("{key}\t{value}")) {
        true => Ok(value.into()),
        false => {
            Err(CallError::Invalid(format!("{} has {count} files: {text:?}", folder.display())))
        }
    }
}

async fn blocking<T: Send + 'static>(
    call: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(call).await.map_err(io::Error::other)?
}
