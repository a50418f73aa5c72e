//! The paths that change something.

use std::sync::Arc;

use mesh::{Check, CheckDefinition, Command, Health, Kind, MAINTENANCE, Reply};

use super::Refusal;
use super::definition;
use super::parameters::Parameters;
use crate::agent::{self, Running};

const UNCONFIRMED: &str = "The store has not confirmed the change. This agent has made it and \
    keeps trying, but a restart may undo it. Send the request again";

/// What a path asks for.
#[derive(Clone, Copy)]
pub enum Change<'a> {
    Register,
    Deregister(&'a str),
    Maintain(&'a str),
    AddCheck,
    RemoveCheck(&'a str),
    /// Without a result, the body has it.
    Report(&'a str, Option<Health>),
    Join(&'a str),
    Remove(&'a str),
    Reload,
}

/// Returns the change of a path after `/v1/`. An ID may have slashes.
pub fn route(path: &str) -> Option<Change<'_>> {
    Some(match path.strip_prefix("agent/")?.splitn(3, '/').collect::<Vec<_>>()[..] {
        ["service", "register"] => Change::Register,
        ["service", "deregister", id] => Change::Deregister(id),
        ["service", "maintenance", id] => Change::Maintain(id),
        ["check", "register"] => Change::AddCheck,
        ["check", "deregister", id] => Change::RemoveCheck(id),
        ["check", "pass", id] => Change::Report(id, Some(Health::Passing)),
        ["check", "warn", id] => Change::Report(id, Some(Health::Warning)),
        ["check", "fail", id] => Change::Report(id, Some(Health::Critical)),
        ["check", "update", id] => Change::Report(id, None),
        ["join", address] => Change::Join(address),
        ["force-leave", name] => Change::Remove(name),
        ["reload"] => Change::Reload,
        _ => return None,
    })
}

pub async fn execute(
    running: &Arc<Running>,
    change: Change<'_>,
    mut parameters: Parameters,
    body: &[u8],
) -> Result<(), Refusal> {
    let Some(command) = command(change, &mut parameters, body)? else {
        parameters.finish()?;
        return operate(running, change).await;
    };
    parameters.finish()?;
    let missing = match &command {
        Command::Deregister(id) | Command::AddCheck(id, _) => format!("Unknown service ID {id:?}"),
        Command::RemoveCheck(id) | Command::Report(id, ..) => format!("Unknown check ID {id:?}"),
        Command::Register { .. } => String::new(),
    };
    let exists = |id| running.read(|agent| agent.catalog().get(agent.name(), id).is_some());
    match (running.call(command).await, change) {
        (Reply::Done, _) => Ok(()),
        // The instance was not in maintenance.
        (Reply::NotFound, Change::Maintain(id)) if exists(id) => Ok(()),
        (Reply::NotFound, _) => {
            Err(Refusal(404, format!("{missing}. Each agent knows only those registered with it.")))
        }
        (Reply::Invalid(why), _) => Err(why.into()),
        (Reply::NotReady, _) => {
            Err(Refusal(503, running.read(|it| it.obstacle().unwrap_or("try again").into())))
        }
        (Reply::Unconfirmed, _) => {
            let why = running.read(|it| it.store_problem().unwrap_or("it is slow").to_string());
            Err(Refusal(503, format!("{UNCONFIRMED}. The reason: {why}")))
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
        Change::Register => Command::Register {
            instance: definition::instance(definition::parse(body)?)?,
            keeps_checks: parameters.switch("replace-existing-checks")? != Some(true),
        },
        Change::Deregister(id) => Command::Deregister(id.into()),
        Change::Maintain(id) => {
            let (check, reason) = (format!("{MAINTENANCE}{id}"), parameters.take("reason")?);
            if !parameters.switch("enable")?.ok_or("add enable=true or enable=false")? {
                return Ok(Some(Command::RemoveCheck(check)));
            }
            let (name, notes) = ("Service Maintenance Mode".into(), reason.unwrap_or_default());
            let usual = CheckDefinition::new(check, Kind::Maintenance);
            let (definition, output) = (CheckDefinition { name, notes, ..usual }, String::new());
            Command::AddCheck(id.into(), Check { definition, health: Health::Critical, output })
        }
        Change::AddCheck => {
            let (id, check) = definition::further_check(definition::parse(body)?)?;
            Command::AddCheck(id, check)
        }
        Change::RemoveCheck(id) => Command::RemoveCheck(id.into()),
        Change::Report(id, Some(health)) => {
            Command::Report(id.into(), health, parameters.take("note")?.unwrap_or_default())
        }
        Change::Report(id, None) => {
            let (health, output) = definition::report(definition::parse(body)?)?;
            Command::Report(id.into(), health, output)
        }
        Change::Join(_) | Change::Remove(_) | Change::Reload => return Ok(None),
    }))
}

async fn operate(running: &Arc<Running>, change: Change<'_>) -> Result<(), Refusal> {
    match change {
        Change::Join(address) => {
            let failed = |why| Refusal(502, format!("cannot join {address}: {why}"));
            address.parse::<node::Address>().map_err(|_| format!("{address} is not HOST:PORT"))?;
            agent::join(running, address).await.map_err(failed)
        }
        Change::Remove(name) => {
            let guard = running.read(|agent| match agent.obstacle() {
                Some(obstacle) => Err(Refusal(503, obstacle.into())),
                None => agent.guard_for_removal(name).map_err(Refusal::from),
            })?;
            match running.store.remove(name, guard).await.map_err(|why| Refusal(503, why))? {
                true => Ok(()),
                false => Err(Refusal(409, format!("the keys of {name} have just changed"))),
            }
        }
        _ => running.reload().map_err(Refusal::from),
    }
}
