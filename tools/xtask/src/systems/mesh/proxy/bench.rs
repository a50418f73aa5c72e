//! The rate of the proxy beside HAProxy, and what a slow service costs its neighbour.

use std::fs;
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use regex_lite::Regex;

use super::{CALLEE, CALLER, Hop, Servers};
use crate::install;
use crate::measure::{Benchmark, Contender, Round, Samples};
use crate::process::{Background, Run, command};

/// The rates of both proxies.
pub const PROXY: Benchmark = Benchmark {
    name: "proxy",
    about: "small GETs through a proxy with its default threads to three instances",
    has_peer: true,
    round: rates,
};

/// The cascading failure with real processes.
pub const NEIGHBOUR: Benchmark = Benchmark {
    name: "neighbour",
    about: "calls to a healthy service while 64 clients call a slow one through the same workers",
    has_peer: false,
    round: neighbour,
};

#[derive(Clone, Copy, PartialEq)]
enum Load {
    Http1,
    /// Eight streams on each connection, which the instances get as HTTP/1.1.
    Http2,
    Tcp,
    /// Two proxies in a row, with mutual TLS between them.
    Tls,
}

/// Each point with its number of connections.
const POINTS: [(&str, Load, u32); 6] = [
    ("HTTP/1.1, 1 connection", Load::Http1, 1),
    ("HTTP/1.1, 64 connections", Load::Http1, 64),
    ("HTTP/1.1, 640 connections", Load::Http1, 640),
    ("HTTP/2, 64 streams", Load::Http2, 8),
    ("TCP, 64 connections", Load::Tcp, 64),
    ("mutual TLS, 64 connections", Load::Tls, 64),
];

fn rates(round: &Round, samples: &mut Samples) -> Result<()> {
    let (servers, first) = (Servers::new(round.generator)?, ports::reserve(3));
    let to = [0, 1, 2].map(|offset| first + offset);
    let instances = to.iter().map(|&port| servers.example(port, "shop"));
    let _instances = instances.collect::<Result<Vec<_>>>()?;
    for (point, load, connections) in POINTS.into_iter().filter(|it| round.size.includes(it.0)) {
        for contender in &round.contenders {
            let port = ports::reserve(2);
            let proxies = start(&servers, contender, load, port, &to)?;
            let used = || proxies.iter().map(Background::cpu_seconds).sum::<Result<f64>>();
            let url = format!("http://127.0.0.1:{port}/");
            if load != Load::Tls {
                generate(load, &url, connections, 1)?;
            }
            let before = used()?;
            let (requests, rate) = generate(load, &url, connections, round.size.seconds)?;
            samples.add(contender.name, point, "requests/s", rate);
            // With TLS, that time would include the handshakes.
            if load != Load::Tls {
                samples.add(contender.name, point, "CPU us", (used()? - before) * 1e6 / requests);
            }
            let memory = proxies.iter().map(Background::resident_mib).sum::<Result<f64>>()?;
            samples.add(contender.name, point, "MiB", memory);
        }
    }
    Ok(())
}

/// Starts the proxies that lead from `port` to the instances. They may use the next port too.
fn start(
    servers: &Servers,
    Contender { program, is_peer, .. }: &Contender,
    load: Load,
    port: u16,
    to: &[u16],
) -> Result<Vec<Background>> {
    let protocol = if load == Load::Tcp { "tcp" } else { "http" };
    let start = |hop: Hop, head, bind, server| match is_peer {
        true => servers.haproxy(program, &hop, bind, server),
        false => servers.proxy(program, hop.port, &hop.table(head)),
    };
    if load != Load::Tls {
        return Ok(vec![start(Hop { port, to, protocol }, "[[upstream]]", "", "")?]);
    }
    // HAProxy looks for a key beside its certificate.
    for folder in ["front", "shop"].map(|name| servers.folder.path().join(name)) {
        fs::copy(folder.join("key.pem"), folder.join("cert.pem.key"))?;
    }
    let [bind, server] = ["shop", "front"]
        .map(|name| format!("ssl crt {name}/cert.pem ca-file ca.pem verify required"));
    Ok(vec![
        start(Hop { port: port + 1, to, protocol }, CALLEE, &bind, "")?,
        start(Hop { port, to: &[port + 1], protocol }, CALLER, "", &server)?,
    ])
}

/// Returns the number of requests and their rate. Fails if any request does.
fn generate(load: Load, url: &str, connections: u32, seconds: u64) -> Result<(f64, f64)> {
    if load == Load::Http2 || load == Load::Tls {
        // Only `h2load` keeps its connections after a warm-up, in which the handshakes end.
        let mode = if load == Load::Tls { "--h1 --warm-up-time 3" } else { "-m 8" };
        let h2load = install::debian("h2load", "nghttp2-client")?;
        let report =
            command(h2load, &format!("-c {connections} {mode} -D {seconds} {url}")).read()?;
        ensure!(figure(&report, r"(\d+) failed")? == 0.0, "requests have failed:\n{report}");
        return Ok((figure(&report, r"(\d+) succeeded")?, figure(&report, r"([\d.]+) req/s")?));
    }
    let report = wrk(url, connections, seconds)?.read()?;
    let has_failed = report.contains("Non-2xx") || report.contains("Socket errors");
    ensure!(!has_failed, "requests have failed:\n{report}");
    Ok((figure(&report, r"(\d+) requests in")?, figure(&report, r"Requests/sec: +([\d.]+)")?))
}

fn neighbour(round: &Round, samples: &mut Samples) -> Result<()> {
    let points = [
        ("reviews gets no calls", None),
        ("reviews is slow, bulkhead of 16", Some("max_requests = 16")),
        ("reviews is slow, no protection", Some("breaker_failures = 0")),
    ];
    for (point, protection) in points.into_iter().filter(|it| round.size.includes(it.0)) {
        for contender in &round.contenders {
            let (servers, front) = (Servers::new(round.generator)?, ports::reserve(5));
            let [catalog, reviews, to_catalog, to_reviews] = [1, 2, 3, 4].map(|it| front + it);
            let table = |port, to| Hop { port, to: &[to], protocol: "http" }.table("[[upstream]]");
            let tables = table(to_catalog, catalog) + &table(to_reviews, reviews);
            let config = tables + protection.unwrap_or_default();
            let calls =
                format!("catalog=127.0.0.1:{to_catalog} --call reviews=127.0.0.1:{to_reviews}");
            let _running = [
                servers.example(catalog, "catalog --delay 5ms")?,
                servers.example(reviews, "reviews --delay 500ms")?,
                servers.proxy(&contender.program, to_reviews, &config)?,
                servers.example(front, &format!("front --workers 32 --call {calls}"))?,
            ];
            let (url, seconds) = (format!("http://127.0.0.1:{front}"), round.size.seconds);
            let mut slow = wrk(&format!("{url}/reviews"), 64, seconds + 2)?;
            let mut slow = protection.map(|_| slow.stdout(Stdio::null()).start()).transpose()?;
            slow.iter_mut().try_for_each(|it| it.keep_running(Duration::from_secs(1)))?;
            let (_, rate) = generate(Load::Http1, &format!("{url}/catalog"), 8, seconds)?;
            samples.add(contender.name, point, "requests/s to catalog", rate);
        }
    }
    Ok(())
}

fn wrk(url: &str, connections: u32, seconds: u64) -> Result<std::process::Command> {
    let words = format!("-t 1 -c {connections} -d {seconds} --timeout 60 {url}");
    Ok(command(install::debian("wrk", "wrk")?, &words))
}

/// Returns the number that the first group of a pattern finds in a report.
fn figure(report: &str, pattern: &str) -> Result<f64> {
    let found = Regex::new(pattern)?.captures(report);
    Ok(found.with_context(|| format!("{pattern} is not in:\n{report}"))?[1].parse()?)
}
