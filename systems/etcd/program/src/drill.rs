//! The store's runbook for `drill`. What operators do with `etcdctl` goes through the JSON gateway.

use std::io;
use std::net::SocketAddr;

use base64::prelude::{BASE64_STANDARD, Engine};
use commands::drill::{
    Bank, BankConnector, Connector, Departure, Design, Machine, RecordError, Records, Runbook,
    Shell, SlotConnector, Slots, Start, Transfer, path_flag, post,
};
use serde_json::{Value, json};

/// The revisions between two compactions, and those that stay readable after one.
const KEPT_REVISIONS: u64 = 500;

/// The commands with which the store is operated.
pub struct StoreRunbook;

impl Runbook for StoreRunbook {
    fn name(&self) -> &'static str {
        "etcd"
    }

    fn design(&self) -> Design {
        Design::Consensus
    }

    fn connector(&self) -> Connector {
        Connector::of::<Keys>()
    }

    fn slots(&self) -> Option<SlotConnector> {
        Some(SlotConnector::of::<Keys>())
    }

    fn bank(&self) -> Option<BankConnector> {
        Some(BankConnector::of::<Accounts>())
    }

    fn prepare_start(&self, shell: &Shell, start: &Start) -> Result<Vec<String>, String> {
        if let (Some(file), Some(place)) = (&start.backup, start.founder()) {
            let data = path_flag("--data", &start.node.data);
            let cluster = format!("--cluster={:x}", start.cluster);
            let nodes = format!("--nodes={}", start.founders.len());
            shell.run(&["restore", file, &data, &cluster, &nodes, &format!("--node={place}")])?;
        }
        Ok(start.member_flags(Machine::clients))
    }

    fn announce_move(
        &self,
        shell: &Shell,
        from: &Machine,
        to: &Machine,
        contact: &Machine,
    ) -> Result<(), String> {
        let update = json!({ "ID": member_id(shell, from, contact)?, "peerURLs": peer_urls(to) });
        shell.post(contact.clients(), "/v3/cluster/member/update", &update).map(drop)
    }

    fn remove(
        &self,
        shell: &Shell,
        node: &Machine,
        others: &[Machine],
    ) -> Result<Departure, String> {
        let member = json!({ "ID": member_id(shell, node, &others[0])? });
        shell.post(others[0].clients(), "/v3/cluster/member/remove", &member)?;
        Ok(Departure::Exits)
    }

    fn back_up(&self, shell: &Shell, node: &Machine, file: &str) -> Result<(), String> {
        shell.run(&["backup", file, &format!("--endpoints={}", node.clients())])
    }
}

fn member_id(shell: &Shell, node: &Machine, contact: &Machine) -> Result<Value, String> {
    let list = shell.post(contact.clients(), "/v3/cluster/member/list", &json!({}))?;
    let mut members = list["members"].as_array().into_iter().flatten();
    let member = members.find(|member| member["peerURLs"] == peer_urls(node));
    Ok(member.ok_or(format!("{} is not among the members: {list}", node.name))?["ID"].clone())
}

fn peer_urls(node: &Machine) -> Value {
    json!([format!("http://{}", node.peers())])
}

/// A client whose records are keys that have themselves as their values.
struct Keys(SocketAddr);

impl Records for Keys {
    async fn open(node: SocketAddr) -> io::Result<Keys> {
        Ok(Keys(node))
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let put = json!({ "key": key(number), "value": key(number) });
        post(self.0, "/v3/kv/put", &put).await.map(drop)
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        let range = post(self.0, "/v3/kv/range", &json!({ "key": key(number) })).await?;
        match &range["kvs"][0] {
            Value::Null => Ok(false),
            pair if pair["value"] == key(number) => Ok(true),
            pair => Err(RecordError::Invalid(pair.to_string())),
        }
    }
}

impl Slots for Keys {
    async fn open(node: SocketAddr) -> io::Result<Keys> {
        Ok(Keys(node))
    }

    /// Also compacts the history now and then, as Kubernetes does.
    async fn set(&mut self, slot: u64, value: Option<&str>) -> Result<(), RecordError> {
        let mut request = json!({ "key": slot_key(slot) });
        let mut path = "/v3/kv/deleterange";
        if let Some(value) = value {
            request["value"] = BASE64_STANDARD.encode(value).into();
            path = "/v3/kv/put";
        }
        let response = post(self.0, path, &request).await?;
        let revision = response["header"]["revision"].as_str().and_then(|it| it.parse().ok());
        let revision: u64 = revision.ok_or_else(|| RecordError::Invalid(response.to_string()))?;
        if revision > KEPT_REVISIONS && revision.is_multiple_of(KEPT_REVISIONS) {
            let compaction = json!({ "revision": revision - KEPT_REVISIONS });
            // The next one does the work of one that fails.
            _ = post(self.0, "/v3/kv/compaction", &compaction).await;
        }
        Ok(())
    }

    async fn get(&mut self, slot: u64) -> Result<Option<String>, RecordError> {
        let range = post(self.0, "/v3/kv/range", &json!({ "key": slot_key(slot) })).await?;
        let Some(value) = range["kvs"][0]["value"].as_str() else { return Ok(None) };
        let value = BASE64_STANDARD.decode(value);
        let value = value.map_err(|why| RecordError::Invalid(why.to_string()))?;
        Ok(Some(String::from_utf8_lossy(&value).into()))
    }
}

/// A client whose transfers compare the revisions of both accounts.
struct Accounts(Keys);

/// The balance of an account, and the revision of its last change.
struct Account {
    key: String,
    balance: i64,
    revision: Value,
}

impl Accounts {
    async fn read(&self, account: u64) -> Result<Account, RecordError> {
        let key = BASE64_STANDARD.encode(format!("account-{account}"));
        let range = post(self.0.0, "/v3/kv/range", &json!({ "key": key })).await?;
        let pair = &range["kvs"][0];
        let Some(value) = pair["value"].as_str() else {
            return Ok(Account { key, balance: 0, revision: 0.into() });
        };
        let balance = BASE64_STANDARD.decode(value).ok().and_then(|it| it.try_into().ok());
        let balance = balance.ok_or_else(|| RecordError::Invalid(pair.to_string()))?;
        Ok(Account {
            key,
            balance: i64::from_be_bytes(balance),
            revision: pair["mod_revision"].clone(),
        })
    }
}

impl Records for Accounts {
    async fn open(node: SocketAddr) -> io::Result<Accounts> {
        Ok(Accounts(Keys(node)))
    }

    async fn insert(&mut self, number: u64) -> Result<(), RecordError> {
        let Transfer { from, to, amount, .. } = Transfer::of(number);
        let put =
            |key: &str, value: String| json!({ "request_put": { "key": key, "value": value } });
        loop {
            let mut compare = Vec::new();
            let mut success = vec![put(&key(number), key(number))];
            for (account, change) in [(from, -amount), (to, amount)] {
                let Account { key, balance, revision } = self.read(account).await?;
                compare.push(json!({ "key": key, "target": "MOD", "mod_revision": revision }));
                success.push(put(&key, BASE64_STANDARD.encode((balance + change).to_be_bytes())));
            }
            let transaction = json!({ "compare": compare, "success": success });
            if post(self.0.0, "/v3/kv/txn", &transaction).await?["succeeded"] == true {
                return Ok(());
            }
        }
    }

    async fn has(&mut self, number: u64) -> Result<bool, RecordError> {
        self.0.has(number).await
    }
}

impl Bank for Accounts {
    async fn balance(&mut self, account: u64) -> Result<i64, RecordError> {
        Ok(self.read(account).await?.balance)
    }

    async fn ruin(&mut self) -> Result<(), RecordError> {
        let [key, end] = ["account-", "account."].map(|it| BASE64_STANDARD.encode(it));
        post(self.0.0, "/v3/kv/deleterange", &json!({ "key": key, "range_end": end }))
            .await
            .map(drop)
    }
}

fn slot_key(slot: u64) -> String {
    BASE64_STANDARD.encode(format!("slot-{slot}"))
}

/// Returns a key in base64, which any twenty digits are.
fn key(number: u64) -> String {
    format!("{number:020}")
}
