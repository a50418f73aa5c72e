//! The chores of a running node: the format of the database, the members that `zoo.cfg` asks for,
//! and key stores that have changed.

use std::collections::BTreeMap;
use std::time::Duration;

use commands::system::{all_members_answer, change_members};
use node::{Address, Url};
use replica::joiner::MemberCall;
use replica::{Member, Operation, ReplicatedCommand};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use zookeeper::Database;
use zookeeper::database::{Command, FORMAT};
use zookeeper::server::{Call, Mode, Overview, Reply};
use zookeeper::server_list::obsolete_member;

use crate::front::Front;
use crate::keystore::Conversion;
use crate::launch::{Launch, Record};
use crate::survey::{self, Answer, Caller};

/// The pause between two attempts at a chore.
const INTERVAL: Duration = Duration::from_secs(1);

/// Does all chores. Those of a node without `zoo.cfg` end with the upgrade.
pub async fn run(front: &Front) {
    let Some(launch) = front.launch.as_deref() else { return upgrade(front).await };
    let members = async {
        wait_for_cluster(front, launch).await;
        tokio::join!(gain_vote(front, launch), remove_obsolete_members(front));
    };
    tokio::join!(upgrade(front), members, follow_stores(&launch.conversions));
}

/// Moves the cluster to the latest format once every member knows it.
async fn upgrade(front: &Front) {
    let Front { node, config, .. } = front;
    let knows_format =
        |answer: &[u8]| serde_json::from_slice(answer).is_ok_and(|it: u64| it >= FORMAT);
    node.ready().await;
    while inspect(front).await.is_none_or(|overview| !overview.is_upgraded) {
        if leads(front) && all_members_answer(node, config, survey::FORMAT, knows_format).await {
            let operation = Operation::Update(ReplicatedCommand::Machine(Command::Upgrade));
            if node.call(operation.into(), 0).await.is_ok() {
                info!(event = "upgraded", "the database has format {FORMAT}");
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Waits until the node serves. A new server may have started before the cluster that it is to
/// join. It then waits for founders that never come, so it starts again once that cluster runs.
async fn wait_for_cluster(front: &Front, launch: &Launch) {
    let Record { list, founders, has_served, .. } = &launch.record;
    save(front, &launch.record);
    let is_foreign = |it: &Answer| it.roster.is_some() && it.cluster != front.config.cluster;
    while timeout(INTERVAL, front.node.ready()).await.is_err() {
        if *has_served || founders.is_empty() {
            continue;
        }
        let addresses = list.servers.values().filter_map(|address| address.parse().ok()).collect();
        if let Some(other) = ask(front, addresses).await.into_iter().find(is_foreign)
            && !front.node.status().is_ready()
        {
            info!(event = "joining", "{} runs in a cluster, which this node joins", other.address);
            let arguments = [&["start".into(), "--join".into()], &launch.arguments[..]].concat();
            let Err(failure) = launch.execute(&arguments);
            warn!(event = "joining", "{failure}");
        }
    }
    save(front, &Record { has_served: true, ..launch.record.clone() });
}

fn save(front: &Front, record: &Record) {
    if let Err(error) = record.write(&front.config.data) {
        warn!(
            event = "setting",
            "cannot record the servers, so keep their list unchanged: {error}"
        );
    }
}

/// Promotes this node if its line no longer says `:observer`.
async fn gain_vote(front: &Front, launch: &Launch) {
    if !launch.wants_vote {
        return;
    }
    loop {
        match inspect(front).await.and_then(|overview| overview.mode) {
            Some(Mode::Observer) => _ = change(front, MemberCall::Promote(front.config.me)).await,
            Some(Mode::ReadOnly) | None => {}
            Some(_) => return,
        }
        sleep(INTERVAL).await;
    }
}

/// Removes the members that have stopped and that the files no longer list, while this node leads.
async fn remove_obsolete_members(front: &Front) {
    loop {
        sleep(2 * INTERVAL).await;
        if !leads(front) {
            continue;
        }
        let members = front.node.report().await.unwrap_or_default().members;
        let connected = front.node.status().connected();
        if members.iter().all(|it| it.number == front.config.me || connected.contains(&it.number)) {
            continue;
        }
        let address = |url: &String| url.parse::<Url>().ok()?.address().cloned();
        let addresses = members.iter().flat_map(|it| &it.peers).filter_map(address).collect();
        let mut answers = ask(front, addresses).await;
        answers.retain(|answer| answer.cluster == front.config.cluster);
        // A member whose list is unknown may still want the silent one.
        let lists = answers.into_iter().map(|it| Some((it.node, it.list?)));
        let Some(lists) = lists.collect::<Option<BTreeMap<_, _>>>() else { continue };
        if lists.values().any(|list| list.servers.is_empty()) {
            continue;
        }
        let members = BTreeMap::from_iter(members.into_iter().map(|it| {
            let is_learner = it.role == "learner";
            (it.number, Member { name: it.name, is_learner, ..Member::default() })
        }));
        if let Some(number) = obsolete_member(&members, &lists)
            && !connected.contains(&number)
            && change(front, MemberCall::Remove(number)).await
        {
            let name = &members[&number].name;
            info!(event = "removed", "{number} ({name}) was dropped or replaced, and is removed");
        }
    }
}

/// Converts each store again when its file changes. The ports notice the result by themselves.
async fn follow_stores(conversions: &[Conversion]) {
    let mut contents = vec![None; conversions.len()];
    while !conversions.is_empty() {
        sleep(INTERVAL).await;
        for (conversion, last) in conversions.iter().zip(&mut contents) {
            let content = conversion.read();
            if last.replace(content.clone()).as_ref() == Some(&content) {
                continue;
            }
            if let Err(why) = content.and_then(|it| conversion.write(&it)) {
                let file = conversion.source.display();
                warn!(event = "certificate", "keeps the previous content of {file}: {why}");
            }
        }
    }
}

fn leads(front: &Front) -> bool {
    front.node.status().leader() == Some(front.config.me)
}

async fn inspect(front: &Front) -> Option<Box<Overview>> {
    match front.node.call(Call::Inspect(false), 0).await {
        Ok(Reply::Overview(overview)) => Some(overview),
        _ => None,
    }
}

async fn ask(front: &Front, addresses: Vec<Address>) -> Vec<Answer> {
    let caller = Caller::of(&front.config);
    tokio::task::spawn_blocking(move || caller.ask_all(addresses)).await.unwrap_or_default()
}

/// Changes the members, and returns whether that has succeeded.
async fn change(front: &Front, call: MemberCall) -> bool {
    change_members::<Database, _>(&call, &front.config, &front.node).await.is_ok()
}
