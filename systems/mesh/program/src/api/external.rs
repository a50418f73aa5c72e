//! `catalog/register` and `catalog/deregister`: nodes without an agent, with their instances.

use mesh::shared::{self, Deregistration, Node, Registration, Request};
use mesh::{Check, CheckDefinition, Health, Instance, Kind};
use serde_json::{Map, Value};

use super::definition::{self, Fields};
use super::reply::Refusal;
use super::upgrade;
use crate::agent::Running;

/// The fields that clients send back from an answer, or that are no part of the catalogue.
const ECHOED: [&str; 3] = ["CreateIndex", "ModifyIndex", "WriteRequest"];

/// Reads the body of `catalog/register`.
pub fn registration(body: &[u8], datacenter: &str) -> Result<Registration, Refusal> {
    let (mut fields, name) = open(body, datacenter)?;
    let keeps_node: bool = fields.usual("SkipNodeUpdate")?;
    let node = Node {
        id: fields.usual("ID")?,
        address: fields.usual("Address")?,
        tagged_addresses: fields.usual("TaggedAddresses")?,
        meta: fields.texts("NodeMeta")?,
        ..Node::default()
    };
    if node.address.is_empty() && !keeps_node {
        return Err(Refusal::objection("Must provide address if SkipNodeUpdate is not set".into()));
    }
    let instance = fields.take("Service")?.map(instance).transpose()?;
    let mut values = fields.usual::<Vec<Value>>("Checks")?;
    values.extend(fields.take("Check")?);
    let checks = values.into_iter().map(|value| check(value, &name)).collect::<Result<_, _>>()?;
    fields.finish()?;
    Ok(Registration { name, node, keeps_node, instance, checks })
}

/// Reads the body of `catalog/deregister`, and returns the name of the node with the part.
pub fn deregistration(body: &[u8], datacenter: &str) -> Result<(String, Deregistration), Refusal> {
    let (mut fields, name) = open(body, datacenter)?;
    fields.take::<String>("Address")?;
    let part = match (fields.take("ServiceID")?, fields.take("CheckID")?) {
        (Some(id), _) => Deregistration::Instance(id),
        (None, Some(id)) => Deregistration::Check(id),
        (None, None) => Deregistration::Node,
    };
    fields.finish()?;
    Ok((name, part))
}

/// Changes an external node. This agent's next answer has the change.
pub async fn change(running: &Running, request: Request) -> Result<(), Refusal> {
    upgrade::check_agents(running)?;
    match running.shared.perform(request).await.map_err(Refusal::of_store)? {
        (_, shared::Reply::Invalid(why)) => Err(Refusal::objection(why)),
        (revision, _) => {
            running.shared.reach(revision).await;
            Ok(())
        }
    }
}

fn open(body: &[u8], datacenter: &str) -> Result<(Fields, String), Refusal> {
    let mut fields = Fields::new("the request", definition::parse(body)?)?;
    fields.ignore(&ECHOED)?;
    if fields.take::<String>("Datacenter")?.is_some_and(|it| !it.eq_ignore_ascii_case(datacenter)) {
        return Err(format!("the Datacenter can only be {datacenter}").into());
    }
    let name = fields.take("Node")?.ok_or(Refusal::objection("Must provide node".into()))?;
    Ok((fields, name))
}

/// Reads an instance. Its name is in the field `Service` here, and it has no checks.
fn instance(value: Value) -> Result<Instance, String> {
    let mut fields = Fields::new("a service", value)?;
    fields.ignore(&ECHOED)?;
    fields.ignore(&["ContentHash", "Datacenter"])?;
    let service = fields.take("Service")?.ok_or("a service needs a name in the field Service")?;
    let mut instance = definition::bare_instance(service, fields)?;
    if instance.weights == [0, 0] {
        instance.weights = [1, 1];
    }
    instance.validate().map(|()| instance)
}

/// Reads a check, and returns it with the ID of its instance. No agent runs it.
fn check(value: Value, node: &str) -> Result<(String, Check), String> {
    let mut fields = Fields::new("a check", value)?;
    fields.ignore(&ECHOED)?;
    fields.ignore(&["ServiceName", "ServiceTags", "Type", "Interval", "Timeout"])?;
    if let Some(other) =
        fields.take::<String>("Node")?.filter(|own| !own.eq_ignore_ascii_case(node))
    {
        return Err(format!("a check is for the node {other:?}, and the request for {node:?}"));
    }
    let name: String = fields.usual("Name")?;
    let id = fields.take("CheckID")?.unwrap_or_else(|| name.clone());
    let mut description: Map<String, Value> = fields.usual("Definition")?;
    description.retain(|_, value| !is_blank(value) && value != "0s");
    let usual = CheckDefinition::new(id, Kind::External(Value::Object(description).to_string()));
    let definition = CheckDefinition { name, notes: fields.usual("Notes")?, ..usual };
    let health = fields.health()?.unwrap_or(Health::Critical);
    let mut check = Check::new(definition, health);
    check.set_output(fields.usual("Output")?);
    let owner = fields.usual("ServiceID")?;
    fields.finish().map(|()| (owner, check))
}

/// Returns whether a value has only the zeros that Go writes for an unused structure.
fn is_blank(value: &Value) -> bool {
    match value {
        Value::Object(fields) => fields.values().all(is_blank),
        other => definition::is_empty(other),
    }
}
