//! Asks the other members for their reports, at their peer ports. A browser then needs to reach
//! only one node, and the admin ports can stay on loopback.

use std::io::ErrorKind;
use std::thread;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::cluster::{Cluster, Contact, Member};
use super::content::Content;
use super::departures::Notice;
use super::finding::quote;
use super::load::Window;
use super::report::NodeReport;
use super::snapshot::{Description, MemberState};
use crate::{Config, Detours, Url};

/// The beginning of the question. The query of a [`Window`] follows.
const QUESTION: &str = "console?";

/// The time for an answer. A member waits for its event loop for 1 s, and for its system for 0.5 s.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The longest time by which a silent member delays the exit of a node.
const NOTICE_TIMEOUT: Duration = Duration::from_secs(1);

/// The workers that one survey asks. Each takes a thread and a connection, at most once a second.
const MAX_WORKERS: usize = 64;

/// Returns whether a question at the peer port is that of a console.
pub fn asks_for_report(question: &[u8]) -> bool {
    question.starts_with(QUESTION.as_bytes())
}

/// Returns the window that such a question names.
pub(super) fn window_of(question: &[u8]) -> Window {
    let query = question.strip_prefix(QUESTION.as_bytes()).unwrap_or_default();
    Window::from_query(&String::from_utf8_lossy(query))
}

/// Returns the cluster with the reports of these members.
pub(super) async fn gather(
    description: &Description,
    content: &Content,
    detours: &Detours,
    mut members: Vec<MemberState>,
    own: NodeReport,
    window: Window,
) -> Cluster {
    let me = description.me;
    if members.iter().all(|member| member.number != me) {
        members.push(MemberState { number: me, ..MemberState::default() });
    }
    if let Some(list) = &content.workers {
        let mut workers = list();
        // If they are too many, those that have stopped matter most.
        workers.sort_by_key(|worker| worker.is_connected);
        workers.truncate(MAX_WORKERS);
        workers.sort_by_key(|worker| worker.number);
        members.extend(workers);
    }
    let deadline = Instant::now() + TIMEOUT;
    let mut answers = Vec::new();
    for member in &members {
        answers.push(match &content.config {
            Some(config) if member.number != me => {
                let question = format!("{QUESTION}{}", window.query());
                Some(ask(config.clone(), detours, member, question.into()))
            }
            _ => None,
        });
    }
    let here = members.iter().find(|member| member.number == me);
    let address =
        here.and_then(|it| Some(it.peers.first()?.parse::<Url>().ok()?.address()?.clone()));
    let mut cluster = Cluster::new(description.clone(), content.profile);
    for (state, answer) in members.into_iter().zip(answers) {
        let contact = match answer {
            Some(answer) => {
                let answer = timeout_at(deadline, answer).await.ok().and_then(Result::ok);
                Contact::from_answer(answer.as_deref(), description.cluster, &state)
            }
            None if state.number == me => Contact::Reported(Box::new(own.clone())),
            None if state.is_connected => Contact::Unasked,
            None => Contact::Down,
        };
        let number = state.number;
        let mut member = Member::new(MemberState { name: number.to_string(), ..state }, contact);
        if content.profile.removes_members
            && let Some(address) = &address
        {
            let program = crate::program::name();
            let address = quote(&address.to_string());
            member.removal = Some(format!("{program} members {address} --remove {number}"));
        }
        cluster.members.push(member);
    }
    cluster
}

/// Sends a notice to the other members, and waits briefly until they have it.
pub(super) async fn notify(
    config: &Config,
    detours: &Detours,
    members: &[MemberState],
    notice: &Notice,
) {
    let deadline = Instant::now() + NOTICE_TIMEOUT;
    let others = members.iter().filter(|member| member.number != config.me);
    let send = |member| ask(config.clone(), detours, member, notice.encode());
    for answer in Vec::from_iter(others.map(send)) {
        _ = timeout_at(deadline, answer).await; // A lost notice affects only the console.
    }
}

/// Asks at each URL of a member until one answers. A refusal gives an empty answer.
fn ask(
    config: Config,
    detours: &Detours,
    member: &MemberState,
    question: Vec<u8>,
) -> oneshot::Receiver<Vec<u8>> {
    let urls = [detours.of(member.number), member.peers.clone()].concat();
    let (sender, answer) = oneshot::channel();
    let run = move || {
        let Config { peer_access, tls, engine, .. } = config;
        for url in urls.iter().filter_map(|url| url.parse::<Url>().ok()) {
            let Some(address) = url.address() else { continue };
            let bytes = match peer_access.ask(address, tls.as_deref(), engine, &question, TIMEOUT) {
                Ok(bytes) => bytes,
                // The member runs, but has other secrets.
                Err(error) if error.kind() == ErrorKind::PermissionDenied => Vec::new(),
                Err(_) => continue,
            };
            _ = sender.send(bytes); // The console may have stopped waiting.
            return;
        }
    };
    // A blocking task of the runtime would delay the node's exit. Without a thread, the member
    // counts as silent.
    _ = thread::Builder::new().spawn(run);
    answer
}
