//! Bayou's runbook for `drill`. A record is a row, tentative or committed.

use std::io;
use std::net::SocketAddr;

use commands::drill::{
    Connector, Departure, Design, Machine, Procedure, RecordError, Records, Runbook, Shell, Start,
    path_flag, post,
};
use serde_json::json;

/// The table has no unique key, so that a write that takes effect twice shows.
const SCHEMA: &str = "CREATE TABLE records (number); CREATE INDEX by_number ON records (number)";

pub struct BayouRunbook;

impl Runbook for BayouRunbook {
    fn name(&self) -> &'static str {
        "bayou"
    }

    fn design(&self) -> Design {
        Design::FixedPrimary
    }

    fn connector(&self) -> Connector {
        Connector::of::<Rows>()
    }

    fn exemption(&self, procedure: Procedure) -> Option<&'static str> {
        match procedure {
            Procedure::WrongMembers => Some("its nodes have no list of members"),
            Procedure::WrongClock => Some("its writes are ordered by logical clocks"),
            _ => None,
        }
    }

    fn prepare_start(&self, shell: &Shell, start: &Start) -> Result<Vec<String>, String> {
        if !start.node.data.exists() {
            create(shell, start)?;
        }
        let peers = start.others.iter().map(|peer| format!("--peer={}", peer.clients()));
        Ok(peers.chain([format!("--listen={}", start.node.clients())]).collect())
    }

    fn remove(
        &self,
        shell: &Shell,
        node: &Machine,
        others: &[Machine],
    ) -> Result<Departure, String> {
        shell.run(&["retire", &data(node)])?;
        shell.run(&["sync", &data(node), &others[0].clients().to_string()])?;
        Ok(Departure::IsStopped)
    }

    fn back_up(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&["backup", file, &data(node)])
    }
}

/// Creates the directory of the primary, or that of a replica which the primary invites.
fn create(shell: &Shell, start: &Start) -> Result<(), String> {
    let own = data(&start.node);
    match (start.founder(), &start.backup) {
        (Some(0), Some(file)) => shell.run(&["restore", file, "--replace", &own]),
        (Some(0), None) => {
            shell.run(&["create", &own])?;
            shell.run(&["write", &own, SCHEMA])
        }
        _ => {
            let invitation = shell.path("invitation").display().to_string();
            shell.run(&["invite", &invitation, &data(&start.founders[0])])?;
            shell.run(&["create", &own, "--from", &invitation])
        }
    }
}

fn data(node: &Machine) -> String {
    path_flag("--data", &node.data)
}

struct Rows(SocketAddr);

impl Records for Rows {
    async fn open(node: SocketAddr) -> io::Result<Rows> {
        Ok(Rows(node))
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let write = json!({ "update": format!("INSERT INTO records VALUES ({number})") });
        post(self.0, "/write", &write).await.map(drop)
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let query = format!("SELECT count(*) FROM records WHERE number = {number}");
        let table = post(self.0, "/read", &json!({ "query": query })).await?;
        match table["rows"][0][0].as_u64() {
            Some(0) => Ok(false),
            Some(1) => Ok(true),
            _ => Err(RecordError::Invalid(table.to_string())),
        }
    }
}
