//! `curl` as a client of the proxy.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};

use super::{CALLEE, CALLER, Hop, Servers};
use crate::process::Run;
use crate::system::Check;

/// The check that CI runs.
pub const CURL: Check = Check {
    name: "proxy",
    about: "curl through the proxy: both versions of HTTP, TCP, mutual TLS, and a killed instance",
    run: |program| protocols(program).and_then(|()| failover(program)),
};

/// The requests during which an instance is killed.
const REQUESTS: usize = 600;

fn protocols(program: &Path) -> Result<()> {
    let (servers, shop) = (Servers::new(program)?, ports::reserve(4));
    let [inbound, http, tcp] = [1, 2, 3].map(|offset| shop + offset);
    let start = |port, to, protocol, head| {
        servers.proxy(program, port, &Hop { port, to: &[to], protocol }.table(head))
    };
    let _running = [
        servers.example(shop, "shop")?,
        start(inbound, shop, "http", CALLEE)?,
        start(http, inbound, "http", CALLER)?,
        start(tcp, shop, "tcp", "[[upstream]]")?,
    ];
    let direct = format!(
        "--resolve shop.mesh.internal:{inbound}:127.0.0.1 --cacert ca.pem \
         https://shop.mesh.internal:{inbound}"
    );
    let named = |name| format!("{direct} --cert {name}/cert.pem --key {name}/key.pem");
    std::fs::write(servers.folder.path().join("upload"), vec![b'a'; 3 << 20])?;
    for words in [
        format!("127.0.0.1:{http}"),
        format!("127.0.0.1:{http} --http1.0"),
        format!("127.0.0.1:{http} --http2"),
        format!("127.0.0.1:{http} --http2-prior-knowledge --data-binary @upload"),
        format!("127.0.0.1:{http} --upload-file upload"),
        // The proxy is no relay: it calls its service, whatever address the request names.
        format!("127.0.0.1:{http} --request-target http://127.0.0.1:{tcp}/"),
        format!("127.0.0.1:{tcp}"),
        named("front"),
    ] {
        let seen = servers.curl(&words)?.read()?;
        ensure!(seen == format!("shop at 127.0.0.1:{shop}\n"), "curl {words} prints {seen:?}");
    }
    for words in [named("stranger"), direct, format!("127.0.0.1:{inbound}")] {
        let seen = servers.curl(&words)?.capture()?;
        ensure!(!seen.status.success(), "curl {words} is admitted: {}", seen.out);
    }
    Ok(())
}

fn failover(program: &Path) -> Result<()> {
    let (servers, port) = (Servers::new(program)?, ports::reserve(4));
    let to = [1, 2, 3].map(|offset| port + offset);
    let instances = to.iter().map(|&port| servers.example(port, "shop --delay 20ms"));
    let mut instances = instances.collect::<Result<Vec<_>>>()?;
    let config = Hop { port, to: &to, protocol: "http" }.table("[[upstream]]");
    let _proxy = servers.proxy(program, port, &format!("{config}timeout = 'none'"))?;
    let words = format!("-N --parallel --parallel-max 16 127.0.0.1:{port}/[1-{REQUESTS}]");
    let mut curl = servers.curl(&words)?.stdout(Stdio::piped()).start()?;
    let (mut count, mut seen) = (0, BTreeSet::new());
    for line in BufReader::new(curl.child.stdout.take().context("curl has no output")?).lines() {
        let line = line?;
        ensure!(line.starts_with("shop at"), "request {count} has failed: {line}");
        seen.insert(line);
        count += 1;
        if seen.len() == to.len() {
            instances[0].kill();
        }
    }
    ensure!(count == REQUESTS && seen.len() == to.len(), "{count} responses came from {seen:?}");
    Ok(())
}
