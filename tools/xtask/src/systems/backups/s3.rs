//! A repository in a bucket of SeaweedFS, with TLS and signatures.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::clusters::{Kind, Store};
use crate::install;
use crate::process::{Background, Run, command};
use crate::system::Check;
use crate::systems::etcd::cluster::Endpoint;
use crate::systems::spanner::cluster::get_from;

/// The check, which uses the store.
pub const CHECK: Check = Check {
    name: "s3",
    about: "backups in a bucket of SeaweedFS: increments, an outage, and a restored moment",
    run,
};

const ACCESS_KEY: &str = "operator";
const SECRET_KEY: &str = "open/sesame+1";

/// It has a space and a plus, which signatures and lists must escape.
const PLACE: &str = "s3://backups/etcd 1+2";
const PLACE_IN_URL: &str = "backups/etcd%201%2B2";

/// The keys of 1 KiB in the store. Their backup needs several objects.
const KEYS: u64 = 10_000;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A server on loopback that calls nobody.
struct Seaweed {
    process: Option<Background>,
    command: Command,
    url: String,
    place: &'static str,
    directory: TempDir,
}

fn run(synod: &Path) -> Result<()> {
    let Some(weed) = install::conda_or_skip("weed", "seaweedfs=4.18")? else { return Ok(()) };
    let program = synod.with_file_name("synod-etcd");
    let store = Store::start(Kind::Etcd, &program)?;
    let mut server = Seaweed::start(&weed)?;
    fs::write(server.path("key"), "0123456789abcdef".repeat(4))?;
    let keys = Vec::from_iter(0..KEYS);
    store.write(&keys, 0)?;

    refuses(&mut server.reach(command(&program, "repository init")), "Create the bucket")?;
    server.place = PLACE;
    let back_up = |words| server.reach(store.backup(&format!("{words} --json")));
    refuses(&mut back_up(""), "repository init")?;
    server.reach(command(&program, "repository init")).run()?;
    refuses(back_up("").env("AWS_SECRET_ACCESS_KEY", "wrong"), "Check the credentials")?;
    refuses(back_up("").env_remove("AWS_CA_BUNDLE"), "certificate")?;

    let whole = read_json(&mut back_up(""))?;
    // The backups are now behind the first page of their list.
    server.put(&format!("{PLACE_IN_URL}/backups/0-[1-1100]"))?;
    store.write(&keys[..keys.len() / 100], 1)?;
    let increment = read_json(&mut back_up("--keep=1d"))?;
    let [whole, increment] = [whole, increment].map(|it| it["backup"]["stored_bytes"].as_u64());
    ensure!(increment.map(|it| it * 30) < whole, "{increment:?} bytes follow {whole:?}");

    let (at, revision) = outlast_outage(&store, &mut server)?;
    let restore = format!("restore --check --json --at={at}");
    let restored = read_json(&mut server.reach(command(&program, &restore)))?;
    ensure!(restored["revision"] == revision, "{restored} is not revision {revision}");
    server.reach(command(&program, "repository verify")).run()?;

    read_json(&mut server.reach(store.backup("--full --keep=1s --json")))?;
    let list = read_json(&mut server.reach(command(&program, "repository list --json")))?;
    let kinds = list["backups"].as_array().into_iter().flatten().map(|backup| &backup["kind"]);
    ensure!(Vec::from_iter(kinds) == ["full", "full"], "the first two have not gone: {list}");
    Ok(())
}

/// Writes while a continuous backup has no server. Returns a moment of that time, and its revision.
fn outlast_outage(store: &Store, server: &mut Seaweed) -> Result<(String, u64)> {
    let admin = ports::reserve(1);
    let agent = store.backup(&format!("--continuous --admin=127.0.0.1:{admin}"));
    let mut agent = server.reach(agent).stdout(Stdio::null()).start()?;
    agent.wait_for(TIMEOUT, || {
        let list = server.reach(command(store.program, "repository list")).read()?;
        ensure!(list.contains("Every moment"), "no change is stored: {list}");
        Ok(())
    })?;
    server.process.take().context("the server runs")?.kill();
    store.write(&[KEYS], 0)?;
    let revision = Endpoint(store.cluster.ports[0]).header("revision")?;
    let at = command("date", "-u +%FT%T.%6NZ").read()?.trim().to_string();
    agent.wait_for(TIMEOUT, || get_from(admin, "/health").err().context("it is still healthy"))?;
    store.write(&[KEYS], 1)?;
    server.resume()?;
    agent.wait_for(TIMEOUT, || get_from(admin, "/health"))?;
    agent.stop()?;
    Ok((at, revision))
}

impl Seaweed {
    fn start(weed: &Path) -> Result<Seaweed> {
        let directory = tempfile::tempdir()?;
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=s3 \
                       -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:false \
                       -keyout tls-key -out certificate";
        command(install::debian("openssl", "openssl")?, request).current_dir(&directory).read()?;
        let credentials = json!([{ "accessKey": ACCESS_KEY, "secretKey": SECRET_KEY }]);
        let user = json!({ "name": "operator", "credentials": credentials, "actions": ["Admin"] });
        fs::write(directory.path().join("users"), json!({ "identities": [user] }).to_string())?;

        let mut command = command(
            weed,
            "server -s3 -dir=. -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false \
             -master.volumeSizeLimitMB=256 -volume.max=30 -volume.minFreeSpace=0 \
             -volume.preStopSeconds=0 -s3.port.iceberg=0 -s3.config=users -s3.key.file=tls-key \
             -s3.cert.file=certificate -filer.localSocket=filer -s3.localSocket=s3",
        );
        let first = ports::reserve(8);
        for (service, port) in ["s3", "master", "volume", "filer"].iter().zip((first..).step_by(2))
        {
            command.arg(format!("-{service}.port={port}"));
            command.arg(format!("-{service}.port.grpc={}", port + 1));
        }
        let log = File::create(directory.path().join("log"))?;
        command.current_dir(&directory).env_clear().env("HOME", directory.path());
        command.stdout(log.try_clone()?).stderr(log);
        let url = format!("https://127.0.0.1:{first}");
        let mut server = Seaweed { process: None, command, url, place: "s3://absent", directory };
        server.resume()?;
        Ok(server)
    }

    /// Starts the process, and waits until its bucket takes objects.
    fn resume(&mut self) -> Result<()> {
        let mut process = self.command.start()?;
        process.wait_for(TIMEOUT, || {
            self.put("backups/probe").or_else(|why| self.put("backups").and(Err(why)))
        })?;
        self.process = Some(process);
        Ok(())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Creates a bucket or empty objects, with another client.
    fn put(&self, path: &str) -> Result<()> {
        let words = format!(
            "-fsS --noproxy * --cacert certificate --aws-sigv4 aws:amz:us-east-1:s3 -X PUT \
             --user {ACCESS_KEY}:{SECRET_KEY} -H x-amz-content-sha256:UNSIGNED-PAYLOAD {}/{path}",
            self.url
        );
        command(install::debian("curl", "curl")?, &words)
            .current_dir(&self.directory)
            .read()
            .map(drop)
    }

    /// Gives a command the repository, its key, and the variables that lead to this server.
    fn reach(&self, mut command: Command) -> Command {
        if command.get_args().all(|word| word != "repository") {
            command.arg("--repository");
        }
        command.arg(self.place).arg("--encryption-key-file").arg(self.path("key"));
        command.env_clear().env("AWS_ENDPOINT_URL", &self.url);
        command.env("AWS_ACCESS_KEY_ID", ACCESS_KEY).env("AWS_SECRET_ACCESS_KEY", SECRET_KEY);
        command.env("AWS_CA_BUNDLE", self.path("certificate"));
        command
    }
}

fn read_json(command: &mut Command) -> Result<Value> {
    Ok(serde_json::from_str(&command.read()?)?)
}

fn refuses(command: &mut Command, advice: &str) -> Result<()> {
    let output = command.capture()?;
    let text = output.out + &output.err;
    ensure!(!output.status.success() && text.contains(advice), "no `{advice}` in: {text}");
    ensure!(!text.contains("X-Amz-Signature"), "an error has a signed URL: {text}");
    Ok(())
}
