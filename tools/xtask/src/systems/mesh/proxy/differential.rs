//! Random requests through our proxy and through HAProxy, to an instance that describes each one.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;

use anyhow::{Context, Result, ensure};

use super::{Hop, Servers};
use crate::install;
use crate::process::Run;
use crate::system::SuiteOptions;

const REQUESTS: usize = 400;

/// A request takes one choice from each row, as arguments of `curl` that `|` separates.
const CHOICES: &[&[&str]] = &[
    &["--http1.0", "--http1.1", "--http2-prior-knowledge"],
    &["-XGET", "-XPOST", "-XPUT", "-XDELETE", "-XPATCH", "-XOPTIONS", "-XPROPFIND"],
    &["", "--data-binary|", "--data-binary|a=1", "--data-binary|@upload"],
    &["", "-HX-A: 1|-HX-A: 2", "-HX-Empty;", "-HX-Text: größe,  \"a\"", "-HCookie: a=1; b=2"],
    &["-HHost: shop", "-HHost: shop.test:81", "-HHost: [::1]"],
    &["", "", "-HProxy-Authorization: Basic YQ==", "-HMax-Forwards: 0"],
    &["-HX-Status: 200", "-HX-Status: 404", "-HX-Status: 299", "-HX-Status: 304"],
    &["-HX-End: length", "-HX-End: chunks", "-HX-End: close"],
    &["-HX-Padding: 0", "-HX-Padding: 300", "-HX-Padding: 600000"],
];

const TARGETS: &[&str] = &["/", "/a/../b//c", "/%2F%20;x=1?q=%41&r", "/?", "/a:b@c"];

/// What `curl` prints after the body.
const SUMMARY: &str = "\n%{http_code} %header{x-reply} %header{content-type}";

/// Compares what the instance and the client see through both proxies.
pub fn compare(program: &Path, options: &SuiteOptions) -> Result<()> {
    let is_plain = options.packages.is_empty() && options.run == "." && !options.build_only;
    ensure!(is_plain, "the suite of the mesh is one test: leave out the options that choose tests");
    let (servers, ours) = (Servers::new(program)?, ports::reserve(2));
    let instance = TcpListener::bind("127.0.0.1:0")?;
    let to = [instance.local_addr()?.port()];
    std::thread::spawn(move || {
        instance.incoming().flatten().for_each(|it| _ = std::thread::spawn(|| serve(it)));
    });
    let [our_hop, their_hop] = [ours, ours + 1].map(|port| Hop { port, to: &to, protocol: "http" });
    let _ours = servers.proxy(program, ours, &our_hop.table("[[upstream]]"))?;
    let _theirs = servers.haproxy(&install::debian("haproxy", "haproxy")?, &their_hop, "", "")?;
    let upload = String::from_iter((0..200_000).map(|number| format!("{number} ")));
    std::fs::write(servers.folder.path().join("upload"), upload)?;
    for number in 0..REQUESTS {
        let choose = |row, all: &[&'static str]| all[hash((number, row)) as usize % all.len()];
        let chosen = CHOICES.iter().enumerate().map(|(row, all)| choose(row, all));
        let words = Vec::from_iter(chosen.filter(|it| !it.is_empty()).flat_map(|it| it.split('|')));
        let target = choose(CHOICES.len(), TARGETS);
        let send = |hop: &Hop| {
            let mut curl = servers.curl(&format!("--path-as-is 127.0.0.1:{}{target}", hop.port))?;
            curl.args(&words).args(["-w", SUMMARY]).read()
        };
        let (ours, theirs) = (send(&our_hop)?, send(&their_hop)?);
        let (short, other) = (ours.replace('~', ""), theirs.replace('~', ""));
        ensure!(ours == theirs, "{words:?} {target} gives\n{short}\nand in HAProxy\n{other}");
    }
    println!("{REQUESTS} requests give the same result through both proxies");
    Ok(())
}

/// Responds to each request with its description, in the way that its fields ask for.
fn serve(stream: TcpStream) -> Result<()> {
    let mut input = BufReader::new(&stream);
    loop {
        let lines = input.by_ref().lines().map_while(Result::ok);
        let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
        let (start, fields) = head.split_first().context("the connection has ended")?;
        let fields = fields.iter().filter_map(|field| field.split_once(':'));
        let mut fields = Vec::from_iter(fields.map(|it| (it.0.to_lowercase(), it.1.trim())));
        fields.sort_by(|a, b| a.0.cmp(&b.0));
        let field = |name| fields.iter().find(|it| it.0 == name).map_or("0", |it| it.1);
        if field("expect") != "0" {
            (&stream).write_all(b"HTTP/1.1 100 Continue\r\n\r\n")?;
        }
        let mut body = vec![0; field("content-length").parse()?];
        input.read_exact(&mut body)?;
        let is_of_hop = |name: &str| ["via", "connection", "expect"].contains(&name);
        let kept = Vec::from_iter(fields.iter().filter(|it| !is_of_hop(&it.0)));
        let (request, version) = start.rsplit_once(' ').context("the request has no version")?;
        let padding = "~".repeat(field("x-padding").parse()?);
        let text = format!("{request} {kept:?} {:x}{padding}", hash(&body));
        let (status, length) = (field("x-status"), text.len());
        let (rest, is_last) = match field("x-end") {
            _ if status == "304" => ("\r\n".into(), false),
            "length" => (format!("Content-Length: {length}\r\n\r\n{text}"), false),
            "chunks" if version == "HTTP/1.1" => {
                let chunks = format!("{length:x}\r\n{text}\r\n0\r\n\r\n");
                (format!("Transfer-Encoding: chunked\r\n\r\n{chunks}"), false)
            }
            _ => (format!("Connection: close\r\n\r\n{text}"), true),
        };
        let head = format!("HTTP/1.1 {status} X\r\nX-Reply: {length}\r\nContent-Type: a/b\r\n");
        (&stream).write_all((head + &rest).as_bytes())?;
        if is_last {
            return Ok(());
        }
    }
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}
