//! The chores of a node that has started from `zoo.cfg`: the members that it asks for, its
//! `dynamicConfigFile`, and key stores that have changed.

use std::collections::BTreeMap;
use std::time::Duration;

use commands::system::change_members;
use node::request_queue::lock;
use node::{Address, Url};
use replica::Member;
use replica::joiner::MemberCall;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};
use zookeeper::Database;
use zookeeper::dynamic_file::Update;
use zookeeper::server::Mode;
use zookeeper::server_list::obsolete_member;

use crate::front::Front;
use crate::keystore::Conversion;
use crate::launch::{Launch, Record};
use crate::survey::{Answer, Caller};

/// The pause between two attempts at a chore.
const INTERVAL: Duration = Duration::from_secs(1);

/// Does all chores.
pub async fn run(front: &Front) {
    let Some(launch) = front.launch.as_deref() else { return };
    let members = async {
        wait_for_cluster(front, launch).await;
        tokio::join!(
            gain_vote(front, launch),
            remove_obsolete_members(front),
            follow_members(front, launch)
        );
    };
    tokio::join!(members, follow_stores(&launch.conversions));
}

/// Waits until the node serves. A new server may have started before the cluster that it is to
/// join. It then waits for founders that never come, so it starts again once that cluster runs.
async fn wait_for_cluster(front: &Front, launch: &Launch) {
    let Record { list, founders, has_served, .. } = &launch.record;
    save(front, &launch.record);
    let is_foreign = |it: &Answer| it.roster.is_some() && it.cluster != front.config.cluster;
    // Founders whose files spell the hosts differently agree on the lowest number.
    let has_precedence = |it: &Answer| {
        let has_same_servers = it.list.as_ref().is_some_and(|other| other.has_same_ports(list));
        it.cluster < front.config.cluster && has_same_servers
    };
    let mut has_warned = false;
    while timeout(INTERVAL, front.node.ready()).await.is_err() {
        if *has_served || founders.is_empty() {
            continue;
        }
        let addresses = list.servers.values().filter_map(|address| address.parse().ok()).collect();
        let answers = ask(front, addresses).await;
        if front.node.status().is_ready() {
            break;
        }
        if let Some(other) = answers.iter().find(|it| is_foreign(it)) {
            info!(event = "joining", "{} runs in a cluster, which this node joins", other.address);
            let Err(failure) = launch.start_again(&["--join"]);
            warn!(event = "joining", "{failure}");
        } else if answers.iter().any(has_precedence) {
            let Err(failure) = launch.start_again(&[]);
            warn!(event = "joining", "{failure}");
        } else if let Some(other) = answers.iter().find(|it| it.cluster != front.config.cluster)
            && !std::mem::replace(&mut has_warned, true)
        {
            warn!(
                event = "joining",
                "{} has other founders in its file, so this node waits. If the cluster is new, \
                 give all of them the same servers, and start them with empty directories",
                other.address
            );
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

/// Carries each change of the members into the `dynamicConfigFile`.
async fn follow_members(front: &Front, launch: &Launch) {
    let Some(file) = &launch.dynamic_file else { return };
    let mut record = Record { has_served: true, ..launch.record.clone() };
    let version = |text: &str| u64::from_str_radix(text.rsplit_once("version=")?.1, 16).ok();
    let mut has_warned = false;
    loop {
        // A node that has restarted passes through earlier versions.
        if let Some(overview) = front.inspect().await
            && version(&overview.configuration) > version(&record.configuration)
        {
            let update = Update::new(file.id, &record.configuration, &overview.configuration);
            match file.write(&update) {
                Ok(()) => {
                    update.apply_to_list(&mut record.list);
                    *lock(&front.server_list) = Some(record.list.clone());
                    record.configuration = overview.configuration;
                    save(front, &record);
                }
                Err(failure) if !std::mem::replace(&mut has_warned, true) => {
                    warn!(event = "setting", "cannot record the members: {failure}");
                }
                Err(_) => {}
            }
        }
        sleep(INTERVAL).await;
    }
}

/// Promotes this node if its line no longer says `:observer`.
async fn gain_vote(front: &Front, launch: &Launch) {
    if !launch.wants_vote {
        return;
    }
    loop {
        match front.inspect().await.and_then(|overview| overview.mode) {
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
        if !front.leads() {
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

async fn ask(front: &Front, addresses: Vec<Address>) -> Vec<Answer> {
    let caller = Caller::of(&front.config);
    tokio::task::spawn_blocking(move || caller.ask_all(addresses)).await.unwrap_or_default()
}

/// Changes the members, and returns whether that has succeeded.
async fn change(front: &Front, call: MemberCall) -> bool {
    change_members::<Database, _>(&call, &front.config, &front.node).await.is_ok()
}
