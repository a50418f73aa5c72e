//! Logins to Synod's other systems with the tickets of this KDC.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use anyhow::{Result, ensure};

use super::realm::{Realm, START_TIMEOUT, refuses, shows};
use crate::install;
use crate::process::{Background, Run};
use crate::workspace::find_or_build;

/// Logs in to Spanner with psql, and to WebHDFS with curl.
pub fn log_in(program: &Path) -> Result<()> {
    let realm = &Realm::of_synod(program, 1, |_| {})?;
    for name in ["postgres/localhost", "HTTP/localhost", "postgres", "alice", "bob"] {
        realm.administer(&format!("add {name}"))?;
        let keytab = if name.contains('/') { "services" } else { "keytab" };
        realm.administer(&format!("keytab {name} {keytab}"))?;
    }
    spanner(realm, &find_or_build(program, "synod-spanner")?)?;
    webhdfs(realm, &find_or_build(program, "synod-gfs")?)
}

fn spanner(realm: &Realm, program: &Path) -> Result<()> {
    let (mut server, port) = start(realm, program, "--data spanner")?;
    let psql = install::debian("psql", "postgresql-client")?;
    let query = |principal: &str, user: &str, text: &str| {
        realm.client(&format!("kinit -k {principal}"))?.read()?;
        let mut client = realm.confined(&psql, "-XqAtw -c");
        let address = format!("host=localhost hostaddr=127.0.0.1 port={port} dbname=postgres");
        client.arg(text).arg(format!("{address} user={user} sslmode=disable gssencmode=prefer"));
        anyhow::Ok(client)
    };
    server.wait_for(START_TIMEOUT, || query("postgres", "postgres", "SELECT 1")?.read())?;
    query(
        "postgres",
        "postgres",
        r#"CREATE ROLE alice LOGIN; CREATE ROLE "bob@SYNOD.TEST" LOGIN"#,
    )?
    .read()?;
    shows(query("alice", "alice", "SELECT current_user")?, "alice")?;
    shows(query("bob", "bob@SYNOD.TEST", "SELECT current_user")?, "bob@SYNOD.TEST")?;
    refuses(query("alice", "postgres", "SELECT 1")?, "the ticket is that of alice@SYNOD.TEST")?;
    refuses(query("bob", "bob", "SELECT 1")?, r#"role "bob" does not exist"#)
}

fn webhdfs(realm: &Realm, program: &Path) -> Result<()> {
    let (mut server, port) = start(realm, program, "--data gfs --superuser alice --replication 1")?;
    let curl = install::debian("curl", "curl")?;
    let call = |flags: &str, path: &str| {
        let url = format!("http://localhost:{port}/webhdfs/v1{path}");
        let fixed = format!("-q -sS --noproxy * --resolve localhost:{port}:127.0.0.1");
        realm.confined(&curl, &format!("{fixed} {flags} {url}"))
    };
    let negotiate = "--negotiate -u : --fail -L";
    realm.client("kinit -k alice")?.read()?;
    fs::write(realm.folder.path().join("text"), "hello")?;
    let create = format!("{negotiate} -T text");
    server.wait_for(START_TIMEOUT, || call(&create, "/text?op=CREATE&overwrite=true").read())?;
    shows(call(negotiate, "/text?op=OPEN"), "hello")?;
    shows(call(negotiate, "/text?op=GETFILESTATUS"), r#""owner":"alice""#)?;
    shows(call("-i", "/text?op=OPEN&user.name=alice"), "Negotiate")?;
    // Hadoop's client takes the second step without a login.
    let redirect = call("--negotiate -u : -w %{redirect_url}", "/text?op=OPEN").read()?;
    let (_, second) = redirect.split_once("/webhdfs/v1").unwrap_or_default();
    ensure!(call("--fail", second).read()? == "hello", "{redirect} has other bytes");
    refuses(call("--fail", &second.replace("pass.", "pass.AAAA")), "401")?;
    for (from, to) in [("/text", "/other"), ("op=OPEN", "op=GETFILECHECKSUM"), ("=true", "=false")]
    {
        refuses(call("--fail", &second.replace(from, to)), "401")?;
    }
    realm.client("kinit -k bob")?.read()?;
    refuses(call(&format!("{negotiate} -X DELETE"), "/text?op=DELETE"), "403")
}

/// Starts one node that knows the services' keys. Returns its port too.
fn start(realm: &Realm, program: &Path, flags: &str) -> Result<(Background, u16)> {
    let port = ports::reserve(10);
    let words = format!("up --nodes 1 --base-port {port} --keytab services {flags}");
    Ok((realm.confined(program, &words).stdout(Stdio::null()).start()?, port))
}
