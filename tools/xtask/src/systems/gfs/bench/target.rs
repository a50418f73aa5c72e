//! A cluster of Synod's GFS or of HDFS on loopback, and the requests that the benchmarks send.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use tempfile::TempDir;

use crate::measure::Contender;
use crate::process::{Background, Run, command};
use crate::systems::gfs::hdfs;

/// The time within which a cluster must serve or respond.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The nodes whose ports fit into one block of [`ports::reserve`].
const MAX_RESERVED_NODES: u16 = 25;

/// The first port of a larger cluster. Those of 100 nodes end below the reserved ones.
const LARGE_PORT: u16 = 10_000;

const MIB: usize = 1 << 20;

/// A running cluster.
pub struct Target {
    pub process: Background,
    /// The WebHDFS ports. HDFS has one.
    ports: Vec<u16>,
    user: String,
    folder: TempDir,
}

/// A response whose body is still to be read.
struct Response {
    location: Option<String>,
    body: BufReader<TcpStream>,
}

impl Target {
    /// Starts a contender with three servers.
    pub fn start(contender: &Contender) -> Result<Target> {
        if !contender.is_peer {
            return Target::synod(&contender.program, 3, None);
        }
        let (port, folder) = (ports::reserve(1), tempfile::tempdir()?);
        Ok(Target {
            process: hdfs::start(folder.path(), port)?,
            ports: vec![port],
            user: user()?,
            folder,
        })
    }

    /// Starts Synod, and waits until all servers have reported to the master. `profile` is a value
    /// for `LLVM_PROFILE_FILE`.
    pub fn synod(program: &Path, nodes: u16, profile: Option<&Path>) -> Result<Target> {
        Target::with_workers(program, nodes, 0, profile)
    }

    /// Starts Synod with further chunkservers that have no seat.
    pub fn with_workers(
        program: &Path,
        seated: u16,
        workers: u16,
        profile: Option<&Path>,
    ) -> Result<Target> {
        let nodes = seated + workers;
        let port =
            if nodes <= MAX_RESERVED_NODES { ports::reserve(10 * nodes) } else { LARGE_PORT };
        let folder = tempfile::tempdir()?;
        let more = if workers > 0 { format!("--workers {workers} ") } else { String::new() };
        let flags = format!("up --json --nodes {seated} {more}--base-port {port} --data");
        let mut up = command(program, &flags);
        up.arg(folder.path().join("data")).envs(profile.map(|it| ("LLVM_PROFILE_FILE", it)));
        up.stdout(File::create(folder.path().join("events"))?);
        let (mut process, user) = (up.start()?, user()?);
        process.wait_for(TIMEOUT, || {
            let found = json(port, &format!("/?op=GETSERVERS&user.name={user}"))?;
            let servers = found["Servers"].as_array().into_iter().flatten();
            let alive = servers.filter(|server| server["isAlive"] == true).count();
            ensure!(alive == usize::from(nodes), "{alive} servers are alive");
            Ok(())
        })?;
        Ok(Target { process, ports: (0..nodes).map(|it| port + 10 * it).collect(), user, folder })
    }

    /// Runs the command `bench` of a program, and returns its output.
    pub fn load(&self, generator: &Path, arguments: &str) -> Result<String> {
        let addresses = Vec::from_iter(self.ports.iter().map(|port| format!("127.0.0.1:{port}")));
        let words = format!("bench {arguments} --json --endpoints {}", addresses.join(","));
        let mut bench = command(generator, &words);
        bench.env("LLVM_PROFILE_FILE", "/dev/null").env("HADOOP_USER_NAME", &self.user).read()
    }

    /// Writes the file with this number, through one of the ports. It is durable afterwards.
    pub fn write(&self, file: usize, mib: u64) -> Result<()> {
        let (port, target) = self.redirect("PUT", file, "CREATE")?;
        let mut stream = send(port, "PUT", &target, mib * MIB as u64)?;
        fill(&mut stream, mib)?;
        receive(stream).map(drop)
    }

    /// Reads that file, and compares its bytes.
    pub fn read(&self, file: usize, mib: u64) -> Result<()> {
        let (port, target) = self.redirect("GET", file, "OPEN")?;
        let mut body = receive(send(port, "GET", &target, 0)?)?.body;
        let (mut expected, mut found) = (noise(), vec![0; MIB]);
        for index in 0..mib {
            expected[..8].copy_from_slice(&index.to_le_bytes());
            body.read_exact(&mut found)?;
            ensure!(found == expected, "MiB {index} of file {file} is not what was written");
        }
        Ok(())
    }

    /// Returns the number of files.
    pub fn files(&self) -> Result<u64> {
        let found =
            json(self.ports[0], &format!("/?op=GETCONTENTSUMMARY&user.name={}", self.user))?;
        found["ContentSummary"]["fileCount"].as_u64().context("the summary has no count")
    }

    /// Returns the mean memory of Synod's nodes, in bytes.
    pub fn resident_bytes(&self) -> Result<f64> {
        let events = fs::read_to_string(self.folder.path().join("events"))?;
        let events = events.lines().flat_map(serde_json::from_str::<Value>);
        let mut sum = 0.0;
        for event in events.filter(|event| event["event"] == "listening") {
            sum += crate::process::resident_mib(event["pid"].as_u64().context("no pid")?)?;
        }
        Ok(sum * MIB as f64 / self.ports.len() as f64)
    }

    /// Returns the sum of a metric over the nodes in a range.
    pub fn metric(&self, nodes: Range<usize>, name: &str) -> Result<f64> {
        let of_node = |port: &u16| {
            let mut text = String::new();
            receive(send(port + 2, "GET", "/metrics", 0)?)?.body.read_to_string(&mut text)?;
            let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
            Ok(value.with_context(|| format!("no metric {name}"))?.parse::<f64>()?)
        };
        self.ports[nodes].iter().map(of_node).sum()
    }

    /// Takes WebHDFS's first step. Returns the port and the target of the second.
    fn redirect(&self, method: &str, file: usize, operation: &str) -> Result<(u16, String)> {
        let target = format!("/webhdfs/v1/large-{file}?op={operation}&user.name={}", self.user);
        let first = receive(send(self.ports[file % self.ports.len()], method, &target, 0)?)?;
        let location = first.location.context("the response is no redirect")?;
        let (origin, rest) = location.split_once("/webhdfs/").context("a foreign redirect")?;
        Ok((origin.rsplit(':').next().unwrap_or_default().parse()?, format!("/webhdfs/{rest}")))
    }
}

/// Writes bytes that do not compress. Each MiB begins with its number.
pub fn fill(output: &mut impl Write, mib: u64) -> io::Result<()> {
    let mut bytes = noise();
    (0..mib).try_for_each(|index| {
        bytes[..8].copy_from_slice(&index.to_le_bytes());
        output.write_all(&bytes)
    })
}

/// Returns a MiB from Knuth's linear congruential generator.
fn noise() -> Vec<u8> {
    let next = |it: &u64| Some(it.wrapping_mul(6364136223846793005).wrapping_add(1));
    std::iter::successors(Some(1), next).take(MIB / 8).flat_map(u64::to_le_bytes).collect()
}

fn user() -> Result<String> {
    Ok(command("id", "-un").read()?.trim().into())
}

fn json(port: u16, target: &str) -> Result<Value> {
    let response = receive(send(port, "GET", &format!("/webhdfs/v1{target}"), 0)?)?;
    Ok(serde_json::from_reader(response.body)?)
}

/// Sends the head of a request, on a connection of its own.
fn send(port: u16, method: &str, target: &str, length: u64) -> Result<TcpStream> {
    let mut stream = TcpStream::connect(("127.0.0.1", port))?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    let head = format!(
        "{method} {target} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: close\r\n\
         Content-Type: application/octet-stream\r\nContent-Length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes())?;
    Ok(stream)
}

fn receive(stream: TcpStream) -> Result<Response> {
    let mut body = BufReader::new(stream);
    loop {
        let lines = (&mut body).lines().take_while(|it| !it.as_ref().is_ok_and(String::is_empty));
        let head = lines.collect::<Result<Vec<_>, _>>()?;
        let status = head.first().and_then(|line| line.split(' ').nth(1)).context("no response")?;
        // HDFS sends 100 Continue unasked.
        if status != "100" {
            ensure!(status < "400", "{}: {}", head[0], io::read_to_string(body)?);
            let mut fields = head.iter().filter_map(|line| line.split_once(": "));
            let location = fields.find(|(name, _)| name.eq_ignore_ascii_case("location"));
            return Ok(Response { location: location.map(|(_, value)| value.into()), body });
        }
    }
}
