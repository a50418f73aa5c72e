//! The I/O of a client's `reconfig`: the calls that its [`Carrier`] makes here and at other nodes.

use std::time::Duration;

use futures_util::stream::{FuturesUnordered, StreamExt};
use model::NodeId;
use node::{Config, Handle, Url};
use replica::joiner;
use tokio::time::{sleep, timeout};
use zookeeper::carrier::{CHECK_INTERVAL, Carrier, Step, TIMEOUT};
use zookeeper::reconfiguration::{Plan, Reconfiguration};
use zookeeper::response::{Error, Outcome, Response, Zxid};
use zookeeper::server::{Call, ConnectionId, Reply};

use crate::front::{Front, Process};

/// The first bytes of the questions at the peer port. A plan follows.
const BEGIN: u8 = 3;
const RESULT: u8 = 4;

/// The time that another node has for its answer: that of a client's request.
const PEER_TIMEOUT: Duration = Duration::from_secs(7);

/// The response to a `reconfig`. An error means that nothing has changed.
pub struct Reconfigured {
    pub zxid: Zxid,
    pub outcome: Outcome,
    pub is_node_removed: bool,
}

/// Makes the changes. Returns `None` if the outcome is unknown, which the protocol expresses by the
/// end of the connection. A request that needs no change keeps the version.
pub async fn reconfigure(
    front: &Front,
    id: ConnectionId,
    wanted: Box<Reconfiguration>,
) -> Option<Reconfigured> {
    let (mut carrier, mut step) = Carrier::start(front.config.me, id, wanted, None);
    loop {
        let result = match step {
            Step::Call(own) => call(&front.node, own).await,
            Step::Begin(plan) => begin(front, &plan).await.map(|outcome| (0, outcome)),
            Step::Await(plan) => {
                let response = timeout(TIMEOUT, wait_for_result(front, &carrier, &plan)).await;
                response.ok().flatten().map(|response| (0, Ok(response)))
            }
            Step::Respond(zxid, outcome, is_node_removed) => {
                return Some(Reconfigured { zxid, outcome, is_node_removed });
            }
            Step::Disconnect => return None,
        };
        step = carrier.advance(result);
    }
}

/// Answers a question at the peer port, if it is about a plan.
pub async fn answer(question: &[u8], config: &Config, node: &Handle<Process>) -> Option<Vec<u8>> {
    let step = match question.split_first()? {
        (&BEGIN, plan) => {
            let mut connected = node.status().connected();
            connected.push(config.me);
            Call::BeginPlan(serde_json::from_slice(plan).ok()?, connected)
        }
        (&RESULT, plan) => Call::PlanResult(serde_json::from_slice(plan).ok()?),
        _ => return None,
    };
    let outcome = call(node, step).await.map(|(_, outcome)| outcome);
    Some(serde_json::to_vec(&outcome).expect("An outcome is valid JSON."))
}

async fn begin(front: &Front, plan: &Plan) -> Option<Outcome> {
    ask(front, front.node.status().leader()?, BEGIN, plan).await
}

async fn wait_for_result(front: &Front, carrier: &Carrier, plan: &Plan) -> Option<Response> {
    let members = front.node.report().await?.members;
    let witnesses = carrier.witnesses(plan, members.iter().map(|it| it.number));
    let watch = |witness| async move {
        loop {
            if let Some(Ok(response)) = ask(front, witness, RESULT, plan).await {
                return response;
            }
            sleep(CHECK_INTERVAL).await;
        }
    };
    FuturesUnordered::from_iter(witnesses.into_iter().map(watch)).next().await
}

/// Asks a member, which may be this one. Returns `None` if it does not answer.
async fn ask(front: &Front, member: NodeId, kind: u8, plan: &Plan) -> Option<Outcome> {
    let mut question = vec![kind];
    serde_json::to_writer(&mut question, plan).expect("A plan is valid JSON.");
    let bytes = if member == front.config.me {
        answer(&question, &front.config, &front.node).await?
    } else {
        let members = front.node.report().await?.members;
        let url: Url =
            members.iter().find(|it| it.number == member)?.peers.first()?.parse().ok()?;
        let Config { tls, engine, peer_access, .. } = front.config.clone();
        let ask = move || {
            peer_access.ask(url.address()?, tls.as_deref(), engine, &question, PEER_TIMEOUT).ok()
        };
        tokio::task::spawn_blocking(ask).await.ok()??
    };
    if kind == BEGIN
        && let Ok(joiner::Response::Failed(why)) = serde_json::from_slice(&bytes)
    {
        tracing::warn!(event = "reconfig", "the leader {member} refuses a reconfig: {why}");
        return Some(Err(Error::ReconfigDisabled));
    }
    serde_json::from_slice(&bytes).ok()?
}

async fn call(node: &Handle<Process>, call: Call) -> Option<(Zxid, Outcome)> {
    match node.call(call, 0).await {
        Ok(Reply::Response(zxid, outcome)) => Some((zxid, outcome)),
        _ => None,
    }
}
