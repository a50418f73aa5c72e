//! Attachments while a cluster is upgraded: none may reach a program that does not know them.

use std::fs;
use std::io;
use std::net::{TcpListener, TcpStream};
use std::thread;

use coda::interface::Command;
use coda::server::{Request, Response};
use login::{Login, Service, Token};
use replica::Operation;
use testkit::{DEADLINE, wait_for};

use crate::stored::sample;
use crate::support::{Site, has_fuse};

const SERVICE: Service = Service { magic: *b"synodco1", program: "synod-coda", max_frame: 1 << 20 };

/// Writes 80,000 bytes in small files, and reads them at the other mount. Returns whether they have
/// entered the log of the first server. That is masked, so only its growth tells.
fn attaches(site: &Site, writer: &str, reader: &str) -> bool {
    let logged_bytes = || {
        let log = fs::read(site.servers.newest_segment(0)).unwrap();
        log.iter().filter(|byte| **byte != 0).count()
    };
    let before = logged_bytes();
    site.shell(&format!("head -c 80000 /dev/urandom > all; split -b 4000 all {writer}/part"));
    site.sync(&format!("{writer} {reader}"));
    site.shell(&format!("cat {reader}/part* | cmp - all"));
    logged_bytes() - before > 70_000
}

/// Passes requests on to a server. As a server of format 7 does, it hangs up at an attachment.
fn serve_format_7(login: &Login, socket: TcpStream, server: &str) -> io::Result<()> {
    let mut client = login.accept(socket, &7_u64)?;
    let (mut server, _) = login.connect::<u64>(server, DEADLINE)?;
    loop {
        let request: Request = client.receive()?;
        if matches!(request, Request::Call(Operation::Update(Command::Attach(..)))) {
            return Ok(());
        }
        server.send(&request)?;
        client.send(&server.receive::<Result<Response, String>>()?)?;
    }
}

#[test]
fn a_client_of_a_server_of_format_7_uploads_its_small_files() {
    if !has_fuse() {
        return;
    }
    let site = Site::new(1);
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (token, server) = (site.path("token"), site.servers.endpoint(0));
    thread::spawn(move || {
        for socket in listener.incoming() {
            let login = Login { service: &SERVICE, token: Token::read(&token).unwrap(), tls: None };
            let server = server.clone();
            thread::spawn(move || serve_format_7(&login, socket?, &server));
        }
    });
    let _mounts = [site.mount("a", &["--endpoints", &address]), site.mount("b", &[])];
    assert!(!attaches(&site, "a", "b"));
    assert!(attaches(&site, "b", "a"));
}

#[test]
fn no_attachment_enters_the_log_until_every_member_has_told_its_format() {
    if !has_fuse() {
        return;
    }
    // Two of three members start on the kept logs of format 7.
    let mut site = Site::new(3);
    site.servers.stop();
    let (kept, data) = (sample("../v7/cluster"), site.servers.data());
    fs::remove_dir_all(&data).unwrap();
    site.shell(&format!("cp -r '{}' '{}'", kept.display(), data.display()));
    site.servers.restart(0).unwrap();
    site.servers.restart(1).unwrap();
    site.servers.leader_after(0);
    let _mounts = [site.mount("a", &[]), site.mount("b", &[])];
    assert!(!attaches(&site, "a", "b"));
    // What format 7 has brought goes on working.
    site.shell(r#"python3 -c 'import os; os.setxattr("a/partaa", "user.tag", b"red")'"#);
    site.sync("a b");

    site.servers.restart(2).unwrap();
    wait_for("attachments in the log", || attaches(&site, "a", "b").then_some(()));
}
