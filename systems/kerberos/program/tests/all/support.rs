//! A cluster, its commands, and a client that speaks to one node at a time.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::SystemTime;

use kerberos::client::{Client, Credential, TicketRequest};
use kerberos::crypto::{Entropy, Key, KeyKind};
use kerberos::principal::salt;
use kerberos::{Now, code};
use testkit::{Cluster, DEADLINE, wait_for};

pub const PROGRAM: &str = env!("CARGO_BIN_EXE_synod-kerberos");
pub const REALM: &str = "SYNOD.TEST";
pub const TICKETS: &str = "krbtgt/SYNOD.TEST";

/// The flag for the one type of key whose password is quick to stretch.
pub const QUICK: &str = "--enctypes aes128-cts-hmac-sha1-96";

pub struct Site(pub Cluster);

pub fn source(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

pub fn now() -> Now {
    Now { seconds: SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs() as i64, microseconds: 0 }
}

pub fn key(name: &str, password: &str) -> Key {
    Key::from_password(KeyKind::Aes128Sha1, password.as_bytes(), salt(REALM, name).as_bytes())
}

pub fn client(name: &str) -> Client {
    let mut secret = [0; 32];
    getrandom::fill(&mut secret).unwrap();
    Client::new(REALM, name, Entropy::new(secret))
}

pub fn login(name: &str, key: Key, service: &str) -> TicketRequest {
    let mut client = client(name);
    let body = client.body(service);
    client.log_in(&body, key, now())
}

/// Runs the program in a folder, without any variable. Returns its output, or its error.
pub fn run(folder: &Path, line: &str) -> Result<String, String> {
    let mut command = Command::new(PROGRAM);
    let Output { status, stdout, stderr } =
        command.args(line.split(' ')).current_dir(folder).env_clear().output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    if status.success() { Ok(text(stdout)) } else { Err(text(stderr)) }
}

impl Site {
    /// Returns the folder in which commands run.
    pub fn folder(&self) -> PathBuf {
        self.0.data().parent().unwrap().into()
    }

    /// Runs a command of an administrator, again if an election has failed it.
    pub fn run(&self, node: u16, line: &str) -> Result<String, String> {
        let line = format!("{line} --endpoints {}", self.0.endpoint(node));
        let is_final = |result: &Result<_, String>| {
            !result.as_ref().is_err_and(|why| why.contains("another node"))
        };
        wait_for(&line, || Some(run(&self.folder(), &line)).filter(is_final))
    }

    /// Sends a request over TCP, again until the node is available.
    pub fn send(&self, node: u16, request: &[u8]) -> Vec<u8> {
        let once = || {
            let mut stream = TcpStream::connect(self.0.endpoint(node)).ok()?;
            stream.set_read_timeout(Some(DEADLINE)).unwrap();
            stream.write_all(&[&(request.len() as u32).to_be_bytes(), request].concat()).ok()?;
            let mut length = [0; 4];
            stream.read_exact(&mut length).ok()?;
            let mut response = vec![0; u32::from_be_bytes(length) as usize];
            stream.read_exact(&mut response).ok()?;
            let error = kerberos::envelope::split(&response).map_or(&response[..], |it| it.2);
            (kerberos::client::error(error).code != code::SVC_UNAVAILABLE).then_some(response)
        };
        wait_for("an available node", once)
    }

    pub fn log_in(&self, node: u16, name: &str, key: Key) -> Result<Credential, i64> {
        let request = login(name, key, TICKETS);
        request.finish(&self.send(node, &request.bytes), None).map_err(|refusal| refusal.code)
    }
}
