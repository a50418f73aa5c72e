//! The paths that change something, except those of keys.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use mesh::shared::{Deregistration, Request};
use mesh::{Check, CheckDefinition, Command, Health, Kind, Reply};
use mesh::{MAINTENANCE, NODE, NODE_MAINTENANCE};
use serde_json::Value;

use super::parameters::Parameters;
use super::reply::{OUTCOME_UNKNOWN, Refusal};
use super::{definition, external, sessions, upgrade};
use crate::agent::{self, Running};

const UNCONFIRMED: &str = "The store has not confirmed the change. This agent has made it and \
    keeps trying, but a restart may undo it. Send the request again";

/// The time in which the response to `agent/leave` goes out, before the agent stops.
const FAREWELL: Duration = Duration::from_millis(500);

/// What a path asks for.
#[derive(Clone, Copy)]
pub enum Change<'a> {
    Register,
    Deregister(&'a str),
    /// Without an ID, it is for the whole node.
    Maintain(Option<&'a str>),
    AddCheck,
    RemoveCheck(&'a str),
    /// Without a result, the body has it.
    Report(&'a str, Option<Health>),
    Join(&'a str),
    Remove(&'a str),
    Reload,
    Leave,
    RegisterExternal,
    DeregisterExternal,
    CreateSession,
    RenewSession(&'a str),
    DestroySession(&'a str),
}

/// Returns the change of a path after `/v1/`. An ID may have slashes.
pub fn route(path: &str) -> Option<Change<'_>> {
    Some(match path.splitn(4, '/').collect::<Vec<_>>()[..] {
        ["agent", "service", "register"] => Change::Register,
        ["agent", "service", "deregister", id] => Change::Deregister(id),
        ["agent", "service", "maintenance", id] => Change::Maintain(Some(id)),
        ["agent", "maintenance"] => Change::Maintain(None),
        ["agent", "check", "register"] => Change::AddCheck,
        ["agent", "check", "deregister", id] => Change::RemoveCheck(id),
        ["agent", "check", "pass", id] => Change::Report(id, Some(Health::Passing)),
        ["agent", "check", "warn", id] => Change::Report(id, Some(Health::Warning)),
        ["agent", "check", "fail", id] => Change::Report(id, Some(Health::Critical)),
        ["agent", "check", "update", id] => Change::Report(id, None),
        ["agent", "join", address] => Change::Join(address),
        ["agent", "force-leave", name] => Change::Remove(name),
        ["agent", "reload"] => Change::Reload,
        ["agent", "leave"] => Change::Leave,
        ["catalog", "register"] => Change::RegisterExternal,
        ["catalog", "deregister"] => Change::DeregisterExternal,
        ["session", "create"] => Change::CreateSession,
        ["session", "renew", id] => Change::RenewSession(id),
        ["session", "destroy", id] => Change::DestroySession(id),
        _ => return None,
    })
}

/// Makes a change, and returns the body of its response, if that has one.
pub async fn execute(
    running: &Arc<Running>,
    change: Change<'_>,
    mut parameters: Parameters,
    body: &[u8],
) -> Result<Option<Value>, Refusal> {
    let command = command(change, &mut parameters, body)?;
    if let Change::Remove(_) = change {
        parameters.switch("prune")?;
    }
    parameters.finish()?;
    let exists = |id| running.read(|agent| agent.catalog().get(agent.name(), id).is_some());
    match (command, change) {
        (Some(command), _) => match (call(running, command).await, change) {
            // There was no maintenance to end.
            (Err(Refusal(404, _)), Change::Maintain(id)) if id.is_none_or(exists) => {}
            (result, _) => result?,
        },
        (_, Change::CreateSession) => return sessions::create(running, body).await.map(Some),
        (_, Change::RenewSession(id)) => return sessions::renew(running, id).await.map(Some),
        (_, Change::DestroySession(id)) => return sessions::destroy(running, id).await.map(Some),
        (_, Change::RegisterExternal) => {
            return register_external(running, body).await.map(|()| Some(true.into()));
        }
        (_, Change::DeregisterExternal) => {
            return deregister_external(running, body).await.map(|()| Some(true.into()));
        }
        (_, Change::Join(address)) => join(running, address).await?,
        (_, Change::Remove(name)) => remove(running, name).await?,
        (_, Change::Leave) => {
            let running = running.clone();
            tokio::spawn(async move {
                tokio::time::sleep(FAREWELL).await;
                running.stop.notify_one();
            });
        }
        _ => running.reload()?,
    }
    Ok(None)
}

/// Has the core execute a command.
async fn call(running: &Arc<Running>, command: Command) -> Result<(), Refusal> {
    if matches!(command, Command::Register { .. } | Command::AddCheck(..)) {
        upgrade::check_agents(running)?;
    }
    let missing = match &command {
        Command::Deregister(id) | Command::AddCheck(id, _) | Command::Retag(id, _) => {
            format!("Unknown service ID {id:?}")
        }
        Command::RemoveCheck(id) | Command::Report(id, ..) => format!("Unknown check ID {id:?}"),
        Command::Register { .. } => String::new(),
    };
    match running.call(command).await {
        Reply::Done => Ok(()),
        Reply::NotFound => {
            Err(Refusal(404, format!("{missing}. Each agent knows only those registered with it.")))
        }
        Reply::Invalid(why) => Err(why.into()),
        Reply::NotReady => {
            Err(Refusal(503, running.read(|it| it.obstacle().unwrap_or("try again").into())))
        }
        Reply::Unconfirmed => {
            let why = running.read(|it| it.store_problem().unwrap_or("it is slow").to_string());
            Err(Refusal(OUTCOME_UNKNOWN, format!("{UNCONFIRMED}. The reason: {why}")))
        }
    }
}

/// Returns the command for the core, if the change is one.
fn command(
    change: Change,
    parameters: &mut Parameters,
    body: &[u8],
) -> Result<Option<Command>, String> {
    Ok(Some(match change {
        Change::Deregister(id) | Change::Maintain(Some(id)) if id.contains(char::is_control) => {
            return Err("an ID has no control character".into());
        }
        Change::Register => Command::Register {
            instance: definition::instance(definition::parse(body)?)?,
            keeps_checks: !parameters.is_set("replace-existing-checks")?,
        },
        Change::Deregister(id) => Command::Deregister(id.into()),
        Change::Maintain(id) => maintenance(id, parameters)?,
        Change::AddCheck => {
            let (id, check) = definition::further_check(definition::parse(body)?)?;
            Command::AddCheck(id.unwrap_or(NODE.into()), check)
        }
        Change::RemoveCheck(id) => Command::RemoveCheck(id.into()),
        Change::Report(id, Some(health)) => {
            Command::Report(id.into(), health, parameters.take("note")?.unwrap_or_default())
        }
        Change::Report(id, None) => {
            let (health, output) = definition::report(definition::parse(body)?)?;
            Command::Report(id.into(), health, output)
        }
        _ => return Ok(None),
    }))
}

fn maintenance(instance: Option<&str>, parameters: &mut Parameters) -> Result<Command, String> {
    let (check, kind) = match instance {
        Some(id) => (format!("{MAINTENANCE}{id}"), "Service"),
        None => (NODE_MAINTENANCE.into(), "Node"),
    };
    let notes = parameters.take("reason")?.unwrap_or_default();
    if !parameters.switch("enable")?.ok_or("add enable=true or enable=false")? {
        return Ok(Command::RemoveCheck(check));
    }
    let usual = CheckDefinition::new(check, Kind::Maintenance);
    let definition = CheckDefinition { name: format!("{kind} Maintenance Mode"), notes, ..usual };
    let check = Check::new(definition, Health::Critical);
    Ok(Command::AddCheck(instance.unwrap_or(NODE).into(), check))
}

/// Joins a member. Without a port, it has the same one as this agent.
async fn join(running: &Arc<Running>, member: &str) -> Result<(), Refusal> {
    let port = running.read(|agent| agent.gossip().me().address.port());
    let address = match member.parse::<IpAddr>() {
        Ok(host) => std::net::SocketAddr::new(host, port).to_string(),
        Err(_) if member.contains(':') => member.into(),
        Err(_) => format!("{member}:{port}"),
    };
    address.parse::<node::Address>().map_err(|_| format!("{member} is not HOST:PORT"))?;
    let failed = |why| Refusal(502, format!("cannot join {address}: {why}"));
    agent::join(running, &address).await.map_err(failed)
}

/// Removes the instances of an agent that has failed or left, and ends its sessions.
async fn remove(running: &Arc<Running>, name: &str) -> Result<(), Refusal> {
    let (guard, ids) = running.read(|agent| {
        if let Some(obstacle) = agent.obstacle() {
            return Err(Refusal(503, obstacle.into()));
        }
        let own = agent.shared().sessions().filter(|(.., it)| it.node == name && !it.is_external);
        Ok((agent.guard_for_removal(name)?, Vec::from_iter(own.map(|(id, ..)| id.to_string()))))
    })?;
    if !running.store.remove(name, guard).await.map_err(|why| Refusal(OUTCOME_UNKNOWN, why))? {
        return Err(Refusal(409, format!("the keys of {name} have just changed")));
    }
    for id in ids {
        sessions::destroy(running, &id).await?;
    }
    Ok(())
}

/// Registers at an external node. An agent owns its instances, so only their tags can change.
async fn register_external(running: &Arc<Running>, body: &[u8]) -> Result<(), Refusal> {
    let mut registration = external::registration(body, running.zone.datacenter())?;
    registration.name = running.read(|agent| agent.node_name(&registration.name).to_string());
    let name = &registration.name;
    if !is_agent(running, name)? {
        return external::change(running, Request::Register(registration.into())).await;
    }
    match registration.instance {
        Some(it) if registration.checks.is_empty() && running.read(|me| me.name() == name) => {
            call(running, Command::Retag(it.id, it.tags)).await
        }
        _ => Err(describe_owner(name)),
    }
}

async fn deregister_external(running: &Arc<Running>, body: &[u8]) -> Result<(), Refusal> {
    let (name, part) = external::deregistration(body, running.zone.datacenter())?;
    let name = running.read(|agent| agent.node_name(&name).to_string());
    let is_external = running.read(|agent| agent.shared().nodes().contains_key(&name));
    match part {
        _ if is_external || !is_agent(running, &name)? => {
            external::change(running, Request::Deregister(name, part)).await
        }
        Deregistration::Node => remove(running, &name).await,
        _ => Err(describe_owner(&name)),
    }
}

fn is_agent(running: &Running, name: &str) -> Result<bool, Refusal> {
    running.read(|agent| match agent.obstacle() {
        Some(obstacle) => Err(Refusal(503, obstacle.into())),
        None => Ok(agent.is_agent(name)),
    })
}

fn describe_owner(name: &str) -> Refusal {
    format!(
        "{name} is an agent, which owns its instances and checks. Send the change to it, below \
         /v1/agent, or remove it with force-leave if it is gone"
    )
    .into()
}
