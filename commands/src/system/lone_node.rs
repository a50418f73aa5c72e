//! A node that serves the copy of a data directory to one backup, for a system whose data cannot
//! be read without running it.

use std::io::{self, Write};
use std::sync::mpsc::{self, Receiver};
use std::time::Duration;

use children::{Output, Process};
use clap::{Args, Command, FromArgMatches};
use node::tls::TlsFiles;
use node::{Address, private};
use serde_json::Value;

use super::addresses::Addresses;
use super::definition::System;
use super::operator::{Contact, Operator};
use crate::backup::{DataCopy, check_interrupt};
use crate::watch::ProgressLine;

/// The interval at which the wait for the node checks for Ctrl-C.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A child process that is the only member of its cluster, and calls no other node. Its ports are
/// on the loopback, and need secrets that only this process has. Dropping it ends the process.
pub struct LoneNode {
    /// Its port for clients.
    pub clients: Address,
    /// Its port for peers.
    pub contact: Contact,
    /// What its data may lack.
    pub warnings: Vec<String>,
    process: Option<Process>,
    copy: DataCopy,
}

impl LoneNode {
    /// Starts the node with this content of `--users-file`, and waits until it is ready.
    ///
    /// # Errors
    /// Returns why the node cannot go on alone.
    pub fn start<S: System>(copy: DataCopy, users: &str) -> io::Result<LoneNode> {
        LoneNode::start_with::<S>(copy, users, &[])
    }

    /// Does the same with further flags of `serve`.
    ///
    /// # Errors
    /// Returns why the node cannot go on alone.
    pub fn start_with<S: System>(
        copy: DataCopy,
        users: &str,
        flags: &[String],
    ) -> io::Result<LoneNode> {
        let secrets = copy.path().join("backup-secrets");
        let Addresses { clients, peers } = Addresses::local(children::free_ports(1));
        let files = TlsFiles::self_signed(&secrets, vec![peers.host.clone()]);
        let files = files.map_err(|why| io::Error::other(why.to_string()))?;
        private::create(secrets.join("users"))?.write_all(users.as_bytes())?;
        let tls = [
            format!("--peer-cert-file={}", files.certificate.display()),
            format!("--peer-key-file={}", files.key.display()),
            format!("--peer-trusted-ca-file={}", files.certificate.display()),
        ];
        let fixed = ["serve", "--force-new-cluster", "--isolated", "--with-parent", "--json"];
        let own = [
            format!("--data={}", copy.path().display()),
            format!("--listen={clients}/{peers}"),
            format!("--users-file={}", secrets.join("users").display()),
        ];
        let arguments = [&fixed.map(String::from)[..], &own, &tls, flags].concat();
        let contact = operator(&tls).contact::<S>(Some(peers))?;
        let (sender, outputs) = mpsc::channel();
        let process =
            Process::spawn(&std::env::current_exe()?, &arguments, move |it| _ = sender.send(it))?;
        let mut node = LoneNode {
            clients,
            contact,
            warnings: vec![copy.warning()],
            process: Some(process),
            copy,
        };
        node.wait_until_ready(&outputs)?;
        Ok(node)
    }

    fn wait_until_ready(&mut self, outputs: &Receiver<Output>) -> io::Result<()> {
        let mut progress = ProgressLine::new();
        let mut takeover = Vec::new();
        loop {
            check_interrupt()?;
            progress.show(format_args!("reading the log"));
            let event: Value = match outputs.recv_timeout(POLL_INTERVAL) {
                Ok(Output::Line(line)) => serde_json::from_str(&line).unwrap_or_default(),
                Ok(Output::Exited(exit)) => return Err(self.copy.explain(exit)),
                Err(_) => continue,
            };
            match event["event"].as_str() {
                Some("serving") => break,
                Some("forced") => takeover.extend(event["text"].as_str().map(String::from)),
                _ => {}
            }
        }
        progress.clear();
        // The first event advises the operator of a real cluster. Each further one names a loss.
        self.warnings.extend(takeover.into_iter().skip(1));
        Ok(())
    }
}

impl Drop for LoneNode {
    fn drop(&mut self) {
        if let Some(process) = self.process.take() {
            process.kill();
        }
    }
}

fn operator(flags: &[String]) -> Operator {
    let command = Operator::augment_args(Command::new("backup").no_binary_name(true));
    let parsed = command.try_get_matches_from(flags).and_then(|it| Operator::from_arg_matches(&it));
    parsed.expect("An operator has the same flags for TLS as a node.")
}
